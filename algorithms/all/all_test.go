package all

import (
	"crypto/sha256"
	"math"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
)

// Every instrument can be asked for all that a tool needs: its modules are found by their bytes, and what its
// simulator records, its twin measures within the permissible error.
func TestInstrumentsAreWhole(t *testing.T) {
	if len(instrument.All()) == 0 {
		t.Fatal("the registry is empty")
	}
	for _, i := range instrument.All() {
		if instrument.Named(i.Name) != i || i.Title == "" || i.TypeTest.Run == nil || i.TypeTest.Repeat == nil {
			t.Errorf("%s: not found by its name, or without a title or a type test", i.Name)
		}
		for at := range i.Modules {
			m := &i.Modules[at]
			if found, module := instrument.ByModule(sha256.Sum256(m.Bytes())); found != i || module != m || m.FuelLimit == 0 {
				t.Errorf("%s %s: not found by its bytes, or without fuel", i.Name, m.Version)
			}
			for _, name := range slices.Concat(m.PerMeter, m.Presets) {
				if !slices.ContainsFunc(m.Parameters, func(f schema.Field) bool { return f.Name == name }) {
					t.Errorf("%s %s has no parameter %s", i.Name, m.Version, name)
				}
			}
		}
		measured(t, i)
	}
}

// measured simulates good recordings, and one with each fault, and has the twin of the current module measure them.
func measured(t *testing.T, i *instrument.Instrument) {
	t.Helper()
	m, s := i.Current(), i.Simulator
	c := instrument.Conditions{Parameters: m.Typical, Channels: i.Channels, SampleRateMillihertz: i.SampleRateMillihertz}
	run := func(seed uint64) (instrument.Recording, abi.Output) {
		r, err := s.Record(c, instrument.NewRand(seed, 0))
		if err != nil {
			t.Fatalf("%s: %v", i.Name, err)
		}
		input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: c.SampleRateMillihertz, Parameters: c.Parameters,
			Samples: r.Samples})
		if err != nil {
			t.Fatalf("%s: %v", i.Name, err)
		}
		out, err := abi.DecodeOutput(m.Twin(input))
		if err != nil {
			t.Fatalf("%s: %v", i.Name, err)
		}
		return r, out
	}
	for n, varied := range append(slices.Clone(s.Usual), s.Least, s.Most) {
		c.Varied = varied
		r, out := run(uint64(n))
		value := math.Abs(float64(out.Values[0])) * math.Pow10(m.Values[0].Scale)
		if out.Code != abi.CodeValid || math.Abs(value-r.Truth) > r.PermissibleError {
			t.Errorf("%s at %g %s: code %d, %g %s; the truth is %g, give or take %g", i.Name, varied, s.Varied.Unit, out.Code,
				value, m.Values[0].Unit, r.Truth, r.PermissibleError)
		}
	}
	c.Severity = 1
	refused := 0
	for _, c.Fault = range s.Faults {
		if _, out := run(1); out.Code != abi.CodeValid {
			refused++
		}
	}
	if refused == 0 {
		t.Errorf("%s: no fault of %v is refused", i.Name, s.Faults)
	}
	if c.Fault = "no such fault"; !fails(s, c) {
		t.Errorf("%s simulates a fault that does not exist", i.Name)
	}
}

func fails(s instrument.Simulator, c instrument.Conditions) bool {
	_, err := s.Record(c, instrument.NewRand(1, 1))
	return err != nil
}

// What only those concerned may read, and adds up to a household's use, may stand at home; so may what nobody knows.
func TestWhichMetersMayStandAtHome(t *testing.T) {
	for name, atHome := range map[string]bool{"speed": false, "energy": true, "interval": true, "": true} {
		var module [sha256.Size]byte
		if i := instrument.Named(name); i != nil {
			module = i.Current().Digest
		}
		if instrument.MayStandAtHome(module, false) != atHome || instrument.MayStandAtHome(module, true) {
			t.Errorf("%q: want %v where only those concerned may read, and false where everybody may", name, atHome)
		}
	}
}

// A module calls its input malformed exactly when a parameter or the rate is outside the ranges that it states.
func TestRangesAreThoseOfTheModules(t *testing.T) {
	const malformed = 1
	for _, i := range instrument.All() {
		for _, m := range i.Modules {
			if m.Ranges == nil || m.Twin == nil {
				continue
			}
			check := func(rate int64, parameters []int64) {
				want := rate < m.Rates.Least || rate > m.Rates.Most
				for at, r := range m.Ranges(parameters) {
					want = want || parameters[at] < r.Least || parameters[at] > r.Most
				}
				silence := make([]int16, max(rate/1000+1, 1000))
				input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: uint64(rate), Parameters: parameters,
					Samples: [][]int16{silence, silence}})
				if err != nil {
					t.Fatal(err)
				}
				out, err := abi.DecodeOutput(m.Twin(input))
				if err != nil || (out.Code == malformed) != want {
					t.Errorf("%s %s at %d mHz with %v: code %d, %v", m.Name, m.Version, rate, parameters, out.Code, err)
				}
			}
			edges := func(r instrument.Range) []int64 { return []int64{r.Least - 1, r.Least, r.Most, r.Most + 1} }
			for _, rate := range edges(m.Rates) {
				check(rate, m.Typical)
			}
			for at, r := range m.Ranges(m.Typical) {
				for _, value := range edges(r) {
					parameters := slices.Clone(m.Typical)
					parameters[at] = value
					check(int64(i.SampleRateMillihertz), parameters)
				}
			}
		}
	}
}

// A real meter gets the presets without stating them, so a wrong one may refuse a recording, but must not move its
// value by more than a thousandth.
func TestPresetsDoNotMoveTheValue(t *testing.T) {
	for _, i := range instrument.All() {
		m := i.Current()
		r, err := i.Simulator.Record(instrument.Conditions{Parameters: m.Typical, Channels: i.Channels,
			SampleRateMillihertz: i.SampleRateMillihertz, Varied: i.Simulator.Usual[1]}, instrument.NewRand(1, 0))
		if err != nil {
			t.Fatalf("%s: %v", i.Name, err)
		}
		measure := func(parameters []int64) abi.Output {
			input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: i.SampleRateMillihertz,
				Parameters: parameters, Samples: r.Samples})
			if err != nil {
				t.Fatalf("%s: %v", i.Name, err)
			}
			result, err := abi.DecodeOutput(m.Twin(input))
			if err != nil {
				t.Fatalf("%s: %v", i.Name, err)
			}
			return result
		}

		want := measure(m.Typical).Values[0]
		for at, f := range m.Parameters {
			if !slices.Contains(m.Presets, f.Name) {
				continue
			}
			changed := slices.Clone(m.Typical)
			changed[at] += changed[at]/10 + 1
			if got := measure(changed); got.Code == 0 && max(got.Values[0]-want, want-got.Values[0]) > want/1000 {
				t.Errorf("%s: a tenth more of %s moves the value from %d to %d", i.Name, f.Name, want, got.Values[0])
			}
		}
	}
}
