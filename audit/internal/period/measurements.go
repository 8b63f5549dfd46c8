package period

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// Selection selects measurements of a meter. A zero bound means no limit.
type Selection struct {
	Meter                       string
	First, Last                 uint64 // counters, both included
	FromUnixNano, UntilUnixNano int64  // capture times; the end is exclusive
}

// pageSize is the largest page of ListMeasurements.
const pageSize = 1000

// Listed yields the selected measurements up to Head that the replica lists, ascending by counter. They are not
// proven yet: see Prove.
func (l *Ledger) Listed(s Selection) iter.Seq2[Sign, error] {
	return func(yield func(Sign, error) bool) {
		next := max(s.First, 1)
		// No ledger has a higher counter, and the bound keeps next from overflowing.
		last := min(cmp.Or(s.Last, math.MaxInt64), math.MaxInt64)
		// The pages start small and grow, because many callers stop early.
		for size := uint64(1); next <= last; size = min(8*size, pageSize) {
			page, err := l.client.ListMeasurements(l.ctx, &ledgerv1.ListMeasurementsRequest{
				MeterId:                 s.Meter,
				FromCounter:             next,
				PageSize:                uint32(min(last-next+1, size)),
				FromCapturedAtUnixNano:  s.FromUnixNano,
				UntilCapturedAtUnixNano: s.UntilUnixNano,
			})
			if err != nil {
				yield(Sign{}, err)
				return
			}
			for _, listed := range page.GetMeasurements() {
				sign, err := parseListed(listed, s.Meter, next)
				if err != nil {
					yield(Sign{}, err)
					return
				}
				if sign.Counter > last {
					return
				}
				next = sign.Counter + 1
				if sign.Index >= l.Head.Size {
					continue // it was recorded after Head
				}
				if !yield(sign, nil) {
					return
				}
			}
			if page.GetNextPageToken() == "" || len(page.GetMeasurements()) == 0 {
				return
			}
		}
	}
}

// parseListed returns the sign of listed, which must be a measurement of meter with a counter of at least minCounter.
func parseListed(listed *ledgerv1.ListedMeasurement, meter string, minCounter uint64) (Sign, error) {
	signs, err := signsOfMeter(meter, listed.GetRecord(), listed.GetIndex())
	if err != nil {
		return Sign{}, err
	}
	if signs.Measurement.Counter < minCounter {
		return Sign{}, fmt.Errorf("%w: record %d is not a measurement of meter %s from counter %d on",
			blocks.ErrRefuted, listed.GetIndex(), meter, minCounter)
	}
	return signs.Measurement, nil
}

// Prove proves a measurement that Listed yielded, and returns its leaf and inclusion proof.
func (l *Ledger) Prove(meter string, listed Sign) (leaf []byte, path []digest.Digest, err error) {
	if leaf, path, err = l.Ledger.Record(l.ctx, listed.Index); err != nil {
		return nil, nil, err
	}
	signs, err := signsOfMeter(meter, leaf, listed.Index)
	if err != nil {
		return nil, nil, err
	}
	if signs.Measurement != listed {
		return nil, nil, fmt.Errorf("%w: record %d is not counter %d of meter %s as it was listed", blocks.ErrRefuted,
			listed.Index, listed.Counter, meter)
	}
	return leaf, path, nil
}

// Measurement returns the proven measurement with a counter, or the zero Sign if the replica lists none.
func (l *Ledger) Measurement(meter string, counter uint64) (Sign, error) {
	for s, err := range l.Listed(Selection{Meter: meter, First: counter, Last: counter}) {
		if err == nil {
			_, _, err = l.Prove(meter, s)
		}
		return s, err
	}
	return Sign{}, nil
}

// IndexOf replaces state.IndexOf, which needs counters that a Ledger does not have.
func (l *Ledger) IndexOf(meter string, counter uint64) (index uint64, ok bool, err error) {
	s, err := l.Measurement(meter, counter)
	if reason.Of(err) == reason.NotFound { // no such meter
		return 0, false, nil
	}
	return s.Index, s.Index > 0, err
}

// Below returns the proven measurement with the highest counter less than counter, among the first size records. It
// returns the zero Sign if the replica lists none.
func (l *Ledger) Below(meter string, counter, size uint64) (found Sign, err error) {
	// A replica lists only upwards, so the search goes down in ranges that double in length.
	for step := uint64(1); counter > 1 && found.Index == 0; step *= 2 {
		first := counter - min(step, counter-1)
		if found, err = l.lowest(Selection{Meter: meter, First: first, Last: counter - 1}, size); err != nil {
			return Sign{}, err
		}
		if found.Index == 0 {
			counter = first
		}
	}
	if found.Index == 0 {
		return Sign{}, nil
	}

	// After a long gap, the last range can contain the meter's whole history, so it is bisected instead of listed.
	for counter-found.Counter > 1 {
		middle := found.Counter + (counter-found.Counter)/2
		higher, err := l.lowest(Selection{Meter: meter, First: middle, Last: counter - 1}, size)
		if err != nil {
			return Sign{}, err
		}
		if higher.Index == 0 {
			counter = middle
		} else {
			found = higher
		}
	}
	_, _, err = l.Prove(meter, found)
	return found, err
}

// lowest returns the first selected measurement among the first size records, without proof. It returns the zero Sign
// if the replica lists none.
func (l *Ledger) lowest(s Selection, size uint64) (Sign, error) {
	for sign, err := range l.Listed(s) {
		if err != nil || sign.Index < size {
			return sign, err
		}
	}
	return Sign{}, nil
}

// Late returns the blocks at or above height in which the replica lists selected measurements, in ascending order.
// An empty s.Meter selects all meters.
func (l *Ledger) Late(s Selection, height uint64) ([]Range, error) {
	if height > l.Head.Height {
		return nil, nil
	}
	ref, _, err := l.Block(height)
	if err != nil {
		return nil, err
	}
	ids, err := l.selectedMeters(s)
	if err != nil {
		return nil, err
	}
	indices := make([][]uint64, len(ids))
	err = Concurrently(len(ids), func(i int) error {
		ofMeter := s
		ofMeter.Meter = ids[i]
		for m, err := range l.Listed(ofMeter) {
			if err != nil {
				return err
			}
			if m.Index >= ref.FirstIndex {
				indices[i] = append(indices[i], m.Index)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return l.blocksOf(slices.Concat(indices...))
}

// selectedMeters returns the ids of the registered meters that s selects.
func (l *Ledger) selectedMeters(s Selection) ([]string, error) {
	if s.Meter == "" {
		return l.IDs(state.PrefixMeter)
	}
	entry, err := state.GetMeter(l, s.Meter)
	if err != nil || entry == nil {
		return nil, err
	}
	return []string{s.Meter}, nil
}

// blocksOf returns the blocks that have the records at some indices, ascending.
func (l *Ledger) blocksOf(indices []uint64) (ranges []Range, err error) {
	var ref state.BlockRef
	for _, index := range slices.Sorted(slices.Values(indices)) {
		if index < ref.Size {
			continue // it is in the block that was added last
		}
		if ref, err = l.BlockOf(l.ctx, index); err != nil {
			return nil, err
		}
		ranges = append(ranges, Range{From: ref.Height, Until: ref.Height + 1})
	}
	return ranges, nil
}
