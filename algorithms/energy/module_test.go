package energy_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/tetratelabs/wazero"
	wasm "github.com/tetratelabs/wazero/api"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/energy"
	"github.com/lacre-metrology/lacre/algorithms/energy/sim"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// module runs the module on wazero's compiler, the shortest way: the sandbox has its own, with fuel and a validator.
func module(t testing.TB) func(input []byte) []byte {
	t.Helper()
	ctx := context.Background()
	runtime := wazero.NewRuntimeWithConfig(ctx, wazero.NewRuntimeConfigCompiler().WithCoreFeatures(wasm.CoreFeaturesV1))
	t.Cleanup(func() { _ = runtime.Close(ctx) })
	instance, err := runtime.Instantiate(ctx, energy.Module())
	if err != nil {
		t.Fatal(err)
	}
	call := func(name string, arguments ...uint64) uint32 {
		out, err := instance.ExportedFunction(name).Call(ctx, arguments...)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		return uint32(out[0])
	}
	in, out := call("input_ptr"), call("output_ptr")
	return func(input []byte) []byte {
		if !instance.Memory().Write(in, input) {
			t.Fatalf("%d bytes do not fit", len(input))
		}
		result, _ := instance.Memory().Read(out, call("measure", uint64(len(input))))
		return bytes.Clone(result)
	}
}

func encode(t testing.TB, rateHz float64, parameters []int64, samples [][]int16) []byte {
	t.Helper()
	input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: uint64(rateHz * 1000), Parameters: parameters,
		Samples: samples})
	if err != nil {
		t.Fatal(err)
	}
	return input
}

// TestTwinGivesTheSameBytes compares module and twin on 10,000 inputs: loads of all kinds with and without faults,
// parameters anywhere between their bounds and a little beyond, noise up to full scale, and damaged headers.
func TestTwinGivesTheSameBytes(t *testing.T) {
	testshort.Slow(t)
	const seed = 11
	inputs := testtier.Sample(t, 1500, 10_000)
	t.Logf("seed %d", seed)
	run, codes := module(t), map[uint32]int{}
	for i := range inputs {
		rng := instrument.NewRand(seed, uint64(i))
		input := randomInput(t, rng)
		got, want := run(input), energy.Measure(input)
		if !bytes.Equal(got, want) {
			t.Fatalf("input %d: module %x, twin %x", i, got, want)
		}
		codes[binary.LittleEndian.Uint32(got)]++
	}
	t.Logf("codes %v", codes)
	if len(codes) != len(energy.Schema().Refusals)+1 || codes[energy.Valid] < inputs/3 {
		t.Errorf("codes %v: the inputs cover less than they say", codes)
	}
}

func randomInput(t testing.TB, rng *rand.Rand) []byte {
	p := energy.TypicalParameters()
	if rng.IntN(3) == 0 {
		between := func(low, high int64) int64 { return low + rng.Int64N(high-low+1) }
		p = []int64{between(50_000, 1_000_000), between(1000, 1_000_000), between(0, 20_000), between(-50_000, 50_000),
			between(0, 50_000), 0, between(40_000, 70_000), 0}
		p[energy.ParameterNominalVoltage] = between(p[0]/10-1, p[0]*7/10+1)
		p[energy.ParameterStartingCurrent] = between(0, p[1]/100+1)
	}
	c := sim.Config{
		Phases: max(1, rng.IntN(6)-2), RateHz: 2000 + float64(rng.IntN(500)), Seconds: 1 + rng.Float64()/4,
		VoltageV: float64(p[energy.ParameterNominalVoltage]) / 1000, CurrentA: float64(p[1]) / 1000 * rng.Float64() / 2,
		FrequencyHz: float64(p[energy.ParameterNominalFrequency]) / 1000 * (0.975 + 0.05*rng.Float64()),
		PowerFactor: rng.Float64(), Leading: rng.IntN(2) == 0, Export: rng.IntN(2) == 0, Steps: rng.IntN(3),
		Waveform: sim.Waveforms[rng.IntN(len(sim.Waveforms))], Reversals: rng.IntN(2),
		Sensor: sim.Sensor{VoltageFullScaleV: float64(p[0]) / 1000, CurrentFullScaleA: float64(p[1]) / 1000,
			OffsetCounts: 200, NoiseCounts: 3},
	}
	if rng.IntN(3) == 0 {
		c.Fault, c.Severity = sim.Faults[rng.IntN(len(sim.Faults))], rng.Float64()
	}
	if rng.IntN(10) == 0 {
		c.Sensor.NoiseCounts = 20_000 * rng.Float64()
	}
	input := encode(t, c.RateHz, p, sim.Window(c, rng).Samples)
	if rng.IntN(20) == 0 { // damaged
		input[rng.IntN(96)] ^= 1 << rng.IntN(8)
		input = input[:len(input)-rng.IntN(2)]
	}
	return input
}

