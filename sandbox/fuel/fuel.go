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
// Invariants:
//
//   - The original's indices of types, functions, globals and locals stay valid.
//   - Only the counter can make the instrumented module behave differently from the original, and only by trapping.
//   - Instrument is a pure function of the module. The module's identity remains the digest of the original.
package fuel

import (
	"strconv"

	"github.com/lacre-metrology/lacre/sandbox/internal/leb"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// Weights of instructions and of a function's entry. Part of lacre/1.
const (
	defaultWeight  = 1
	memoryWeight   = 4
	divisionWeight = 16
	tableWeight    = 4
	callWeight     = 8
)

// Names of the added exports.
const (
	// ExportFuel names the i64 counter. Set it to the limit before a call. After a normal return it holds the
	// remaining fuel. After a trap it is negative if and only if the fuel ran out.
	ExportFuel = "lacre.fuel"
	// ExportHighWater names the i32 global that records the end address of the highest store, among the stores that
	// end above input_ptr and within the input region. Set it to input_ptr before a call.
	ExportHighWater = "lacre.high_water"
	// ExportTop names the i32 global that records the end address of the highest store that ends above the input
	// region. Set it to the region's end before a call. Such a store begins at most seven bytes below the region's
	// end.
	ExportTop = "lacre.top"
	// exportGlobal is the prefix of the export name of a mutable global from the original module. The global's index
	// follows it.
	exportGlobal = "lacre.global."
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
	globals := m.Globals()
	first := uint64(len(globals))
	added := addedGlobals{fuel: first, highWater: first + 1, top: first + 2, inputEnd: m.InputPtr + m.InputCap}
	var out Instrumented
	exports := exportEntry(nil, ExportFuel, added.fuel)
	exports = exportEntry(exports, ExportHighWater, added.highWater)
	exports = exportEntry(exports, ExportTop, added.top)
	for i, g := range globals {
		if !g.Mutable {
			continue
		}
		s := State{Export: exportGlobal + strconv.Itoa(i), Init: uint64(g.Init)}
		if g.Type == profile.I32 {
			s.Init = uint64(uint32(g.Init))
		}
		out.State = append(out.State, s)
		exports = exportEntry(exports, s.Export, uint64(i))
	}

	b := []byte("\x00asm\x01\x00\x00\x00")
	for _, id := range []byte{profile.SectionType, profile.SectionFunction, profile.SectionMemory} {
		b = section(b, id, m.Section(id))
	}
	b = section(b, profile.SectionGlobal, extended(m.Section(profile.SectionGlobal), addedCount, added.entries(m)))
	b = section(b, profile.SectionExport, extended(m.Section(profile.SectionExport), addedCount+len(out.State), exports))
	b = section(b, profile.SectionCode, code(m, added))
	out.Binary = section(b, profile.SectionData, m.Section(profile.SectionData))
	return out
}

// addedCount is the number of globals that Instrument appends.
const addedCount = 3

// addedGlobals holds the indices of the added globals, and the end of the input region.
type addedGlobals struct {
	fuel, highWater, top uint64
	inputEnd             uint32
}

// origin returns the base address for the high-water marks. While a function runs, the end addresses of stores are
// kept relative to this address.
func (a addedGlobals) origin() uint64 { return uint64(a.inputEnd) + 1 }

// entries encodes the added globals: (mut i64) 0, (mut i32) input_ptr, and (mut i32) the end of the input region.
func (a addedGlobals) entries(m *profile.Module) []byte {
	b := []byte{byte(profile.I64), 1, byte(profile.OpI64Const), 0, byte(profile.OpEnd)}
	for _, mark := range []uint32{m.InputPtr, a.inputEnd} {
		b = leb.AppendSigned(append(b, byte(profile.I32), 1, byte(profile.OpI32Const)), int64(int32(mark)))
		b = append(b, byte(profile.OpEnd))
	}
	return b
}

func exportEntry(b []byte, name string, global uint64) []byte {
	const kindGlobal = 3
	b = leb.AppendUnsigned(b, uint64(len(name)))
	return leb.AppendUnsigned(append(append(b, name...), kindGlobal), global)
}

// section appends a section unless its content is empty.
func section(b []byte, id byte, content []byte) []byte {
	if len(content) == 0 {
		return b
	}
	return append(leb.AppendUnsigned(append(b, id), uint64(len(content))), content...)
}

// extended appends n entries to a section that starts with its count. An absent section has count 0.
func extended(content []byte, n int, entries []byte) []byte {
	count, skip := uint64(0), 0
	for ; skip < len(content); skip++ {
		count |= uint64(content[skip]&0x7f) << (7 * skip)
		if content[skip]&0x80 == 0 {
			skip++
			break
		}
	}
	b := leb.AppendUnsigned(nil, count+uint64(n))
	return append(append(b, content[skip:]...), entries...)
}

// weight returns the cost of executing an instruction once.
func weight(op profile.Opcode) uint64 {
	switch op.Kind() {
	case profile.Load, profile.Store:
		return memoryWeight
	case profile.Call:
		return callWeight
	}
	switch {
	case op == profile.OpBrTable:
		return tableWeight
	case op.Divides():
		return divisionWeight
	}
	return defaultWeight
}

// charges returns the weight of each region of a function: first the body, including the cost of entering the
// function, and then the loops in the order in which they open.
func charges(m *profile.Module, index int) []uint64 {
	regions := []uint64{callWeight + uint64(len(m.Functions()[index].Locals))}
	open := []int{0} // region of each open block, innermost last
	for in := range m.Instructions(index) {
		switch in.Op {
		case profile.OpLoop:
			open = append(open, len(regions))
			regions = append(regions, 0)
		case profile.OpBlock, profile.OpIf:
			open = append(open, open[len(open)-1])
		}
		regions[open[len(open)-1]] += weight(in.Op)
		if in.Op == profile.OpEnd {
			open = open[:len(open)-1]
		}
	}
	return regions
}
