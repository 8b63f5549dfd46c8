// Package testneed skips the tests that need a program which is not installed.
//
// Source: docs/testing.md, "Other programs".
//
// Invariants:
//   - If REQUIRE_PROGRAMS is set, it skips nothing.
//   - It skips a test only for a program that `make test` names at its end.
package testneed

import (
	_ "embed" // for the script
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Python is the interpreter that has the modules of the python3-* packages.
const Python = "/usr/bin/python3"

//go:embed packages.sh
var script string

// packageDir is the directory of the Go package under test. It is read before any test can change the directory.
var packageDir, packageDirErr = os.Getwd()

// Packages skips the test unless the programs of all the named Debian packages are usable. It fails the test instead
// if REQUIRE_PROGRAMS is set. The packages must have the tier "test" in packages.sh.
func Packages(t testing.TB, names ...string) {
	t.Helper()
	// Go's test cache does not notice a newly installed program, but it tracks the variables that a test reads. The
	// Makefile sets this one to the missing packages, so that a cached skip ends with their installation.
	_ = os.Getenv("LACRE_MISSING")

	optional := runScript(t, "list", "test")
	for _, name := range names {
		if !slices.Contains(optional, name) {
			t.Fatalf(`%s needs a row with the tier "test" in internal/testing/testneed/packages.sh`, name)
		}
	}
	missing := strings.Join(runScript(t, "missing", names...), " ")
	if missing == "" {
		return
	}
	if required() {
		t.Fatalf("REQUIRE_PROGRAMS is set, but these Debian packages are missing or too old: %s", missing)
	}
	skip(t, "these Debian packages are missing or too old: "+missing)
}

func required() bool { return os.Getenv("REQUIRE_PROGRAMS") != "" }

func skip(t testing.TB, reason string) {
	t.Helper()
	if err := recordSkip(t.Name()); err != nil {
		t.Fatalf("record the skipped test: %v", err)
	}
	t.Skip(reason) //nolint:forbidigo // .ci/test reruns the test.
}

// runScript runs a command of packages.sh and returns the packages that it prints.
func runScript(t testing.TB, command string, names ...string) []string {
	t.Helper()
	args := append([]string{"-c", script, "packages.sh", command}, names...)
	shell := exec.CommandContext(t.Context(), "sh", args...) //nolint:gosec // the script is embedded.
	shell.Stderr = t.Output()
	out, err := shell.Output()
	if err != nil {
		t.Fatalf("packages.sh %s: %v", command, err)
	}
	return strings.Fields(string(out))
}

// recordSkip appends a line with the test's name and directory to the file named by LACRE_SKIPPED, if that is set.
func recordSkip(test string) error {
	path := os.Getenv("LACRE_SKIPPED")
	if path == "" {
		return nil
	}
	if packageDirErr != nil {
		return packageDirErr
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600) //nolint:gosec // the caller's own file.
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, test, packageDir)
	return errors.Join(err, file.Close())
}
