// Package energy is the legally relevant software of an electricity meter for one to three phases: the module in C
// (c/energy.c, compiled to energy.wasm) and its twin in Go. Both give the same bytes for every input.
//
// A window is a recording of the voltages and currents over at least a second. Its active energy is the sum of voltage
// times current over every sample, import and export separately. Energies of consecutive windows without
// a gap add up to a register (package audit/measurements); the module keeps nothing from one window to the next.
//
// Sources: Directive 2014/32/EU, Annex V (electricity meters), for the power factors, voltages and frequencies, for
// starting current and no load; docs/energy.md has the errors that were measured.
//
// Invariants:
//   - Integers only, no overflow for any input: the result is the same everywhere.
//   - A window is either refused as a whole, with a specific code, or counted in full.
//   - Every output has all values; after a refusal, the values that were not determined are 0.
//   - Malformed input yields the code MALFORMED_INPUT, never a panic.
//
// Known holes: the signals do not show a sensor with a wrong scale, a current that goes around the meter, or whole
// cycles that were lost. Lost cycles do show in the capture times, because the next window begins too late.
// Frequencies above half the sample rate are aliased: the approval must require a filter before the converter.
package energy

import (
	"encoding/binary"
	"math/bits"

	"github.com/lacre-metrology/lacre/algorithms/internal/twin"
)

// maxDataBytes is the module's room for samples.
const maxDataBytes = 512 * 1024

// signal is one channel's samples.
type signal []byte // 16-bit little endian

func (s signal) at(i int64) int64 { return int64(int16(binary.LittleEndian.Uint16(s[2*i:]))) }

// measurement is the state of one call.
type measurement struct {
	n         int64 // samples in each channel
	rate      int64 // sample rate in mHz
	parameter [ParameterCount]int64
	channels  []signal // the voltage and the current of each phase
	value     [ValueCount]int64
}

// Measure implements the module's measure(): it maps exact input bytes (package abi) to result bytes. It does not
// retain or modify input.
func Measure(input []byte) []byte {
	m := new(measurement)
	code := MalformedInput
	if m.parse(input) {
		if code = m.survey(); code == Valid {
			m.energy()
		}
	}
	return twin.Output(code, m.value[:])
}

// parse reads and checks the header and the parameters.
func (m *measurement) parse(input []byte) bool {
	in, ok := twin.Parse(input, m.parameter[:], maxDataBytes)
	if !ok || in.Channels != 2 && in.Channels != 4 && in.Channels != 6 {
		return false
	}
	m.n, m.rate = in.Samples, in.RateMillihertz
	for c := range in.Channels {
		m.channels = append(m.channels, in.Channel(c))
	}
	p := &m.parameter
	within := func(x, low, high int64) bool { return x >= low && x <= high }
	return within(m.rate, 2_000_000, 100_000_000) && m.n*1000 >= m.rate &&
		within(p[ParameterVoltageFullScale], 50_000, 1_000_000) &&
		within(p[ParameterCurrentFullScale], 1000, 1_000_000) &&
		within(p[ParameterPowerUncertainty], 0, 20_000) &&
		within(p[ParameterCurrentDelay], -50_000, 50_000) &&
		within(p[ParameterCurrentDelayUncertainty], 0, 50_000) &&
		within(p[ParameterNominalVoltage], p[ParameterVoltageFullScale]/10, p[ParameterVoltageFullScale]*7/10) &&
		within(p[ParameterNominalFrequency], 40_000, 70_000) &&
		within(p[ParameterStartingCurrent], 1, p[ParameterCurrentFullScale]/100)
}

