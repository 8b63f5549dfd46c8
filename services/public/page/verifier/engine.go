//go:build js

package main

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"syscall/js"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/sandbox/fuel"
	"github.com/lacre-metrology/lacre/sandbox/profile"
	"github.com/lacre-metrology/lacre/services/public/page/internal/bridge"
)

// engine runs approved modules on the browser's own WebAssembly engine. The ledger's result and fuel are therefore
// compared with those of an engine that no endorser uses. As on an endorser, the module is first checked and
// instrumented to count its steps.
type engine struct{}

// Run implements receipt.Runner.
func (engine) Run(module, input []byte, limit uint64) (result []byte, used uint64, err error) {
	m, err := profile.Check(module)
	if err != nil {
		return nil, 0, err
	}
	if len(input) > int(m.InputCap) {
		return failed(), limit, nil
	}
	exports, err := instantiate(fuel.Instrument(m).Binary)
	if err != nil {
		return nil, 0, err
	}
	memory := exports.Get("memory").Get("buffer")
	region := func(from, length uint32) js.Value { return js.Global().Get("Uint8Array").New(memory, from, length) }
	js.CopyBytesToJS(region(m.InputPtr, m.InputCap), input)
	counter := exports.Get(fuel.ExportFuel)
	counter.Set("value", js.Global().Call("BigInt", strconv.FormatUint(limit, 10)))
	exports.Get(fuel.ExportHighWater).Set("value", m.InputPtr)
	exports.Get(fuel.ExportTop).Set("value", m.InputPtr+m.InputCap)

	length, trapped, err := measure(exports, len(input))
	if err != nil {
		return nil, 0, err
	}
	// Go cannot call methods on a BigInt, but can pass it to a JavaScript function.
	left, err := strconv.ParseInt(js.Global().Call("String", counter.Get("value")).String(), 10, 64)
	if err != nil {
		return nil, 0, fmt.Errorf("the counter of fuel: %w", err)
	}
	if trapped || left < 0 || length > m.OutputCap {
		return failed(), limit, nil
	}
	result = make([]byte, length)
	js.CopyBytesToGo(result, region(m.OutputPtr, length))
	if out, err := abi.DecodeOutput(result); err != nil || out.Code >= abi.CodeExecutionFailed {
		return failed(), limit, nil
	}
	return result, limit - uint64(left), nil
}

// instantiate returns a module's exports. The module has been checked, so any error is the engine's.
func instantiate(binary []byte) (exports js.Value, err error) {
	defer caught(func(thrown js.Error) { err = engineError(thrown) })
	api := js.Global().Get("WebAssembly")
	return api.Get("Instance").New(api.Get("Module").New(bridge.ToJS(binary))).Get("exports"), nil
}

// measure calls the module. The engine throws a WebAssembly.RuntimeError on a trap. Any other exception, such as a
// stack overflow, is a failure of the engine, not a result.
func measure(exports js.Value, inputBytes int) (length uint32, trapped bool, err error) {
	defer caught(func(thrown js.Error) {
		trapped = thrown.InstanceOf(js.Global().Get("WebAssembly").Get("RuntimeError"))
		if !trapped {
			err = engineError(thrown)
		}
	})
	return uint32(exports.Call("measure", inputBytes).Int()), false, nil
}

// engineError describes an exception. It avoids js.Error.Error, which panics if the thrown value is not an object.
func engineError(thrown js.Error) error {
	return fmt.Errorf("this browser's engine: %s", js.Global().Call("String", thrown.Value).String())
}

// caught recovers a JavaScript exception and passes it to the callback. It must be deferred.
func caught(take func(js.Error)) {
	switch r := recover().(type) {
	case nil:
	case js.Error:
		take(r)
	default:
		panic(r)
	}
}

// failed returns the result that is common to all failures (package sandbox).
func failed() []byte {
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(nil, abi.CodeExecutionFailed), 0)
}
