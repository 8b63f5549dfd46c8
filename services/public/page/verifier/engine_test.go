//go:build js

package main

import (
	"bytes"
	"strings"
	"syscall/js"
	"testing"

	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

const limit = 10_000

func TestATrapIsAResult(t *testing.T) {
	bodies := map[string][]byte{
		"unreachable":   w.Op(0x00),
		"division by 0": w.Cat(w.I32Const(1), w.Get(0), w.Op(0x6d)),
		"overflow":      w.Cat(w.I32Const(-1<<31), w.I32Const(-1), w.Op(0x6d)),
		"out of bounds": w.Cat(w.I32Const(-1), w.Store(0x28, 0, 0)),
		"out of fuel":   w.Cat(w.Block(0x03, w.Void, w.Idx(0x0c, 0)), w.I32Const(0)),
	}
	for name, body := range bodies {
		result, used, err := engine{}.Run(w.WithMeasure(nil, body, w.End).Encode(), nil, limit)
		if err != nil || !bytes.Equal(result, failed()) || used != limit {
			t.Errorf("%s: %x with fuel %d, %v", name, result, used, err)
		}
	}
}

func TestAFailureOfTheEngineIsNoResult(t *testing.T) {
	api := js.Global().Get("WebAssembly")
	instance := api.Get("Instance")
	defer api.Set("Instance", instance)
	for thrown, want := range map[string]string{
		`new RangeError("call stack size exceeded")`: "call stack size exceeded",
		`"out of memory"`: "out of memory",
	} {
		failing := js.Global().Get("Function").New("Instance", `return function (module) {
			return { exports: { ...new Instance(module).exports, measure() { throw `+thrown+`; } } };
		}`)
		api.Set("Instance", failing.Invoke(instance))
		result, _, err := engine{}.Run(w.Minimal().Encode(), nil, limit)
		if result != nil || err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: %x, %v", thrown, result, err)
		}
	}
}
