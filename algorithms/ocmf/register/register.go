// Package register adds charging records to the instrument registry, with their simulator and type test.
package register

import (
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	_ "github.com/lacre-metrology/lacre/algorithms/internal/ocmf/describe" // adds the entry that init completes
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/campaign"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/internal/sim2"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
)

func init() {
	i := instrument.Named(ocmf.Name)
	current, first := &i.Modules[0], &i.Modules[1]
	current.Twin, current.Typical = ocmf2.Measure, sim.KeyOn(curve.P256, sim.Station).Parameters()
	first.Twin, first.Typical = ocmf.Measure, sim.Parameters(sim.Key(sim.Station))
	current.Explain, first.Explain = explain, ocmf.Explain
	first.TypeTest = &instrument.TypeTest{Run: campaign.Run, Repeat: campaign.Repeat}
	for _, f := range first.Parameters { // for a P-256 key, version 2 has the same parameters, followed by zeros
		first.PerMeter = append(first.PerMeter, f.Name)
	}
	for _, f := range current.Parameters[len(first.Parameters):] {
		current.Presets = append(current.Presets, f.Name)
	}
	current.PerMeter, current.Warning = first.PerMeter, warning
	i.Channels, i.SampleRateMillihertz = 2, ocmf.SampleRateMillihertz
	i.Model, i.Site = "simulated charging station", "simulated charging station"
	i.Simulator = instrument.Simulator{
		Varied: schema.Field{Name: "energy", Unit: "Wh"},
		Usual:  []float64{7400, 22_000, 61_000}, Least: 0, Most: 200_000,
		Faults: sim2.Faults(), Record: record,
	}
	i.TypeTest = campaign.Version2()
}

func explain(input []byte) *instrument.Explanation {
	result, _ := abi.DecodeOutput(ocmf2.Measure(input)) // the twin's output always decodes
	return ocmf2.Explain(input, result)
}

// warning returns a warning for a key that is invalid or on a weak curve.
func warning(parameters []int64) string {
	key, err := curve.FromParameters(parameters)
	if err != nil {
		return err.Error() + "; the module refuses every record with it"
	}
	return key.Curve.Warning()
}

// record simulates a session for the version and the curve that the parameters select.
func record(c instrument.Conditions, rng *rand.Rand) (instrument.Recording, error) {
	var key *curve.Simulated
	public, err := curve.FromParameters(c.Parameters)
	if err == nil {
		key = sim.KeyOn(public.Curve, sim.Station)
	}
	if key == nil || !key.Equal(public) || c.Channels != 2 {
		return instrument.Recording{}, fmt.Errorf("the meter has the key of a real station, which alone can sign its " +
			"records: import them with \"lacre ocmf import\"")
	}
	if c.Severity == 0 {
		c.Fault = ""
	}
	wh := int64(math.Round(c.Varied))
	var text string
	if len(c.Parameters) == ocmf.ParameterCount {
		text, _, err = sim.Recording(wh, c.Fault, rng)
	} else {
		text, _, err = sim2.Recording(key, sim2.Options{WattHours: wh, Fault: c.Fault}, rng)
	}
	if err != nil {
		return instrument.Recording{}, err
	}
	samples, err := ocmf.Samples(text)
	return instrument.Recording{Samples: samples, Truth: float64(wh), PermissibleError: 0.0005}, err
}
