package sandbox

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// executor runs a module on one engine. Tests substitute an executor that computes wrong results.
type executor interface {
	// execute runs measure once on a pristine instance. An error means that the
	// engine failed, not the module. Calls may be concurrent.
	execute(input []byte, fuelLimit uint64) (Result, error)
	close(ctx context.Context) error
}

// Program is a loaded module. It is safe for concurrent use.
type Program struct {
	engine     *Engine
	module     *profile.Module
	authority  executor
	compiled   executor     // nil if the compiler is not in use
	distrusted *atomic.Bool // if true, only the interpreter is used; shared by all programs with this digest

	running sync.RWMutex // each call holds a read lock, and Close holds the write lock
	closed  bool         // guarded by the running lock

	calls, checks, divergences atomic.Uint64

	// These fields are used only with Config.CrossCheckWait.
	background sync.WaitGroup // the goroutines of cross-checks
	quick      atomic.Bool    // whether Run got the result of the last cross-check
	alone      atomic.Bool    // whether a check that is expected to be slow is running
}

// Stats counts the calls of a Program since Load.
type Stats struct {
	Calls       uint64 // calls of Run that yielded a result
	CrossChecks uint64 // calls that were repeated on the interpreter
	Divergences uint64 // cross-checks that differed
	Interpreted bool   // the program runs on the interpreter alone
}

// Module describes the loaded module.
func (p *Program) Module() *profile.Module { return p.module }

// Stats returns the counters.
func (p *Program) Stats() Stats {
	return Stats{
		Calls: p.calls.Load(), CrossChecks: p.checks.Load(), Divergences: p.divergences.Load(),
		Interpreted: p.compiled == nil || p.distrusted.Load(),
	}
}

// Run executes measure once on input, using at most fuelLimit fuel. Anything that the module does, including failing,
// yields a Result. An error (ErrClosed, ErrFuelLimit, ErrEngine) means that there is no result, and the caller must
// abstain. Run takes no context, because fuel limits its duration. It neither modifies nor retains the input.
func (p *Program) Run(input []byte, fuelLimit uint64) (Result, error) {
	if fuelLimit > MaxFuel {
		return Result{}, fmt.Errorf("%w: %d, at most %d", ErrFuelLimit, fuelLimit, uint64(MaxFuel))
	}
	p.running.RLock()
	defer p.running.RUnlock()
	if p.closed {
		return Result{}, ErrClosed
	}
	result, err := p.run(input, fuelLimit)
	if err == nil {
		p.calls.Add(1)
	}
	return result, err
}

func (p *Program) run(input []byte, fuelLimit uint64) (Result, error) {
	if uint64(len(input)) > uint64(p.module.InputCap) {
		return failed(InputTooLarge, fuelLimit), nil
	}
	if p.compiled == nil || p.distrusted.Load() {
		return p.authority.execute(input, fuelLimit)
	}
	result, err := p.compiled.execute(input, fuelLimit)
	if err != nil {
		return result, err
	}
	return p.crossCheck(input, fuelLimit, result)
}

// Close waits for calls and cross-checks in flight, and releases the program. A second Close does nothing.
func (p *Program) Close(ctx context.Context) error {
	p.running.Lock()
	defer p.running.Unlock()
	if p.closed {
		return nil
	}
	p.closed = true
	p.background.Wait()
	p.engine.mu.Lock()
	delete(p.engine.programs, p)
	p.engine.mu.Unlock()
	return p.release(ctx)
}

func (p *Program) release(ctx context.Context) error {
	err := p.authority.close(ctx)
	if p.compiled != nil {
		err = errors.Join(err, p.compiled.close(ctx))
	}
	return err
}
