package sandbox

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"

	"github.com/lacre-metrology/lacre/sandbox/internal/metering"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// pool executes one module on one engine, with as many instances as there are
// concurrent calls, up to its bound. An idle instance is always pristine.
type pool struct {
	runtime  wazero.Runtime
	compiled wazero.CompiledModule
	module   *profile.Module
	form     metering.Form
	state    []metering.State
	image    []byte        // memory after instantiation, up to the last data byte
	slice    int64         // the fuel that a call gets at a time; MaxFuel for the standalone form
	slots    chan struct{} // one token for each running call
	maxIdle  int           // further instances are discarded, so that a burst of calls does not keep its memory

	mu   sync.Mutex
	idle []*instance // a stack, so that the most recently used instance is reused first; guarded by mu
}

// newPool compiles a module in the given form. It recovers from a compiler panic on unexpected input, which must not
// crash the node.
func newPool(ctx context.Context, r wazero.Runtime, m *profile.Module, form metering.Form, slice int64,
	bound int) (p *pool, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			p, err = nil, fmt.Errorf("%w: compiling module %x: panic: %v", ErrEngine, m.Digest, cause)
		}
	}()
	compiled, err := r.CompileModule(ctx, metering.Rewrite(m, form))
	if err != nil {
		return nil, fmt.Errorf("%w: compiling module %x: %w", ErrEngine, m.Digest, err)
	}
	return &pool{
		runtime: r, compiled: compiled, module: m, form: form, state: metering.States(m), image: m.InitialData(),
		slice: slice, slots: make(chan struct{}, bound), maxIdle: runtime.GOMAXPROCS(0),
	}, nil
}

func (p *pool) execute(ctx context.Context, input []byte, fuelLimit uint64) (Result, error) {
	select {
	case p.slots <- struct{}{}:
	case <-ctx.Done():
		return Result{}, ctx.Err()
	}
	defer func() { <-p.slots }()

	in, err := p.take()
	if err != nil {
		return Result{}, err
	}
	result, reusable, err := in.call(ctx, p.module, input, fuelLimit)
	if reusable {
		p.restore(in, len(input))
	}
	if !reusable || !p.keep(in) {
		// Ignore the error. Nothing depends on a discarded instance, and its memory is garbage collected.
		_ = in.module.Close(context.WithoutCancel(ctx))
	}
	return result, err
}

// keep adds a pristine instance to the idle ones, and reports whether there was room for it.
func (p *pool) keep(in *instance) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) >= p.maxIdle {
		return false
	}
	p.idle = append(p.idle, in)
	return true
}

// take returns an idle instance or makes one.
func (p *pool) take() (*instance, error) {
	p.mu.Lock()
	if n := len(p.idle); n > 0 {
		in := p.idle[n-1]
		p.idle = p.idle[:n-1]
		p.mu.Unlock()
		return in, nil
	}
	p.mu.Unlock()
	return p.instantiate()
}

func (p *pool) close(ctx context.Context) error {
	var errs []error
	p.mu.Lock()
	for _, in := range p.idle {
		errs = append(errs, in.module.Close(ctx))
	}
	p.idle = nil
	p.mu.Unlock()
	return errors.Join(append(errs, p.compiled.Close(ctx))...)
}

// instance is one instantiated module, used by one call at a time.
type instance struct {
	module    api.Module
	measure   api.Function
	fuel      api.MutableGlobal
	highWater api.MutableGlobal // high-water mark of the stores up to the end of the input region
	top       api.MutableGlobal // high-water mark of the stores above the input region
	state     []stateGlobal
	memory    []byte // the instance's whole memory, not a copy; it never grows
	stack     [1]uint64
	tank      tank
}

type stateGlobal struct {
	global api.MutableGlobal
	init   uint64
}

func (p *pool) instantiate() (*instance, error) {
	// The instance has no name, so that instances do not collide. No start function is called.
	config := wazero.NewModuleConfig().WithName("").WithStartFunctions()
	module, err := p.runtime.InstantiateModule(context.Background(), p.compiled, config)
	if err != nil {
		return nil, fmt.Errorf("%w: instantiating module %x: %w", ErrEngine, p.module.Digest, err)
	}
	in := &instance{module: module, measure: module.ExportedFunction(profile.ExportMeasure)}
	in.tank.slice = p.slice
	memory, ok := module.Memory().Read(0, p.module.MemoryBytes)
	in.fuel, _ = module.ExportedGlobal(metering.ExportFuel).(api.MutableGlobal)
	in.highWater, _ = module.ExportedGlobal(metering.ExportHighWater).(api.MutableGlobal)
	in.top, _ = module.ExportedGlobal(metering.ExportTop).(api.MutableGlobal)
	for _, s := range p.state {
		global, _ := module.ExportedGlobal(s.Export).(api.MutableGlobal)
		in.state = append(in.state, stateGlobal{global, s.Init})
		ok = ok && global != nil
	}
	if !ok || in.measure == nil || in.fuel == nil || in.highWater == nil || in.top == nil {
		return nil, errors.Join(fmt.Errorf("%w: module %x instantiated without its exports", ErrEngine, p.module.Digest),
			module.Close(context.Background()))
	}
	in.memory = memory
	return in, nil
}