// survey refuses a window if a phase's samples are unusable, and determines the voltages, currents and frequency.
func (m *measurement) survey() uint32 {
	p, v := &m.parameter, &m.value
	v[ValueVoltage] = p[ParameterVoltageFullScale]
	for phase := 0; phase < len(m.channels); phase += 2 {
		voltage, current := m.channels[phase], m.channels[phase+1]
		volts := m.effective(voltage, p[ParameterVoltageFullScale])
		amperes := m.effective(current, p[ParameterCurrentFullScale])
		v[ValueVoltage], v[ValueCurrent] = min(v[ValueVoltage], volts), max(v[ValueCurrent], amperes)
		for _, s := range m.channels[phase : phase+2] {
			if code := m.limited(s); code != Valid {
				return code
			}
		}
		switch {
		case volts >= p[ParameterNominalVoltage]/2:
			if code := m.cycles(voltage); code != Valid {
				return code
			}
		case amperes >= p[ParameterStartingCurrent]:
			return NoVoltage
		}
	}
	return Valid
}

// limited detects clipping: samples at the ends of the converter's range, or flat peaks, where more than a tenth of
// the samples are within a few counts of the highest or lowest one. No mains waveform has such peaks.
func (m *measurement) limited(s signal) uint32 {
	const flat = 16 // tolerance in counts; larger than the noise
	highest, lowest := s.at(0), s.at(0)
	var atHighest, atLowest int64
	for i := range m.n {
		x := s.at(i)
		if x > highest+flat {
			highest, atHighest = x, 0
		}
		if x < lowest-flat {
			lowest, atLowest = x, 0
		}
		if x >= highest-flat {
			atHighest++
		}
		if x <= lowest+flat {
			atLowest++
		}
		if x == 32767 || x == -32768 {
			return Saturation
		}
	}
	if highest-lowest > 8192 && max(atHighest, atLowest) > m.n/10 {
		return Clipping
	}
	return Valid
}

// covariance returns the sum of (a - mean a) * (b - mean b) over n samples, from the sums of a*b, a and b.
// Subtracting the means keeps constant sensor offsets from adding energy.
func covariance(products, a, b, n int64) int64 { return products - a*256/n*b/256 }

// effective returns the root mean square, in thousandths of the unit of the full scale.
func (m *measurement) effective(s signal, fullScale int64) int64 {
	var sum, squares int64
	for i := range m.n {
		x := s.at(i)
		sum, squares = sum+x, squares+x*x
	}
	return root(covariance(squares, sum, sum, m.n)*4096/m.n) * fullScale / (64 * 32768)
}

// root returns the largest integer whose square is at most x, using Newton's method from above.
func root(x int64) int64 {
	if x <= 0 {
		return 0
	}
	r := int64(1) << ((bits.Len64(uint64(x)) + 1) / 2)
	for {
		next := (r + x/r) / 2
		if next >= r {
			return r
		}
		r = next
	}
}

// cycles finds the rising zero crossings of the voltage. A crossing counts only after the voltage has been negative
// by more than a quarter of its nominal value. The mains frequency changes slowly, so a wrong frequency indicates a
// wrong sample rate, and cycles of different lengths indicate lost samples. A voltage stays near zero for less than a
// quarter of a cycle.
func (m *measurement) cycles(voltage signal) uint32 {
	p := &m.parameter
	nominal, quarter := p[ParameterNominalFrequency], p[ParameterNominalVoltage]*8192/p[ParameterVoltageFullScale]
	cycle := m.rate / nominal
	var rises []int64
	negative, beyond := false, int64(-1) // beyond is the index of the last sample that was not near zero
	for i := range m.n {
		x := voltage.at(i)
		if magnitude(x) >= quarter {
			beyond = i
		}
		if i-beyond > cycle/4 {
			return NoVoltage
		}
		if x <= -quarter {
			negative = true
		} else if negative && x >= 0 {
			negative = false
			rises = append(rises, i)
		}
	}
	if whole := int64(len(rises) - 1); whole > 0 {
		m.value[ValueFrequency] = whole * m.rate / (rises[whole] - rises[0])
	}
	shortest := m.n
	longest := int64(0)
	last := int64(0)
	for i, rise := range append(rises, m.n) { // the partial cycles at the window's ends cannot be longer than full ones
		longest = max(longest, rise-last)
		if i > 0 && i < len(rises) {
			shortest = min(shortest, rise-last)
		}
		last = rise
	}
	switch {
	case longest-shortest > cycle/16+2:
		return SamplesMissing
	case magnitude(m.value[ValueFrequency]-nominal) > nominal/40:
		return FrequencyRange
	default:
		return Valid
	}
}

