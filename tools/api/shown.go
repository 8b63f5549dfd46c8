package main

// This file collects the names that the manual shows.

import (
	"errors"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// sdks are the packages whose names the pages also write without the package, such as `Config.MaxAge`, `FollowAll`
// and `m.Considered`.
var sdks = []string{"client", "meter"}

var (
	qualifiedName = regexp.MustCompile(`\b([a-z]\w*(?:\.[A-Z]\w*){1,2})`)
	bareName      = regexp.MustCompile("`(?:[a-z]\\.)?([A-Z]\\w*(?:\\.[A-Z]\\w*)?)`")
)

// A collector gathers names with their descriptions.
type collector struct {
	library library
	dirs    []string // folders of the packages that the manual shows
	names   map[string]string
}

// shownNames returns the description of each name that the manual shows, and of each type in such a description.
func (m *manual) shownNames() (map[string]string, error) {
	dirs := m.packages()
	paths := m.imports()
	for _, dir := range dirs {
		paths = append(paths, module+"/"+dir)
	}
	l, err := load(paths)
	if err != nil {
		return nil, err
	}

	c := collector{library: l, dirs: dirs, names: map[string]string{}}
	for _, dir := range dirs {
		c.add(dir)
	}
	for _, program := range m.programs {
		if err := c.addProgram(m.positions, program); err != nil {
			return nil, err
		}
	}
	var bare []string
	for _, page := range m.pages {
		c.addQualified(captured(qualifiedName, page))
		bare = append(bare, captured(bareName, page)...)
	}
	c.addBare(bare)
	return c.names, nil
}

// add collects name, if it exists, together with its owner and the types in its description.
func (c *collector) add(name string) {
	description, mentioned := c.library.describe(name)
	if description == "" || c.names[name] != "" {
		return
	}
	c.names[name] = description
	c.add(owner(name))
	for _, other := range mentioned {
		c.add(other)
	}
}

// addProgram collects the declarations, fields and methods that a program uses.
func (c *collector) addProgram(positions *token.FileSet, program []*ast.File) error {
	info := &types.Info{
		Types:      map[ast.Expr]types.TypeAndValue{},
		Uses:       map[*ast.Ident]types.Object{},
		Selections: map[*ast.SelectorExpr]*types.Selection{},
	}
	config := types.Config{Importer: c.library}
	if _, err := config.Check("program", positions, program, info); err != nil {
		return fmt.Errorf("a program of the manual does not compile: %w", err)
	}

	for _, object := range info.Uses {
		if name, public := nameOf(object); public {
			c.add(name)
		}
	}
	var failures []error
	addMember := func(t types.Type, member *ast.Ident) {
		if !isOurs(info.Uses[member]) {
			return
		}
		name, public := c.typeName(t)
		if !public {
			failures = append(failures, fmt.Errorf("%s: %s belongs to %s, which is not a public type of Lacre, and so "+
				"cannot be promised", positions.Position(member.Pos()), member.Name, t))
			return
		}
		c.add(name + "." + member.Name)
	}
	for selector, selection := range info.Selections {
		addMember(c.receiver(selection), selector.Sel)
	}
	for expression, typed := range info.Types {
		for _, field := range fieldKeys(expression, info) {
			addMember(typed.Type, field)
		}
	}
	return errors.Join(failures...)
}

// receiver returns the type whose member is selected. If that type is not public, such as a program's own struct, it
// returns the first public type through which the member is promoted.
func (c *collector) receiver(selection *types.Selection) types.Type {
	t := selection.Recv()
	indices := selection.Index()
	for _, embedded := range indices[:len(indices)-1] {
		if _, public := c.typeName(t); public {
			break
		}
		fields, ok := withoutPointer(t).Underlying().(*types.Struct)
		if !ok {
			break
		}
		t = fields.Field(embedded).Type()
	}
	return t
}

func withoutPointer(t types.Type) types.Type {
	if pointer, ok := t.(*types.Pointer); ok {
		return pointer.Elem()
	}
	return t
}

// fieldKeys returns the fields that an expression names, if it is the literal of a struct.
func fieldKeys(expression ast.Expr, info *types.Info) []*ast.Ident {
	literal, ok := expression.(*ast.CompositeLit)
	if !ok {
		return nil
	}
	var fields []*ast.Ident
	for _, element := range literal.Elts {
		pair, ok := element.(*ast.KeyValueExpr)
		if !ok {
			continue
		}
		key, _ := pair.Key.(*ast.Ident)
		if variable, ok := info.Uses[key].(*types.Var); ok && variable.IsField() {
			fields = append(fields, key)
		}
	}
	return fields
}

// typeName is like nameOf for a type or a pointer to it. If the manual does not show the type's package, typeName
// prefers an alias in a package that it shows.
func (c *collector) typeName(t types.Type) (string, bool) {
	named, ok := withoutPointer(t).(namedType)
	if !ok {
		return "", false
	}
	name, public := nameOf(named.Obj())
	if public && slices.Contains(c.dirs, owner(name)) {
		return name, true
	}
	for _, dir := range c.dirs {
		if alias := aliasIn(c.library[module+"/"+dir], named); alias != nil {
			return nameOf(alias)
		}
	}
	return name, public
}

// addQualified collects the mentions, such as "trust.Parse", that are names in one of the shown packages.
func (c *collector) addQualified(mentions []string) {
	for _, mention := range mentions {
		packageName, rest, _ := strings.Cut(mention, ".")
		for _, dir := range c.dirs {
			if path.Base(dir) == packageName {
				c.add(dir + "." + rest)
			}
		}
	}
}

// addBare collects the mentions that are declarations of an SDK, or members of its collected types.
func (c *collector) addBare(mentions []string) {
	for _, sdk := range sdks {
		for _, mention := range mentions {
			c.add(sdk + "." + mention)
		}
	}
	for _, name := range slices.Collect(maps.Keys(c.names)) {
		if !slices.Contains(sdks, owner(name)) {
			continue
		}
		for _, mention := range mentions {
			c.add(name + "." + mention)
		}
	}
}
