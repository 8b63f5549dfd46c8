package warn

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// folders has the code of the commands that draft, sign or send.
var folders = []string{
	"cli/internal/base", "cli/internal/metering", "cli/internal/notifiedbody", "cli/internal/office",
	"cli/internal/operator", "cli/internal/statements", "internal/intake", "internal/network", "internal/notified",
	"internal/review", "meter", "operate",
}

// reading lists the files in those folders whose warnings come only from commands that read or test.
var reading = []string{
	"cli/internal/base/fitting.go", "cli/internal/base/modulefetch.go", "cli/internal/base/modulefile.go",
	"cli/internal/base/rows.go", "cli/internal/notifiedbody/affected.go", "cli/internal/notifiedbody/modulefailure.go",
	"cli/internal/notifiedbody/modulelabtest.go", "cli/internal/notifiedbody/show.go",
	"cli/internal/notifiedbody/tableconsider.go", "cli/internal/statements/testreport.go",
}

var (
	unlisted = regexp.MustCompile(`(?i)(^.|\\n|: )\s*warning:`)
	// guess matches the wording of a question, of a choice that was made for the user, or of a change to a value.
	guess = regexp.MustCompile(`\?|default|assum|guess|not stated|not given|signed as|registered (with|for)|` +
		`rounded|applies|follows|taken as measured`)
)

// faultsIn returns the warnings in a file that are not from the list, or that read like a guess. If source is nil, it
// reads the file.
func faultsIn(t *testing.T, path string, source any) (faults []string) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.PreorderStack(file, nil, func(n ast.Node, parents []ast.Node) bool {
		text, ok := n.(*ast.BasicLit)
		if !ok {
			return true
		}
		at := files.Position(n.Pos()).String()
		if unlisted.MatchString(text.Value) {
			faults = append(faults, at+": begin the warning with a kind from package warn, or ask a question")
		}
		if slices.ContainsFunc(parents, isWarning) && guess.MatchString(text.Value) {
			faults = append(faults, at+": this warning reads like a guess: ask a question, or refuse")
		}
		return true
	})
	return faults
}

// isWarning reports whether a node joins a kind of warning with its text.
func isWarning(n ast.Node) bool {
	sum, ok := n.(*ast.BinaryExpr)
	if !ok {
		return false
	}
	if kind, ok := sum.X.(*ast.SelectorExpr); ok {
		name, ok := kind.X.(*ast.Ident)
		return ok && name.Name == "warn"
	}
	return isWarning(sum.X)
}

func TestWarningsComeFromTheList(t *testing.T) {
	t.Chdir("../../..")
	for _, folder := range folders {
		err := filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			faults := faultsIn(t, path, nil)
			if !slices.Contains(reading, filepath.ToSlash(path)) {
				for _, fault := range faults {
					t.Error(fault)
				}
			} else if len(faults) == 0 {
				t.Errorf("%s needs no exception", path)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestAGuessIsNoWarning(t *testing.T) {
	for text, want := range map[string]int{
		`"warning: the draft is old"`:                                1,
		`warn.Omitted + "using defaults, so check the values"`:       1,
		`warn.Gap + "it gives no export, " + "so it is signed as 0"`: 1,
		`warn.Remaining + "are its numbers in steps of %s?"`:         1,
		`warn.Gap + "column 1 is rounded"`:                           1,
		`warn.Gap + "a bill lists the gap"`:                          0,
	} {
		if faults := faultsIn(t, "a.go", "package a; var text = "+text); len(faults) != want {
			t.Errorf("%s: got the faults %q, want %d", text, faults, want)
		}
	}
}
