// Package fuel rewrites a module of profile lacre/1 so that it counts what it executes, and stops when a limit is
// reached. A call is limited by fuel rather than by time, because fuel is the same on every machine and engine. It is
// also part of the claim.
//
// Source: docs/formats.md, "Fuel".
//
// # Charges
//
// The instructions of a function are divided into regions. Each instruction belongs to the innermost loop around it,
// or else to the function's body. A loop includes its own `loop` and `end`. Within a region control only moves
// forward, so one pass executes each instruction at most once. The weight of the whole region is charged on entry:
// the body's weight at function entry, and a loop's weight each time its head is reached, including on every branch
// back. Hence
//
//	fuel used >= total weight of the instructions executed,
//
// Every weight is at least 1 and covers its instruction's cost, so fuel bounds time. Branches not taken are charged
// too: fuel is an upper bound, not a profile. Entering a function also costs callWeight for the frame, and 1 for
// each local, which the engine must clear.
//
// The weights are 4 for a load or store (which also pays for the tracking described below), 16 for div and rem, 4
// for br_table, 8 for call, and 1 for everything else. They are part of lacre/1, because other values would change
// the fuel in claims.
//
// A call needs exactly the sum of its charges: if they sum to n, a limit of n suffices and n-1 does not. A charge
// that exceeds the remaining fuel leaves the counter negative and executes unreachable. While a function runs, the
// counter is in a local, because accessing a global in every iteration would slow a tight loop. The global is exact
// whenever a function is entered or left. After a trap caused by the module itself, the global is only known to be
// non-negative. A failed call therefore has no exact fuel count, and every failure counts as the whole limit.
//
// # What is added
//
// Instrument appends three mutable globals to the global index space, and seven locals to each function. It exports
// these globals and every mutable global of the module, under names (below) that cannot collide with the ABI's seven
// exports. Two of the globals are high-water marks. One records where the call's highest store ends, among the stores
// up to the end of the input region. The other records the same for the stores above that region. They make the cost
// of restoring memory proportional to what was written, and do not change what the module computes. A br_if to a loop
// becomes an equivalent br inside an if. The inert table and the custom section are dropped.
//
// Package sandbox also runs other forms of the module. They make the same charges, but may get their fuel in slices, or
// track no stores.
//
// Invariants:
//
//   - The original's indices of types, functions, globals and locals stay valid.
//   - Only the counter can make the instrumented module behave differently from the original, and only by trapping.
//   - Instrument is a pure function of the module. The module's identity remains the digest of the original.
package fuel

import (
	"github.com/lacre-metrology/lacre/sandbox/internal/metering"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// Names of the added exports.
const (
	// ExportFuel names the i64 counter. Set it to the limit before a call. After a normal return it holds the
	// remaining fuel. After a trap it is negative if and only if the fuel ran out.
	ExportFuel = metering.ExportFuel
	// ExportHighWater names the i32 global that records the end address of the highest store, among the stores that
	// end above input_ptr and within the input region. Set it to input_ptr before a call.
	ExportHighWater = metering.ExportHighWater
	// ExportTop names the i32 global that records the end address of the highest store that ends above the input
	// region. Set it to the region's end before a call. Such a store begins at most seven bytes below the region's
	// end.
	ExportTop = metering.ExportTop
)

// State is a mutable global of the original module. The host sets it to Init to reset an instance to its state
// after instantiation.
type State struct {
	Export string // name in the instrumented module
	Init   uint64 // initial value; an i32 is zero-extended
}

// Instrumented is the result of Instrument.
type Instrumented struct {
	Binary []byte  // the instrumented module, which no longer satisfies the profile
	State  []State // every mutable global of the original
}

// Instrument adds fuel to a module.
func Instrument(m *profile.Module) Instrumented {
	out := Instrumented{Binary: metering.Rewrite(m, metering.Form{})}
	for _, s := range metering.States(m) {
		out.State = append(out.State, State(s))
	}
	return out
}
