package sandbox

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/sandbox/internal/metering"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// executor runs a module on one engine. Tests substitute an executor that computes wrong results.
type executor interface {
	// execute runs measure once on a pristine instance. An error means that the call was stopped or that the engine
	// failed, never that the module failed. Calls may be concurrent.
	execute(ctx context.Context, input []byte, fuelLimit uint64) (Result, error)
	close(ctx context.Context) error
}

// Program is a loaded module. It is safe for concurrent use.
type Program struct {
	engine     *Engine
	module     *profile.Module
	authority  executor
	compiled   executor     // the compiled standalone form; nil if the compiler is not in use
	distrusted *atomic.Bool // if true, only the interpreter is used; shared by all programs with this digest

	compileSliced sync.Once
	sliced        executor    // the compiled sliced form, or nil; set by compileSliced
	long          atomic.Bool // whether the next compiled call starts in the sliced form

	running sync.RWMutex // each call holds a read lock, and Close holds the write lock
	closed  bool         // guarded by the running lock

	calls, checks, divergences atomic.Uint64

	background *backgroundChecks // used only with Config.CrossCheckWait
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
// abstain. Only fuel limits the duration of Run. It neither modifies nor retains the input.
func (p *Program) Run(input []byte, fuelLimit uint64) (Result, error) {
	return p.RunContext(context.Background(), input, fuelLimit)
}

// RunContext is like Run, but stops soon after ctx ends and returns ctx.Err(). A stopped call has no result.
func (p *Program) RunContext(ctx context.Context, input []byte, fuelLimit uint64) (Result, error) {
	if err := ctx.Err(); err != nil {
		return Result{}, err
	}
	if fuelLimit > MaxFuel {
		return Result{}, fmt.Errorf("%w: %d, at most %d", ErrFuelLimit, fuelLimit, uint64(MaxFuel))
	}
	p.running.RLock()
	defer p.running.RUnlock()
	if p.closed {
		return Result{}, ErrClosed
	}
	result, err := p.run(ctx, input, fuelLimit)
	if err == nil {
		p.calls.Add(1)
	}
	return result, err
}

func (p *Program) run(ctx context.Context, input []byte, fuelLimit uint64) (Result, error) {
	if uint64(len(input)) > uint64(p.module.InputCap) {
		return failed(InputTooLarge, fuelLimit), nil
	}
	if p.compiled == nil || p.distrusted.Load() {
		return p.authority.execute(ctx, input, fuelLimit)
	}
	result, err := p.runCompiled(ctx, input, fuelLimit)
	if err != nil {
		return result, err
	}
	return p.crossCheck(ctx, input, fuelLimit, result)
}

// runCompiled runs a call on the compiler. The standalone form is up to 6 % faster than the sliced form, but cannot be
// interrupted, so it gets only one slice of fuel. A call that needs more restarts in the sliced form, and later
// calls start there for as long as they need more too.
func (p *Program) runCompiled(ctx context.Context, input []byte, fuelLimit uint64) (Result, error) {
	if !p.long.Load() {
		result, err := p.compiled.execute(ctx, input, min(fuelLimit, compiledSlice))
		if err != nil || result.Outcome == Completed || fuelLimit <= compiledSlice {
			return result, err
		}
		if result.Outcome != OutOfFuel {
			return failed(result.Outcome, fuelLimit), nil
		}
	}
	result, err := p.slicedForm(ctx).execute(ctx, input, fuelLimit)
	p.long.Store(result.FuelUsed > compiledSlice)
	return result, err
}

// maxUntrackedBytes is the largest memory that is restored as a whole after a long call. That takes about a tenth of
// the time of one slice, whereas tracking the stores can take a quarter of the call.
const maxUntrackedBytes = 1 << 20

// slicedForm returns the executor for calls that need several slices. It compiles the sliced form on first use,
// because most programs never need it. If the compiler fails, such calls run on the interpreter.
func (p *Program) slicedForm(ctx context.Context) executor {
	p.compileSliced.Do(func() {
		e := p.engine
		ctx := context.WithoutCancel(ctx) // later calls need the result too
		form := metering.Form{Sliced: true, Untracked: p.module.MemoryBytes <= maxUntrackedBytes}
		sliced, err := newPool(ctx, e.compiler, p.module, form, compiledSlice, e.config.MaxInstances)
		if err == nil {
			p.sliced = sliced
		}
	})
	if p.sliced == nil {
		return p.authority
	}
	return p.sliced
}

// Close waits for calls and cross-checks in flight, and releases the program. When ctx ends, it stops the checks that
// run in the background. A second Close does nothing.
func (p *Program) Close(ctx context.Context) error {
	p.running.Lock()
	defer p.running.Unlock()
	if p.closed {
		return nil
	}
	p.closed = true
	p.background.wait(ctx)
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
	if p.sliced != nil {
		err = errors.Join(err, p.sliced.close(ctx))
	}
	return err
}
