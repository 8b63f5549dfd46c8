package notifiedbody

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/affected"
	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/internal/notified/labtest"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/operate/fit"
	"github.com/lacre-metrology/lacre/operate/typetest"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// This file builds what commands print at a terminal in place of their reports. It decides nothing.

// conclude is like base.App.Conclude for a command that has a summary.
func conclude(a *base.App, value any, text string, s base.Summary, code int) error {
	return cmp.Or(a.Answer(value, text, s), base.Exit(code))
}

func (i *inspected) summary() base.Summary {
	s := base.Summary{Tone: screen.Bad, Verdict: "REFUSED: the module is not within sandbox profile " + i.Profile}
	s.Add("File", i.File+", "+plural.Count(i.Bytes, "byte"))
	s.Add("SHA-256", i.Digest)
	if !i.Valid {
		s.Problems = []string{cmp.Or(i.explanation, i.Detail)}
		return s
	}
	s.Tone = screen.Good
	s.Verdict = fmt.Sprintf("CONFORMS: %s %s is within sandbox profile %s", i.Name, i.Version, i.Profile)
	s.Add("Memory", fmt.Sprintf("%d bytes, with %d for input and %d for output", i.Layout.MemoryBytes,
		i.Layout.InputCap, i.Layout.OutputCap))
	s.Next = []string{`The module was not run; "lacre module test" checks its results.`}
	return s
}

// summariseTypeTest summarises a type test on simulated recordings.
func (m *moduleTest) summariseTypeTest(r *typetest.Report, f *instrument.Findings) base.Summary {
	test := "short"
	if m.full {
		test = "complete"
	}
	s := base.Summary{Tone: screen.Bad, Verdict: fmt.Sprintf("FAIL: %s failed the %s type test", m.file, test)}
	if r.Held {
		s.Tone = screen.Good
		s.Verdict = fmt.Sprintf("PASS: %s met every criterion of the %s type test", m.file, test)
	}
	s.Add("SHA-256", r.Module)
	s.Add("Tested", fmt.Sprintf("%d good and %d faulty passes, measured by the %s", f.Good, f.Faulty, r.Engine))
	s.Add("Scope", r.Note)
	for _, criterion := range r.Criteria {
		if criterion.Held {
			s.Passed++
			continue
		}
		problem := fmt.Sprintf("not met: %s; found %s", criterion.Name, criterion.Found)
		if criterion.Grid != "" {
			problem = criterion.Grid + ": " + problem
		}
		s.Problems = append(s.Problems, problem)
	}
	if r.Held && m.out == "" {
		s.Next = []string{"Add --out report.json to write the report that an approval names."}
	}
	return s
}

// summariseLabTest summarises a type test on recordings. fits is the result of a check of the schema, or nil.
func summariseLabTest(r *labtest.Result, fits *fit.Report) base.Summary {
	s := base.Summary{Tone: base.ToneOf(base.ExitOf(r.Verdict.Verdict())), Verdict: r.VerdictLine()}
	s.Add("Module", r.Subject)
	s.Add("SHA-256", r.Module)
	outline := r.Outline()
	for _, text := range outline.Fuel {
		s.Add("Fuel", text)
	}
	s.Passed = outline.Passed
	s.Problems = outline.Failed
	s.Warnings = outline.Open
	if r.Comparison != nil {
		addComparison(&s, r.Comparison)
	}
	if fits != nil && fits.Verdict == receipt.Refuted {
		s.Problems = append(s.Problems, fits.Detail)
	}
	if limit := r.ProposedFuelLimit(); limit > 0 {
		s.Next = []string{fmt.Sprintf("Draft the approval from the report, which proposes --fuel-limit %d.", limit)}
	}
	if note := r.FuelNote(); note != "" {
		s.Next = append(s.Next, note)
	}
	qualify(&s)
	return s
}

