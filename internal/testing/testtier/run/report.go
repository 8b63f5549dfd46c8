package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

const (
	modulePrefix = "github.com/lacre-metrology/lacre/"
	// maxSilence is the longest time between two lines of progress.
	maxSilence = 15 * time.Second
)

// event is a line of `go test -json`. Test is empty in the events of a whole package.
type event struct {
	Action  string
	Package string
	Test    string
	Output  string
}

// packageRun is the state of a package whose tests have started and not ended.
type packageRun struct {
	output     map[string][]string // of each unfinished test, and of the package under ""
	hasFailure bool
}

// report prints the progress of a run and counts its tests, including subtests.
type report struct {
	out         io.Writer
	verbose     bool                // whether to print the output of all tests as it arrives
	integration map[string][]string // the integration tests of each package
	started     time.Time
	silence     *time.Timer

	running       map[string]*packageRun
	endedPackages int
	totalPackages int // those without tests do not count

	passed   int
	skipped  int
	deferred int // left to the integration tier
	long     int // left to the long tier
	failures []string
}

func newReport(out io.Writer, packages []goPackage, verbose bool) *report {
	r := &report{
		out:         out,
		verbose:     verbose,
		integration: make(map[string][]string),
		started:     time.Now(),
		silence:     time.NewTimer(maxSilence),
		running:     make(map[string]*packageRun),
	}
	for _, p := range packages {
		r.integration[p.ImportPath] = p.integrationTests
		if len(p.testFiles()) > 0 {
			r.totalPackages++
		}
	}
	return r
}

// read handles events until they end.
func (r *report) read(events io.Reader) {
	lines := make(chan []byte)
	go sendLines(events, lines)
	r.printActivity()
	for {
		select {
		case <-r.silence.C:
			r.printActivity()
		case line, ok := <-lines:
			if !ok {
				return
			}
			r.handle(line)
		}
	}
}

func sendLines(from io.Reader, lines chan<- []byte) {
	defer close(lines)
	reader := bufio.NewReader(from)
	for {
		line, err := reader.ReadBytes('\n')
		lines <- line
		if err != nil {
			return
		}
	}
}

func (r *report) handle(line []byte) {
	var e event
	if err := json.Unmarshal(line, &e); err != nil {
		r.printf("%s", line)
		return
	}
	if e.Package == "" { // a message of the compiler
		r.printf("%s", e.Output)
		return
	}
	run := r.running[e.Package]
	if run == nil {
		run = &packageRun{output: make(map[string][]string)}
		r.running[e.Package] = run
	}
	switch e.Action {
	case "output":
		if r.verbose {
			r.printf("%s", e.Output)
		}
		run.output[e.Test] = append(run.output[e.Test], e.Output)
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endPackage(run, e)
		} else {
			r.endTest(run, e)
		}
	}
}

func (r *report) endTest(run *packageRun, e event) {
	output := run.output[e.Test]
	delete(run.output, e.Test)
	name := e.Package + " " + e.Test
	text := strings.Join(output, "")
	isMarked := slices.Contains(r.integration[e.Package], e.Test)
	switch {
	case e.Action == "pass":
		r.passed++
	case e.Action == "fail":
		r.printOutput(output)
		r.failures = append(r.failures, name)
		run.hasFailure = true
	case strings.Contains(text, testtier.LongMessage):
		r.long++
	case !strings.Contains(text, testtier.IntegrationMessage):
		r.skipped++
	case isMarked:
		r.deferred++
	default:
		r.printf("%s is in no tier: testtier.Integration must be the first statement of a top-level test\n", e.Test)
		r.failures = append(r.failures, name)
	}
}

func (r *report) endPackage(run *packageRun, e event) {
	delete(r.running, e.Package)
	if e.Action == "skip" { // the package has no tests
		return
	}
	r.endedPackages++
	if e.Action == "fail" {
		// After a crash or a timeout, the cause is in the output of a test that never ended.
		for _, test := range slices.Sorted(maps.Keys(run.output)) {
			r.printOutput(run.output[test])
		}
		if !run.hasFailure {
			r.failures = append(r.failures, e.Package)
		}
	}
	if output := run.output[""]; len(output) > 0 {
		verdict := output[len(output)-1] // such as "ok PACKAGE (cached)"
		r.printProgress(strings.Join(strings.Fields(verdict), " "))
	}
}

// printOutput prints the output of a failure, without the lines that only mark its start or a pause.
func (r *report) printOutput(lines []string) {
	if r.verbose {
		return
	}
	for _, line := range lines {
		if !strings.HasPrefix(line, "=== ") {
			r.printf("%s", line)
		}
	}
}

func (r *report) printActivity() {
	if len(r.running) == 0 {
		r.printProgress("compiling")
		return
	}
	r.printProgress("running " + strings.Join(slices.Sorted(maps.Keys(r.running)), ", "))
}

func (r *report) printProgress(text string) {
	seconds := int(time.Since(r.started).Seconds())
	text = strings.ReplaceAll(text, modulePrefix, "./")
	r.printf("%2d:%02d %3d/%d  %s\n", seconds/60, seconds%60, r.endedPackages, r.totalPackages, text)
	r.silence.Reset(maxSilence)
}

func (r *report) printSummary() {
	r.printf("\n")
	for _, name := range r.failures {
		r.printf("FAILED %s\n", strings.Replace(name, modulePrefix, "./", 1))
	}
	if r.deferred > 0 {
		r.printf("`make test-integration` runs %d more.\n", r.deferred)
	}
	if r.long > 0 {
		r.printf("`make test-long` runs %d more.\n", r.long)
	}
	r.printf("%d passed, %d failed, %d skipped\n", r.passed, len(r.failures), r.skipped)
}

// printf ignores errors, because the exit code reports the result even if the output is lost.
func (r *report) printf(format string, args ...any) {
	_, _ = fmt.Fprintf(r.out, format, args...)
}
