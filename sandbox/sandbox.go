// Package sandbox runs an approved measuring algorithm, a WebAssembly module
// of the profile lacre/1, so that every organisation obtains the same result
// bytes and the same fuel from the same module, input and fuel limit.
//
// Source: architecture.md, "The sandbox"; module ABI lacre/1. The profile is
// checked by package profile, fuel is added by package fuel; the engine is
// wazero, used with the WebAssembly 1.0 features only.
//
// Invariants:
//
//   - A Result depends only on the module's bytes, the input and the fuel limit. It never depends on the clock,
//     load, pool size or earlier calls.
//   - The interpreter is authoritative. If it disagrees with the compiler, the program stays on the interpreter. The
//     interpreter's result is returned, unless the check outlasts Config.CrossCheckWait.
//   - Every call gets a pristine instance, whose memory and mutable globals are as after instantiation. An instance
//     that trapped is never reused.
//   - An infrastructure failure or a stopped call is an error, never a result or a divergence: an endorser that
//     cannot compute abstains.
//   - A call returns to Go after each slice of fuel, so it delays neither other goroutines nor a garbage collection
//     for longer than that.
package sandbox

import (
	"errors"
)

// MaxFuel is the largest fuel limit that a call accepts. It leaves the signed
// counter inside the instrumented module far from overflow.
const MaxFuel = 1 << 62

// CodeExecutionFailed is the result code for every way in which a module can
// fail to produce a result (ABI lacre/1): trap, fuel exhausted, malformed
// output, a code above 99, an input beyond the module's capacity.
const CodeExecutionFailed = 100

// Errors of Load and Run. They mean that there is no result and the caller must abstain, never that the module
// failed.
var (
	// ErrClosed is returned by Load and Run after Close.
	ErrClosed = errors.New("sandbox: closed")
	// ErrFuelLimit is returned by Run for a fuel limit above MaxFuel.
	ErrFuelLimit = errors.New("sandbox: fuel limit out of range")
	// ErrEngine is returned when the engine fails to compile, instantiate or run a
	// module that the profile accepts.
	ErrEngine = errors.New("sandbox: engine failure")
)

// Outcome describes how a call ended. Only Completed carries the module's own result bytes. All others carry {code
// 100, V 0}.
type Outcome uint8

// Outcomes of a call.
const (
	// Completed means that measure returned well-formed result bytes.
	Completed Outcome = iota
	// Trapped means that the module executed a WebAssembly trap.
	Trapped
	// OutOfFuel means that the call exceeded the fuel limit.
	OutOfFuel
	// MalformedOutput means that the returned length, value count or code violates the ABI.
	MalformedOutput
	// InputTooLarge means that the input exceeds the module's input capacity, so the module was not run.
	InputTooLarge
)

// String returns the outcome in snake case, as used in logs and metrics.
func (o Outcome) String() string {
	switch o {
	case Completed:
		return "completed"
	case Trapped:
		return "trapped"
	case OutOfFuel:
		return "out_of_fuel"
	case MalformedOutput:
		return "malformed_output"
	case InputTooLarge:
		return "input_too_large"
	default:
		return "unknown"
	}
}
