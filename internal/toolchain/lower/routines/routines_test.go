package routines

import (
	"bytes"
	"encoding/binary"
	"flag"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"

	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/sandbox/profile"
	"github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// These tests compare each operation with Go's, on all pairs of boundary values and on random operands that favour
// ties, cancellation, underflow and overflow. `make floats` takes a hundred million operands.

var randomValues = flag.Int("values", 200_000, "the number of random operands, or pairs, for each operation")

const pageBytes = 64 << 10

const (
	typeSection     = 1
	importSection   = 2
	functionSection = 3
	codeSection     = 10
	dataSection     = 11
)

// instantiate returns a new runtime, and its instance of the routines.
func instantiate(t *testing.T) (wazero.Runtime, api.Module) {
	t.Helper()
	runtime := wazero.NewRuntime(t.Context())
	t.Cleanup(func() { runtime.Close(t.Context()) })
	module, err := runtime.InstantiateWithConfig(t.Context(), Module(), wazero.NewModuleConfig().WithName("routines"))
	if err != nil {
		t.Fatal(err)
	}
	return runtime, module
}

// A checker compares a routine with its definition. Calls from Go are slow, so it collects operands in the memory of a
// second module, which calls the routine in a loop.
type checker struct {
	t       *testing.T
	op      operation
	routine api.Function
	loop    api.Function
	records []byte // the loop's memory
	pending int    // bytes of records
}

// A record consists of two operands and the result.
const recordBytes = 3 * 8

func newChecker(t *testing.T, runtime wazero.Runtime, op operation) *checker {
	t.Helper()
	loop, err := runtime.Instantiate(t.Context(), loopModule(op))
	if err != nil {
		t.Fatal(err)
	}
	records, _ := loop.Memory().Read(0, pageBytes)
	routine := runtime.Module("routines").ExportedFunction(op.name)
	return &checker{t: t, op: op, routine: routine, loop: loop.ExportedFunction("loop"), records: records}
}

// loopModule returns a module whose function loop(end) computes the result of each record below end.
func loopModule(op operation) []byte {
	const (
		loop         = 0x03
		brIf         = 0x0d
		i32Load      = 0x28
		i64Load      = 0x29
		i64Store     = 0x37
		i32Sub       = 0x6b
		i64ExtendU32 = 0xad
	)
	operandType := wasmtest.I32
	load := byte(i32Load)
	if op.operand.width == 64 {
		operandType = wasmtest.I64
		load = i64Load
	}

	routine := wasmtest.Type{Params: []byte{operandType}, Results: []byte{wasmtest.I64}}
	call := wasmtest.Cat(wasmtest.Get(0), wasmtest.Op(load, 0, 0))
	if op.binary {
		routine.Params = append(routine.Params, operandType)
		call = wasmtest.Cat(call, wasmtest.Get(0), wasmtest.Op(load, 0, 8))
	}
	call = wasmtest.Cat(call, wasmtest.Call(0))
	if op.boolean || op.name[1:3] == "32" {
		routine.Results = []byte{wasmtest.I32}
		call = append(call, i64ExtendU32)
	}

	m := wasmtest.Module{
		Types:     []wasmtest.Type{routine, {Params: []byte{wasmtest.I32}}},
		Identity:  "loop",
		MemoryMin: 1,
		MemoryMax: 1,
		Exports:   []wasmtest.Export{{Name: "loop", Index: 1}},
	}
	m.AddFunction(1, nil, wasmtest.Block(loop, wasmtest.Void,
		wasmtest.Get(0), wasmtest.I32Const(recordBytes), wasmtest.Op(i32Sub), wasmtest.Tee(0),
		call, wasmtest.Store(i64Store, 0, 16),
		wasmtest.Get(0), wasmtest.Idx(brIf, 0),
	), wasmtest.End)

	// One import: a function of type 0.
	names := wasmtest.Cat(wasmtest.Vec([]byte("routines")), wasmtest.Vec([]byte(op.name)))
	imports := wasmtest.Cat([]byte{1}, names, []byte{0, 0})
	return wasmtest.Assemble(slices.Insert(m.Sections(), 1, wasmtest.Section{ID: importSection, Content: imports}))
}

// add collects operands on which the routine must not trap.
func (c *checker) add(a, b uint64) {
	binary.LittleEndian.PutUint64(c.records[c.pending:], a)
	binary.LittleEndian.PutUint64(c.records[c.pending+8:], b)
	c.pending += recordBytes
	if c.pending+recordBytes > len(c.records) {
		c.flush()
	}
}

// flush checks the collected operands.
func (c *checker) flush() {
	if c.pending == 0 {
		return
	}
	if _, err := c.loop.Call(c.t.Context(), uint64(c.pending)); err != nil {
		c.t.Fatalf("%s trapped on a valid operand: %v", c.op.name, err)
	}

	for record := range slices.Chunk(c.records[:c.pending], recordBytes) {
		a := binary.LittleEndian.Uint64(record)
		b := binary.LittleEndian.Uint64(record[8:])
		got := binary.LittleEndian.Uint64(record[16:])
		if want := c.op.want(a, b); got != want {
			c.t.Fatalf("%s(%#x, %#x) = %#x, want %#x", c.op.name, a, b, got, want)
		}
	}
	c.pending = 0
}

// mustTrap checks that the exported function itself executes unreachable.
func (c *checker) mustTrap(a uint64) {
	got, err := c.routine.Call(c.t.Context(), a)
	if err == nil {
		c.t.Fatalf("%s(%#x) = %#x, want a trap", c.op.name, a, got)
	}
	if frames := strings.Count(err.Error(), "\n\t"); frames != 1 || !strings.Contains(err.Error(), "unreachable") {
		c.t.Fatalf("%s(%#x): %v\nwant unreachable, with one function on the stack", c.op.name, a, err)
	}
}

// forEachOperation runs a subtest for each operation.
func forEachOperation(t *testing.T, test func(c *checker, op operation)) {
	runtime, _ := instantiate(t)
	for _, op := range operations() {
		t.Run(op.name, func(t *testing.T) {
			c := newChecker(t, runtime, op)
			test(c, op)
			c.flush()
		})
	}
}

func TestBoundaries(t *testing.T) {
	forEachOperation(t, func(c *checker, op operation) {
		values := op.operand.boundaries()
		for _, a := range values {
			switch {
			case op.binary:
				for _, b := range values {
					c.add(a, b)
				}
			case op.traps != nil && op.traps(a):
				c.mustTrap(a)
			default:
				c.add(a, 0)
			}
		}
	})
}

func TestRandomOperands(t *testing.T) {
	seed := testseed.New(t)
	forEachOperation(t, func(c *checker, op operation) {
		r := rand.New(rand.NewPCG(seed, 0))
		for count := 0; count < *randomValues; {
			a := op.operand.random(r)
			if op.traps != nil && op.traps(a) {
				if r.IntN(100) == 0 { // traps are slow
					c.mustTrap(a)
				}
				continue
			}

			var b uint64
			if op.binary {
				b = op.operand.partner(r, a)
			}
			c.add(a, b)
			count++
		}
	})
}

// TestMemory compares all of memory after copies and fills at both of its ends. One that traps must write nothing.
func TestMemory(t *testing.T) {
	_, module := instantiate(t)
	memory, _ := module.Memory().Read(0, pageBytes)
	initial := make([]byte, pageBytes)
	rand.NewChaCha8([32]byte{}).Read(initial)
	want := make([]byte, pageBytes)

	for _, name := range []string{"memory.copy", "memory.fill"} {
		routine := module.ExportedFunction(name)
		check := func(to, second, n uint64) {
			copy(memory, initial)
			copy(want, initial)
			inBounds := to+n <= pageBytes && (name == "memory.fill" || second+n <= pageBytes)
			switch {
			case inBounds && name == "memory.copy":
				copy(want[to:to+n], initial[second:])
			case inBounds:
				copy(want[to:], bytes.Repeat([]byte{byte(second)}, int(n)))
			}

			if _, err := routine.Call(t.Context(), to, second, n); (err == nil) != inBounds {
				t.Fatalf("%s(%d, %d, %d): error %v, but in bounds is %t", name, to, second, n, err, inBounds)
			}
			if !bytes.Equal(memory, want) {
				t.Fatalf("%s(%d, %d, %d) left the wrong bytes", name, to, second, n)
			}
		}

		// Each is an address, a byte to fill with, and a length.
		numbers := []uint64{
			0, 1, 2, 7, 8, 9, 15, 16, 17, 31, 32, 33, 75, pageBytes - 17, pageBytes - 8, pageBytes - 1, pageBytes,
			pageBytes + 1, 1 << 31, math.MaxUint32 - 7, math.MaxUint32,
		}
		for _, to := range numbers {
			for _, second := range numbers {
				for _, n := range numbers {
					check(to, second, n)
				}
			}
		}
	}
}

func TestEveryExportIsTested(t *testing.T) {
	_, module := instantiate(t)
	untested := module.ExportedFunctionDefinitions()
	delete(untested, "memory.copy")
	delete(untested, "memory.fill")
	for _, op := range operations() {
		delete(untested, op.name)
	}
	for name := range untested {
		t.Errorf("%s has no definition in Go", name)
	}
}

// TestCodeSatisfiesTheProfile puts the routines at the start of a minimal module, which has no globals or table.
func TestCodeSatisfiesTheProfile(t *testing.T) {
	counts := map[byte]uint64{}
	items := map[byte][]byte{}
	for _, s := range wasmtest.Split(Module()) {
		count, size := binary.Uvarint(s.Content)
		counts[s.ID] = count
		items[s.ID] = s.Content[size:]
	}
	if counts[dataSection] != 0 {
		t.Error("the routines have data")
	}

	m := wasmtest.Minimal()
	for i := range m.Functions {
		m.Functions[i].Type += int(counts[typeSection])
	}
	for i, e := range m.Exports {
		if e.Name != profile.ExportMemory {
			m.Exports[i].Index += int(counts[functionSection])
		}
	}
	sections := m.Sections()
	for i, s := range sections {
		if s.ID == typeSection || s.ID == functionSection || s.ID == codeSection {
			count, size := binary.Uvarint(s.Content)
			sections[i].Content = wasmtest.Cat(wasmtest.U(counts[s.ID]+count), items[s.ID], s.Content[size:])
		}
	}

	if _, err := profile.Check(wasmtest.Assemble(sections)); err != nil {
		t.Fatal(err)
	}
}
