package starter

import (
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/tetratelabs/wazero"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/benchtest"
	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/toolchain/lower"
	"github.com/lacre-metrology/lacre/sandbox"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// BenchmarkCost gives the figures of docs/reference/lowering.md. It runs four forms of each algorithm in turns.
func BenchmarkCost(b *testing.B) {
	b.Run("radar", func(b *testing.B) { measureCost(b, compile(b, "radar", "doppler.c"), radarSignal()) })
	b.Run("gas", func(b *testing.B) { measureCost(b, compile(b, "gas", "gas.c"), gasReadings()) })
}

func measureCost(b *testing.B, compiled []byte, in abi.Input) {
	input, err := abi.EncodeInput(in)
	check(b, err)
	result, err := lower.Module(compiled)
	check(b, err)
	lowered := result.Binary
	compiler := sandbox.Config{CrossCheck: sandbox.CrossCheckNever}
	interpreter := sandbox.Config{InterpreterOnly: true}
	var fuel uint64
	forms := []struct {
		unit  string
		run   func()
		spent time.Duration
	}{
		{unit: "native-ms", run: withoutFuel(b, compiled, input)},
		{unit: "lowered-ms", run: withoutFuel(b, lowered, input)},
		{unit: "sandbox-ms", run: inSandbox(b, compiler, lowered, input, &fuel)},
		{unit: "interpreter-ms", run: inSandbox(b, interpreter, lowered, input, &fuel)},
	}
	for _, form := range forms {
		form.run() // the sandbox compiles on the first long call
	}

	for b.Loop() {
		for i, form := range forms {
			before := benchtest.CPU(b)
			form.run()
			forms[i].spent += benchtest.CPU(b) - before
		}
	}
	for _, form := range forms {
		b.ReportMetric(1000*form.spent.Seconds()/float64(b.N), form.unit)
	}
	b.ReportMetric(float64(fuel), "fuel")
	b.ReportMetric(float64(len(lowered)), "bytes")
}

// compile builds an algorithm in testdata with the starter's script and without the optional checks, and returns the
// module before lowering.
func compile(b *testing.B, name, source string) []byte {
	testneed.Packages(b, "clang-19", "lld-19", "wasi-libc", "libclang-rt-19-dev-wasm32")
	dir := filepath.Join(b.TempDir(), name)
	check(b, Write(dir, "trial"))
	check(b, os.CopyFS(filepath.Join(dir, "source"), os.DirFS(filepath.Join("testdata", name))))
	copyInstead := filepath.Join(dir, "copy") // of: lacre module lower FROM --symbols FILE --out TO
	check(b, os.WriteFile(copyInstead, []byte("#!/bin/sh\ncp \"$3\" \"$7\"\n"), 0o700))

	script := exec.CommandContext(b.Context(), "sh", "build.sh", "source/entry.c", "source/"+source)
	script.Dir = dir
	script.Env = append(os.Environ(), "CC=clang-19", "LACRE="+copyInstead,
		"CHECKS_OFF=null bounds overflow shift", "CFLAGS=-finline-functions")
	if output, err := script.CombinedOutput(); err != nil {
		b.Fatalf("%v\n%s", err, output)
	}
	compiled, err := os.ReadFile(filepath.Join(dir, "source", "entry.wasm"))
	check(b, err)
	return compiled
}

// withoutFuel returns a function that calls module on wazero's compiler. The sandbox cannot meter floating point.
func withoutFuel(b *testing.B, module, input []byte) func() {
	runtime := wazero.NewRuntime(b.Context())
	b.Cleanup(func() { check(b, runtime.Close(b.Context())) })
	instance, err := runtime.Instantiate(b.Context(), module)
	check(b, err)
	address, err := instance.ExportedFunction(profile.ExportInputPtr).Call(b.Context())
	check(b, err)
	instance.Memory().Write(uint32(address[0]), input)

	measure := instance.ExportedFunction(profile.ExportMeasure)
	return func() {
		_, err := measure.Call(b.Context(), uint64(len(input)))
		check(b, err)
	}
}

// inSandbox returns a function that calls module, and sets fuel to what the call used.
func inSandbox(b *testing.B, config sandbox.Config, module, input []byte, fuel *uint64) func() {
	engine, err := sandbox.NewEngine(b.Context(), config)
	check(b, err)
	b.Cleanup(func() { check(b, engine.Close(b.Context())) })
	program, err := engine.Load(b.Context(), module)
	check(b, err)

	return func() {
		result, err := program.Run(input, sandbox.MaxFuel)
		check(b, err)
		if result.Refused() {
			b.Fatalf("the module measured nothing: %s", result)
		}
		*fuel = result.FuelUsed
	}
}

// radarSignal returns one second of a vehicle at 80 km/h.
func radarSignal() abi.Input {
	const rateHz, dopplerHz = 44100, 3576
	noise := rand.New(rand.NewPCG(1, 1))
	signal := make([]int16, rateHz)
	for i := range signal {
		signal[i] = int16(2000*math.Sin(2*math.Pi*dopplerHz*float64(i)/rateHz) + 500*noise.NormFloat64())
	}
	return abi.Input{
		SampleRateMillihertz: 1000 * rateHz,
		Parameters:           []int64{24125, 0, 130},
		Samples:              [][]int16{signal},
	}
}

// gasReadings returns a quarter of an hour at 60 bar and 8.5 °C.
func gasReadings() abi.Input {
	noise := rand.New(rand.NewPCG(1, 1))
	var pulses, pressure, temperature []int16
	for range 900 {
		pulses = append(pulses, int16(18+noise.IntN(5)))
		pressure = append(pressure, int16(5990+noise.IntN(20)))
		temperature = append(temperature, int16(830+noise.IntN(50)))
	}
	return abi.Input{
		SampleRateMillihertz: 1000,
		Parameters:           []int64{10000, 6000},
		Samples:              [][]int16{pulses, pressure, temperature},
	}
}
