// Command imports checks that imports follow the layers in the layout table of docs/architecture.md, that core stays
// pure, that only the view connects to the ledger, and that nothing is deprecated. It runs in the repository's root
// and prints each violation.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
)

const page = "docs/architecture.md"

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run() error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	all, err := parseLayers(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", page, err)
	}
	packages, err := list()
	if err != nil {
		return err
	}
	connections, err := checkConnections(packages)
	if err != nil {
		return err
	}
	deprecations, err := checkDeprecations(os.DirFS("."))
	if err != nil {
		return err
	}
	if faults := slices.Concat(all.check(packages), connections, deprecations); len(faults) > 0 {
		return errors.New(strings.Join(faults, "\n"))
	}
	return nil
}

// listed is the part of `go list -json` that is read.
type listed struct {
	ImportPath                         string
	Imports, TestImports, XTestImports []string
	GoFiles, IgnoredGoFiles            []string
	Deps                               []string // the package's transitive dependencies, excluding its tests
}

func list() ([]listed, error) {
	command := exec.Command("go", "list", "-json=ImportPath,Imports,TestImports,XTestImports,GoFiles,IgnoredGoFiles,Deps",
		"./...")
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	var packages []listed
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		var p listed
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			return packages, nil
		} else if err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		packages = append(packages, p)
	}
}
