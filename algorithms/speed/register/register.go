// Package register adds the speed meter to the instrument registry, with its simulator and type test.
package register

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/campaign"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/internal/driver"
	_ "github.com/lacre-metrology/lacre/algorithms/internal/speed/describe" // adds the entry that init completes
	"github.com/lacre-metrology/lacre/algorithms/sim"
	"github.com/lacre-metrology/lacre/algorithms/speed"
)

func init() {
	i := instrument.Named(speed.Name)
	i.Current().Twin = speed.Measure300
	instrument.ModuleNamed(speed.Name + " " + speed.ModuleVersion).Twin = speed.Measure
	for at := range i.Modules { // all versions accept the same recordings
		m := &i.Modules[at]
		m.PerMeter = []string{m.Parameters[speed.ParameterSpacingMicrometres].Name}
		m.Presets = []string{"channel_spacing_expanded_uncertainty", "effective_loop_length", "threshold_rise",
			"threshold_fall", "min_signal_to_noise", "min_speed", "max_speed"}
		m.Ranges, m.Rates = ranges, instrument.Range{Least: 50_000, Most: 100_000_000}
		m.Recordings = instrument.Sizes{Channels: instrument.Range{Least: 2, Most: 16}, LeastSamples: 64,
			MostSamples: 256 << 10}
	}
	i.Current().Presets = append(i.Current().Presets, "channel_delay_expanded_uncertainty",
		"sample_rate_expanded_uncertainty")
	delay := i.Current().Parameters[speed.ParameterChannelDelay]
	i.Assumptions = []instrument.Assumption{{Parameter: delay.Name, Unit: delay.Unit,
		Condition: "the detector reads all loops at the same instant"}}
	i.Current().TimingWarning = timingWarning
	i.Channels, i.SampleRateMillihertz = 2, 1_000_000
	i.Model, i.Site = "simulated double loop", "simulated road"
	i.Simulator = instrument.Simulator{
		Varied: schema.Field{Name: "speed", Unit: "km/h"},
		Usual:  []float64{30, 50, 80, 110, 140}, Least: 20, Most: 150,
		Faults: driver.Names(sim.Faults), Record: record,
	}
	i.TypeTest = instrument.TypeTest{Run: run, Repeat: repeat}
}

func ranges(p []int64) []instrument.Range {
	all := []instrument.Range{
		speed.ParameterSpacingMicrometres:            {Least: 100_000, Most: 20_000_000},
		speed.ParameterSpacingUncertaintyMicrometres: {Most: p[speed.ParameterSpacingMicrometres] / 10},
		speed.ParameterLoopLengthMicrometres:         {Least: 100_000, Most: 20_000_000},
		speed.ParameterRisePermille:                  {Least: 100, Most: 900},
		speed.ParameterFallPermille:                  {Least: 100, Most: p[speed.ParameterRisePermille]},
		speed.ParameterMinSignalToNoise:              {Least: 1000, Most: 1_000_000},
		speed.ParameterMinSpeed:                      {Least: 100, Most: 200_000},
		speed.ParameterMaxSpeed:                      {Least: p[speed.ParameterMinSpeed], Most: 200_000},
		speed.ParameterChannelDelay:                  {Least: -20_000, Most: 20_000},
		speed.ParameterChannelDelayUncertainty:       {Most: 20_000},
		speed.ParameterSampleRateUncertainty:         {Most: 20_000},
	}
	return all[:min(len(p), len(all))]
}

// timingWarning questions a delay with which a detector would not finish one scan of its loops before the next.
func timingWarning(p []int64, channels int, sampleRateMillihertz uint64) string {
	spanMicroseconds := math.Abs(float64(p[speed.ParameterChannelDelay])) * float64(channels-1)
	periodMicroseconds := 1e9 / float64(sampleRateMillihertz)
	if spanMicroseconds < periodMicroseconds {
		return ""
	}
	return fmt.Sprintf("with this channel_delay, %.0f us pass between the first and the last of %d channels, but a "+
		"sample period is only %.0f us: are the delay's unit and the sample rate right?",
		spanMicroseconds, channels, periodMicroseconds)
}

// record simulates the pass of a vehicle at the given speed.
func record(c instrument.Conditions, rng *rand.Rand) (instrument.Recording, error) {
	if len(c.Parameters) != speed.ParameterCount && len(c.Parameters) != speed.ParameterCount300 {
		return instrument.Recording{}, fmt.Errorf("%d parameters, a speed meter has %d or %d", len(c.Parameters),
			speed.ParameterCount, speed.ParameterCount300)
	}
	fault := sim.NoFault
	if c.Fault != "" {
		at := slices.Index(driver.Names(sim.Faults), c.Fault)
		if at < 0 {
			return instrument.Recording{}, fmt.Errorf("%q is not a fault of a speed meter", c.Fault)
		}
		fault = sim.Faults[at]
	}
	pass := sim.Good(c.Varied, float64(c.SampleRateMillihertz)/1000,
		float64(c.Parameters[speed.ParameterSpacingMicrometres])/1e6, sim.Families, rng)
	pass.Channels = c.Channels
	pass.Fault = fault
	pass.Severity = c.Severity
	var flaws sim.Flaws
	if len(c.Parameters) == speed.ParameterCount300 {
		flaws.ChannelDelaySec = float64(c.Parameters[speed.ParameterChannelDelay]) / 1e6
	}
	r := flaws.Pass(pass, rng)
	return instrument.Recording{Samples: r.Samples, Truth: r.Truth.SpeedKmh,
		PermissibleError: campaign.MPE(r.Truth.SpeedKmh)}, nil
}
