package lower

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"

	_ "github.com/lacre-metrology/lacre/algorithms/all"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/sandbox/profile"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mustLower(t testing.TB, compiled []byte) *Lowered {
	t.Helper()
	lowered, err := Module(compiled)
	check(t, err)
	return lowered
}

// An outcome is what a caller can see of a call.
type outcome struct {
	trapped bool
	result  uint32
	memory  string // the part below the output region, where the tests' modules write
}

func (o outcome) String() string {
	return fmt.Sprintf("trapped %t, result %d, memory %x", o.trapped, o.result, o.memory)
}

// interpret calls measure on wazero's interpreter, which implements floating point and function pointers natively.
func interpret(t *testing.T, module []byte) outcome {
	t.Helper()
	return interpretIn(t.Context(), t, module)
}

func interpretIn(ctx context.Context, t *testing.T, module []byte) outcome {
	t.Helper()
	runtime := wazero.NewRuntimeWithConfig(ctx, wazero.NewRuntimeConfigInterpreter())
	defer runtime.Close(ctx)
	instance, err := runtime.Instantiate(ctx, module)
	check(t, err)

	results, err := instance.ExportedFunction(profile.ExportMeasure).Call(ctx, 0)
	memory, _ := instance.Memory().Read(0, w.OutputPtr)
	if err != nil {
		return outcome{trapped: true, memory: string(memory)}
	}
	return outcome{result: uint32(results[0]), memory: string(memory)}
}

// compare fails unless a module behaves in the same way before and after lowering.
func compare(t *testing.T, name string, compiled []byte) outcome {
	t.Helper()
	before := interpret(t, compiled)
	after := interpret(t, mustLower(t, compiled).Binary)
	if before != after {
		t.Fatalf("%s:\nbefore: %s\nafter:  %s", name, before, after)
	}
	return before
}

// Package routines tests the arithmetic. This test shows that each opcode gets the right routine, and that the routine
// works when it is inlined and finds old values in its locals.
func TestEachInstructionGetsItsRoutine(t *testing.T) {
	for _, o := range operations() {
		for _, last := range boundaries {
			var body []byte
			for i, first := range boundaries {
				body = append(body, w.I32Const(int32(8*i))...)
				if len(o.operands) == 2 {
					body = append(body, constant(o.operands[0], first)...)
				}
				body = w.Cat(body, constant(o.operands[0], last), o.code, withoutPayload(o.result, 1),
					w.Store(stores[rank(o.result)], 0, 0))
			}
			m := w.WithMeasure([]byte{o.result}, w.Block(0x03, w.Void, body), w.I32Const(0), w.End)
			compare(t, fmt.Sprintf("%s of %g", o.name, last), m.Encode())
		}
	}
}

func TestGeneratedModulesKeepTheirBits(t *testing.T) {
	const modules = 300
	seed := testseed.New(t)
	trapped := 0
	for index := range uint64(modules) {
		if compare(t, fmt.Sprint("module ", index), generate(seed, index)).trapped {
			trapped++
		}
	}
	if trapped == 0 || trapped > modules/2 {
		t.Errorf("%d of %d modules trapped; want some, but at most half", trapped, modules)
	}
}

func TestGrownMemoryIsUsableAndBounded(t *testing.T) {
	const lastWord = profile.MaxMemoryPages*profile.PageBytes - 4
	grow := func(pages int32) []byte { return w.Cat(w.I32Const(pages), w.Op(0x40, 0)) }
	keep := func(address int32, value []byte) []byte {
		return w.Cat(w.I32Const(address), value, w.Store(0x36, 0, 0))
	}
	m := w.WithMeasure(nil,
		keep(0, grow(profile.MaxMemoryPages-1)), keep(4, grow(1)), keep(8, grow(0)),
		keep(lastWord, w.I32Const(7)), w.I32Const(lastWord), w.Store(0x28, 0, 0), w.End)
	m.MemoryMax = math.MaxUint16

	got := interpret(t, mustLower(t, m.Encode()).Binary)
	if want := "\x01\x00\x00\x00\xff\xff\xff\xff\x40\x00\x00\x00"; got.result != 7 || got.memory[:len(want)] != want {
		t.Errorf("result %d, sizes %x; want 7, %x", got.result, got.memory[:len(want)], want)
	}
}

