package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// sources has a file for each way in which code is reached, and files whose names begin with "not".
var sources = map[string]string{
	"root":        "func Root() { var s shape = square{}; s.area(); _ = stored; _ = generic[int]{}.get }",
	"shape":       "type shape interface{ area(); grow() }; type square struct{}; type generic[T any] struct{}",
	"dynamic":     "func (square) area() { _ = limit }",
	"constant":    "const limit = 1",
	"value":       "func stored() {}",
	"generic":     "func (generic[T]) get() {}",
	"library":     `func (square) String() string { return "" }`,
	"init":        "func init() {}",
	"initialiser": "var unused = func() int { return 1 }()",
	"mixed":       "func init() {}; func apply(*Block) {}",
	"notcalled":   "func (square) grow() {}",
	"notcreated":  "type circle struct{}; func (circle) area() {}",
	"notrun":      "var table = []int{1}; type Block struct{}",
}

func reachedFiles(t *testing.T) map[string]file {
	t.Helper()
	pkg := &packages.Package{PkgPath: module + "core/a", Fset: token.NewFileSet(),
		TypesInfo: &types.Info{Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}}
	for name, text := range sources {
		parsed, err := parser.ParseFile(pkg.Fset, name+".go", "package a\n\n// Not counted.\n"+text+"\n",
			parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		pkg.Syntax = append(pkg.Syntax, parsed)
	}
	checked, err := new(types.Config).Check(pkg.PkgPath, pkg.Fset, pkg.Syntax, pkg.TypesInfo)
	if err != nil {
		t.Fatal(err)
	}
	scope := checked.Scope()
	return reach([]*packages.Package{pkg}, []types.Object{scope.Lookup("Root")}).files(scope.Lookup("Block"))
}

func TestReachFindsTheFiles(t *testing.T) {
	files := reachedFiles(t)
	for name := range sources {
		f, got := files["core/a/"+name+".go"]
		if want := !strings.HasPrefix(name, "not"); got != want || got && f.lines != 2 {
			t.Errorf("%s: reached is %t with %d lines, want %t", name, got, f.lines, want)
		}
		if want := name == "mixed"; f.transition != want {
			t.Errorf("%s: transition is %t, want %t", name, f.transition, want)
		}
	}
}

func TestCheckReportsEachFault(t *testing.T) {
	list := listed("`core/z/z.go`" + heading + "`core/a/{b,c}.go`, `core/d/e.go`\n## Next\n`core/z/z.go`")
	good := map[string]file{"core/a/b.go": {lines: maxLines}, "core/a/c.go": {}, "core/d/e.go": {}}
	if _, err := check(good, list); err != nil {
		t.Fatal(err)
	}
	with := func(name string, f file) map[string]file {
		files := maps.Clone(good)
		files[name] = f
		return files
	}
	for want, c := range map[string]struct {
		files map[string]file
		list  []string
	}{
		"does not list core/a/x.go": {with("core/a/x.go", file{}), list},
		"lists core/a/x.go":         {good, append(slices.Clone(list), "core/a/x.go")},
		"have 10001 lines":          {with("core/a/c.go", file{lines: 1}), list},
		"block transition":          {with("core/a/c.go", file{transition: true}), list},
	} {
		if _, err := check(c.files, c.list); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
