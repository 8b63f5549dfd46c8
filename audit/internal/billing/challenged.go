package billing

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// Challenged lists the parts of a bill that are contested or corrected. The bill's sums include them.
type Challenged []ChallengedPart

// ChallengedPart is a run of consecutive measurements with the same outcome.
type ChallengedPart struct {
	Meter        string          `json:"meter"`
	From         string          `json:"from"`  // RFC 3339
	Until        string          `json:"until"` // limited to the period, although Amounts has the whole last interval
	FirstCounter uint64          `json:"firstCounter"`
	LastCounter  uint64          `json:"lastCounter"`
	Outcome      receipt.Outcome `json:"outcome"`
	// Amounts has the certified amount for each of the bill's registers.
	Amounts []approval.Value `json:"amounts"`
}

// applyAssessments gives the bill the assessments and objections of its billed spans, and a fault for each span with
// error flags (stage 7). It changes no amount.
func (b *billBuilder) applyAssessments() error {
	for _, m := range b.meters {
		for _, s := range m.billed {
			if s.isLeadIn() || s.assessment == nil {
				continue
			}
			b.bill.mergeAssessment(s.assessment)
			if slices.Contains(s.assessment.Caveats, receipt.CaveatStatusFlags) {
				b.addMissing(s.billedAt(), s.until, s.samples(), reportedErrors)
			}
			switch s.assessment.Outcome {
			case receipt.OutcomeContested, receipt.OutcomeCorrected:
				if err := b.addChallenged(s); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// mergeAssessment adds the caveats and objections of a to the bill, and keeps the more serious assessment.
func (b *Bill) mergeAssessment(a *receipt.Assessment) {
	var caveats []receipt.Caveat
	if b.Assessment != nil {
		caveats = b.Assessment.Caveats
	}
	if b.Assessment == nil || a.MoreSerious(b.Assessment) {
		b.Assessment = new(*a) // a copy, because spans share a
	}
	b.Assessment.Caveats = appendDistinct(caveats, a.Caveats...)
	for _, objection := range a.Objections {
		b.Against = appendDistinct(b.Against, objection.Text)
	}
}

// addChallenged lists the contested or corrected span s, in the last part if s continues it.
func (b *billBuilder) addChallenged(s meterSpan) error {
	if !b.bill.Challenged.continuesWith(s) {
		from := s.from
		if !s.discrete {
			from = max(from, b.from) // s may have been merged with a lead-in
		}
		b.bill.Challenged = append(b.bill.Challenged, ChallengedPart{
			Meter:        s.meter.id,
			From:         notation.Moment(from),
			FirstCounter: s.first,
			Outcome:      s.assessment.Outcome,
			Amounts:      make([]approval.Value, len(b.fields)),
		})
	}
	part := &b.bill.Challenged[len(b.bill.Challenged)-1]
	part.Until = notation.Moment(min(s.until, b.until))
	part.LastCounter = s.last

	var sum pair
	for i, amount := range part.Amounts {
		sum[i] = amount.Number
	}
	if err := sum.add(s.amounts); err != nil {
		return err
	}
	for i, f := range b.fields {
		part.Amounts[i] = f.Value(sum[i])
	}
	return nil
}

// continuesWith reports whether s directly follows the last part, with the same meter and outcome.
func (c *Challenged) continuesWith(s meterSpan) bool {
	parts := *c
	if len(parts) == 0 {
		return false
	}
	last := &parts[len(parts)-1]
	return last.Meter == s.meter.id && last.Outcome == s.assessment.Outcome && isSameOrNext(last.LastCounter, s.first)
}

// appendDistinct appends the items that are not yet in list.
func appendDistinct[T comparable](list []T, items ...T) []T {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}
