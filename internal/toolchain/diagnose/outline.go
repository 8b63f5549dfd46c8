package diagnose

import (
	"bytes"
	"slices"

	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// The numbers in this file are those of the WebAssembly Core Specification 2.0, chapter 5.
const (
	magic = "\x00asm\x01\x00\x00\x00"

	kindFunction = 0
	kindTable    = 1
	kindMemory   = 2
)

// An outline has the parts of a module, with their sizes and their references to each other. The module need not
// satisfy the profile. The outline lacks whatever is damaged, or uses an extension that lowering does not know.
type outline struct {
	sections    [profile.SectionData + 1]cursor
	custom      map[string]cursor // the sections in customSections
	customBytes int               // of all custom sections

	imports   []*item // of every kind
	functions []*item // by index, so the imported ones come first
	defined   []*item // the functions that have a body
	variables []*item // in the order of the file; only if the module has symbols
	exported  []*item // with measure first
	segments  []segment
}

// An item is a function, a variable or an import.
type item struct {
	name       string
	index      int // of a function
	isVariable bool
	isAdded    bool // by lowering
	start      int  // of a function's body or a variable's content, in the file
	size       int
	address    int     // of a variable
	uses       []*item // what the item calls or refers to

	// Equal signatures have the same number, from 1 on.
	signature    int
	pointerCalls []int // the signatures that a function calls through a pointer
	addressTaken bool
}

// A segment is a piece of initialised data.
type segment struct{ address, start, size int }

var customSections = []string{"name", "linking", "reloc.CODE", "reloc.DATA"}

func readOutline(module []byte) *outline {
	o := &outline{custom: map[string]cursor{}}
	if !bytes.HasPrefix(module, []byte(magic)) {
		return o
	}
	o.split(cursor{data: module, pos: len(magic)})

	signatures := readSignatures(o.sections[profile.SectionType])
	o.readImports(o.sections[profile.SectionImport], signatures)
	o.readFunctions(signatures)
	o.readExports(o.sections[profile.SectionExport])
	o.readElements(o.sections[profile.SectionElement])
	o.readSegments(o.sections[profile.SectionData])
	o.readNames(o.custom["name"])
	o.readSymbols()
	return o
}

// content returns the content of a standard section.
func (o *outline) content(id byte) []byte { return o.sections[id].rest() }

func (o *outline) split(c cursor) {
	for c.more() {
		id := c.byte()
		section := c.part()
		if id == profile.SectionCustom {
			o.customBytes += len(section.rest())
			if name := string(section.sized()); slices.Contains(customSections, name) {
				o.custom[name] = section
			}
		} else if id <= profile.SectionData {
			o.sections[id] = section
		}
	}
}

// readSignatures returns the number of each type's signature.
func readSignatures(c cursor) []int {
	var signatures []int
	numbers := map[string]int{}
	for range c.entries() {
		start := c.pos
		c.byte()  // the form
		c.sized() // the parameters
		c.sized() // the results
		encoded := string(c.data[start:c.pos])
		if numbers[encoded] == 0 {
			numbers[encoded] = len(numbers) + 1
		}
		signatures = append(signatures, numbers[encoded])
	}
	return signatures
}

func (o *outline) readImports(c cursor, signatures []int) {
	for range c.entries() {
		c.sized() // the module that provides it
		imported := &item{name: string(c.sized()), index: len(o.functions)}
		if c.failed {
			return
		}
		o.imports = append(o.imports, imported)
		switch c.byte() {
		case kindFunction:
			imported.signature = at(signatures, c.number())
			o.functions = append(o.functions, imported)
		case kindTable:
			c.byte() // the type of its elements
			readLimits(&c)
		case kindMemory:
			readLimits(&c)
		default: // a global's type and mutability, or a tag's attribute and type
			c.byte()
			c.number()
		}
	}
}

// readLimits returns the initial size of a memory or table.
func readLimits(c *cursor) int {
	hasMaximum := c.byte()&1 != 0
	initial := c.number()
	if hasMaximum {
		c.skipInteger()
	}
	return initial
}

// memoryPages returns the initial size of the memory.
func (o *outline) memoryPages() int {
	c := o.sections[profile.SectionMemory]
	c.number() // the number of memories
	return readLimits(&c)
}

func (o *outline) readFunctions(signatures []int) {
	types := o.sections[profile.SectionFunction]
	types.number() // the code section repeats the count
	code := o.sections[profile.SectionCode]
	var bodies []cursor
	for range code.entries() {
		body := code.part()
		if code.failed {
			break
		}
		f := &item{index: len(o.functions), start: body.pos, size: len(body.rest())}
		f.signature = at(signatures, types.number())
		o.functions = append(o.functions, f)
		o.defined = append(o.defined, f)
		bodies = append(bodies, body)
	}
	for i, f := range o.defined {
		o.readCalls(f, bodies[i], signatures)
	}
}

// readCalls finds the calls in the body of f.
func (o *outline) readCalls(f *item, body cursor, signatures []int) {
	const opCallIndirect = 0x11
	for range body.entries() {
		body.number() // the number of locals
		body.byte()   // their type
	}

	called := map[*item]bool{}
	pointedTo := map[int]bool{}
	for body.more() {
		switch op := body.byte(); profile.Opcode(op) {
		case profile.OpCall:
			callee := at(o.functions, body.number())
			if callee != nil && !body.failed && !called[callee] {
				called[callee] = true
				f.uses = append(f.uses, callee)
			}
		case opCallIndirect:
			signature := at(signatures, body.number())
			body.number() // the table
			if !body.failed && !pointedTo[signature] {
				pointedTo[signature] = true
				f.pointerCalls = append(f.pointerCalls, signature)
			}
		default:
			skipImmediates(&body, op)
		}
	}
}

// skipImmediates skips the rest of an instruction that is not a call. It fails if it does not know the instruction.
func skipImmediates(c *cursor, op byte) {
	switch {
	case op <= 0x01, op == 0x05, op == 0x0b, op == 0x0f, op == 0x1a, op == 0x1b, 0x45 <= op && op <= 0xc4:
	case 0x02 <= op && op <= 0x04, op == 0x0c, op == 0x0d: // blocks and branches
		c.skipInteger()
	case op == 0x0e: // br_table
		for range c.entries() {
			c.skipInteger()
		}
		c.skipInteger()
	case 0x20 <= op && op <= 0x24, 0x3f <= op && op <= 0x42: // variables, the memory's size and integer constants
		c.skipInteger()
	case 0x28 <= op && op <= 0x3e: // loads and stores
		c.skipInteger()
		c.skipInteger()
	case op == 0x43: // f32.const
		c.skip(4)
	case op == 0x44: // f64.const
		c.skip(8)
	case op == 0xfc:
		skipPrefixed(c)
	default:
		c.failed = true
	}
}

// skipPrefixed skips the rest of an instruction that starts with 0xfc.
func skipPrefixed(c *cursor) {
	switch op := c.number(); {
	case op <= 7: // saturating conversions
	case op == 10: // memory.copy
		c.skip(2)
	case op == 11: // memory.fill
		c.skip(1)
	default:
		c.failed = true
	}
}

func (o *outline) readExports(c cursor) {
	var measure *item
	for range c.entries() {
		name := string(c.sized())
		kind := c.byte()
		f := at(o.functions, c.number())
		if c.failed || kind != kindFunction || f == nil {
			continue
		}
		if f.name == "" {
			f.name = name
		}
		if name == profile.ExportMeasure {
			measure = f
		}
		o.exported = append(o.exported, f)
	}
	if measure != nil {
		o.exported = slices.Insert(o.exported, 0, measure)
	}
}

func (o *outline) readElements(c cursor) {
	for range c.entries() {
		readPlacement(&c)
		for range c.entries() {
			if f := at(o.functions, c.number()); f != nil && !c.failed {
				f.addressTaken = true
			}
		}
	}
}

func (o *outline) readSegments(c cursor) {
	for range c.entries() {
		address := readPlacement(&c)
		content := c.part()
		if !c.failed {
			o.segments = append(o.segments, segment{address: address, start: content.pos, size: len(content.rest())})
		}
	}
}

// readPlacement reads the head of an element or data segment, and returns the segment's constant offset.
func readPlacement(c *cursor) int {
	const active = 0
	mode := c.number()
	op := profile.Opcode(c.byte())
	offset := c.number()
	last := profile.Opcode(c.byte())
	if mode != active || op != profile.OpI32Const || last != profile.OpEnd {
		c.failed = true
	}
	return offset
}

// readNames names the functions that have a body. An import keeps the name by which the module asks for it.
func (o *outline) readNames(section cursor) {
	const functionNames = 1
	c := section.subsection(functionNames)
	for range c.entries() {
		f := at(o.functions, c.number())
		name := c.sized()
		if f != nil && f.size > 0 && !c.failed {
			f.name = string(name)
		}
	}
}

// itemAt returns the item that contains the byte at offset in the file, or nil. items is in the order of the file.
func itemAt(items []*item, offset int) *item {
	next, _ := slices.BinarySearchFunc(items, offset+1, func(i *item, limit int) int { return i.start - limit })
	if next == 0 {
		return nil
	}
	last := items[next-1]
	if offset-last.start >= last.size {
		return nil
	}
	return last
}
