// Package scale is a truck scale for the tests of the commands. It shows that an instrument needs only its own folder
// and one import line. `make verify-module-digest` checks that c/scale.c reproduces the module.
package scale

import (
	"bytes"
	"context"
	_ "embed"
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
)

//go:embed scale.wasm
var wasm []byte

const moving = 2 // result code of the refusal for a moving vehicle

var typical = []int64{900, 20_000} // grams per count, and a mass in grams

func init() {
	field, refusal := schema.NewField, schema.NewRefusal
	instrument.Register(instrument.Instrument{
		Name: "scale", Title: "truck scale with load cells",
		Modules: []instrument.Module{{
			Definition: schema.Definition{Name: "scale", Version: "1.0.0",
				Parameters: []schema.Field{field("grams_per_count", "g", 0, "of all cells together"),
					field("uncertainty", "g", 0, "expanded, k = 2")},
				Values: []schema.Field{field("mass", "kg", 0, ""), field("mass_expanded_uncertainty", "kg", 0, "k = 2")},
				Refusals: []schema.Refusal{refusal(1, "MALFORMED_INPUT", ""), refusal(moving, "MOVING", "not at rest"),
					refusal(3, "OVERLOAD", "a cell at the end of its range")}},
			Bytes: func() []byte { return bytes.Clone(wasm) }, FuelLimit: 10_000_000,
			Typical: typical, PerMeter: []string{"grams_per_count"},
		}},
		Channels: 2, SampleRateMillihertz: 100_000, Model: "simulated scale", Site: "simulated gate",
		Scale: func(parameters []int64, _ int) float64 { return 1000 / float64(parameters[0]) }, // counts per kilogram
		Simulator: instrument.Simulator{Varied: schema.Field{Name: "mass", Unit: "kg"}, Usual: []float64{3500, 12_000},
			Least: 1000, Most: 18_000, Faults: []string{"moving"}, Record: record},
		TypeTest: instrument.TypeTest{Run: test},
	})
}

// record simulates a vehicle that drives onto the scale and stops there.
func record(c instrument.Conditions, rng *rand.Rand) (instrument.Recording, error) {
	const samples, kg = 400, 1000.0
	r := instrument.Recording{Samples: make([][]int16, c.Channels), Truth: c.Varied, PermissibleError: 30}
	for cell := range r.Samples {
		load := c.Varied * kg / float64(c.Parameters[0]) / float64(c.Channels)
		for i := range samples {
			on := min(max(float64(i-samples/4)/samples*4, 0), 1)
			if c.Fault != "" {
				on += 0.05 * c.Severity * math.Sin(float64(i)/9)
			}
			r.Samples[cell] = append(r.Samples[cell], int16(on*load+2*rng.NormFloat64()))
		}
	}
	return r, nil
}

// test weighs each of the usual masses repeatedly.
func test(_ context.Context, o instrument.TestOptions, measure instrument.Measure) (*instrument.Findings, error) {
	f := &instrument.Findings{Seed: o.Seed, Note: "a test of the commands"}
	largest := 0.0
	for n := range o.Passes * 2 {
		c := instrument.Conditions{Parameters: typical, Channels: 2, Varied: []float64{3500, 12_000}[n%2]}
		r, err := record(c, instrument.NewRand(o.Seed, uint64(n)))
		if err != nil {
			return nil, err
		}
		input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: 100_000, Parameters: typical, Samples: r.Samples})
		if err != nil {
			return nil, err
		}
		answer, err := measure(input, true)
		if err != nil {
			return nil, err
		}
		out, err := abi.DecodeOutput(answer.Output)
		if err != nil || out.Code != abi.CodeValid {
			return nil, fmt.Errorf("code %d: %w", out.Code, err)
		}
		largest = max(largest, math.Abs(float64(out.Values[0])-r.Truth))
		f.Good++
	}
	f.Criteria = []instrument.Criterion{{Name: "every mass within 30 kg", Held: largest <= 30,
		Found: fmt.Sprintf("at most %g kg", largest)}}
	f.Report = map[string]any{"config": map[string]any{"seed": o.Seed,
		"grids": []map[string]int{{"passes_per_cell": o.Passes}}}, "grids": []float64{largest}}
	return f, nil
}
