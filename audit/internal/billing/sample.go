package billing

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

const (
	nanosPerSecond = int64(time.Second)
	// longestSampleNano is the longest time that one sample of an interval meter can cover.
	longestSampleNano = int64(interval.MaxIntervals * time.Hour)
	// slackDivisor allows for the drift of a sample clock: a window may miss the next by a thousandth of its length.
	slackDivisor = 1000
)

// A sample is a measurement, reduced to what a bill needs. A window or a delivery is a sample with one interval.
type sample struct {
	status
	counter      uint64
	isFirst      bool   // it is the meter's very first
	from, until  int64  // the last interval ends early if it was signed unfinished
	intervalNano int64  // the full length of each interval
	slackNano    int64  // by how much the next sample may begin early or late
	amounts      []pair // of each interval; empty if the sample is unbillable
	uncertainty  pair   // of all intervals together
	parametersID uint32 // the first 32 bits of the digest of the registration that set the meter's parameters

	// The remaining fields are for interval meters.
	hasRegisters  bool
	startReadings pair
	// readingsAssumed reports that startReadings are zero, or were carried over a gap in time. A program that signs a
	// table without registers makes up such readings, so they prove nothing about the time before the sample.
	readingsAssumed bool
	powerCutBits    uint64 // bit i is set if interval i had a power cut
}

// hasPowerCut reports whether the meter lost power in interval i.
func (s *sample) hasPowerCut(i int) bool { return s.powerCutBits&(1<<i) != 0 }

// read fills s from m, whose result code is called codeName. It reuses s.amounts. assessment may be nil.
func (l *Layout) read(m *receipt.Measurement, codeName string, assessment *receipt.Assessment, s *sample) error {
	*s = sample{
		counter:      m.Sample.Counter,
		isFirst:      m.Sample.Previous.IsZero(),
		amounts:      s.amounts[:0],
		parametersID: binary.BigEndian.Uint32(m.Claim.Registration[:]),
		hasRegisters: l.intervals,
	}
	s.assessment = assessment
	switch {
	case m.Result.Code != interval.Valid: // that code is the same for all modules
		s.reject("refused: " + codeName)
	case l.schema.WhyInvalid(m.Result) != "":
		s.reject("its result is malformed")
	case isLate(m):
		s.reject("recorded too late to count")
	case assessment != nil && assessment.Applies(receipt.OutcomeCanary):
		s.reject("a test signal")
	}

	if l.intervals {
		s.setTableTimes(m)
	} else {
		s.setWindowTimes(m)
	}
	if !s.isBillable() {
		return nil
	}

	var err error
	if l.intervals {
		err = l.readTable(m, s)
	} else {
		err = l.readWindow(m, s)
	}
	if err != nil {
		return err
	}
	s.uncertainty, err = l.pickUncertainties(m)
	return err
}

// isLate reports whether m reached the ledger after the lateness bound.
func isLate(m *receipt.Measurement) bool {
	return m.Message.GetDisposition() == recordv1.Disposition_DISPOSITION_LATE
}

// reject makes the sample unbillable. Of several reasons, the first is kept.
func (s *sample) reject(why string) {
	if s.isBillable() {
		s.whyUnbillable = why
	}
}

// setWindowTimes sets the times of a window or a delivery, which begins at its capture time.
func (s *sample) setWindowTimes(m *receipt.Measurement) {
	s.intervalNano = durationNano(m.Sample.SamplesPerChannel, m.Sample.SampleRateMillihertz)
	s.from = m.Sample.CapturedAtUnixNano
	s.until = s.from + s.intervalNano
	s.slackNano = s.intervalNano / slackDivisor
}

// durationNano returns how long a recording lasts.
func durationNano(samplesPerChannel uint32, rateMillihertz uint64) int64 {
	const nanosAtOneMillihertz = uint64(1000 * time.Second)
	return int64(uint64(samplesPerChannel) * nanosAtOneMillihertz / rateMillihertz)
}

