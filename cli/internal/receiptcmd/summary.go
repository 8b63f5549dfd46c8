package receiptcmd

// This file lays out the result for a receipt, a bundle or a case file on one screen. It decides nothing.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/casefile"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/platform/shell"
)

const (
	clockLayout = "15:04:05 MST"
	timeLayout  = "2006-01-02 " + clockLayout
)

const (
	todayHint        = "--today checks for newer objections"
	forgedHint       = "Ask the sender for a new copy. If that fails too, tell the authority."
	beyondEpochHint  = "Keep this file, and show it to the authority."
	contestedHint    = "Show this result and the file to the authority."
	otherNetworkHint = "If you chose the wrong trust file, give the right one with --trust. Get it from the " +
		"authority, never from the sender. If the trust file is right, do not rely on this file."
)

const otherNetworkHeadline = "Not verified: this file and the trust file name different networks"

// isOtherNetwork reports whether the file's certificate and the trust bundle differ in origin.
func (x *examination) isOtherNetwork() bool {
	r := x.checked.Receipt
	return r != nil && x.trust != nil && r.Proof.Certificate.Checkpoint.Origin != x.trust.Origin()
}

// summarise returns what "receipt verify" prints at a terminal. It shows a file's contents only if they are verified.
func (x *examination) summarise(zone *time.Location) base.Summary {
	s := base.Summary{Tone: casefile.Tone(&x.Assessment), Verdict: x.headline(zone)}
	if x.Verdict == receipt.Verified {
		s.Add("Value", x.value())
		x.addMeasurement(&s, zone)
		x.addScope(&s, zone)
	}
	x.addObjections(&s, zone)
	x.addCaveats(&s, zone)
	x.addSteps(&s)
	if s.Tone == screen.Good && len(s.Problems) > 0 {
		s.Tone = screen.Caution
	}
	s.Next = x.nextSteps()
	if x.Verdict == receipt.Refuted {
		x.nameCause(&s)
	}
	return s
}

// nameCause replaces the headline and the remedy of a refuted file if a common mistake explains its only failed check.
// The tone stays bad, because a forgery can fail in the same way.
func (x *examination) nameCause(s *base.Summary) {
	failed := slices.DeleteFunc(slices.Clone(x.Steps), func(step receipt.Step) bool {
		return step.Verdict != receipt.Refuted
	})
	if len(failed) != 1 {
		return
	}
	switch step := failed[0]; {
	case step.Name == receipt.StepModule && x.run.module != "":
		s.Verdict = "Not verified: --module " + x.run.module + " is not the module that this record names"
		s.Next = []string{"Verify it again without --module, or with --module " + x.claimedModule()}
	case step.Name == receipt.StepCertificate && x.isOtherNetwork():
		s.Verdict = otherNetworkHeadline
		s.Next = []string{otherNetworkHint}
	case step.Name == receipt.StepCanonicalForm:
		s.Verdict = "Not verified: this file is truncated, damaged or altered"
	}
}

// claimedModule returns the value for --module: the name of the record's module if it is built in, or else FILE.
func (x *examination) claimedModule() string {
	if r := x.checked.Receipt; r != nil {
		if known, _ := instrument.ByModule(r.Claim.Algorithm); known != nil {
			return known.Name
		}
	}
	return "FILE"
}

func (x *examination) headline(zone *time.Location) string {
	assessment := x.Assessment
	assessment.Problem = "" // addSteps lists it
	headline := assessment.HeadlineIn(zone)
	if assessment.Use == receipt.CertifiedValue { // this headline ends with the day
		headline += ", " + formatTime(assessment.AsOf, zone, clockLayout)
	}
	return headline
}

// value returns the value that the assessment allows to be shown, with any restriction on its use.
func (x *examination) value() string {
	a := &x.Assessment
	figure := x.Summary.Figure(a.Show)
	if figure == nil {
		return "none to use"
	}
	text := figure.String()
	if a.Show == receipt.RecalculatedValue {
		text += ", recalculated here and not endorsed"
	}
	if a.Use == receipt.NoValue {
		return "not to be used: " + text
	}
	return text
}

