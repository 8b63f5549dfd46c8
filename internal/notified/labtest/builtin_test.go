package labtest

import (
	"flag"
	"fmt"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	_ "github.com/lacre-metrology/lacre/algorithms/all" // adds the simulators
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/fit"
)

var simulated = flag.Uint64("simulated", 5, "number of recordings for each built-in module")

// The rules against nonsense must cost no good measurement its value. A suitable schema pairs each uncertainty with its
// value in one unit and scale, so no conversion is involved either.
func TestBuiltInModulesGiveNoInvalidResult(t *testing.T) {
	testtier.Integration(t)
	for _, of := range instrument.All() {
		for _, module := range of.Modules {
			schema := approval.SchemaOf(module.Definition)
			name := module.Name + " " + module.Version
			if fault := SchemaFault(&schema); fault != "" {
				t.Errorf("%s: %s", name, fault)
			}

			results, err := fit.Run(t.Context(), module.Bytes(), &schema, module.FuelLimit, simulate(t, of, &module))
			check(t, err)
			measured := 0
			for _, result := range results {
				if result.Code != "VALID" {
					continue
				}
				measured++
				var numbers []int64
				for _, v := range result.Values {
					numbers = append(numbers, v.Number)
				}
				if why := WhyInvalid(&schema, numbers); why != "" {
					t.Errorf("%s, recording %s: %s", name, result.Name, why)
				}
			}
			if measured == 0 {
				t.Errorf("%s measured nothing", name)
			}
			t.Logf("%s: %d measured", name, measured)
		}
	}
}

// simulate returns faultless recordings from all over the instrument's range.
func simulate(t *testing.T, of *instrument.Instrument, module *instrument.Module) []fit.Vector {
	var vectors []fit.Vector
	for n := range *simulated {
		random := instrument.NewRand(1, n)
		s := of.Simulator
		recording, err := s.Record(instrument.Conditions{Parameters: module.Typical, Channels: of.Channels,
			SampleRateMillihertz: of.SampleRateMillihertz, Varied: s.Least + random.Float64()*(s.Most-s.Least)}, random)
		check(t, err)
		vectors = append(vectors, fit.Vector{Name: fmt.Sprint(n), Input: abi.Input{
			SampleRateMillihertz: of.SampleRateMillihertz, Parameters: module.Typical, Samples: recording.Samples}})
	}
	return vectors
}
