// Package sim simulates an interval meter: a load that varies, solar panels, and a metering chip that counts their
// energy. The chip carries fractions of a count over to the next interval, as real chips do.
//
// The chip has exactly the error that the registered correction removes. The simulator therefore tests the arithmetic
// and the refusals, and says nothing about the accuracy of a chip.
package sim

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
)

// Meter is a simulated meter.
type Meter struct {
	// TrueWh is the energy that has flowed in each direction since New.
	TrueWh [2]float64

	parameters []int64
	next       interval.Sample
	fraction   [2]float64 // of a count
}

// New returns a meter whose first interval contains the given time. Its registers have arbitrary readings below
// 10 MWh. The parameters must be in range.
func New(parameters []int64, start time.Time, rng *rand.Rand) *Meter {
	m := &Meter{parameters: parameters}
	length := parameters[interval.ParameterLength]
	m.next.StartMinute = uint32(start.Unix() / 60 / length * length)
	for d := range m.next.Registers {
		m.next.Registers[d] = rng.Uint64N(10_000 * uint64(parameters[interval.ParameterConstant]))
	}
	return m
}

// After returns a meter that continues a sample.
func After(parameters []int64, previous *interval.Sample) *Meter {
	return &Meter{parameters: parameters, next: previous.Next(parameters[interval.ParameterLength])}
}

// Sample returns the meter's next n intervals. The load draws between half and one and a half times the given power.
// From 10:00 to 14:00 UTC, solar panels export up to that power.
func (m *Meter) Sample(n int, watts float64, rng *rand.Rand) interval.Sample {
	s, p := m.next, m.parameters
	length := p[interval.ParameterLength]
	countsPerWh := 1000 * float64(p[interval.ParameterConstant]) / float64(1_000_000+p[interval.ParameterCorrection])
	s.Intervals = make([]interval.Counts, n)
	for i := range s.Intervals {
		power := [2]float64{interval.Import: watts * (0.5 + rng.Float64())}
		if hour := (int64(s.StartMinute) + int64(i)*length) / 60 % 24; hour >= 10 && hour < 14 {
			power[interval.Export] = watts * rng.Float64()
		}
		for d, w := range power {
			// The conversions prevent fused operations, whose results differ between CPUs.
			wh := float64(w * float64(length) / 60)
			m.TrueWh[d] += wh
			counts, fraction := math.Modf(m.fraction[d] + float64(wh*countsPerWh))
			s.Intervals[i].Energy[d], m.fraction[d] = uint32(min(counts, math.MaxUint32)), fraction
		}
	}
	m.next = s.Next(length)
	return s
}
