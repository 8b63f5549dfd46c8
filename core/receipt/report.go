package receipt

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Verdict is the result of a check.
type Verdict uint8

// The verdicts. The zero value is Undecidable.
const (
	Undecidable Verdict = iota // the check lacks an input
	Verified
	Refuted
)

// String returns the verdict as reports show it.
func (v Verdict) String() string {
	switch v {
	case Verified:
		return "verified"
	case Refuted:
		return "refuted"
	}
	return "undecidable"
}

// MarshalText encodes v as String does, so that JSON shows the word.
func (v Verdict) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

// UnmarshalText is the inverse of MarshalText.
func (v *Verdict) UnmarshalText(text []byte) error {
	for _, known := range []Verdict{Undecidable, Verified, Refuted} {
		if known.String() == string(text) {
			*v = known
			return nil
		}
	}
	return fmt.Errorf("%.40q is not a verdict", text)
}

// The names of the steps. Every report lists its steps in the same order.
const (
	StepCanonicalForm  = "canonical form"
	StepInclusion      = "inclusion"
	StepCertificate    = "certificate"
	StepRecordForm     = "record form"
	StepMeterSignature = "meter signature"
	// The steps below appear only in the report of a bundle.
	StepConfiguration = "configuration"
	StepRegistration  = "registration"
	StepApproval      = "approval"
	StepEndorsements  = "endorsements"
	StepRawVector     = "raw vector"
	StepModule        = "module"
	StepReExecution   = "re-execution"
	StepHistory       = "meter history"
	StepNationalTable = "national table"
	// StepStanding appears only in the report of a bundle that has a standing part.
	StepStanding = "standing since"
	// StepCurrentLedger appears only if the verifier was asked to compare the file with today's ledger.
	StepCurrentLedger = "current ledger"
	// StepSigners appears only if the keys that certified the file have been replaced (rule B6).
	StepSigners = "signing keys"
)

// Step is one check, with its verdict and a description of what was compared.
type Step struct {
	Name    string  `json:"name"`
	Verdict Verdict `json:"verdict"`
	Detail  string  `json:"detail"`
	// Optional marks a step that, if undecidable, limits the conclusion but does not change the overall verdict.
	// For example, a receipt alone cannot show the meter's key, and a bundle may lack the module.
	Optional bool `json:"optional,omitempty"`
	// BeyondEpoch marks a step that is not verified because a retired quorum validly signed the certificate beyond its
	// epoch (see trust.Bundle.BeyondEpoch).
	BeyondEpoch bool `json:"beyondEpoch,omitempty"`
}

// Report is the outcome of one verification.
type Report struct {
	Verdict    Verdict `json:"verdict"`
	Conclusion string  `json:"conclusion"` // one line: what is proved, or what failed
	Steps      []Step  `json:"steps"`
}

// Conclusions of verified reports.
const (
	ConclusionCertified  = "certified, not re-executed"
	ConclusionEndorsed   = "certified and endorsed, not re-executed"
	ConclusionReExecuted = "certified, endorsed and re-executed with the same result"
)

// Step returns the named step. If the report has no such step, it returns the zero Step, which is undecidable.
func (r *Report) Step(name string) Step {
	for _, s := range r.Steps {
		if s.Name == name {
			return s
		}
	}
	return Step{}
}

// BeyondEpoch reports whether a retired quorum validly signed the file beyond its epoch, and no other check refutes
// the file. Its value must not be used, but no text may call it forged.
func (r *Report) BeyondEpoch() bool {
	marked := slices.ContainsFunc(r.Steps, func(s Step) bool { return s.BeyondEpoch })
	return marked && !slices.ContainsFunc(r.Steps, func(s Step) bool { return s.Verdict == Refuted && !s.BeyondEpoch })
}

// String returns the report as human-readable, newline-terminated lines.
func (r *Report) String() string { return r.Text(nil) }

// Text is like String but lists the objections (Standing.Against) above the verdict.
func (r *Report) Text(against []string) string {
	var b strings.Builder
	for _, s := range r.Steps {
		fmt.Fprintf(&b, "%-11s  %-15s  %s\n", s.Verdict, s.Name, s.Detail)
	}
	for _, text := range against {
		fmt.Fprintf(&b, "AGAINST THE VALUE: %s\n", text)
	}
	fmt.Fprintf(&b, "%s: %s\n", r.Verdict, r.Conclusion)
	return b.String()
}

// conclude sets the overall verdict: refuted if any step is refuted, otherwise undecidable if a required step is
// undecidable, and otherwise verified.
func (r *Report) conclude() {
	r.Verdict, r.Conclusion = Verified, ConclusionCertified
	for _, s := range r.Steps {
		switch {
		case s.BeyondEpoch && !r.BeyondEpoch(): // a step that shows an alteration is the better conclusion
		case s.Verdict == Refuted:
			r.Verdict, r.Conclusion = Refuted, s.Name+": "+s.Detail
			return
		case s.Verdict == Undecidable && !s.Optional && r.Verdict == Verified:
			r.Verdict, r.Conclusion = Undecidable, s.Name+": "+s.Detail
		}
	}
	if r.Verdict != Verified {
		return
	}
	if r.Step(StepEndorsements).Verdict == Verified {
		r.Conclusion = ConclusionEndorsed
	}
	if r.Step(StepReExecution).Verdict == Verified {
		r.Conclusion = ConclusionReExecuted
	}
}

// missingError reports that an input that a check needs is missing.
type missingError struct{ missing string }

func (e *missingError) Error() string { return e.missing }

func lack(format string, args ...any) error { return &missingError{fmt.Sprintf(format, args...)} }

// newStep converts a check's result to a Step. The step is verified if err is nil, undecidable if err is a
// *missingError, and refuted for any other error.
func newStep(name string, detail string, err error) Step {
	if err == nil {
		return Step{Name: name, Verdict: Verified, Detail: detail}
	}
	var missing *missingError
	if errors.As(err, &missing) {
		return Step{Name: name, Verdict: Undecidable, Detail: err.Error()}
	}
	return Step{Name: name, Verdict: Refuted, Detail: err.Error()}
}
