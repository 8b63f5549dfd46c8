package diagnose

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/sandbox/profile"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// A linked is a module with sections that package wasmtest does not write.
type linked struct {
	*w.Module
	imports []string // of functions, which take the first indices
	names   []string // of the functions, from measure on
	extra   []w.Section
}

func list(entries ...[]byte) []byte { return w.Cat(w.U(uint64(len(entries))), w.Cat(entries...)) }

func text(s string) []byte { return w.Vec([]byte(s)) }

func (l linked) encode() []byte {
	m := *l.Module
	m.Exports = slices.Clone(m.Exports)
	for i := range m.Exports[1:] {
		m.Exports[1+i].Index += len(l.imports)
	}
	sections := append(m.Sections(), l.extra...)

	var imports, names [][]byte
	for _, name := range l.imports {
		imports = append(imports, w.Cat(text("env"), text(name), w.Op(kindFunction, w.TypeVoid)))
	}
	if imports != nil {
		sections = slices.Insert(sections, 1, w.Section{ID: profile.SectionImport, Content: list(imports...)})
	}
	for i, name := range l.names {
		names = append(names, w.Cat(w.U(uint64(len(l.imports)+w.Measure+i)), text(name)))
	}
	if names != nil {
		sections = append(sections, w.Custom("name", w.Cat(w.Op(1), w.Vec(list(names...)))))
	}
	return w.Assemble(sections)
}

// withChain returns a module whose measure calls an import through functions with the given names.
func withChain(names ...string) linked {
	const first = 1 + w.Measure + 1
	l := linked{Module: w.WithMeasure(nil, w.Call(first), w.End), imports: []string{"time"}}
	l.names = append([]string{"measure"}, names...)
	for i := range len(names) - 1 {
		l.AddFunction(w.TypeVoid, nil, w.Call(first+i+1), w.End)
	}
	l.AddFunction(w.TypeVoid, nil, w.Call(0), w.End)
	return l
}

// withPointers returns a module in which both measure and a library call a pointer of the type of "write".
func withPointers() linked {
	const printf, write = 2 + w.Measure + 1, 2 + w.Measure + 2
	callPointer := w.Op(0x11, w.TypeVoid, 0)
	l := linked{Module: w.WithMeasure(nil, callPointer, w.Call(printf), w.End)}
	l.AddFunction(w.TypeGetter, nil, callPointer, w.End)
	l.AddFunction(w.TypeVoid, nil, w.Call(1), w.End)
	l.imports = []string{"unused", "fd_write"}
	l.names = []string{"measure", "printf", "write"}
	elements := list(w.Cat(w.Op(0), w.I32Const(1), w.End, list(w.U(write))))
	l.extra = []w.Section{{ID: profile.SectionElement, Content: elements}}
	return l
}

// withTables returns a module with one segment of the given size.
func withTables(size int) linked {
	l := linked{Module: w.Minimal()}
	l.Data = []w.Data{{Offset: 1024, Bytes: make([]byte, size)}}
	return l
}

// withSymbols adds what --emit-relocs adds. The segment has a pointer to a table, and the table with two names. A
// second segment has a large variable that starts as zeros.
func withSymbols(l linked, tableName string) linked {
	size := len(l.Data[0].Bytes)
	l.Module = new(*l.Module)
	l.Data = append(slices.Clone(l.Data), w.Data{Offset: int32(1024 + size), Bytes: make([]byte, 2*size)})
	variable := func(name string, segment, offset, size int) []byte {
		return w.Cat(w.Op(symbolData, 0), text(name), w.U(uint64(segment)), w.U(uint64(offset)), w.U(uint64(size)))
	}
	symbols := list(variable("pointer", 0, 0, 4), variable(tableName, 0, 4, size-4), variable("alias", 0, 4, size-4),
		variable("zeros", 1, 0, 2*size))
	relocation := func(name string, offset int, symbol byte) w.Section {
		const ofAddress = 4
		return w.Custom(name, w.Cat(w.Op(0), list(w.Cat(w.Op(ofAddress), w.U(uint64(offset)), w.Op(symbol, 0)))))
	}
	code := l.Sections()[4].Content
	data := l.Sections()[5].Content
	lastSegment := len(w.Cat(w.Op(0), w.I32Const(l.Data[1].Offset), w.End, w.Vec(l.Data[1].Bytes)))
	l.extra = []w.Section{
		w.Custom("linking", w.Cat(w.Op(linkingVersion, symbolTable), w.Vec(symbols))),
		relocation("reloc.CODE", len(code)-2, 0),
		relocation("reloc.DATA", len(data)-lastSegment-size, 2),
	}
	return l
}

