package period

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// Undelivered counts the samples that meter has signed after its newest one on the ledger. newest is the highest
// counter on the ledger, and signed is the highest that the meter is known to have used.
func Undelivered(meter *statev1.Meter, newest, signed uint64) uint64 {
	expected := max(newest+1, state.FirstCounter(meter))
	unused := signed + 1
	if unused <= expected {
		return 0
	}
	return unused - expected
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
	err = Concurrently(len(ids), func(i int) error {
		answer, err := l.client.GetMeter(l.ctx, &ledgerv1.GetMeterRequest{MeterId: ids[i]})
		if err != nil {
			return err
		}
		// These two fields are large, and not used.
		answer.Registration = nil
		answer.Current = nil
		answers[i] = answer
		return nil
	})
	if err != nil {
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

// proveNewest fills m from the replica's answer, and proves the records that the answer names as the newest.
func (l *Ledger) proveNewest(m *Meter, answer *ledgerv1.GetMeterResponse) (err error) {
	m.Missing = answer.GetMissing()
	if index := answer.GetHeartbeatIndex(); index > 0 {
		m.Newest.Heartbeat, err = l.proveHeartbeat(m.ID, index)
		if err != nil {
			return err
		}
	}
	counter := answer.GetNewestCounter()
	if counter == 0 {
		return nil
	}
	m.Newest.Measurement, err = l.Measurement(m.ID, counter)
	if err != nil {
		return err
	}
	if m.Newest.Measurement.Index == 0 {
		return fmt.Errorf("%w: it names counter %d of meter %s, but does not serve it",
			blocks.ErrRefuted, counter, m.ID)
	}
	return nil
}

// proveHeartbeat proves that the record at index is a heartbeat of meter.
func (l *Ledger) proveHeartbeat(meter string, index uint64) (Sign, error) {
	leaf, err := l.Record(index)
	if err != nil {
		return Sign{}, err
	}
	signs, err := signsOfMeter(meter, leaf, index)
	if err != nil {
		return Sign{}, err
	}
	if signs.Heartbeat.Index == 0 {
		return Sign{}, fmt.Errorf("%w: record %d is not a heartbeat of meter %s", blocks.ErrRefuted, index, meter)
	}
	return signs.Heartbeat, nil
}

// inFlight is the number of calls that Concurrently runs at a time, to hide network latency.
const inFlight = 16

// Concurrently calls f for 0 to n-1, a few at a time, and returns the first error.
func Concurrently(n int, f func(i int) error) error {
	var next atomic.Int64
	var firstErr atomic.Pointer[error]
	var workers sync.WaitGroup
	for range min(n, inFlight) {
		workers.Go(func() {
			for firstErr.Load() == nil {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				if err := f(i); err != nil {
					firstErr.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	workers.Wait()
	if err := firstErr.Load(); err != nil {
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
		counters[i] = m.Newest.Measurement.Counter
		if m.Newest.Measurement.Index < end.Size {
			return nil
		}
		// Search downwards from a counter that was certainly recorded later: the first one that was captured too late
		// for the earlier blocks, or else the newest.
		above := counters[i]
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
