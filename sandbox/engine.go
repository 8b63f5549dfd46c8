package sandbox

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"

	"github.com/lacre-metrology/lacre/sandbox/internal/metering"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// CrossCheckShare is the share of a machine's CPU that cross-checks may take.
const CrossCheckShare = 0.05

// Config tunes an Engine. The zero value is usable.
type Config struct {
	// MaxInstances bounds the concurrent calls of one Program, and with it
	// memory: at most 3 x MaxInstances x 4 MiB per Program. Default GOMAXPROCS.
	MaxInstances int
	// InterpreterOnly disables the compiler. The compiler is always disabled on architectures other than amd64.
	InterpreterOnly bool
	// CrossCheck chooses which compiled calls are repeated on the interpreter.
	CrossCheck CrossCheck
	// CrossCheckShare bounds budgeted cross-checks to this share of the CPU
	// (of GOMAXPROCS cores). Default CrossCheckShare.
	CrossCheckShare float64
	// CrossCheckWait is how long Run waits for a budgeted cross-check. After that, Run returns the compiler's result
	// and the check continues in the background. With 0, Run waits for every check.
	CrossCheckWait time.Duration
	// OnDivergence, if set, is called when the engines disagree, so that a SecurityEvent can be recorded. It runs
	// on the goroutine that called Run, unless CrossCheckWait is set. It may be called concurrently, and more than
	// once for a module if calls overlap. It must not close the program or the engine, because Close waits for calls
	// and checks in flight.
	OnDivergence func(Divergence)
}

// CrossCheck chooses which compiled calls are repeated on the interpreter.
type CrossCheck uint8

// Cross-check modes.
const (
	// CrossCheckBudgeted repeats calls while the CPU budget lasts, refusals first.
	CrossCheckBudgeted CrossCheck = iota
	// CrossCheckAlways repeats every call. It is for type tests and audits.
	CrossCheckAlways
	// CrossCheckNever repeats no calls. It is for benchmarks.
	CrossCheckNever
)

// ParseCrossCheck reads the name of a mode: always, budgeted or never.
func ParseCrossCheck(name string) (CrossCheck, error) {
	switch name {
	case "always":
		return CrossCheckAlways, nil
	case "budgeted":
		return CrossCheckBudgeted, nil
	case "never":
		return CrossCheckNever, nil
	}
	return 0, fmt.Errorf("cross-check is %q, want always, budgeted or never", name)
}

// Divergence is a call on which compiler and interpreter disagreed.
type Divergence struct {
	Module      [32]byte // SHA-256 of the module
	Input       []byte   // the input of Run; do not modify or retain it
	FuelLimit   uint64
	Compiled    Result // the compiled code's result
	Interpreted Result // the interpreter's result, which Run returns if it waited for the check
}

// Engine holds the two WebAssembly engines. It is safe for concurrent use.
type Engine struct {
	config      Config
	interpreter wazero.Runtime
	compiler    wazero.Runtime // nil when only the interpreter is used
	budget      *budget

	mu         sync.Mutex
	closed     bool                      // guarded by mu
	programs   map[*Program]struct{}     // guarded by mu
	distrusted map[[32]byte]*atomic.Bool // guarded by mu; the flags are shared with programs
}

// NewEngine starts the interpreter and, on amd64, the compiler. The compiler of wazero v1.12.0 has known integer
// miscompilations on arm64 (wazero#2508), and there is an open report about the optimising compiler in general
// (wazero#2516). That is why results are cross-checked.
func NewEngine(ctx context.Context, config Config) (*Engine, error) {
	if config.MaxInstances <= 0 {
		config.MaxInstances = runtime.GOMAXPROCS(0)
	}
	if config.CrossCheckShare == 0 {
		config.CrossCheckShare = CrossCheckShare
	}
	if config.CrossCheckShare < 0 || config.CrossCheckShare > 1 {
		return nil, fmt.Errorf("%w: CrossCheckShare is %v, must be in 0 to 1", ErrEngine, config.CrossCheckShare)
	}
	e := &Engine{
		config:      config,
		interpreter: wazero.NewRuntimeWithConfig(ctx, runtimeConfig(wazero.NewRuntimeConfigInterpreter())),
		budget:      newBudget(config.CrossCheckShare*float64(runtime.GOMAXPROCS(0)), time.Now),
		programs:    make(map[*Program]struct{}),
		distrusted:  make(map[[32]byte]*atomic.Bool),
	}
	if runtime.GOARCH == "amd64" && !config.InterpreterOnly {
		e.compiler = newCompiler(ctx)
	}
	err := provideRefuel(ctx, e.interpreter)
	if err == nil && e.compiler != nil {
		err = provideRefuel(ctx, e.compiler)
	}
	if err != nil {
		return nil, errors.Join(err, e.Close(ctx))
	}
	return e, nil
}

