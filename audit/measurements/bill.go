package measurements

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	_ "github.com/lacre-metrology/lacre/algorithms/all" // importers rely on the whole registry of instruments
	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/audit/internal/canaries"
	"github.com/lacre-metrology/lacre/audit/internal/withheld"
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
	// Assumptions lists what the amounts depend on, and the signed data cannot decide.
	Assumptions Assumptions `json:"assumptions,omitempty"`
	// Extracts counts the windows whose signature only the importer has checked.
	Extracts uint64 `json:"extracts,omitempty"`
	// Assessment is the most serious assessment of a billed window. If none is billed, it is that of the
	// first window.
	Assessment *receipt.Assessment `json:"assessment,omitempty"`
	Outcomes   Outcomes            `json:"outcomes,omitempty"` // outcomes of all windows in the period
	// Notes lists remarks that do not affect the sums, such as a restart of a station's page counter.
	Notes []string `json:"notes,omitempty"`

	zone     *time.Location // time zone that String uses; nil means UTC
	sessions bool           // the windows are charging sessions, with their own times and pages
	hint     string         // an option that may suit the meter better
}

// Challenged lists the parts of a bill that are contested or corrected. The bill's sums include them.
type Challenged = billing.Challenged

// Assumptions lists the assumptions of a bill. They leave it complete, so show them beside that verdict.
type Assumptions = billing.Assumptions

// Register is a sum since the meter's first window. The numbers are exact, in the unit. Opening and Closing are
// empty if an earlier module of the meter measured other quantities.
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
}

// Missing is a period that the registers do not account for.
type Missing struct {
	From         string `json:"from"` // RFC 3339
	Until        string `json:"until"`
	FirstCounter uint64 `json:"firstCounter,omitempty"` // first window in this period, if any
	LastCounter  uint64 `json:"lastCounter,omitempty"`
	Why          string `json:"why"`
}

// NoRegisterError indicates that a meter measures no energy, or lacks one of the
// requested values.
type NoRegisterError struct{ Given []string }

func (e *NoRegisterError) Error() string {
	return (*billing.NoRegisterError)(e).Error()
}

// ErrIntervals indicates that a meter is an interval meter, whose samples ReadBill cannot add up.
var ErrIntervals = errors.New("the meter is an interval meter: use \"lacre meter bill\"")

// ReadBill reads the bill of a period, either end of which may be unbounded. values names the values to bill; if it is
// empty, all energies are billed. The error is one from Reader.Rows, a *NoRegisterError or ErrIntervals.
func ReadBill(ctx context.Context, client ledgerv1.LedgerServiceClient, o Options, values []string) (*Bill, error) {
	period := billing.Options{FromUnixNano: o.FromUnixNano, UntilUnixNano: o.UntilUnixNano, Zone: o.Zone, Values: values}
	o.FromUnixNano, o.RequireSettled = 0, true
	client = canaries.SourceOf(client)
	var first *Row
	reader := New(client, Options{Trust: o.Trust, Meter: o.Meter, RequireSettled: true})
	for row, err := range reader.Rows(ctx) {
		if err != nil {
			return nil, reader.Unknown(ctx, err)
		}
		first = row
		break
	}
	if first == nil {
		return nil, reader.none(ctx)
	}
	r := &billReader{client: client, options: o, first: first}
	switch of := instrumentOf(first); {
	case of != nil && of.Intervals:
		return nil, ErrIntervals
	case of != nil && of.Session != nil:
		r.options.UntilUnixNano = 0 // a session may be imported long after it ended
	case o.UntilUnixNano != 0 && first.CapturedAtUnixNano >= o.UntilUnixNano:
		return nil, reader.none(ctx)
	}
	tests, err := canaries.Read(ctx, client, o.Trust)
	if err != nil {
		return nil, err
	}
	r.tests = tests
	r.options.Reveals = slices.Concat(o.Reveals, tests.Reveals(o.Meter))

	b, err := r.bill(ctx, period)
	if none, ok := errors.AsType[*billing.NoRegisterError](err); ok {
		return nil, (*NoRegisterError)(none)
	}
	many, ok := errors.AsType[*billing.TooManyError](err)
	if !ok {
		return b, err
	}
	for _, value := range many.Values { // package billing has room for two values, so bill each separately
		period.Values = []string{value.Name}
		one, err := r.bill(ctx, period)
		if err != nil {
			return nil, err
		}
		if b == nil {
			b, period.UntilUnixNano = one, r.totals.last.CapturedAtUnixNano+1 // the other values get no later window
			continue
		}
		b.Registers = append(b.Registers, one.Registers...)
		for i := range min(len(b.Challenged), len(one.Challenged)) {
			b.Challenged[i].Amounts = append(b.Challenged[i].Amounts, one.Challenged[i].Amounts...)
		}
	}
	return b, nil
}

// billReader supplies a meter's rows to package billing.
type billReader struct {
	client  ledgerv1.LedgerServiceClient
	options Options
	first   *Row
	tests   *canaries.List

	reader *Reader
	totals *Totals // of the rows that were captured in the period
}

// rows reads from the meter's first row, because the opening readings need all earlier windows.
func (r *billReader) rows(ctx context.Context, from int64) iter.Seq2[billing.Row, error] {
	return func(yield func(billing.Row, error) bool) {
		r.reader = New(r.client, r.options)
		r.totals = &Totals{Meter: r.options.Meter, deductsNothing: true}
		for row, err := range r.reader.Rows(ctx) {
			if err != nil {
				yield(billing.Row{}, err)
				return
			}
			if row.CapturedAtUnixNano < from {
				r.totals.counters = r.totals.counters.With(Span{row.Counter, row.Counter})
			} else {
				err = r.totals.Add(row)
			}
			if err != nil {
				yield(billing.Row{}, err)
				return
			}
			if !yield(r.convert(ctx, row)) {
				return
			}
		}
		if r.options.UntilUnixNano != 0 {
			r.yieldFollowing(ctx, yield)
		}
	}
}

