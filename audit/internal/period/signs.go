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
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// Sign is a sign of life: a proven measurement or heartbeat, or a meter's registration. The zero value means none.
// No sign has the index 0, because the ledger begins with its configuration.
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

// signsOf returns the meter and the sign of leaf, the record at index. meter is empty unless the record is a
// measurement or a heartbeat.
func signsOf(leaf []byte, index uint64) (meter string, s Signs, err error) {
	r, err := record.Parse(leaf)
	if err != nil {
		return "", Signs{}, fmt.Errorf("record %d: %w", index, err)
	}
	switch {
	case r.GetMeasurement() != nil:
		m, err := sample.Parse(r.GetMeasurement().GetHeader())
		if err != nil {
			return "", Signs{}, fmt.Errorf("sample in record %d: %w", index, err)
		}
		sign := Sign{AtUnixNano: m.CapturedAtUnixNano, Index: index, Counter: m.Counter}
		return m.MeterID, Signs{Measurement: sign}, nil
	case r.GetHeartbeat() != nil:
		h, err := heartbeat.Parse(r.GetHeartbeat().GetHeartbeat())
		if err != nil {
			return "", Signs{}, fmt.Errorf("heartbeat in record %d: %w", index, err)
		}
		sign := Sign{AtUnixNano: h.AtUnixNano, Index: index, Counter: h.NewestCounter}
		return h.MeterID, Signs{Heartbeat: sign}, nil
	default:
		return "", Signs{}, nil
	}
}

// signsOfMeter is like signsOf, for a record that the replica presents as a sign of meter. Any other record refutes
// the replica.
func signsOfMeter(meter string, leaf []byte, index uint64) (Signs, error) {
	id, signs, err := signsOf(leaf, index)
	if err != nil {
		// err is not wrapped, so that callers do not take its reason for a refusal by the replica.
		return Signs{}, fmt.Errorf("%w: %s", blocks.ErrRefuted, err.Error())
	}
	if id != meter {
		return Signs{}, fmt.Errorf("%w: record %d is neither a measurement nor a heartbeat of meter %s",
			blocks.ErrRefuted, index, meter)
	}
	return signs, nil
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
	search := &signSearch{
		ledger:               l,
		endIndex:             end.Size,
		pending:              meters,
		found:                last,
		heard:                Heard{},
		firstHeight:          height,
		firstIndex:           end.Size,
		completeFromUnixNano: math.MaxInt64,
	}
	from := end.BlockTimeUnixNano
	for step := int64(min(span, 24*time.Hour)) + l.Future; ; step *= 2 {
		if err := search.settle(); err != nil {
			return nil, err
		}
		if len(search.pending) == 0 {
			return last, l.dateRegistrations(last)
		}
		from = max(0, from-step)
		if err := search.readBackTo(from); err != nil {
			return nil, err
		}
	}
}

// A signSearch is the state of Before.
type signSearch struct {
	ledger   *Ledger
	endIndex uint64          // only the records below this index count
	pending  []Meter         // the meters whose last sign is not known yet
	found    map[string]Sign // the result

	// The remaining fields describe the blocks read so far.
	heard                Heard
	firstHeight          uint64
	firstIndex           uint64
	completeFromUnixNano int64 // no earlier block has a sign at or after this time
}

// settle moves each meter whose last sign is now certain from s.pending to s.found.
func (s *signSearch) settle() error {
	var pending []Meter
	for _, m := range s.pending {
		entry, err := state.GetMeter(s.ledger, m.ID)
		if err != nil {
			return err
		}
		registration := Sign{Index: entry.GetRegistrationIndex()}
		lastHeard := s.heard[m.ID].Last()
		silentSinceEnd := max(m.Newest.Measurement.Index, m.Newest.Heartbeat.Index) < s.endIndex
		readFarEnough := lastHeard.AtUnixNano >= s.completeFromUnixNano || registration.Index >= s.firstIndex
		switch {
		case registration.Index >= s.endIndex:
			// The meter did not exist yet.
		case silentSinceEnd:
			s.found[m.ID] = later(m.Newest.Last(), registration)
		case readFarEnough:
			s.found[m.ID] = later(lastHeard, registration)
		default:
			pending = append(pending, m)
		}
	}
	s.pending = pending
	return nil
}

// readBackTo reads the unread blocks whose time is at or after fromUnixNano.
func (s *signSearch) readBackTo(fromUnixNano int64) error {
	l := s.ledger
	height, err := l.Search(l.ctx, fromUnixNano)
	if err != nil {
		return err
	}
	unread := Range{From: height, Until: s.firstHeight}
	err = l.Visit(unread, blocks.Records, func(b *audit.Block, after state.View) error {
		s.firstIndex = min(s.firstIndex, l.current.FirstIndex)
		return s.heard.Add(b, after)
	})
	if err != nil {
		return err
	}
	s.firstHeight = min(s.firstHeight, height)
	s.completeFromUnixNano = fromUnixNano + l.Future // a meter's clock may be ahead of the block's time
	return nil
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
