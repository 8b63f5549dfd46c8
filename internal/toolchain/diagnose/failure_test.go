package diagnose

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

const stackBytes = 512

// Instructions for the tests' modules.
var (
	unreachable  = w.Op(0x00)
	drop         = w.Op(0x1a)
	subtract     = w.Op(0x6b)
	divide       = w.Op(0x6d)
	store        = w.Store(0x36, 2, 0)
	divideByZero = w.Cat(w.I32Const(1), w.I32Const(0), divide, drop)
	wildStore    = w.Cat(w.I32Const(1<<20), w.I32Const(0), store)
	storeInFrame = w.Cat(w.Get(0), w.I32Const(0), store)
	saveStack    = w.Cat(w.Get(0), w.GlobalSet(0))
	callInner    = w.Call(w.Measure + 2)
)

// reserve starts a function with a frame of the given size, whose address is local 0.
func reserve(size int32) []byte { return w.Cat(w.GlobalGet(0), w.I32Const(size), subtract, w.Set(0)) }

// nested returns a module in which measure calls a function that returns, and then outer, which may call inner.
func nested(outer, inner []byte) []byte {
	m := w.WithMeasure(nil, w.Call(0), drop, w.Call(w.Measure+1), w.I32Const(8), w.End)
	m.AddGlobal(w.I32, w.I32Const(stackBytes))
	m.AddFunction(w.TypeVoid, []byte{w.I32}, outer, w.End)
	m.AddFunction(w.TypeVoid, []byte{w.I32}, inner, w.End)
	return m.Encode()
}

func callWith(t *testing.T, channels, samples int) Call {
	t.Helper()
	input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: 1000, Parameters: []int64{7},
		Samples: slices.Repeat([][]int16{make([]int16, samples)}, channels)})
	if err != nil {
		t.Fatal(err)
	}
	return Call{Input: input, FuelLimit: 100_000}
}

func explainAll(t *testing.T, module []byte, names []string, calls ...Call) []*Failure {
	t.Helper()
	failures, err := Failures(t.Context(), module, names, calls)
	if err != nil {
		t.Fatal(err)
	}
	return failures
}

func TestTraps(t *testing.T) {
	const outside = "an access outside memory"
	// allocate moves the stack pointer in a way that frameSize does not recognise.
	allocate := w.Cat(w.I32Const(-1024), w.GlobalGet(0), w.Op(0x6a), w.Set(0), saveStack)
	for _, c := range []struct {
		name         string // of the inner function
		outer, inner []byte // outer then calls inner
		want         string
	}{
		{"mean", nil, divideByZero, "an integer division or remainder by zero"},
		{"negate", nil, w.Cat(w.I32Const(-1<<31), w.I32Const(-1), divide, drop), "the smallest integer"},
		{"__assert_fail", nil, unreachable, "an assert failed"},
		{"abort", nil, unreachable, "abort was called"},
		{"call_indirect", nil, unreachable, "a call through a function pointer"},
		{"call_indirect.recursion", nil, unreachable, "recursion through a function pointer"},
		{"i32.trunc_f64_s", nil, unreachable, "a NaN"},
		{"i64.trunc_f32_u", nil, unreachable, "a NaN"},
		{"memory.copy", nil, unreachable, outside},
		{"plain", nil, unreachable, "the instruction unreachable"},
		{"wild", nil, wildStore, outside},
		{"wild_on_a_full_stack", nil, w.Cat(reserve(stackBytes), storeInFrame, wildStore), outside},
		{"large_frame", nil, w.Cat(reserve(1024), saveStack, storeInFrame),
			"stack overflow: these calls need at least 1024 bytes, but the stack has 512"},
		{"leaf", w.Cat(reserve(496), saveStack), w.Cat(reserve(32), storeInFrame),
			"stack overflow: these calls need at least 528"},
		{"memory.fill", reserve(528), unreachable, "stack overflow: these calls need at least 528"},
		{"alloca", nil, w.Cat(allocate, storeInFrame), "stack overflow: these calls need at least 1024"},
		{"unused_frame", nil, w.Cat(reserve(1024), saveStack, divideByZero), "an integer division"},
	} {
		t.Run(c.name, func(t *testing.T) {
			names := []string{w.Measure + 1: "run", w.Measure + 2: c.name}
			f := explainAll(t, nested(w.Cat(c.outer, callInner), c.inner), names, callWith(t, 1, 1))[0]
			if f.Outcome != "trapped" || !strings.HasPrefix(f.Cause, c.want) || f.Remedy == "" {
				t.Errorf("got %+v, want the cause %q", f, c.want)
			}
			if want := []Function{{7, c.name}, {6, "run"}, {5, "measure"}}; !slices.Equal(f.Calls, want) {
				t.Errorf("the calls are %v, want %v", f.Calls, want)
			}
		})
	}
}

