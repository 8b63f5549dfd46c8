package measurements

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Bill is what a meter's registers say of a period, such as the energy that a charging station delivered in a month.
//
// A module keeps nothing from one window of samples to the next: a register is the sum of all certified windows since
// the meter's first. It is right only if the windows follow each other without a gap, in their counters (rule S6) and
// in time: each begins where the samples of the one before end. A window belongs to the period in which it begins, so
// the bills of periods that follow each other add up. What was not measured is listed, never guessed. The permissible
// error is not taken off.
type Bill struct {
	Meter string `json:"meter"`
	From  string `json:"from"`  // beginning of the first window, RFC 3339
	Until string `json:"until"` // end of the last one
	// Windows that count, of the counters from FirstCounter to LastCounter.
	Windows      uint64     `json:"windows"`
	FirstCounter uint64     `json:"firstCounter"`
	LastCounter  uint64     `json:"lastCounter"`
	Registers    []Register `json:"registers"`
	Missing      []Missing  `json:"missing,omitempty"` // times without a measurement, in order
	Open         []string   `json:"open,omitempty"`    // why there may be more windows than these
	Against      []string   `json:"against,omitempty"` // what was stated since and speaks against windows
	Complete     bool       `json:"complete"`          // none of these
	// Extracts are how many windows rest on a signature that only their importer has checked.
	Extracts uint64 `json:"extracts,omitempty"`
	// Assessment is the gravest among the billed windows. If none is billed, it is that of the first window.
	Assessment *receipt.Assessment `json:"assessment,omitempty"`
	Outcomes   Outcomes            `json:"outcomes,omitempty"` // of all windows of the period

	zone     *time.Location // of String; nil means UTC
	sessions bool           // the windows are sessions, with times and pages of their own
}

// Register is a sum since the meter's first window. The numbers are exact, in the unit.
type Register struct {
	Name       string `json:"name"`
	Unit       string `json:"unit"`
	Opening    string `json:"opening"`
	Closing    string `json:"closing"`
	Difference string `json:"difference"`                    // what the period is billed for
	U          string `json:"expandedUncertainty,omitempty"` // of the difference, k = 2

	field                           approval.Field
	before, within, after, expanded int64
}

// Missing is a time of which the registers have nothing.
type Missing struct {
	From         string `json:"from"` // RFC 3339
	Until        string `json:"until"`
	FirstCounter uint64 `json:"firstCounter,omitempty"` // of the windows there, if any
	LastCounter  uint64 `json:"lastCounter,omitempty"`
	Why          string `json:"why"`

	until int64
}

// NoRegisterError says that a meter gives no energy, or not all values that were named.
type NoRegisterError struct{ Given []string }

func (e *NoRegisterError) Error() string {
	return "the meter gives no energy, or no value of that name: name one that adds up (--sum), of " + strings.Join(e.Given, ", ")
}

// ReadBill reads the bill of a period; the options' beginning and end may be open. Values are the names of what is
// billed; none means all energies. Errors are those of Reader.Rows, or a *NoRegisterError.
func ReadBill(ctx context.Context, client ledgerv1.LedgerServiceClient, o Options, values []string) (*Bill, error) {
	d := draft{bill: Bill{Meter: o.Meter, zone: o.Zone}, from: o.FromUnixNano, until: o.UntilUnixNano, values: values}
	o.FromUnixNano = 0 // the registers have all that came before
	if first, of, err := firstOf(ctx, client, o); of != nil || err != nil {
		if err != nil {
			return nil, err
		}
		return readSessions(ctx, client, o, d, first, of)
	}
	reader := New(client, o)
	for row, err := range reader.Rows(ctx) {
		if err != nil {
			return nil, reader.Unknown(ctx, err)
		}
		if err := d.add(row); err != nil {
			return nil, err
		}
	}
	if d.totals == nil {
		d.totals = NewTotals(o.Meter, nil, nil)
		err := reader.Conclude(ctx, d.totals)
		return nil, errors.Join(err, ctx.Err())
	}
	if err := reader.Conclude(ctx, d.totals); err != nil {
		return nil, err
	}
	return d.finish(), nil
}

// draft is a bill that is being read.
type draft struct {
	bill        Bill
	from, until int64 // Unix nanoseconds; until may be 0
	values      []string
	seen        Counters // before the period
	totals      *Totals  // of the period; nil before it
	last        *Row
}

func (d *draft) add(r *Row) error {
	within := r.CapturedAtUnixNano >= d.from
	if !within {
		d.seen = d.seen.With(Span{First: r.Counter, Last: r.Counter})
	} else {
		if d.totals == nil {
			d.totals = NewTotals(d.bill.Meter, nil, d.seen)
			d.bill.FirstCounter, d.bill.From = r.Counter, notation.Moment(r.CapturedAtUnixNano)
		}
		if err := d.totals.Add(r); err != nil {
			return err
		}
		d.gap(r)
		d.bill.LastCounter, d.bill.Until = r.Counter, notation.Moment(r.EndsAtUnixNano)
	}
	d.last = r
	why := ""
	switch a := &r.Assessment; {
	case a.Applies(receipt.OutcomeRefused):
		why = "refused: " + a.Refusal
	case a.Applies(receipt.OutcomeLate):
		why = "recorded too late to count"
	default:
		if err := d.count(r, within); err != nil {
			return err
		}
	}
	if !within {
		return nil
	}
	d.bill.assess(r)
	if why != "" {
		d.miss(r.CapturedAtUnixNano, r.EndsAtUnixNano, r.Counter, r.Counter, why)
	} else {
		d.bill.Windows++
	}
	for _, against := range r.Against {
		d.against(against)
	}
	return nil
}

