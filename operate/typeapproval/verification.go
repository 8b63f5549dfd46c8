package typeapproval

import (
	"errors"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/typetest"
	"github.com/lacre-metrology/lacre/platform/userfile"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// Step is one check of an approval.
type Step struct {
	Name    string          `json:"name"`
	Verdict receipt.Verdict `json:"verdict"`
	Detail  string          `json:"detail"`
}

// Verification holds the results of checking an approval.
type Verification struct {
	Verdict   receipt.Verdict `json:"verdict"`
	Statement string          `json:"statement"`
	Steps     []Step          `json:"steps"`
}

// Add adds a check.
func (r *Verification) Add(name string, verdict receipt.Verdict, format string, args ...any) {
	r.Steps = append(r.Steps, Step{name, verdict, fmt.Sprintf(format, args...)})
}

// Compare adds a step that checks two digests for equality, and reports whether they are equal.
func (r *Verification) Compare(name string, got, want digest.Digest) bool {
	if got != want {
		r.Add(name, receipt.Refuted, "SHA-256 %s, but the approval is for %s", got, want)
		return false
	}
	r.Add(name, receipt.Verified, "SHA-256 %s, as approved", got)
	return true
}

// Conclude sets the overall verdict to the worst verdict of any step.
func (r *Verification) Conclude() {
	r.Verdict = receipt.Verified
	for _, s := range r.Steps {
		if s.Verdict == receipt.Refuted || s.Verdict == receipt.Undecidable && r.Verdict == receipt.Verified {
			r.Verdict = s.Verdict
		}
	}
}

// String formats the verification for display.
func (r *Verification) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "statement %s\n", r.Statement)
	for _, s := range r.Steps {
		fmt.Fprintf(&b, "%-12s %-16s %s\n", s.Verdict, s.Name, s.Detail)
	}
	fmt.Fprintf(&b, "%s\n", r.Verdict)
	return b.String()
}

// CheckManufacturer checks the manufacturer's signature.
func (r *Verification) CheckManufacturer(e *envelope.Envelope, terms *approval.Approval) {
	if err := e.Verify(signature.Direct{}, terms.Manufacturer.Key); err != nil {
		r.Add("manufacturer", receipt.Refuted, "%v", err)
		return
	}
	r.Add("manufacturer", receipt.Verified, "signed by the key that the approval names for %s",
		terms.Manufacturer.Name)
}

// CheckSigners checks that all parties required by a configuration have signed. The basis is nil if no configuration
// is known. If the configuration refuses the statement regardless of its signers, refusal is the resulting
// *signers.RefusedError; otherwise it is nil.
func (r *Verification) CheckSigners(e *envelope.Envelope, by *signers.Basis, refusal error) error {
	const body = "notified body"
	var old *signers.OldBasisError
	switch why := (*signers.RefusedError)(nil); {
	case errors.As(refusal, &old) && reason.Of(refusal) == reason.NotAuthorised:
		r.Add(body, receipt.Undecidable,
			"%v according to the known configuration; a newer configuration might allow it: add --online to read the "+
				"current one from the ledger", refusal)
		return nil
	case errors.As(refusal, &why):
		r.Add(body, receipt.Refuted, "%v", refusal)
		return nil
	case refusal != nil:
		return refusal
	case by == nil:
		r.Add(body, receipt.Undecidable, "its keys are unknown: give the network's genesis with --network or --genesis")
		return nil
	}
	parties, err := by.Parties(e)
	if err != nil {
		return err
	}
	r.CheckParties(parties, by.String())
	return nil
}

// CheckParties checks that all parties have signed. basis names the configuration that requires them.
func (r *Verification) CheckParties(parties []state.Party, basis string) {
	for _, p := range parties {
		verdict := receipt.Verified
		if p.Missing > 0 {
			verdict = receipt.Refuted
		}
		r.Add(p.Who, verdict, "%s, %d missing; checked against %s", plural.Count(p.Signed, "valid signature"),
			p.Missing, basis)
	}
}

// CheckModule checks that a module is the approved one and within the sandbox profile.
func (r *Verification) CheckModule(module []byte, terms *approval.Approval) bool {
	if !r.Compare("module", digest.Plain(module), terms.Module) {
		return false
	}
	switch m, err := profile.Check(module); {
	case err != nil:
		r.Add("profile", receipt.Refuted, "%v", err)
		return false
	case m.Name != terms.ModuleName || m.Version != terms.ModuleVersion:
		r.Add("profile", receipt.Refuted, "the module's name is %.80q %.80q, but the approval names %q %q", m.Name,
			m.Version, terms.ModuleName, terms.ModuleVersion)
	default:
		r.Add("profile", receipt.Verified, "conforms to %s; its name is %s %s", profile.Version, m.Name, m.Version)
	}
	return true
}

// CheckReport checks that a file is the type test report named by the approval, that it is about the
// module, and that all its criteria passed. It returns the report, or nil if a check fails.
func (r *Verification) CheckReport(file string, text []byte, terms *approval.Approval) *typetest.Approved {
	exact := userfile.Form{Accepts: func(b []byte) bool { return digest.Plain(b) == terms.TestReport }}
	if _, changed := exact.Restore(text); changed != "" {
		r.Add("test report", receipt.Undecidable, "%v", &userfile.ChangedError{File: file, Changed: changed})
		return nil
	}
	if !r.Compare("test report", digest.Plain(text), terms.TestReport) {
		return nil
	}
	approved, err := typetest.ReadReport(text)
	switch {
	case err != nil:
		r.Add("type test", receipt.Undecidable,
			"the report is not from \"lacre module test --out\", so it cannot be checked: %v", err)
		return nil
	case approved.Module != terms.Module.String():
		r.Add("type test", receipt.Refuted, "the report is about module %.80q, but the approval is for %s",
			approved.Module, terms.Module)
		return nil
	case !approved.Held:
		r.Add("type test", receipt.Refuted, "the report states that not all criteria were met")
		return nil
	}
	r.Add("type test", receipt.Verified, "the report is about the module and states that all %d criteria were met",
		len(approved.Criteria))
	return approved
}

// MaxReportBytes exceeds the size of a scanned test report with photographs.
const MaxReportBytes = 256 << 20
