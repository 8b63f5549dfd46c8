// Package routines holds the integer code that replaces the instructions which profile lacre/1 lacks: floating point,
// sign extension, memory.copy and memory.fill. The sources are in the folder c, and c/build.sh compiles them.
//
// Source: IEEE 754-2019; WebAssembly Core Specification 2.0, 4.3 (numerics) and 4.4.7 (memory instructions).
//
// Invariants:
//
//   - Each export has the name of its instruction in the text format, such as "f64.add". It takes and returns an f32
//     as the i32 with the same bits, and an f64 as the i64.
//   - Results are those of IEEE 754, rounded to nearest with ties to even, including subnormal numbers.
//   - A result that is a NaN is the positive canonical NaN, except that abs, neg and copysign change only the sign.
//   - A routine traps exactly if its instruction does, and then in the exported function itself.
//   - The code uses only instructions of lacre/1, and no globals, data, tables or recursion. Only memory.copy and
//     memory.fill access memory.
package routines

import (
	"bytes"
	_ "embed"
)

//go:embed routines.wasm
var module []byte

// Module returns the WebAssembly module that exports the routines. Its name section names every function.
func Module() []byte { return bytes.Clone(module) }