// call runs the module's measure function. The second result is false unless that function returned, because the
// engine's internal state can then no longer be trusted.
func (in *instance) call(ctx context.Context, m *profile.Module, input []byte,
	fuelLimit uint64) (result Result, reusable bool, err error) {
	first := min(int64(fuelLimit), in.tank.slice)
	in.tank.reserve = int64(fuelLimit) - first
	if in.tank.slice < MaxFuel { // the standalone form never refuels
		ctx = context.WithValue(ctx, tankKey{}, &in.tank)
	}
	copy(in.memory[m.InputPtr:m.InputPtr+m.InputCap], input)
	in.fuel.Set(uint64(first))
	in.highWater.Set(uint64(m.InputPtr))
	in.top.Set(uint64(m.InputPtr + m.InputCap))
	in.stack[0] = uint64(len(input))

	err = in.measure.CallWithStack(ctx, in.stack[:])
	counter := int64(in.fuel.Get())
	switch {
	case errors.Is(in.tank.stopped, errOutOfFuel):
		return failed(OutOfFuel, fuelLimit), false, nil
	case in.tank.stopped != nil:
		return Result{}, false, in.tank.stopped
	case err == nil:
		output := in.memory[m.OutputPtr : m.OutputPtr+m.OutputCap]
		return judge(output, uint32(in.stack[0]), fuelLimit, uint64(counter+in.tank.reserve)), true, nil
	case !isTrap(err):
		return Result{}, false, fmt.Errorf("%w: running module %x: %w", ErrEngine, m.Digest, err)
	case counter < 0: // the standalone form traps when its fuel runs out
		return failed(OutOfFuel, fuelLimit), false, nil
	default:
		return failed(Trapped, fuelLimit), false, nil
	}
}

// traps lists every trap that an instruction of the profile can cause, as wazero words it. A stack overflow is not
// among them, because the profile bounds the depth of calls.
var traps = []string{
	"wasm error: unreachable",
	"wasm error: integer divide by zero",
	"wasm error: integer overflow",
	"wasm error: out of bounds memory access",
}

// isTrap reports whether a call's error is a trap of the module, and not a failure of the engine. It compares text,
// because wazero does not export these errors.
func isTrap(err error) bool {
	firstLine, _, _ := strings.Cut(err.Error(), "\n")
	return slices.Contains(traps, firstLine)
}

// restore resets an instance to its state after instantiation: its memory, and every mutable global except the added
// ones, which are set before each call.
func (p *pool) restore(in *instance, inputBytes int) {
	if p.form.Untracked {
		in.restoreRange(p.image, 0, p.module.MemoryBytes)
	} else {
		in.restoreWritten(p.module, p.image, inputBytes)
	}
	for _, s := range in.state {
		s.global.Set(s.init)
	}
}

// restoreWritten restores memory up to the highest byte of the input region that the host or the module wrote, and
// memory above that region up to the highest byte that the module wrote. It skips the unused rest of the input region,
// which is nearly all of that region. Otherwise a module with variables above the region would pay for half a megabyte
// on each call.
func (in *instance) restoreWritten(m *profile.Module, image []byte, inputBytes int) {
	written := max(m.InputPtr+uint32(inputBytes), uint32(in.highWater.Get()))
	in.restoreRange(image, 0, written)
	inputEnd, top := m.InputPtr+m.InputCap, uint32(in.top.Get())
	if top > inputEnd {
		in.restoreRange(image, max(written, inputEnd-min(inputEnd, straddle)), top)
	}
}

// straddle is how far below the end of the input region a store can begin and still end above it.
const straddle = 7

// restoreRange copies image to memory in [from, to), and zeroes the part beyond the end of image.
func (in *instance) restoreRange(image []byte, from, to uint32) {
	copied := copy(in.memory[from:to], image[min(int(from), len(image)):])
	clear(in.memory[int(from)+copied : to])
}