// newCompiler returns nil if the processor or operating system does not support the compiler, which wazero reports
// by panicking.
func newCompiler(ctx context.Context) (r wazero.Runtime) {
	defer func() {
		if recover() != nil {
			r = nil
		}
	}()
	return wazero.NewRuntimeWithConfig(ctx, runtimeConfig(wazero.NewRuntimeConfigCompiler()))
}

// runtimeConfig applies the settings shared by both engines. WithCloseOnContextDone stays off, because it makes
// calls ten times slower than stopping between slices of fuel. There is no compilation cache, because code on disk
// would be an unapproved input.
func runtimeConfig(c wazero.RuntimeConfig) wazero.RuntimeConfig {
	return c.WithCoreFeatures(api.CoreFeaturesV1).
		WithMemoryLimitPages(profile.MaxMemoryPages).
		WithMemoryCapacityFromMax(true).
		WithDebugInfoEnabled(false).
		WithCloseOnContextDone(false)
}

// Load checks a module against the profile, adds fuel and compiles it. If the module violates the profile, the error
// is a *profile.Error. Any other error is ErrClosed or wraps ErrEngine. When only the compiler fails, the program
// runs on the interpreter.
func (e *Engine) Load(ctx context.Context, module []byte) (*Program, error) {
	if e.isClosed() {
		return nil, ErrClosed
	}
	checked, err := profile.Check(module)
	if err != nil {
		return nil, err
	}
	sliced := metering.Form{Sliced: true}
	authority, err := newPool(ctx, e.interpreter, checked, sliced, interpretedSlice, e.config.MaxInstances)
	if err != nil {
		return nil, err
	}
	p := &Program{engine: e, module: checked, authority: authority, background: newBackgroundChecks()}
	if e.compiler != nil {
		standalone := metering.Form{}
		if compiled, err := newPool(ctx, e.compiler, checked, standalone, MaxFuel, e.config.MaxInstances); err == nil {
			p.compiled = compiled
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed { // the engine was closed during compilation
		return nil, errors.Join(ErrClosed, p.release(ctx))
	}
	p.distrusted = e.flag(checked.Digest)
	e.programs[p] = struct{}{}
	return p, nil
}

func (e *Engine) isClosed() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.closed
}

// Distrust restricts the module with this digest to the interpreter, as a divergence does. Use it for a module
// whose divergence was recorded before this process started.
func (e *Engine) Distrust(digest [32]byte) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.flag(digest).Store(true)
}

// flag returns the distrust flag of a digest. Called with mu held.
func (e *Engine) flag(digest [32]byte) *atomic.Bool {
	if e.distrusted[digest] == nil {
		e.distrusted[digest] = new(atomic.Bool)
	}
	return e.distrusted[digest]
}

// Close closes every program, as Program.Close does, and both engines.
func (e *Engine) Close(ctx context.Context) error {
	e.mu.Lock()
	e.closed = true
	programs := make([]*Program, 0, len(e.programs))
	for p := range e.programs {
		programs = append(programs, p)
	}
	e.mu.Unlock()
	var errs []error
	for _, p := range programs {
		errs = append(errs, p.Close(ctx))
	}
	errs = append(errs, e.interpreter.Close(ctx))
	if e.compiler != nil {
		errs = append(errs, e.compiler.Close(ctx))
	}
	return errors.Join(errs...)
}
