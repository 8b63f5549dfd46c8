package sandbox

import (
	"bytes"
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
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
