package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// goPackage is a package as `go list` describes it.
type goPackage struct {
	ImportPath   string
	Dir          string
	TestGoFiles  []string
	XTestGoFiles []string

	integrationTests []string
}

func (p goPackage) testFiles() []string { return slices.Concat(p.TestGoFiles, p.XTestGoFiles) }

// listPackages returns the packages that match the patterns, in the order of the patterns.
func listPackages(ctx context.Context, patterns []string) ([]goPackage, error) {
	goList := exec.CommandContext(ctx, "go", "list", "-find", "-json=ImportPath,Dir,TestGoFiles,XTestGoFiles")
	goList.Args = append(goList.Args, patterns...)
	goList.Stderr = os.Stderr
	listed, err := goList.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	var packages []goPackage
	decoder := json.NewDecoder(bytes.NewReader(listed))
	for decoder.More() {
		var p goPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		for _, file := range p.testFiles() {
			tests, err := markedTests(filepath.Join(p.Dir, file))
			if err != nil {
				return nil, err
			}
			p.integrationTests = append(p.integrationTests, tests...)
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// markedTests returns the functions in a file that begin with a call of testtier.Integration.
func markedTests(path string) ([]string, error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, declaration := range file.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if !ok || function.Body == nil || len(function.Body.List) == 0 {
			continue
		}
		first, ok := function.Body.List[0].(*ast.ExprStmt)
		if ok && strings.HasPrefix(types.ExprString(first.X), "testtier.Integration(") {
			names = append(names, function.Name.Name)
		}
	}
	return names, nil
}

// integrationPattern returns the value of -run that selects the integration tests. One pattern serves all packages, so
// a quick test with the name of another package's integration test may run in both tiers.
func integrationPattern(packages []goPackage) string {
	var names []string
	for _, p := range packages {
		names = append(names, p.integrationTests...)
	}
	return "^(" + strings.Join(names, "|") + ")$"
}