func (x *examination) addMeasurement(s *base.Summary, zone *time.Location) {
	m := x.Summary
	meter := fmt.Sprintf("%s, counter %d", m.Meter, m.Counter)
	switch {
	case m.Standing != nil && m.Standing.CorrectedSite != "":
		meter += ", at " + m.Standing.CorrectedSite + " (corrected)"
	case m.Site != nil && m.Site.Name != "":
		meter += ", at " + m.Site.Name
	}
	s.Add("Meter", meter)
	if p := m.Period; p != nil && p.From != "" {
		s.Add("Period", formatTime(p.From, zone, timeLayout)+" until "+formatTime(p.Until, zone, timeLayout))
	} else {
		s.Add("Time", formatTime(m.CapturedAt, zone, timeLayout)+", by the meter's clock")
	}
	if m.Standing != nil {
		var changes []string
		for _, c := range m.Standing.Changes {
			changes = append(changes, c.String())
		}
		s.Add("Corrected", strings.Join(changes, "; "))
	}
}

// addScope adds how far the verdict reaches.
func (x *examination) addScope(s *base.Summary, zone *time.Location) {
	if x.Assessment.Use != receipt.CertifiedValue {
		s.Add("As of", formatTime(x.Assessment.AsOf, zone, timeLayout))
	}
	if x.Today != nil {
		text := "the ledger has the record; the meter is " + x.Today.Standing
		if n := len(x.Today.Later); n > 0 {
			text += "; --details lists " + plural.Count(n, "later statement")
		}
		s.Add("Today", text)
	}
	addExisted(s, x.Existed, zone)
	s.Add("Limits", "no proof of signal origin, clock accuracy or legal conformity")
}

func addExisted(s *base.Summary, e *receiptcheck.Existed, zone *time.Location) {
	if e != nil {
		s.Add("Existed", fmt.Sprintf("by %s, according to %s; renew the file before %s",
			e.By.In(zone).Format(timeLayout), e.Authority, e.Expires.In(zone).Format(time.DateOnly)))
	}
}

func (x *examination) addObjections(s *base.Summary, zone *time.Location) {
	for _, outcome := range x.Assessment.Also {
		s.Problems = append(s.Problems, x.Assessment.Line(outcome, zone))
	}
	s.Problems = append(s.Problems, x.Against...)
	if x.checked.Unused != "" {
		s.Problems = append(s.Problems, x.checked.Unused)
	}
	if x.Verdict != receipt.Verified {
		return
	}
	switch r := x.Summary.Recalculated; {
	case r == nil:
	case r.Why != "":
		s.Problems = append(s.Problems, "not recalculated with the corrected parameters: "+r.Why)
	case r.Code != abi.CodeValid:
		s.Problems = append(s.Problems, "with the corrected parameters, the module refuses to measure: "+r.CodeName)
	}
}

func (x *examination) addCaveats(s *base.Summary, zone *time.Location) {
	if x.Development != "" && x.Verdict != receipt.Verified { // only a verified record has caveats
		s.Warnings = append(s.Warnings, receipt.CaveatDevelopment.Text())
	}
	for _, caveat := range x.Assessment.Caveats {
		s.Warnings = append(s.Warnings, caveat.Text())
	}
	for _, o := range x.checked.Objections() {
		if !slices.Contains(x.Against, o.Text) { // a correction that changes no value
			s.Warnings = append(s.Warnings, o.Text)
		}
	}
	if len(x.Assessment.Missing) > 0 {
		for line := range strings.SplitSeq(x.checked.Lead(zone), "\n") {
			if strings.HasPrefix(line, "Missing: ") {
				s.Warnings = append(s.Warnings, line)
			}
		}
	}
	s.Warnings = append(s.Warnings, x.checked.Ignored...)
	if x.Verdict == receipt.Verified && x.Summary.NamesFrom != "" {
		s.Warnings = append(s.Warnings, "Names and units: "+x.Summary.NamesFrom)
	}
	if len(x.Unchecked) > 0 {
		s.Warnings = append(s.Warnings, fmt.Sprintf("Not checked in the case file: %.80q", x.Unchecked))
	}
}