func TestFunctionsWithoutNamesAreNumbered(t *testing.T) {
	f := explainAll(t, nested(callInner, divideByZero), nil, callWith(t, 1, 1))[0]
	if got, want := fmt.Sprint(f.Calls), `[function 7 function 6 "measure"]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestNamesStayOnOneLine(t *testing.T) {
	got := Function{Name: "a\n\x1b" + strings.Repeat("b", 1000)}.String()
	if !strings.HasPrefix(got, `"a\n\x1bb`) || len(got) > 200 {
		t.Errorf("got %s", got)
	}
}

func TestNoOverflowIsClaimedWithoutAStack(t *testing.T) {
	m := w.WithMeasure(nil, w.I32Const(-8), w.GlobalSet(0), wildStore, w.I32Const(8), w.End)
	m.AddGlobal(w.I32, w.I32Const(0)) // an ordinary variable
	if f := explainAll(t, m.Encode(), nil, callWith(t, 1, 1))[0]; strings.Contains(f.Cause, "overflow") {
		t.Errorf("got %+v", f)
	}
}

func TestOtherFailures(t *testing.T) {
	setCode := w.Cat(w.I32Const(w.OutputPtr), w.I32Const(-1), store)
	for _, c := range []struct {
		module        []byte
		samples       int
		outcome, want string
	}{
		{nested(w.Block(0x03, w.Void, w.Idx(0x0c, 0)), nil), 1, "out_of_fuel", "limit of 100000"},
		{nested(setCode, nil), 1, "malformed_output", "the result code is -1"},
		{withBody(w.I32Const(16)), 1, "malformed_output", "16 bytes, but a count of 0 values needs 8"},
		{nested(nil, nil), 8183, "input_too_large", "it has 32772 bytes (8183 samples per channel), but the " +
			"module's capacity is 32768 bytes (8182 samples per channel)"},
	} {
		f := explainAll(t, c.module, nil, callWith(t, 2, c.samples))[0]
		if f == nil || f.Outcome != c.outcome || !strings.Contains(f.Cause, c.want) || f.Calls != nil {
			t.Errorf("got %+v, want %s with %q", f, c.outcome, c.want)
		}
	}
	if f := explainAll(t, nested(nil, nil), nil, callWith(t, 2, 8182))[0]; f != nil {
		t.Errorf("the longest input that fits gives %+v", f)
	}
}

func TestOnlyTheFirstTrapsAreTraced(t *testing.T) {
	calls := slices.Repeat([]Call{callWith(t, 1, 1)}, maxTraces+2)
	failures := explainAll(t, nested(divideByZero, nil), nil, calls...)
	for i, f := range failures {
		if f.Outcome != "trapped" || (f.Calls != nil) != (i < maxTraces) || !f.Repeats(failures[0]) {
			t.Errorf("call %d gives %+v", i, f)
		}
	}
	if elsewhere := explainAll(t, nested(callInner, divideByZero), nil, calls[0])[0]; elsewhere.Repeats(failures[0]) {
		t.Error("a trap in another function counts as a repetition")
	}
}

func TestFailuresStopsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := Failures(ctx, nested(divideByZero, nil), nil, []Call{callWith(t, 1, 1)})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
