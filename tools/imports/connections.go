package main

// This file checks that only the view opens a connection to the ledger for a reader.

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
)

// clientConstructor is the function that turns a connection into a client whose answers nothing has checked.
const clientConstructor = "NewLedgerServiceClient"

// mayConnect lists the folders that may call clientConstructor. Each includes its subfolders.
var mayConnect = []string{
	// The view, and its choice of a node.
	"internal/view", "internal/reading/failover",
	// Nodes verify each block in their own loops. The roster reads the TLS keys that a view's connections need.
	"platform/follower", "services/ledger", "internal/connect/roster",
	// Diagnostics question one replica about itself.
	"operate/doctor", "operate/netdir", "internal/network/foldersync",
	// Networks for tests and benchmarks.
	"testbed", "cli/internal/try", "cli/internal/agebench",
}

// checkConnections returns the places outside mayConnect at which the packages' sources name clientConstructor.
func checkConnections(packages []listed) ([]string, error) {
	var faults []string
	for _, p := range packages {
		dir := strings.TrimPrefix(p.ImportPath, prefix)
		if within(dir, mayConnect...) {
			continue
		}
		for _, name := range slices.Concat(p.GoFiles, p.IgnoredGoFiles) {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			found, err := connectionsIn(filepath.Join(dir, name))
			if err != nil {
				return nil, err
			}
			faults = append(faults, found...)
		}
	}
	return faults, nil
}

// connectionsIn is like checkConnections for one file.
func connectionsIn(path string) ([]string, error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var faults []string
	for node := range ast.Preorder(file) {
		if selector, ok := node.(*ast.SelectorExpr); ok && selector.Sel.Name == clientConstructor {
			faults = append(faults, fmt.Sprintf("%s opens a connection to the ledger: open a view with internal/view",
				positions.Position(selector.Pos())))
		}
	}
	return faults, nil
}
