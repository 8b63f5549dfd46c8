package bills

import (
	"cmp"
	"context"
	"slices"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// fileCounters holds the counters at which the file of a bill can begin and end.
type fileCounters struct {
	first      uint64 // the last sample captured before the period, or the meter's first on the ledger
	lastBilled uint64 // the last sample that covers a part of the period for the first time
	last       uint64 // the last sample that touches the period or shows one of its faults
}

// findCounters returns the counters for the file of bill.
func (l Ledger) findCounters(ctx context.Context, ledger *period.Ledger, bill *Bill) (fileCounters, error) {
	var lastFaulty uint64
	for _, fault := range bill.Missing {
		lastFaulty = max(lastFaulty, fault.LastCounter)
	}

	var found fileCounters
	uncovered := []receipt.Span{{From: bill.From.UnixNano(), Until: bill.Until.UnixNano()}}
	for row, err := range l.rows(ctx, bill.Meter, bill.From.UnixNano()) {
		if err != nil {
			return found, err
		}
		counter := row.Measurement.Sample.Counter
		found.first = cmp.Or(found.first, counter)
		if found.last < lastFaulty || touchesPeriod(row, bill) {
			found.last = counter
		}
		if isBillable(row) && len(uncovered) > 0 {
			uncovered = subtract(uncovered, row.FinishedCoverage())
			found.lastBilled = found.last
		}
	}
	if found.last == 0 {
		return found, billing.ErrNothing
	}

	before, err := ledger.Below(bill.Meter, found.first, ledger.Head.Size)
	found.first = cmp.Or(before.Counter, found.first)
	return found, err
}

// touchesPeriod reports whether row has an interval of the bill's period, or the interval from which its readings must
// continue.
func touchesPeriod(row billing.Row, bill *Bill) bool {
	covered := row.Coverage()
	return !covered.Empty() && covered.Until >= bill.From.UnixNano() && covered.From < bill.Until.UnixNano()
}

func isBillable(row billing.Row) bool {
	return !row.Refused && !row.Late && !row.Assessment.Applies(receipt.OutcomeCanary) && !row.Coverage().Empty()
}

// subtract returns the parts of spans that are outside removed.
func subtract(spans []receipt.Span, removed receipt.Span) (rest []receipt.Span) {
	for _, s := range spans {
		before := receipt.Span{From: s.From, Until: min(s.Until, removed.From)}
		after := receipt.Span{From: max(s.From, removed.Until), Until: s.Until}
		rest = append(rest, before, after)
	}
	return slices.DeleteFunc(rest, receipt.Span.Empty)
}

// lastBillableUpTo returns the highest counter, up to the given one, whose sample is billable. If there is none, it
// returns the given counter.
func (l Ledger) lastBillableUpTo(ctx context.Context, meter string, counter uint64) (uint64, error) {
	found := counter
	for row, err := range l.rows(ctx, meter, 0) {
		if err != nil {
			return 0, err
		}
		if row.Measurement.Sample.Counter > counter {
			break
		}
		if isBillable(row) {
			found = row.Measurement.Sample.Counter
		}
	}
	return found, nil
}
