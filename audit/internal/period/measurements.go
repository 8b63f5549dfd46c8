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
	"github.com/lacre-metrology/lacre/internal/blocks"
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
		next, last := max(s.First, 1), cmp.Or(s.Last, math.MaxInt64)
		for size := uint64(1); next <= last; size = min(8*size, pageSize) { // many callers stop early
			page, err := l.client.ListMeasurements(l.ctx, &ledgerv1.ListMeasurementsRequest{MeterId: s.Meter,
				FromCounter: next, PageSize: uint32(min(last-next+1, size)),
				FromCapturedAtUnixNano: s.FromUnixNano, UntilCapturedAtUnixNano: s.UntilUnixNano})
			if err != nil {
				yield(Sign{}, err)
				return
			}
			for _, m := range page.GetMeasurements() {
				id, signs, err := signsOf(m.GetRecord(), m.GetIndex())
				one := signs.Measurement
				if err != nil || id != s.Meter || one.Counter < next {
					yield(Sign{}, fmt.Errorf("%w: record %d is not a measurement of meter %s from counter %d on",
						blocks.ErrRefuted, m.GetIndex(), s.Meter, next))
					return
				}
				if one.Counter > last || one.Index < l.Head.Size && !yield(one, nil) {
					return
				}
				next = one.Counter + 1
			}
			if page.GetNextPageToken() == "" || len(page.GetMeasurements()) == 0 {
				return
			}
		}
	}
}

// Prove proves a measurement that Listed yielded, and returns its leaf and inclusion proof.
func (l *Ledger) Prove(meter string, listed Sign) (leaf []byte, path []digest.Digest, err error) {
	if leaf, path, err = l.Ledger.Record(l.ctx, listed.Index); err != nil {
		return nil, nil, err
	}
	if id, s, err := signsOf(leaf, listed.Index); err != nil || id != meter || s.Measurement != listed {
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

// IndexOf replaces state.IndexOf, which needs counters that a Ledger does not
// have.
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
	for step := uint64(1); counter > 1 && found.Index == 0; step *= 2 {
		first := counter - min(step, counter-1)
		for s, err := range l.Listed(Selection{Meter: meter, First: first, Last: counter - 1}) {
			if err != nil {
				return found, err
			}
			if s.Index < size {
				found = s
			}
		}
		counter = first
	}
	if found.Index > 0 {
		_, _, err = l.Prove(meter, found)
	}
	return found, err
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
	ids := []string{s.Meter}
	if s.Meter == "" {
		if ids, err = l.IDs(state.PrefixMeter); err != nil {
			return nil, err
		}
	} else if known, err := state.GetMeter(l, s.Meter); err != nil || known == nil {
		return nil, err
	}
	indices := make([][]uint64, len(ids))
	if err := Concurrently(len(ids), func(i int) error {
		one := s
		one.Meter = ids[i]
		for m, err := range l.Listed(one) {
			if err != nil {
				return err
			}
			if m.Index >= ref.FirstIndex {
				indices[i] = append(indices[i], m.Index)
			}
		}
		return nil
	}); err != nil {
		return nil, err
	}
	return l.blocksOf(slices.Concat(indices...))
}

// blocksOf returns the blocks that have the records at some indices, ascending.
func (l *Ledger) blocksOf(indices []uint64) (ranges []Range, err error) {
	var ref state.BlockRef
	for _, index := range slices.Sorted(slices.Values(indices)) {
		if index < ref.Size {
			continue
		}
		if ref, err = l.BlockOf(l.ctx, index); err != nil {
			return nil, err
		}
		ranges = append(ranges, Range{ref.Height, ref.Height + 1})
	}
	return ranges, nil
}
