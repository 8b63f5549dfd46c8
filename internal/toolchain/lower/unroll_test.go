package lower

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"

	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/sandbox/profile"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// A callStack follows a run. It implements wazero's FunctionListener and FunctionListenerFactory.
type callStack struct {
	active   []uint32 // after a trap, as they were at the trap
	recursed bool     // whether a function was entered while it was active
}

func (s *callStack) NewFunctionListener(api.FunctionDefinition) experimental.FunctionListener {
	return s
}

func (s *callStack) Before(_ context.Context, _ api.Module, f api.FunctionDefinition, _ []uint64,
	_ experimental.StackIterator) {
	s.recursed = s.recursed || slices.Contains(s.active, f.Index())
	s.active = append(s.active, f.Index())
}

func (s *callStack) After(context.Context, api.Module, api.FunctionDefinition, []uint64) {
	s.active = s.active[:len(s.active)-1]
}

func (s *callStack) Abort(context.Context, api.Module, api.FunctionDefinition, error) {}

func follow(t *testing.T, module []byte) (outcome, *callStack) {
	t.Helper()
	stack := &callStack{}
	return interpretIn(experimental.WithFunctionListenerFactory(t.Context(), stack), t, module), stack
}

// trapsOnRecursion reports whether the lowered module traps in the function for recursion. The test fails if it does
// so although the compiled module made no recursive call, or if the two differ in any other way.
func trapsOnRecursion(t *testing.T, name string, compiled []byte) bool {
	t.Helper()
	lowered := mustLower(t, compiled)
	before, original := follow(t, compiled)
	after, stack := follow(t, lowered.Binary)
	if after.trapped && lowered.Names[stack.active[len(stack.active)-1]] == recursionName {
		if !original.recursed {
			t.Fatalf("%s traps without recursion", name)
		}
		return true
	}
	if before != after {
		t.Fatalf("%s:\nbefore: %s\nafter:  %s", name, before, after)
	}
	return false
}

func TestGeneratedDispatchTrapsOnlyOnRecursion(t *testing.T) {
	const modules = 300
	seed := testseed.New(t)
	unrolled := 0
	trapped := 0
	for index := range uint64(modules) {
		compiled := generateDispatching(seed, index, index%3 == 0)
		if slices.Contains(mustLower(t, compiled).Names, recursionName) {
			unrolled++
		}
		if trapsOnRecursion(t, fmt.Sprint("module ", index), compiled) {
			trapped++
		}
	}
	t.Logf("of %d modules, %d were unrolled and %d trapped on recursion", modules, unrolled, trapped)
	if unrolled < modules/2 || trapped == 0 {
		t.Error("want that most are unrolled, and that some trap")
	}
}

// pointerChain returns a module in which each of n functions runs padding, and calls the next through a pointer.
func pointerChain(n int, padding []byte) []byte {
	m := w.WithMeasure(nil, w.Call(w.Measure+1), w.End)
	var table []int
	for i := range n {
		next := w.Cat(w.I32Const(int32(i+2)), callIndirect(w.TypeGetter))
		table = append(table, m.AddFunction(w.TypeGetter, nil, padding, next, w.I32Const(1), w.Op(0x6a), w.End))
	}
	table = append(table, m.AddFunction(w.TypeGetter, nil, w.I32Const(100), w.End))
	return withTable(m, table...)
}

// docs/reference/lowering.md states the greatest length.
func TestAChainMayUseEveryLevel(t *testing.T) {
	for n := 1; n <= 15; n++ {
		if got := compare(t, fmt.Sprint("chain of ", n), pointerChain(n, nil)); got.result != uint32(100+n) {
			t.Errorf("a chain of %d returns %d", n, got.result)
		}
	}
}

