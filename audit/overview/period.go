package overview

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/audit/internal/canaries"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/audit/silence"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// read builds the report from the period's blocks, and from the adjacent blocks that the answers depend on.
func (c *collector) read(ctx context.Context, l *period.Ledger, source audit.Source) (*Report, error) {
	r, err := l.Captured(c.FromUnixNano, c.UntilUnixNano)
	if err != nil {
		return nil, err
	}
	if l.Whole(r) {
		return nil, period.ErrReplay
	}
	open := r.Until > l.Head.Height
	r.From = min(r.From, l.Head.Height)
	meters, err := l.Meters()
	if err != nil {
		return nil, err
	}
	r.Until = max(r.Until, r.From+1)
	if open {
		r.Until = l.Head.Height + 1
	}
	c.view = l
	c.newest = period.Heard{}
	c.seen = map[string]measurements.Counters{}
	l.Progress = c.Audit.Progress
	before, err := c.begin(l, r.From, meters)
	if err != nil {
		return nil, err
	}
	statements, err := l.Statements(l.Head.Height, objections.Subjects()...)
	if err != nil {
		return nil, err
	}
	for _, st := range statements {
		if err := c.known.Add(st); err != nil {
			return nil, err
		}
	}
	if c.known.Equivocations, err = canaries.SourceOf(c.Replica).Equivocations(ctx, l.Head); err != nil {
		return nil, err
	}
	if c.tested, err = c.tests(ctx, l, source); err != nil {
		return nil, err
	}
	if err := l.Visit(r, blocks.Records, func(b *audit.Block, after state.View) error {
		ref, _, err := l.Block(b.Height)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(l.Configurations, func(c governance.Configuration) bool {
			return c.Index == ref.FirstIndex
		}) {
			after = l // only a configuration needs the historical state, to be compared with its predecessor
		}
		c.accounts.Block(b, l)
		c.events.Block(b, after)
		return c.signs(b, l)
	}); err != nil {
		return nil, err
	}
	if r.Until, err = c.endPauses(l, r.Until, meters, before); err != nil {
		return nil, err
	}
	if err := c.followCounters(l, r.Until, meters); err != nil {
		return nil, err
	}
	for _, m := range meters {
		c.newest[m.ID] = c.newest[m.ID].With(m.Newest)
	}
	if _, err := c.assess(l.Head.Height); err != nil { // no run is mixed: the statements were read first
		return nil, err
	}
	checked := l.Report()
	checked.FromHeight = r.From
	checked.Conclusion = fmt.Sprintf("blocks %s to %s of %s cover the period, and a quorum certified them; they were "+
		"not replayed, and information about earlier or later samples comes from this replica's lists",
		notation.Grouped(r.From),
		notation.Grouped(r.Until-1), notation.Grouped(l.Head.Height+1))
	return c.report(checked)
}

// signs records the counters and the signs of life in a block.
func (c *collector) signs(b *audit.Block, after state.View) error {
	return cmp.Or(c.pauses.Block(b, after), c.measurements(b), period.EachSign(b, after,
		func(id string, s period.Signs) {
			c.newest[id] = c.newest[id].With(s)
			if counter := s.Measurement.Counter; counter > 0 {
				c.seen[id] = c.seen[id].With(measurements.Span{First: counter, Last: counter})
			}
		}))
}

// begin sets each meter's counter and last sign of life to what they were before the block at a height, and returns
// those signs.
func (c *collector) begin(l *period.Ledger, height uint64, meters []period.Meter) (map[string]period.Sign, error) {
	newest, err := l.CountersBefore(height, meters)
	if err != nil {
		return nil, err
	}
	for i, m := range meters {
		if newest[i] > 0 {
			c.seen[m.ID] = measurements.Counters{{First: 1, Last: newest[i]}}
			c.meters[m.ID] = &meter{counters: counters{newest: newest[i], begun: newest[i]}}
		}
	}
	before, err := l.Before(height, meters, c.Silent)
	for id, s := range before {
		c.pauses.Hear(id, silence.Heard{AtUnixNano: s.AtUnixNano, Record: s.Index})
	}
	return before, err
}

