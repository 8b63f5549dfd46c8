package billing

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// A Meter holds one meter's spans in a period. It is small, because a pass over the ledger keeps one for every meter.
// The zero value is empty, and merges the spans that join: a meter without faults then has one span for each step.
type Meter struct {
	spans        []span        // ordered by counter
	recorded     []sampleRange // all added samples, of any period; the counters between two ranges are lost
	following    sampleStart   // of the first sample that begins after the period; zero if there is none
	hasRegisters bool          // the spans have the meter's own readings
	noMerge      bool          // each valid interval remains a separate span

	// CanaryRisk is the highest risk of the billed measurements. The caller of Add sets it for Close.
	CanaryRisk CanaryRisk
}

// A sampleStart is the counter of a sample, and the time at which its first interval begins.
type sampleStart struct {
	counter uint64
	at      int64
}

// A sampleRange is a run of samples with consecutive counters.
type sampleRange struct {
	counters
	from, until int64 // the start of the first sample, and the end of the last
}

// Add adds the measurement found, whose result code is called codeName. It returns the time that the measurement
// covers if the period has any of its energy. Each measurement must be added only once, in any order.
func (m *Meter) Add(o *Options, l *Layout, found *receipt.Measurement, codeName string) (receipt.Span, error) {
	var s sample
	if err := l.read(found, codeName, nil, &s); err != nil {
		return receipt.Span{}, err
	}
	inPeriod, err := m.addSample(o, &s)
	if err != nil || !inPeriod {
		return receipt.Span{}, err
	}
	return receipt.Span{From: s.from, Until: s.until}, nil
}

// Close returns the bill of the meter, which is called id. The arguments o and l must be those that Add received. The
// bill has no assessment. The error can be ErrNeedsFullRead.
func (m *Meter) Close(o *Options, l *Layout, id string) (*Bill, error) {
	return closeBill(o, l.fields, []*billedMeter{{Meter: m, id: id, possibleSignals: everySample(m.CanaryRisk)}})
}

// Empty reports whether no sample of the meter touches the period.
func (m *Meter) Empty(o *Options) bool {
	return !slices.ContainsFunc(m.spans, func(s span) bool { return s.until > o.FromUnixNano })
}

// Size returns the number of items that the meter keeps. It is 2 for a bill without faults or steps.
func (m *Meter) Size() int { return len(m.spans) + len(m.recorded) }

// addSample adds the spans of s, and reports whether a valid interval of s belongs to the period.
func (m *Meter) addSample(o *Options, s *sample) (inPeriod bool, err error) {
	m.recordSample(s)
	if s.from >= o.end() && (m.following.at == 0 || s.counter < m.following.counter) {
		m.following = sampleStart{counter: s.counter, at: s.from}
	}
	if s.hasRegisters {
		m.hasRegisters = true
	}
	switch {
	case !o.touches(s.from, s.until):
		return false, nil
	case s.isBillable():
		return m.addIntervals(o, s)
	case s.until == o.FromUnixNano:
		return false, nil // only a valid sample can be a lead-in
	default:
		unbillable := s.emptySpan()
		return false, m.insert(o, &unbillable)
	}
}

// recordSample adds s to m.recorded, and joins the ranges that it connects.
func (m *Meter) recordSample(s *sample) {
	i := sort.Search(len(m.recorded), func(i int) bool { return m.recorded[i].first > s.counter })
	own := sampleRange{counters: oneCounter(s.counter), from: s.from, until: s.until}
	if i > 0 && m.recorded[i-1].last+1 == s.counter {
		i--
		m.recorded[i].extend(own)
	} else {
		m.recorded = slices.Insert(m.recorded, i, own)
	}

	next := i + 1
	if next < len(m.recorded) && m.recorded[next].first == s.counter+1 {
		m.recorded[i].extend(m.recorded[next])
		m.recorded = slices.Delete(m.recorded, next, next+1)
	}
}

func (r *sampleRange) extend(next sampleRange) {
	r.last = next.last
	r.until = next.until
}

