package measurements

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Bill holds a meter's register readings for a period, such as the energy that a charging station delivered in a
// month.
//
// A module keeps no state between windows of samples, so a register is the sum of all certified windows since the
// meter's first. The sum is correct only if there is no gap in the counters (rule S6) or in time: each window must
// begin where the previous one ends. A window belongs to the period in which it begins, so the bills of consecutive
// periods add up. Unmeasured times are listed, never estimated. The permissible error is not deducted.
type Bill struct {
	Meter string `json:"meter"`
	From  string `json:"from"`  // beginning of the first window, RFC 3339
	Until string `json:"until"` // end of the last one
	// Windows is the number of billed windows between FirstCounter and LastCounter.
	Windows      uint64     `json:"windows"`
	FirstCounter uint64     `json:"firstCounter"`
	LastCounter  uint64     `json:"lastCounter"`
	Registers    []Register `json:"registers"`
	Missing      []Missing  `json:"missing,omitempty"`    // times without a measurement, in order
	Open         []string   `json:"open,omitempty"`       // reasons why windows may be missing at the ends
	Against      []string   `json:"against,omitempty"`    // later objections to windows
	Challenged   Challenged `json:"challenged,omitempty"` // the windows that Against concerns
	Complete     bool       `json:"complete"`             // Missing, Open and Against are empty
	// Extracts counts the windows whose signature only the importer has checked.
	Extracts uint64 `json:"extracts,omitempty"`
	// Assessment is the most serious assessment of a billed window. If none is billed, it is that of the
	// first window.
	Assessment *receipt.Assessment `json:"assessment,omitempty"`
	Outcomes   Outcomes            `json:"outcomes,omitempty"` // outcomes of all windows in the period
	// Notes lists remarks on charging sessions that do not affect the sums, such as a restart of the page
	// counter.
	Notes []string `json:"notes,omitempty"`

	zone     *time.Location // time zone that String uses; nil means UTC
	sessions bool           // the windows are charging sessions, with their own times and pages
}

// Register is a sum since the meter's first window. The numbers are exact, in the unit.
type Register struct {
	Name       string `json:"name"`
	Unit       string `json:"unit"`
	Opening    string `json:"opening"`
	Closing    string `json:"closing"`
	Difference string `json:"difference"`                    // the billed amount
	U          string `json:"expandedUncertainty,omitempty"` // expanded uncertainty of Difference, k = 2
	// OBIS is the code of the charging station's register that was billed, or several with spaces between them.
	OBIS string `json:"obis,omitempty"`
	// PerSession reports that this register restarts with each session. Opening and Closing are then sums of sessions.
	PerSession  bool `json:"perSession,omitempty"`
	Compensated bool `json:"lossCompensated,omitempty"` // the register excludes the cable's loss

	field                           approval.Field
	before, within, after, expanded int64
}

// Missing is a period that the registers do not account for.
type Missing struct {
	From         string `json:"from"` // RFC 3339
	Until        string `json:"until"`
	FirstCounter uint64 `json:"firstCounter,omitempty"` // first window in this period, if any
	LastCounter  uint64 `json:"lastCounter,omitempty"`
	Why          string `json:"why"`

	until int64
}

// NoRegisterError indicates that a meter measures no energy, or lacks one of the
// requested values.
type NoRegisterError struct{ Given []string }

func (e *NoRegisterError) Error() string {
	return "the meter measures no energy, or has no value of that name: use --sum to choose one of the additive " +
		"values " + strings.Join(e.Given, ", ")
}

// ErrIntervals indicates that a meter is an interval meter, whose samples ReadBill cannot add up.
var ErrIntervals = errors.New("the meter is an interval meter: use \"lacre meter bill\"")

// ReadBill reads the bill of a period, either end of which may be unbounded. The last argument names the values to
// bill; if it is empty, all energies are billed. The error is one from Reader.Rows, a *NoRegisterError or
// ErrIntervals.
func ReadBill(ctx context.Context, client ledgerv1.LedgerServiceClient, o Options, values []string) (*Bill, error) {
	d := draft{bill: Bill{Meter: o.Meter, zone: o.Zone}, from: o.FromUnixNano, until: o.UntilUnixNano, values: values}
	o.FromUnixNano = 0 // the opening readings need all earlier windows
	if sessions, err := hasSessions(ctx, client, o); err != nil {
		return nil, err
	} else if sessions {
		return readSessions(ctx, client, o, d)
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

// draft is a bill under construction.
type draft struct {
	bill        Bill
	from, until int64 // Unix nanoseconds; until may be 0
	values      []string
	seen        Counters // counters seen before the period
	totals      *Totals  // totals of the period; nil until it begins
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
	case a.Applies(receipt.OutcomeCanary):
		why = "a test signal"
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
		d.challenge(r, r.CapturedAtUnixNano, r.EndsAtUnixNano, func(f approval.Field) int64 {
			return r.Measured[slices.IndexFunc(r.Measured, func(v receipt.Measured) bool { return v.Name == f.Name })].Number
		})
	}
	return nil
}

// assess adds a window to the bill's assessment. It must be called before the window is counted in
// Windows.
func (b *Bill) assess(r *Row) {
	b.Outcomes.Add(r.Assessment.Outcome)
	switch {
	case b.Assessment == nil, r.summed() && b.Windows == 0:
		b.Assessment = &r.Assessment
	case r.summed():
		b.Assessment = moreSerious(b.Assessment, r)
	}
}

// challenge records the objections to a billed window. The callback returns what the window adds to a register.
func (d *draft) challenge(r *Row, from, until int64, amount func(approval.Field) int64) {
	if len(r.Assessment.Objections) == 0 {
		return
	}
	b := &d.bill
	for _, o := range r.Assessment.Objections {
		if !slices.Contains(b.Against, o.Text) {
			b.Against = append(b.Against, o.Text)
		}
	}
	var fields []approval.Field
	var amounts []int64
	for _, register := range b.Registers {
		fields, amounts = append(fields, register.field), append(amounts, amount(register.field))
	}
	b.Challenged.Add(r, from, until, fields, amounts)
}

// tolerance allows a window to begin early or late by 1/tolerance of the previous window's length, because a meter's
// clock and its sample clock drift apart.
const tolerance = 1000

// gap records a gap or an overlap between a window and the previous one.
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
	case r.CapturedAtUnixNano-from > allowed: // ignore gaps before the period
		d.miss(from, r.CapturedAtUnixNano, 0, 0, "not measured")
	case apart < -allowed:
		d.miss(r.CapturedAtUnixNano, d.last.EndsAtUnixNano, d.last.Counter, r.Counter, "measured twice")
	}
}

// miss records a missing period. It merges adjacent periods that have the same
// reason.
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
			return fmt.Errorf("from counter %d onwards, the meter gives no %s in steps of %s: bill the earlier period "+
				"separately",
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

// choose selects the values to bill from a module's fields.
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
