// Command run runs one tier of the Go tests for the Makefile. It prints progress, the output of the tests that fail,
// and the numbers of tests that passed, failed and were skipped.
//
//	run quick|integration|long 'PACKAGE...' [FLAG...]
//
// Packages start in the given order. The flags are those of `go test`.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

func main() {
	if err := run(context.Background(), os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	if len(args) < 2 {
		return errors.New("usage: run quick|integration|long 'PACKAGE...' [FLAG...]")
	}
	packages, err := listPackages(ctx, strings.Fields(args[1]))
	if err != nil {
		return err
	}
	flags := args[2:]

	goTest := exec.CommandContext(ctx, "go", "test", "-json")
	tier := args[0]
	switch tier {
	case "quick":
	case "integration":
		packages = slices.DeleteFunc(packages, func(p goPackage) bool { return len(p.integrationTests) == 0 })
		if len(packages) == 0 {
			return fmt.Errorf("%s has no integration tests", args[1])
		}
		goTest.Args = append(goTest.Args, "-run", integrationPattern(packages))
	case "long":
		tier = "" // every test, as in a plain `go test`
	default:
		return fmt.Errorf("unknown tier %q, want quick, integration or long", tier)
	}
	for _, p := range packages {
		goTest.Args = append(goTest.Args, p.ImportPath)
	}
	goTest.Args = append(goTest.Args, flags...)
	goTest.Env = append(os.Environ(), testtier.Variable+"="+tier)
	goTest.Stderr = os.Stderr

	if slices.Contains(flags, "-json") { // the caller reads the events
		goTest.Stdout = out
		return goTest.Run()
	}
	return follow(goTest, newReport(out, packages, slices.Contains(flags, "-v")))
}

// follow runs goTest and passes its events to the report.
func follow(goTest *exec.Cmd, report *report) error {
	events, err := goTest.StdoutPipe()
	if err != nil {
		return err
	}
	if err := goTest.Start(); err != nil {
		return err
	}
	report.read(events)
	waitErr := goTest.Wait()
	report.printSummary()
	if len(report.failures) > 0 {
		return errors.New("the output of each failed test is above; docs/testing.md explains how to repeat it")
	}
	if waitErr != nil {
		return fmt.Errorf("go test: %w", waitErr)
	}
	return nil
}