// qualify keeps a summary with a problem or a warning from being green.
func qualify(s *base.Summary) {
	if s.Tone == screen.Good && len(s.Problems)+len(s.Warnings) > 0 {
		s.Tone = screen.Caution
	}
}

func summariseComparison(r *comparison.Report) base.Summary {
	s := base.Summary{
		Tone:    base.ToneOf(comparisonExits[r.Verdict]),
		Verdict: fmt.Sprintf("%s: %s, %s", strings.ToUpper(string(r.Verdict)), r.Subject, r.Quantity()),
		Passed:  r.Counts.Pass,
	}
	if c := r.Consistency; c != nil {
		s.Verdict += "; stated uncertainties: " + c.Result
	}
	addComparison(&s, r)
	qualify(&s)
	return s
}

// addComparison adds the terms of a comparison to s, and every reference value that did not pass.
func addComparison(s *base.Summary, r *comparison.Report) {
	s.Add("Result", r.Summary)
	s.Add("Bias", r.Bias())
	s.Add("Reference", fmt.Sprintf("column %q; U: %s", r.Reference.Column, r.Reference.Uncertainty))
	s.Add("Limit", strings.Join(r.Permissible, "; "))
	for _, note := range r.Notes {
		s.Add("Note", note)
	}
	for _, p := range r.Points {
		text := fmt.Sprintf("%s: line %d, %s: error %s at %s, with U %s and a limit of %s", p.Verdict, p.Line,
			p.Measurement, p.Error, p.Reference, p.Uncertainty, p.Permissible)
		if p.Verdict == comparison.Fail {
			s.Problems = append(s.Problems, text)
		} else if p.Verdict != comparison.Pass {
			s.Warnings = append(s.Warnings, text)
		}
	}
	for _, demand := range r.Refusals {
		if demand.Verdict == comparison.Fail {
			s.Problems = append(s.Problems, demand.String())
		} else if demand.Verdict != comparison.Pass {
			s.Warnings = append(s.Warnings, demand.String())
		}
	}
	for _, o := range r.Omissions[:r.Counts.NotJudged] {
		s.Warnings = append(s.Warnings, omittedRowText(o))
	}
	s.Warnings = slices.Concat(s.Warnings, r.Reservations, r.Warnings)
}

// summariseAffected summarises the list that precedes it.
func summariseAffected(t *affected.Total) base.Summary {
	count := plural.Count(t.Measurements, "affected measurement") + " of " + plural.Count(t.Meters, "meter")
	s := base.Summary{Tone: screen.Caution, Verdict: "MAY BE INCOMPLETE: " + count}
	if t.Complete {
		s = base.Summary{Verdict: "COMPLETE: " + count + ", no counter missing"}
	}
	others := maps.Clone(t.Outcomes)
	delete(others, receipt.OutcomeUnchallenged)
	if len(others) > 0 {
		s.Tone = screen.Caution
		s.Verdict += "; " + others.String()
	}
	s.Add("Assessed", t.Outcomes.String())
	s.Add("Ledger", fmt.Sprintf("up to block %d of %s", t.CertifiedHeight, t.AsOf))
	for _, gap := range t.Missing {
		s.Problems = append(s.Problems, fmt.Sprintf("missing: meter %s, %s", gap.Meter, gap.Why))
	}
	for _, gap := range t.Open {
		s.Problems = append(s.Problems, fmt.Sprintf("not known to be complete: meter %s: %s", gap.Meter, gap.Why))
	}
	if t.Unconfirmed != "" {
		s.Warnings = append(s.Warnings, t.Unconfirmed)
	}
	for _, gap := range t.InFlight {
		s.Warnings = append(s.Warnings, fmt.Sprintf("in flight, not listed yet: meter %s, %s", gap.Meter, gap.Why))
	}
	if t.Coming > 0 {
		s.Warnings = append(s.Warnings,
			plural.Count(t.Coming, "meter")+" may have measurements that are not on the ledger yet")
	}
	return s
}