func wantText(t *testing.T, got string, want ...string) {
	t.Helper()
	for _, part := range want {
		if !strings.Contains(got, part) {
			t.Errorf("want %q in:\n%s", part, got)
		}
	}
}

func wantBounded(t *testing.T, lines []string) {
	t.Helper()
	if len(lines) > 2*maxCulprits+4 {
		t.Errorf("got %d lines", len(lines))
	}
	for _, line := range lines {
		if len(line) > 1500 || strings.ContainsAny(line, "\n\x1b\u202e") {
			t.Errorf("got the line %q", line)
		}
	}
}

func TestAnImportHasItsPath(t *testing.T) {
	wantText(t, explained(t, Build{}, withChain("age", "now").encode()),
		`it imports "time", used by "measure" -> "age" -> "now"`)

	unnamed := withChain("age", "now")
	unnamed.names = nil
	wantText(t, explained(t, Build{}, unnamed.encode()), `used by "measure" -> function 7 -> function 8`)

	wrapped := withChain("flush", "measure")
	wrapped.names[0] = "measure.command_export"
	wrapped.Functions[w.Measure].Body = w.Cat(w.Call(w.Measure+2), w.Call(w.Measure+3), w.End)
	wrapped.Functions[w.Measure+1].Body = w.Cat(w.Call(0), w.End)
	wantText(t, explained(t, Build{}, wrapped.encode()), `it imports "time", used by "measure"`)
}

func TestAPathThroughAPointerIsOnlyPossible(t *testing.T) {
	wantText(t, explained(t, Build{}, withPointers().encode()),
		`it imports "fd_write", possibly used by "measure" -> "printf" -> a function pointer -> "write"`+"\n"+
			`it imports "unused"`)
}

func TestAnImmediateIsNotTakenForACall(t *testing.T) {
	call := w.Call(0)
	l := withChain("age")
	l.Functions[w.Measure].Body = w.Cat(
		w.Op(0x43), call, call, w.Op(0x44), call, call, call, call, w.Op(0x28), call, w.Op(0x0e, 1), call,
		w.Op(0x42, 0x80, 0x10, 0x00, 0xfc, 10), call, w.Op(0xfc, 11, 0x10, 0x00, 0x21, 0x10, 0x00),
		w.Call(w.Measure+2), w.Op(0xfd, 0x0c), call, w.End)
	wantText(t, explained(t, Build{}, l.encode()), `used by "measure" -> "age"`)
}

func TestLongPathsAndHostileNamesAreBounded(t *testing.T) {
	hostile := strings.Repeat("\n\x1b[2J\u202e\xff\U000e0001", 4)
	l := withChain(slices.Repeat([]string{hostile}, 1000)...)
	l.imports[0] = strings.Repeat(hostile, 100)
	_, culprits := Build{}.Violation(l.encode(), &profile.Error{Reason: profile.ReasonImport})
	wantBounded(t, culprits)
	wantText(t, culprits[0], `"..., used by "measure" -> "\n\x1b[2J`, "-> 990 more ->")

	many := linked{Module: w.Minimal(), imports: slices.Repeat([]string{"call"}, 100)}
	wantText(t, explained(t, Build{}, many.encode()), `it imports "call"`+"\nand 95 more")
}

