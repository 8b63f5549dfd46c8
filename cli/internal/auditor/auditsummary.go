package auditor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/audit/overview"
	"github.com/lacre-metrology/lacre/audit/source"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/plural"
)

// summariseAudit returns the summary of "audit".
func summariseAudit(o *source.Audited) base.Summary {
	s := base.Summary{Tone: base.ToneOf(base.ExitOf(o.Judgement())), Next: []string{moreDetails}}
	if o.Storage != nil {
		s.Add("Storage", plural.Count(o.Storage.Blocks, "block")+" re-hashed")
		for _, problem := range o.Storage.Problems {
			s.Problems = append(s.Problems, fmt.Sprintf("stored data is damaged: %s", problem))
		}
	}
	if o.Damage != "" {
		s.Problems = append(s.Problems, "stored data is damaged: "+o.Damage)
	}
	var counts []string // separate, as in the whole report
	if len(s.Problems) > 0 {
		counts = append(counts, plural.Count(len(s.Problems), "storage problem"))
	}
	if o.Report == nil {
		s.Warn("no block was replayed")
	} else {
		if findings := uint64(len(o.Findings)) + o.Omitted; findings > 0 {
			counts = append(counts, plural.Count(findings, "finding"))
		}
		addCoverage(&s, o)
		addFindings(&s, o.Report)
		s.Add("Limits", `doubts and suspensions are not judged; see "lacre audit report"`)
	}
	found := cmp.Or(strings.Join(counts, " and "), "no findings")
	if o.Ended != "" {
		found += " before the audit stopped"
		s.Warn("the remaining blocks were not checked: " + o.Ended)
	}
	if o.Report != nil && o.Unconfirmed != "" {
		found += "; the ledger is not confirmed"
	}
	s.Verdict = strings.ToUpper(o.Judgement().String()) + ": " + found
	return s
}

// addCoverage adds what an audit checked, and what it skipped.
func addCoverage(s *base.Summary, o *source.Audited) {
	if o.Judgement() == receipt.Verified {
		s.Add("Checked", o.Conclusion) // it includes what resumed audits covered
	} else {
		s.Add("Checked",
			fmt.Sprintf("re-executed %d of %s", o.ReExecuted, plural.Count(o.Measurements, "measurement")))
	}
	if o.Records > 0 {
		s.Add("Ledger", fmt.Sprintf("network %s, blocks %d to %d, %s",
			o.Network.Short(), o.FromHeight, o.Height, plural.Count(o.Records, "record")))
	}
	if o.SamplePermille < 1000 {
		s.Add("Sample", fmt.Sprintf("%g %%, chosen with --seed %d", float64(o.SamplePermille)/10, o.Seed))
	}
	for _, name := range slices.Sorted(maps.Keys(o.Refusals)) {
		s.Add("Refused", plural.Count(o.Refusals[name], "measurement")+" by "+name)
	}
	if o.Expired.RawVectors > 0 {
		s.Add("Expired", plural.Count(o.Expired.RawVectors, "raw vector"))
	}
	if o.ReExecuted < o.Measurements {
		skipped := plural.Phrase(o.Measurements-o.ReExecuted, "measurement was", "measurements were")
		s.Warn(skipped + " not re-executed")
	}
	s.Warn(o.Unconfirmed)
}

// addFindings adds the findings that refute the ledger as problems, and the undecidable ones as warnings.
func addFindings(s *base.Summary, r *audit.Report) {
	for _, f := range r.Findings {
		if f.Verdict == receipt.Refuted {
			s.Problems = append(s.Problems, f.String())
		} else {
			s.Warn(f.String())
		}
	}
	if r.Omitted > 0 {
		s.Problems = append(s.Problems, plural.Count(r.Omitted, "more finding")+" did not fit into the report")
	}
}

// summariseReport returns the summary of "audit report".
func summariseReport(r *overview.Report) base.Summary {
	s := base.Summary{Tone: base.ToneOf(base.ExitOf(r.Verdict)), Verdict: strings.ToUpper(r.Heading())}
	s.Add("Scope", r.Title())
	for i, answer := range r.Answers {
		text := answer.Topic + ": " + answer.Answer
		if len(answer.Evidence) > 0 {
			text += " (see " + strings.Join(answer.Evidence, "; ") + ")"
		}
		switch answer.State {
		case overview.Good:
			s.Passed++
			if i == 0 { // the answer on the ledger states which checks were skipped
				s.Add("Ledger", answer.Answer)
			}
		case overview.Bad:
			s.Problems = append(s.Problems, text)
		case overview.Doubt:
			s.Warn(text)
		case overview.Plain:
			s.Add(strings.ToUpper(answer.Topic[:1])+answer.Topic[1:], answer.Answer)
		}
	}
	for _, o := range r.Objections {
		s.Warn(fmt.Sprintf("%s: %s (record %d)", o.Of, o.What, o.Record))
	}
	if n := r.Outcomes[receipt.OutcomeContested] + r.Outcomes[receipt.OutcomeCorrected]; n > 0 {
		s.Warn(plural.Phrase(n, "measurement is", "measurements are") + " contested or corrected")
	}
	if n := r.Outcomes[measurements.NoValueToUse]; n > 0 {
		s.Warn(plural.Phrase(n, "unchallenged measurement has", "unchallenged measurements have") + " no value to use")
	}
	if r.Ledger != nil {
		s.Warn(r.Ledger.Unconfirmed)
	}
	return s
}
