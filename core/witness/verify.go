package witness

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
)

// Report is the result of verifying a witnessed text.
type Report struct {
	Verdict    receipt.Verdict `json:"verdict"`
	Conclusion string          `json:"conclusion"`
	Size       uint64          `json:"size"` // size of the witnessed ledger, in records
	Root       digest.Digest   `json:"root"`
	Certified  bool            `json:"certified"` // the trust bundle accepts this size and root
	*Judgement
	Receipt    *receipt.Report `json:"receipt,omitempty"` // set if the text is a witnessed receipt
	Checkpoint tlog.Checkpoint `json:"-"`                 // the zero value if the text has no checkpoint
	// Unconfirmed is a notice that only replaced keys certify the text (rule B6). It does not affect the verdict.
	Unconfirmed string `json:"unconfirmed,omitempty"`
}

// Verify checks that the network certified the content of a witnessed text, and that enough of the policy's
// witnesses cosigned the same checkpoint. With too few witnesses the verdict is undecidable, but the content
// remains certified.
func Verify(text []byte, bundle *trust.Bundle, p *Policy) *Report {
	r := &Report{Verdict: receipt.Refuted}
	certified, signatures, err := Cut(text)
	if err != nil {
		r.Conclusion = err.Error()
		return r
	}
	if signatures == nil {
		r.Verdict, r.Conclusion = receipt.Undecidable, "it has no signature from a feeder or a witness"
		return r
	}
	var c *tlog.Certificate
	if bytes.HasPrefix(certified, []byte(tlog.ProofHeader)) {
		proven, report := (receipt.Verifier{TrustMayBeOld: true, Trust: bundle}).Receipt(certified)
		r.Receipt = &report
		if proven == nil {
			r.Conclusion = "the receipt in it is refuted: " + report.Conclusion
			return r
		}
		c = proven.Proof.Certificate
	} else if c, err = tlog.ParseCertificate(certified); err != nil {
		r.Conclusion = err.Error()
		return r
	}
	r.Checkpoint = c.Checkpoint
	r.Size = c.Checkpoint.Size
	r.Root = c.Checkpoint.Root
	r.Judgement = p.Judge(signature.Direct{}, c.Checkpoint, signatures)
	r.conclude(bundle, c)
	return r
}

func (r *Report) conclude(bundle *trust.Bundle, c *tlog.Certificate) {
	refused := bundle.Check(signature.Direct{}, c)
	r.Certified = refused == nil
	newer := ""
	if refused != nil {
		newer = bundle.MayBeOld(signature.Direct{}, c)
	} else if bundle.Replaced(c) {
		r.Unconfirmed = "Not confirmed: the keys that certified this checkpoint have been replaced. To settle this, " +
			"run \"lacre witness verify\" with --today."
	}
	switch {
	case newer != "":
		r.Verdict, r.Conclusion = receipt.Undecidable, newer
	case refused != nil:
		r.Conclusion = refused.Error()
	case r.Receipt != nil && r.Receipt.Verdict != receipt.Verified:
		r.Verdict, r.Conclusion = r.Receipt.Verdict, r.Receipt.Conclusion
	case !r.Fed:
		r.Conclusion = "the feeder's signature is not by a log key that your file of witnesses names"
	case !r.Reached:
		r.Verdict, r.Conclusion = receipt.Undecidable, "the network certified it, but too few of your witnesses cosigned it"
	default:
		r.Verdict = receipt.Verified
		r.Conclusion = "the network certified this ledger, and enough of your witnesses saw the same ledger"
	}
}

// String returns the report as human-readable lines.
func (r *Report) String() string {
	var b strings.Builder
	if r.Unconfirmed != "" {
		fmt.Fprintln(&b, r.Unconfirmed)
	}
	if r.Judgement != nil {
		fmt.Fprintf(&b, "ledger      %d records, root %s\n", r.Size, r.Root)
		for _, w := range r.Witnesses {
			said := "did not cosign"
			if w.Cosigned {
				said = "cosigned at " + time.Unix(int64(w.AtUnix), 0).UTC().Format(time.RFC3339)
			} else if w.Problem != "" {
				said = w.Problem
			}
			fmt.Fprintf(&b, "witness     %s: %s\n", w.Name, said)
		}
	}
	fmt.Fprintf(&b, "%s: %s\n", r.Verdict, r.Conclusion)
	return b.String()
}