// late returns the change in a sum of voltage times current when the current's samples are delayed. During the delay,
// the voltage changes by the delay times its slope. The slopes argument is the sum of (next - previous voltage) *
// current.
func (m *measurement) late(slopes, nanoseconds int64) int64 {
	const perSample = 4096 // fractions of a sample; a delay of 10^12 / 4096 ns at 1 mHz is one such fraction
	return slopes * (nanoseconds * m.rate / (1_000_000_000_000 / perSample)) / (2 * perSample)
}

// milliwatts turns a sum of voltage times current from counts into mW.
func (m *measurement) milliwatts(products int64) int64 {
	fullScale := m.parameter[ParameterVoltageFullScale] * m.parameter[ParameterCurrentFullScale] / 1000
	high, low := bits.Mul64(uint64(magnitude(products)), uint64(fullScale))
	milliwatts := int64(high<<34 | low>>30)
	if products < 0 {
		return -milliwatts
	}
	return milliwatts
}

func magnitude(x int64) int64 { return max(x, -x) }

// energy sums the window second by second. A second counts as import if the load consumes energy and as export if it
// supplies energy. It is ignored if its power is less than half the power at the starting current.
func (m *measurement) energy() {
	p, v := &m.parameter, &m.value
	phases, seconds := int64(len(m.channels)/2), m.n*1000/m.rate
	starting := phases * p[ParameterNominalVoltage] * p[ParameterStartingCurrent] / 2000 // mW
	var total int64
	var energy, uncertainty [2]int64 // indexed by import and export, in mW times samples
	for second := range seconds {
		begin, end := m.n*second/seconds, m.n*(second+1)/seconds
		power, doubt := m.power(begin, end)
		total += power
		direction := 0
		if power < 0 {
			direction, power = 1, -power
		}
		least := starting * (end - begin)
		uncertainty[direction] += power/1000*p[ParameterPowerUncertainty]/1000 + doubt + least/25
		if power >= least {
			energy[direction] += power
		} else {
			uncertainty[direction] += power
		}
	}
	v[ValuePower] = total / m.n
	for i, at := range []int{ValueImport, ValueExport} {
		v[at] = m.microwatthours(energy[i])
		v[at+1] = m.microwatthours(uncertainty[i]) + 1
	}
}

// power returns the total power of the phases over a range of samples, and its uncertainty due to the current's
// delay. Both are in mW times samples.
func (m *measurement) power(begin, end int64) (power, doubt int64) {
	for phase := 0; phase < len(m.channels); phase += 2 {
		voltage, current := m.channels[phase], m.channels[phase+1]
		var products, slopes, voltages, currents int64
		for i := begin; i < end; i++ {
			u, c := voltage.at(i), current.at(i)
			products += u * c
			voltages += u
			currents += c
			if i > 0 && i < m.n-1 {
				slopes += (voltage.at(i+1) - voltage.at(i-1)) * c
			}
		}
		products = covariance(products, voltages, currents, end-begin)
		power += m.milliwatts(products - m.late(slopes, m.parameter[ParameterCurrentDelay]))
		doubt += m.milliwatts(magnitude(m.late(slopes, m.parameter[ParameterCurrentDelayUncertainty])))
	}
	return power, doubt
}

// microwatthours converts a sum of mW over samples into energy. Each sample represents 1000/rate seconds.
func (m *measurement) microwatthours(sum int64) int64 { return sum * 2500 / (m.rate * 9) }
