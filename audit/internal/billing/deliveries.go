package billing

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/receipt"
	header "github.com/lacre-metrology/lacre/core/sample"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// ErrNotDeliveries indicates that Options.Deliveries contradicts a meter's module.
var ErrNotDeliveries = errors.New("its measurements are not separate deliveries")

const (
	unclosed       = "no later sample or heartbeat closes the period"
	deliveriesHint = "if each measurement is a separate delivery, and nothing flows between them, give --deliveries"
)

// The assumptions of a bill of deliveries.
const (
	// IdleAtHeartbeat is the assumption that no delivery was in progress when the meter signed its newest heartbeat.
	IdleAtHeartbeat AssumptionID = "idleAtHeartbeat"
	// NoHiddenConflict is the assumption that the replica listed all of the meter's conflicting samples.
	NoHiddenConflict AssumptionID = "noHiddenConflict"
)

// signingTime is how long a meter may take to sign a delivery that has ended, including its retries.
const signingTime = time.Hour

// Conflict is an equivocation on the ledger: the meter signed two different samples with one counter (rule S3).
type Conflict struct {
	Counter        uint64
	LatestUnixNano int64 // neither sample was captured after this time
}

// checkMayBeDelivery returns ErrNotDeliveries if the module of row is known to measure something else.
func checkMayBeDelivery(row Row) error {
	if builtIn := row.builtInInstrument(); builtIn != nil {
		return fmt.Errorf("%w, because it uses the built-in module %s", ErrNotDeliveries, builtIn.Name)
	}
	if receipt.StatesPeriod(row.Fields) {
		return fmt.Errorf("%w, because each result states the period that it covers", ErrNotDeliveries)
	}
	return nil
}

// A deliveryLog is the evidence that none of a meter's deliveries is missing or repeated. A delivery belongs to the
// period that contains its capture time. Capture times never decrease with the counter (rule S2), so a sample that is
// not on the ledger was captured between its neighbours. A heartbeat, in which the meter signs the time and its newest
// counter, proves that no sample followed the last.
type deliveryLog struct {
	heartbeat         *heartbeat.Heartbeat // the newest; may be nil
	faults            []deliveryFault      // the lost samples of any period; the invalid or repeated ones of this one
	conflicts         []deliveryFault      // the counters that were signed twice
	conflictsUnproven bool                 // the replica could have hidden a conflict
	canaries          []uint64             // the counters of the period's test signals

	repeats     RepeatFinder
	billedUntil int64 // the latest end of a billed delivery

	firstAt, lastAt int64  // the capture times of the first and the last sample that were read
	lastCounter     uint64 // 0 if no sample was read
	lastRow         Row    // the last sample that was read
}

// A deliveryFault stands for deliveries that cannot be billed.
type deliveryFault struct {
	counters
	earliest, latest int64 // inclusive bounds of their capture times
	why              string
}

func newDeliveryLog(source Source) *deliveryLog {
	d := &deliveryLog{
		heartbeat:         source.Heartbeat,
		conflictsUnproven: source.ConflictsUnproven,
		firstAt:           math.MaxInt64,
	}
	for _, c := range source.Conflicts {
		d.conflicts = append(d.conflicts, deliveryFault{
			counters: oneCounter(c.Counter),
			latest:   c.LatestUnixNano,
			why:      "the meter signed conflicting samples",
		})
	}
	return d
}

// addDelivery adds row, which was read into s. Rows must be added in the order of their counters.
func (m *billedMeter) addDelivery(o *Options, row Row, s *sample) {
	d := m.deliveries
	d.lastRow = row
	d.advance(s)
	if s.until < o.FromUnixNano {
		return
	}
	own := Recording{Counter: s.counter, RawDigest: row.Measurement.Sample.RawDigest, From: s.from, Until: s.until}
	switch {
	case !o.contains(s.from):
		// It is not billed, but a billed delivery may have the same recording.
	case s.assessment.Applies(receipt.OutcomeCanary):
		d.canaries = append(d.canaries, s.counter)
	case !s.isBillable():
		d.faults = append(d.faults, deliveryFault{
			counters: oneCounter(s.counter),
			earliest: s.from,
			latest:   s.from,
			why:      s.whyUnbillable,
		})
	default:
		m.spans = append(m.spans, span{
			counters:    oneCounter(s.counter),
			from:        s.from,
			until:       s.from, // only the capture time matters
			amounts:     s.amounts[0],
			uncertainty: s.uncertainty,
			status:      new(s.status),
			count:       1,
			discrete:    true,
		})
		own.Counted = true
		d.billedUntil = max(d.billedUntil, s.until)
	}
	for _, repeat := range d.repeats.Add(own) {
		d.reportSentTwice(repeat)
	}
}

// reportSentTwice records r as a fault of the period in which it was captured.
func (d *deliveryLog) reportSentTwice(r Repeat) {
	const format = "sent twice: counter %d has the same raw vector, and overlaps it in time"
	d.faults = append(d.faults, deliveryFault{
		counters: oneCounter(r.Counter),
		earliest: r.From,
		latest:   r.From,
		why:      fmt.Sprintf(format, r.OtherCounter),
	})
}

// mayRepeatBilled reports whether a sample that is captured at a time can overlap a billed delivery. d may be nil.
func (d *deliveryLog) mayRepeatBilled(at int64) bool { return d != nil && at < d.billedUntil }

