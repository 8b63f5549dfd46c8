// Package answer says what a page shows of a receipt or a bundle: the verdict of the command line's own code, with
// what a reader needs to understand it and to do the arithmetic by hand.
//
// Source: docs/reference/receipts.md; package audit/receiptcheck, which "lacre receipt verify" calls too.
//
// Invariants:
//   - it judges nothing itself, and opens neither a file nor a connection;
//   - what is shown as a reason has a stable name, so that a page can say it in the reader's language.
package answer

import (
	"errors"

	_ "github.com/lacre-metrology/lacre/algorithms/all" // fills the registry of instruments
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// Kinds of files.
const (
	KindReceipt = "receipt"
	KindBundle  = "bundle"
	KindTrust   = "trust"
	KindUnknown = "unknown"
)

// Answer is all that a page shows of one file.
type Answer struct {
	Kind   string `json:"kind"`
	SHA256 []byte `json:"sha256,omitempty"`
	Bytes  int    `json:"bytes"`
	// Why says in English why the file cannot be used at all; empty if it can.
	Why string `json:"why,omitempty"`
	// Unused says in English why a companion file does not count, or what it proves to be missing.
	Unused string `json:"unused,omitempty"`

	// Assessment is what the page renders. It is nil if the file is neither a receipt nor a bundle.
	Assessment *receipt.Assessment `json:"assessment,omitempty"`
	Shown      *receipt.Figure     `json:"shown,omitempty"`    // the value that Assessment.Show selects
	Replaced   *receipt.Figure     `json:"replaced,omitempty"` // the certified value, if its parameters were corrected
	Session    *Session            `json:"session,omitempty"`

	Report      *receipt.Report          `json:"report,omitempty"`
	Summary     *receipt.Summary         `json:"summary,omitempty"` // a claim unless the verdict is verified
	Against     []receipt.Objection      `json:"against,omitempty"`
	Certifiers  *receiptcheck.Certifiers `json:"certifiers,omitempty"`
	Development bool                     `json:"development,omitempty"` // of a network for development
	Trust       *Trust                   `json:"trust,omitempty"`       // by what it was judged
	Signals     *Signals                 `json:"signals,omitempty"`
	Instrument  string                   `json:"instrument,omitempty"` // of the registry; empty for another's
}

// Trust is a trust bundle.
type Trust struct {
	Origin string        `json:"origin"`
	Digest digest.Digest `json:"digest"`
}

// File judges a file's bytes by a trust bundle, which may be empty; runner runs modules again. A trust bundle is
// described.
func File(name string, content, trusted []byte, runner receipt.Runner) Answer {
	return Files(name, content, nil, nil, trusted, runner)
}

// Files is like File, with the contents of the standing file and the register file. Each may be nil.
func Files(name string, content, standing, register, trusted []byte, runner receipt.Runner) Answer {
	a := Answer{Kind: KindUnknown, Bytes: len(content)}
	if bundle, err := parseTrust(content); bundle != nil || err != nil {
		a.Kind = KindTrust
		return a.trustedBy(bundle, err)
	}
	o := receiptcheck.Options{Runner: runner, Schema: receiptcheck.BuiltIn}
	if len(trusted) > 0 {
		bundle, err := trust.Parse(trusted)
		if a = a.trustedBy(bundle, err); err != nil {
			return a
		}
		o.Trust = bundle
	}
	if module := missingModule(content); module != nil {
		o.Module = func(digest.Digest) ([]byte, error) { return module, nil }
	}
	v, err := receiptcheck.Verify(receiptcheck.File{
		Name: name, Content: content,
		Beside:   func() (string, []byte, error) { return "the standing file", standing, nil },
		Register: func() (string, []byte, error) { return "the register file", register, nil },
	}, o)
	if err != nil {
		a.Why = err.Error()
		return a
	}
	if a.Kind = KindReceipt; v.Bundle {
		a.Kind = KindBundle
	}
	a.SHA256, a.Report, a.Summary, a.Against = v.SHA256[:], &v.Report, v.Summary, v.Objections()
	a.Development, a.Unused = v.Development != "", v.Unused
	assessment := v.Assessment()
	a.Assessment = &assessment
	if v.Receipt == nil {
		return a
	}
	a.values(v.Summary)
	if known, _ := instrument.ByModule(v.Receipt.Claim.Algorithm); known != nil {
		a.Instrument = known.Name
	}
	if v.Verdict != receipt.Refuted {
		a.Certifiers = receiptcheck.CertifiersOf(v, o.Trust)
		a.Signals = signalsOf(v)
	}
	if a.Signals != nil && a.Signals.Explanation != nil && assessment.Show != receipt.CertifiedValue {
		a.Signals.ByHand = nil // the arithmetic would suggest a value that must not be used
	}
	return a
}

func (a Answer) trustedBy(bundle *trust.Bundle, err error) Answer {
	if err != nil {
		a.Why = err.Error()
		return a
	}
	a.Trust = &Trust{Origin: bundle.Origin(), Digest: bundle.Digest()}
	a.Development = tlog.Development(bundle.Origin()) != ""
	return a
}

// parseTrust gives nil and nil for a file that is no trust bundle, and an error for one that a program changed.
func parseTrust(content []byte) (*trust.Bundle, error) {
	if bundle, err := trust.Parse(content); err == nil {
		return bundle, nil
	}
	form := userfile.Form{Accepts: func(b []byte) bool { _, err := trust.Parse(b); return err == nil }}
	if _, changed := form.Restore(content); changed != "" {
		return nil, errors.New("the trust bundle was changed: " + changed + ". " + userfile.Remedy)
	}
	return nil, nil
}

// missingModule is the built-in module that a bundle without one names; nil if there is none. Its digest is checked
// like that of any other.
func missingModule(content []byte) []byte {
	if !receiptcheck.IsBundle(content) {
		return nil
	}
	b, err := receipt.ParseBundle(content)
	if err != nil || len(b.GetModule()) > 0 {
		return nil
	}
	if _, module := instrument.ByModule(receiptcheck.Claimed(content)); module != nil {
		return module.Bytes()
	}
	return nil
}
