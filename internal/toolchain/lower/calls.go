package lower

import (
	"maps"
	"slices"
)

// dispatcherName is the name of the functions that replace call_indirect.
const dispatcherName = "call_indirect"

// replaceIndirectCalls replaces each call_indirect by a call of the dispatcher for its signature. It must run while
// signatures still tell floats from integers, because a call through a pointer of the wrong type traps.
func replaceIndirectCalls(m *module) {
	slots := map[signature][]uint32{}
	for _, slot := range slices.Sorted(maps.Keys(m.table)) {
		s := m.table[slot].signature
		slots[s] = append(slots[s], slot)
	}

	dispatchers := map[signature]*function{}
	for _, f := range m.functions {
		for i, in := range f.code {
			if in.op != opCallIndirect {
				continue
			}
			s := *in.signature
			if dispatchers[s] == nil {
				dispatchers[s] = newDispatcher(s, slots[s], m.table)
				m.functions = append(m.functions, dispatchers[s])
			}
			f.code[i] = call(dispatchers[s])
		}
	}
}

// newDispatcher returns a function that takes the operands of call_indirect: the arguments of s, and a pointer. It
// compares the pointer with each of the given slots of table, and calls the function there. Without a match, it traps.
func newDispatcher(s signature, slots []uint32, table map[uint32]*function) *function {
	pointer := int64(len(s.params))
	var code []instruction
	for _, slot := range slots {
		code = append(code,
			instruction{op: opLocalGet, value: pointer},
			instruction{op: opI32Const, value: int64(slot)},
			instruction{op: opI32Eq},
			instruction{op: opIf, value: int64(noType)})
		for argument := range pointer {
			code = append(code, instruction{op: opLocalGet, value: argument})
		}
		code = append(code, call(table[slot]), instruction{op: opReturn}, end)
	}
	code = append(code, instruction{op: opUnreachable}, end)

	s.params += string(rune(i32))
	return &function{name: dispatcherName, isDispatcher: true, signature: s, code: code}
}
