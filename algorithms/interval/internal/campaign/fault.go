package campaign

import (
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/lacre-metrology/lacre/algorithms/interval"
)

var faults = []struct {
	name   string
	code   uint32
	inject func(s *interval.Sample, c *interval.Counts)
}{
	{"clock-invalid", interval.ClockInvalid,
		func(_ *interval.Sample, c *interval.Counts) { c.Status |= interval.ClockWasInvalid }},
	{"not-aligned", interval.NotAligned, func(s *interval.Sample, _ *interval.Counts) { s.StartMinute-- }},
	{"chip-fault", interval.ChipFault, func(_ *interval.Sample, c *interval.Counts) {
		c.Status |= interval.ChipHadFault
	}},
	{"unknown-status", interval.UnknownStatus, func(_ *interval.Sample, c *interval.Counts) { c.Status |= 1 << 9 }},
	{"spike", interval.PowerRange,
		func(_ *interval.Sample, c *interval.Counts) { c.Energy[interval.Import] = math.MaxUint32 }},
	{"register-garbled", interval.RegisterRange,
		func(s *interval.Sample, _ *interval.Counts) { s.Registers[interval.Export] |= 1 << 63 }},
	{"too-many-intervals", interval.IntervalCount, func(s *interval.Sample, _ *interval.Counts) {
		s.Intervals = append(s.Intervals, make([]interval.Counts, interval.MaxIntervals+1-len(s.Intervals))...)
	}},
}

// Faults returns the names of the faults that Inject knows.
func Faults() []string {
	names := make([]string, len(faults))
	for i, f := range faults {
		names[i] = f.name
	}
	return names
}

// Inject adds a fault to a sample, and returns the code with which the module refuses it under typical parameters.
func Inject(s *interval.Sample, fault string, rng *rand.Rand) (uint32, error) {
	for _, f := range faults {
		if f.name == fault {
			f.inject(s, &s.Intervals[rng.IntN(len(s.Intervals))])
			return f.code, nil
		}
	}
	return 0, fmt.Errorf("%q is not a fault of an interval meter", fault)
}
