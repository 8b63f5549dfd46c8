// Package metering is the rewriter behind package fuel, which describes the charges and the added code. It writes a
// module in a standalone or a sliced form, which differ in what happens when a charge leaves the counter negative: the
// standalone form traps, and the sliced form asks its host for more fuel. The other options of Form affect only speed.
//
// Source: docs/formats.md, "Fuel".
//
// Invariant: all forms make the same charges at the same points.
package metering

import (
	"encoding/binary"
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

// Names of the added exports, which package fuel describes.
const (
	ExportFuel      = "lacre.fuel"
	ExportHighWater = "lacre.high_water"
	ExportTop       = "lacre.top"
	// exportGlobal is the prefix of the export name of a mutable global from the original module. The global's index
	// follows it.
	exportGlobal = "lacre.global."
)

// The sliced form imports one function, (i64) -> i64. It gets the negative counter, and either returns the counter
// with fuel added, which must not be negative, or ends the call. The original module cannot call it.
const (
	ImportModule = "lacre"
	ImportRefuel = "refuel"
)

// Kinds of imports and exports, from Core Specification 1.0, 5.5.10.
const (
	kindFunction = 0
	kindGlobal   = 3
)

// State is a mutable global of the original module.
type State struct {
	Export string // name in the rewritten module
	Init   uint64 // initial value; an i32 is zero-extended
}

// States returns every mutable global of a module.
func States(m *profile.Module) []State {
	var states []State
	for i, g := range m.Globals() {
		if !g.Mutable {
			continue
		}
		s := State{Export: stateExport(i), Init: uint64(g.Init)}
		if g.Type == profile.I32 {
			s.Init = uint64(uint32(g.Init))
		}
		states = append(states, s)
	}
	return states
}

func stateExport(global int) string { return exportGlobal + strconv.Itoa(global) }

// Form selects how a module is rewritten. The zero value is the standalone form, which has no imports, and gets all its
// fuel before a call.
type Form struct {
	// Sliced makes the module import ImportRefuel. The import is function 0, so the index of every other function is
	// one higher than in the original.
	Sliced bool
	// Untracked leaves the high-water marks unchanged by stores, so the host must restore the whole memory.
	Untracked bool
}

// Rewrite returns the module in the given form.
func Rewrite(m *profile.Module, form Form) []byte {
	first := uint64(len(m.Globals()))
	added := addedGlobals{fuel: first, highWater: first + 1, top: first + 2, inputEnd: m.InputPtr + m.InputCap}
	addedExports := exportEntry(nil, ExportFuel, added.fuel)
	addedExports = exportEntry(addedExports, ExportHighWater, added.highWater)
	addedExports = exportEntry(addedExports, ExportTop, added.top)
	exportCount := addedCount
	for i, g := range m.Globals() {
		if g.Mutable {
			addedExports = exportEntry(addedExports, stateExport(i), uint64(i))
			exportCount++
		}
	}

	types := m.Section(profile.SectionType)
	exports := m.Section(profile.SectionExport)
	var imports []byte
	if form.Sliced {
		const funcType = 0x60
		types = extended(types, 1, []byte{funcType, 1, byte(profile.I64), 1, byte(profile.I64)})
		imports = appendName(appendName([]byte{1}, ImportModule), ImportRefuel)
		imports = leb.AppendUnsigned(append(imports, kindFunction), uint64(len(m.Types())))
		exports = renumbered(exports)
	}

	b := []byte("\x00asm\x01\x00\x00\x00")
	b = section(b, profile.SectionType, types)
	b = section(b, profile.SectionImport, imports)
	b = section(b, profile.SectionFunction, m.Section(profile.SectionFunction))
	b = section(b, profile.SectionMemory, m.Section(profile.SectionMemory))
	b = section(b, profile.SectionGlobal, extended(m.Section(profile.SectionGlobal), addedCount, added.entries(m)))
	b = section(b, profile.SectionExport, extended(exports, exportCount, addedExports))
	b = section(b, profile.SectionCode, code(m, added, form))
	return section(b, profile.SectionData, m.Section(profile.SectionData))
}

// renumbered returns a checked export section with the index of each function raised by one. The profile limits the
// count and the lengths of names to values that take one byte.
func renumbered(exports []byte) []byte {
	out := []byte{exports[0]}
	for rest := exports[1:]; len(rest) > 0; {
		kindAt := 1 + int(rest[0])
		index, size := binary.Uvarint(rest[kindAt+1:])
		if rest[kindAt] == kindFunction {
			index++
		}
		out = leb.AppendUnsigned(append(out, rest[:kindAt+1]...), index)
		rest = rest[kindAt+1+size:]
	}
	return out
}

// addedCount is the number of globals that are appended.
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
	return leb.AppendUnsigned(append(appendName(b, name), kindGlobal), global)
}

func appendName(b []byte, name string) []byte {
	return append(leb.AppendUnsigned(b, uint64(len(name))), name...)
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
