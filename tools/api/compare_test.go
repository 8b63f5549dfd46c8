package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// checked type-checks one package for each folder of sources.
func checked(t *testing.T, sources map[string]string) (list []*types.Package) {
	t.Helper()
	for dir, source := range sources {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, "p.go", "package p; "+source, 0)
		if err != nil {
			t.Fatal(err)
		}
		p, err := new(types.Config).Check(module+"/"+dir, files, []*ast.File{file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, p)
	}
	return list
}

func TestCompare(t *testing.T) {
	type sources = map[string]string
	const kinds = "type T[E any] []E; type S struct{}; type A = S; var V S; const C = 1; func F[E any](T[E]) {}"
	for name, c := range map[string]struct {
		before, after sources
		want          string // part of the error; "" for none
	}{
		"new name":          {sources{"a": "func F() {}"}, sources{"a": "func F() {}; func G() {}"}, ""},
		"every kind":        {sources{"a": kinds}, sources{"a": kinds}, ""},
		"removed field":     {sources{"a": "type T struct{ X int }"}, sources{"a": "type T struct{}"}, "T.X: removed"},
		"removed name":      {sources{"a": "func F() {}"}, sources{"a": ""}, "./a.F: removed"},
		"changed signature": {sources{"a": "func F() {}"}, sources{"a": "func F(int) {}"}, "./a.F: changed"},
		"changed constant":  {sources{"a": "const C = 1"}, sources{"a": "const C = 2"}, "./a.C: value changed"},
		"removed package":   {sources{"a": "", "b": ""}, sources{"a": ""}, "/b: removed"},
		"unlisted package":  {sources{"a": ""}, sources{"a": "", "b": ""}, "b is a new importable package"},
		"listed package":    {sources{"a": ""}, sources{"a": "", "listed": "", "gen/b": ""}, ""},
		"record version": {
			sources{"core/state": "const RecordVersion = 5"}, sources{"core/state": "const RecordVersion = 6"}, "",
		},
		"new RPC": {
			sources{"gen/a": "type AClient interface{}"}, sources{"gen/a": "type AClient interface{ Get() }"}, "",
		},
		"new method elsewhere": {
			sources{"a": "type AClient interface{}"}, sources{"a": "type AClient interface{ Get() }"}, "Get: added",
		},
	} {
		t.Run(name, func(t *testing.T) {
			encoded, err := encode(checked(t, c.before))
			if err != nil {
				t.Fatal(err)
			}
			baseline, err := decode(encoded)
			if err != nil {
				t.Fatal(err)
			}
			err = compare(baseline, checked(t, c.after), []string{"listed"})
			if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}

func TestListedPackagesNeedExamples(t *testing.T) {
	listed, err := documented(fstest.MapFS{
		page:                {Data: []byte("| Task | [`a`](a) | x |\n|  | [`b/c`](b/c) | y |\n- [`d`](d): z\n")},
		"a/example_test.go": {Data: []byte("// Output: 1")},
	})
	if !slices.Equal(listed, []string{"a", "b/c", "d"}) || err == nil || !strings.Contains(err.Error(), "lists b/c") ||
		strings.Contains(err.Error(), "lists a") {
		t.Errorf("got %q, %v; want a, b/c and d, and an error about b/c", listed, err)
	}
}