// tests lists the canaries that concern the period.
func (c *collector) tests(ctx context.Context, l *period.Ledger, source audit.Source) (*canary.List, error) {
	o := c.canaries.Options
	o.Trust = c.Audit.Trust
	o.Replica = c.Replica
	o.SinceUnixNano = c.FromUnixNano
	o.AtUnixNano = cmp.Or(o.AtUnixNano, l.Head.BlockTimeUnixNano)
	list, checked, err := canary.Of(ctx, source, o)
	if list == nil && err == nil {
		err = fmt.Errorf("%w: %s", blocks.ErrRefuted, checked.Conclusion)
	}
	return list, err
}

// endPauses continues reading from a height for as long as a meter that was silent at the end of the period has a
// later sign of life. It returns the first height that it did not read.
func (c *collector) endPauses(l *period.Ledger, height uint64, meters []period.Meter,
	before map[string]period.Sign) (uint64, error) {
	if height > l.Head.Height {
		return height, nil
	}
	after, err := l.Recorded(c.UntilUnixNano, 0)
	if err != nil {
		return 0, err
	}
	end, _, err := l.Block(after.From)
	if err != nil {
		return 0, err
	}
	var silent []period.Meter
	for _, m := range meters {
		known, err := state.GetMeter(l, m.ID)
		if err != nil {
			return 0, err
		}
		if known.GetRegistrationIndex() < end.FirstIndex {
			silent = append(silent, m)
		}
	}
	for step := uint64(16); height <= l.Head.Height; step *= 2 {
		if silent = slices.DeleteFunc(silent, func(m period.Meter) bool {
			last := max(before[m.ID].AtUnixNano, c.newest[m.ID].Last().AtUnixNano)
			return c.UntilUnixNano-last <= int64(c.Silent) || m.Newest.Last().AtUnixNano <= last
		}); len(silent) == 0 {
			break
		}
		r := period.Range{From: height, Until: min(height+step, l.Head.Height+1)}
		if err := l.Visit(r, blocks.Records, c.signs); err != nil {
			return 0, err
		}
		height = r.Until
	}
	return height, nil
}

// followCounters fetches the measurements that are missing from the blocks before a height, because a late sample can
// be recorded in any later block. Such measurements fill gaps and shorten pauses.
func (c *collector) followCounters(l *period.Ledger, height uint64, meters []period.Meter) error {
	if height > l.Head.Height {
		return nil
	}
	late := make([][]period.Sign, len(meters))
	var counting sync.Mutex
	if err := period.Concurrently(len(meters), func(i int) error {
		id, newest := meters[i].ID, meters[i].Newest.Measurement.Counter
		for _, gap := range (measurements.Counters{}).With(measurements.Span{First: 1, Last: newest}).Without(c.seen[id]) {
			selected := period.Selection{Meter: id, First: gap.First, Last: gap.Last}
			if gap.Last == newest { // the gap extends to the meter's newest counter
				selected.UntilUnixNano = c.UntilUnixNano
			}
			for s, err := range l.Listed(selected) {
				if err != nil {
					return err
				}
				leaf, _, err := l.Prove(id, s)
				if err != nil {
					return err
				}
				m, err := receipt.ParseMeasurement(leaf)
				if err != nil {
					return err
				}
				counting.Lock()
				c.lateAfter(m)
				counting.Unlock()
				late[i] = append(late[i], s)
			}
		}
		return nil
	}); err != nil {
		return err
	}
	for i, m := range meters {
		for _, s := range late[i] {
			if counted := c.meters[m.ID]; counted != nil {
				counted.counters.take(1, s.Counter, false)
			}
			c.pauses.Hear(m.ID, silence.Heard{AtUnixNano: s.AtUnixNano, Record: s.Index})
		}
	}
	return nil
}

// ids returns the ids of all meters, ascending.
func (c *collector) ids(checked *audit.Report) (ids []string) {
	if checked.State == nil {
		return slices.Sorted(maps.Keys(c.newest))
	}
	for _, key := range checked.State.Keys(state.PrefixMeter) {
		ids = append(ids, strings.TrimPrefix(key, state.PrefixMeter))
	}
	return ids
}

// undelivered counts the counters that a meter has signed above the newest one on the ledger.
func (c *collector) undelivered(id string, known *statev1.Meter) (uint64, error) {
	if c.newest == nil {
		return silence.Undelivered(c.view, id)
	}
	return period.Undelivered(known, c.newest[id].Measurement.Counter, c.newest[id].Heartbeat.Counter), nil
}
