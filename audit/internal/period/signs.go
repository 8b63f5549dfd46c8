package period

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/blocks"
)

// Sign is a proven measurement or heartbeat, or the registration of a meter. The zero value means none.
type Sign struct {
	AtUnixNano int64  // by the meter's clock; the block time for a registration
	Index      uint64 // index of the record
	Counter    uint64 // the measurement's counter, or the newest counter that a heartbeat names
}

// later returns the sign with the later time or, at equal times, the later record.
func later(a, b Sign) Sign {
	if cmp.Or(cmp.Compare(a.AtUnixNano, b.AtUnixNano), cmp.Compare(a.Index, b.Index)) > 0 {
		return a
	}
	return b
}

// Signs holds a meter's newest measurement and heartbeat.
type Signs struct {
	Measurement Sign // the measurement with the highest counter
	Heartbeat   Sign
}

// Last returns the later of the two signs.
func (s Signs) Last() Sign { return later(s.Measurement, s.Heartbeat) }

// With returns the newer of each kind of sign.
func (s Signs) With(other Signs) Signs {
	if other.Measurement.Counter > s.Measurement.Counter {
		s.Measurement = other.Measurement
	}
	s.Heartbeat = later(s.Heartbeat, other.Heartbeat)
	return s
}

// Heard holds the newest signs of each meter in a range of blocks.
type Heard map[string]Signs

// Add notes the signs of life in a block.
func (h Heard) Add(b *audit.Block, after state.View) error {
	return EachSign(b, after, func(meter string, s Signs) { h[meter] = h[meter].With(s) })
}

// EachSign visits the measurements and heartbeats of a block. Only one of the two signs is set in each call.
func EachSign(b *audit.Block, after state.View, visit func(meter string, s Signs)) error {
	ref, _, err := after.Block(b.Height)
	if err != nil {
		return err
	}
	for i, leaf := range b.Leaves {
		id, s, err := signsOf(leaf, ref.FirstIndex+uint64(i))
		if err != nil {
			return err
		}
		if id != "" {
			visit(id, s)
		}
	}
	return nil
}

// signsOf returns the meter and the sign of a measurement or a heartbeat. For other records, meter is
// empty.
func signsOf(leaf []byte, index uint64) (meter string, s Signs, err error) {
	r, err := record.Parse(leaf)
	switch {
	case err != nil:
	case r.GetMeasurement() != nil:
		var m *sample.Sample
		if m, err = sample.Parse(r.GetMeasurement().GetHeader()); err == nil {
			return m.MeterID, Signs{Measurement: Sign{m.CapturedAtUnixNano, index, m.Counter}}, nil
		}
	case r.GetHeartbeat() != nil:
		var h *heartbeat.Heartbeat
		if h, err = heartbeat.Parse(r.GetHeartbeat().GetHeartbeat()); err == nil {
			return h.MeterID, Signs{Heartbeat: Sign{h.AtUnixNano, index, h.NewestCounter}}, nil
		}
	}
	if err != nil {
		return "", s, fmt.Errorf("record %d: %w", index, err)
	}
	return "", s, nil
}

// Before returns each meter's last sign of life before the block at height, or its registration if there is none.
// Meters that were registered later are omitted.
//
// It reads backwards, starting with span and doubling each time, until it has found a sign for every meter that also
// has a later one. For the other meters it uses Newest.
func (l *Ledger) Before(height uint64, meters []Meter, span time.Duration) (map[string]Sign, error) {
	last := map[string]Sign{}
	if height == 0 {
		return last, nil
	}
	end, _, err := l.Block(height - 1)
	if err != nil {
		return nil, err
	}
	open, heard := slices.Clone(meters), Heard{}
	// The blocks read so far start at the block height and the record index first. They contain every sign whose time
	// is at or after the value of complete.
	first, complete, from := end.Size, int64(math.MaxInt64), end.BlockTimeUnixNano
	for step := int64(min(span, 24*time.Hour)) + l.Future; ; step *= 2 {
		var still []Meter
		for _, m := range open {
			known, err := state.GetMeter(l, m.ID)
			if err != nil {
				return nil, err
			}
			switch s := heard[m.ID].Last(); {
			case known.GetRegistrationIndex() >= end.Size:
			case max(m.Newest.Measurement.Index, m.Newest.Heartbeat.Index) < end.Size:
				last[m.ID] = later(m.Newest.Last(), Sign{Index: known.GetRegistrationIndex()})
			case s.AtUnixNano >= complete || known.GetRegistrationIndex() >= first:
				last[m.ID] = later(s, Sign{Index: known.GetRegistrationIndex()})
			default:
				still = append(still, m)
			}
		}
		if open = still; len(open) == 0 {
			return last, l.dateRegistrations(last)
		}
		from = max(0, from-step)
		r := Range{Until: height}
		if r.From, err = l.Search(l.ctx, from); err != nil {
			return nil, err
		}
		if err := l.Visit(r, blocks.Records, func(b *audit.Block, after state.View) error {
			first = min(first, l.current.FirstIndex)
			return heard.Add(b, after)
		}); err != nil {
			return nil, err
		}
		height, complete = min(height, r.From), from+l.Future
	}
}

// dateRegistrations sets the time of each registration, which is the only kind of sign without one, to its
// block time.
func (l *Ledger) dateRegistrations(signs map[string]Sign) error {
	var ids []string
	for id, s := range signs {
		if s.AtUnixNano == 0 {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(a, b string) int { return cmp.Compare(signs[a].Index, signs[b].Index) })
	var ref state.BlockRef
	for _, id := range ids {
		index := signs[id].Index
		if index >= ref.Size {
			var err error
			if ref, err = l.BlockOf(l.ctx, index); err != nil {
				return err
			}
		}
		signs[id] = Sign{AtUnixNano: ref.BlockTimeUnixNano, Index: index}
	}
	return nil
}