// emptySpan returns a span that covers the whole sample, and has no amounts.
func (s *sample) emptySpan() span {
	kept := &plainStatus
	if s.status != plainStatus {
		kept = new(s.status) // a copy, because s is reused
	}
	return span{
		counters:          oneCounter(s.counter),
		from:              s.from,
		until:             s.until,
		status:            kept,
		firstParametersID: s.parametersID,
		lastParametersID:  s.parametersID,
		slackNano:         int32(min(s.slackNano, math.MaxInt32)),
	}
}

// addIntervals adds a span for each interval of the valid sample s that touches the period. It reports whether any of
// them begins in the period, and so belongs to it.
func (m *Meter) addIntervals(o *Options, s *sample) (inPeriod bool, err error) {
	template := s.emptySpan()
	readings := s.startReadings
	for i, amounts := range s.amounts {
		interval := template
		interval.from = s.from + int64(i)*s.intervalNano
		interval.until = min(interval.from+s.intervalNano, s.until)
		interval.unfinished = interval.until-interval.from < s.intervalNano
		interval.startReadings = readings
		if i == 0 {
			interval.readingsAssumed = s.readingsAssumed
			interval.needsPredecessor = s.isFirst && s.hasPowerCut(0)
		}
		if s.hasRegisters {
			if err := readings.add(amounts); err != nil {
				return false, err
			}
		}

		switch {
		case !o.touches(interval.from, interval.until):
			continue
		case interval.from < o.FromUnixNano:
			// This is a lead-in. If it covers none of the period, it shrinks to the instant of its end.
			interval.startReadings = readings
			if interval.until == o.FromUnixNano {
				interval.from = interval.until
			}
		case o.Every != 0 && s.intervalNano > int64(o.Every):
			return false, fmt.Errorf("its intervals last %s, so it cannot be billed in shorter steps",
				notation.Duration(time.Duration(s.intervalNano)))
		default:
			interval.count = 1
			interval.amounts = amounts
			interval.tariffs = newTariffSplit(o, &interval)
			interval.uncertainty = s.uncertainty
			if s.hasPowerCut(i) {
				interval.powerCuts = 1
			}
			inPeriod = true
		}
		if err := m.insert(o, &interval); err != nil {
			return false, err
		}
	}
	return inPeriod, nil
}

// insert adds a copy of s in the order of counters, and merges it with its neighbours if it can.
func (m *Meter) insert(o *Options, s *span) error {
	i := sort.Search(len(m.spans), func(i int) bool { return m.spans[i].first > s.first })
	if i > 0 && m.canMerge(o, &m.spans[i-1], s) {
		i--
		if err := m.spans[i].extend(s); err != nil {
			return err
		}
	} else {
		m.spans = slices.Insert(m.spans, i, *s)
	}

	next := i + 1
	if next < len(m.spans) && m.canMerge(o, &m.spans[i], &m.spans[next]) {
		if err := m.spans[i].extend(&m.spans[next]); err != nil {
			return err
		}
		m.spans = slices.Delete(m.spans, next, next+1)
	}
	return nil
}

// canMerge reports whether next continues s in its counters, status, times and readings, within one step.
func (m *Meter) canMerge(o *Options, s, next *span) bool {
	if !isSameOrNext(s.last, next.first) {
		return false
	}
	if s.whyUnbillable != next.whyUnbillable || s.timeUnknown != next.timeUnknown {
		return false
	}
	if !s.isBillable() {
		return s.timeUnknown || s.endsAt(next.from)
	}

	// Consecutive samples with equal assessments share a pointer: see meterReader.addRow.
	if m.noMerge || s.assessment != next.assessment || !s.endsAt(next.from) {
		return false
	}
	if m.hasRegisters && s.endReadings() != next.startReadings {
		return false
	}
	if o.Every == 0 {
		return true
	}
	_, stepEnd := o.Every.around(max(s.from, o.FromUnixNano), o.zone())
	return next.from < stepEnd
}
