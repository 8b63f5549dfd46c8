package diagnose

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"

	"github.com/lacre-metrology/lacre/sandbox/fuel"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// A trace describes how a call ended.
type trace struct {
	trap  string     // wazero's name of the trap; empty if measure returned
	calls []Function // that were active at the trap, innermost first

	stackBytes int64 // the size of the C stack; 0 if the module has no known stack
	stackUsed  int64 // by calls, as far as it is known

	output       []byte // the whole output region, if measure returned
	outputLength uint32 // what measure returned
}

// runTraced repeats a call on wazero's interpreter, with the same fuel as in the sandbox. The input must fit.
func runTraced(ctx context.Context, module *profile.Module, names []string, call Call) (_ *trace, err error) {
	config := wazero.NewRuntimeConfigInterpreter().WithCoreFeatures(api.CoreFeaturesV1).WithCloseOnContextDone(true)
	runtime := wazero.NewRuntimeWithConfig(ctx, config)
	defer func() { err = errors.Join(err, runtime.Close(context.WithoutCancel(ctx))) }()

	listener := &callListener{}
	metered := fuel.Instrument(module)
	instance, err := runtime.Instantiate(experimental.WithFunctionListenerFactory(ctx, listener), metered.Binary)
	if err != nil {
		return nil, fmt.Errorf("instantiating the module: %w", err)
	}
	t := &trace{stackBytes: stackSize(module)}
	if t.stackBytes > 0 {
		listener.stackPointer = instance.ExportedGlobal(metered.State[0].Export)
	}

	counter, ok := instance.ExportedGlobal(fuel.ExportFuel).(api.MutableGlobal)
	if !ok || !instance.Memory().Write(module.InputPtr, call.Input) {
		return nil, errors.New("the instance has no fuel counter, or no room for the input")
	}
	counter.Set(call.FuelLimit)
	results, err := instance.ExportedFunction(profile.ExportMeasure).Call(ctx, uint64(len(call.Input)))
	if err == nil {
		output, _ := instance.Memory().Read(module.OutputPtr, module.OutputCap) // the profile has checked the region
		t.output = slices.Clone(output)
		t.outputLength = uint32(results[0])
		return t, nil
	}
	trap := errors.Unwrap(err)
	if trap == nil || ctx.Err() != nil || int64(counter.Get()) < 0 {
		return nil, fmt.Errorf("the call did not end as it did in the sandbox: %w", err)
	}

	t.trap = trap.Error()
	lowest := listener.readStackPointer()
	for _, f := range slices.Backward(listener.frames) {
		t.calls = append(t.calls, f.identify(names))
		// A function that calls nothing may use its frame without storing the stack pointer.
		lowest = min(lowest, f.stackPointer-frameSize(module, int(f.function.Index())))
	}
	t.stackUsed = t.stackBytes - lowest
	return t, nil
}

// A frame is a call that has not returned.
type frame struct {
	function     api.FunctionDefinition
	stackPointer int64 // on entry
}

// identify names the function by names, or else by its export.
func (f frame) identify(names []string) Function {
	function := functionAt(int(f.function.Index()), names)
	if exports := f.function.ExportNames(); function.Name == "" && len(exports) > 0 {
		function.Name = exports[0]
	}
	return function
}

// A callListener keeps the active calls. It implements wazero's FunctionListener and FunctionListenerFactory.
type callListener struct {
	stackPointer api.Global // nil if the module has no known stack
	frames       []frame    // outermost first
}

func (l *callListener) NewFunctionListener(api.FunctionDefinition) experimental.FunctionListener {
	return l
}

func (l *callListener) Before(_ context.Context, _ api.Module, function api.FunctionDefinition, _ []uint64,
	_ experimental.StackIterator) {
	l.frames = append(l.frames, frame{function: function, stackPointer: l.readStackPointer()})
}

func (l *callListener) After(context.Context, api.Module, api.FunctionDefinition, []uint64) {
	l.frames = l.frames[:len(l.frames)-1]
}

// Abort leaves the frames as they were at the trap.
func (l *callListener) Abort(context.Context, api.Module, api.FunctionDefinition, error) {}

// readStackPointer returns a negative address after an overflow.
func (l *callListener) readStackPointer() int64 {
	if l.stackPointer == nil {
		return 0
	}
	return int64(int32(l.stackPointer.Get()))
}

// stackSize returns the size of the stack if the module has the layout of wasm-ld --stack-first: global 0 is the stack
// pointer, and the stack grows down from below the data to address 0. Otherwise it returns 0.
func stackSize(module *profile.Module) int64 {
	globals := module.Globals()
	if len(globals) == 0 || !globals[0].Mutable || globals[0].Type != profile.I32 {
		return 0
	}
	top := globals[0].Init
	if top <= 0 || top > int64(module.OutputPtr) {
		return 0
	}
	return top
}

// frameSize returns the bytes of stack that a function reserves, or 0 if it does not start as optimised code does:
//
//	global.get 0; i32.const size; i32.sub
func frameSize(module *profile.Module, index int) int64 {
	const opI32Sub = 0x6b
	var start []profile.Instruction
	for in := range module.Instructions(index) {
		start = append(start, in)
		if len(start) == 3 {
			break
		}
	}
	if len(start) < 3 || start[0].Op != profile.OpGlobalGet || start[0].Value != 0 ||
		start[1].Op != profile.OpI32Const || start[2].Op != opI32Sub {
		return 0
	}
	return start[1].Value
}