// Each module has 50 functions on cycles, which would not fit if each counted as a level.
func TestWideTablesNeedFewLevels(t *testing.T) {
	const width = 50
	through := func(slot int32) []byte { return w.Cat(w.I32Const(slot), callIndirect(w.TypeGetter)) }

	oneCaller := w.WithMeasure(nil, through(width), w.End)
	table := []int{oneCaller.AddFunction(w.TypeGetter, nil, w.I32Const(7), w.End)}
	helper := oneCaller.AddFunction(w.TypeGetter, nil, through(1), w.End)
	for range width {
		table = append(table, oneCaller.AddFunction(w.TypeGetter, nil, w.Call(helper), w.End))
	}
	compare(t, "one caller", withTable(oneCaller, table...))

	oneTarget := w.WithMeasure(nil, through(2), w.End)
	leaf := oneTarget.AddFunction(w.TypeGetter, nil, w.I32Const(7), w.End)
	sum := w.I32Const(0)
	for range width {
		sum = w.Cat(sum, w.Call(oneTarget.AddFunction(w.TypeGetter, nil, through(1), w.End)), w.Op(0x6a))
	}
	compare(t, "one target", withTable(oneTarget, leaf, oneTarget.AddFunction(w.TypeGetter, nil, sum, w.End)))
}

func TestAnExportMayBeOnACycle(t *testing.T) {
	again := w.Block(0x04, w.I32, w.I32Const(1), w.Op(0x05), w.I32Const(1), w.I32Const(1), callIndirect(w.TypeMeasure))
	if !trapsOnRecursion(t, "measure", withTable(w.WithMeasure(nil, w.Get(0), again, w.End), w.Measure)) {
		t.Error("measure called itself without a trap")
	}
}

func TestRefusalsOfCyclesAreShort(t *testing.T) {
	const functions = maxEntries - w.Measure - 1
	ring := w.WithMeasure(nil, w.Call(w.Measure+1), w.End)
	for i := range functions {
		ring.AddFunction(w.TypeGetter, nil, w.Call(w.Measure+1+(i+1)%functions), w.End)
	}
	longNames := slices.Repeat([]string{strings.Repeat("n", 200)}, functions)

	for _, r := range []refusal{
		{named(ring.Encode(), longNames...), "(4082 more)"},
		{named(pointerChain(240, nil), longNames[:240]...), "241 copies each of 241 functions"},
		{pointerChain(3, bytes.Repeat(w.Op(0x01), 20000)), "4 copies each of 4 functions"},
		{named(pointerChain(3, bytes.Repeat(w.Op(0x01), 20000)), "a", "b"), "\n  code: "},
		{pointerChain(3, bytes.Repeat(w.Cat(w.I64Const(1<<62), w.Op(0x1a)), 1000)), "4 copies each of 4 functions"},
	} {
		_, err := Module(r.module)
		if err == nil || !strings.Contains(err.Error(), r.want) || len(err.Error()) > 2000 {
			t.Errorf("got %.3000v, want a short error with %q", err, r.want)
		}
	}
}

func TestAModuleThatIsTooLargeWithoutCopiesIsRefusedAsSuch(t *testing.T) {
	for reason, compiled := range map[profile.Reason][]byte{
		profile.ReasonFunctionCount: pointerChain(1000, nil),
		profile.ReasonModuleSize:    pointerChain(3, bytes.Repeat(w.Op(0x01), 30000)),
	} {
		if _, err := Module(compiled); !errors.Is(err, reason) {
			t.Errorf("got %v, want %v", err, reason)
		}
	}
}

// See TestTheBytesDoNotChangeUnnoticed.
func TestUnrolledBytesDoNotChangeUnnoticed(t *testing.T) {
	const want = "8ee8471d7525bb988d78d89135b1522cede6dcf8c84a230f582592d11f82f192"
	all := sha256.New()
	for index := range uint64(20) {
		all.Write(mustLower(t, generateDispatching(1, index, false)).Binary)
	}
	if got := hex.EncodeToString(all.Sum(nil)); got != want {
		t.Errorf("the lowered modules have the digest %s, want %s", got, want)
	}
}