// addSteps counts the checks that passed, and lists all others.
func (x *examination) addSteps(s *base.Summary) {
	var skipped []string
	for _, step := range x.Steps {
		text := step.Name + ": " + step.Detail
		switch {
		case step.Verdict == receipt.Verified:
			s.Passed++
		case step.Verdict == receipt.Refuted:
			s.Problems = append(s.Problems, text)
		case x.Verdict == receipt.Refuted, x.isUsuallySkipped(step):
			skipped = append(skipped, step.Name)
		case step.Name == receipt.StepCurrentLedger && x.todayErr != nil: // the command's error gives the cause
			skipped = append(skipped, step.Name)
		case step.Optional:
			s.Warnings = append(s.Warnings, "Not checked: "+text)
		default:
			s.Problems = append(s.Problems, text)
		}
	}
	isCause := func(problem string) bool { return strings.Contains(problem, x.Conclusion) }
	if x.Verdict != receipt.Verified && !slices.ContainsFunc(s.Problems, isCause) {
		s.Problems = append(s.Problems, x.Conclusion)
	}
	if !x.checked.Bundle {
		skipped = append(skipped, receipt.StepEndorsements, receipt.StepReExecution)
	}
	if len(skipped) > 0 {
		s.Warnings = append(s.Warnings, "Not checked: "+strings.Join(skipped, ", ")+".")
	}
}

// isUsuallySkipped reports whether a step was skipped only because the file is a receipt or has no module.
func (x *examination) isUsuallySkipped(step receipt.Step) bool {
	switch step.Name {
	case receipt.StepMeterSignature:
		return step.Optional && !x.checked.Bundle
	case receipt.StepModule, receipt.StepReExecution:
		return step.Optional && x.Step(receipt.StepModule).Verdict != receipt.Verified
	}
	return false
}

// nextSteps returns what to do about the outcome, and how to check more.
func (x *examination) nextSteps() (next []string) {
	switch {
	case x.trust == nil:
		return []string{trustHint}
	case x.Assessment.BeyondEpoch():
		return []string{beyondEpochHint}
	case x.Verdict == receipt.Refuted:
		return []string{forgedHint}
	case x.Verdict != receipt.Verified:
		return nil
	}
	needsAuthority := []receipt.Outcome{receipt.OutcomeContested, receipt.OutcomeCorrected, receipt.OutcomeCanary}
	if slices.ContainsFunc(needsAuthority, x.Assessment.Applies) {
		next = append(next, contestedHint)
	}
	hints := x.flagHints()
	if !x.checked.Bundle && len(hints) > 0 { // this remark is not worth a separate line
		hints = append(hints, "a bundle proves more:")
	}
	if len(hints) > 0 {
		next = append(next, strings.Join(hints, "; "))
	}
	if !x.checked.Bundle {
		code := casefile.NoticeCode(x.checked.Receipt) // it also works where measurements are not public
		next = append(next, fmt.Sprintf("lacre bundle get %s -o %d.bundle%s",
			shell.Quoted(code), x.Summary.Counter, x.run.today.NetworkFlag()))
	}
	return next
}

// flagHints returns the flags that would check more of a verified file.
func (x *examination) flagHints() (hints []string) {
	if x.checked.Bundle && x.checked.Contents.RawVector != nil && x.checked.Contents.Module == nil {
		hints = append(hints, "--module FILE recomputes it")
	}
	if x.lacksNames() {
		hints = append(hints, "--approval FILE gives the value its name and unit")
	}
	if x.Today == nil && x.todayErr == nil {
		hints = append(hints, todayHint)
	}
	return hints
}

// formatTime rewrites an RFC 3339 time for display. It returns any other text unchanged.
func formatTime(text string, zone *time.Location, layout string) string {
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return text
	}
	return t.In(zone).Format(layout)
}
