// Package register adds the electricity meter to the instrument registry, with its simulator and type test.
package register

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/energy"
	"github.com/lacre-metrology/lacre/algorithms/energy/campaign"
	"github.com/lacre-metrology/lacre/algorithms/energy/sim"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/internal/driver"
	_ "github.com/lacre-metrology/lacre/algorithms/internal/energy/describe" // adds the entry that init completes
)

func init() {
	i := instrument.Named(energy.Name)
	m := i.Current()
	m.Twin = energy.Measure
	m.Presets = []string{"power_expanded_uncertainty", "current_delay_expanded_uncertainty", "nominal_voltage",
		"nominal_frequency", "starting_current"}
	m.Ranges, m.Rates = ranges, instrument.Range{Least: 2_000_000, Most: 100_000_000}
	m.Recordings = instrument.Sizes{Channels: instrument.Range{Least: 2, Most: 6}, Paired: true,
		LeastMilliseconds: 1000, MostSamples: 256 << 10}
	i.Channels, i.SampleRateMillihertz = 2, 4_000_000
	i.Model, i.Site = "simulated electricity meter", "simulated charging station"
	i.Simulator = instrument.Simulator{
		Varied: schema.Field{Name: "power", Unit: "W"},
		Usual:  []float64{230, 1380, 3680, 7360, 11_040}, Least: 60, Most: 18_000,
		Faults: driver.Names(sim.Faults), Record: record,
	}
	i.TypeTest = instrument.TypeTest{Run: run, Repeat: campaign.Repeat}
}

func ranges(p []int64) []instrument.Range {
	fullScale := p[energy.ParameterVoltageFullScale]
	return []instrument.Range{
		energy.ParameterVoltageFullScale:        {Least: 50_000, Most: 1_000_000},
		energy.ParameterCurrentFullScale:        {Least: 1000, Most: 1_000_000},
		energy.ParameterPowerUncertainty:        {Most: 20_000},
		energy.ParameterCurrentDelay:            {Least: -50_000, Most: 50_000},
		energy.ParameterCurrentDelayUncertainty: {Most: 50_000},
		energy.ParameterNominalVoltage:          {Least: fullScale / 10, Most: fullScale * 7 / 10},
		energy.ParameterNominalFrequency:        {Least: 40_000, Most: 70_000},
		energy.ParameterStartingCurrent:         {Least: 1, Most: p[energy.ParameterCurrentFullScale] / 100},
	}
}

// record simulates one second of a car charging at the given power.
func record(c instrument.Conditions, rng *rand.Rand) (instrument.Recording, error) {
	if len(c.Parameters) != energy.ParameterCount || c.Channels != 2 && c.Channels != 4 && c.Channels != 6 {
		return instrument.Recording{}, fmt.Errorf("%d parameters and %d channels: an electricity meter has %d "+
			"parameters, and 2 channels for each of 1 to 3 phases", len(c.Parameters), c.Channels, energy.ParameterCount)
	}
	load := sim.Config{Phases: c.Channels / 2, RateHz: float64(c.SampleRateMillihertz) / 1000, Seconds: 1, PowerFactor: 1,
		VoltageV:    float64(c.Parameters[energy.ParameterNominalVoltage]) / 1000 * (0.98 + 0.04*rng.Float64()),
		FrequencyHz: float64(c.Parameters[energy.ParameterNominalFrequency]) / 1000 * (0.998 + 0.004*rng.Float64()),
		Waveform:    sim.Charger, Sensor: campaign.Good(c.Parameters, rng), Severity: c.Severity}
	load.CurrentA = c.Varied / float64(load.Phases) / load.VoltageV
	if c.Fault != "" {
		at := slices.Index(driver.Names(sim.Faults), c.Fault)
		if at < 0 {
			return instrument.Recording{}, fmt.Errorf("%q is not a fault of an electricity meter", c.Fault)
		}
		load.Fault = sim.Faults[at]
	}
	r := sim.Window(load, rng)
	return instrument.Recording{Samples: r.Samples, Truth: r.ImportWh,
		PermissibleError: r.ImportWh * float64(energy.PermissibleErrorPPM(energy.ClassB, false)) / 1e6}, nil
}
