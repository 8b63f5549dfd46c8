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
	From         string          `json:"from"` // RFC 3339
	Until        string          `json:"until"`
	FirstCounter uint64          `json:"firstCounter"`
	LastCounter  uint64          `json:"lastCounter"`
	Outcome      receipt.Outcome `json:"outcome"`
	// Amounts has the certified amount for each of the bill's registers.
	Amounts []approval.Value `json:"amounts"`
}

// add adds a billed span, if it is contested or corrected.
func (c *Challenged) add(s owned, from, until int64, registers []approval.Field) {
	outcome := s.assessment.Outcome
	if outcome != receipt.OutcomeContested && outcome != receipt.OutcomeCorrected {
		return
	}
	n := len(*c) - 1
	if n < 0 || (*c)[n].Meter != s.meter.ID || (*c)[n].Outcome != outcome || s.first-(*c)[n].LastCounter > 1 {
		n, *c = n+1, append(*c, ChallengedPart{Meter: s.meter.ID, From: notation.Moment(from),
			FirstCounter: s.first, Outcome: outcome, Amounts: make([]approval.Value, len(registers))})
	}
	p := &(*c)[n]
	p.Until, p.LastCounter = notation.Moment(until), s.last
	for i, f := range registers {
		p.Amounts[i] = f.Value(p.Amounts[i].Number + s.amounts[i])
	}
}

// seriousness orders the outcomes that a billed measurement can have.
var seriousness = []receipt.Outcome{receipt.OutcomeUnchallenged, receipt.OutcomeUnknown, receipt.OutcomeCorrected,
	receipt.OutcomeContested}

// assess adds the assessment of a billed span to the bill's.
func (c *closing) assess(s owned) {
	if s.assessment == nil {
		return
	}
	var caveats []receipt.Caveat
	if c.Assessment != nil {
		caveats = c.Assessment.Caveats
	}
	if c.Assessment == nil ||
		slices.Index(seriousness, s.assessment.Outcome) > slices.Index(seriousness, c.Assessment.Outcome) {
		c.Assessment = new(*s.assessment)
	}
	c.Assessment.Caveats = union(caveats, s.assessment.Caveats...)
	for _, o := range s.assessment.Objections {
		c.Against = union(c.Against, o.Text)
	}
	from := s.from
	if !s.session {
		from = max(from, c.from)
	}
	c.Challenged.add(s, from, min(s.until, c.until), c.fields)
}

func union[T comparable](list []T, more ...T) []T {
	for _, one := range more {
		if !slices.Contains(list, one) {
			list = append(list, one)
		}
	}
	return list
}
