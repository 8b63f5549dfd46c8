package receipt_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/internal/golden"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
)

// droppedVector is a case in testdata/receipts/dropped.json.
type droppedVector struct {
	Name       string          `json:"name"`
	Trust      string          `json:"trust"`
	Bytes      []byte          `json:"bytes"`
	Verdict    receipt.Verdict `json:"verdict"`
	Conclusion string          `json:"conclusion,omitempty"` // only if it is signed beyond its epoch
}

// droppedLedger returns a ledger whose newest block has a measurement, and trust bundles that differ after the block
// before it.
func droppedLedger(t *testing.T) (n *receipttest.Network, index uint64, bundles map[string]*trust.Bundle) {
	n = receipttest.FoundUnder(t, receipttest.Height(1), 1)
	n.Register("m-1")
	recovered := n.Clone(t)
	end := n.Store.Head().Size
	index = n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(500, 3)})[0]
	size := n.Store.Head().Size

	extend := func(b *trust.Bundle, lastSize uint64, replicas []statetest.Replica) *trust.Bundle {
		config := proto.CloneOf(n.Config)
		for i, r := range replicas {
			config.Replicas[i] = r.Message()
		}
		policy, err := state.PolicyOf(config, n.ID)
		if err == nil {
			b, err = b.Extend(lastSize, policy)
		}
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	recovered.Recover()
	renewed := recovered.Replicas
	recovered.Recover()

	open := extend(n.Trust(), end, renewed)
	return n, index, map[string]*trust.Bundle{
		"founding":         n.Trust(),
		"open":             open,
		"closed":           extend(open, size+10, renewed),
		"recovered twice":  extend(open, end+2, recovered.Replicas),
		"recovered later":  extend(n.Trust(), size, renewed),
		"one signer stays": extend(n.Trust(), end, slices.Concat(n.Replicas[:1], renewed[1:])),
	}
}

func TestC8_AFileFromADroppedBlockIsNotCalledForged(t *testing.T) {
	n, index, bundles := droppedLedger(t)
	genuine := n.Receipt(index)
	altered := func(change func(*tlog.Proof)) []byte {
		proof, err := tlog.ParseProof(genuine)
		if err != nil {
			t.Fatal(err)
		}
		change(proof)
		return proof.Text()
	}
	bundle := func(flip byte) []byte {
		b := proto.CloneOf(n.Bundle(index))
		b.RawVector[len(b.GetRawVector())-1] ^= flip
		encoded, err := receipt.BuildBundle(b)
		if err != nil {
			t.Fatal(err)
		}
		return encoded
	}

	var vectors []droppedVector
	for _, c := range []struct {
		name, trust string
		file        []byte
		beyond      bool
		lenient     receipt.Verdict // with TrustMayBeOld
	}{
		{"a receipt in the open epoch", "open", genuine, true, receipt.Undecidable},
		{"a receipt in a closed epoch", "closed", genuine, true, receipt.Refuted},
		{"a receipt two epochs later", "recovered twice", genuine, true, receipt.Undecidable},
		{"a bundle in the open epoch", "open", bundle(0), true, receipt.Undecidable},
		{"a bundle in a closed epoch", "closed", bundle(0), true, receipt.Refuted},
		{"before the recovery is known", "founding", genuine, false, receipt.Verified},
		{"the last block that a recovery keeps", "recovered later", genuine, false, receipt.Verified},
		{"a signer is not retired", "one signer stays", genuine, false, receipt.Undecidable},
		{"another raw vector", "closed", bundle(1), false, receipt.Refuted},
		{"another path", "open", altered(func(p *tlog.Proof) { p.Path[0][0] ^= 1 }), false, receipt.Refuted},
		{"an invalid cosignature", "closed", altered(func(p *tlog.Proof) { p.Certificate.Cosignatures[1].Bytes[7] ^= 1 }),
			false, receipt.Refuted},
		{"an invalid log signature", "open", altered(func(p *tlog.Proof) { p.Certificate.Log.Bytes[7] ^= 1 }),
			false, receipt.Undecidable},
		{"less than a quorum", "closed",
			altered(func(p *tlog.Proof) { p.Certificate.Cosignatures = p.Certificate.Cosignatures[:2] }),
			false, receipt.Refuted},
	} {
		t.Run(c.name, func(t *testing.T) {
			if lenient := checkDropped(t, bundles[c.trust], true, c.file, c.beyond); lenient.Verdict != c.lenient {
				t.Errorf("with a bundle that may be old, want %v:\n%s", c.lenient, lenient.String())
			}
			report := checkDropped(t, bundles[c.trust], false, c.file, c.beyond)
			if (report.Verdict == receipt.Refuted) == (c.lenient == receipt.Verified) {
				t.Errorf("with a current bundle:\n%s", report.String())
			}
			vector := droppedVector{Name: c.name, Trust: c.trust, Bytes: c.file, Verdict: report.Verdict}
			if c.beyond {
				vector.Conclusion = report.Conclusion
			}
			vectors = append(vectors, vector)
		})
	}

	texts := make(map[string]string)
	for name, b := range bundles {
		texts[name] = string(b.Bytes())
	}
	golden.JSON(t, "receipts/dropped.json", map[string]any{"trust": texts, "cases": vectors})
}

// checkDropped verifies a file, and checks whether the report and the assessment mention a recovery.
func checkDropped(t *testing.T, trusted *trust.Bundle, mayBeOld bool, file []byte, beyond bool) receipt.Report {
	t.Helper()
	verifier := receipt.Verifier{Trust: trusted, TrustMayBeOld: mayBeOld}
	_, report := verifier.Receipt(file)
	if !bytes.HasPrefix(file, []byte(tlog.ProofHeader)) {
		_, report = verifier.Bundle(file)
	}
	if report.BeyondEpoch() != beyond || strings.Contains(report.Conclusion, "a recovery dropped") != beyond {
		t.Errorf("want BeyondEpoch %v:\n%s", beyond, report.String())
	}
	if report.Verdict == receipt.Verified {
		return report
	}

	a := receipt.Assess(receipt.FactsOf(&report, nil))
	if a.Use != receipt.NoValue || a.Show != receipt.NoValue || (a.Headline == receipt.HeadlineBeyondEpoch) != beyond {
		t.Errorf("the assessment is %+v", a)
	}
	return report
}
