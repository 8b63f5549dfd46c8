package sandbox

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/internal/node/runhooks"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

const checkWait = 100 * time.Millisecond

// slow is an engine that takes simulated time.
type slow struct {
	executor
	takes time.Duration
	calls atomic.Int64
}

func (s *slow) execute(ctx context.Context, input []byte, fuelLimit uint64) (Result, error) {
	s.calls.Add(1)
	<-time.After(s.takes)
	return s.executor.execute(ctx, input, fuelLimit)
}

// loadSlow loads a module whose interpreter takes the given time, and whose compiled results pass through change.
func loadSlow(t *testing.T, e *Engine, takes time.Duration, change func(Result) Result) (*Program, *slow) {
	t.Helper()
	p := load(t, e, counting())
	withFault(p, change)
	interpreter := &slow{executor: p.authority, takes: takes}
	p.authority = interpreter
	return p, interpreter
}

func unchanged(r Result) Result { return r }

func moreFuel(r Result) Result {
	r.FuelUsed++
	return r
}

func TestAQuickCrossCheckStillDecidesTheResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reported Divergence
		e := newEngine(t, Config{CrossCheckWait: checkWait, OnDivergence: func(d Divergence) { reported = d }})
		p, _ := loadSlow(t, e, checkWait/2, moreFuel)
		got, err := p.Run(nil, plenty)
		if err != nil || !got.Equal(reported.Interpreted) || got.Equal(reported.Compiled) {
			t.Errorf("got %v and %v after %+v", got, err, reported)
		}
	})
}

func TestASlowCrossCheckFindsADivergenceInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reported []Divergence
		e := newEngine(t, Config{CrossCheckWait: checkWait, OnDivergence: func(d Divergence) {
			d.Input = bytes.Clone(d.Input)
			reported = append(reported, d)
		}})
		p, _ := loadSlow(t, e, time.Minute, moreFuel)
		input := []byte("in")
		got, err := p.Run(input, plenty)
		if err != nil || p.Stats().CrossChecks != 0 {
			t.Fatalf("Run waited for the check: %v, %+v", err, p.Stats())
		}
		output := bytes.Clone(got.Output)
		copy(input, "xx") // the caller owns both again
		got.Output[8]++
		if err := p.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		if len(reported) != 1 || !p.Stats().Interpreted {
			t.Fatalf("after Close: %d divergences, %+v", len(reported), p.Stats())
		}
		if d := reported[0]; string(d.Input) != "in" || !bytes.Equal(d.Compiled.Output, output) {
			t.Errorf("the check saw the caller's later changes: %+v", d)
		}
	})
}

func TestSlowCrossChecksKeepToTheBudgetAndLeaveHalfOfIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const share, total = 0.1, 5 * time.Minute
		const heavyCheck, lightCheck = 3 * time.Second, 10 * time.Millisecond
		e := newEngine(t, Config{CrossCheckWait: checkWait})
		e.budget = newBudget(share, time.Now)
		heavy, heavyInterpreter := loadSlow(t, e, heavyCheck, unchanged)
		light, lightInterpreter := loadSlow(t, e, lightCheck, unchanged)
		for end := time.Now().Add(total); time.Now().Before(end); {
			for _, p := range []*Program{heavy, light} {
				if _, err := p.Run(nil, plenty); err != nil {
					t.Fatal(err)
				}
				<-time.After(20 * time.Millisecond)
			}
		}
		allowed := time.Duration(share * float64(total))
		onHeavy := time.Duration(heavyInterpreter.calls.Load()) * heavyCheck
		onLight := time.Duration(lightInterpreter.calls.Load()) * lightCheck
		if onHeavy+onLight > allowed+heavyCheck+burst || min(onHeavy, onLight) < allowed*4/10 {
			t.Errorf("checks took %s for the heavy module and %s for the light one, and %s are allowed", onHeavy,
				onLight, allowed)
		}
		<-time.After(heavyCheck) // the last check ends
	})
}

// checkedWithin calls a program once a second, and reports whether one of the calls was repeated on the interpreter.
func checkedWithin(t *testing.T, p *Program, input []byte, seconds int) bool {
	t.Helper()
	before := p.Stats().CrossChecks
	for range seconds {
		if _, err := p.Run(input, plenty); err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Second)
	}
	return p.Stats().CrossChecks > before
}

func TestASlowCheckDelaysOnlyItsOwnModule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEngine(t, Config{CrossCheckWait: checkWait})
		e.budget = newBudget(0.1, time.Now)
		heavy, heavyInterpreter := loadSlow(t, e, time.Minute, unchanged)
		if !checkedWithin(t, heavy, nil, 61) {
			t.Fatal("the slow check did not end")
		}

		light, _ := loadSlow(t, e, time.Millisecond, unchanged)
		if !checkedWithin(t, light, nil, 1) {
			t.Error("a light module's first call was not checked")
		}
		// A small debt is not queued behind the large one.
		medium, _ := loadSlow(t, e, 2*checkWait, unchanged)
		for i := range 3 {
			if !checkedWithin(t, medium, nil, 10) {
				t.Errorf("check %d of a module with checks of %v is late", i, 2*checkWait)
			}
		}
		checkedWithin(t, heavy, nil, 60)
		if calls := heavyInterpreter.calls.Load(); calls != 1 {
			t.Errorf("the heavy module was checked %d times before its debt was paid", calls)
		}
	})
}

