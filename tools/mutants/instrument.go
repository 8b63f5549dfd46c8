package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/tools/go/ast/astutil"
)

// A mutant is one change to one condition.
type mutant struct {
	id        int
	position  token.Position
	condition string
	change    string // true, false or boundary

	fired  bool // it has changed the condition's value in some test
	status status
}

func (m *mutant) name() string { return m.position.String() + ":" + m.change }

// A program is source code in which every mutant has a switch.
type program struct {
	mutants  []*mutant         // by id
	files    map[string][]byte // by path
	packages map[string]string // the name of the package in each directory
}

// instrument rewrites the files that match the patterns, except tests.
func instrument(patterns []string) (*program, error) {
	p := &program{files: map[string][]byte{}, packages: map[string]string{}}
	for _, pattern := range patterns {
		paths, err := filepath.Glob(pattern)
		if err != nil {
			return nil, err
		}
		if len(paths) == 0 {
			return nil, fmt.Errorf("no file matches %s; run this command in the repository's root", pattern)
		}
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") || p.files[path] != nil {
				continue
			}
			if err := p.addFile(path); err != nil {
				return nil, err
			}
		}
	}
	return p, nil
}

func (p *program) addFile(path string) error {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, nil, parser.ParseComments)
	if err != nil {
		return err
	}
	found := conditions(file, positions)
	astutil.Apply(file, nil, func(c *astutil.Cursor) bool {
		if e, ok := c.Node().(ast.Expr); ok && found[e] != nil {
			c.Replace(p.addSwitches(e, *found[e]))
		}
		return true
	})
	// The printer could move a comment into one of the new calls, so only directives are kept.
	file.Comments = slices.DeleteFunc(file.Comments, func(g *ast.CommentGroup) bool {
		return !strings.HasPrefix(g.List[len(g.List)-1].Text, "//go:")
	})
	var source bytes.Buffer
	if err := format.Node(&source, positions, file); err != nil {
		return err
	}
	p.files[path] = source.Bytes()
	p.packages[filepath.Dir(path)] = file.Name.Name
	return nil
}

// orderings names the function in switches.go.txt that replaces each operator.
var orderings = map[token.Token]string{
	token.LSS: "mutantLess", token.LEQ: "mutantAtMost", token.GTR: "mutantGreater", token.GEQ: "mutantAtLeast",
}

// addSwitches adds the mutants of a condition, and returns the expression that replaces it.
func (p *program) addSwitches(e ast.Expr, site mutant) ast.Expr {
	call := func(function, change string, args ...ast.Expr) ast.Expr {
		m := site
		m.id = len(p.mutants)
		m.change = change
		p.mutants = append(p.mutants, &m)
		id := &ast.BasicLit{Kind: token.INT, Value: strconv.Itoa(m.id)}
		return &ast.CallExpr{Fun: ast.NewIdent(function), Args: append([]ast.Expr{id}, args...)}
	}
	if b, ok := e.(*ast.BinaryExpr); ok && orderings[b.Op] != "" {
		e = call(orderings[b.Op], "boundary", b.X, b.Y)
	}
	e = call("mutantTrue", "true", e)
	return call("mutantFalse", "false", e)
}

// conditions returns the position and text of each comparison, each operand of && and ||, and each condition of an if
// or a case. It omits comparisons of an error with nil, and the conditions of loops, whose mutants may never end.
func conditions(file *ast.File, positions *token.FileSet) map[ast.Expr]*mutant {
	found := map[ast.Expr]*mutant{}
	add := func(list ...ast.Expr) {
		for _, e := range list {
			e = ast.Unparen(e)
			if b, ok := e.(*ast.BinaryExpr); !ok || !isLogical(b) && !checksError(b) {
				found[e] = &mutant{position: positions.Position(e.Pos()), condition: types.ExprString(e)}
			}
		}
	}
	ofLoop := map[ast.Node]bool{}
	ast.Inspect(file, func(node ast.Node) bool {
		if ofLoop[node] {
			return false
		}
		switch n := node.(type) {
		case *ast.GenDecl:
			return n.Tok != token.CONST
		case *ast.ForStmt:
			ofLoop[n.Cond] = true
		case *ast.IfStmt:
			add(n.Cond)
		case *ast.SwitchStmt:
			for _, statement := range n.Body.List {
				if clause, ok := statement.(*ast.CaseClause); ok && n.Tag == nil {
					add(clause.List...)
				}
			}
		case *ast.BinaryExpr:
			if isLogical(n) {
				add(n.X, n.Y)
			} else if n.Op.Precedence() == token.EQL.Precedence() {
				add(n)
			}
		}
		return true
	})
	return found
}

func isLogical(b *ast.BinaryExpr) bool { return b.Op == token.LAND || b.Op == token.LOR }

func checksError(b *ast.BinaryExpr) bool {
	return strings.HasSuffix(strings.ToLower(types.ExprString(b.X)), "err") && types.ExprString(b.Y) == "nil"
}

// sample returns a uniform sample, in the order of the source. A change to one file does not affect the ranks of the
// mutants in other files.
func sample(all []*mutant, seed uint64, size uint) []*mutant {
	rank := func(m *mutant) []byte {
		sum := sha256.Sum256(fmt.Appendf(nil, "%d %s %s", seed, m.name(), m.condition))
		return sum[:]
	}
	ranked := slices.SortedFunc(slices.Values(all), func(a, b *mutant) int { return bytes.Compare(rank(a), rank(b)) })
	ranked = ranked[:min(size, uint(len(ranked)))]
	slices.SortFunc(ranked, func(a, b *mutant) int { return a.id - b.id })
	return ranked
}
