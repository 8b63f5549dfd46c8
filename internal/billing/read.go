package billing

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// Ledger is an untrusted replica, and the trust bundle that its answers are verified against.
type Ledger struct {
	Client ledgerv1.LedgerServiceClient
	Trust  *trust.Bundle
	// Reveals holds the reveals of canary tests. All reads them itself. It may be nil.
	Reveals *objections.Index
	// Progress, if set, is called with the number of counters or blocks that were read, and their total.
	Progress func(done, total uint64)
}

// Read returns one bill for meters that replaced one another, in any order. It verifies the receipt of every
// measurement, and can return the errors of measurements.ReadBill.
func (l Ledger) Read(ctx context.Context, meters []string, o Options) (*Bill, error) {
	var fields []approval.Field
	layouts := make([]*layout, len(meters))
	for i, id := range meters {
		first, err := l.first(ctx, id)
		if err != nil {
			return nil, err
		}
		if first == nil {
			continue
		}
		if layouts[i], err = layoutOfRow(first, o.Values); err != nil {
			return nil, fmt.Errorf("meter %s: %w", id, err)
		}
		if len(fields) == 0 || layouts[i].fields[0].Scale < fields[0].Scale {
			fields = layouts[i].fields
		}
	}
	if len(fields) == 0 {
		return nil, &measurements.NoneError{Meter: meters[0]}
	}
	r := &reading{Ledger: l, tally: newTally(o, fields)}
	for i, id := range meters {
		// A meter without its own registers needs all earlier windows for its opening readings.
		if err := r.read(ctx, id, layouts[i] != nil && !layouts[i].intervals); err != nil {
			return nil, fmt.Errorf("meter %s: %w", id, err)
		}
	}
	return r.bill()
}

// first returns a meter's first measurement, or nil if it has none.
func (l Ledger) first(ctx context.Context, meter string) (*measurements.Row, error) {
	reader := measurements.New(l.Client, measurements.Options{Trust: l.Trust, Meter: meter})
	for row, err := range reader.Rows(ctx) {
		if err != nil {
			return nil, reader.Unknown(ctx, err)
		}
		return row, nil
	}
	return nil, nil
}

func layoutOfRow(row *measurements.Row, names []string) (*layout, error) {
	of, module := instrument.ByModule(row.Measurement.Claim.Algorithm)
	if module != nil && of.Intervals && len(row.Fields) != len(module.Values) {
		return nil, errors.New("the approval of its module does not describe that module's values")
	}
	return layoutOf(row.Fields, of, names)
}

// A reading is a bill whose measurements are read meter by meter.
type reading struct {
	Ledger
	*tally
	meters     []named
	against    []string
	challenged measurements.Challenged
	assessment *receipt.Assessment
	caveats    []receipt.Caveat
}

// read adds a meter's measurements. If the flag is set, it reads them from the first, and sums those before the
// period.
func (r *reading) read(ctx context.Context, id string, fromFirst bool) error {
	m := named{id: id, meter: new(meter)}
	// An interval can be signed at any later time, so there is no upper bound. A window is captured when it begins.
	o := measurements.Options{Trust: r.Trust, Meter: id, FromUnixNano: max(0, r.FromUnixNano-lookBack),
		Progress: r.Progress}
	if r.Reveals != nil {
		o.Reveals = r.Reveals.Reveals(id)
	}
	if fromFirst {
		o.FromUnixNano, m.before = 0, new(pair)
	}
	layouts := map[digest.Digest]*layout{} // by approval
	var s sample
	for row, err := range measurements.New(r.Client, o).Rows(ctx) {
		if err != nil {
			return err
		}
		l := layouts[row.Measurement.Approval]
		if l == nil {
			if l, err = layoutOfRow(row, r.Values); err == nil {
				err = l.scaleTo(r.fields)
			}
			if err != nil {
				return fmt.Errorf("from counter %d onwards: %w", row.Counter, err)
			}
			layouts[row.Measurement.Approval] = l
		}
		if !l.intervals && row.CapturedAtUnixNano >= r.end() {
			break
		}
		if err := l.read(row.Measurement, row.CodeName, &s); err != nil {
			return err
		}
		if s.why == "" && row.Assessment.Applies(receipt.OutcomeCanary) {
			s.why, s.amounts, s.opening = "a test signal", nil, pair{}
		}
		if fromFirst && s.why == "" && s.from < r.FromUnixNano {
			if err := m.before.add(s.amounts[0]); err != nil {
				return err
			}
		}
		before := m.sum
		billed, err := r.add(m.meter, &s, len(row.Assessment.Objections) > 0)
		if err != nil {
			return err
		}
		if billed {
			r.assess(row)
			r.challenged.Add(row, max(s.from, r.FromUnixNano), min(s.until, r.end()), r.fields,
				[]int64{m.sum[0] - before[0], m.sum[1] - before[1]})
		}
	}
	r.meters = append(r.meters, m)
	return nil
}

// seriousness orders the outcomes that a billed measurement can have.
var seriousness = []receipt.Outcome{receipt.OutcomeUnchallenged, receipt.OutcomeUnknown, receipt.OutcomeCorrected,
	receipt.OutcomeContested}

func (r *reading) assess(row *measurements.Row) {
	if a := row.Assessment; r.assessment == nil ||
		slices.Index(seriousness, a.Outcome) > slices.Index(seriousness, r.assessment.Outcome) {
		r.assessment = &a
	}
	for _, o := range row.Assessment.Objections {
		r.against = union(r.against, []string{o.Text})
	}
	r.caveats = union(r.caveats, row.Assessment.Caveats)
}

func union[T comparable](list, more []T) []T {
	for _, one := range more {
		if !slices.Contains(list, one) {
			list = append(list, one)
		}
	}
	return list
}

func (r *reading) bill() (*Bill, error) {
	b, err := r.close(r.meters)
	if err != nil {
		return nil, err
	}
	if b.Assessment = r.assessment; b.Assessment != nil {
		b.Assessment.Caveats = r.caveats
	}
	b.Against, b.Challenged, b.Complete = r.against, r.challenged, b.Complete && len(r.against) == 0
	return b, nil
}