// setTableTimes sets the times of an interval meter's sample from its result. It also compares them with the time of
// signing, which the module cannot see.
func (s *sample) setTableTimes(m *receipt.Measurement) {
	values := m.Result.Values
	signedAt := m.Sample.CapturedAtUnixNano
	if !isTable(values) || m.Result.Code == interval.ClockInvalid {
		// The approved module refuses such a sample, and that reason takes precedence.
		s.reject("its result is malformed")
		s.setUnknownTime(signedAt)
		return
	}

	startSeconds := values[interval.ValueStart]
	endSeconds := values[interval.ValueEnd]
	intervalSeconds := (endSeconds - startSeconds) / values[interval.ValueIntervals]
	lastStartSeconds := endSeconds - intervalSeconds
	secondBeforeSigning := (signedAt - 1) / nanosPerSecond // an interval must start strictly before signedAt
	if lastStartSeconds > secondBeforeSigning {
		s.reject("it has intervals that start after it was signed")
		s.setUnknownTime(signedAt)
		return
	}
	s.from = startSeconds * nanosPerSecond
	s.until = min(endSeconds*nanosPerSecond, signedAt)
	s.intervalNano = intervalSeconds * nanosPerSecond
}

// isTable reports whether values has the form of an interval meter's result.
func isTable(values []int64) bool {
	if len(values) != interval.ValueCount {
		return false
	}
	count := values[interval.ValueIntervals]
	return count >= 1 && count <= interval.MaxIntervals
}

// setUnknownTime gives s the times of the longest sample that could end at signedAt.
func (s *sample) setUnknownTime(signedAt int64) {
	s.from = signedAt - longestSampleNano
	s.until = signedAt
	s.timeUnknown = true
}

// readWindow sets the amounts of a window or a delivery.
func (l *Layout) readWindow(m *receipt.Measurement, s *sample) error {
	amounts, err := l.pick(m, l.valueAt)
	if err != nil {
		return err
	}
	s.amounts = append(s.amounts, amounts)
	return nil
}

// readTable sets the readings, the power cuts and the amounts of an interval meter's sample.
func (l *Layout) readTable(m *receipt.Measurement, s *sample) error {
	// The layout points to the sample's total import or export. Each direction also has a register, and a list with
	// an amount for each interval.
	var registerAt, listAt positions
	for column := range l.fields {
		if l.valueAt[column] < interval.ValueExport {
			registerAt[column] = interval.ValueImportRegister
			listAt[column] = interval.ValueImports
		} else {
			registerAt[column] = interval.ValueExportRegister
			listAt[column] = interval.ValueExports
		}
	}

	readings, err := l.pick(m, registerAt)
	if err != nil {
		return err
	}
	s.startReadings = readings
	s.powerCutBits = uint64(m.Result.Values[interval.ValuePowerCuts])
	for i := range int(m.Result.Values[interval.ValueIntervals]) {
		amounts, err := l.pick(m, positions{listAt[0] + i, listAt[1] + i})
		if err != nil {
			return err
		}
		s.amounts = append(s.amounts, amounts)
	}
	return nil
}

// pick returns the values of m at indices, converted to the bill's scales. A value that is not stated is zero.
func (l *Layout) pick(m *receipt.Measurement, indices positions) (pair, error) {
	var picked pair
	for column := range l.fields {
		index := indices[column]
		if index == notStated {
			continue
		}
		if index >= len(m.Result.Values) {
			return pair{}, fmt.Errorf("the result of counter %d has no %s", m.Sample.Counter, l.fields[column].Name)
		}
		value := m.Result.Values[index]
		factor := l.factor[column]
		converted := value * factor
		overflowed := factor != 1 && converted/factor != value // the usual factor needs no slow division
		if overflowed {
			return pair{}, errTooLarge
		}
		picked[column] = converted
	}
	return picked, nil
}

// pickUncertainties returns the uncertainties of m in the bill's scales. One in a finer scale is rounded up.
func (l *Layout) pickUncertainties(m *receipt.Measurement) (pair, error) {
	picked, err := l.pick(m, l.uncertaintyAt)
	if err != nil {
		return pair{}, err
	}
	for column, power := range l.uncertaintyPower {
		u := &picked[column]
		for ; power > 0; power-- {
			if *u > math.MaxInt64/10 {
				return pair{}, errTooLarge
			}
			*u *= 10
		}
		for ; power < 0 && *u > 0; power++ {
			*u = (*u-1)/10 + 1
		}
	}
	return picked, nil
}
