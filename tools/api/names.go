package main

// This file finds and describes names. A name is a package's folder, such as "core/trust", a declaration in it,
// such as "core/trust.Bundle", or a field or method, such as "core/trust.Bundle.Digest".

import (
	"fmt"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// owner returns the type of a member, the package of a declaration, and "" for a package.
func owner(name string) string {
	rest, _, found := strings.CutLast(name, ".")
	if !found {
		return ""
	}
	return rest
}

// publicDir returns the folder of an import path, and reports whether the package is Lacre's and not internal.
func publicDir(importPath string) (string, bool) {
	dir, ours := strings.CutPrefix(importPath, module+"/")
	return dir, ours && !strings.Contains(importPath+"/", "/internal/")
}

func isGenerated(name string) bool { return strings.HasPrefix(name, "gen/") }

// listImportable returns the sorted folders of the packages that another module can import.
func listImportable() ([]string, error) {
	all, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedFiles}, "./...")
	if err != nil {
		return nil, fmt.Errorf("listing packages: %w", err)
	}
	var dirs []string
	for _, p := range all {
		if dir, public := publicDir(p.PkgPath); public && p.Name != "main" && len(p.GoFiles) > 0 {
			dirs = append(dirs, dir)
		}
	}
	slices.Sort(dirs)
	return dirs, nil
}

// library holds type-checked packages by their import paths.
type library map[string]*types.Package

// load returns a library with the given packages, and with those whose types they refer to.
func load(importPaths []string) (library, error) {
	loaded, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedTypes}, importPaths...)
	if err != nil {
		return nil, fmt.Errorf("loading packages: %w", err)
	}
	l := library{}
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			return nil, p.Errors[0]
		}
		l.add(p.Types)
	}
	return l, nil
}

func (l library) add(p *types.Package) {
	if l[p.Path()] != nil {
		return
	}
	l[p.Path()] = p
	for _, imported := range p.Imports() {
		l.add(imported)
	}
}

// Import implements types.Importer.
func (l library) Import(importPath string) (*types.Package, error) {
	if l[importPath] == nil {
		return nil, fmt.Errorf("package %s is not loaded", importPath)
	}
	return l[importPath], nil
}

// describe returns what a program that uses name relies on, and the names of Lacre's types in that description. The
// description is "" if there is no such name.
func (l library) describe(name string) (description string, mentioned []string) {
	dir, qualified, isDeclaration := strings.Cut(name, ".")
	p := l[module+"/"+dir]
	if p == nil {
		return "", nil
	}
	if !isDeclaration {
		return "package " + p.Name(), nil
	}

	declaration, member, isMember := strings.Cut(qualified, ".")
	object := p.Scope().Lookup(declaration)
	if object == nil {
		return "", nil
	}
	d := describer{home: p}
	if isMember {
		description = d.member(object.Type(), member)
	} else {
		description = d.declaration(object, isGenerated(dir))
	}
	return description, d.mentioned
}

// A describer formats declarations without what callers cannot depend on: the names of parameters, the fields of
// structs, which are names themselves, and the names of private types.
type describer struct {
	home      *types.Package // the package of the name that is described
	mentioned []string       // the names of Lacre's public types that were formatted
}

func (d *describer) declaration(object types.Object, generated bool) string {
	switch object := object.(type) {
	case *types.Const:
		return "const " + d.format(object.Type()) + " = " + object.Val().ExactString()
	case *types.Var:
		return "var " + d.format(object.Type())
	case *types.Func:
		return d.format(object.Type())
	}
	underlying := object.Type().Underlying()
	if _, isStruct := underlying.(*types.Struct); isStruct {
		return "type struct"
	}
	if generated && types.IsInterface(underlying) { // a service may gain RPCs
		return "type interface"
	}
	return "type " + d.format(underlying)
}

// member describes a field or method of t, which may be promoted. It returns "" if t has none of that name.
func (d *describer) member(t types.Type, name string) string {
	object, _, _ := types.LookupFieldOrMethod(t, true, nil, name)
	switch object.(type) {
	case *types.Var:
		return "field " + d.format(object.Type())
	case *types.Func:
		if types.NewMethodSet(t).Lookup(nil, name) == nil {
			return "pointer method " + d.format(object.Type())
		}
		return "method " + d.format(object.Type())
	}
	return ""
}

func (d *describer) format(t types.Type) string {
	switch t := t.(type) {
	case namedType:
		return d.named(t)
	case *types.Pointer:
		return "*" + d.format(t.Elem())
	case *types.Slice:
		return "[]" + d.format(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), d.format(t.Elem()))
	case *types.Map:
		return "map[" + d.format(t.Key()) + "]" + d.format(t.Elem())
	case *types.Signature:
		return "func" + d.signature(t)
	case *types.Interface:
		var methods []string
		for method := range t.Methods() {
			methods = append(methods, method.Name()+d.signature(method.Signature()))
		}
		return "interface{" + strings.Join(methods, "; ") + "}"
	}
	return types.TypeString(t, (*types.Package).Name)
}

// namedType is a *types.Named or a *types.Alias.
type namedType interface {
	types.Type
	Obj() *types.TypeName
	TypeArgs() *types.TypeList
}

func (d *describer) named(t namedType) string {
	object := t.Obj()
	if alias := aliasIn(d.home, t); alias != nil { // so that the aliased type may move
		object = alias
	}
	text := object.Name()
	if name, public := nameOf(object); public {
		d.mentioned = append(d.mentioned, name)
		text = name
	} else if isOurs(object) {
		text = "private"
	} else if object.Pkg() != nil {
		text = object.Pkg().Path() + "." + text
	}

	var arguments []string
	for argument := range t.TypeArgs().Types() {
		arguments = append(arguments, d.format(argument))
	}
	if len(arguments) == 0 {
		return text
	}
	return text + "[" + strings.Join(arguments, ", ") + "]"
}

func (d *describer) signature(s *types.Signature) string {
	parameters := d.tuple(s.Params())
	if s.Variadic() {
		last := len(parameters) - 1
		parameters[last] = "..." + strings.TrimPrefix(parameters[last], "[]")
	}
	text := "(" + strings.Join(parameters, ", ") + ")"

	results := d.tuple(s.Results())
	switch len(results) {
	case 0:
		return text
	case 1:
		return text + " " + results[0]
	}
	return text + " (" + strings.Join(results, ", ") + ")"
}

func (d *describer) tuple(t *types.Tuple) []string {
	var list []string
	for variable := range t.Variables() {
		list = append(list, d.format(variable.Type()))
	}
	return list
}

// aliasIn returns the exported alias that p declares for t, or nil. It ignores aliases of types that are not Lacre's.
func aliasIn(p *types.Package, t types.Type) *types.TypeName {
	if named, ok := types.Unalias(t).(*types.Named); !ok || !isOurs(named.Obj()) {
		return nil
	}
	for _, name := range p.Scope().Names() {
		object, isType := p.Scope().Lookup(name).(*types.TypeName)
		if isType && object.IsAlias() && object.Exported() && types.Identical(object.Type(), t) {
			return object
		}
	}
	return nil
}

func isOurs(object types.Object) bool {
	return object.Pkg() != nil && strings.HasPrefix(object.Pkg().Path(), module+"/")
}

// nameOf returns the name of an object, and reports whether it is a declaration of Lacre that another module can name.
func nameOf(object types.Object) (string, bool) {
	if !isOurs(object) || !object.Exported() || object.Parent() != object.Pkg().Scope() {
		return "", false
	}
	dir, public := publicDir(object.Pkg().Path())
	return dir + "." + object.Name(), public
}
