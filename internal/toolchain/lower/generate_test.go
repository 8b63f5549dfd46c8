package lower

import (
	"encoding/binary"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// An operation is a numeric instruction that a routine replaces.
type operation struct {
	name     string
	code     []byte
	operands []byte
	result   byte
}

// operations returns all of them. Their types follow from their names.
func operations() []operation {
	types := map[string]byte{"i32": w.I32, "i64": w.I64, "f32": w.F32, "f64": w.F64}
	var all []operation
	for _, op := range slices.Sorted(maps.Keys(routineNames)) {
		prefix, verb, _ := strings.Cut(routineNames[op], ".")
		if prefix == "memory" {
			continue
		}
		t := types[prefix]
		o := operation{name: routineNames[op], code: []byte{byte(op)}, operands: []byte{t}, result: t}
		if op > math.MaxUint8 {
			o.code = binary.BigEndian.AppendUint16(nil, uint16(op))
		}
		switch verb {
		case "eq", "ne", "lt", "gt", "le", "ge":
			o.operands = []byte{t, t}
			o.result = w.I32
		case "add", "sub", "mul", "div", "min", "max", "copysign":
			o.operands = []byte{t, t}
		}
		for word := range strings.SplitSeq(verb, "_") {
			if source, found := types[word]; found {
				o.operands = []byte{source}
			}
		}
		all = append(all, o)
	}
	return all
}

// Each of these is in the order of valueTypes.
var (
	valueTypes   = []byte{w.I32, w.I64, w.F32, w.F64}
	loads        = []byte{0x28, 0x29, 0x2a, 0x2b}
	stores       = []byte{0x36, 0x37, 0x38, 0x39}
	reinterprets = []byte{0xbc, 0xbd, 0xbe, 0xbf}
)

func rank(t byte) int { return slices.Index(valueTypes, t) }

// constant returns the instruction that pushes value, converted to type t.
func constant(t byte, value float64) []byte {
	switch t {
	case w.F32:
		return binary.LittleEndian.AppendUint32([]byte{0x43}, math.Float32bits(float32(value)))
	case w.F64:
		return binary.LittleEndian.AppendUint64([]byte{0x44}, math.Float64bits(value))
	}
	integer := int64(math.Float64bits(value)) // Go leaves the conversion undefined outside the range
	if math.Abs(value) < 1<<63 {
		integer = int64(value)
	}
	if t == w.I32 {
		return w.I32Const(int32(integer))
	}
	return w.I64Const(integer)
}

var boundaries = []float64{0, math.Copysign(0, -1), 0.5, -0.5, 1, -1, 1.5, 2.5, -2.7, 200, 40000, 0x1p31, -0x1p31 - 1,
	0x1p32, 0x1p53 + 2, 0x1p63, 0x1p64, 1e-42, 5e-324, math.MaxFloat32, math.MaxFloat64, math.Inf(1), math.Inf(-1),
	math.NaN()}

// withoutPayload returns code that replaces a NaN on the stack by a fixed one. It uses the given local.
func withoutPayload(t byte, local int) []byte {
	equal, isFloat := map[byte]byte{w.F32: 0x5b, w.F64: 0x61}[t]
	if !isFloat {
		return nil
	}
	return w.Cat(w.Tee(local), constant(t, math.NaN()), w.Get(local), w.Get(local), w.Op(equal, 0x1b))
}

// withTable encodes m with a table that has the given functions from slot 1 on.
func withTable(m *w.Module, functions ...int) []byte {
	size := w.U(uint64(len(functions) + 1))
	elements := w.Cat([]byte{1, 0}, w.I32Const(1), w.End, w.U(uint64(len(functions))))
	for _, index := range functions {
		elements = append(elements, w.U(uint64(index))...)
	}
	sections := m.Sections()
	last := len(sections) - 1
	sections = slices.Insert(sections, last, w.Section{ID: 4, Content: w.Cat([]byte{1, 0x70, 1}, size, size)},
		w.Section{ID: 9, Content: elements})
	slices.SortFunc(sections[:last+2], func(a, b w.Section) int { return int(a.ID) - int(b.ID) })
	return w.Assemble(sections)
}

func callIndirect(typeIndex int) []byte { return w.Cat(w.Idx(0x11, typeIndex), []byte{0}) }

// A generator makes valid modules that use everything that lowering replaces. Their results never depend on the
// payload of a NaN.
type generator struct {
	*rand.Rand
	operations []operation
	module     *w.Module
	helpers    []int // the functions that may be called directly
	pointees   []int // the functions in the table
}

// Every generated function has one parameter of each type, and these locals.
const (
	firstScratch = 4 // one of each type, for withoutPayload
	firstCounter = 8 // one for each depth of loops
	maxDepth     = 3
	dataBytes    = 256 // the part of memory that the code uses
)

var generatedLocals = w.Cat(valueTypes, slices.Repeat([]byte{w.I32}, maxDepth+1))

// firstHelperType is followed by the other types of helpers, one for each type of result.
const firstHelperType = w.TypeVoid + 1

func newGenerator(seed, index uint64) *generator {
	m := w.Minimal()
	m.MemoryMax = 3
	g := &generator{Rand: rand.New(rand.NewPCG(seed, index)), operations: operations(), module: m}
	for _, t := range valueTypes {
		m.Types = append(m.Types, w.Type{Params: valueTypes, Results: []byte{t}})
		m.AddGlobal(t, g.constant(t))
	}
	return g
}

func generate(seed, index uint64) []byte {
	g := newGenerator(seed, index)

	// Only functions without calls are in the table, so there is no recursion.
	var leaves []int
	for range 6 {
		leaves = append(leaves, g.addFunction(g.anyType()))
	}
	g.pointees = leaves
	g.helpers = slices.Clone(leaves)
	g.helpers = append(g.helpers, g.addFunction(g.anyType()))
	main := g.addFunction(w.I32)

	g.module.Functions[w.Measure].Body = w.Cat(g.arguments(), w.Call(main), w.End)
	return withTable(g.module, g.pointees...)
}

// arguments returns code that pushes a constant of each type.
func (g *generator) arguments() []byte {
	var code []byte
	for _, t := range valueTypes {
		code = append(code, g.constant(t)...)
	}
	return code
}

func (g *generator) anyType() byte { return valueTypes[g.IntN(len(valueTypes))] }

// addFunction adds a function that ends by storing its variables.
func (g *generator) addFunction(result byte) int {
	body := g.statements(maxDepth)
	for _, t := range valueTypes {
		body = w.Cat(body, g.store(t, w.Get(rank(t))), g.store(t, w.GlobalGet(rank(t))))
	}
	return g.module.AddFunction(firstHelperType+rank(result), generatedLocals, body, g.expression(result, 2), w.End)
}

func (g *generator) constant(t byte) []byte {
	if t != w.I32 && t != w.I64 && g.IntN(8) == 0 {
		return constant(t, boundaries[g.IntN(len(boundaries))])
	}
	return constant(t, math.Ldexp(float64(g.Int64()-1<<62), g.IntN(28)-70))
}

func (g *generator) address() []byte { return w.I32Const(g.Int32N(dataBytes)) }

func (g *generator) store(t byte, value []byte) []byte {
	return w.Cat(g.address(), value, withoutPayload(t, firstScratch+rank(t)),
		w.Store(stores[rank(t)], 0, g.Uint32N(200)))
}

func (g *generator) statements(depth int) []byte {
	var code []byte
	for range 1 + g.IntN(4) {
		code = append(code, g.statement(depth)...)
	}
	return code
}

func (g *generator) statement(depth int) []byte {
	t := g.anyType()
	switch choice := g.IntN(10); {
	case choice < 2 && depth > 0:
		counter := firstCounter + depth
		countDown := w.Cat(w.Get(counter), w.I32Const(1), w.Op(0x6b), w.Tee(counter), w.Idx(0x0d, 0))
		return w.Cat(w.I32Const(3), w.Set(counter), w.Block(0x03, w.Void, g.statements(depth-1), countDown))
	case choice == 2 && depth > 0:
		return w.Cat(g.expression(w.I32, 2), w.Block(0x04, w.Void, g.statements(depth-1)))
	case choice == 3:
		return w.Cat(g.expression(t, 3), w.GlobalSet(rank(t)))
	case choice == 4:
		return g.store(t, g.expression(t, 3))
	case choice == 5:
		return g.memoryStatement()
	default:
		return w.Cat(g.expression(t, 3), w.Set(rank(t)))
	}
}

func (g *generator) memoryStatement() []byte {
	switch g.IntN(4) {
	case 0:
		return g.store(w.I32, w.Op(0x3f, 0))
	case 1:
		return g.store(w.I32, w.Cat(w.I32Const(g.Int32N(5)-1), w.Op(0x40, 0)))
	case 2:
		return w.Cat(g.address(), g.address(), w.I32Const(g.Int32N(40)), w.Op(0xfc, 0x0a, 0, 0))
	default:
		return w.Cat(g.address(), g.constant(w.I32), w.I32Const(g.Int32N(40)), w.Op(0xfc, 0x0b, 0))
	}
}

func (g *generator) expression(t byte, depth int) []byte {
	if depth == 0 {
		leaves := [][]byte{g.constant(t), w.Get(rank(t)), w.GlobalGet(rank(t)),
			w.Cat(g.address(), w.Store(loads[rank(t)], 0, 0))}
		return leaves[g.IntN(len(leaves))]
	}
	operand := func(t byte) []byte { return g.expression(t, g.IntN(depth)) }
	switch g.IntN(12) {
	case 0:
		return w.Cat(operand(t), operand(t), operand(w.I32), w.Op(0x1b))
	case 1:
		return w.Cat(operand(w.I32), w.Block(0x04, t, operand(t), w.Op(0x05), operand(t)))
	case 2:
		return w.Block(0x02, t, operand(t), operand(w.I32), w.Idx(0x0d, 0), w.Op(0x1a), operand(t))
	case 3:
		source := valueTypes[rank(t)^2] // the other type of the same width
		return w.Cat(operand(source), withoutPayload(source, firstScratch+rank(source)), w.Op(reinterprets[rank(t)]))
	case 4:
		return g.call(t, operand)
	default:
		return g.operation(t, operand)
	}
}

// call calls a helper with a result of type t, directly or through a pointer. The pointer is sometimes wrong.
func (g *generator) call(t byte, operand func(byte) []byte) []byte {
	typeIndex := firstHelperType + rank(t)
	candidates := slices.DeleteFunc(slices.Clone(g.helpers), func(index int) bool {
		return g.module.Functions[index].Type != typeIndex
	})
	if len(candidates) == 0 {
		return operand(t)
	}
	var arguments []byte
	for _, parameter := range valueTypes {
		arguments = append(arguments, operand(parameter)...)
	}

	callee := candidates[g.IntN(len(candidates))]
	slot := 1 + slices.Index(g.pointees, callee)
	if slot == 0 || g.IntN(2) == 0 {
		return w.Cat(arguments, w.Call(callee))
	}
	if g.IntN(10) == 0 {
		slot = g.IntN(len(g.pointees) + 2)
	}
	return w.Cat(arguments, w.I32Const(int32(slot)), callIndirect(typeIndex))
}

func (g *generator) operation(t byte, operand func(byte) []byte) []byte {
	for {
		o := g.operations[g.IntN(len(g.operations))]
		mayTrap := o.name[0] == 'i' && strings.Contains(o.name, "trunc_f")
		if o.result != t || mayTrap && g.IntN(30) != 0 {
			continue
		}
		var code []byte
		for _, source := range o.operands {
			code = append(code, operand(source)...)
		}
		if strings.HasSuffix(o.name, "copysign") {
			code = append(code, withoutPayload(t, firstScratch+rank(t))...)
		}
		return append(code, o.code...)
	}
}

// The memory of a dispatching module, above the part that statements use. A table has one byte for each pointer.
const (
	constantTables = 512 // one for each type of result; never written
	mutableTables  = 576 // likewise, but overwritten at run time
	activeCalls    = 640 // a word for each function
	tableEntries   = 16
)

// A dispatchGenerator makes modules whose functions call each other through several levels of pointers.
type dispatchGenerator struct {
	*generator
	results   []byte // of the generated functions, which follow measure
	recursive bool   // whether a call of an active function is made; otherwise it is skipped
	callsLeft int    // the index of the global that ends recursion
}

// generateDispatching returns a module whose call graph usually has cycles through pointers.
func generateDispatching(seed, index uint64, recursive bool) []byte {
	g := &dispatchGenerator{generator: newGenerator(seed, index), recursive: recursive}
	g.callsLeft = g.module.AddGlobal(w.I32, w.I32Const(1+g.Int32N(200)))
	types := []byte{g.anyType(), g.anyType()}
	for i := range 2 + g.IntN(7) {
		g.results = append(g.results, types[g.IntN(len(types))])
		if i == 0 || g.IntN(4) != 0 {
			g.pointees = append(g.pointees, w.Measure+1+i)
		}
	}

	var tables []byte
	for _, t := range slices.Concat(valueTypes, valueTypes) {
		for range tableEntries {
			tables = append(tables, byte(g.slot(t)))
		}
	}
	g.module.Data = []w.Data{{Offset: constantTables, Bytes: tables}}
	for range g.results {
		g.addDispatchingFunction()
	}

	var body []byte
	for range 4 {
		body = w.Cat(body, g.arguments(), w.Call(g.anyFunction()), w.Op(0x1a))
	}
	g.module.Functions[w.Measure].Body = w.Cat(body, w.GlobalGet(g.callsLeft), w.End)
	return withTable(g.module, g.pointees...)
}

func (g *dispatchGenerator) anyFunction() int        { return w.Measure + 1 + g.IntN(len(g.results)) }
func (g *dispatchGenerator) resultOf(index int) byte { return g.results[index-w.Measure-1] }

// slot returns a pointer to a function with a result of type t, or null if there is none.
func (g *dispatchGenerator) slot(t byte) int32 {
	for _, i := range g.Perm(len(g.pointees)) {
		if g.resultOf(g.pointees[i]) == t {
			return int32(1 + i)
		}
	}
	return 0
}

// addDispatchingFunction adds a function that counts its active calls in memory. It calls only earlier functions
// directly, so every cycle passes through a pointer.
func (g *dispatchGenerator) addDispatchingFunction() {
	index := len(g.module.Functions)
	counter := w.I32Const(g.counterOf(index))
	count := func(change int32) []byte {
		return w.Cat(counter, counter, w.Store(0x28, 0, 0), w.I32Const(change), w.Op(0x6a), w.Store(0x36, 0, 0))
	}

	body := w.Cat(count(1), g.statement(0))
	for range g.IntN(4) {
		callee := g.anyFunction()
		if callee < index && g.IntN(2) == 0 {
			body = append(body, g.guarded(w.I32Const(g.counterOf(callee)), g.resultOf(callee), w.Call(callee))...)
		} else {
			body = append(body, g.callThroughPointer()...)
		}
	}
	result := g.resultOf(index)
	g.module.AddFunction(firstHelperType+rank(result), generatedLocals,
		body, count(-1), g.expression(result, 1), w.End)
}

// counterOf returns the address of a function's count of active calls. Those in the table come first, by their slots.
func (g *dispatchGenerator) counterOf(index int) int32 {
	if i := slices.Index(g.pointees, index); i >= 0 {
		return int32(activeCalls + 4*(1+i))
	}
	return int32(activeCalls + 4*(tableEntries+index))
}

// callThroughPointer calls through a constant, or through an entry of a table that is chosen at run time.
func (g *dispatchGenerator) callThroughPointer() []byte {
	const pointer = firstCounter // statement(0) has no loops
	t := g.resultOf(g.pointees[g.IntN(len(g.pointees))])
	entry := w.Cat(w.GlobalGet(g.callsLeft), w.I32Const(tableEntries-1), w.Op(0x71))
	table := uint32(tableEntries * rank(t))

	var load []byte
	switch g.IntN(5) {
	case 0:
		load = w.I32Const(g.slot(t))
	case 1, 2:
		load = w.Cat(entry, w.Store(0x2d, 0, constantTables+table))
	default:
		changed := w.I32Const(g.Int32N(tableEntries))
		change := w.Cat(changed, w.I32Const(g.slot(t)), w.Store(0x3a, 0, mutableTables+table))
		load = w.Cat(change, entry, w.Store(0x2d, 0, mutableTables+table))
	}
	if g.IntN(50) == 0 {
		load = w.I32Const(int32(g.IntN(len(g.pointees) + 2))) // perhaps null, or of another type
	}
	counter := w.Cat(w.Get(pointer), w.I32Const(4), w.Op(0x6c), w.I32Const(activeCalls), w.Op(0x6a))
	through := w.Cat(w.Get(pointer), callIndirect(firstHelperType+rank(t)))
	return w.Cat(load, w.Set(pointer), g.guarded(counter, t, through))
}

// guarded makes a call and stores its result of type t, if calls are left. counter pushes the callee's counterOf.
func (g *dispatchGenerator) guarded(counter []byte, t byte, call []byte) []byte {
	allowed := w.Cat(w.GlobalGet(g.callsLeft), w.I32Const(0), w.Op(0x4a))
	if !g.recursive {
		allowed = w.Cat(allowed, counter, w.Store(0x28, 0, 0), w.Op(0x45, 0x71))
	}
	countDown := w.Cat(w.GlobalGet(g.callsLeft), w.I32Const(1), w.Op(0x6b), w.GlobalSet(g.callsLeft))
	return w.Cat(allowed, w.Block(0x04, w.Void, countDown, g.store(t, w.Cat(g.arguments(), call))))
}
