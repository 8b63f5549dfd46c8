package diagnose

import (
	"cmp"
	"slices"

	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// This file reads the symbols and relocations that wasm-ld keeps with --emit-relocs. They have the names and sizes of
// the variables, and the references for which the linker kept each function and variable.
//
// Source: WebAssembly tool conventions, "WebAssembly Object File Linking".

const (
	linkingVersion = 2
	symbolTable    = 8 // a subsection of "linking"

	symbolFunction = 0
	symbolData     = 1
	symbolSection  = 3

	flagUndefined    = 0x10
	flagExplicitName = 0x40
	flagAbsolute     = 0x200

	relocationOfType = 6 // its index is that of a type, not of a symbol
)

// relocationsWithAddend lists the kinds of relocation whose entries end with an addend.
var relocationsWithAddend = []byte{3, 4, 5, 8, 9, 11, 14, 15, 16, 17, 21, 22, 23, 25}

func (o *outline) readSymbols() {
	linking := o.custom["linking"]
	if linking.number() != linkingVersion {
		return
	}
	var symbols []*item // nil for a symbol that is neither a function nor a variable
	byStart := map[int]*item{}
	c := linking.subsection(symbolTable)
	for range c.entries() {
		symbol := o.readSymbol(&c)
		if symbol != nil && symbol.isVariable {
			if byStart[symbol.start] == nil {
				byStart[symbol.start] = symbol
				o.variables = append(o.variables, symbol)
			}
			symbol = byStart[symbol.start] // a variable with several names counts once
		}
		symbols = append(symbols, symbol)
	}
	slices.SortFunc(o.variables, func(a, b *item) int { return cmp.Compare(a.start, b.start) })

	readRelocations(o.custom["reloc.CODE"], o.sections[profile.SectionCode], o.defined, symbols)
	readRelocations(o.custom["reloc.DATA"], o.sections[profile.SectionData], o.variables, symbols)
}

// readSymbol returns a function or a variable. It returns nil for any other symbol.
func (o *outline) readSymbol(c *cursor) *item {
	kind := c.byte()
	flags := c.number()
	if kind == symbolData {
		return o.readVariable(c, flags)
	}

	index := c.number()
	hasName := flags&flagUndefined == 0 || flags&flagExplicitName != 0
	if hasName && kind != symbolSection {
		c.sized()
	}
	if kind != symbolFunction || c.failed {
		return nil
	}
	return at(o.functions, index)
}

// readVariable reads the rest of a data symbol. It returns nil if the symbol has no content, as __heap_base does.
func (o *outline) readVariable(c *cursor, flags int) *item {
	name := string(c.sized())
	if flags&flagUndefined != 0 {
		return nil
	}
	s := at(o.segments, c.number())
	offset := c.number()
	size := c.number()
	hasContent := size > 0 && size <= s.size-offset && flags&flagAbsolute == 0
	if c.failed || !hasContent {
		return nil
	}
	return &item{name: name, isVariable: true, start: s.start + offset, size: size, address: s.address + offset}
}

// readRelocations adds the references of users, which are the items in section.
func readRelocations(c, section cursor, users, symbols []*item) {
	c.number() // the index of section
	for range c.entries() {
		kind := c.byte()
		user := itemAt(users, section.pos+c.number())
		used := at(symbols, c.number())
		if slices.Contains(relocationsWithAddend, kind) {
			c.skipInteger()
		}
		if user != nil && used != nil && kind != relocationOfType && !c.failed {
			user.uses = append(user.uses, used)
		}
	}
}
