package sandbox

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// backgroundChecks holds the state of a program's cross-checks that may outlive their calls.
type backgroundChecks struct {
	running   sync.WaitGroup
	ctx       context.Context // the checks' context, which only stop ends
	stop      context.CancelFunc
	quickFuel atomic.Uint64 // a check of at most this much fuel is expected to end within Config.CrossCheckWait
	slow      atomic.Int32  // running checks that are expected or have proved to be slow
}

// firstQuickFuel is a program's quickFuel before any check has ended. It takes the interpreter a few milliseconds.
const firstQuickFuel = 16 * interpretedSlice

func newBackgroundChecks() *backgroundChecks {
	b := new(backgroundChecks)
	b.quickFuel.Store(firstQuickFuel)
	b.ctx, b.stop = context.WithCancel(context.Background())
	return b
}

// wait waits for the checks, and stops them when ctx ends.
func (b *backgroundChecks) wait(ctx context.Context) {
	defer b.stop()
	release := context.AfterFunc(ctx, b.stop)
	defer release()
	b.running.Wait()
}

// learn updates quickFuel from the duration of a check. While the program is indebted, it can only lower quickFuel.
// Otherwise inputs that are slow for their fuel would be checked beyond the budget.
func (b *backgroundChecks) learn(result Result, took, wait time.Duration, indebted bool) {
	if result.Outcome != Completed && result.Outcome != OutOfFuel {
		return // other failures report more fuel than they used
	}
	fuel := float64(result.FuelUsed) * float64(wait) / float64(max(took, 1))
	quickFuel := uint64(min(fuel, MaxFuel))
	if indebted {
		quickFuel = min(quickFuel, b.quickFuel.Load())
	}
	b.quickFuel.Store(quickFuel)
}

// compareInBackground is like compare, but returns the compiler's result if the check outlasts Config.CrossCheckWait.
//
// The budget is charged only when a check ends. Calls whose checks are not expected to be quick are therefore checked
// one at a time, and only after this program's earlier slow checks are paid for.
func (p *Program) compareInBackground(ctx context.Context, input []byte, fuelLimit uint64,
	compiled Result) (Result, error) {
	checks := p.background
	alone := compiled.FuelUsed > checks.quickFuel.Load()
	if alone && (p.engine.budget.indebted(p) || !checks.slow.CompareAndSwap(0, 1)) {
		return compiled, nil
	}

	type outcome struct {
		result Result
		err    error
	}
	checked := make(chan outcome) // unbuffered, so that the check learns whether the call returned its result
	gaveUp := make(chan struct{})
	// The check may outlive the call, after which the caller owns these bytes.
	input = bytes.Clone(input)
	expected := compiled
	expected.Output = bytes.Clone(compiled.Output)
	checks.running.Go(func() {
		result, err := p.compareAndPay(input, fuelLimit, expected)
		if alone {
			checks.slow.Add(-1)
		}
		select {
		case checked <- outcome{result, err}:
		case <-gaveUp:
			if !alone {
				checks.slow.Add(-1)
			}
			if err == nil && !result.Equal(expected) {
				notifyDiverged(ctx, true)
			}
		}
	})

	select {
	case o := <-checked:
		if o.err == nil && !o.result.Equal(compiled) {
			notifyDiverged(ctx, false)
		}
		return o.result, o.err
	case <-time.After(p.engine.config.CrossCheckWait):
		if !alone { // the expectation was wrong
			checks.quickFuel.Store(compiled.FuelUsed / 2)
			checks.slow.Add(1)
		}
		close(gaveUp)
		return compiled, nil
	}
}

// compareAndPay is like compare, but also charges the budget. A slow check becomes a debt of this program.
func (p *Program) compareAndPay(input []byte, fuelLimit uint64, compiled Result) (Result, error) {
	budget := p.engine.budget
	wait := p.engine.config.CrossCheckWait
	began := budget.now()
	result, err := p.compare(p.background.ctx, input, fuelLimit, compiled)
	took := budget.now().Sub(began)

	if took > wait {
		budget.borrow(p, took)
	} else {
		budget.charge(compiled.Refused(), took)
	}
	if err == nil {
		p.background.learn(result, took, wait, budget.indebted(p))
	}
	return result, err
}