func TestInliningStopsAtTheLimitsOfTheProfile(t *testing.T) {
	sum := w.Cat(constant(w.F64, 0.1), bytes.Repeat(w.Cat(constant(w.F64, 0.7), w.Op(0xa0)), 10))
	inLoop := w.Block(0x03, w.Void, w.I32Const(0), sum, w.Store(0x39, 0, 0))
	newModule := func() *w.Module { return w.WithMeasure(nil, inLoop, w.I32Const(0), w.End) }
	if names := mustLower(t, newModule().Encode()).Names; slices.Contains(names, "f64.add") {
		t.Errorf("a small module still calls f64.add: %q", names)
	}

	large := newModule()
	large.SetGetter(profile.ExportInputPtr, profile.PageBytes-profile.MinInputBytes)
	large.SetGetter(profile.ExportInputCap, profile.MinInputBytes)
	large.Data = []w.Data{{Bytes: make([]byte, profile.MaxModuleBytes-2000)}}
	manyLocals := newModule()
	manyLocals.Functions[w.Measure].Locals = bytes.Repeat([]byte{w.I32}, profile.MaxLocals-1)
	for name, m := range map[string]*w.Module{"large": large, "many locals": manyLocals} {
		compare(t, name, m.Encode())
		if !slices.Contains(mustLower(t, m.Encode()).Names, "f64.add") {
			t.Errorf("%s: every call was inlined, so the module is not near a limit", name)
		}
	}
}

func TestBuiltInModulesKeepTheirBytes(t *testing.T) {
	for _, i := range instrument.All() {
		for _, m := range i.Modules {
			if !bytes.Equal(mustLower(t, m.Bytes()).Binary, m.Bytes()) {
				t.Errorf("lowering changes %s %s", m.Name, m.Version)
			}
		}
	}
}

func TestLoweringIsRepeatable(t *testing.T) {
	seed := testseed.New(t)
	for index := range uint64(40) {
		compiled := generate(seed, index)
		if index%2 == 0 {
			compiled = generateDispatching(seed, index, true)
		}
		original := slices.Clone(compiled)
		if !bytes.Equal(mustLower(t, compiled).Binary, mustLower(t, compiled).Binary) {
			t.Errorf("module %d gives two different results", index)
		}
		if !bytes.Equal(compiled, original) {
			t.Errorf("the input of module %d was modified", index)
		}
	}
}

// An inspector repeats a build with any later release that gives the same bytes. If this digest must change, say so in
// the changelog and in docs/reference/lowering.md.
func TestTheBytesDoNotChangeUnnoticed(t *testing.T) {
	const want = "7c22fd6d4f249b23ba21d0de411987ba035580fc02c75f35328b443d09c3587a"
	all := sha256.New()
	for index := range uint64(20) {
		all.Write(mustLower(t, generate(1, index)).Binary)
	}
	if got := hex.EncodeToString(all.Sum(nil)); got != want {
		t.Errorf("the lowered modules have the digest %s, want %s", got, want)
	}
}

// named appends a name section to a module. The first name is that of measure.
func named(module []byte, names ...string) []byte {
	entries := w.U(uint64(len(names)))
	for i, name := range names {
		entries = append(entries, w.Cat(w.U(uint64(w.Measure+i)), w.Vec([]byte(name)))...)
	}
	section := w.Custom("name", w.Cat([]byte{1}, w.Vec(entries)))
	return w.Cat(module, []byte{section.ID}, w.Vec(section.Content))
}

func TestOnlyUsedFunctionsRemainWithTheirNames(t *testing.T) {
	m := w.WithMeasure(nil, w.Call(w.Measure+2), w.End)
	m.AddFunction(w.TypeGetter, nil, constant(w.F32, 2), w.Op(0x91, 0xbc), w.End)
	m.AddFunction(w.TypeGetter, nil, constant(w.F32, 2), w.Op(0x8c, 0xbc), w.End)
	m.Exports = append(m.Exports, w.Export{Name: "extra", Index: w.Measure + 1})

	lowered := mustLower(t, named(m.Encode(), "measure", "unused", "negate"))
	if want := []string{"", "", "", "", "", "measure", "negate", "f32.neg"}; !slices.Equal(lowered.Names, want) {
		t.Errorf("the functions are %q, want %q", lowered.Names, want)
	}
}

// withSection returns the smallest module with one more section.
func withSection(section w.Section) []byte {
	return w.Assemble(append(w.Minimal().Sections(), section))
}

type refusal struct {
	module []byte
	want   string
}

