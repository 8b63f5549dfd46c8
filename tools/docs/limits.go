package main

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const limitsPage = "docs/reference/limits.md"

// limitLink matches a figure that links to its constant, such as [64 MiB](../../meter/csv.go "MaxRecordingBytes").
var limitLink = regexp.MustCompile(`\[([\d,]+)(?: (\w+))?\]\((\S+\.go) "(\w+)"\)`)

var units = map[string]int64{
	"": 1, "bytes": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30,
	"ms": int64(time.Millisecond), "s": int64(time.Second), "min": int64(time.Minute),
}

// readers maps each function that takes a file's limit to the index of that argument.
var readers = map[string]int{"userfile.Read": 1, "userfile.Exact": 1, "userfile.Check": 2}

// checkLimits checks that each figure on the page of limits is the value of the constant that it links to, and that
// the page states each constant that the given files pass to one of the readers.
func checkLimits(page string, files []string) []error {
	text, err := os.ReadFile(page)
	if err != nil {
		return []error{err}
	}
	var failures []error
	code := packages{}
	stated := make(map[constantName]bool)
	for _, match := range limitLink.FindAllStringSubmatch(string(text), -1) {
		name := constantName{path.Dir(path.Join(path.Dir(page), match[3])), match[4]}
		stated[name] = true
		if err := code.checkFigure(name, match[1], match[2]); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", page, err))
		}
	}
	for _, row := range strings.Split(limitLink.ReplaceAllString(string(text), ""), "\n") {
		cells := strings.Split(row, "|")
		if len(cells) > 3 && strings.ContainsAny(prose(cells[2]), "0123456789") {
			failures = append(failures, fmt.Errorf("%s: a limit of%shas no link to its constant", page, cells[1]))
		}
	}

	used, err := code.fileLimits(files)
	if err != nil {
		return append(failures, err)
	}
	for _, name := range used {
		if !stated[name] {
			stated[name] = true // report it once
			failures = append(failures, fmt.Errorf("%s does not state the limit %s of %s", page, name.name, name.dir))
		}
	}
	return failures
}

// checkFigure checks that a constant has the value that is written as digits and a unit.
func (p packages) checkFigure(name constantName, digits, unit string) error {
	expression, file, err := p.declaration(name)
	if err != nil {
		return err
	}
	value, err := p.evaluate(expression, file)
	if err != nil {
		return err
	}
	figure, err := strconv.ParseInt(strings.ReplaceAll(digits, ",", ""), 10, 64)
	if err != nil {
		return err
	}
	if actual, _ := constant.Int64Val(constant.ToInt(value)); actual != figure*units[unit] {
		return fmt.Errorf("%s of %s is %d, but the page says %s %s", name.name, name.dir, actual, digits, unit)
	}
	return nil
}

// fileLimits returns the constants that the files pass to one of the readers. A constant that only renames another one
// is replaced by it.
func (p packages) fileLimits(files []string) ([]constantName, error) {
	var limits []constantName
	for _, name := range files {
		if !strings.HasSuffix(name, ".go") || strings.Contains(name, "testdata/") {
			continue
		}
		sources, err := p.filesIn(path.Dir(name))
		if err != nil {
			return nil, err
		}
		at := slices.IndexFunc(sources, func(s source) bool { return s.name == name })
		if at < 0 {
			continue // a test
		}
		for node := range ast.Preorder(sources[at].File) {
			call, ok := node.(*ast.CallExpr)
			if !ok {
				continue
			}
			argument, isReader := readers[types.ExprString(call.Fun)]
			if !isReader {
				continue
			}
			if limit, ok := p.origin(call.Args[argument], sources[at]); ok {
				limits = append(limits, limit)
			}
		}
	}
	return limits, nil
}

// origin follows conversions and renamings to the constant that an expression stands for. It reports false for a
// variable or a computed value.
func (p packages) origin(e ast.Expr, file source) (constantName, bool) {
	if conversion, ok := e.(*ast.CallExpr); ok && types.ExprString(conversion.Fun) == "int64" {
		return p.origin(conversion.Args[0], file)
	}
	name, ok := resolve(e, file)
	if !ok {
		return name, false
	}
	value, declaredIn, err := p.declaration(name)
	if err != nil {
		return name, false
	}
	if earlier, ok := p.origin(value, declaredIn); ok {
		return earlier, true
	}
	return name, true
}
