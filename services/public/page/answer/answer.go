// Package answer computes what a page shows for a receipt or a bundle. That is the verdict, from the same code that
// the command line uses, and the data that a reader needs to understand it and to redo the arithmetic by hand.
//
// Source: docs/reference/receipts.md; package audit/receiptcheck, which "lacre receipt verify" calls too.
//
// Invariants:
//   - Package receiptcheck verifies and assesses every file, including those from the server.
//   - The package opens no file or connection.
//   - Every reason that is shown has a stable name, so that a page can translate it.
package answer

import (
	"errors"
	"time"

	_ "github.com/lacre-metrology/lacre/algorithms/builtin" // fills the registry of instruments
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
	KindBill    = "bill" // not verified here: see package audit/billfile
	KindTrust   = "trust"
	KindUnknown = "unknown"
)

// Answer is everything that a page shows for one file.
type Answer struct {
	Kind   string `json:"kind"`
	SHA256 []byte `json:"sha256,omitempty"`
	Bytes  int    `json:"bytes"`
	// Why explains in English why the file cannot be used at all. It is empty if the file can be used.
	Why string `json:"why,omitempty"`
	// Unused explains in English why a companion file was ignored, or which data is missing according to that file.
	Unused string `json:"unused,omitempty"`
	// Ignored explains in English why other files or time stamps were not used.
	Ignored []string              `json:"ignored,omitempty"`
	Case    bool                  `json:"case,omitempty"` // the file is a ZIP archive; no report in it is checked
	Existed *receiptcheck.Existed `json:"existed,omitempty"`

	// Sizes lists the trees that Today compares with the ledger. It is empty if that is done or impossible.
	Sizes []uint64 `json:"sizes,omitempty"`
	// Code is the notice code with which the server finds today's statements. It is set together with Sizes.
	Code string `json:"code,omitempty"`
	// NeededModule is the SHA-256 of the module that Question.Module must supply to recompute a verified bundle. It is
	// empty if no module would help.
	NeededModule string `json:"neededModule,omitempty"`
	// UsedModule reports whether Question.Module is the module that the record names.
	UsedModule bool `json:"usedModule,omitempty"`

	// Assessment is what the page renders. It is nil if the file is neither a receipt nor a bundle.
	Assessment *receipt.Assessment `json:"assessment,omitempty"`
	Shown      *receipt.Figure     `json:"shown,omitempty"`    // the value that Assessment.Show selects
	Replaced   *receipt.Figure     `json:"replaced,omitempty"` // the certified value, if its parameters were corrected
	Session    *Session            `json:"session,omitempty"`
	Intervals  *Intervals          `json:"intervals,omitempty"`

	Report     *receipt.Report          `json:"report,omitempty"`
	Summary    *receipt.Summary         `json:"summary,omitempty"` // only a claim unless the verdict is verified
	Against    []receipt.Objection      `json:"against,omitempty"`
	Certifiers *receiptcheck.Certifiers `json:"certifiers,omitempty"`
	// whether the file comes from a development network
	Development bool     `json:"development,omitempty"`
	Trust       *Trust   `json:"trust,omitempty"` // the trust bundle used
	Signals     *Signals `json:"signals,omitempty"`
	Instrument  string   `json:"instrument,omitempty"` // registry name; empty for other modules
}

// Trust identifies a trust bundle.
type Trust struct {
	Origin string        `json:"origin"`
	Digest digest.Digest `json:"digest"`
}

// File verifies a file's content against a trust bundle, which may be empty. The given runner re-executes modules. If
// the file is itself a trust bundle, File describes it.
func File(name string, content, trusted []byte, runner receipt.Runner) Answer {
	return Files(name, content, nil, nil, trusted, runner)
}

// Files is like File, with the contents of the standing file and the register file. Each may be nil.
func Files(name string, content, standing, register, trusted []byte, runner receipt.Runner) Answer {
	return Today(name, content, standing, register, trusted, nil, runner)
}

// Today is like Files, and also checks that today's ledger contains the record unless current is nil. current is the
// server's response for Answer.Sizes: a receiptcheck.Current in JSON. It is empty if the server did not respond. The
// assessment remains that of the files; see Question.Reassess.
func Today(name string, content, standing, register, trusted, current []byte, runner receipt.Runner) Answer {
	return Check(Question{Name: name, Content: content, Standing: standing, Register: register, Trust: trusted,
		Current: current, Runner: runner})
}

// Question is a receipt, bundle or case file with everything that accompanies it. Only Content is required.
type Question struct {
	Name                                 string
	Content, Standing, Register, Renewal []byte
	Table                                []byte // the table file
	Module                               []byte // untrusted; ignored unless the record names it
	Trust, Current                       []byte // as for Today
	// Reassess assesses the record by today's statements if Current is not nil. Current must then be the response for
	// both Answer.Sizes and Answer.Code. If it does not prove those statements, the outcome is at best unknown.
	Reassess bool

	// The remaining fields are those of receiptcheck.Options.
	Runner      receipt.Runner
	Authorities func(data, response []byte) (authority string, date, end time.Time, err error)
	Retirements []byte
	Now         time.Time
}

