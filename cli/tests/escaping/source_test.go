// Package escaping checks in the source that no caller avoids the functions that escape users' text.
//
// The checks read syntax only, so they find the usual detours and not all. TestUsersTextStaysText in package sources
// checks the commands' output.
//
// Source: docs/reference/commands.md.
package escaping

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A rule returns what is wrong with an expression, or "".
type rule struct {
	folders []string
	except  []string // folders and files
	check   func(ast.Node) string
}

var product = []string{"audit", "cli/internal", "client", "internal", "meter", "operate", "platform", "services"}

var rules = []rule{
	{product, nil, forbid("csv.NewWriter", "table.NewCSV")},
	{product, []string{"internal/text/table"}, forbid("tabwriter.NewWriter", "table.Text")},
	{product, []string{
		"internal/text/escape",
		"audit/daily",                       // compared byte for byte
		"cli/internal/try/internal/cluster", // a socket between our own processes
	}, forbid("json.NewEncoder", "escape.NewEncoder")},
	{[]string{"cli/internal"}, []string{
		// These print no users' text, or only in HTML.
		"cli/internal/agebench", "cli/internal/manual", "cli/internal/progress", "cli/internal/starter",
		"cli/internal/office",
	}, checkLines},
	{[]string{"cli/internal"}, nil, checkReport},
	{product, []string{"cli/internal/agebench", "cli/internal/manual"}, checkCommand},
}

func TestNoCallerAvoidsEscaping(t *testing.T) {
	t.Chdir("../../..")
	for _, folder := range product {
		err := filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			faults, err := checkFile(filepath.ToSlash(path), nil)
			for _, fault := range faults {
				t.Error(fault)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestTheRulesFindEachDetour(t *testing.T) {
	for _, call := range []string{
		`csv.NewWriter(w)`, `tabwriter.NewWriter(w)`, `json.NewEncoder(w)`,
		`fmt.Fprintf(&b, "seal "+"%-9s\n", seal)`,
		`a.Print(report, report.String())`,
		`a.Say("%d: run \"lacre statement sign %s --key KEY\"", n, file)`,
		`a.Say("%s: run \"lacre statement sign %[1]s\"", file)`,
		`a.Say("run \"lacre meter send " + id + " " + file + "\"")`,
	} {
		faults, err := checkFile("cli/internal/new.go", "package p\nvar _ = "+call)
		if err != nil || len(faults) != 1 {
			t.Errorf("%s: %q, %v", call, faults, err)
		}
	}
}

// checkFile returns the faults of a file. If source is nil, it reads the file.
func checkFile(path string, source any) (faults []string, _ error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	contains := func(folder string) bool { return strings.HasPrefix(path+"/", folder+"/") }
	for _, r := range rules {
		if !slices.ContainsFunc(r.folders, contains) || slices.ContainsFunc(r.except, contains) {
			continue
		}
		ast.Inspect(file, func(n ast.Node) bool {
			fault := r.check(n)
			if fault != "" {
				faults = append(faults, fmt.Sprintf("%s: %s", positions.Position(n.Pos()), fault))
			}
			return fault == ""
		})
	}
	return faults, nil
}

// calledName returns the function that n calls, as it is written, or "".
func calledName(n ast.Node) string {
	if call, ok := n.(*ast.CallExpr); ok {
		return types.ExprString(call.Fun)
	}
	return ""
}

func forbid(function, instead string) func(ast.Node) string {
	return func(n ast.Node) string {
		if calledName(n) != function {
			return ""
		}
		return fmt.Sprintf("use %s instead of %s", instead, function)
	}
}

// formatOf returns a concatenation as a format, in which %s stands for each operand that is not a literal.
func formatOf(e ast.Expr) (format string, operands []ast.Expr) {
	if kind, ok := e.(*ast.SelectorExpr); ok && types.ExprString(kind.X) == "warn" {
		return "warning: ", nil
	}
	if literal, ok := e.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		text, _ := strconv.Unquote(literal.Value) // the parser has checked it
		return text, nil
	}
	if sum, ok := e.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
		left, leftOperands := formatOf(sum.X)
		right, rightOperands := formatOf(sum.Y)
		return left + right, slices.Concat(leftOperands, rightOperands)
	}
	return "%s", []ast.Expr{e}
}

// formatted returns the format and the operands of a concatenation, or of a call with a literal format.
func formatted(n ast.Node) (format string, operands []ast.Expr) {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		return formatOf(n)
	case *ast.CallExpr:
		for i, arg := range n.Args {
			if format, others := formatOf(arg); others == nil && strings.Contains(format, "%") {
				return format, n.Args[i+1:]
			}
		}
	}
	return "", nil
}