func TestTheLargestFunctionsAreListed(t *testing.T) {
	l := linked{Module: w.WithMeasure(nil, w.Call(w.Measure+8), w.End), names: []string{"measure"}}
	for i := 1; i <= 8; i++ {
		l.AddFunction(w.TypeVoid, nil, bytes.Repeat(w.Op(0x01), 2000*i-2), w.End)
		l.names = append(l.names, fmt.Sprint("step", i))
	}
	got := explained(t, Build{}, l.encode())
	wantText(t, got, "-Os", "in 14 functions\n"+`    16000  "step8", used by "measure"`+"\n"+`    14000  "step7"`)
	if strings.Contains(got, "step3") || strings.Contains(got, "table") {
		t.Errorf("a small function or a table is blamed:\n%s", got)
	}
}

func TestChecksAreMentionedOnlyIfTheyCanBeSwitchedOff(t *testing.T) {
	large := w.WithMeasure(nil, bytes.Repeat(w.Op(0x01), profile.MaxModuleBytes), w.End)
	large.AddFunction(w.TypeVoid, nil, w.End)
	for handler, want := range map[string]bool{"out_of_bounds": true, "float_cast_overflow": false} {
		l := linked{Module: large, names: []string{"measure", handlerPrefix + handler + "_minimal_abort"}}
		if got := explained(t, Build{}, l.encode()); strings.Contains(got, "CHECKS_OFF") != want {
			t.Errorf("with %s, got:\n%s", handler, got)
		}
	}
}

func TestTheLargestStoredVariablesAreListed(t *testing.T) {
	l := withTables(70_004)
	module := l.encode()
	build := Build{Linked: module, Symbols: withSymbols(l, "sine").encode()}
	got := explained(t, build, module)
	wantText(t, got, "fewer or smaller tables",
		"in 2 variables\n"+`    70000  variable "sine", used by "measure" -> variable "pointer"`)
	if strings.Contains(got, "zeros") || strings.Contains(got, "-Os") {
		t.Errorf("what takes no bytes is blamed:\n%s", got)
	}

	// The command line shows each culprit on its own line, and the remedy apart from them.
	cause, remedies := remedy.Split(build.WithViolation(module, violationOf(t, module)))
	if strings.Count(cause, "\n") != 3 || !slices.Equal(remedies, []string{shrinkData}) {
		t.Errorf("got %q with the remedies %q", cause, remedies)
	}
}

func TestVariablesWithoutMatchingSymbolsHaveNoNames(t *testing.T) {
	module := withTables(70_000).encode()
	wantText(t, explained(t, Build{}, module), "initialised data: 70009 bytes", withoutSymbols)

	other := withTables(70_000)
	other.SetGetter(profile.ExportInputPtr, 1)
	for _, symbols := range [][]byte{withSymbols(other, "sine").encode(), module, []byte("text")} {
		wantText(t, explained(t, Build{Linked: module, Symbols: symbols}, module), foreignSymbols)
	}
}

func TestTooMuchMemoryListsAllVariables(t *testing.T) {
	l := withTables(1000)
	l.MemoryMin = profile.MaxMemoryPages + 1
	l.MemoryMax = l.MemoryMin
	module := l.encode()
	wantText(t, explained(t, Build{Linked: module, Symbols: withSymbols(l, "sine").encode()}, module),
		"memory: 4259840 bytes, with 1024 before the first variable", `2000  variable "zeros"`)
}

func TestDebuggingInformationIsNotBlamedOnTheCode(t *testing.T) {
	l := linked{Module: w.Minimal(), extra: []w.Section{w.Custom(".debug_info", make([]byte, 70_000))}}
	wantText(t, explained(t, Build{}, l.encode()), "Remedy: "+removeCustom+"\nnames and debugging information: 700")
}
