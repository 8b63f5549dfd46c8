package sandbox

import (
	"testing"

	"github.com/lacre-metrology/lacre/sandbox/internal/golden"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// TestCallVectors checks calls whose fuel is derived from docs/formats.md, and the committed vectors.
func TestCallVectors(t *testing.T) {
	const (
		limit = 1000
		base  = 8 + 1 + 2 // entering measure, its parameter, and the last two instructions
	)
	measure := func(code ...[]byte) *w.Module { return w.WithMeasure(nil, w.Cat(code...), w.I32Const(8), w.End) }
	code := func(parts ...[]byte) []byte { return measure(parts...).Encode() }
	loop := func(body ...[]byte) []byte { return w.Block(0x03, w.Void, body...) }
	zero, one, drop, nop := w.I32Const(0), w.I32Const(1), w.Op(0x1a), w.Op(0x01)
	decrement := w.Cat(w.Get(0), one, w.Op(0x6b), w.Tee(0))
	countdown := loop(decrement, w.Idx(0x0d, 0))
	calling := measure(w.Call(w.Measure+1), w.Call(w.Measure+1))
	calling.AddFunction(w.TypeVoid, []byte{w.I32, w.I64, w.I64}, nop, w.End)
	small := measure()
	small.SetGetter("input_cap", 32)

	type vector struct {
		Name      string `json:"name"`
		Module    []byte `json:"module"`
		Input     []byte `json:"input"`
		FuelLimit uint64 `json:"fuel_limit"`
		Outcome   string `json:"outcome"`
		Result    []byte `json:"result"`
		FuelUsed  uint64 `json:"fuel_used"`
	}
	var vectors []vector
	e := newEngine(t, Config{CrossCheck: CrossCheckAlways})
	for _, c := range []struct {
		name       string
		module     []byte
		inputBytes int
		limit      uint64
		outcome    Outcome
		fuel       uint64
	}{
		{"nothing", code(), 0, limit, Completed, base},
		{"the example", code(countdown), 5, limit, Completed, base + 5*7},
		{"exactly enough fuel", code(countdown), 5, 46, Completed, 46},
		{"one too little", code(countdown), 5, 45, OutOfFuel, 45},
		{"both arms of an if", code(zero, w.Block(0x04, w.Void, nop, w.Op(0x05), nop)), 0, limit, Completed, base + 6},
		{"code after a return", code(w.I32Const(8), w.Op(0x0f), nop), 0, limit, Completed, base + 3},
		{"a loop that is skipped", code(zero, w.Block(0x04, w.Void, countdown)), 0, limit, Completed, base + 3},
		{"nested loops", code(loop(loop(nop), decrement, w.Idx(0x0d, 0))), 4, limit, Completed, base + 4*(7+3)},
		{"a branch to the outer loop", code(loop(loop(decrement, w.Idx(0x0d, 1)))), 4, limit, Completed, base + 4*(2+7)},
		{"br_table to a loop", code(w.Block(0x02, w.Void, loop(decrement, w.Op(0x0e, 1, 1, 0)))), 3, limit, Completed,
			base + 2 + 3*10},
		{"calls and locals", calling.Encode(), 0, limit, Completed, base + 2*8 + 2*(8+3+2)},
		{"division", code(one, one, w.Op(0x6e), drop), 0, limit, Completed, base + 3 + 16},
		{"remainder of the smallest integer", code(w.I32Const(-1<<31), w.I32Const(-1), w.Op(0x6f), drop), 0, limit,
			Completed, base + 3 + 16},
		{"load of the last byte", code(zero, w.Store(0x2d, 0, 65535), drop), 0, limit, Completed, base + 2 + 4},
		{"a refusal with a value", w.WithMeasure(nil, returns(99, w.I64Const(-5))).Encode(), 0, limit, Completed,
			base + 2*6},
		{"the longest output", raw(31<<32, 256), 0, limit, Completed, base + 6},
		{"input at capacity", small.Encode(), 32, limit, Completed, base},
		{"input beyond capacity", small.Encode(), 33, limit, InputTooLarge, limit},
		{"endless loop", code(loop(w.Idx(0x0c, 0))), 0, limit, OutOfFuel, limit},
		{"unreachable", code(w.Op(0x00)), 0, limit, Trapped, limit},
		{"the charge precedes the trap", code(w.Op(0x00)), 0, base, OutOfFuel, base},
		{"division by zero", code(one, zero, w.Op(0x6e), drop), 0, limit, Trapped, limit},
		{"division overflow", code(w.I32Const(-1<<31), w.I32Const(-1), w.Op(0x6d), drop), 0, limit, Trapped, limit},
		{"load across the end", code(zero, w.Store(0x2f, 0, 65535), drop), 0, limit, Trapped, limit},
		{"an address does not wrap", code(w.I32Const(-1), one, w.Store(0x3a, 0, 1)), 0, limit, Trapped, limit},
		{"code 100", raw(100, 8), 0, limit, MalformedOutput, limit},
		{"length 7", raw(0, 7), 0, limit, MalformedOutput, limit},
		{"length beyond the output region", raw(32<<32, 264), 0, limit, MalformedOutput, limit},
		{"a value count does not wrap", raw(1<<61, 8), 0, limit, MalformedOutput, limit},
	} {
		input := make([]byte, c.inputBytes)
		r, err := load(t, e, c.module).Run(input, c.limit)
		if err != nil || r.Outcome != c.outcome || r.FuelUsed != c.fuel {
			t.Errorf("%s: %v, %v, want %s with fuel %d", c.name, r, err, c.outcome, c.fuel)
		}
		vectors = append(vectors, vector{c.name, c.module, input, c.limit, r.Outcome.String(), r.Output, r.FuelUsed})
	}
	golden.JSON(t, "../core/testdata/modules/calls.json", vectors)
}
