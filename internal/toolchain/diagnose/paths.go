package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A long path keeps its start, which is in the manufacturer's code, and its end.
const (
	firstSteps = 8
	lastSteps  = 3
)

// maxQuotedBytes bounds a quoted name in a list or a path. C++ and Rust generate much longer ones.
const maxQuotedBytes = 72

// String returns the item's name for messages.
func (i *item) String() string {
	switch {
	case i.isVariable:
		return "variable " + shortQuoted(i.name)
	case i.name == "":
		return Function{Index: i.index}.String()
	}
	return shortQuoted(i.name)
}

// shortQuoted quotes as much of a name as fits in maxQuotedBytes, and marks an omission.
func shortQuoted(name string) string {
	runes := maxQuotedBytes
	text := fmt.Sprintf("%.*q", runes, name)
	omission := ""
	for len(text) > maxQuotedBytes {
		runes--
		text = fmt.Sprintf("%.*q", runes, name)
		omission = "..."
	}
	return text + omission
}

// paths has the last step on the way from an export to each item that can be reached.
type paths map[*item]step

type step struct {
	from      *item // nil for an export
	byPointer bool  // the step is possible, because the signatures match, but not certain
}

// findPaths prefers paths that consist of certain steps, and among them the shortest from measure.
func findPaths(o *outline) paths {
	p := paths{}
	var callers []*item
	for _, f := range o.exported {
		if _, known := p[f]; known {
			continue
		}
		callers = append(callers, p.reach(unwrapped(f), step{})...)
		callers = append(callers, p.reach(f, step{})...)
	}

	targets := map[int][]*item{}
	for _, f := range o.functions {
		if f.addressTaken {
			targets[f.signature] = append(targets[f.signature], f)
		}
	}
	for len(callers) > 0 {
		// The linker puts libraries last. Their calls come first, so that a callback of the manufacturer is not
		// blamed for a library's function that happens to have the same signature.
		slices.SortFunc(callers, func(a, b *item) int { return cmp.Compare(b.index, a.index) })
		var reached []*item
		for _, caller := range callers {
			for _, signature := range caller.pointerCalls {
				for _, target := range targets[signature] {
					reached = append(reached, p.reach(target, step{from: caller, byPointer: true})...)
				}
				delete(targets, signature)
			}
		}
		callers = reached
	}
	return p
}

// unwrapped returns the manufacturer's function if exported is the linker's wrapper around it, and otherwise exported.
// The wrapper also flushes the streams of stdio, which would be the shortest path to the imports of every printf.
func unwrapped(exported *item) *item {
	if name, isWrapper := strings.CutSuffix(exported.name, ".command_export"); isWrapper {
		for _, callee := range exported.uses {
			if callee.name == name {
				return callee
			}
		}
	}
	return exported
}

// reach adds start and everything that it uses, and returns the items that are new.
func (p paths) reach(start *item, last step) []*item {
	if _, known := p[start]; known {
		return nil
	}
	p[start] = last
	reached := []*item{start}
	for next := 0; next < len(reached); next++ {
		user := reached[next]
		for _, used := range user.uses {
			if _, known := p[used]; !known {
				p[used] = step{from: user}
				reached = append(reached, used)
			}
		}
	}
	return reached
}

// describe returns the name of target, with the path to it if there is one.
func (p paths) describe(target *item) string {
	name := target.String()
	if target.isAdded {
		name += " (added by lowering)"
	}
	var steps []step
	for s := p[target]; s.from != nil; s = p[s.from] {
		steps = append(steps, s)
	}
	if len(steps) == 0 {
		return name
	}
	slices.Reverse(steps)

	verb := "used by"
	if slices.ContainsFunc(steps, func(s step) bool { return s.byPointer }) {
		verb = "possibly used by"
	}
	return fmt.Sprintf("%s, %s %s", name, verb, joinSteps(steps))
}

func joinSteps(steps []step) string {
	if omitted := len(steps) - firstSteps - lastSteps; omitted > 1 {
		first := joinSteps(steps[:firstSteps])
		last := joinSteps(steps[len(steps)-lastSteps:])
		return fmt.Sprintf("%s -> %d more -> %s", first, omitted, last)
	}
	var names []string
	for _, s := range steps {
		names = append(names, s.from.String())
		if s.byPointer {
			names = append(names, "a function pointer")
		}
	}
	return strings.Join(names, " -> ")
}
