package diagnose

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/sandbox/profile"
	w "github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

func TestEveryReasonIsExplained(t *testing.T) {
	for _, reason := range profile.Reasons() {
		e := explainViolation(nil, &profile.Error{Reason: reason})
		if e.cause == "" || e.remedy == "" {
			t.Errorf("%s: cause %q, remedy %q", reason, e.cause, e.remedy)
		}
		// "module lower" explains its own output too, so a limit must not suggest lowering.
		lowered := reason == profile.ReasonTable || reason == profile.ReasonElement
		if strings.Contains(e.remedy, "module lower") != lowered {
			t.Errorf("%s: remedy %q", reason, e.remedy)
		}
	}
}

func withBody(body ...[]byte) []byte { return w.WithMeasure(nil, w.Cat(body...), w.End).Encode() }

// withSection returns a module with one more section, at the given position.
func withSection(position int, id byte, content ...[]byte) []byte {
	section := w.Section{ID: id, Content: w.Cat(content...)}
	return w.Assemble(slices.Insert(w.Minimal().Sections(), position, section))
}

func withImport(name string) []byte {
	return withSection(1, profile.SectionImport, w.U(1), w.Vec([]byte("env")), w.Vec([]byte(name)), w.Op(0, 0))
}

var violations = []struct {
	name    string
	module  []byte
	want    string
	lowered bool
}{
	{"float local", w.WithMeasure([]byte{w.F64}, w.End).Encode(), "float or double", true},
	{"float block", withBody(w.Block(0x02, w.F32)), "float or double", true},
	{"f32.load", withBody(w.Store(0x2a, 0, 0)), "float or double", true},
	{"f64.reinterpret_i64", withBody(w.Op(0xbf)), "float or double", true},
	{"i64.trunc_sat_f64_u", withBody(w.Op(0xfc, 7)), "float or double", true},
	{"call_indirect", withBody(w.Op(0x11, 0, 0)), "function pointer", true},
	{"table", withSection(2, profile.SectionTable, w.Op(1, 0x70, 1, 2, 2)), "function pointer", true},
	{"memory.grow", withBody(w.Op(0x40, 0)), "malloc", true},
	{"memory.fill", withBody(w.Op(0xfc, 11, 0)), "memset", true},
	{"data count", withSection(4, 12, w.U(0)), "memset", true},
	{"i64.extend32_s", withBody(w.Op(0xc4)), "casts", true},
	{"memory.init", withBody(w.Op(0xfc, 8)), "extension", false},
	{"vector instruction", withBody(w.Op(0xfd, 0x0c)), "SIMD", false},
	{"vector local", w.WithMeasure([]byte{0x7b}, w.End).Encode(), "SIMD", false},
	{"reference local", w.WithMeasure([]byte{0x6f}, w.End).Encode(), "reference", false},
	{"import", withImport("fd_write"), `it imports "fd_write"`, false},
	{"import with control characters", withImport("a\n\x1b[2J"), `"a\n\x1b[2J"`, false},
	{"no imports", withSection(1, profile.SectionImport, w.U(0)), "or console. Remedy", false},
	{"recursion", withBody(w.Get(0), w.Call(w.Measure)), "calls itself", false},
	{"too large", make([]byte, profile.MaxModuleBytes+1), "larger than 64 KiB", false},
	{"too many locals", w.WithMeasure(bytes.Repeat([]byte{w.I32}, 256), w.End).Encode(), "noinline", false},
	{"empty", nil, "not WebAssembly", false},
}

func violationOf(t *testing.T, module []byte) *profile.Error {
	t.Helper()
	_, err := profile.Check(module)
	broken, ok := errors.AsType[*profile.Error](err)
	if !ok {
		t.Fatalf("the profile's error is %v", err)
	}
	return broken
}

// explained returns the explanation of module's refusal, and its culprits on further lines.
func explained(t *testing.T, b Build, module []byte) string {
	t.Helper()
	text, culprits := b.Violation(module, violationOf(t, module))
	return strings.Join(append([]string{text}, culprits...), "\n")
}

func TestViolation(t *testing.T) {
	for _, c := range violations {
		t.Run(c.name, func(t *testing.T) {
			got := explained(t, Build{}, c.module)
			if !strings.Contains(got, c.want) || strings.Contains(got, "module lower") != c.lowered {
				t.Errorf("got %q; want %q, and lowering as the remedy: %t", got, c.want, c.lowered)
			}
		})
	}
}

func TestWithViolation(t *testing.T) {
	module := withBody(w.Op(0xa0))
	err := WithViolation(module, violationOf(t, module))
	cause, remedies := remedy.Split(err)
	if !errors.Is(err, profile.ReasonOpcode) || !strings.HasSuffix(cause, "float or double") || len(remedies) != 1 {
		t.Errorf("got %v", err)
	}
	if err := WithViolation(module, nil); err != nil {
		t.Errorf("no error became %v", err)
	}
}

func TestAViolationInCodeNamesItsFunction(t *testing.T) {
	m := w.Minimal()
	m.AddFunction(w.TypeVoid, nil, w.Call(w.Measure+1), w.End)
	m.AddFunction(w.TypeVoid, nil, w.End)
	recursive := m.Encode()
	build := Build{Names: []string{w.Measure + 1: "search"}}
	for want, module := range map[string][]byte{
		`"search"`:  recursive,
		`"measure"`: w.WithMeasure([]byte{w.F64}, w.End).Encode(),
	} {
		if got := explained(t, build, module); !strings.HasPrefix(got, "in "+want+": ") {
			t.Errorf("got %q, want it in %s", got, want)
		}
	}

	m = w.Minimal()
	m.Identity = "unversioned"
	for _, module := range [][]byte{m.Encode(), withImport("time"), nil} {
		if got := explained(t, build, module); strings.HasPrefix(got, "in ") {
			t.Errorf("a violation outside the code is placed %s", got)
		}
	}
}

func FuzzViolation(f *testing.F) {
	for _, c := range violations {
		f.Add(c.module)
	}
	f.Add(withPointers().encode())
	f.Add(withSymbols(withTables(20), "table").encode())
	f.Fuzz(func(t *testing.T, module []byte) {
		// A small input is not refused for its size, so the reasons with culprits are also tried directly.
		all := []*profile.Error{
			{Reason: profile.ReasonModuleSize}, {Reason: profile.ReasonImport}, {Reason: profile.ReasonMemory},
			{Reason: profile.ReasonFunctionCount},
		}
		_, err := profile.Check(module)
		if broken, ok := errors.AsType[*profile.Error](err); ok {
			all = append(all, broken)
		}
		for _, broken := range all {
			text, culprits := Build{}.Violation(module, broken)
			wantBounded(t, append(culprits, text))
		}
		wantBounded(t, newInquiry(module, Build{}).data())
	})
}
