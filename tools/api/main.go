// Command api checks that the Go names which the manual of the last release showed still work, as docs/reference/go.md
// promises. It runs in the repository's root. With -write, it records the names that the manual shows now instead.
package main

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

const (
	module    = "github.com/lacre-metrology/lacre"
	changelog = "CHANGELOG.md"

	// baselineFile has a line for each promised name, with the name's description.
	baselineFile = "tools/api/baseline.txt"
	// importableFile lists the packages that the release had outside internal folders. It promises nothing, and only
	// shows which packages are new.
	importableFile = "tools/api/importable.txt"
)

func main() {
	replace := flag.Bool("write", false, "replace the baseline")
	flag.Parse()
	run := check
	if *replace {
		run = write
	}
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// write records the names that the manual shows, and the importable packages.
func write() error {
	m, err := readManual()
	if err != nil {
		return err
	}
	shown, err := m.shownNames()
	if err != nil {
		return err
	}
	importable, err := listImportable()
	if err != nil {
		return err
	}

	var lines []string
	for _, name := range slices.Sorted(maps.Keys(shown)) {
		lines = append(lines, name+" "+shown[name])
	}
	return errors.Join(writeLines(baselineFile, lines), writeLines(importableFile, importable))
}

func writeLines(file string, lines []string) error {
	return os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600)
}

// check returns an error for each violation of docs/reference/go.md.
func check() error {
	m, err := readManual()
	if err != nil {
		return err
	}
	importable, err := listImportable()
	if err != nil {
		return err
	}
	return errors.Join(checkPromise(importable), m.checkNewPackages(importable), m.checkExamples())
}
