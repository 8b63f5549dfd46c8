package metering

import (
	"github.com/lacre-metrology/lacre/sandbox/internal/leb"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// Opcodes of the added code that the profile's table does not name.
const (
	opSelect = 0x1b
	opI32LeS = 0x4c
	opI32LeU = 0x4d
	opI32Add = 0x6a
	opI64LtS = 0x53
	opI64Add = 0x7c
	opI64Sub = 0x7d
)

// rewriter writes one function's instrumented body.
type rewriter struct {
	out     []byte
	globals addedGlobals
	sliced  bool // whether the module imports ImportRefuel
	tracks  bool // whether the function updates the high-water marks
	// These are the indices of the locals added to the function. Some are temporaries for a store's address, end
	// address and value. The others hold the high-water marks and the fuel counter while the function runs.
	address, end, highWater, top, value32, value64, fuel uint64
}

// code returns the content of the code section, every function instrumented.
func code(m *profile.Module, globals addedGlobals, form Form) []byte {
	functions := m.Functions()
	section := leb.AppendUnsigned(nil, uint64(len(functions)))
	for i, f := range functions {
		locals := uint64(len(f.Locals))
		w := &rewriter{
			globals: globals, sliced: form.Sliced, tracks: !form.Untracked && stores(m, i),
			address: locals, end: locals + 1, highWater: locals + 2, top: locals + 3, value32: locals + 4,
			value64: locals + 5, fuel: locals + 6,
		}
		groups, declared := m.LocalGroups(i)
		w.out = leb.AppendUnsigned(w.out, uint64(groups+2))
		w.out = append(w.out, declared...)
		w.op(5, byte(profile.I32), 2, byte(profile.I64))
		w.body(m, i)
		section = leb.AppendUnsigned(section, uint64(len(w.out)))
		section = append(section, w.out...)
	}
	return section
}

// stores reports whether a function contains a store.
func stores(m *profile.Module, index int) bool {
	for in := range m.Instructions(index) {
		if in.Op.Kind() == profile.Store {
			return true
		}
	}
	return false
}

// body writes
//
//	fuel = global - charge; check
//	marks = globals
//	block (result) original instructions end
//	globals = fuel, marks
//	end
//
// The block replaces the function's own label. Every branch out of the function thus arrives where the counter and
// marks are saved, and no label needs renumbering. The counter and marks are also saved before a return and around
// calls. The counter is charged after each loop instruction, which is where a branch back to the loop arrives.
func (w *rewriter) body(m *profile.Module, index int) {
	regions := charges(m, index)
	var open []bool // for each open block, innermost last, whether it is a loop
	w.index(profile.OpGlobalGet, w.globals.fuel)
	w.charge(regions[0], false)
	w.loadMarks()
	w.op(byte(profile.OpBlock), byte(m.Functions()[index].Type.Result))
	loops := 0
	for in := range m.Instructions(index) {
		switch {
		case in.Op.Kind() == profile.Store && w.tracks:
			w.track(in)
		case in.Op == profile.OpCall || in.Op == profile.OpReturn:
			w.save()
			w.saveMarks()
		case in.Op == profile.OpBrIf && int(in.Value) < len(open) && open[len(open)-1-int(in.Value)]:
			w.branchBack(uint64(in.Value))
			continue
		}
		w.original(in)
		switch in.Op {
		case profile.OpBlock, profile.OpIf:
			open = append(open, false)
		case profile.OpEnd:
			open = open[:max(0, len(open)-1)] // the last end instruction closes the function itself
		case profile.OpCall:
			w.index(profile.OpGlobalGet, w.globals.fuel)
			w.index(profile.OpLocalSet, w.fuel)
			w.loadMarks()
		case profile.OpLoop:
			open = append(open, true)
			loops++
			w.index(profile.OpLocalGet, w.fuel)
			w.charge(regions[loops], true)
		}
	}
	w.save()
	w.saveMarks()
	w.op(byte(profile.OpEnd))
}

// original writes an instruction of the original module.
func (w *rewriter) original(in profile.Instruction) {
	if w.sliced && in.Op == profile.OpCall {
		w.index(profile.OpCall, uint64(in.Value)+1)
		return
	}
	w.op(in.Raw...)
}

// branchBack writes a br_if to a loop, whose label has no values:
//
//	if br label + 1 end
//
// The compiler of wazero v1.12.0 splits the edge of a br_if whose target has other predecessors, and then no longer
// sees that the condition is the preceding comparison.
func (w *rewriter) branchBack(label uint64) {
	w.op(byte(profile.OpIf), byte(profile.NoType))
	w.index(profile.OpBr, label+1)
	w.op(byte(profile.OpEnd))
}

// save stores the counter in its global, where the caller, the callee or the host reads it.
func (w *rewriter) save() {
	w.index(profile.OpLocalGet, w.fuel)
	w.index(profile.OpGlobalSet, w.globals.fuel)
}

// charge subtracts cost from the counter on the operand stack. If the result is negative, the standalone form
// saves it and traps, and the sliced form refuels. The counter is never negative before a charge, and a cost is far
// below 2^62, so the subtraction cannot wrap.
func (w *rewriter) charge(cost uint64, inLoop bool) {
	w.constant(profile.OpI64Const, int64(cost))
	w.op(opI64Sub)
	w.index(profile.OpLocalTee, w.fuel)
	w.constant(profile.OpI64Const, 0)
	w.op(opI64LtS, byte(profile.OpIf), byte(profile.NoType))
	if w.sliced {
		w.refuel(cost, inLoop)
	} else {
		w.save()
		w.op(byte(profile.OpUnreachable))
	}
	w.op(byte(profile.OpEnd))
}

// refuel writes the call of ImportRefuel. At the head of a loop, the code then refunds the charge and branches back
// to make it again. Falling through would join two paths in every iteration, which costs up to 8 % in compiled code.
func (w *rewriter) refuel(cost uint64, inLoop bool) {
	w.index(profile.OpLocalGet, w.fuel)
	w.index(profile.OpCall, 0)
	if !inLoop {
		w.index(profile.OpLocalSet, w.fuel)
		return
	}
	w.constant(profile.OpI64Const, int64(cost))
	w.op(opI64Add)
	w.index(profile.OpLocalSet, w.fuel)
	w.index(profile.OpBr, 1) // label 0 is the if that charge opened
}

// track writes code that raises the high-water marks to the end address of the store that follows. The operands are
// saved in temporaries and put back.
//
// In locals, the marks and the store's end are relative to inputEnd + 1, the lowest end of a store that reaches
// above the input region. Ends above the region are then 0 or more. Ends up to the region's end are negative, which
// as unsigned numbers exceed every end above it. So two selects update the marks, avoiding branches that would cost
// more than the store:
//
//	end = address + offset + width - (inputEnd + 1)
//	highWater = highWater if end <= highWater, unsigned, else end
//	top = top if end <= top, signed, else end
//
// highWater starts at or above input_ptr, so it is updated only by stores that end at or below the region's end. The
// mark named top starts at -1 or above, so it is updated by all other stores. Memory is at most 4 MiB. If the 32-bit
// sum falls outside these ranges, the store is outside memory and traps, and the marks of an instance that trapped
// are never read.
func (w *rewriter) track(store profile.Instruction) {
	reach := uint64(store.Value) + uint64(store.Op.Width())
	value := w.value32
	if store.Op.Operands()[1] == profile.I64 {
		value = w.value64
	}
	w.index(profile.OpLocalSet, value)
	w.index(profile.OpLocalSet, w.address)
	w.index(profile.OpLocalGet, w.highWater)
	w.index(profile.OpLocalGet, w.address)
	w.add(reach - w.globals.origin())
	w.index(profile.OpLocalTee, w.end)
	w.keep(w.highWater, opI32LeU)
	w.index(profile.OpLocalGet, w.top)
	w.index(profile.OpLocalGet, w.end)
	w.keep(w.top, opI32LeS)
	w.index(profile.OpLocalGet, w.address)
	w.index(profile.OpLocalGet, value)
}

// keep expects a mark and the store's end on the operand stack. It sets the mark to the end unless the given
// comparison of end with mark is true.
func (w *rewriter) keep(mark uint64, compare byte) {
	w.index(profile.OpLocalGet, w.end)
	w.index(profile.OpLocalGet, mark)
	w.op(compare, opSelect)
	w.index(profile.OpLocalSet, mark)
}

// loadMarks loads the marks from their globals into locals, and saveMarks stores them back. Both do nothing for a
// function that tracks no stores.
func (w *rewriter) loadMarks() {
	if !w.tracks {
		return
	}
	w.move(profile.OpGlobalGet, w.globals.highWater, -w.globals.origin(), profile.OpLocalSet, w.highWater)
	w.move(profile.OpGlobalGet, w.globals.top, -w.globals.origin(), profile.OpLocalSet, w.top)
}

func (w *rewriter) saveMarks() {
	if !w.tracks {
		return
	}
	w.move(profile.OpLocalGet, w.highWater, w.globals.origin(), profile.OpGlobalSet, w.globals.highWater)
	w.move(profile.OpLocalGet, w.top, w.globals.origin(), profile.OpGlobalSet, w.globals.top)
}

// move copies a mark, adding the given shift to change the mark's origin.
func (w *rewriter) move(get profile.Opcode, from, shift uint64, set profile.Opcode, to uint64) {
	w.index(get, from)
	w.add(shift)
	w.index(set, to)
}

// add writes code that adds n to the i32 on the operand stack, modulo 2^32.
func (w *rewriter) add(n uint64) {
	w.constant(profile.OpI32Const, int64(int32(uint32(n))))
	w.op(opI32Add)
}

func (w *rewriter) op(bytes ...byte) { w.out = append(w.out, bytes...) }

func (w *rewriter) index(op profile.Opcode, index uint64) {
	w.out = leb.AppendUnsigned(append(w.out, byte(op)), index)
}

func (w *rewriter) constant(op profile.Opcode, value int64) {
	w.out = leb.AppendSigned(append(w.out, byte(op)), value)
}
