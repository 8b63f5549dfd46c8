package lower

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/internal/toolchain/diagnose"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// recursionName is the name of the function that traps on recursion. Package diagnose recognises it.
const recursionName = "call_indirect.recursion"

// A component is a strongly connected component of the call graph that has a cycle: each member reaches all members.
//
// Every cycle passes through one of the counted members. The level of a call is the number of active calls of those.
// Without recursion, each is active at most once, so the level never exceeds len(counted). Each member gets one copy
// for each level, and a counted member is called at the next level. That leaves no cycle, and assumes nothing about
// the values of pointers.
type component struct {
	members []*function
	counted functionSet // never has a dispatcher, which can be active twice without recursion
}

// maxCopies bounds the number of functions that replace the members.
func (c *component) maxCopies() int { return len(c.members) * (len(c.counted) + 1) }

// unrollCycles removes the cycles from the call graph by copying functions. Each cycle must pass through a dispatcher.
// A module without a cycle is left unchanged.
func unrollCycles(m *module, build diagnose.Build) error {
	if findCycle(m.functions) == nil {
		return nil
	}
	// Copies only make a module larger. Refusing it here also bounds the cost of the analysis.
	if !fitsProfile(m) {
		return checkProfile(m, build)
	}
	functions := len(m.functions)
	uncopied := encode(m)
	build = withFunctions(build, m)

	components := findComponents(m.functions)
	if copyByLevel(m, components) && fitsProfile(m) {
		return nil
	}
	largest := slices.MaxFunc(components, func(a, b *component) int {
		return cmp.Compare(a.maxCopies(), b.maxCopies())
	})
	err := fmt.Errorf("the calls %s look like recursion, because a pointer counts as a call of every function of its "+
		"type whose address is taken. Ruling that out takes up to %d copies each of %d functions, which do not fit: "+
		"the module has %d of %d functions and %d of %d bytes without them; call some of these functions directly, "+
		"give each level of pointers its own type, or make the module smaller",
		describeCycle(findCycle(largest.members)), len(largest.counted)+1, len(largest.members),
		functions, profile.MaxFunctions, len(uncopied), profile.MaxModuleBytes)
	return build.WithLargestParts(uncopied, err)
}

// fitsProfile reports whether m is within the two limits of the profile that copying can exceed.
func fitsProfile(m *module) bool {
	return len(m.functions) <= profile.MaxFunctions && len(encode(m)) <= profile.MaxModuleBytes
}

// findComponents returns the components in the order of their first members.
func findComponents(functions []*function) []*component {
	graph := newCallGraph(functions)
	reaches := map[*function]functionSet{}
	for _, f := range functions {
		reaches[f] = graph.reachable(f, nil)
	}

	var components []*component
	for _, first := range functions {
		var members []*function
		for _, f := range functions {
			if reaches[first][f] && reaches[f][first] {
				members = append(members, f)
			}
		}
		if len(members) > 0 && members[0] == first {
			components = append(components, &component{members: members, counted: chooseCounted(members)})
		}
	}
	return components
}

// chooseCounted returns few members of a component such that every cycle passes through one. The callers of the
// dispatchers are such a set, and so are their targets. It reduces both, and returns the smaller.
func chooseCounted(members []*function) functionSet {
	graph := newCallGraph(members)
	callers := functionSet{}
	targets := functionSet{}
	for _, f := range members {
		for _, callee := range graph[f] {
			if !slices.Contains(members, callee) {
				continue
			}
			if callee.isDispatcher {
				callers[f] = true
			}
			if f.isDispatcher {
				targets[callee] = true
			}
		}
	}

	// A member is needed only if it is on a cycle that avoids the rest of the set.
	for _, set := range []functionSet{callers, targets} {
		for _, f := range members {
			if !set[f] {
				continue
			}
			delete(set, f)
			if graph.reachable(f, set)[f] {
				set[f] = true
			}
		}
	}
	if len(targets) < len(callers) {
		return targets
	}
	return callers
}

// An instance is a function at one level of its component. A function outside all components has only level 0.
type instance struct {
	original *function
	level    int
}

// A copier makes the instances that the exports can reach.
type copier struct {
	componentOf map[*function]*component
	copies      map[instance]*function
	order       []instance // of copies, as they were first called
	recursion   *function
}

// copyByLevel replaces the functions of m by their instances. It gives up and returns false as soon as those have
// more instructions than a module may have bytes. m is then unusable.
func copyByLevel(m *module, components []*component) bool {
	c := &copier{
		componentOf: map[*function]*component{},
		copies:      map[instance]*function{},
		recursion:   &function{name: recursionName, code: []instruction{{op: opUnreachable}, end}},
	}
	for _, component := range components {
		for _, f := range component.members {
			c.componentOf[f] = component
		}
	}
	for i, e := range m.exports {
		if e.function != nil {
			m.exports[i].function = c.callee(instance{}, e.function)
		}
	}

	m.functions = nil
	instructions := 0
	for next := 0; next < len(c.order); next++ { // copyCode appends to c.order
		f := c.copies[c.order[next]]
		f.code = c.copyCode(c.order[next])
		m.functions = append(m.functions, f)
		instructions += len(f.code)
		if instructions > profile.MaxModuleBytes {
			return false
		}
	}
	m.functions = append(m.functions, c.recursion)
	return true
}

// copyCode returns the code of an instance.
func (c *copier) copyCode(caller instance) []instruction {
	var code []instruction
	for _, in := range caller.original.code {
		if in.op == opCall {
			in.callee = c.callee(caller, in.callee)
		}
		code = append(code, in)
		if in.callee == c.recursion {
			code = append(code, instruction{op: opUnreachable}) // makes the arguments and the missing result valid
		}
	}
	return code
}

// callee returns the function that caller calls instead of f. A new copy does not have its own code yet.
func (c *copier) callee(caller instance, f *function) *function {
	called := instance{original: f}
	if component := c.componentOf[f]; component != nil {
		// If the caller is outside the component, no member is active, or the caller would be a member too.
		if component == c.componentOf[caller.original] {
			called.level = caller.level
		}
		if component.counted[f] {
			called.level++
		}
		if called.level > len(component.counted) {
			return c.recursion
		}
	}

	if c.copies[called] == nil {
		c.copies[called] = new(*f)
		c.order = append(c.order, called)
	}
	return c.copies[called]
}
