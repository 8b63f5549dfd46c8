package lower

import (
	"fmt"
	"slices"
	"strings"
)

// maxNamedCalls bounds the part of a cycle that an error shows.
const maxNamedCalls = 8

// A callGraph has the functions that each function calls, without repetitions.
type callGraph map[*function][]*function

type functionSet map[*function]bool

// newCallGraph returns the calls that the given functions make. Any other function counts as making none.
func newCallGraph(functions []*function) callGraph {
	graph := callGraph{}
	for _, f := range functions {
		seen := functionSet{}
		for _, in := range f.code {
			if in.op == opCall && !seen[in.callee] {
				seen[in.callee] = true
				graph[f] = append(graph[f], in.callee)
			}
		}
	}
	return graph
}

// reachable returns the functions that f reaches by one or more calls, without entering those in avoided.
func (g callGraph) reachable(f *function, avoided functionSet) functionSet {
	reached := functionSet{}
	for pending := []*function{f}; len(pending) > 0; pending = pending[1:] {
		for _, callee := range g[pending[0]] {
			if !reached[callee] && !avoided[callee] {
				reached[callee] = true
				pending = append(pending, callee)
			}
		}
	}
	return reached
}

// findCycle returns a cycle of calls among the given functions, or nil. Its last function calls its first.
func findCycle(functions []*function) []*function {
	graph := newCallGraph(functions)
	entered := functionSet{}
	finished := functionSet{}
	var path []*function
	var search func(candidates []*function) []*function
	search = func(candidates []*function) []*function {
		for _, f := range candidates {
			if finished[f] {
				continue
			}
			if entered[f] {
				return path[slices.Index(path, f):]
			}
			entered[f] = true
			path = append(path, f)
			if cycle := search(graph[f]); cycle != nil {
				return cycle
			}
			path = path[:len(path)-1]
			finished[f] = true
		}
		return nil
	}
	return search(functions)
}

// describeCycle names the first functions of a cycle.
func describeCycle(cycle []*function) string {
	var names []string
	for _, f := range cycle[:min(len(cycle), maxNamedCalls)] {
		if f.isDispatcher {
			names = append(names, "a function pointer")
		} else {
			names = append(names, f.String())
		}
	}
	if omitted := len(cycle) - len(names); omitted > 0 {
		names = append(names, fmt.Sprintf("(%d more)", omitted))
	}
	return strings.Join(append(names, names[0]), " -> ")
}

// keepReachable removes the functions that no export can reach.
func keepReachable(m *module) {
	graph := newCallGraph(m.functions)
	host := &function{}
	for _, e := range m.exports {
		if e.function != nil {
			graph[host] = append(graph[host], e.function)
		}
	}
	reached := graph.reachable(host, nil)
	m.functions = slices.DeleteFunc(m.functions, func(f *function) bool { return !reached[f] })
}

// refuseDirectRecursion refuses a cycle of calls that passes through no function pointer.
func refuseDirectRecursion(m *module) error {
	ordinary := slices.DeleteFunc(slices.Clone(m.functions), func(f *function) bool { return f.isDispatcher })
	if cycle := findCycle(ordinary); cycle != nil {
		return fmt.Errorf("the sandbox allows no recursion, but the module has the calls %s; replace the recursion "+
			"by a loop", describeCycle(cycle))
	}
	return nil
}
