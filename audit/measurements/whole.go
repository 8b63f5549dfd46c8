package measurements

import (
	"context"
	"fmt"

	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Whole describes whether the counters read so far cover the whole span. It is for callers that read many meters
// and keep no rows.
type Whole struct {
	Missing Counters // counters missing between those that were read
	Open    []string // why more measurements may be on the ledger, or may have been signed and lost
	Coming  string   // why the meter may have newer, unrecorded measurements; empty if it has none
	// InFlight lists the counters that were still being delivered or certified when reading began. They are not in
	// Missing.
	InFlight Counters
}

// Whole checks the measurements before and after the span, like Conclude. It also handles an empty span.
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
		return nil, &RowError{last, receipt.Refuted, "the replica served it before, but no longer has it"}
	}
	return w, r.closed(ctx, w, newest)
}

// opened checks the start of the span. The given counter is that of the first measurement in the span, or the first
// after an empty span.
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

// closed checks for measurements after the newest known one.
func (r *Reader) closed(ctx context.Context, w *Whole, newest *receipt.Receipt) error {
	why, coming, err := r.after(ctx, newest.Sample.Counter, newest.Sample.CapturedAtUnixNano)
	next := newest.Sample.Counter + 1
	switch {
	case err != nil || why == "":
		return err
	case coming:
		w.Coming = why
	default:
		return r.unlisted(ctx, w, next, newest, why)
	}
	return nil
}

func (w *Whole) open(why string) {
	if why != "" {
		w.Open = append(w.Open, why)
	}
}

// empty confirms that the span is empty by finding consecutive measurements on
// either side of it.
func (r *Reader) empty(ctx context.Context, w *Whole) error {
	if until := r.options.UntilUnixNano; until != 0 {
		next, err := r.firstFrom(ctx, until)
		switch {
		case err != nil:
			return err
		case next != nil && next.Sample.CapturedAtUnixNano < until:
			w.open(r.leftOut(next))
			return nil
		case next != nil:
			return r.opened(ctx, w, next.Sample.Counter)
		}
	}
	meter, err := r.meter(ctx)
	if err != nil {
		return err
	}
	if meter.GetNewestCounter() == 0 {
		sign, err := r.heartbeat(ctx, meter)
		if sign != nil && sign.NewestCounter > 0 {
			w.open(fmt.Sprintf("the meter signed counters up to %d, but none of them is on the ledger", sign.NewestCounter))
		}
		return err
	}
	return r.beforeSpan(ctx, w, meter.GetNewestCounter())
}

// firstFrom returns the verified measurement that the replica lists first from a capture time on, or nil.
func (r *Reader) firstFrom(ctx context.Context, unixNano int64) (*receipt.Receipt, error) {
	if r.scanned != nil {
		return r.scannedFirstFrom(unixNano)
	}
	page, err := r.client.ListMeasuredValues(ctx, &ledgerv1.ListMeasuredValuesRequest{MeterId: r.options.Meter,
		FromCapturedAtUnixNano: unixNano, PageSize: 1, WithReceipts: true})
	if err != nil || len(page.GetMeasurements()) == 0 {
		return nil, err
	}
	listed := page.GetMeasurements()[0]
	next, err := r.certified(listed.GetCounter(), listed.GetReceipt())
	if err != nil {
		return nil, err
	}
	return next, r.settle(ctx, next.Sample.Counter, next.Proof.Certificate, r.options.Unconfirmed)
}

// beforeSpan looks for a measurement before an empty span. It searches backwards from the newest, skipping
// those in flight.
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
		if err := r.unlisted(ctx, w, counter, nil, why); err != nil || !w.InFlight.Has(counter) {
			return err
		}
	}
	return nil
}