var (
	verb     = regexp.MustCompile(`%[-+#0-9.]*(\*)?(?:\[(\d)\])?([a-zA-Z%])`)
	textVerb = regexp.MustCompile(`%[-+#0-9.*\[\]]*[sv]`)
)

// checkLines finds the lines of a report that package fmt formats.
func checkLines(n ast.Node) string {
	name := calledName(n)
	if name != "fmt.Sprintf" && name != "fmt.Fprintf" {
		return ""
	}
	if format, _ := formatted(n); strings.Contains(format, "\n") && textVerb.MatchString(format) {
		return "format lines with package escape instead of " + name
	}
	return ""
}

var printer = regexp.MustCompile(`\.(Print|PrintFolded|Answer|Conclude)$|^(printResult|conclude)$`)

// checkReport finds a value that is printed with a report made from its unescaped fields.
func checkReport(n ast.Node) string {
	call, ok := n.(*ast.CallExpr)
	if !ok || !printer.MatchString(calledName(call)) {
		return ""
	}
	for i := 1; i < len(call.Args); i++ {
		value := types.ExprString(call.Args[i-1])
		method, found := strings.CutPrefix(calledName(call.Args[i]), value+".")
		if found && method != "CSV" {
			return fmt.Sprintf("print escape.Fields(%s).%s()", value, method)
		}
	}
	return ""
}

var (
	// openCommand matches a text that ends where a word of a command begins.
	openCommand = regexp.MustCompile("(^|[\"`(\n]|: |  |run )(lacre(-[a-z]+)?|%s -config|cd|chmod|openssl)" +
		"( [a-z0-9%-][^\"`\n();]*)?[ =]$")
	// quotedWord matches an operand that is quoted, or whose name says so.
	quotedWord = regexp.MustCompile(`^shell\.|(?i)quoted|NetworkFlag\(\)$`)
	// bareWord matches the operands that need no quotes: checked ids, digests, times and names of our own.
	bareWord = regexp.MustCompile(`(^id|ID|\.id|(?i:meter|organisation|service|kind|digest|spki))$|` +
		`^(notation\.|day\()|module\.String\(\)`)
	// ownWords are the other operands that never hold users' text.
	ownWords = []string{"c.Name()", "group", "command", "flags", "names[0]", "scenario.Name", "measured",
		"cluster.Leader", "meter.TLSKeyFile"}
)

// checkCommand finds a word of a printed command that is not quoted.
func checkCommand(n ast.Node) string {
	format, operands := formatted(n)
	next := 0
	for _, at := range verb.FindAllStringSubmatchIndex(format, -1) {
		letter := format[at[6]:at[7]]
		if letter == "%" {
			continue
		}
		if hasWidthOperand := at[2] >= 0; hasWidthOperand {
			next++
		}
		if hasIndex := at[4] >= 0; hasIndex {
			next = int(format[at[4]] - '1')
		}
		isText := letter == "s" || letter == "v"
		if isText && next < len(operands) && openCommand.MatchString(format[:at[0]]) {
			word := types.ExprString(operands[next])
			if !quotedWord.MatchString(word) && !bareWord.MatchString(word) && !slices.Contains(ownWords, word) {
				return fmt.Sprintf("quote %s with shell.Path or shell.Quoted", word)
			}
		}
		next++
	}
	return ""
}
