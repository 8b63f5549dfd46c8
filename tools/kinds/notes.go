package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strings"
)

// note is a comment's list of kinds that a consumer deliberately does not name.
type note struct {
	line      int // the line after the comment
	kinds     []string
	hasReason bool
}

// noteStart matches a note up to the colon, and captures the list.
var noteStart = regexp.MustCompile(`(?m)^(?:Ignores|Refuses|Default for) (\w+(?:,\s+\w+)*):`)

// findNotes returns the notes in a file. A reason extends to the next note or to the end of the comment.
func findNotes(fset *token.FileSet, file *ast.File) []note {
	var notes []note
	for _, comment := range file.Comments {
		text := comment.Text()
		reasons := noteStart.Split(text, -1) // the first element is the text before the notes
		for i, match := range noteStart.FindAllStringSubmatch(text, -1) {
			notes = append(notes, note{
				line:      fset.Position(comment.End()).Line + 1,
				kinds:     expand(match[1]),
				hasReason: strings.TrimSpace(reasons[i+1]) != "",
			})
		}
	}
	return notes
}

// expand returns the kinds in a comma-separated list of kinds and groups.
func expand(list string) []string {
	var names []string
	for item := range strings.SplitSeq(list, ",") {
		name := strings.TrimSpace(item)
		if members, isGroup := groups[name]; isGroup {
			names = append(names, members...)
		} else {
			names = append(names, name)
		}
	}
	return names
}

// findOwner returns the index of the switch or table that begins directly below n, or else of the function that
// contains n. It returns -1 if consumers has neither.
func (n note) findOwner(consumers []consumer) int {
	below := slices.IndexFunc(consumers, func(c consumer) bool { return c.form != "function" && c.line == n.line })
	if below >= 0 {
		return below
	}
	return slices.IndexFunc(consumers, func(c consumer) bool {
		return c.form == "function" && c.line <= n.line && n.line <= c.endLine
	})
}

// fault is a finding at a line of a file.
type fault struct {
	line int
	text string
}

// compare checks the consumers of a file against its notes.
func compare(consumers []consumer, notes []note) []fault {
	var faults []fault
	listed := make([][]string, len(consumers))
	for _, n := range notes {
		if !n.hasReason {
			faults = append(faults, fault{n.line, "the comment gives no reason for " + strings.Join(n.kinds, ", ")})
		}
		owner := n.findOwner(consumers)
		if owner < 0 {
			faults = append(faults, fault{n.line, "the comment lists kinds, but belongs to no consumer"})
			continue
		}
		listed[owner] = append(listed[owner], n.kinds...)
	}
	for i, c := range consumers {
		faults = append(faults, c.check(listed[i])...)
	}
	return faults
}

// check returns no faults if listed has exactly the kinds that c does not name.
func (c consumer) check(listed []string) []fault {
	var faults []fault
	report := func(format string, args ...any) {
		faults = append(faults, fault{c.line, fmt.Sprintf(format, args...)})
	}
	for i, name := range listed {
		switch {
		case slices.Contains(listed[:i], name):
			report("the comment lists %s twice", name)
		case slices.Contains(c.named, name):
			report("the comment lists %s, which the %s handles", name, c.form)
		case !slices.Contains(c.unnamed, name):
			report("the comment lists %s, which is neither a kind nor a group", name)
		}
	}
	var missing []string
	for _, name := range c.unnamed {
		if !slices.Contains(listed, name) {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		report("the %s neither handles nor ignores %s", c.form, strings.Join(missing, ", "))
	}
	return faults
}
