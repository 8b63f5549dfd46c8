package period

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/blocks"
)

// Undelivered counts the counters that a meter has signed above the newest one on the ledger.
func Undelivered(meter *statev1.Meter, newest, signed uint64) uint64 {
	next := max(newest+1, state.FirstCounter(meter))
	return max(signed+1, next) - next
}

// Meter is a registered meter with what the replica reports of its counters.
type Meter struct {
	ID string
	// Newest holds proven records. Only the replica vouches that there are no later ones.
	Newest Signs
	// Missing lists the gaps below the newest counter, as reported by the replica.
	Missing []*ledgerv1.CounterRange
}

// Meters returns all meters, ascending by id. It then moves Head to the newest checkpoint, so that Head covers every
// record that the replica named. Call it before anything else that depends on Head.
func (l *Ledger) Meters() ([]Meter, error) {
	ids, err := l.IDs(state.PrefixMeter)
	if err != nil {
		return nil, err
	}
	answers := make([]*ledgerv1.GetMeterResponse, len(ids))
	if err := Concurrently(len(ids), func(i int) (err error) {
		if answers[i], err = l.client.GetMeter(l.ctx, &ledgerv1.GetMeterRequest{MeterId: ids[i]}); err == nil {
			answers[i].Registration, answers[i].Current = nil, nil // large, and not used
		}
		return err
	}); err != nil {
		return nil, err
	}
	if err := l.pin(); err != nil {
		return nil, err
	}
	all, err := l.IDs(state.PrefixMeter)
	if err != nil {
		return nil, err
	}
	meters := make([]Meter, len(all))
	return meters, Concurrently(len(all), func(i int) error {
		meters[i].ID = all[i]
		if at, ok := slices.BinarySearch(ids, all[i]); ok { // otherwise it was registered just now
			return l.proveNewest(&meters[i], answers[at])
		}
		return nil
	})
}

// proveNewest proves the records that a replica names as a meter's newest.
func (l *Ledger) proveNewest(m *Meter, answer *ledgerv1.GetMeterResponse) error {
	m.Missing = answer.GetMissing()
	if index := answer.GetHeartbeatIndex(); index > 0 {
		leaf, err := l.Record(index)
		if err != nil {
			return err
		}
		id, s, err := signsOf(leaf, index)
		if m.Newest.Heartbeat = s.Heartbeat; err != nil || id != m.ID || s.Heartbeat.Index == 0 {
			return fmt.Errorf("%w: record %d is not a heartbeat of meter %s", blocks.ErrRefuted, index, m.ID)
		}
	}
	if counter := answer.GetNewestCounter(); counter > 0 {
		var err error
		if m.Newest.Measurement, err = l.Measurement(m.ID, counter); err == nil && m.Newest.Measurement.Index == 0 {
			err = fmt.Errorf("%w: it names counter %d of meter %s, but does not serve it", blocks.ErrRefuted, counter, m.ID)
		}
		return err
	}
	return nil
}

// inFlight is the number of calls that Concurrently runs at a time, to hide network latency.
const inFlight = 16

// Concurrently calls f for 0 to n-1, a few at a time, and returns the first error.
func Concurrently(n int, f func(i int) error) error {
	var next atomic.Int64
	var failed atomic.Pointer[error]
	var workers sync.WaitGroup
	for range min(n, inFlight) {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && failed.Load() == nil; i = int(next.Add(1)) - 1 {
				if err := f(i); err != nil {
					failed.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	workers.Wait()
	if err := failed.Load(); err != nil {
		return *err
	}
	return nil
}

// CountersBefore returns each meter's highest counter before the block at a height, or 0. A replica that withholds a
// measurement can only make a counter look missing.
func (l *Ledger) CountersBefore(height uint64, meters []Meter) ([]uint64, error) {
	counters := make([]uint64, len(meters))
	if height == 0 {
		return counters, nil
	}
	end, _, err := l.Block(height - 1)
	if err != nil {
		return nil, err
	}
	return counters, Concurrently(len(meters), func(i int) error {
		m := meters[i]
		if counters[i] = m.Newest.Measurement.Counter; m.Newest.Measurement.Index < end.Size {
			return nil
		}
		above := counters[i] // this counter and all higher ones were recorded later
		for s, err := range l.Listed(Selection{Meter: m.ID, FromUnixNano: end.BlockTimeUnixNano + l.Future + 1}) {
			if err != nil {
				return err
			}
			above = s.Counter
			break
		}
		s, err := l.Below(m.ID, above, end.Size)
		counters[i] = s.Counter
		return err
	})
}