// assess takes a window of the period into the bill's assessment, before it is counted in Windows.
func (b *Bill) assess(r *Row) {
	b.Outcomes.Add(r.Assessment.Outcome)
	switch {
	case b.Assessment == nil, r.summed() && b.Windows == 0:
		b.Assessment = &r.Assessment
	case r.summed():
		b.Assessment = graver(b.Assessment, r)
	}
}

func (d *draft) against(text string) {
	for _, known := range d.bill.Against {
		if known == text {
			return
		}
	}
	d.bill.Against = append(d.bill.Against, text)
}

// tolerance is by how much of a window's length the next may begin too early or too late: a meter's clock and the one
// of its samples are two.
const tolerance = 1000

// gap looks at the time between a window and the one before.
func (d *draft) gap(r *Row) {
	if d.last == nil {
		if !r.First && r.CapturedAtUnixNano > d.from {
			d.miss(d.from, r.CapturedAtUnixNano, 1, r.Counter-1, "not on the ledger")
		}
		return
	}
	from, apart := max(d.last.EndsAtUnixNano, d.from), r.CapturedAtUnixNano-d.last.EndsAtUnixNano
	allowed := (d.last.EndsAtUnixNano - d.last.CapturedAtUnixNano) / tolerance
	switch {
	case r.Counter > d.last.Counter+1:
		d.miss(from, r.CapturedAtUnixNano, d.last.Counter+1, r.Counter-1, "not on the ledger")
	case r.CapturedAtUnixNano-from > allowed: // what was missing before the period is not its own
		d.miss(from, r.CapturedAtUnixNano, 0, 0, "not measured")
	case apart < -allowed:
		d.miss(r.CapturedAtUnixNano, d.last.EndsAtUnixNano, d.last.Counter, r.Counter, "measured twice")
	}
}

// miss lists a time; what follows for the same reason is one.
func (d *draft) miss(from, until int64, first, last uint64, why string) {
	if n := len(d.bill.Missing); n > 0 {
		before := &d.bill.Missing[n-1]
		if before.Why == why && before.LastCounter+1 == first && from-before.until < int64(time.Second) {
			before.LastCounter, before.Until, before.until = last, notation.Moment(until), until
			return
		}
	}
	d.bill.Missing = append(d.bill.Missing, Missing{From: notation.Moment(from), Until: notation.Moment(until),
		FirstCounter: first, LastCounter: last, Why: why, until: until})
}

// count adds a window to the registers.
func (d *draft) count(r *Row, within bool) error {
	if d.bill.Registers == nil {
		if err := d.choose(r.Fields); err != nil {
			return err
		}
	}
	for i := range d.bill.Registers {
		register, found := &d.bill.Registers[i], false
		for _, v := range r.Measured {
			if v.Name == register.Name && v.Unit == register.Unit && v.Scale == register.field.Scale {
				found = true
				if err := register.add(v.Number, within); err != nil {
					return err
				}
			}
			if v.Name == register.Name+approval.UncertaintySuffix && within {
				register.expanded += v.Number
			}
		}
		if !found {
			return fmt.Errorf("from counter %d on the meter gives no %s in steps of %s: bill the time before by itself",
				r.Counter, register.Name, register.field.Step())
		}
	}
	return nil
}

func (r *Register) add(number int64, within bool) error {
	sum := &r.before
	if within {
		sum = &r.within
	}
	if magnitude := max(number, -number); magnitude < 0 || magnitude > math.MaxInt64/4-max(*sum, -*sum) {
		return fmt.Errorf("the sum of %s is too large", r.Name)
	}
	*sum += number
	return nil
}

// choose finds what is billed among a module's values.
func (d *draft) choose(fields []approval.Field) error {
	names := make([]string, 0, len(fields))
	for _, f := range fields {
		if strings.HasSuffix(f.Name, approval.UncertaintySuffix) {
			continue
		}
		names = append(names, f.Name)
		wanted := len(d.values) == 0 && (strings.HasSuffix(f.Unit, "Wh") || strings.HasSuffix(f.Unit, "J"))
		for _, name := range d.values {
			wanted = wanted || name == f.Name
		}
		if wanted {
			d.bill.Registers = append(d.bill.Registers, Register{Name: f.Name, Unit: f.Unit, field: f})
		}
	}
	if len(d.bill.Registers) < max(1, len(d.values)) {
		return &NoRegisterError{names}
	}
	return nil
}

func (d *draft) finish() *Bill {
	b := &d.bill
	last := d.last
	if d.until-last.EndsAtUnixNano > (last.EndsAtUnixNano-last.CapturedAtUnixNano)/tolerance {
		d.miss(last.EndsAtUnixNano, d.until, 0, 0, "not measured")
	}
	b.Open = d.totals.Open
	b.Complete = len(b.Missing)+len(b.Open)+len(b.Against) == 0
	for i := range b.Registers {
		r := &b.Registers[i]
		text := func(number int64) string { return approval.Decimal(number, r.field.Scale) }
		r.after = r.before + r.within
		r.Opening, r.Closing, r.Difference = text(r.before), text(r.after), text(r.within)
		if r.expanded > 0 {
			r.U = text(r.expanded)
		}
	}
	return b
}
