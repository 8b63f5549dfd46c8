package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

// minimizeRuns bounds the runs that the engine spends minimising an interesting input. The default is a minute per
// input, during which it does no fuzzing, so a short campaign would do little else.
const minimizeRuns = "10x"

// errNotFuzzed reports a target that never got past its known inputs, which the engine counts as a pass.
var errNotFuzzed = errors.New("the time ended before the first new input; raise -time, or use a quieter machine")

// campaign runs targets. Set its fields before calling run. Writes to out are serialised.
type campaign struct {
	targets []target
	length  time.Duration
	enough  time.Duration // a run of this length that tries no new input is not repeated
	atOnce  int
	cache   string
	out     io.Writer

	mu      sync.Mutex // guards the rest, and out
	results map[target]result
}

// result is the last progress that a target's run printed.
type result struct {
	executions  int64 // of new inputs
	interesting int   // new in this run
	corpus      int   // inputs the run ended with
	elapsed     time.Duration
	err         error
}

// run builds each package once, runs every target, and joins the errors.
func (c *campaign) run(ctx context.Context) error {
	c.results = make(map[target]result)
	binaries, err := os.MkdirTemp("", "fuzz")
	if err != nil {
		return err
	}
	defer os.RemoveAll(binaries) //nolint:errcheck // a directory of the system's temporary ones
	built := make(map[string]string)
	work := make(chan target)
	var runners sync.WaitGroup
	for range max(1, c.atOnce) {
		runners.Go(func() {
			for t := range work {
				c.fuzz(ctx, t, built[t.dir])
			}
		})
	}
	var failed []error
	// Build all packages before running any target, so that all come from the same state of the sources.
	for _, t := range c.targets {
		if _, done := built[t.dir]; done {
			continue
		}
		built[t.dir], err = build(ctx, t.dir, filepath.Join(binaries, strconv.Itoa(len(built))))
		if err != nil {
			failed = append(failed, err)
		}
	}
	for _, t := range c.targets {
		if built[t.dir] != "" && ctx.Err() == nil {
			work <- t
		}
	}
	close(work)
	runners.Wait()
	for _, t := range c.targets {
		if r, ran := c.results[t]; ran && r.err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", t, r.err))
		}
	}
	return errors.Join(append(failed, ctx.Err())...)
}

// build makes an instrumented test binary of a package.
func build(ctx context.Context, dir, binary string) (string, error) {
	binary, err := filepath.Abs(binary)
	if err != nil {
		return "", err
	}
	if out, err := exec.CommandContext(ctx, "go", "test", "-c", "-fuzz=.", "-o", binary,
		"./"+dir).CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", dir, err, out)
	}
	return binary, nil
}

// fuzz runs one target and notes its result. The engine first replays the known inputs, and that time counts, so a
// target that tried no new input runs again for longer.
func (c *campaign) fuzz(ctx context.Context, t target, binary string) {
	length := c.length
	r := c.runFor(ctx, t, binary, length)
	for errors.Is(r.err, errNotFuzzed) && length < c.enough {
		length *= 4
		r = c.runFor(ctx, t, binary, length)
	}
	c.note(t, r)
}

// runFor runs one target once.
func (c *campaign) runFor(ctx context.Context, t target, binary string, length time.Duration) result {
	cache, err := filepath.Abs(filepath.Join(c.cache, t.dir))
	if err != nil {
		return result{err: err}
	}
	command := exec.CommandContext(ctx, binary,
		"-test.run=^$", "-test.fuzz=^"+t.name+"$", "-test.fuzztime="+length.String(), "-test.parallel=1",
		"-test.fuzzminimizetime="+minimizeRuns, "-test.fuzzcachedir="+cache, "-test.timeout=0")
	command.Dir = t.dir
	command.Cancel = func() error { return command.Process.Signal(os.Interrupt) }
	command.WaitDelay = time.Minute
	var out bytes.Buffer
	command.Stdout, command.Stderr = &out, &out
	began := time.Now()
	err = command.Run()
	r := parse(out.String())
	r.elapsed = time.Since(began)
	switch {
	case err != nil:
		r.err = fmt.Errorf("%w\n%s", err, out.String())
	case r.executions == 0:
		r.err = errNotFuzzed
	}
	return r
}

func (c *campaign) note(t target, r result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.results[t] = r
	verdict := "ok"
	if r.err != nil {
		verdict = "FAILED\n" + r.err.Error()
	}
	_, _ = fmt.Fprintf(c.out, "%-70s %12d executions %6d new in %8s: %s\n", t, r.executions, r.interesting,
		r.elapsed.Round(time.Second), verdict)
}

var (
	progress = regexp.MustCompile(`execs: (\d+) \(\d+/sec\), new interesting: (\d+) \(total: (\d+)\)`)
	replayed = regexp.MustCompile(`(\d+) completed, now fuzzing`)
)

// parse reads the last line of progress, and subtracts the known inputs from its executions.
func parse(out string) (r result) {
	lines := progress.FindAllStringSubmatch(out, -1)
	if len(lines) == 0 {
		return r
	}
	last := lines[len(lines)-1]
	r.executions, _ = strconv.ParseInt(last[1], 10, 64) // only digits match; an overflow gives the maximum
	r.interesting, _ = strconv.Atoi(last[2])
	r.corpus, _ = strconv.Atoi(last[3])
	if line := replayed.FindStringSubmatch(out); line != nil {
		known, _ := strconv.ParseInt(line[1], 10, 64)
		r.executions = max(0, r.executions-known)
	}
	return r
}

// table shows the results in Markdown.
func (c *campaign) table() string {
	var b strings.Builder
	b.WriteString("| Target | Executions | New inputs | Corpus | Time | Result |\n|---|--:|--:|--:|--:|---|\n")
	for _, t := range c.targets {
		r, ran := c.results[t]
		verdict := "nothing found"
		switch {
		case !ran:
			verdict = "not run"
		case errors.Is(r.err, errNotFuzzed):
			verdict = "**not fuzzed**"
		case r.err != nil:
			verdict = "**finding**"
		}
		fmt.Fprintf(&b, "| *%s* `%s` | %d | %d | %d | %s | %s |\n", t.dir, t.name, r.executions, r.interesting, r.corpus,
			r.elapsed.Round(time.Second), verdict)
	}
	return b.String()
}
