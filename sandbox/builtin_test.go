package sandbox

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	_ "github.com/lacre-metrology/lacre/algorithms/all"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/sandbox/internal/golden"
)

const builtInCallsFile = "testdata/builtin.json"

// A builtInCall is a recorded run of a built-in module. Its input is stored, because the simulators use floating-point
// numbers, whose rounding differs between processors.
type builtInCall struct {
	Name     string `json:"name"`
	Module   string `json:"module_sha256"`
	Input    []byte `json:"input"`
	Result   []byte `json:"result"`
	FuelUsed uint64 `json:"fuel_used"`
}

// readBuiltInCalls returns the recorded calls by the name and version of their module.
func readBuiltInCalls(t testing.TB) map[string][]builtInCall {
	t.Helper()
	text, err := os.ReadFile(builtInCallsFile)
	if err != nil {
		t.Fatal(err)
	}
	calls := make(map[string][]builtInCall)
	if err := json.Unmarshal(text, &calls); err != nil {
		t.Fatal(err)
	}
	return calls
}

// TestBuiltInModuleVectors checks that every version of every built-in module returns the recorded results and uses
// the recorded fuel. LACRE_GOLDEN=write records a new module, but never changes an existing call.
func TestBuiltInModuleVectors(t *testing.T) {
	calls := readBuiltInCalls(t)
	engine := newEngine(t, Config{CrossCheck: CrossCheckNever})
	checked := make(map[string][]builtInCall)
	for _, kind := range instrument.All() {
		for _, module := range kind.Modules {
			name := module.Name + " " + module.Version
			program := load(t, engine, module.Bytes())
			if calls[name] == nil && os.Getenv("LACRE_GOLDEN") == "write" {
				calls[name] = recordCalls(t, kind, &module, program)
			}
			t.Run(name, func(t *testing.T) { checkCalls(t, &module, program, calls[name]) })
			checked[name] = calls[name]
		}
	}
	golden.JSON(t, builtInCallsFile, checked) // fails if a module was removed
}

func checkCalls(t *testing.T, module *instrument.Module, program *Program, calls []builtInCall) {
	if !slices.ContainsFunc(calls, func(call builtInCall) bool { return call.Result[0] == 0 }) {
		t.Errorf("%s has no valid measurement of this module; record one with LACRE_GOLDEN=write", builtInCallsFile)
	}
	for _, call := range calls {
		if got := hex.EncodeToString(module.Digest[:]); got != call.Module {
			t.Fatalf("the module is %s, but %s was recorded; a changed module needs a new version", got, call.Module)
		}
		got, err := program.Run(call.Input, module.FuelLimit)
		if err != nil || got.Outcome != Completed {
			t.Fatalf("%s: got %v, %v, want a completed run", call.Name, got, err)
		}
		if !bytes.Equal(got.Output, call.Result) || got.FuelUsed != call.FuelUsed {
			t.Errorf("%s: got %x with fuel %d, want %x with fuel %d", call.Name, got.Output, got.FuelUsed, call.Result,
				call.FuelUsed)
		}
		for name, x := range executors(program) {
			if other := mustExecute(t, x, call.Input, call.FuelUsed); !other.Equal(got) {
				t.Errorf("%s: the %s gives %v with the exact fuel, want %v", call.Name, name, other, got)
			}
		}
		if module.Twin == nil {
			continue
		}
		if twin := module.Twin(call.Input); !bytes.Equal(twin, call.Result) {
			t.Errorf("%s: the twin returns %x, want %x", call.Name, twin, call.Result)
		}
	}
}

// recordCalls runs a module on a malformed input, on a sound recording and on recordings with the first two faults.
func recordCalls(t *testing.T, kind *instrument.Instrument, module *instrument.Module,
	program *Program) []builtInCall {
	record := func(name string, input []byte) builtInCall {
		result, err := program.Run(input, module.FuelLimit)
		if err != nil {
			t.Fatal(err)
		}
		return builtInCall{name, hex.EncodeToString(module.Digest[:]), input, result.Output, result.FuelUsed}
	}
	calls := []builtInCall{record("no header", []byte{1})}
	faults := append([]string{""}, kind.Simulator.Faults...)
	for n, fault := range faults[:min(len(faults), 3)] {
		recording, err := kind.Simulator.Record(instrument.Conditions{
			Parameters: module.Typical, Channels: kind.Channels, SampleRateMillihertz: kind.SampleRateMillihertz,
			Varied: kind.Simulator.Usual[0], Fault: fault, Severity: 1,
			Until: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
		}, instrument.NewRand(1, uint64(n)))
		if err != nil {
			t.Fatal(err)
		}
		input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: kind.SampleRateMillihertz,
			Parameters: module.Typical, Samples: recording.Samples})
		if err != nil {
			t.Fatal(err)
		}
		calls = append(calls, record(cmp.Or(fault, "sound"), input))
	}
	return calls
}