func refusals() []refusal {
	recursive := w.WithMeasure(nil, w.Call(w.Measure+1), w.End)
	recursive.AddFunction(w.TypeGetter, nil, w.Call(w.Measure+1), w.End)
	behindPointer := w.WithMeasure(nil, w.Get(0), callIndirect(w.TypeGetter), w.End)
	behindPointer.AddFunction(w.TypeGetter, nil, w.I32Const(1), callIndirect(w.TypeGetter), w.Call(w.Measure+1), w.End)
	printf := w.Cat([]byte{1}, w.Vec([]byte("wasi")), w.Vec([]byte("fd_write\n")), []byte{0, 0})
	body := func(code ...byte) []byte { return w.WithMeasure(nil, code, w.End).Encode() }
	minimal := w.Minimal().Encode()
	reactor := w.Minimal()
	reactor.Exports = append(reactor.Exports, w.Export{Name: reactorStart})

	return []refusal{
		{nil, "not a WebAssembly module"},
		{[]byte("int main() {}"), "not a WebAssembly module"},
		{minimal[:len(minimal)-1], "ends too early"},
		{named(recursive.Encode(), "measure", "factorial"), `"factorial" -> "factorial"; replace the recursion`},
		{withTable(behindPointer, w.Measure+1), "function 6 -> function 6; replace the recursion"},
		{pointerChain(20, nil), "function 6 -> a function pointer -> function 6 look like recursion"},
		{withSection(w.Section{ID: profile.SectionImport, Content: printf}), `imports "fd_write\n"`},
		{withSection(w.Section{ID: profile.SectionStart, Content: []byte{0}}), "start function"},
		{reactor.Encode(), "to run its constructors"},
		{withTable(w.Minimal(), make([]int, maxPointers)...), "takes the addresses of"},
		{withSection(w.Custom("linking", nil)), "object file"},
		{withSection(w.Custom("lacre.module", []byte("other 1.0.0"))), "lacre.module is repeated"},
		{withSection(w.Section{ID: profile.SectionData, Content: []byte{1, 1, 0}}), "passive segment"},
		{withSection(w.Section{ID: profile.SectionData, Content: make([]byte, maxSectionBytes+1)}), "code or data"},
		{named(body(0xfd, 0), "vector"), `instruction 0xfd in "vector" needs an extension`},
		{body(0xfc, 0x8a, 0x02, 0, 0), "needs an extension"},
		{body(0x20, 1), "local 1 does not exist"},
		{body(0x23, 0), "global 0 does not exist"},
		{body(0x10, 6), "function 6 does not exist"},
		{body(0x41, 0x80, 0x80, 0x80, 0x80, 0x08), "integer is too large"},
	}
}

func TestRefusalsNameTheirCause(t *testing.T) {
	for _, r := range refusals() {
		if _, err := Module(r.module); err == nil || !strings.Contains(err.Error(), r.want) {
			t.Errorf("got %v, want an error with %q", err, r.want)
		}
	}
}

func TestTheResultMustSatisfyTheProfile(t *testing.T) {
	m := w.WithMeasure(bytes.Repeat([]byte{w.F64}, profile.MaxLocals), w.I32Const(0), w.End)
	_, err := Module(named(m.Encode(), "solve"))
	if !errors.Is(err, profile.ReasonLocals) || !strings.Contains(err.Error(), `in "solve"`) {
		t.Errorf("got %v, want %v with the function's name", err, profile.ReasonLocals)
	}
}

func TestTheSizesInARefusalAreThoseAfterLowering(t *testing.T) {
	// Each addition grows from one byte to a call of two, and each constant shrinks from nine bytes to two.
	const additions = profile.MaxModuleBytes / 4
	m := w.WithMeasure(nil, constant(w.F64, 0), bytes.Repeat(w.Cat(constant(w.F64, 0), w.Op(0xa0)), additions),
		w.Op(0x1a), w.I32Const(0), w.End)
	_, err := Module(named(m.Encode(), "sum"))
	if !errors.Is(err, profile.ReasonModuleSize) {
		t.Fatalf("got %v, want %v", err, profile.ReasonModuleSize)
	}
	size := fmt.Sprintf(`%d  "sum"`, 4*additions+7)
	for _, want := range []string{size, `"f64.add" (added by lowering), used by "sum"`} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// FuzzModule checks that lowering does not panic, and that its result needs no further lowering.
func FuzzModule(f *testing.F) {
	for _, r := range refusals() {
		if len(r.module) < profile.MaxModuleBytes {
			f.Add(r.module)
		}
	}
	for index := range uint64(4) {
		f.Add(named(generate(1, index), "measure", "first"))
		f.Add(generateDispatching(1, index, true))
	}
	f.Fuzz(func(t *testing.T, compiled []byte) {
		lowered, err := Module(compiled)
		if err != nil {
			return
		}
		_, err = profile.Check(lowered.Binary)
		check(t, err)
		if again := mustLower(t, lowered.Binary); !bytes.Equal(again.Binary, lowered.Binary) {
			t.Error("lowering the result changes it")
		}
	})
}
