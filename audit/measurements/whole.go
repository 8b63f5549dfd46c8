package measurements

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Whole says whether the counters that a reader read, now or before, are all of the span. It is for readers of many
// meters, who keep no rows.
type Whole struct {
	Missing Counters // between those that were read
	Open    []string // why there may be others on the ledger, or signed and lost
	Coming  string   // why the meter may have measured more of which nothing is on the ledger yet; empty if it did not
	// InFlight are counters that were still being delivered or certified when the reading began. They are not Missing.
	InFlight Counters
}

// Start is the moment at which a reading began. With the zero value no counter is in flight.
type Start struct {
	UnixNano int64
	TreeSize uint64 // of the newest certified checkpoint
}

// inFlightFor is how long after its capture a sample that is not on the ledger counts as in flight.
const inFlightFor = time.Minute

// recent reports whether all counters after a measurement may be in flight. They were not captured before it (rule S3).
func (s Start) recent(m *receipt.Receipt) bool {
	return s.UnixNano != 0 && m != nil && m.Sample.CapturedAtUnixNano > s.UnixNano-int64(inFlightFor)
}

// pending reports whether a counter was certified after the start, or is recorded and awaits its certificate.
func (r *Reader) pending(ctx context.Context, counter uint64) (bool, error) {
	if r.options.Start.TreeSize == 0 {
		return false, nil
	}
	meter, err := r.client.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: r.options.Meter})
	if err != nil {
		return false, err
	}
	m, err := r.receipt(ctx, counter)
	if m != nil || err != nil {
		return err == nil && m.Proof.Index >= r.options.Start.TreeSize, err
	}
	return counter <= meter.GetNewestCounter() &&
		!slices.ContainsFunc(meter.GetMissing(), func(gap *ledgerv1.CounterRange) bool {
			return gap.GetFirst() <= counter && counter <= gap.GetLast()
		}), nil
}

// separateInFlight moves the newest gaps to InFlight as long as they follow a recent measurement.
func (r *Reader) separateInFlight(ctx context.Context, w *Whole) error {
	for n := len(w.Missing); n > 0 && r.options.Start.UnixNano != 0; n-- {
		gap := w.Missing[n-1]
		before, err := r.receipt(ctx, gap.First-1)
		if err != nil || !r.options.Start.recent(before) {
			return err
		}
		w.Missing, w.InFlight = w.Missing[:n-1], w.InFlight.With(gap)
	}
	return nil
}

// Whole looks at the measurements before and after the span, as Conclude does, and also where the span has none.
func (r *Reader) Whole(ctx context.Context) (*Whole, error) {
	w := new(Whole)
	if len(r.read) == 0 {
		return w, r.empty(ctx, w)
	}
	first, last := r.read[0].First, r.read[len(r.read)-1].Last
	w.Missing = Counters{{first, last}}.Without(r.read)
	if err := r.separateInFlight(ctx, w); err != nil {
		return nil, err
	}
	if err := r.opened(ctx, w, first); err != nil {
		return nil, err
	}
	newest, err := r.receipt(ctx, last)
	if err != nil {
		return nil, err
	}
	if newest == nil {
		return nil, &RowError{last, receipt.Refuted, "the replica gave it before, and now it has none"}
	}
	return w, r.closed(ctx, w, newest)
}

// opened looks before a measurement of the span, or the first one behind it.
func (r *Reader) opened(ctx context.Context, w *Whole, first uint64) error {
	if first <= 1 {
		return nil
	}
	own, err := r.receipt(ctx, first)
	if err != nil || own != nil && own.Sample.Previous.IsZero() { // the meter's very first
		return err
	}
	why, err := r.before(ctx, first)
	w.open(why)
	return err
}

// closed looks behind the newest measurement that is known.
func (r *Reader) closed(ctx context.Context, w *Whole, newest *receipt.Receipt) error {
	why, coming, err := r.after(ctx, newest.Sample.Counter, newest.Sample.CapturedAtUnixNano)
	next := newest.Sample.Counter + 1
	switch {
	case err != nil || why == "":
		return err
	case coming:
		w.Coming = why
	case r.options.Start.recent(newest):
		w.InFlight = w.InFlight.With(Span{next, next})
	default:
		return r.unlisted(ctx, w, next, why)
	}
	return nil
}

// unlisted notes a counter of the span that was not read as in flight or else as open.
func (r *Reader) unlisted(ctx context.Context, w *Whole, counter uint64, why string) error {
	pending, err := r.pending(ctx, counter)
	if pending {
		w.InFlight = w.InFlight.With(Span{counter, counter})
	} else {
		w.open(why)
	}
	return err
}

func (w *Whole) open(why string) {
	if why != "" {
		w.Open = append(w.Open, why)
	}
}

// empty wants two neighbours that have the span between them.
func (r *Reader) empty(ctx context.Context, w *Whole) error {
	if until := r.options.UntilUnixNano; until != 0 {
		page, err := r.client.ListMeasuredValues(ctx, &ledgerv1.ListMeasuredValuesRequest{MeterId: r.options.Meter,
			FromCapturedAtUnixNano: until, PageSize: 1, WithReceipts: true})
		if err != nil {
			return err
		}
		if list := page.GetMeasurements(); len(list) > 0 {
			next, err := r.certified(list[0].GetCounter(), list[0].GetReceipt())
			if err != nil {
				return err
			}
			if next.Sample.CapturedAtUnixNano < until {
				w.open(r.leftOut(next))
				return nil
			}
			return r.opened(ctx, w, next.Sample.Counter)
		}
	}
	meter, err := r.client.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: r.options.Meter})
	if err != nil {
		return err
	}
	if meter.GetNewestCounter() == 0 {
		sign, err := r.heartbeat(ctx, meter)
		if sign != nil && sign.NewestCounter > 0 {
			w.open(fmt.Sprintf("the meter signed counters up to %d, and none is on the ledger", sign.NewestCounter))
		}
		return err
	}
	return r.beforeSpan(ctx, w, meter.GetNewestCounter())
}

// maxInFlight bounds the search of beforeSpan.
const maxInFlight = 64

// beforeSpan looks for a measurement before an empty span, going back from the newest over those in flight.
func (r *Reader) beforeSpan(ctx context.Context, w *Whole, newest uint64) error {
	for counter := newest; counter > 0; counter-- {
		m, err := r.receipt(ctx, counter)
		why := fmt.Sprintf("counter %d is not certified yet", counter)
		switch {
		case err != nil:
			return err
		case m != nil && m.Sample.CapturedAtUnixNano < r.options.FromUnixNano:
			return r.closed(ctx, w, m)
		case m != nil:
			why = r.leftOut(m)
		}
		if newest-counter == maxInFlight {
			w.open(why)
			return nil
		}
		if err := r.unlisted(ctx, w, counter, why); err != nil || !w.InFlight.Has(counter) {
			return err
		}
	}
	return nil
}