// summariseModuleHistory gives one entry to each statement about a module.
func summariseModuleHistory(subject string, h *history.History) (base.Summary, error) {
	s := base.Summary{
		Verdict: fmt.Sprintf("%s about %s, complete up to block %d", plural.Count(len(h.Entries), "statement"),
			shortSubject(subject), h.CertifiedHeight),
		Next: []string{"Add --details for the full text and the signers' keys."},
	}
	for _, e := range h.Entries {
		effect, err := receipt.Say(e.Envelope)
		if err != nil {
			return s, err
		}
		var signers []string
		for _, signer := range e.Signers {
			signers = append(signers, cmp.Or(signer.Who, "key "+signer.KeyID))
		}
		s.Add(dateOf(notation.Second(e.BlockTimeUnixNano)), effect)
		s.Add("", "signed by "+strings.Join(signers, " and "))
	}
	s.Add("As of", notation.Second(h.BlockTimeUnixNano))
	return s, nil
}

// canaryMatch is the verdict on a signal whose result is the expected one.
const canaryMatch = "match"

// summariseReveal summarises the comparison of a canary, whose reveal was drafted to the given file.
func summariseReveal(id string, results []canary.Compared, draft string) base.Summary {
	s := base.Summary{Tone: screen.Good}
	word := "PASS"
	for _, result := range results {
		if result.Verdict == canaryMatch {
			s.Passed++
			continue
		}
		word = "FAIL"
		s.Tone = screen.Bad
		problem := fmt.Sprintf("counter %d: %s", result.Counter, result.Verdict)
		if result.Detail != "" {
			problem += ": " + result.Detail
		}
		s.Problems = append(s.Problems, problem)
	}
	s.Verdict = fmt.Sprintf("%s: canary %s, %d of %s as expected", word, id, s.Passed,
		plural.Count(len(results), "result"))
	s.Next = []string{"Nothing is published until you sign and submit the draft. Review it:",
		"lacre statement show " + shell.Path(draft)}
	return s
}

func summariseCanaries(list *canary.List) base.Summary {
	count := plural.Phrase(len(list.Canaries), "canary", "canaries")
	s := base.Summary{Verdict: count + ", " + plural.Count(list.Objections(), "objection")}
	if list.Objections() > 0 {
		s.Tone = screen.Bad
	}
	for _, c := range list.Canaries {
		s.Add("Canary", fmt.Sprintf("%s of %s, committed %s: %s", c.ID, c.NotifiedBody, dateOf(c.CommittedAt),
			c.Standing))
		s.Passed += c.Match
		if c.Standing == canary.Overdue {
			s.Problems = append(s.Problems, c.ID+": the reveal is overdue")
		}
		for _, vector := range c.Vectors {
			addCanaryVector(&s, c.ID, vector)
		}
		for _, remark := range c.Remarks {
			s.Warnings = append(s.Warnings, c.ID+": "+remark)
		}
	}
	s.Add("Ledger", fmt.Sprintf("up to block %d, as of %s", list.CertifiedHeight, list.At))
	return s
}

func addCanaryVector(s *base.Summary, id string, v canary.Judged) {
	where := fmt.Sprintf("%s, meter %s, counter %d", id, v.Meter, v.Counter)
	for _, disagreement := range v.Disagreements {
		s.Warnings = append(s.Warnings, where+": reported by a gateway: "+disagreement)
	}
	if v.Verdict == canaryMatch {
		return
	}
	problem := where + ": " + v.Verdict
	if len(v.Organisations) > 0 {
		problem += "; endorsed by " + strings.Join(v.Organisations, ", ")
	}
	if v.AfterReveal {
		problem += ", after the reveal"
	}
	if v.Cause != "" {
		problem += fmt.Sprintf("; %s: %s", v.Cause, v.Detail)
	}
	s.Problems = append(s.Problems, problem)
}
