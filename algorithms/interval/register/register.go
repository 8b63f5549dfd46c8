// Package register adds the interval meter to the instrument registry, with its simulator and type test.
package register

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	_ "github.com/lacre-metrology/lacre/algorithms/internal/interval/describe" // adds the entry that init completes
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/algorithms/interval/internal/campaign"
	"github.com/lacre-metrology/lacre/algorithms/interval/sim"
)

func init() {
	i := instrument.Named(interval.Name)
	m := i.Current()
	m.Twin = interval.Measure
	m.Explain = explain
	m.Warning = warning
	m.Presets = []string{"calibration_expanded_uncertainty", "maximum_power"}
	m.Ranges, m.Rates = interval.Ranges, instrument.Range{Least: interval.RateMillihertz, Most: interval.RateMillihertz}
	i.Channels, i.SampleRateMillihertz = interval.Channels, interval.RateMillihertz
	i.Model, i.Site = "simulated interval meter", "simulated household"
	i.Simulator = instrument.Simulator{
		Varied: schema.Field{Name: "mean power", Unit: "W"},
		Usual:  []float64{150, 400, 900, 2500}, Least: 0, Most: 40_000,
		Faults: campaign.Faults(), Record: record,
	}
	i.TypeTest = instrument.TypeTest{Run: campaign.Run, Repeat: campaign.Repeat}
}

func explain(input []byte) *instrument.Explanation {
	result, _ := abi.DecodeOutput(interval.Measure(input)) // the twin's output always decodes
	return interval.Explain(input, result)
}

// warning returns a warning for parameters that are in range but impractical.
func warning(p []int64) string {
	if !interval.InRange(p) {
		return ""
	}
	length, power := p[interval.ParameterLength], p[interval.ParameterMaximumPower]
	if 60%length != 0 {
		return fmt.Sprintf("an hour is not a whole number of intervals of %d minutes, so intervals will straddle the "+
			"boundaries of billing periods", length)
	}
	if counts := float64(power) * float64(length) / 60_000 * float64(p[interval.ParameterConstant]); counts >= 1<<32 {
		return fmt.Sprintf("at maximum_power an interval has %.0f counts, but a sample holds at most 4294967295: use a "+
			"smaller meter_constant or shorter intervals", counts)
	}
	return ""
}

// record simulates a sample of 24 intervals.
func record(c instrument.Conditions, rng *rand.Rand) (instrument.Recording, error) {
	p := c.Parameters
	if !interval.InRange(p) || c.Channels != interval.Channels {
		return instrument.Recording{}, fmt.Errorf("%d channels and the parameters %v: an interval meter has %d "+
			"channels, and %d parameters within the module's ranges", c.Channels, p, interval.Channels,
			interval.ParameterCount)
	}
	if !(c.Varied >= 0) {
		return instrument.Recording{}, fmt.Errorf("the mean power is %g W; want 0 or more", c.Varied)
	}
	end := c.Until
	if end.IsZero() {
		end = time.Unix(1_767_225_600+rng.Int64N(365*86_400), 0) // in 2026
	}
	span := time.Duration(interval.MaxIntervals*p[interval.ParameterLength]) * time.Minute
	m := sim.New(p, time.Unix(end.Unix()-int64(c.Following+1)*int64(span/time.Second), 0), rng)
	if previous, code := interval.SampleOf(c.Previous); code == interval.Valid {
		m = sim.After(p, &previous)
	}
	s := m.Sample(interval.MaxIntervals, c.Varied, rng)
	if c.Fault != "" && c.Severity > 0 {
		if _, err := campaign.Inject(&s, c.Fault, rng); err != nil {
			return instrument.Recording{}, err
		}
	}
	truth, count := m.TrueWh[interval.Import], 1000/float64(p[interval.ParameterConstant])
	return instrument.Recording{Samples: s.Channels(), Truth: truth, PermissibleError: 0.02*truth + count}, nil // class B
}
