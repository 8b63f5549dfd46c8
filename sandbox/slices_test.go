package sandbox

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"

	"github.com/lacre-metrology/lacre/internal/node/runhooks"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/sandbox/internal/metering"
	"github.com/lacre-metrology/lacre/sandbox/profile"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

func endless() []byte {
	return w.WithMeasure(nil, w.Block(0x03, w.Void, w.Idx(0x0c, 0)), w.I32Const(0), w.End).Encode()
}

// countDown returns a module that loops as often as its input says, calls a function each time, and ends with tail.
func countDown(tail []byte) []byte {
	m := w.WithMeasure(nil)
	leaf := m.AddFunction(w.TypeVoid, nil, w.End)
	m.Functions[w.Measure].Body = w.Cat(w.I32Const(w.InputPtr), w.Store(0x28, 0, 0), w.Set(0),
		w.Block(0x03, w.Void, w.Call(leaf), w.Get(0), w.I32Const(1), w.Op(0x6b), w.Tee(0), w.Idx(0x0d, 0)), tail)
	return m.Encode()
}

func iterations(n uint64) []byte { return binary.LittleEndian.AppendUint32(nil, uint32(n)) }

func testPool(t *testing.T, r wazero.Runtime, m *profile.Module, form metering.Form, slice int64) *pool {
	t.Helper()
	p, err := newPool(t.Context(), r, m, form, slice, 1)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func mustExecute(t *testing.T, x executor, input []byte, fuelLimit uint64) Result {
	t.Helper()
	result, err := x.execute(t.Context(), input, fuelLimit)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// With slices this small, a boundary falls on every charge. The reference is the output of fuel.Instrument, which gets
// all its fuel at once.
func TestSlicesChangeNoResult(t *testing.T) {
	const seed, modules, mostFuel = 20270102, 100, 20_000
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	e := newEngine(t, Config{})
	type variant struct {
		runtime wazero.Runtime
		form    metering.Form
	}
	variants := map[string]variant{"interpreter": {e.interpreter, metering.Form{Sliced: true}}}
	if e.compiler != nil {
		variants["compiler"] = variant{e.compiler, metering.Form{Sliced: true}}
		variants["untracked compiler"] = variant{e.compiler, metering.Form{Sliced: true, Untracked: true}}
	}
	seen := make(map[Outcome]int)
	for i := range modules {
		data := make([]byte, 20+random.IntN(500))
		for i := range data {
			data[i] = byte(random.Uint32())
		}
		m, err := profile.Check(w.Generate(data))
		if err != nil {
			t.Fatal(err)
		}
		reference := testPool(t, e.interpreter, m, metering.Form{}, MaxFuel)
		whole := mustExecute(t, reference, data, mostFuel)
		seen[whole.Outcome]++
		needed := whole.FuelUsed
		limits := []uint64{0, random.Uint64N(500), random.Uint64N(needed), needed - 1, needed, needed + 1}
		for name, variant := range variants {
			for _, slice := range []int64{0, 1, 2 + random.Int64N(200), int64(needed - 1), int64(needed)} {
				sliced := testPool(t, variant.runtime, m, variant.form, slice)
				for _, limit := range limits {
					want := mustExecute(t, reference, data, limit)
					if got := mustExecute(t, sliced, data, limit); !got.Equal(want) {
						t.Fatalf("module %d, %s, slice %d, limit %d: %v, want %v", i, name, slice, limit, got, want)
					}
				}
				assertPristine(t, name, sliced)
			}
		}
	}
	for _, outcome := range []Outcome{Completed, Trapped, OutOfFuel} {
		if seen[outcome] == 0 {
			t.Errorf("no generated module ended as %s", outcome)
		}
	}
}

// A call gives the same result whether it ends in the standalone form, starts again in the sliced form, or starts
// there.
func TestRunIsExactAroundTheEndOfASlice(t *testing.T) {
	testtier.Integration(t)
	e := newEngine(t, Config{CrossCheck: CrossCheckNever})
	tails := map[Outcome][]byte{
		Completed:       returns(0, w.I64Const(7)),
		Trapped:         w.Cat(w.Op(0x00), w.End),
		MalformedOutput: w.Cat(w.I32Const(3), w.End),
	}
	for outcome, tail := range tails {
		p := load(t, e, countDown(tail))
		reference := testPool(t, e.interpreter, p.module, metering.Form{}, MaxFuel)
		// A failure reports the limit, so search for the fuel that a few iterations need.
		need := func(n uint64) (limit uint64) {
			for mustExecute(t, reference, iterations(n), limit).Outcome == OutOfFuel {
				limit++
			}
			return limit
		}
		each := need(2) - need(1)
		fixed := need(1) - each
		inOneSlice := (compiledSlice - fixed) / each
		for _, n := range []uint64{inOneSlice, inOneSlice + 1, 2*inOneSlice + 1} {
			needed := fixed + n*each
			for _, limit := range []uint64{needed - 1, needed, compiledSlice, compiledSlice + 1, MaxFuel} {
				want := mustExecute(t, reference, iterations(n), limit)
				if (want.Outcome == outcome) != (limit >= needed) {
					t.Fatalf("%s, %d iterations, limit %d: the reference gives %v", outcome, n, limit, want)
				}
				for _, long := range []bool{false, true} {
					p.long.Store(long)
					if got, err := p.Run(iterations(n), limit); err != nil || !got.Equal(want) {
						t.Errorf("%d iterations, limit %d, long %v: %v, %v, want %v", n, limit, long, got, err, want)
					}
				}
			}
		}
	}
}

func TestOnlyLongCallsUseTheSlicedForm(t *testing.T) {
	p := load(t, newEngine(t, Config{CrossCheck: CrossCheckNever}), countDown(returns(0, w.I64Const(7))))
	for _, n := range []uint64{1, compiledSlice / 10, compiledSlice / 10, 1} {
		result, err := p.Run(iterations(n), MaxFuel)
		if want := p.compiled != nil && n > 1; err != nil || p.long.Load() != want {
			t.Errorf("after %v, %v: the next call starts in the sliced form: %v", result, err, p.long.Load())
		}
	}
}

// startEndless starts a run that only cancel can end, and returns once the run has used several slices.
func startEndless(t *testing.T, config Config) (p *Program, cancel func(), ended <-chan error) {
	t.Helper()
	config.OnDivergence = func(d Divergence) { t.Errorf("divergence %+v", d) }
	p = load(t, newEngine(t, config), endless())
	ctx, cancel := context.WithCancel(t.Context())
	running := make(chan struct{})
	signal := sync.OnceFunc(func() { close(running) })
	ctx = runhooks.With(ctx, runhooks.Hooks{Pause: func() error {
		signal()
		return nil
	}})
	errs := make(chan error, 1)
	go func() {
		result, err := p.RunContext(ctx, nil, MaxFuel)
		if result.Output != nil {
			t.Errorf("an endless run has the result %v", result)
		}
		errs <- err
	}()
	<-running
	return p, cancel, errs
}

// With one thread, this goroutine runs only if the runtime can preempt the module. Without preemption, the test hangs.
func TestACollectionEndsDuringAnEndlessRun(t *testing.T) {
	for _, threads := range []int{1, 4} {
		for _, interpreted := range []bool{false, true} {
			t.Run(fmt.Sprintf("threads=%d,interpreted=%v", threads, interpreted), func(t *testing.T) {
				defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(threads))
				p, cancel, ended := startEndless(t, Config{InterpreterOnly: interpreted, CrossCheck: CrossCheckAlways})
				runtime.GC()
				if len(ended) != 0 {
					t.Error("the run ended before it was cancelled")
				}
				cancel()
				if err := <-ended; !errors.Is(err, context.Canceled) {
					t.Errorf("the cancelled run returned %v", err)
				}
				if stats := p.Stats(); stats != (Stats{Interpreted: p.compiled == nil}) {
					t.Errorf("the cancelled run counts: %+v", stats)
				}
			})
		}
	}
}

// Each slice is stopped in turn, first those of the compiler and then those of its cross-check.
func TestAStoppedRunIsNoResultAndLeavesNoTrace(t *testing.T) {
	e := newEngine(t, Config{CrossCheck: CrossCheckAlways, OnDivergence: func(d Divergence) {
		t.Errorf("divergence %+v", d)
	}})
	p := load(t, e, countDown(returns(0, w.I64Const(7))))
	input := iterations(compiledSlice / 10)
	want, err := p.Run(input, MaxFuel)
	if err != nil {
		t.Fatal(err)
	}
	errStop := errors.New("stop")
	for stopAt := 1; stopAt <= 5; stopAt++ {
		pauses := 0
		ctx := runhooks.With(t.Context(), runhooks.Hooks{Pause: func() error {
			if pauses++; pauses == stopAt {
				return errStop
			}
			return nil
		}})
		if got, err := p.RunContext(ctx, input, MaxFuel); !errors.Is(err, errStop) || got.Output != nil {
			t.Errorf("stopped at pause %d: %v, %v", stopAt, got, err)
		}
	}
	if got, err := p.Run(input, MaxFuel); err != nil || !got.Equal(want) || p.Stats().Calls != 2 {
		t.Errorf("afterwards: %v, %v, %+v, want %v", got, err, p.Stats(), want)
	}
}

func TestACancelledCallDoesNotWaitForAnInstance(t *testing.T) {
	p, cancel, ended := startEndless(t, Config{InterpreterOnly: true, MaxInstances: 1})
	ctx, leave := context.WithCancel(t.Context())
	leave()
	if _, err := p.authority.execute(ctx, nil, MaxFuel); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	cancel()
	<-ended
}

// failing is a function whose call fails inside the engine.
type failing struct {
	api.Function
	err error
}

func (f failing) CallWithStack(context.Context, []uint64) error { return f.err }

func TestOnlyATrapIsAResult(t *testing.T) {
	p := load(t, newEngine(t, Config{}), w.Minimal().Encode())
	failures := []string{
		"stack overflow",
		"wasm error: stack overflow\nwasm stack trace:",
		"runtime error: index out of range [1] with length 1 (recovered by wazero)\nwasm stack trace:",
		"BUG: unreachable (recovered by wazero)\nwasm stack trace:",
		"module closed with exit_code(0)",
	}
	for name, x := range executors(p) {
		for _, failure := range failures {
			mustExecute(t, x, nil, plenty)
			in := x.(*pool).idle[0]
			in.measure = failing{err: errors.New(failure)}
			if got, err := x.execute(t.Context(), nil, plenty); !errors.Is(err, ErrEngine) || got.Output != nil {
				t.Errorf("%s, %q: %v, %v", name, failure, got, err)
			}
		}
	}
}

func TestEveryTrapIsAResult(t *testing.T) {
	const drop = 0x1a
	bodies := map[string][]byte{
		"unreachable":     w.Op(0x00),
		"division by 0":   w.Cat(w.I32Const(1), w.Get(0), w.Op(0x6d, drop)),
		"remainder of 0":  w.Cat(w.I64Const(1), w.I64Const(0), w.Op(0x82, drop)),
		"32-bit overflow": w.Cat(w.I32Const(-1<<31), w.I32Const(-1), w.Op(0x6d, drop)),
		"64-bit overflow": w.Cat(w.I64Const(-1<<63), w.I64Const(-1), w.Op(0x7f, drop)),
		"load":            w.Cat(w.I32Const(-1), w.Store(0x29, 0, 0), w.Op(drop)),
		"largest offset":  w.Cat(w.I32Const(-1), w.Store(0x2d, 0, 1<<32-1), w.Op(drop)),
		"store":           w.Cat(w.I32Const(-4), w.I64Const(1), w.Store(0x37, 0, 0)),
	}
	e := newEngine(t, Config{})
	for trap, body := range bodies {
		p := load(t, e, w.WithMeasure(nil, body, returns(0, w.I64Const(0))).Encode())
		for name, x := range executors(p) {
			if got, err := x.execute(t.Context(), nil, plenty); err != nil || !got.Equal(failed(Trapped, plenty)) {
				t.Errorf("%s, %s: %v, %v", trap, name, got, err)
			}
		}
	}
}

func TestPausedRunsLeaveFewIdleInstances(t *testing.T) {
	runs := runtime.GOMAXPROCS(0) + 3
	e := newEngine(t, Config{InterpreterOnly: true, MaxInstances: runs})
	p := load(t, e, countDown(returns(0, w.I64Const(7))))
	var paused, ended sync.WaitGroup
	paused.Add(runs)
	for range runs {
		ended.Go(func() {
			arrive := sync.OnceFunc(paused.Done)
			ctx := runhooks.With(t.Context(), runhooks.Hooks{Pause: func() error {
				arrive()
				paused.Wait()
				return nil
			}})
			if got, err := p.RunContext(ctx, iterations(interpretedSlice/10), MaxFuel); err != nil || got.Refused() {
				t.Errorf("got %v, %v", got, err)
			}
		})
	}
	ended.Wait()
	if idle := len(p.authority.(*pool).idle); idle != runtime.GOMAXPROCS(0) {
		t.Errorf("%d idle instances after %d concurrent runs", idle, runs)
	}
}
