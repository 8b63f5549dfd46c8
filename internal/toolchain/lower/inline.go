package lower

import (
	"cmp"
	"slices"
	"sort"

	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// maxInlined bounds the number of calls that are replaced. More of them make a module larger, but hardly faster.
const maxInlined = 32

// A site is a call that may be replaced by the code of its routine.
type site struct {
	caller *function
	index  int // in the caller's code
	loops  int // around the call, including the most loops around any call of the caller
}

// inlineRoutines replaces the calls of routines in loops by their code. The most deeply nested calls come first, and
// fewer are replaced if the limits of the profile require it. m satisfies the profile before and afterwards.
func inlineRoutines(m *module) {
	sites := findSites(m)
	slices.SortStableFunc(sites, func(a, b site) int { return cmp.Compare(b.loops, a.loops) })
	sites = sites[:min(len(sites), maxInlined)]

	originals := map[*function]function{}
	for _, s := range sites {
		originals[s.caller] = *s.caller
	}
	inlineFirst := func(count int) {
		chosen := map[*function][]int{}
		for _, s := range sites[:count] {
			chosen[s.caller] = append(chosen[s.caller], s.index)
		}
		for f, original := range originals {
			*f = withInlined(original, chosen[f])
		}
	}
	fitting := sort.Search(len(sites), func(last int) bool {
		inlineFirst(last + 1)
		_, err := profile.Check(encode(m))
		return err != nil
	})
	inlineFirst(fitting)
}

// findSites returns the sites that are in at least one loop.
func findSites(m *module) []site {
	callsOf := map[*function][]site{}
	var candidates []site
	for _, f := range m.functions {
		var open []int // the number of loops in each open block
		loops := 0
		for index, in := range f.code {
			switch {
			case in.op.opensBlock():
				open = append(open, loops)
				if in.op == opLoop {
					loops++
				}
			case in.op == opEnd && len(open) > 0:
				loops = open[len(open)-1]
				open = open[:len(open)-1]
			case in.op == opCall:
				s := site{caller: f, index: index, loops: loops}
				callsOf[in.callee] = append(callsOf[in.callee], s)
				if !f.isRoutine && canInline(in.callee) {
					candidates = append(candidates, s)
				}
			}
		}
	}

	known := map[*function]int{}
	var loopsAround func(f *function) int
	loopsAround = func(f *function) int {
		loops, found := known[f]
		if !found {
			for _, s := range callsOf[f] {
				loops = max(loops, s.loops+loopsAround(s.caller))
			}
			known[f] = loops
		}
		return loops
	}
	var sites []site
	for _, s := range candidates {
		s.loops += loopsAround(s.caller)
		if s.loops > 0 {
			sites = append(sites, s)
		}
	}
	return sites
}

// canInline reports whether f is a routine that cannot trap. The others stay functions, whose names explain a trap.
func canInline(f *function) bool {
	return f.isRoutine && !slices.ContainsFunc(f.code, func(in instruction) bool {
		return in.op == opUnreachable || in.op.accessesMemory()
	})
}

// withInlined returns f with the calls at the given indices replaced. It does not modify the slices of f.
func withInlined(f function, indices []int) function {
	code := f.code
	f.code = nil
	f.locals = slices.Clone(f.locals)
	scratch := map[valueType][]int64{}
	slices.Sort(indices)
	next := 0
	for _, index := range indices {
		f.code = append(f.code, code[next:index]...)
		routine := code[index].callee
		f.code = appendRoutine(f.code, routine, f.reserve(routine, scratch))
		next = index + 1
	}
	f.code = append(f.code, code[next:]...)
	return f
}

// reserve returns a local of f for each local of routine, and adds locals if there are too few. All routines share
// the locals in scratch. They need no clearing, because compiled C never reads a local before writing it.
func (f *function) reserve(routine *function, scratch map[valueType][]int64) []int64 {
	types := []valueType(routine.signature.params)
	for _, group := range routine.locals {
		types = append(types, slices.Repeat([]valueType{group.valueType}, int(group.count))...)
	}

	used := map[valueType]int{}
	var locals []int64
	for _, t := range types {
		if used[t] == len(scratch[t]) {
			scratch[t] = append(scratch[t], f.localCount())
			f.locals = append(f.locals, localGroup{count: 1, valueType: t})
		}
		locals = append(locals, scratch[t][used[t]])
		used[t]++
	}
	return locals
}

// appendRoutine appends code that does what a call of routine does, and uses the given locals for those of routine.
func appendRoutine(code []instruction, routine *function, locals []int64) []instruction {
	for _, local := range slices.Backward(locals[:len(routine.signature.params)]) {
		code = append(code, instruction{op: opLocalSet, value: local})
	}
	result := int64(routine.signature.results[0])
	code = append(code, instruction{op: opBlock, value: result})

	var depth int64
	for _, in := range routine.code {
		switch {
		case in.op.opensBlock():
			depth++
		case in.op == opEnd:
			depth--
		case in.op == opReturn:
			in = instruction{op: opBr, value: depth}
		case in.op.accessesLocal():
			in.value = locals[in.value]
		}
		code = append(code, in)
	}
	return code
}
