package main

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"strings"
	"time"
)

// modulePrefix is the common prefix of this repository's import paths.
const modulePrefix = "github.com/lacre-metrology/lacre/"

// source is a parsed Go file.
type source struct {
	*ast.File
	name string // relative to the repository's root
}

// packages parses each directory of the repository at most once. It leaves out tests.
type packages map[string][]source

func (p packages) filesIn(dir string) ([]source, error) {
	if files, ok := p[dir]; ok {
		return files, nil
	}
	names, err := filepath.Glob(path.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		p[dir] = append(p[dir], source{parsed, filepath.ToSlash(name)})
	}
	return p[dir], nil
}

// constantName identifies a constant at the top level of a package.
type constantName struct{ dir, name string }

// declaration returns the expression that defines a constant, and its file.
func (p packages) declaration(c constantName) (ast.Expr, source, error) {
	files, err := p.filesIn(c.dir)
	if err != nil {
		return nil, source{}, err
	}
	for _, file := range files {
		for _, declared := range file.Decls {
			group, ok := declared.(*ast.GenDecl)
			if !ok || group.Tok != token.CONST {
				continue
			}
			for _, spec := range group.Specs {
				values, _ := spec.(*ast.ValueSpec) // a group of constants has no other kind
				for i, value := range values.Values {
					if values.Names[i].Name == c.name {
						return value, file, nil
					}
				}
			}
		}
	}
	return nil, source{}, fmt.Errorf("%s declares no constant %s", c.dir, c.name)
}

// resolve returns the name that an expression in a file refers to. It reports false if the expression is not a name
// from this repository.
func resolve(e ast.Expr, file source) (constantName, bool) {
	switch e := e.(type) {
	case *ast.Ident:
		return constantName{path.Dir(file.name), e.Name}, true
	case *ast.SelectorExpr:
		for _, imported := range file.Imports {
			dir, ours := strings.CutPrefix(strings.Trim(imported.Path.Value, `"`), modulePrefix)
			if ours && path.Base(dir) == types.ExprString(e.X) {
				return constantName{dir, e.Sel.Name}, true
			}
		}
	}
	return constantName{}, false
}

var durations = map[string]time.Duration{
	"time.Millisecond": time.Millisecond, "time.Second": time.Second, "time.Minute": time.Minute, "time.Hour": time.Hour,
}

// evaluate computes a constant expression of integers, durations and lengths of strings.
func (p packages) evaluate(e ast.Expr, file source) (constant.Value, error) {
	if d, ok := durations[types.ExprString(e)]; ok {
		return constant.MakeInt64(int64(d)), nil
	}
	if name, ok := resolve(e, file); ok {
		value, declaredIn, err := p.declaration(name)
		if err != nil {
			return nil, err
		}
		return p.evaluate(value, declaredIn)
	}
	switch e := e.(type) {
	case *ast.BasicLit:
		return constant.MakeFromLiteral(e.Value, e.Kind, 0), nil
	case *ast.ParenExpr:
		return p.evaluate(e.X, file)
	case *ast.BinaryExpr:
		return p.evaluateBinary(e, file)
	case *ast.CallExpr:
		value, err := p.evaluate(e.Args[0], file)
		if err != nil {
			return nil, err
		}
		switch types.ExprString(e.Fun) {
		case "len":
			return constant.MakeInt64(int64(len(constant.StringVal(value)))), nil
		case "int", "int64", "uint32", "uint64":
			return value, nil
		}
	}
	return nil, fmt.Errorf("%s: cannot evaluate %s", file.name, types.ExprString(e))
}

func (p packages) evaluateBinary(e *ast.BinaryExpr, file source) (constant.Value, error) {
	x, err := p.evaluate(e.X, file)
	if err != nil {
		return nil, err
	}
	y, err := p.evaluate(e.Y, file)
	if err != nil {
		return nil, err
	}
	switch e.Op {
	case token.SHL, token.SHR:
		bits, _ := constant.Uint64Val(y) // the compiler has checked it
		return constant.Shift(x, e.Op, uint(bits)), nil
	case token.QUO:
		return constant.BinaryOp(x, token.QUO_ASSIGN, y), nil // integer division
	default:
		return constant.BinaryOp(x, e.Op, y), nil
	}
}