// TestLargestNumbersDoNotOverflow has full scale on all channels, at the ends of all parameters.
func TestLargestNumbersDoNotOverflow(t *testing.T) {
	run := module(t)
	for _, rate := range []float64{2000, 100_000} {
		for _, delay := range []int64{-50_000, 50_000} {
			p := []int64{1_000_000, 1_000_000, 20_000, delay, 50_000, 700_000, 50_000, 10_000}
			samples := [][]int16{make([]int16, 131_072), make([]int16, 131_072)}
			for i := range samples[0] { // the largest that is no saturation
				square := int16(32766)
				if int(float64(i)*100/rate)%2 == 1 {
					square = -square
				}
				samples[0][i], samples[1][i] = square, square
			}
			input := encode(t, rate, p, samples)
			if got, want := run(input), energy.Measure(input); !bytes.Equal(got, want) {
				t.Errorf("%g Hz, delay %d ns: module %x, twin %x", rate, delay, got, want)
			}
		}
	}
}

func TestMalformedInputIsARefusal(t *testing.T) {
	run := module(t)
	good := sim.Window(sim.Config{Phases: 1, RateHz: 2000, Seconds: 1, VoltageV: 230, FrequencyHz: 50, CurrentA: 5,
		PowerFactor: 1, Sensor: sim.Sensor{VoltageFullScaleV: 400, CurrentFullScaleA: 125}},
		instrument.NewRand(1, 1)).Samples
	check := func(name string, input []byte, want uint32) {
		for who, output := range map[string][]byte{"twin": energy.Measure(input), "module": run(input)} {
			out, err := abi.DecodeOutput(output)
			if err != nil || out.Code != want || len(out.Values) != energy.ValueCount {
				t.Errorf("%s: the %s gives code %d with %d values (%v), want %d", name, who, out.Code, len(out.Values), err, want)
			}
		}
	}
	check("good", encode(t, 2000, energy.TypicalParameters(), good), energy.Valid)
	check("empty", nil, energy.MalformedInput)
	check("a channel alone", encode(t, 2000, energy.TypicalParameters(), [][]int16{good[0], good[1], good[0]}),
		energy.MalformedInput)
	check("less than a second", encode(t, 2001, energy.TypicalParameters(), good), energy.MalformedInput)
	check("a slow converter", encode(t, 1999, energy.TypicalParameters(), good), energy.MalformedInput)
	for i, bad := range map[int][2]int64{0: {49_999, 1_000_001}, 1: {999, 1_000_001}, 2: {-1, 20_001},
		3: {-50_001, 50_001}, 4: {-1, 50_001}, 5: {39_999, 280_001}, 6: {39_999, 70_001}, 7: {0, 1601}} {
		for _, value := range bad {
			p := energy.TypicalParameters()
			p[i] = value
			check(energy.Schema().Parameters[i].Name, encode(t, 2000, p, good), energy.MalformedInput)
		}
	}
}

// Flat samples at zero are a meter whose mains are off: no energy, and no refusal.
func TestMainsThatAreOffAreNoRefusal(t *testing.T) {
	off := [][]int16{make([]int16, 4000), make([]int16, 4000)}
	out, err := abi.DecodeOutput(energy.Measure(encode(t, 4000, energy.TypicalParameters(), off)))
	if err != nil || out.Code != energy.Valid || out.Values[energy.ValueImport]+out.Values[energy.ValueExport] != 0 {
		t.Errorf("%+v, %v", out, err)
	}
}
