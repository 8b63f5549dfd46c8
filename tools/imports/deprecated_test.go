package main

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestNothingMayBeDeprecated(t *testing.T) {
	const notice = "package p\n\n// F is old.\n//\n// Deprecated: use G.\nfunc F() {}\n"
	for name, c := range map[string]struct{ file, source, want string }{
		"a function":      {"a/a.go", notice, "a/a.go:5 "},
		"a test file":     {"tools/a/a_test.go", notice, "tools/a/a_test.go:5 "},
		"a block comment": {"a/a.go", "/*\nPackage p is old.\n\nDeprecated: use q.\n*/\npackage p\n", "a/a.go:1 "},
		"a flag":          {"a/a.go", "package p\nvar _ = flags.MarkDeprecated(`to`, `use --until`)\n", "a/a.go:2 "},
		"a command":       {"a/a.go", "package p\nvar _ = cobra.Command{Deprecated: `use sign`}\n", "a/a.go:2 "},
		"generated code":  {"gen/a/a.go", notice, ""},
		"a page":          {"a.md", notice, ""},
		"a mention":       {"a/a.go", "package p\n// The library says Deprecated: of its encoder.\n", ""},
		"a string":        {"a/a.go", "package p\nconst s = `\n// Deprecated: use G.`\n", ""},
	} {
		faults, err := checkDeprecations(fstest.MapFS{c.file: {Data: []byte(c.source)}})
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(faults, "\n")
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
