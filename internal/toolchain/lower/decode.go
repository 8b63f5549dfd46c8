package lower

import (
	"bytes"
	"errors"
	"fmt"
	"math"

	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// Limits on the input. They only bound the cost of lowering; the profile's are much lower.
const (
	maxSectionBytes = 1 << 20 // except for custom sections, which hold debugging information
	maxEntries      = 4096    // of a section
	maxPointers     = 1024    // the size of the table
)

const (
	magic           = "\x00asm\x01\x00\x00\x00"
	identitySection = "lacre.module"
	sectionCount    = 12 // the data count section of WebAssembly 2.0
	formFunction    = 0x60
	typeFuncref     = 0x70
	kindFunction    = 0
	kindMemory      = 2

	// reactorStart is the export with which a host of the WebAssembly System Interface runs constructors.
	reactorStart = "_initialize" //nolint:misspell // the name is fixed.
)

// A decoder builds a module from its sections. It checks the encoding and every index that lowering follows. Types
// and labels are checked later, when the result is checked against the profile.
type decoder struct {
	module
	signatures []signature
	tableSize  uint32
	names      *reader // of the name section, or nil
}

func decode(binary []byte) (*module, error) {
	if !bytes.HasPrefix(binary, []byte(magic)) {
		return nil, errors.New("the file is not a WebAssembly module; give the file that the linker wrote")
	}
	var err error
	d := &decoder{}
	sections := d.split(&reader{data: binary, pos: len(magic), err: &err})

	// The order is the specification's, except that names precede the code, whose errors mention them.
	read := func(id byte, readEntry func(r *reader, index int)) {
		r := sections[id]
		if r == nil {
			return
		}
		for index := range r.count(maxEntries, "entries in one section") {
			if r.ok() {
				readEntry(r, index)
			}
		}
		r.finish()
	}
	read(profile.SectionType, d.readSignature)
	read(profile.SectionFunction, d.readFunction)
	read(profile.SectionTable, d.readTable)
	read(profile.SectionMemory, d.readMemory)
	read(profile.SectionGlobal, d.readGlobal)
	read(profile.SectionExport, d.readExport)
	read(profile.SectionElement, d.readElements)
	d.readNames()
	read(profile.SectionCode, d.readBody)
	read(profile.SectionData, d.readData)
	if err != nil {
		return nil, err
	}

	for _, f := range d.functions {
		if f.code == nil {
			return nil, fmt.Errorf("the module is damaged: %s has no body; build it again", f)
		}
	}
	return &d.module, nil
}

// split returns a reader for each standard section, and refuses the sections that cannot be lowered.
func (d *decoder) split(r *reader) map[byte]*reader {
	sections := map[byte]*reader{}
	for r.more() {
		start := r.pos
		id := r.byte()
		section := r.part()
		size := len(section.data) - section.pos
		switch {
		case id == profile.SectionCustom:
			d.readCustom(section)
		case id == profile.SectionImport:
			if count := section.count(math.MaxInt32, "imports"); count > 0 {
				r.refuse("%w", &profile.Error{Reason: profile.ReasonImport, Offset: start,
					Have: plural.Count(count, "import"), Want: "none"})
			}
		case id == profile.SectionStart:
			r.refuse("the module has a start function; initialise its state in measure instead")
		case id > sectionCount:
			r.extension(fmt.Sprintf("section %d", id))
		case sections[id] != nil:
			r.malformed("section %d is repeated", id)
		case size > maxSectionBytes:
			r.refuse("%w", &profile.Error{Reason: profile.ReasonModuleSize, Offset: start,
				Have: fmt.Sprintf("%d bytes of code or data before lowering", size),
				Want: fmt.Sprintf("at most %d bytes", profile.MaxModuleBytes)})
		default:
			sections[id] = section
		}
	}
	return sections
}

func (d *decoder) readCustom(r *reader) {
	switch string(r.sized()) {
	case "name":
		d.names = r
	case identitySection:
		if d.identity != nil {
			r.malformed("section %s is repeated", identitySection)
		}
		d.identity = r.data[r.pos:]
	case "linking":
		r.refuse("the file is an object file; link it first")
	}
}

// readNames reads the names of the functions. As the specification asks, a damaged name section is not an error.
func (d *decoder) readNames() {
	const functionNames = 1
	if d.names == nil {
		return
	}
	r := &reader{data: d.names.data, pos: d.names.pos, err: new(error)}
	for r.more() {
		id := r.byte()
		subsection := r.part()
		if id != functionNames {
			continue
		}
		for range subsection.count(maxEntries, "names") {
			f := d.functionAt(subsection)
			name := subsection.sized()
			if !r.ok() {
				return
			}
			f.name = string(name)
		}
	}
}

// functionAt reads a function's index. It returns nil after a failure.
func (d *decoder) functionAt(r *reader) *function {
	index := r.index(int64(len(d.functions)), "function")
	if !r.ok() {
		return nil
	}
	return d.functions[index]
}

// signatureAt reads a type's index.
func (d *decoder) signatureAt(r *reader) *signature {
	index := r.index(int64(len(d.signatures)), "type")
	if !r.ok() {
		return &signature{}
	}
	return &d.signatures[index]
}

func (d *decoder) readSignature(r *reader, _ int) {
	if form := r.byte(); form != formFunction {
		r.extension(fmt.Sprintf("a type of form %#x", form))
	}
	readTypes := func(count int) string {
		types := make([]byte, count)
		for i := range types {
			types[i] = byte(r.valueType())
		}
		return string(types)
	}
	var s signature
	s.params = readTypes(r.count(profile.MaxLocals, "parameters in one function"))
	s.results = readTypes(r.count(1, "results in one function"))
	d.signatures = append(d.signatures, s)
}

func (d *decoder) readFunction(r *reader, index int) {
	d.functions = append(d.functions, &function{position: index, signature: *d.signatureAt(r)})
}

// readLimits returns the initial and the largest size of a memory or table.
func readLimits(r *reader) (initial, largest uint32) {
	const withMaximum = 1
	flags := r.byte()
	if flags > withMaximum {
		r.extension("a shared or 64-bit memory")
	}
	initial = r.unsigned()
	if flags != withMaximum {
		return initial, math.MaxUint32
	}
	largest = r.unsigned()
	if largest < initial {
		r.malformed("a maximum size is below the initial size")
	}
	return initial, largest
}

func (d *decoder) readTable(r *reader, index int) {
	if r.byte() != typeFuncref || index > 0 {
		r.extension("a second table, or one of external references,")
	}
	d.hasTable = true
	d.table = map[uint32]*function{}
	d.tableSize, _ = readLimits(r)
	if d.tableSize > maxPointers {
		r.refuse("the module takes the addresses of %d functions, and the profile allows %d functions; use fewer",
			d.tableSize, profile.MaxFunctions)
	}
}

func (d *decoder) readMemory(r *reader, index int) {
	if index > 0 {
		r.extension("a second memory")
	}
	d.minPages, d.maxPages = readLimits(r)
}

func (d *decoder) readGlobal(r *reader, _ int) {
	var g global
	g.valueType = r.valueType()
	g.mutable = r.index(2, "mutability") == 1
	g.initial = readConstant(r)
	d.globals = append(d.globals, g)
}

// readExport keeps functions and the memory.
func (d *decoder) readExport(r *reader, _ int) {
	name := string(r.sized())
	if name == reactorStart || name == "__wasm_call_ctors" {
		r.refuse("the module expects a call of %s to run its constructors, which the sandbox never makes; call "+
			"__wasm_call_ctors at the start of measure instead, as build.sh does", name)
	}
	switch r.byte() {
	case kindFunction:
		d.exports = append(d.exports, export{name: name, function: d.functionAt(r)})
	case kindMemory:
		r.zero("memory")
		d.exports = append(d.exports, export{name: name})
	default:
		r.unsigned()
	}
}

func (d *decoder) readElements(r *reader, _ int) {
	first := readOffset(r)
	for i := range r.count(maxEntries, "function pointers") {
		slot := uint64(uint32(first)) + uint64(i)
		f := d.functionAt(r)
		if slot >= uint64(d.tableSize) {
			r.malformed("function pointer %d is outside the table", slot)
		}
		if !r.ok() {
			return
		}
		d.table[uint32(slot)] = f
	}
}

func (d *decoder) readData(r *reader, _ int) {
	offset := readOffset(r)
	d.data = append(d.data, segment{offset: offset, content: r.sized()})
}

// readOffset reads the head of an element or data segment, and returns where the segment is placed.
func readOffset(r *reader) int64 {
	const active = 0
	if r.unsigned() != active {
		r.extension("a passive segment")
	}
	offset := readConstant(r)
	if offset.op != opI32Const {
		r.malformed("a segment's offset is not an i32")
	}
	return offset.value
}

// readConstant reads an expression that consists of one constant.
func readConstant(r *reader) instruction {
	in := instruction{op: opcode(r.byte())}
	if in.op < opI32Const || in.op > opF64Const {
		r.extension("an initial value that is not a constant")
	}
	in.value = readLiteral(r, in.op)
	if opcode(r.byte()) != opEnd {
		r.extension("an initial value that is not a constant")
	}
	return in
}

// readLiteral reads the immediate of one of the four constant instructions.
func readLiteral(r *reader, op opcode) int64 {
	switch op {
	case opI32Const:
		return r.signed(32)
	case opI64Const:
		return r.signed(64)
	case opF32Const:
		return int64(int32(r.fixed(4)))
	default:
		return int64(r.fixed(8))
	}
}

func (d *decoder) readBody(section *reader, index int) {
	if index >= len(d.functions) {
		section.malformed("there are more bodies than functions")
		return
	}
	f := d.functions[index]
	r := section.part()
	for range r.count(profile.MaxLocals, "local variables in "+f.String()) {
		count := r.unsigned()
		f.locals = append(f.locals, localGroup{count: count, valueType: r.valueType()})
	}

	locals := f.localCount()
	for depth := 1; depth > 0 && r.ok(); {
		in := d.readInstruction(r, f, locals)
		f.code = append(f.code, in)
		if in.op.opensBlock() {
			depth++
		}
		if in.op == opEnd {
			depth--
		}
	}
	r.finish()
}

// readInstruction reads an instruction of f, which has the given number of locals.
func (d *decoder) readInstruction(r *reader, f *function, locals int64) instruction {
	in := instruction{op: opcode(r.byte())}
	if in.op == opPrefix {
		in.op = opPrefix<<8 | opcode(min(r.unsigned(), math.MaxUint8))
	}

	switch op := in.op; {
	case op.opensBlock():
		if in.value = int64(r.byte()); valueType(in.value) != noType {
			r.checkType(valueType(in.value))
		}
	case op == opBr, op == opBrIf:
		in.value = int64(r.unsigned())
	case op == opBrTable:
		for range r.count(maxEntries, "cases in one switch") + 1 {
			in.labels = append(in.labels, r.unsigned())
		}
	case op == opCall:
		in.callee = d.functionAt(r)
	case op == opCallIndirect:
		in.signature = d.signatureAt(r)
		r.zero("table")
	case op.accessesLocal():
		in.value = r.index(locals, "local")
	case op.accessesGlobal():
		in.value = r.index(int64(len(d.globals)), "global")
	case op.accessesMemory():
		in.align = r.unsigned()
		in.value = int64(r.unsigned())
	case op == opMemorySize, op == opMemoryGrow, op == opMemoryFill:
		r.zero("memory")
	case op == opMemoryCopy:
		r.zero("memory")
		r.zero("memory")
	case opI32Const <= op && op <= opF64Const:
		in.value = readLiteral(r, op)
	case op.numeric(), routineNames[op] != "":
	case op == opUnreachable, op == opNop, op == opElse, op == opEnd, op == opReturn, op == opDrop, op == opSelect:
	default:
		r.extension(fmt.Sprintf("instruction %#x in %s", uint16(op), f))
	}
	return in
}
