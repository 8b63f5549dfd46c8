package billing

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// longestSample is the longest time that one sample of an interval meter can cover.
const longestSample = int64(interval.MaxIntervals * time.Hour)

// A sample is a measurement, reduced to what a bill needs. Times are in Unix nanoseconds.
type sample struct {
	counter     uint64
	from, until int64  // its last interval ends early if it was signed unfinished
	length      int64  // of each interval
	amounts     []pair // of each interval
	u           pair
	slack       int64 // by how much the next sample may begin early or late
	remarks
	first   bool // it is the meter's very first
	carried bool // as in a span

	readings    bool   // it has the meter's own registers
	opening     pair   // their readings at its start
	calibration uint32 // distinguishes the versions of the meter's parameters
	powerCuts   uint64 // a bit for each interval
}

// read fills s from a measurement whose result code has the given name. It reuses s.amounts. The assessment may be
// nil.
func (l *Layout) read(m *receipt.Measurement, codeName string, a *receipt.Assessment, s *sample) (err error) {
	h, v := &m.Sample.Header, m.Result.Values
	captured := h.CapturedAtUnixNano
	*s = sample{counter: h.Counter, amounts: s.amounts[:0], readings: l.intervals, first: h.Previous.IsZero(),
		remarks:     remarks{assessment: a},
		calibration: binary.BigEndian.Uint32(m.Claim.Registration[:])}
	switch {
	case m.Result.Code != interval.Valid:
		s.why = "refused: " + codeName
	case m.Message.GetDisposition() == recordv1.Disposition_DISPOSITION_LATE:
		s.why = "recorded too late to count"
	case a != nil && a.Applies(receipt.OutcomeCanary):
		s.why = "a test signal"
	}
	// pick returns the billed values that are at the given indices.
	pick := func(index func(register int) int) (p pair) {
		for i := range l.fields {
			if at := index(i); at >= len(v) {
				err = fmt.Errorf("the result of counter %d has no %s", h.Counter, l.fields[i].Name)
			} else if at >= 0 {
				if p[i] = v[at] * l.factor[i]; p[i]/l.factor[i] != v[at] {
					err = errTooLarge
				}
			}
		}
		return p
	}
	if l.intervals {
		s.place(v, captured, m.Result.Code)
	} else {
		s.length = int64(uint64(h.SamplesPerChannel) * 1_000_000_000_000 / h.SampleRateMillihertz)
		s.from, s.until, s.slack = captured, captured+s.length, s.length/1000 // its sample clock drifts
	}
	if s.why != "" {
		return nil
	}
	s.u = pick(func(i int) int { return l.u[i] })
	if !l.intervals {
		s.amounts = append(s.amounts, pick(func(i int) int { return l.value[i] }))
		return err
	}
	direction := func(i int) int { return l.value[i] / interval.ValueExport }
	s.opening = pick(func(i int) int { return interval.ValueImportRegister + direction(i) })
	s.powerCuts = uint64(v[interval.ValuePowerCuts])
	for n := range int(v[interval.ValueIntervals]) {
		s.amounts = append(s.amounts,
			pick(func(i int) int { return interval.ValueImports + direction(i)*interval.MaxIntervals + n }))
	}
	return err
}

// place sets the times of an interval meter's sample. The module cannot compare them with the capture time.
func (s *sample) place(v []int64, captured int64, code uint32) {
	const second = int64(time.Second)
	s.from, s.until, s.guessed = captured-longestSample, captured, true
	if len(v) != interval.ValueCount || v[interval.ValueIntervals] < 1 ||
		v[interval.ValueIntervals] > interval.MaxIntervals || code == interval.ClockInvalid {
		if s.why == "" { // the approved module never returns this
			s.why = "its result is malformed"
		}
		return
	}
	start, end := v[interval.ValueStart], v[interval.ValueEnd]
	seconds := (end - start) / v[interval.ValueIntervals]
	if last := end - seconds; last > (captured-1)/second {
		if s.why == "" {
			s.why = "it has intervals that start after it was signed"
		}
		return
	}
	s.from, s.until, s.length, s.guessed = start*second, min(end*second, captured), seconds*second, false
}
