package standing

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/testbed/stranger"
)

// This file runs the model on instruments that are not built in, with generated schemas.

// generated is the name of those instruments. In the name that a test passes to found, a seed follows it.
const generated = "pump"

// gain is the parameter by which the module multiplies its first sample.
const gain = "pulse_volume"

func anyGenerated(seed uint64) string { return fmt.Sprint(generated, " ", seed) }

// instrumentNamed returns a built-in or a generated instrument.
func instrumentNamed(name string) *instrument.Instrument {
	if !strings.HasPrefix(name, generated) {
		return instrument.Named(name)
	}
	random := rand.New(rand.NewChaCha8(sha256.Sum256([]byte(name))))
	d := schema.Definition{Name: generated, Version: "1.0.0", Refusals: []schema.Refusal{{Code: 1, Name: "BACKFLOW"}},
		Parameters: anyFields(random, []string{gain, "offset", "rate", "K"}[:2+random.IntN(3)]),
		Values:     anyFields(random, []string{"volume", "Wärme", "net mass", "speed"})[:1+random.IntN(4)]}
	bytes := stranger.Module(d)
	module := instrument.Module{Definition: d, Bytes: func() []byte { return bytes }, Digest: sha256.Sum256(bytes),
		FuelLimit: 1000, Typical: make([]int64, len(d.Parameters)), Twin: twinOf(d)}
	return &instrument.Instrument{Name: generated, Modules: []instrument.Module{module}, Channels: 1,
		SampleRateMillihertz: 10_000}
}

// anyFields returns fields with the given names, in any order and with any unit and scale.
func anyFields(random *rand.Rand, names []string) (fields []schema.Field) {
	units := []string{"L", "m³", "kg", "MJ", "Wh", "mm", "1", "%"}
	for _, i := range random.Perm(len(names)) {
		fields = append(fields, schema.Field{Name: names[i], Unit: units[random.IntN(len(units))], Scale: -random.IntN(7)})
	}
	return fields
}

func gainIndex(d schema.Definition) int {
	return slices.IndexFunc(d.Parameters, func(f schema.Field) bool { return f.Name == gain })
}

// twinOf computes what stranger.Module does.
func twinOf(d schema.Definition) func([]byte) []byte {
	return func(encoded []byte) []byte {
		input, err := abi.DecodeInput(encoded)
		if err != nil {
			panic(err)
		}
		values := make([]int64, len(d.Values))
		values[0] = int64(input.Samples[0][0]) * input.Parameters[gainIndex(d)]
		if values[0] < 0 {
			return statetest.Result(1, values...)
		}
		return statetest.Result(abi.CodeValid, values...)
	}
}

// upgraded returns the schema of the next version, whose fields are in reverse order and ten times finer.
func upgraded(d schema.Definition) schema.Definition {
	finer := func(old []schema.Field) (fields []schema.Field) {
		for _, f := range slices.Backward(old) {
			f.Scale--
			fields = append(fields, f)
		}
		return fields
	}
	d.Parameters = finer(d.Parameters)
	d.Values = finer(d.Values)
	return d
}

// moduleFlag returns the flag that gives a generated module to a command. A world has no endorser to fetch it from.
func (s *served) moduleFlag(command string) string {
	needs := strings.HasPrefix(command, "bundle get ") || strings.HasPrefix(command, "notice ")
	if s.instrument.Name != generated || !needs {
		return ""
	}
	return " --module " + s.write("module.wasm", s.instrument.Current().Bytes())
}

func TestCoreAgreesOnGeneratedInstruments(t *testing.T) {
	exploreWith(t, anyGenerated, 100, openCore).require(t, 300, usual, []string{"contested", "use recalculated"})
}

func TestSurfacesAgreeOnGeneratedInstruments(t *testing.T) {
	testtier.Integration(t)
	prepare(t)
	exploreWith(t, anyGenerated, 3, openSurfaces).require(t, 30, usual)
}
