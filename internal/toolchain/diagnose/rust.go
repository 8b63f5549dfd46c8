package diagnose

import (
	"slices"
	"strings"
)

// rustPanic lists the usual causes, because the build removes the message that would name one.
var rustPanic = explanation{
	"a panic in Rust, such as an integer overflow, a division by zero, an index out of range, or a failed assert " +
		"or unwrap",
	"look for these in the function and in those inlined into it; if a recording can cause one, return a refusal's " +
		"code instead"}

func raisesRustPanic(f Function) bool { return strings.HasPrefix(f.Name, "core::panicking::") }

// withoutRustPanic returns calls from the function that panicked outwards, or all of them if there was no panic.
// The names of the functions that raise a panic would mislead: the optimiser merges these functions, so an overflow
// can end in panic_const_div_by_zero.
func withoutRustPanic(calls []Function) []Function {
	for i, f := range slices.Backward(calls) {
		if raisesRustPanic(f) {
			return calls[i+1:]
		}
	}
	return calls
}
