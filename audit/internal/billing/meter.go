package billing

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// A Meter holds one meter's spans in a period. It is small, because a pass over the ledger keeps one for every meter.
// The zero value is empty, and merges the spans that join: a meter without faults then has one span.
type Meter struct {
	spans    []span // ordered by counter
	seen     []seen // all samples that were added, including those outside the period
	readings bool   // the spans have the meter's own registers
	apart    bool   // billed spans are not merged
}

// seen is a range of consecutive samples.
type seen struct {
	counters
	from, until int64 // the start of the first, and the end of the last
}

// Add adds a measurement whose result code has the given name, and returns the time that it covers if the period has
// any of its energy. Each measurement must be added only once, in any order.
func (m *Meter) Add(o *Options, l *Layout, found *receipt.Measurement, codeName string) (receipt.Span, error) {
	var s sample
	if err := l.read(found, codeName, nil, &s); err != nil {
		return receipt.Span{}, err
	}
	if billed, err := m.add(o, &s); !billed {
		return receipt.Span{}, err
	}
	return receipt.Span{From: s.from, Until: s.until}, nil
}

// Empty reports whether no sample of the meter touches the period.
func (m *Meter) Empty(o *Options) bool {
	return !slices.ContainsFunc(m.spans, func(s span) bool { return s.until > o.FromUnixNano })
}

// Size returns the number of items that the meter keeps. It is 2 for a meter without faults.
func (m *Meter) Size() int { return len(m.spans) + len(m.seen) }

// add adds a span for each interval of a sample, and reports whether any of them belongs to the period.
func (m *Meter) add(o *Options, s *sample) (billed bool, err error) {
	m.see(s)
	m.readings = m.readings || s.readings
	if s.until < o.FromUnixNano || s.from >= o.end() {
		return false, nil
	}
	whole := span{counters: counters{s.counter, s.counter}, from: s.from, until: s.until, opening: s.opening,
		remarks: &noRemarks, calibration: [2]uint32{s.calibration, s.calibration},
		slack: int32(min(s.slack, math.MaxInt32))}
	if s.remarks != noRemarks {
		whole.remarks = new(s.remarks)
	}
	if s.why != "" && s.until > o.FromUnixNano {
		return false, m.insert(o, whole)
	}
	for i, amount := range s.amounts {
		one := whole
		one.from = s.from + int64(i)*s.length
		one.until = min(one.from+s.length, s.until)
		one.unfinished, one.carried = one.until-one.from < s.length, s.carried && i == 0
		one.installed = s.first && i == 0 && s.powerCuts&1 != 0
		if s.readings {
			if err := whole.opening.add(amount); err != nil {
				return false, err
			}
		}
		switch {
		case one.from >= o.end(), one.until < o.FromUnixNano:
			continue
		case one.from < o.FromUnixNano:
			if one.opening = whole.opening; one.until == o.FromUnixNano {
				one.from = one.until
			}
		case o.Every != 0 && s.length > int64(o.Every):
			return false, fmt.Errorf("its intervals last %s, so it cannot be billed in shorter steps",
				notation.Duration(time.Duration(s.length)))
		default:
			billed, one.windows, one.powerCuts, one.amounts, one.u = true, 1, uint32(s.powerCuts>>i&1), amount, s.u
		}
		if err := m.insert(o, one); err != nil {
			return false, err
		}
	}
	return billed, nil
}

// see records that the ledger has a sample.
func (m *Meter) see(s *sample) {
	at := sort.Search(len(m.seen), func(i int) bool { return m.seen[i].first > s.counter })
	if at > 0 && m.seen[at-1].last+1 == s.counter {
		at--
		m.seen[at].last, m.seen[at].until = s.counter, s.until
	} else {
		m.seen = slices.Insert(m.seen, at, seen{counters{s.counter, s.counter}, s.from, s.until})
	}
	if next := at + 1; next < len(m.seen) && m.seen[next].first == s.counter+1 {
		m.seen[at].last, m.seen[at].until = m.seen[next].last, m.seen[next].until
		m.seen = slices.Delete(m.seen, next, next+1)
	}
}

// insert adds a span, and merges it with its neighbours if they join.
func (m *Meter) insert(o *Options, s span) (err error) {
	at := sort.Search(len(m.spans), func(i int) bool { return m.spans[i].first > s.first })
	if at > 0 && m.joins(o, &m.spans[at-1], &s) {
		at--
		err = m.spans[at].extend(&s)
	} else {
		m.spans = slices.Insert(m.spans, at, s)
	}
	if next := at + 1; next < len(m.spans) && m.joins(o, &m.spans[at], &m.spans[next]) {
		err = cmp.Or(err, m.spans[at].extend(&m.spans[next]))
		m.spans = slices.Delete(m.spans, next, next+1)
	}
	return err
}

// joins reports whether next continues s in its counters, times and readings, within one step.
func (m *Meter) joins(o *Options, s, next *span) bool {
	apart := next.from - s.until
	switch {
	case next.first-s.last > 1, s.why != next.why, s.guessed != next.guessed:
		return false
	case s.why != "":
		return s.guessed || max(apart, -apart) <= int64(s.slack)
	case m.apart, s.assessment != next.assessment, max(apart, -apart) > int64(s.slack),
		m.readings && s.closing() != next.opening:
		return false
	case o.Every != 0:
		_, end := o.Every.around(max(s.from, o.FromUnixNano), o.zone())
		return next.from < end
	}
	return true
}

// Close returns the bill of one meter whose measurements were added with the given layout. The bill has no
// assessment. The error can be ErrRough.
func (m *Meter) Close(o *Options, l *Layout, id string) (*Bill, error) {
	return closePeriod(o, l.fields, []*named{{Meter: m, ID: id}})
}
