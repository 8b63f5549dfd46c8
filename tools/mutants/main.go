// Command mutants measures the tests by planting faults in conditions.
//
//	mutants [-seed N] [-sample 100] [-only RE] -in 'PATTERN...' PACKAGE...
//
// It compiles all mutants of the matching files at once, each behind a switch, and runs the packages' tests against a
// sample of them. It changes no source file. It runs in the repository's root.
//
// A mutant makes one condition always true or always false, or moves its boundary, as from < to <=. Conditions of
// loops and comparisons of an error variable with nil are not mutated. Each test runs with all remaining mutants at
// once, and only a failure divides the group. A mutant has one of these results:
//
//   - Killed: a test failed. 500 million changed values count as an endless loop, and fail the test.
//   - Survived: the mutant changed a condition's value, but no test failed.
//   - Unreached: the mutant changed no value in any test.
//   - Timed out: a test ran for ten minutes or was ended by a signal. This does not count as killed.
//
// Gremlins 0.6.0 is not used because it cannot draw a sample. It also runs `go test` for each mutant, on either the
// mutant's own package, which lacks the model of standing, or the whole module.
//
// Source: docs/testing.md, "Planted faults".
//
// Invariant: a mutant counts as killed only if one test fails twice with it, and passes without it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("mutants", flag.ContinueOnError)
	in := flags.String("in", "", "`patterns` of the files to mutate, separated by spaces")
	seed := flags.Uint64("seed", 1, "seed of the sample")
	size := flags.Uint("sample", 100, "number of mutants")
	only := flags.String("only", "", "regular expression that a mutant's `file:line:column:change` must match")
	timeout := flags.Duration("timeout", 10*time.Minute, "time after which one test is stopped without a result")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() == 0 {
		return errors.New("name the packages whose tests should run, the fastest first")
	}
	chosen, err := regexp.Compile(*only)
	if err != nil {
		return err
	}
	p, err := instrument(strings.Fields(*in))
	if err != nil {
		return err
	}
	matching := slices.DeleteFunc(slices.Clone(p.mutants), func(m *mutant) bool { return !chosen.MatchString(m.name()) })
	mutants := sample(matching, *seed, *size)
	if len(mutants) == 0 {
		return fmt.Errorf("none of the %d mutants is selected; check -in, -only and -sample", len(p.mutants))
	}

	r, err := newRunner(p, *timeout)
	if err != nil {
		return err
	}
	c := &campaign{mutants: mutants, execute: r.execute, out: out}
	c.printf("seed %d: %d of %d mutants\n", *seed, len(mutants), len(p.mutants))
	if err = c.run(ctx, r, flags.Args()); err != nil {
		err = fmt.Errorf("not all tests have run: %w", err)
	}
	c.report()
	return errors.Join(err, os.RemoveAll(r.dir))
}
