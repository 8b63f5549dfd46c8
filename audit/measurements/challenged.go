package measurements

import (
	"fmt"
	"strings"
	"time"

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

// Add adds what a billed row contributes to each register between two times, if the row is contested or corrected.
func (c *Challenged) Add(r *Row, fromUnixNano, untilUnixNano int64, registers []approval.Field, amounts []int64) {
	outcome := r.Assessment.Outcome
	if outcome != receipt.OutcomeContested && outcome != receipt.OutcomeCorrected {
		return
	}
	n := len(*c) - 1
	if n < 0 || (*c)[n].Meter != r.Meter || (*c)[n].Outcome != outcome || (*c)[n].LastCounter+1 != r.Counter {
		n, *c = n+1, append(*c, ChallengedPart{Meter: r.Meter, From: notation.Moment(fromUnixNano),
			FirstCounter: r.Counter, Outcome: outcome, Amounts: make([]approval.Value, len(registers))})
	}
	p := &(*c)[n]
	p.Until, p.LastCounter = notation.Moment(untilUnixNano), r.Counter
	for i, f := range registers {
		p.Amounts[i] = f.Value(p.Amounts[i].Number + amounts[i])
	}
}

// Lines returns a line for each part, with its times in the given zone. A nil zone means UTC.
func (c *Challenged) Lines(zone *time.Location) (lines []string) {
	for _, p := range *c {
		var amounts []string
		for _, v := range p.Amounts {
			amounts = append(amounts, v.Name+" "+v.Readable())
		}
		lines = append(lines, fmt.Sprintf("%s: %s until %s, meter %s, %v: %s", p.Outcome, local(p.From, zone),
			local(p.Until, zone), p.Meter, Span{p.FirstCounter, p.LastCounter}, strings.Join(amounts, ", ")))
	}
	return lines
}
