package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// declarations is a project with three kinds. Each package of a test has all of them.
const declarations = `
const TypeApproval, TypeAlgorithmStatus, TypeDoubt, TypeRecoveryLock = "a", "s", "d", "l"
func TypeOf() {}
type (Approval struct{}; AlgorithmStatus struct{}; Doubt struct{ n int }; wrapper struct{ *Doubt })
`

// newKind adds a kind to declarations.
const newKind = "const TypeRecall = `r`; type Recall struct{}\n"

// load type-checks source. The first package has its file, and the others provide the kinds.
func load(t *testing.T, source string) []*packages.Package {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, "f.go", source+declarations, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	checked, err := new(types.Config).Check("p", fset, []*ast.File{file}, info)
	if err != nil {
		t.Fatal(err)
	}
	return []*packages.Package{
		{PkgPath: module + "p", Types: checked, Fset: fset, Syntax: []*ast.File{file}, TypesInfo: info},
		{PkgPath: module + "core/record", Types: checked},
		{PkgPath: module + "core/approval", Types: checked},
		{PkgPath: module + "gen/lacre/record/v1", Types: checked},
	}
}

// inFunction returns a file in which body begins on line 2.
func inFunction(body string) string { return "package p; func f(s string, m any) {\n" + body + "\n}\n" }

func wantFaults(t *testing.T, source, want string, exempt ...string) {
	t.Helper()
	pkgs := load(t, source)
	known, err := readKinds(pkgs)
	if err != nil {
		t.Fatal(err)
	}
	_, faults := check(pkgs, known, exempt)
	if got := strings.Join(faults, "\n"); got != want {
		t.Errorf("%s\ngot  %q\nwant %q", source, got, want)
	}
}

func TestEachFormOfConsumerMustDecideOnEveryKind(t *testing.T) {
	for body, place := range map[string]string{
		"switch s { case TypeApproval, TypeDoubt: default: }":        "2: the switch",
		"switch s { case `a`, `d`: default: panic(s) }":              "2: the switch",
		"switch s { case `Approval`, `lacre.record.v1.Doubt`: }":     "2: the switch",
		"switch m.(type) { case *Approval, *Doubt, nil: case any: }": "2: the switch",
		"switch m.(type) { case *Approval, wrapper: }":               "2: the switch",
		"_ = map[string]int{TypeApproval: 1, TypeDoubt: 2}":          "2: the table",
		"_ = map[int][]string{1: {TypeApproval, TypeDoubt}}":         "2: the table",
		"_ = []struct{ t string }{{TypeApproval}, {t: TypeDoubt}}":   "2: the table",
		"_ = []any{new(Approval), &Doubt{}}":                         "2: the table",
		"_ = s == TypeApproval || TypeDoubt != s":                    "1: the function",
		"_, _ = m.(*Approval); _, _ = m.(*Doubt)":                    "1: the function",
		"switch { case s == TypeApproval: case s == TypeDoubt: }":    "1: the function",
	} {
		wantFaults(t, inFunction(body), "p/f.go:"+place+" neither handles nor ignores AlgorithmStatus")

		noted := inFunction("// Ignores AlgorithmStatus: why.\n" + body)
		wantFaults(t, noted, "")
		belowNote := strings.Replace(place, "2", "3", 1)
		wantFaults(t, noted+newKind, "p/f.go:"+belowNote+" neither handles nor ignores Recall")
	}
}

func TestOneKindMakesAConsumerOnlyInASwitch(t *testing.T) {
	const missing = " neither handles nor ignores AlgorithmStatus, Approval"
	wantFaults(t, inFunction("switch s { case TypeDoubt: }"), "p/f.go:2: the switch"+missing)
	wantFaults(t, inFunction("switch { case s == TypeDoubt: }"), "p/f.go:1: the function"+missing)
	wantFaults(t, inFunction("if s == TypeDoubt { _ = m.(*Doubt) }"), "")
	wantFaults(t, inFunction("_ = []any{new(Approval), &Doubt{n: 1}}"), "")
	wantFaults(t, inFunction("switch s { case TypeRecoveryLock: }"), "")
}

func TestNotesMustMatchTheCode(t *testing.T) {
	const code = "\nswitch s { case TypeDoubt: }"
	for comment, want := range map[string]string{
		"// Ignores modules: why.":                                        "",
		"// Prose.\n// Ignores Approval,\n// AlgorithmStatus:\n// why.":   "",
		"// Refuses Approval: why.\n// Default for AlgorithmStatus: why.": "",

		"// Ignores modules:":                "p/f.go:3: the comment gives no reason for Approval, AlgorithmStatus",
		"// Ignores modules, Doubt: why.":    "p/f.go:3: the comment lists Doubt, which the switch handles",
		"// Ignores modules, Approval: why.": "p/f.go:3: the comment lists Approval twice",
		"// Ignores modules, others: why.": "p/f.go:3: the comment lists others, which is " +
			"neither a kind nor a group",
		"// Ignores modules: why." + code: "p/f.go:4: the switch neither handles nor ignores " +
			"AlgorithmStatus, Approval",
	} {
		wantFaults(t, inFunction(comment+code), want)
	}
	wantFaults(t, inFunction("// Ignores Doubt: why."),
		"p/f.go:3: the comment lists kinds, but belongs to no consumer")
}

func TestFrozenAndGeneratedFilesAreExempt(t *testing.T) {
	source := inFunction("switch s { case TypeDoubt: }")
	wantFaults(t, "// Code generated by a test. DO NOT EDIT.\n"+source, "")
	wantFaults(t, source, "", "p/f.go")
	wantFaults(t, source, "p/gone.go is listed as frozen, but does not exist", "p/f.go", "p/gone.go")
}

func TestAKindNeedsAMessage(t *testing.T) {
	_, err := readKinds(load(t, "package p; const TypeRecall = `r`"))
	if err == nil || !strings.Contains(err.Error(), "has no type Recall") {
		t.Errorf("got %v, want an error that names the missing type", err)
	}
}

func TestGroupsAreClosed(t *testing.T) {
	sizes := map[string]int{"governance": 3, "modules": 2, "meters": 5, "canaries": 2, "retention": 2, "oversight": 2}
	for name, members := range groups {
		if len(members) != sizes[name] {
			t.Errorf("group %s has %d kinds, want %d: list a new kind by name", name, len(members), sizes[name])
		}
	}
}
