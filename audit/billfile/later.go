package billfile

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// Later describes the meter's counters after the last one in a file.
type Later struct {
	// Examined reports that the bill was computed again with every counter up to Newest, except the absent ones.
	Examined bool `json:"examined"`
	// Newest is the meter's newest counter. It is 0 if none was read.
	Newest uint64 `json:"newestCounter,omitempty"`
	// NewestProven reports that the ledger's blocks have no counter above Newest. Otherwise Newest is a replica's word.
	NewestProven bool `json:"newestProven,omitempty"`
	// Absent is the number of counters below Newest that the blocks prove to be late or not recorded.
	Absent uint64 `json:"absentCounters,omitempty"`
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
	// SearchBlocks returns nil only if the ledger's blocks prove that no counter of the gaps was recorded in time.
	// The gaps are ascending.
	SearchBlocks func([]Gap) error
	// MayRefuseRows and MayRefuseBlocks report what the certified configuration lets a replica refuse the caller.
	MayRefuseRows, MayRefuseBlocks bool
}

// A Gap is a range of counters that a replica did not supply.
type Gap struct {
	First, Last uint64 // inclusive
	// The ledger accepts these counters only with capture times in this span (rule S2). The end is exclusive, and 0
	// means no bound.
	FromUnixNano, UntilUnixNano int64
}

// laterFindings holds the result of ExamineLater.
type laterFindings struct {
	Later
	bill   *billing.Bill // of the file's records and the later ones, without tariffs; nil if none were read
	err    error         // why the replica's answer is unusable
	gapErr error         // why a usable answer cannot confirm a complete file
}

// StatementsTree returns the tree in which the statements are proven. The blocks that [LaterRecords] searches must
// include that tree. The file must be neither forged nor uncheckable.
func (v *Verified) StatementsTree() tlog.Checkpoint { return v.statements.tree }

// ExamineLater computes the bill again with the counters that follow the file's, and updates the outcome. The amounts
// remain those of the file, and the outcome never improves. It does nothing if the file is forged or uncheckable.
//
// unavailable is the error from fetching later. If the replica may refuse the measurements and does so,
// they remain unexamined. After any other error the file is unconfirmed. A complete file also becomes unconfirmed if
// the later counters have a gap, and the caller may not search the blocks for it.
func (v *Verified) ExamineLater(later LaterRecords, unavailable error) error {
	if v.Bill == nil {
		return nil
	}
	err := unavailable
	if err == nil {
		v.later, err = v.readLater(later)
	}
	switch {
	case isRefusal(err) && later.MayRefuseRows:
		const why = "the replica reports that the caller may not read this meter's measurements"
		v.later = laterFindings{Later: Later{Why: why}}
	case isRefusal(err):
		v.later = laterFindings{err: errWrongRefusal}
	case err != nil:
		v.later = laterFindings{err: err}
	}
	v.conclude()
	if v.Outcome == Unconfirmed && v.later.gapErr != nil {
		return v.later.gapErr
	}
	return v.later.err
}

var errWrongRefusal = errors.New("the replica refuses a caller who may read this meter's measurements; " +
	"ask another replica")

func isRefusal(err error) bool { return reason.Of(err) == reason.PermissionDenied }

// readLater runs the billing engine on the file's rows, followed by the later ones. It keeps no later row in memory.
func (v *Verified) readLater(later LaterRecords) (found laterFindings, err error) {
	inFile := v.rows[len(v.rows)-1].Measurement.Sample
	if later.Newest < inFile.Counter {
		return found, fmt.Errorf("the replica's newest counter is %d, but the file has counter %d; ask another replica",
			later.Newest, inFile.Counter)
	}

	var received counterRun
	rows := func(fromUnixNano int64) iter.Seq2[billing.Row, error] {
		return func(yield func(billing.Row, error) bool) {
			received = counterRun{last: v.LastCounter, lastUnixNano: inFile.CapturedAtUnixNano}
			for row, err := range v.rowsFrom(fromUnixNano) {
				if !yield(row, err) {
					return
				}
			}
			for row, err := range later.Rows {
				if err == nil {
					received.add(row)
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

	gaps := received.gapsAndTail()
	switch err := later.SearchBlocks(gaps); {
	case err == nil:
		found.Later = Later{Examined: true, Newest: received.last, NewestProven: true, Absent: received.skipped}
	case isRefusal(err) && later.MayRefuseBlocks:
		found.Newest = max(later.Newest, received.last)
		found.noteUnsupplied(received.skipped+found.Newest-received.last, gaps[0].First)
	default:
		return found, err
	}
	return found, nil
}

// noteUnsupplied records that the replica left out count counters from first onwards, and that nothing proves why.
func (f *laterFindings) noteUnsupplied(count, first uint64) {
	switch count {
	case 0:
		f.Examined = true
		return
	case 1:
		f.Why = fmt.Sprintf("the replica did not supply counter %d", first)
	default:
		f.Why = fmt.Sprintf("the replica did not supply %d of them, beginning with counter %d", count, first)
	}
	f.gapErr = fmt.Errorf("later counter %d is lost, in flight or withheld, and the caller may not read the blocks "+
		"that show which; ask another replica, or ask an observer to verify the file", first)
}

// A counterRun finds the gaps between ascending counters.
type counterRun struct {
	last         uint64
	lastUnixNano int64 // the capture time of last
	gaps         []Gap
	skipped      uint64 // the number of counters in all gaps
}

func (r *counterRun) add(row billing.Row) {
	sample := row.Measurement.Sample
	if sample.Counter > r.last+1 {
		r.gaps = append(r.gaps, Gap{
			First:         r.last + 1,
			Last:          sample.Counter - 1,
			FromUnixNano:  r.lastUnixNano,
			UntilUnixNano: sample.CapturedAtUnixNano + 1,
		})
		r.skipped += sample.Counter - r.last - 1
	}
	r.last = sample.Counter
	r.lastUnixNano = sample.CapturedAtUnixNano
}

// gapsAndTail returns the gaps, followed by one that has all counters after the last.
func (r *counterRun) gapsAndTail() []Gap {
	tail := Gap{First: r.last + 1, Last: math.MaxUint64, FromUnixNano: r.lastUnixNano}
	return append(slices.Clone(r.gaps), tail)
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
	case later.NewestProven && later.Newest <= v.LastCounter:
		return "the ledger had no later counter at that time"
	case later.NewestProven && later.Absent > 0:
		return fmt.Sprintf("later counters are examined up to %d, the newest on the ledger, except %d (late or not "+
			"recorded)", later.Newest, later.Absent)
	case later.NewestProven:
		return fmt.Sprintf("later counters are examined up to %d, the newest on the ledger", later.Newest)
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