// advance records what s proves about the samples that are not on the ledger.
func (d *deliveryLog) advance(s *sample) {
	if !s.isFirst && s.counter != d.lastCounter+1 {
		d.faults = append(d.faults, deliveryFault{
			counters: counters{first: d.lastCounter + 1, last: s.counter - 1},
			earliest: d.lastAt,
			latest:   s.from,
			why:      notOnLedger,
		})
	}
	// A conflict concerns the time from the sample before it until at least its own sample on the ledger.
	for i := range d.conflicts {
		conflict := &d.conflicts[i]
		if s.counter < conflict.first {
			conflict.earliest = s.from
		}
		if s.counter <= conflict.first {
			conflict.latest = max(conflict.latest, s.from)
		}
	}
	d.firstAt = min(d.firstAt, s.from)
	d.lastAt = s.from
	d.lastCounter = s.counter
}

// idleUntil returns the time until which the meter provably captured nothing after the last sample that was read.
func (d *deliveryLog) idleUntil() int64 {
	if d.heartbeat != nil && d.heartbeat.NewestCounter == d.lastCounter {
		return max(d.lastAt, d.heartbeat.AtUnixNano)
	}
	return d.lastAt
}

// earliestUnsigned returns the earliest capture time of a delivery that the meter may not have signed yet at a time.
// A delivery is one sample, which has a limited number of values at the registered rate.
func (d *deliveryLog) earliestUnsigned(at int64) int64 {
	rate := d.slowestNextRate()
	if rate == 0 {
		return d.lastAt
	}
	longestNano := durationNano(header.MaxSamplesPerChannel, rate)
	return max(d.lastAt, at-longestNano-int64(signingTime))
}

// slowestNextRate returns the lowest rate, in mHz, that a sample after the last one can have. It is 0 if that is
// unknown.
func (d *deliveryLog) slowestNextRate() uint64 {
	if d.lastCounter == 0 {
		return 0
	}
	rate := d.lastRow.Measurement.Sample.SampleRateMillihertz
	if d.lastRow.Lives == nil {
		return rate
	}
	for _, stated := range d.lastRow.Lives.Meter {
		statement, err := receipt.DecodeOnMeter(stated.Envelope)
		if err != nil { // not expected: the row was assessed with the same statements
			return 0
		}
		change, ok := statement.(*recordv1.MeterParameters)
		if ok && (stated.Index > d.lastRow.Record || change.GetEffectiveAtUnixNano() > d.lastAt) {
			rate = min(rate, change.GetSampleRateMillihertz())
		}
	}
	return rate
}

// end returns the end of a period that has no given end. That period includes the last sample.
func (d *deliveryLog) end() int64 {
	if d.heartbeat == nil {
		return d.lastAt + 1
	}
	return max(d.lastAt+1, d.heartbeat.AtUnixNano)
}

// checkDeliveries records every reason why the period may have a delivery of m that is not billed exactly once
// (stage 4).
func (b *billBuilder) checkDeliveries(m *billedMeter) {
	d := m.deliveries
	for _, fault := range slices.Concat(d.faults, d.conflicts) {
		if !b.options.touches(fault.earliest, fault.latest) {
			continue
		}
		until := fault.latest
		if fault.latest > fault.earliest {
			until++ // the end of a Missing is exclusive, unless the fault is a single instant
		}
		b.addMissing(fault.earliest, until, m.samples(fault.counters), fault.why)
	}
	for _, counter := range d.canaries {
		b.addNote("meter %s, counter %d: a test signal, which is not billed", m.id, counter)
	}
	if d.conflictsUnproven {
		b.assume(NoHiddenConflict, m, b.from, b.until,
			"meter %s signed no conflicting samples that the replica hides; its list could not be verified", m.id)
	}
	b.checkEndOfDeliveries(m)
}

// checkEndOfDeliveries checks that a later sample or heartbeat of m rules out further deliveries in the period.
func (b *billBuilder) checkEndOfDeliveries(m *billedMeter) {
	d := m.deliveries
	if d.lastAt >= b.until {
		return // a later sample closes the period
	}
	idleUntil := d.idleUntil()
	switch {
	case d.heartbeat != nil && d.heartbeat.NewestCounter > d.lastCounter:
		lost := counters{first: d.lastCounter + 1, last: d.heartbeat.NewestCounter}
		b.addMissing(idleUntil, b.until, m.samples(lost), notOnLedger)
	case idleUntil < b.until:
		b.addMissing(idleUntil, b.until, sampleRef{meterID: m.id}, unclosed)
	}

	// A delivery is signed when it ends, so the heartbeat may precede one that began earlier. That also concerns the
	// complete steps of a period that the heartbeat does not close.
	from := max(b.from, d.earliestUnsigned(idleUntil))
	until := min(b.until, idleUntil)
	if from < until {
		b.assume(IdleAtHeartbeat, m, from, until, "meter %s was not delivering when it signed its heartbeat at %s",
			m.id, b.bill.local(utc(idleUntil).Truncate(time.Second)))
	}
}

// hintAtDeliveries sets the hint of a bill of windows if it has faults that separate deliveries would explain.
func (b *Bill) hintAtDeliveries(sources []Source) {
	for _, source := range sources {
		if source.First != nil && checkMayBeDelivery(*source.First) != nil {
			return
		}
	}
	for _, fault := range b.Missing {
		switch fault.Why {
		case NoMeasurement, notMeasured, measuredDifferently:
			b.Hint = deliveriesHint
		}
	}
}
