package diagnose

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// maxCulprits bounds each list of functions, variables or imports.
const maxCulprits = 5

const (
	shrinkData = "use fewer or smaller tables: a library's general initialiser often refers to the tables for every " +
		"size, so call the one for your size; otherwise use a narrower type, or compute the table at run time"
	shrinkCode = "avoid the calls that need the largest functions, or build with CFLAGS=-Os sh build.sh"
	dropChecks = "; as a last resort, switch checks off for a well-tested library, as in " +
		"CHECKS_OFF='null:FILE overflow:FILE', after which its faults can give wrong values"
	removeCustom = "link with --strip-all, or build the module with build.sh"

	withoutSymbols = `variables have names only with "lacre module lower --symbols", which the current build.sh of ` +
		`"lacre module new" runs`
	foreignSymbols = "variables have no names, because the file of --symbols is not the same module linked with " +
		"--emit-relocs"
)

// An inquiry finds the parts of a module that are to blame for its refusal.
type inquiry struct {
	module *outline
	// symbols is the same module with its variables. If they are unknown, it is module, and whyNoSymbols is set.
	symbols      *outline
	whyNoSymbols string
}

func newInquiry(module []byte, b Build) *inquiry {
	o := readOutline(module)
	for i, f := range o.defined {
		f.name = cmp.Or(at(b.Names, i), f.name)
		f.isAdded = at(b.Added, i)
	}

	q := &inquiry{module: o, symbols: o}
	if len(b.Symbols) == 0 {
		if len(o.variables) == 0 {
			q.whyNoSymbols = withoutSymbols
		}
		return q
	}
	// The code contains the addresses of the variables, and --emit-relocs does not change it.
	symbols := readOutline(b.Symbols)
	linked := readOutline(b.Linked)
	sameCode := bytes.Equal(symbols.content(profile.SectionCode), linked.content(profile.SectionCode))
	if _, hasSymbols := symbols.custom["linking"]; hasSymbols && sameCode {
		q.symbols = symbols
	} else {
		q.whyNoSymbols = foreignSymbols
	}
	return q
}

// imports lists the imports. Those with a known path come first.
func (q *inquiry) imports() []string {
	p := findPaths(q.symbols)
	var withPath, withoutPath []*item
	for _, imported := range q.symbols.imports {
		if p[imported].from != nil {
			withPath = append(withPath, imported)
		} else {
			withoutPath = append(withoutPath, imported)
		}
	}
	all := slices.Concat(withPath, withoutPath)

	var lines []string
	for _, imported := range all[:min(len(all), maxCulprits)] {
		lines = append(lines, "it imports "+p.describe(imported))
	}
	if len(all) > maxCulprits {
		lines = append(lines, fmt.Sprintf("and %d more", len(all)-maxCulprits))
	}
	return lines
}

// A share is the part of a module's bytes that has one cause.
type share struct {
	bytes  int
	lines  func() []string
	remedy string
}

// size lists what takes the most bytes, with the remedies for it. Both are empty if the module is unreadable.
func (q *inquiry) size() (lines []string, remedy string) {
	shares := []share{
		{len(q.module.content(profile.SectionData)), q.data, shrinkData},
		{len(q.module.content(profile.SectionCode)), q.code, q.withChecksOff(shrinkCode)},
		{q.module.customBytes, q.custom, removeCustom},
	}
	slices.SortStableFunc(shares, func(a, b share) int { return cmp.Compare(b.bytes, a.bytes) })

	// A small share is not listed, and only a large one gets a remedy.
	const listedFrom, advisedFrom = profile.MaxModuleBytes / 64, profile.MaxModuleBytes / 4
	var remedies []string
	for _, s := range shares {
		if s.bytes >= listedFrom {
			lines = append(lines, s.lines()...)
		}
		if s.bytes >= advisedFrom {
			remedies = append(remedies, s.remedy)
		}
	}
	return lines, strings.Join(remedies, ". Also ")
}

// data lists the largest variables that are stored in the module. A variable that starts as zeros is not.
func (q *inquiry) data() []string {
	heading := fmt.Sprintf("initialised data: %d bytes", len(q.module.content(profile.SectionData)))
	if q.whyNoSymbols != "" {
		return []string{heading + "; " + q.whyNoSymbols}
	}

	segments := slices.Clone(q.module.segments)
	slices.SortFunc(segments, func(a, b segment) int { return cmp.Compare(a.address, b.address) })
	var stored []*item
	for _, v := range q.symbols.variables {
		next := sort.Search(len(segments), func(i int) bool { return segments[i].address > v.address })
		if next > 0 && v.address-segments[next-1].address < segments[next-1].size {
			stored = append(stored, v)
		}
	}
	return listLargest(heading+" in "+plural.Count(len(stored), "variable"), stored, q.symbols)
}

// code lists the largest functions.
func (q *inquiry) code() []string {
	functions := q.module.defined
	heading := fmt.Sprintf("code: %d bytes", len(q.module.content(profile.SectionCode)))
	if len(functions) > 0 {
		heading += " in " + plural.Count(len(functions), "function")
	}

	var added, addedBytes int
	for _, f := range functions {
		if f.isAdded {
			added++
			addedBytes += f.size
		}
	}
	if added > 0 {
		heading += fmt.Sprintf("; lowering added %d of them, with %d bytes", added, addedBytes)
	}
	return listLargest(heading, functions, q.module)
}

// withChecksOff adds the starter's checks to a remedy for too much code, if the module has one that can be switched
// off.
func (q *inquiry) withChecksOff(remedy string) string {
	for _, f := range q.module.defined {
		if _, isCheck := explainCheck(f.name); isCheck {
			return remedy + dropChecks
		}
	}
	return remedy
}

func (q *inquiry) custom() []string {
	return []string{fmt.Sprintf("names and debugging information: %d bytes", q.module.customBytes)}
}

// memory lists the largest variables.
func (q *inquiry) memory() []string {
	heading := fmt.Sprintf("memory: %d bytes", int64(q.module.memoryPages())*profile.PageBytes)
	if q.whyNoSymbols != "" {
		return []string{heading + "; " + q.whyNoSymbols}
	}
	if segments := q.symbols.segments; len(segments) > 0 {
		heading += fmt.Sprintf(", with %d before the first variable, where build.sh puts the stack",
			segments[0].address)
	}
	return listLargest(heading, q.symbols.variables, q.symbols)
}

// listLargest returns the heading, and a line for each of the largest items. They belong to o.
func listLargest(heading string, items []*item, o *outline) []string {
	items = slices.Clone(items)
	slices.SortStableFunc(items, func(a, b *item) int { return cmp.Compare(b.size, a.size) })
	p := findPaths(o)
	lines := []string{heading}
	for _, i := range items[:min(len(items), maxCulprits)] {
		lines = append(lines, fmt.Sprintf("%9d  %s", i.size, p.describe(i)))
	}
	return lines
}