// yieldFollowing yields the first row after the period, if there is one. It proves that no window begins too early.
func (r *billReader) yieldFollowing(ctx context.Context, yield func(billing.Row, error) bool) {
	later := r.options
	later.FromUnixNano = r.options.UntilUnixNano
	later.UntilUnixNano = 0
	later.Progress = nil
	for row, err := range New(r.client, later).Rows(ctx) {
		if err != nil {
			yield(billing.Row{}, err)
		} else {
			yield(r.convert(ctx, row))
		}
		return
	}
}

// convert returns row as package billing needs it.
func (r *billReader) convert(ctx context.Context, row *Row) (billing.Row, error) {
	row.Assessment = row.AssessMeasured()
	risk, err := r.tests.Risk(ctx, row.Record)
	return billing.Row{Measurement: row.Measurement, Record: row.Record, Reading: &row.Reading, CanaryRisk: risk}, err
}

func (r *billReader) bill(ctx context.Context, o billing.Options) (*Bill, error) {
	source := billing.Source{ID: r.options.Meter,
		First: &billing.Row{Measurement: r.first.Measurement, Reading: &r.first.Reading},
		Rows:  func(int64) iter.Seq2[billing.Row, error] { return r.rows(ctx, o.FromUnixNano) }}
	if signsLater(r.first.Measurement.Claim.Algorithm) {
		search := &withheld.Search{Client: r.client, Trust: r.options.Trust, Meter: r.options.Meter,
			FromUnixNano: o.FromUnixNano, Heartbeat: New(r.client, r.options).NewestHeartbeat}
		source = search.Guard(ctx, source)
	}
	closed, err := billing.Read(o, source)
	if errors.Is(err, billing.ErrNothing) && closed.Station != nil {
		return nil, outside(closed)
	}
	if errors.Is(err, billing.ErrNothing) || err == nil && closed.Station == nil && r.totals.first == nil {
		return nil, r.reader.none(ctx)
	}
	if err != nil {
		return nil, err
	}
	b := &Bill{Meter: closed.Meter, Windows: closed.Windows, Open: closed.Open, Against: closed.Against,
		Challenged: closed.Challenged, Assessment: closed.Assessment, Notes: closed.Notes, zone: o.Zone,
		Assumptions: closed.Assumptions, hint: closed.Hint}
	for i, r := range closed.Registers {
		if !r.Absent || i == 0 || len(o.Values) > 0 {
			zero := "" // the readings of windows are unknown after an upgrade to other quantities
			if closed.Station != nil {
				zero = approval.Decimal(0, r.Scale)
			}
			b.Registers = append(b.Registers, Register{r.Name, r.Unit, cmp.Or(r.Opening, zero), cmp.Or(r.Closing, zero),
				r.Difference, r.U, r.OBIS, r.PerSession, r.Compensated})
		}
	}
	for _, m := range closed.Missing {
		if m.Why == billing.NoMeasurement {
			m.Why = "not measured"
		}
		b.Missing = append(b.Missing,
			Missing{notation.Time(m.From), notation.Time(m.Until), m.FirstCounter, m.LastCounter, m.Why})
	}
	bounded := o.FromUnixNano != 0 && o.UntilUnixNano != 0
	if closed.Station != nil {
		err = b.describeSessions(closed, bounded)
	} else {
		err = r.describeWindows(ctx, b, bounded && len(b.Missing) == 0)
	}
	b.Complete = len(b.Missing)+len(b.Open)+len(b.Against) == 0
	if err != nil {
		return nil, err
	}
	return b, nil
}

// describeWindows fills in the ends of a bill of windows. Unless the windows cover a period with two ends, it looks
// for evidence that the meter measured more.
func (r *billReader) describeWindows(ctx context.Context, b *Bill, covered bool) (err error) {
	t := r.totals
	if !covered {
		err = r.reader.Conclude(ctx, t)
	}
	b.From, b.Until = t.first.CapturedAt, notation.Moment(t.last.EndsAtUnixNano)
	b.FirstCounter = t.first.Counter
	b.LastCounter = t.last.Counter
	b.Open = t.Open
	b.Outcomes = t.Outcomes
	b.Assessment = cmp.Or(b.Assessment, new(t.first.AssessMeasured()))
	return err
}

// describeSessions fills in the ends of a charging station's bill. It returns a *NoneError if the period is before or
// after all pages.
func (b *Bill) describeSessions(closed *billing.Bill, bounded bool) error {
	s := closed.Station
	if len(s.Sessions)+len(b.Missing) == 0 && (!bounded || len(b.Open) > 0) {
		return outside(closed)
	}
	b.sessions = true
	b.From = notation.Time(closed.From)
	b.Until = notation.Time(closed.Until)
	for _, session := range s.Sessions {
		b.Outcomes.Add(session.Assessment)
		b.Assessment = cmp.Or(b.Assessment, session.Assessment)
		if !session.Billed {
			continue
		}
		if b.FirstCounter == 0 {
			b.FirstCounter, b.From = session.Counter, notation.Time(session.From)
		}
		b.FirstCounter, b.LastCounter = min(b.FirstCounter, session.Counter), max(b.LastCounter, session.Counter)
		b.Until = notation.Time(session.Until)
		if session.Extract {
			b.Extracts++
		}
	}
	return nil
}

// outside returns the error for a period that has none of a station's pages.
func outside(b *billing.Bill) error {
	return &NoneError{Meter: b.Meter, First: notation.Time(b.Station.Earliest), Last: notation.Time(b.Station.Latest)}
}
