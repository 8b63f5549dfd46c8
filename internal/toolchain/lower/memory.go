package lower

import "github.com/lacre-metrology/lacre/sandbox/profile"

// fixMemory gives the module a memory of fixed size. If the module never grows its memory, that is the initial size.
// Otherwise it is the largest size that the module and the profile allow, and a new global counts the pages that the
// module has asked for. The sandbox resets that global and the memory before each call, so new pages hold zeros.
func fixMemory(m *module) {
	pagesInUse := int64(len(m.globals))
	largest := max(m.minPages, min(m.maxPages, profile.MaxMemoryPages))
	grow := newGrow(pagesInUse, largest)

	var asksSize, grows bool
	for _, f := range m.functions {
		for i, in := range f.code {
			if in.op == opMemorySize {
				asksSize = true
				f.code[i] = instruction{op: opGlobalGet, value: pagesInUse}
			}
			if in.op == opMemoryGrow {
				grows = true
				f.code[i] = call(grow)
			}
		}
	}

	if asksSize || grows {
		initial := instruction{op: opI32Const, value: int64(m.minPages)}
		m.globals = append(m.globals, global{valueType: i32, mutable: true, initial: initial})
	}
	if grows {
		m.functions = append(m.functions, grow)
		m.minPages = largest
	}
}

// newGrow returns the function that replaces memory.grow. pagesInUse is the index of the global.
//
//	if requested > largest-pagesInUse { return -1 }
//	previous := pagesInUse
//	pagesInUse += requested
//	return previous
func newGrow(pagesInUse int64, largest uint32) *function {
	const requested = 0
	return &function{
		name:      "memory.grow",
		signature: signature{params: string(rune(i32)), results: string(rune(i32))},
		code: []instruction{
			{op: opLocalGet, value: requested},
			{op: opI32Const, value: int64(largest)},
			{op: opGlobalGet, value: pagesInUse},
			{op: opI32Sub},
			{op: opI32GtU},
			{op: opIf, value: int64(noType)},
			{op: opI32Const, value: -1},
			{op: opReturn},
			end,
			{op: opGlobalGet, value: pagesInUse},
			{op: opGlobalGet, value: pagesInUse},
			{op: opLocalGet, value: requested},
			{op: opI32Add},
			{op: opGlobalSet, value: pagesInUse},
			end,
		},
	}
}
