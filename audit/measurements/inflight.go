package measurements

import (
	"context"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
)

// Start is the moment at which reading began. A counter that reaches the ledger later counts as in flight, not
// missing. With the zero value, no counter is in flight.
type Start struct {
	UnixNano int64
	TreeSize uint64        // size of the newest certified checkpoint
	Patience time.Duration // how long to wait for a counter that follows a recent measurement
}

const (
	recent      = time.Minute // do not wait for a counter that follows an older measurement
	maxInFlight = 64          // bounds the counters of one gap that are looked up
	pollEvery   = 200 * time.Millisecond
)

// follows reports whether a measurement was captured shortly before the start, or since. m may be nil.
func (s Start) follows(m *receipt.Receipt) bool {
	return s.TreeSize != 0 && m != nil && m.Sample.CapturedAtUnixNano > s.UnixNano-int64(recent)
}

// separateInFlight moves gaps from Missing to InFlight, the newest first, until it finds one that is not
// being filled.
func (r *Reader) separateInFlight(ctx context.Context, w *Whole) error {
	for n := len(w.Missing); n > 0 && r.options.Start.TreeSize != 0; n-- {
		gap := w.Missing[n-1]
		before, err := r.receipt(ctx, gap.First-1)
		if err != nil {
			return err
		}
		if arrived, err := r.arrives(ctx, gap, before); !arrived {
			return err
		}
		w.Missing, w.InFlight = w.Missing[:n-1], w.InFlight.With(gap)
	}
	return nil
}

// unlisted records an unread counter in w.InFlight if it is in flight, and otherwise adds the given explanation to
// w.Open.
func (r *Reader) unlisted(ctx context.Context, w *Whole, counter uint64, before *receipt.Receipt, why string) error {
	arrived, err := r.arrives(ctx, Span{counter, counter}, before)
	if arrived {
		w.InFlight = w.InFlight.With(Span{counter, counter})
	} else {
		w.open(why)
	}
	return err
}

// arrives reports whether all counters of a span reached the ledger after the start. It waits for them only if the
// measurement before them, which may be nil, is recent.
func (r *Reader) arrives(ctx context.Context, s Span, before *receipt.Receipt) (bool, error) {
	start := r.options.Start
	if start.TreeSize == 0 || s.Last-s.First >= maxInFlight {
		return false, nil
	}
	deadline := time.Now().Add(start.Patience)
	for counter := s.First; counter <= s.Last; {
		switch pending, err := r.pending(ctx, counter); {
		case pending:
			counter++
			continue
		case err != nil || !start.follows(before) || !time.Now().Before(deadline):
			return false, err
		}
		if sleep.For(ctx, pollEvery) != nil {
			return false, ctx.Err()
		}
	}
	return true, nil
}

// pending reports whether a counter was certified after the start, or is recorded and awaits its certificate.
func (r *Reader) pending(ctx context.Context, counter uint64) (bool, error) {
	meter, err := r.client.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: r.options.Meter})
	if err != nil {
		return false, err
	}
	m, err := r.fetchReceipt(ctx, counter)
	if m != nil || err != nil {
		return err == nil && m.Proof.Index >= r.options.Start.TreeSize, err
	}
	return counter <= meter.GetNewestCounter() &&
		!slices.ContainsFunc(meter.GetMissing(), func(gap *ledgerv1.CounterRange) bool {
			return gap.GetFirst() <= counter && counter <= gap.GetLast()
		}), nil
}
