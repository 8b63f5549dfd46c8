package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"golang.org/x/tools/go/packages"
)

// consumer is a piece of code that distinguishes between kinds.
type consumer struct {
	form    string // "switch", "table" or "function"
	line    int
	endLine int
	named   []string // the kinds that the code names
	unnamed []string // the other kinds, which a note must list
}

// finder finds the consumers of one package.
type finder struct {
	pkg   *packages.Package
	known kinds
}

// findConsumers returns the consumers in a file of pkg.
func findConsumers(pkg *packages.Package, file *ast.File, known kinds) []consumer {
	f := finder{pkg, known}
	var found []consumer
	keep := func(c consumer, minKinds int) {
		if len(c.named) >= minKinds {
			found = append(found, c)
		}
	}
	for _, declaration := range file.Decls {
		function := f.describe("function", declaration, operands(declaration))
		if f.testsKindInCase(declaration) {
			keep(function, 1)
		} else {
			keep(function, 2)
		}
		for node := range ast.Preorder(declaration) {
			switch node := node.(type) {
			case *ast.SwitchStmt:
				keep(f.describe("switch", node, cases(node.Body)), 1)
			case *ast.TypeSwitchStmt:
				keep(f.describe("switch", node, cases(node.Body)), 1)
			case *ast.CompositeLit:
				if !f.isStruct(node) {
					keep(f.describe("table", node, f.cells(node)), 2)
				}
			}
		}
	}
	return found
}

// describe returns the consumer at node, which names kinds by the given expressions.
func (f finder) describe(form string, node ast.Node, expressions []ast.Expr) consumer {
	c := consumer{form: form, line: f.line(node.Pos()), endLine: f.line(node.End())}
	for _, k := range f.known {
		namesKind := func(e ast.Expr) bool { return k.isNamedBy(e, f.pkg.TypesInfo) }
		if slices.ContainsFunc(expressions, namesKind) {
			c.named = append(c.named, k.name)
		} else {
			c.unnamed = append(c.unnamed, k.name)
		}
	}
	return c
}

func (f finder) line(pos token.Pos) int { return f.pkg.Fset.Position(pos).Line }

// cases returns the expressions of all cases in the body of a switch.
func cases(body *ast.BlockStmt) []ast.Expr {
	var expressions []ast.Expr
	for _, statement := range body.List {
		if clause, ok := statement.(*ast.CaseClause); ok {
			expressions = append(expressions, clause.List...)
		}
	}
	return expressions
}

// cells returns the keys and values of a literal, and those of its rows.
func (f finder) cells(literal *ast.CompositeLit) []ast.Expr {
	var expressions []ast.Expr
	for _, element := range literal.Elts {
		if pair, ok := element.(*ast.KeyValueExpr); ok {
			expressions = append(expressions, pair.Key)
			element = pair.Value
		}
		expressions = append(expressions, element)
		if row, ok := element.(*ast.CompositeLit); ok && f.isRow(row) {
			expressions = append(expressions, f.cells(row)...)
		}
	}
	return expressions
}

func (f finder) isStruct(literal *ast.CompositeLit) bool {
	_, ok := f.pkg.TypesInfo.TypeOf(literal).Underlying().(*types.Struct)
	return ok
}

// isRow reports whether a literal has a fixed number of cells. A nested map or slice is a separate table.
func (f finder) isRow(literal *ast.CompositeLit) bool {
	switch f.pkg.TypesInfo.TypeOf(literal).Underlying().(type) {
	case *types.Map, *types.Slice:
		return false
	}
	return true
}

// operands returns the asserted types and both sides of the comparisons in root.
func operands(root ast.Node) []ast.Expr {
	var found []ast.Expr
	for node := range ast.Preorder(root) {
		switch node := node.(type) {
		case *ast.TypeAssertExpr:
			if node.Type != nil { // nil in a type switch
				found = append(found, node.Type)
			}
		case *ast.BinaryExpr:
			if node.Op == token.EQL || node.Op == token.NEQ {
				found = append(found, node.X, node.Y)
			}
		}
	}
	return found
}

// testsKindInCase reports whether a declaration has a switch with a condition such as "case t == record.TypeDoubt".
func (f finder) testsKindInCase(declaration ast.Decl) bool {
	for node := range ast.Preorder(declaration) {
		clause, ok := node.(*ast.CaseClause)
		if !ok {
			continue
		}
		for _, condition := range clause.List {
			if slices.ContainsFunc(operands(condition), f.namesAnyKind) {
				return true
			}
		}
	}
	return false
}

func (f finder) namesAnyKind(e ast.Expr) bool {
	return slices.ContainsFunc(f.known, func(k kind) bool { return k.isNamedBy(e, f.pkg.TypesInfo) })
}