// Check is like Today, and also uses a renewal file and time stamps.
func Check(q Question) Answer {
	a := Answer{Kind: KindUnknown, Bytes: len(q.Content), Case: receiptcheck.IsCase(q.Content)}
	if bundle, err := parseTrust(q.Content); bundle != nil || err != nil {
		a.Kind = KindTrust
		return a.trustedBy(bundle, err)
	}
	o := receiptcheck.Options{Runner: q.Runner, Schema: receiptcheck.BuiltIn, Authorities: q.Authorities,
		Retirements: q.Retirements, Now: q.Now}
	if len(q.Trust) > 0 {
		bundle, err := trust.Parse(q.Trust)
		a = a.trustedBy(bundle, err)
		if err != nil {
			return a
		}
		o.Trust = bundle
	}
	if receiptcheck.IsBill(q.Content) {
		sum := digest.Plain(q.Content)
		a.Kind = KindBill
		a.SHA256 = sum[:]
		return a
	}
	if module := missingModule(q.Content, q.Module); module != nil {
		o.Module = func(digest.Digest) ([]byte, error) { return module, nil }
	}
	v, err := receiptcheck.Verify(receiptcheck.File{
		Name: q.Name, Content: q.Content,
		Beside:   companion("the standing file", q.Standing),
		Register: companion("the register file", q.Register),
		Renewal:  companion("the renewal file", q.Renewal),
		Table:    companion("the table file", q.Table),
	}, o)
	if err != nil {
		a.Why = err.Error()
		return a
	}
	assessment := v.Assessment()
	if q.Current != nil {
		assessment = compare(v, q, o)
	} else if v.Verdict == receipt.Verified {
		a.Sizes = v.Sizes()
		a.Code = codeOf(v.Receipt)
	}
	a.Kind = KindReceipt
	if v.Bundle {
		a.Kind = KindBundle
	}
	a.SHA256 = v.SHA256[:]
	a.Report = &v.Report
	a.Summary = v.Summary
	a.Against = v.Objections()
	a.Development = v.Development != ""
	a.Unused = v.Unused
	a.Ignored = v.Ignored
	a.Existed = v.Existed
	a.Assessment = &assessment
	if v.Receipt == nil {
		return a
	}
	if known, _ := instrument.ByModule(v.Receipt.Claim.Algorithm); known != nil {
		a.Instrument = known.Name
	}
	a.values(v.Summary)
	a.describeModule(v, q.Module)
	if v.Verdict != receipt.Refuted {
		a.Certifiers = receiptcheck.CertifiersOf(v, o.Trust)
		a.Signals = signalsOf(v)
	}
	if a.Signals != nil && a.Signals.Explanation != nil && assessment.Show != receipt.CertifiedValue {
		a.Signals.ByHand = nil // the arithmetic would suggest a value that must not be used
	}
	return a
}

// companion returns a companion file in the form that receiptcheck.File takes.
func companion(name string, content []byte) func() (string, []byte, error) {
	return func() (string, []byte, error) { return name, content, nil }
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

// parseTrust parses a trust bundle. It returns nil, nil if content is not a trust bundle, and an error if it is a
// trust bundle that a program has altered.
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

// describeModule reports whether the offered module, which may be nil, was used, and whether one is still needed.
func (a *Answer) describeModule(v *receiptcheck.Verified, offered []byte) {
	if !v.Bundle {
		return
	}
	claimed := v.Receipt.Claim.Algorithm
	a.UsedModule = digest.Plain(offered) == claimed
	if offered != nil && !a.UsedModule {
		a.Ignored = append(a.Ignored, "the module is not used, because it is not the one that the record names")
	}
	if v.Verdict == receipt.Verified && v.Contents.RawVector != nil && v.Contents.Module == nil {
		a.NeededModule = claimed.String()
	}
}

// missingModule returns the module that a bundle names but does not include, if it is the offered one.
// Otherwise it returns nil, so that a wrong offer cannot refute the bundle.
func missingModule(content, offered []byte) []byte {
	if receiptcheck.IsCase(content) {
		if c, err := receiptcheck.OpenCase(content); err == nil {
			content = c.Entries[receiptcheck.CaseBundle]
		}
	}
	if !receiptcheck.IsBundle(content) {
		return nil
	}
	b, err := receipt.ParseBundle(content)
	if err != nil || len(b.GetModule()) > 0 {
		return nil
	}
	if digest.Plain(offered) == receiptcheck.Claimed(content) {
		return offered
	}
	return nil
}
