package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// libraryMethods are the methods that a library can call on a value that core passes to it.
var libraryMethods = []string{
	"Error", "Unwrap", "Is", "As", "String", "GoString", "Format", "Read", "Write", "Len", "Less", "Swap", "IsZero",
	"MarshalJSON", "UnmarshalJSON", "MarshalText", "AppendText", "UnmarshalText",
	"EmptyRoot", "HashLeaf", "HashChildren", "Size",
}

// declaration is the source of a package-level name or of a method.
type declaration struct {
	node ast.Node
	pkg  *packages.Package
}

// graph finds the declarations that some code can reach. A declaration reaches every name that it mentions, whether
// it calls it or not. A call through an interface reaches the method of that name of every type that is reached.
type graph struct {
	declarations map[types.Object]declaration
	reached      map[types.Object]types.Object // to the declaration that mentioned it first; nil for a root
	called       map[string]bool               // names of the methods that are called through an interface
	queue        []types.Object
}

// reach finds everything in pkgs that the roots and the initialisation of pkgs can reach.
func reach(pkgs []*packages.Package, roots []types.Object) *graph {
	g := &graph{declarations: map[types.Object]declaration{}, reached: map[types.Object]types.Object{},
		called: map[string]bool{}}
	for _, name := range libraryMethods {
		g.called[name] = true
	}
	for _, pkg := range pkgs {
		roots = append(roots, g.declare(pkg)...)
	}
	for _, root := range roots {
		g.add(root, nil)
	}
	for len(g.queue) > 0 {
		for ; len(g.queue) > 0; g.queue = g.queue[1:] {
			g.visit(g.queue[0])
		}
		g.addMethods()
	}
	return g
}

// declare records a package's declarations. It returns those that run when the package is initialised.
func (g *graph) declare(pkg *packages.Package) (initialisers []types.Object) {
	declare := func(name *ast.Ident, node ast.Node, runs bool) {
		object := pkg.TypesInfo.Defs[name]
		g.declarations[object] = declaration{node, pkg}
		if runs {
			initialisers = append(initialisers, object)
		}
	}
	for _, file := range pkg.Syntax {
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				declare(node.Name, node, node.Name.Name == "init")
			case *ast.TypeSpec:
				declare(node.Name, node, false)
			case *ast.ValueSpec:
				for _, name := range node.Names {
					_, variable := pkg.TypesInfo.Defs[name].(*types.Var)
					declare(name, node, variable && slices.ContainsFunc(node.Values, calls))
				}
			default:
				return true
			}
			return false
		})
	}
	return initialisers
}

// calls reports whether an expression contains a call.
func calls(e ast.Expr) bool {
	for node := range ast.Preorder(e) {
		if _, ok := node.(*ast.CallExpr); ok {
			return true
		}
	}
	return false
}

// add marks an object as reached, if the graph has its declaration.
func (g *graph) add(object, by types.Object) {
	if f, ok := object.(*types.Func); ok {
		if receiver := f.Signature().Recv(); receiver != nil && types.IsInterface(receiver.Type()) {
			g.called[f.Name()] = true
		}
		object = f.Origin()
	}
	_, declared := g.declarations[object]
	if _, seen := g.reached[object]; declared && !seen {
		g.reached[object], g.queue = by, append(g.queue, object)
	}
}

// visit adds every name that an object's declaration mentions.
func (g *graph) visit(object types.Object) {
	d := g.declarations[object]
	for node := range ast.Preorder(d.node) {
		if name, ok := node.(*ast.Ident); ok {
			g.add(d.pkg.TypesInfo.Uses[name], object)
		}
	}
}

// addMethods adds the methods of the reached types that a call through an interface can select.
func (g *graph) addMethods() {
	for object := range g.reached {
		if named, ok := object.Type().(*types.Named); ok && named.Obj() == object {
			for method := range named.Methods() {
				if g.called[method.Name()] {
					g.add(method, object)
				}
			}
		}
	}
}

// file is a file with a declaration that is reached.
type file struct {
	lines      int    // lines of code
	transition bool   // the file declares the transition's type, or mentions it in the same package
	why        string // one of the ways in which the file is reached
}

// files returns the reached files by their paths in the module.
func (g *graph) files(transition types.Object) map[string]file {
	files, inTransition := map[string]file{}, map[*token.File]bool{}
	home := g.declarations[transition].pkg
	inTransition[home.Fset.File(transition.Pos())] = true
	for mention, object := range home.TypesInfo.Uses {
		if object == transition {
			inTransition[home.Fset.File(mention.Pos())] = true
		}
	}
	for object, by := range g.reached {
		pkg := g.declarations[object].pkg
		source := pkg.Fset.File(object.Pos())
		name := path.Join(strings.TrimPrefix(pkg.PkgPath, module), filepath.Base(source.Name()))
		if _, seen := files[name]; seen && (by == nil || pkg.Fset.File(by.Pos()) == source) {
			continue // a mention in another file is the more useful reason
		}
		f := file{lines: codeLines(pkg, source), transition: inTransition[source],
			why: object.Name() + " is an entry point or an initialiser"}
		if by != nil {
			f.why = by.Pkg().Name() + "." + by.Name() + " reaches " + object.Name()
		}
		files[name] = f
	}
	return files
}

// codeLines returns the number of lines of source on which a piece of code begins or ends. Comments and blank lines do
// not count, so that the bound never costs an explanation.
func codeLines(pkg *packages.Package, source *token.File) int {
	lines := map[int]bool{}
	for _, syntax := range pkg.Syntax {
		if pkg.Fset.File(syntax.Pos()) != source {
			continue
		}
		for node := range ast.Preorder(syntax) {
			switch node.(type) {
			case *ast.CommentGroup, *ast.Comment:
			default:
				lines[source.Line(node.Pos())] = true
				lines[source.Line(node.End()-1)] = true
			}
		}
	}
	return len(lines)
}
