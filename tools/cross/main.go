// Command cross type-checks packages and all their dependencies for other systems.
//
//	cross [-test] -for "GOOS/GOARCH..." PACKAGE...
//
// It finds what usually breaks a port: names and packages that a system lacks, fields whose type differs, and
// constants that overflow a 32-bit int. It generates no code, so it is much faster than a build with a cold cache,
// but it misses errors of the assembler and the linker. `make cross-build` finds those.
package main

import (
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	systems := flag.String("for", "", "the systems, as GOOS/GOARCH, separated by spaces")
	withTests := flag.Bool("test", false, "check the packages' tests too")
	flag.Parse()
	if *systems == "" || flag.NArg() == 0 {
		fmt.Fprintln(os.Stderr, `usage: cross [-test] -for "GOOS/GOARCH..." PACKAGE...`)
		os.Exit(2)
	}
	c := newChecker()
	c.withTests = *withTests
	code := 0
	for system := range strings.FieldsSeq(*systems) {
		if err := c.check(system, flag.Args()); err != nil {
			fmt.Fprintf(os.Stderr, "FAIL %s\n%v\n", system, err)
			code = 1
		} else {
			fmt.Println("ok  ", system)
		}
	}
	os.Exit(code)
}

// A checker parses each file once for all systems.
type checker struct {
	positions *token.FileSet
	files     map[string]*ast.File // by path
	withTests bool
}

func newChecker() *checker {
	return &checker{positions: token.NewFileSet(), files: make(map[string]*ast.File)}
}

// check returns the errors that the packages and their dependencies have on system.
func (c *checker) check(system string, patterns []string) error {
	goos, goarch, _ := strings.Cut(system, "/")
	sizes := types.SizesFor("gc", goarch)
	if sizes == nil {
		return fmt.Errorf("unknown architecture %q", goarch)
	}
	roots, err := packages.Load(&packages.Config{
		Mode:  packages.NeedName | packages.NeedFiles | packages.NeedImports | packages.NeedDeps | packages.NeedModule,
		Env:   append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0"),
		Tests: c.withTests,
	}, patterns...)
	if err != nil {
		return err
	}
	if len(roots) == 0 {
		return fmt.Errorf("no package matches %v", patterns)
	}
	var failures []error
	for p := range packages.Postorder(roots) {
		failures = append(failures, c.checkPackage(p, sizes)...)
	}
	return errors.Join(failures...)
}

// checkPackage sets p.Types. The imports of p must have been checked.
func (c *checker) checkPackage(p *packages.Package, sizes types.Sizes) (failures []error) {
	if p.PkgPath == "unsafe" { // its source is only documentation
		p.Types = types.Unsafe
		return nil
	}
	for _, failure := range p.Errors {
		failures = append(failures, failure)
	}
	var files []*ast.File
	for _, path := range p.GoFiles {
		if c.files[path] == nil {
			file, err := parser.ParseFile(c.positions, path, nil, parser.SkipObjectResolution)
			if err != nil {
				failures = append(failures, err)
				continue
			}
			c.files[path] = file
		}
		files = append(files, c.files[path])
	}
	config := types.Config{
		Importer:         imports(p.Imports),
		Sizes:            sizes,
		IgnoreFuncBodies: p.Module == nil, // the standard library is known to compile
		Error:            func(err error) { failures = append(failures, err) },
	}
	p.Types, _ = config.Check(p.PkgPath, c.positions, files, nil) // config.Error receives every error
	return failures
}

// imports maps the import paths of one package to the checked packages.
type imports map[string]*packages.Package

// Import implements types.Importer.
func (i imports) Import(path string) (*types.Package, error) {
	if i[path] == nil {
		return nil, fmt.Errorf("package %s was not found", path)
	}
	return i[path].Types, nil
}
