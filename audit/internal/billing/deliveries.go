package billing

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// ErrNotDeliveries indicates that Options.Deliveries contradicts a meter's module.
var ErrNotDeliveries = errors.New("its measurements are not separate deliveries")

const (
	unclosed       = "no later sample or heartbeat closes the period"
	conflicting    = "the meter signed conflicting samples"
	deliveriesHint = "if each measurement is a separate delivery, and nothing flows between them, give --deliveries"
)

// Conflict is an equivocation on the ledger (rule S3).
type Conflict struct {
	Counter        uint64
	LatestUnixNano int64 // neither sample was captured after this time
}

// checkDeliveries returns ErrNotDeliveries if a row's module is known to measure something else.
func checkDeliveries(row Row) error {
	if of, _ := instrument.ByModule(row.Measurement.Claim.Algorithm); of != nil {
		return fmt.Errorf("%w, because it uses the built-in module %s", ErrNotDeliveries, of.Name)
	}
	blank := abi.Output{Values: make([]int64, len(row.Fields))}
	if _, has := receipt.PeriodOf(row.Fields, blank, 0); has {
		return fmt.Errorf("%w, because each result states the period that it covers", ErrNotDeliveries)
	}
	return nil
}

// deliveryLog is the evidence that none of a meter's deliveries is missing. A delivery belongs to the period that
// contains its capture time. Capture times never decrease with the counter (rule S2), so a sample that is not on the
// ledger was captured between its neighbours.
type deliveryLog struct {
	heartbeat *heartbeat.Heartbeat // the newest; may be nil
	conflicts []span               // each covers the times at which the other sample may have been captured
	unproven  bool                 // the replica could have hidden a conflict
	faults    []span               // missing, refused and late samples of any period, with inclusive times
	canaries  []uint64             // the counters of the period's test signals

	firstAt, lastAt int64  // the capture times of the first and the last sample that were read
	lastCounter     uint64 // 0 if no sample was read
	longest         int64  // the duration of the longest sample
}

func newDeliveryLog(source Source) *deliveryLog {
	d := &deliveryLog{heartbeat: source.Heartbeat, unproven: source.ConflictsUnproven, firstAt: math.MaxInt64}
	for _, c := range source.Conflicts {
		d.conflicts = append(d.conflicts, fault(counters{c.Counter, c.Counter}, 0, c.LatestUnixNano, conflicting))
	}
	return d
}

func fault(of counters, earliest, latest int64, why string) span {
	return span{counters: of, from: earliest, until: latest, remarks: &remarks{why: why}}
}

// addDelivery adds a sample. Samples must be added in the order of their counters.
func (m *named) addDelivery(o *Options, s *sample) {
	d := m.deliveries
	d.advance(s)
	own := counters{s.counter, s.counter}
	switch {
	case !o.within(s.from):
	case s.assessment.Applies(receipt.OutcomeCanary):
		d.canaries = append(d.canaries, s.counter)
	case s.why != "":
		d.faults = append(d.faults, fault(own, s.from, s.from, s.why))
	default:
		m.spans = append(m.spans, span{counters: own, from: s.from, until: s.from, amounts: s.amounts[0], u: s.u,
			remarks: new(s.remarks), windows: 1, session: true})
	}
}

// advance records what a sample proves about the samples that are not on the ledger.
func (d *deliveryLog) advance(s *sample) {
	if !s.first && s.counter != d.lastCounter+1 {
		d.faults = append(d.faults, fault(counters{d.lastCounter + 1, s.counter - 1}, d.lastAt, s.from, absent))
	}
	for i := range d.conflicts {
		conflict := &d.conflicts[i]
		if s.counter < conflict.first {
			conflict.from = s.from
		}
		if s.counter <= conflict.first {
			conflict.until = max(conflict.until, s.from)
		}
	}
	d.firstAt = min(d.firstAt, s.from)
	d.lastAt = s.from
	d.lastCounter = s.counter
	d.longest = max(d.longest, s.length)
}

// closedUntil returns the time before which the meter has captured nothing after the last sample that was read.
func (d *deliveryLog) closedUntil() int64 {
	if d.heartbeat != nil && d.heartbeat.NewestCounter == d.lastCounter {
		return max(d.lastAt, d.heartbeat.AtUnixNano)
	}
	return d.lastAt
}

// end returns the end of a period that has no given end. That period includes the last sample.
func (d *deliveryLog) end() int64 {
	if d.heartbeat == nil {
		return d.lastAt + 1
	}
	return max(d.lastAt+1, d.heartbeat.AtUnixNano)
}

// closeDeliveries records every reason why the period may have a delivery that is not billed.
func (c *closing) closeDeliveries(m *named) {
	d := m.deliveries
	for _, f := range slices.Concat(d.faults, d.conflicts) {
		if !c.touches(f.from, f.until) {
			continue
		}
		if f.until > f.from {
			f.until++ // the end of a Missing is exclusive
		}
		c.miss(f.from, f.until, owned{meter: m, span: &f}, f.why)
	}
	for _, counter := range d.canaries {
		c.note("meter %s, counter %d: a test signal, which is not billed", m.ID, counter)
	}
	if d.unproven {
		c.note("the replica's list of conflicting samples of meter %s could not be verified", m.ID)
	}
	switch closed := d.closedUntil(); {
	case d.lastAt >= c.until: // a later sample closes the period
	case d.heartbeat != nil && d.heartbeat.NewestCounter > d.lastCounter:
		signed := &span{counters: counters{d.lastCounter + 1, d.heartbeat.NewestCounter}}
		c.miss(closed, c.until, owned{meter: m, span: signed}, absent)
	case closed < c.until:
		c.miss(closed, c.until, owned{meter: m, span: new(span)}, unclosed)
	case closed-c.until < max(d.longest, int64(time.Hour)):
		c.note("the heartbeat of meter %s at %s closes the period, provided that no delivery was in progress then",
			m.ID, c.Bill.local(utc(closed).Truncate(time.Second)))
	}
}

// hintAtDeliveries sets the hint of a bill of windows if it has faults that separate deliveries would explain.
func (b *Bill) hintAtDeliveries(sources []Source) {
	for _, source := range sources {
		if source.First != nil && checkDeliveries(*source.First) != nil {
			return
		}
	}
	for _, m := range b.Missing {
		if m.Why == NoMeasurement || m.Why == notMeasured || m.Why == measuredDifferently {
			b.Hint = deliveriesHint
		}
	}
}
