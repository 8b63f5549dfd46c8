package auditor

import (
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	collect "github.com/lacre-metrology/lacre/audit/completeness"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// emptyPeriodRemedy returns the remedy for a period in which the meter captured nothing.
func emptyPeriodRemedy(o collect.Options) string {
	return fmt.Sprintf(`--from and --until are capture times; "lacre meter measurements %[1]s" lists them with the `+
		`counters, which you can give instead. Intervals and charging sessions are captured when they are signed or `+
		`imported, which can be much later. To prove this period's intervals, run `+
		`"lacre meter bill %[1]s --from %[2]s --until %[3]s --out bill.zip"`,
		o.Meter, notation.Moment(o.FromUnixNano), notation.Moment(o.UntilUnixNano))
}

// openPeriodRemedy is the remedy for an open period.
const openPeriodRemedy = "the period is open; prove it again after its end, once the meter has delivered a later " +
	"sample, or give counters instead of times"

// whyOpen returns the reasons why a period may have samples after those of r. Only a sample that was captured at or
// after the period's end closes it, so a result without a capture time is open.
func whyOpen(r *completeness.Result, end, now time.Time) []string {
	var reasons []string
	if end.After(now) {
		reasons = append(reasons, "the period has not ended")
	}
	lastCapture, err := time.Parse(time.RFC3339, r.Until)
	if err != nil || lastCapture.Before(end) {
		reasons = append(reasons, "no later sample closes the period")
	}
	return reasons
}

// measuredTimes bounds the intervals or charging sessions in completeness files. It is empty if they have none.
type measuredTimes struct{ receipt.Span }

// addFile widens t to include the samples of built-in modules in a file. It verifies nothing.
func (t *measuredTimes) addFile(encoded []byte) {
	file, err := completeness.Parse(encoded)
	if err != nil {
		return
	}
	for _, proven := range file.GetMeasurements() {
		m, err := receipt.ParseMeasurement(proven.GetRecord())
		if err != nil {
			continue
		}
		_, module := instrument.ByModule(m.Claim.Algorithm)
		if module == nil {
			continue // a completeness file has no approval that describes the values
		}
		fields := approval.SchemaOf(module.Definition).Values
		period, _ := receipt.PeriodOf(fields, m.Result, m.Sample.CapturedAtUnixNano)
		if t.Empty() {
			t.Span = period
		} else if !period.Empty() {
			t.From = min(t.From, period.From)
			t.Until = max(t.Until, period.Until)
		}
	}
}

// sayNote prints the bounds, if there are any, so that the user does not mistake the capture times for them.
func (t *measuredTimes) sayNote(a *base.App) {
	if t.Empty() {
		return
	}
	a.Say("note: these samples have intervals or sessions between %s and %s. This proof concerns counters and "+
		`capture times; "lacre meter bill" checks whether a period's intervals or sessions are complete`,
		notation.Moment(t.From), notation.Moment(t.Until))
}
