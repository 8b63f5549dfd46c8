package bench

import (
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/sandbox"
)

// The generated module is within the profile, both engines compute the autocorrelation, and each lag costs fuel.
func TestTheGeneratedModuleCorrelates(t *testing.T) {
	channels := [][]int16{{3, -32768, 7, 100}, {32767, -5, 0, 9}}
	input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: 1000, Samples: channels})
	if err != nil {
		t.Fatal(err)
	}
	engine, err := sandbox.NewEngine(t.Context(), sandbox.Config{CrossCheck: sandbox.CrossCheckAlways,
		OnDivergence: func(d sandbox.Divergence) { t.Errorf("the engines differ: %+v", d) }})
	if err != nil {
		t.Fatal(err)
	}
	defer engine.Close(t.Context())
	samples := slices.Concat(channels...)
	var want int64
	var fuel uint64
	for lag := range 2 * len(samples) {
		want >>= 1
		for i, x := range samples {
			want += int64(x) * int64(samples[(i+lag)%len(samples)])
		}
		program, err := engine.Load(t.Context(), correlator("test", len(input), lag+1))
		if err != nil {
			t.Fatal(err)
		}
		result, err := program.Run(input, sandbox.MaxFuel)
		if err != nil {
			t.Fatal(err)
		}
		output, err := abi.DecodeOutput(result.Output)
		if err != nil || result.Refused() || !slices.Equal(output.Values, []int64{want}) {
			t.Errorf("%d lags give %s (%v), want the value %d", lag+1, result, err, want)
		}
		if result.FuelUsed <= fuel {
			t.Errorf("%d lags use %d fuel, want more than the %d of one lag fewer", lag+1, result.FuelUsed, fuel)
		}
		fuel = result.FuelUsed
	}
}
