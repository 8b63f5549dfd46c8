package silence

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// recent computes the answer from the blocks of the requested period only.
func recent(ctx context.Context, l *period.Ledger, o Options) (*Answer, error) {
	from := l.AsOfUnixNano - int64(o.Longer)
	if o.Past != nil {
		from = min(from, *o.Past)
	}
	r, err := l.Captured(from, 0)
	if err != nil {
		return nil, err
	}
	if l.Whole(r) {
		return nil, period.ErrReplay
	}
	r.From = min(r.From, l.Head.Height)
	meters, err := l.Meters()
	if err != nil {
		return nil, err
	}
	r.Until, l.Progress = l.Head.Height+1, o.Progress
	pauses := NewPauses(o.Longer, from)
	if o.Past != nil {
		pauses.from = *o.Past
		before, err := l.Before(r.From, meters, o.Longer)
		if err != nil {
			return nil, err
		}
		for id, s := range before {
			pauses.Hear(id, Heard{AtUnixNano: s.AtUnixNano, Record: s.Index})
		}
	}
	w := &window{heard: period.Heard{}, counters: map[string]measurements.Counters{}, from: from}
	if err := l.Visit(r, blocks.Records, func(b *audit.Block, after state.View) error {
		if o.Past != nil {
			if err := pauses.Block(b, after); err != nil {
				return err
			}
		}
		return w.add(b, after)
	}); err != nil {
		return nil, err
	}
	a := newAnswer(l.NetworkID, l.Head, l.AsOfUnixNano, o.Longer)
	a.ReadFrom = r.From
	for _, reported := range meters {
		m, served, err := w.judge(l, reported, o.Longer)
		if err == nil && served {
			err = a.add(m, pauses, l, o.Past != nil)
		}
		if err != nil {
			return nil, err
		}
	}
	return a, period.Concurrently(len(a.Listed), func(i int) (err error) {
		if m := &a.Listed[i]; m.LastSign != "" {
			m.Block, err = w.heightOf(ctx, l, m.Record)
		}
		return err
	})
}

// window summarises the blocks that were read. They contain every record that was captured from a given time on.
type window struct {
	from     int64
	heard    period.Heard
	counters map[string]measurements.Counters // by meter
	lowest   map[string]uint64                // by meter: the lowest counter that was captured from that time on
	height   uint64                           // height of the first block
	starts   []uint64                         // index of each block's first record
}

func (w *window) add(b *audit.Block, after state.View) error {
	ref, _, err := after.Block(b.Height)
	if err != nil {
		return err
	}
	if w.starts == nil {
		w.height, w.lowest = b.Height, map[string]uint64{}
	}
	w.starts = append(w.starts, ref.FirstIndex)
	return period.EachSign(b, after, func(id string, s period.Signs) {
		w.heard[id] = w.heard[id].With(s)
		if counter := s.Measurement.Counter; counter > 0 {
			w.counters[id] = w.counters[id].With(measurements.Span{First: counter, Last: counter})
			if s.Measurement.AtUnixNano >= w.from {
				w.lowest[id] = min(cmp.Or(w.lowest[id], counter), counter)
			}
		}
	})
}

// judge is like the package-level judge. It uses the blocks that were read, and relies on the replica's report only
// for the time before them.
func (w *window) judge(l *period.Ledger, reported period.Meter, longer time.Duration) (Meter, bool, error) {
	id := reported.ID
	meter, err := state.GetMeter(l, id)
	if err != nil {
		return Meter{}, false, err
	}
	signs, last := reported.Newest.With(w.heard[id]), Heard{}
	if s := signs.Measurement; s.Counter > 0 {
		last = Heard{AtUnixNano: s.AtUnixNano, Record: s.Index, Kind: Measurement}
	}
	if s := signs.Heartbeat; s.AtUnixNano > last.AtUnixNano {
		last = Heard{AtUnixNano: s.AtUnixNano, Record: s.Index, Kind: Heartbeat}
	}
	m, served := describe(id, meter, last, l.AsOfUnixNano, longer)
	m.Newest = signs.Measurement.Counter
	m.Undelivered = period.Undelivered(meter, m.Newest, signs.Heartbeat.Counter)
	var missing measurements.Counters
	for _, gap := range reported.Missing {
		missing = missing.With(measurements.Span{First: gap.GetFirst(), Last: min(gap.GetLast(), m.Newest)})
	}
	if lowest := w.lowest[id]; lowest > 0 { // capture times never decrease with the counter (rule S2)
		missing = missing.With(measurements.Span{First: lowest, Last: m.Newest})
	}
	m.Missing = missing.Without(w.counters[id]).Count()
	return m, served, nil
}

func (w *window) heightOf(ctx context.Context, l *period.Ledger, index uint64) (uint64, error) {
	if after, _ := slices.BinarySearch(w.starts, index+1); after > 0 {
		return w.height + uint64(after) - 1, nil
	}
	ref, err := l.BlockOf(ctx, index)
	return ref.Height, err
}
