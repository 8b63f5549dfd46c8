package billfile

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/reason"
)

// Later describes the meter's counters after the last one in a file.
type Later struct {
	// Examined reports that the bill was computed again with every counter up to Newest.
	Examined bool `json:"examined"`
	// Newest is the meter's newest counter according to a replica, which nothing proves. It is 0 if none was read.
	Newest uint64 `json:"newestCounter,omitempty"`
	// Why is the reason why a replica's counters were not all examined.
	Why string `json:"why,omitempty"`
	// ChangeBill reports that later counters contradict the file's intervals, or add to them.
	ChangeBill bool `json:"changeBill,omitempty"`
}

// LaterRecords is a replica's answer about the counters after the last one in a file.
type LaterRecords struct {
	Newest uint64 // the meter's newest counter, according to the replica
	// Rows yields verified measurements of the meter, in the order of their counters. It can be called several times.
	Rows iter.Seq2[billing.Row, error]
}

// laterFindings holds the result of ExamineLater.
type laterFindings struct {
	Later
	bill *billing.Bill // of the file's records and the later ones, without tariffs; nil if none were read
	err  error         // why the replica's answer is unusable
}

// ExamineLater computes the bill again with the counters that follow the file's, and updates the outcome. The amounts
// remain those of the file, and the outcome never improves. It does nothing if the file is forged or uncheckable.
//
// unavailable is the error from fetching later. If the caller may not read the measurements, they remain unexamined.
// After any other error the file is unconfirmed.
func (v *Verified) ExamineLater(later LaterRecords, unavailable error) error {
	if v.Bill == nil {
		return nil
	}
	err := unavailable
	if err == nil {
		v.later, err = v.readLater(later)
	}
	switch {
	case reason.Of(err) == reason.PermissionDenied:
		v.later = laterFindings{Later: Later{Why: "the caller may not read this meter's measurements"}}
	case err != nil:
		v.later = laterFindings{err: err}
	}
	v.conclude()
	return v.later.err
}

// readLater runs the billing engine on the file's rows, followed by the later ones. It keeps no later row in memory.
func (v *Verified) readLater(later LaterRecords) (found laterFindings, err error) {
	if inFile := v.rows[len(v.rows)-1].Measurement.Sample.Counter; later.Newest < inFile {
		return found, fmt.Errorf("the replica's newest counter is %d, but the file has counter %d; ask another replica",
			later.Newest, inFile)
	}

	var received counterRun
	rows := func(fromUnixNano int64) iter.Seq2[billing.Row, error] {
		return func(yield func(billing.Row, error) bool) {
			received = counterRun{last: v.LastCounter}
			for row, err := range v.rowsFrom(fromUnixNano) {
				if !yield(row, err) {
					return
				}
			}
			for row, err := range later.Rows {
				if err == nil {
					received.add(row.Measurement.Sample.Counter)
				}
				if !yield(row, err) {
					return
				}
			}
		}
	}
	// If all copies of each interval agree, the tariff periods agree too.
	o := v.options
	o.Tariffs = nil
	found.bill, err = billing.Read(o, billing.Source{ID: v.Claims.Meter, First: &v.rows[0], Rows: rows})
	if err != nil {
		return found, err
	}

	found.Newest = max(later.Newest, received.last)
	received.add(found.Newest + 1)
	found.Examined = received.skipped == 0
	switch {
	case received.skipped == 1:
		found.Why = fmt.Sprintf("the replica did not supply counter %d", received.firstSkipped)
	case received.skipped > 1:
		found.Why = fmt.Sprintf("the replica did not supply %d of them, beginning with counter %d",
			received.skipped, received.firstSkipped)
	}
	return found, nil
}

// A counterRun finds the gaps between ascending counters.
type counterRun struct {
	last         uint64
	skipped      uint64 // the number of counters in all gaps
	firstSkipped uint64
}

func (r *counterRun) add(counter uint64) {
	if r.skipped == 0 {
		r.firstSkipped = r.last + 1
	}
	r.skipped += counter - r.last - 1
	r.last = counter
}

// applyLater sets v.Later, and adds to the file's bill what the later counters show.
func (v *Verified) applyLater() {
	v.Later = new(v.later.Later)
	today := v.later.bill
	if today == nil {
		return
	}
	bill := v.Bill
	problems := len(bill.Missing) + len(bill.Open)

	// An incomplete file has reported its gaps already, although perhaps in other words.
	for _, fault := range today.Missing {
		if bill.Complete || fault.LastCounter > v.LastCounter {
			bill.Missing = append(bill.Missing, fault)
		}
	}
	slices.SortStableFunc(bill.Missing, func(a, b billing.Missing) int { return a.From.Compare(b.From) })
	if bill.Complete {
		bill.Open = slices.Concat(today.Open, today.Against)
	}
	if amounts := formatAmounts(today); amounts != formatAmounts(bill) {
		bill.Open = append(bill.Open, "with the later counters, the period has "+amounts)
	}
	named := bill.Assumptions.IDs()
	for _, assumption := range today.Assumptions {
		if !slices.Contains(named, assumption.ID) {
			bill.Assumptions = append(bill.Assumptions, assumption)
		}
	}

	if len(bill.Missing)+len(bill.Open) > problems {
		v.Later.ChangeBill = true
		bill.Complete = false
	}
}

// laterMayChange reports whether later counters may contradict a step, or add to it.
func (v *Verified) laterMayChange(step *Step) bool {
	if !v.Later.ChangeBill {
		return false
	}
	today := v.later.bill
	isUndated := len(today.Missing) == 0 || len(today.Open)+len(today.Against) > 0
	return isUndated || slices.ContainsFunc(today.Missing, func(fault billing.Missing) bool {
		endsBefore := fault.From.Before(step.From) && !fault.Until.After(step.From)
		return fault.From.Before(step.Until) && !endsBefore
	})
}

func formatAmounts(bill *billing.Bill) string {
	var amounts []string
	for _, r := range bill.Registers {
		amounts = append(amounts, r.Name+" "+billing.Quantity(r.Difference, r.Unit))
	}
	return strings.Join(amounts, ", ")
}

// LaterScope returns a clause that states which later counters were examined.
func (v *Verified) LaterScope() string {
	switch later := v.Later; {
	case later.Examined && later.Newest <= v.LastCounter:
		return "the replica reports no later counter"
	case later.Examined:
		return fmt.Sprintf("later counters are examined up to %d, which the replica reports as the newest",
			later.Newest)
	case later.Newest > 0:
		return "later counters are not examined in full, because " + later.Why
	case later.Why != "":
		return "later counters are not examined, because " + later.Why
	default:
		return "later counters are not examined"
	}
}