// metered is an engine that takes a simulated millisecond for each 100 fuel.
type metered struct{ executor }

func (m metered) execute(ctx context.Context, input []byte, fuelLimit uint64) (Result, error) {
	result, err := m.executor.execute(ctx, input, fuelLimit)
	if err != nil {
		return Result{}, err
	}
	return result, sleep.For(ctx, time.Duration(result.FuelUsed)*time.Millisecond/100)
}

func TestACostlySampleLeavesItsModulesCheapCallsChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEngine(t, Config{CrossCheckWait: checkWait})
		e.budget = newBudget(0.1, time.Now)
		p := load(t, e, countDown(returns(0, w.I64Const(7))))
		withFault(p, unchanged)
		p.authority = metered{p.authority}
		cheap := iterations(1)
		costly := iterations(40_000) // its check takes about 10 s
		checkedWithin(t, p, cheap, 1)
		checkedWithin(t, p, costly, 1)
		for second := range 20 { // during the slow check, and while it is repaid
			if !checkedWithin(t, p, cheap, 1) {
				t.Fatalf("no cheap call was checked in second %d", second)
			}
		}
		if !e.budget.indebted(p) {
			t.Error("the costly call was not checked")
		}
	})
}

func TestCheapCallsAreCheckedIfTheFirstCallIsCostly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := load(t, newEngine(t, Config{CrossCheckWait: checkWait}), countDown(returns(0, w.I64Const(7))))
		withFault(p, unchanged)
		p.authority = metered{p.authority}
		checkedWithin(t, p, iterations(40_000), 1)
		if !checkedWithin(t, p, iterations(1), 1) {
			t.Error("a cheap call was not checked during the slow check")
		}
		<-time.After(time.Minute) // the slow check ends
	})
}

// slowOnInput is an engine that takes a simulated second for one input, and no time for any other.
type slowOnInput struct {
	executor
	input     []byte
	slowCalls atomic.Int64
}

func (s *slowOnInput) execute(ctx context.Context, input []byte, fuelLimit uint64) (Result, error) {
	if bytes.Equal(input, s.input) {
		s.slowCalls.Add(1)
		<-time.After(time.Second)
	}
	return s.executor.execute(ctx, input, fuelLimit)
}

func TestChecksThatAreSlowerThanTheirFuelKeepToTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const share, rounds = 0.1, 100
		e := newEngine(t, Config{CrossCheckWait: checkWait})
		e.budget = newBudget(share, time.Now)
		p := load(t, e, countDown(returns(0, w.I64Const(7))))
		withFault(p, unchanged)
		interpreter := &slowOnInput{executor: p.authority, input: iterations(100)}
		p.authority = interpreter
		began := time.Now()
		for range rounds {
			checkedWithin(t, p, iterations(1), 1)
			checkedWithin(t, p, interpreter.input, 1)
		}
		allowed := int64(share*time.Since(began).Seconds()) + 2
		if calls := interpreter.slowCalls.Load(); calls == 0 || calls > allowed {
			t.Errorf("%d checks of a second each, want 1 to %d", calls, allowed)
		}
	})
}

func TestADivergenceIsReportedToItsOwnCall(t *testing.T) {
	cases := map[string]struct {
		config Config
		takes  time.Duration
		change func(Result) Result
		want   []bool // the argument of each call of the hook
	}{
		"awaited":   {Config{CrossCheck: CrossCheckAlways}, time.Minute, moreFuel, []bool{false}},
		"quick":     {Config{CrossCheckWait: checkWait}, checkWait / 2, moreFuel, []bool{false}},
		"late":      {Config{CrossCheckWait: checkWait}, time.Minute, moreFuel, []bool{true}},
		"agreement": {Config{CrossCheckWait: checkWait}, time.Minute, unchanged, nil},
	}
	for name, c := range cases {
		synctest.Test(t, func(t *testing.T) {
			p, _ := loadSlow(t, newEngine(t, c.config), c.takes, c.change)
			var got []bool
			ctx, cancel := context.WithCancel(t.Context())
			ctx = runhooks.With(ctx, runhooks.Hooks{Diverged: func(late bool) { got = append(got, late) }})
			_, err := p.RunContext(ctx, nil, plenty)
			cancel() // the check outlives the call's context
			if err := errors.Join(err, p.Close(t.Context())); err != nil || !slices.Equal(got, c.want) {
				t.Errorf("%s: reported %v, %v, want %v", name, got, err, c.want)
			}
		})
	}
}

func TestCloseStopsASlowCheckWhenItsContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := load(t, newEngine(t, Config{CrossCheckWait: checkWait}), countDown(returns(0, w.I64Const(7))))
		withFault(p, moreFuel)
		p.authority = metered{p.authority}
		if _, err := p.Run(iterations(40_000), plenty); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := p.Close(ctx); err != nil || p.Stats() != (Stats{Calls: 1}) {
			t.Errorf("%v, %+v; want neither a check nor a divergence", err, p.Stats())
		}
	})
}
