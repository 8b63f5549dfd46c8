package main

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

//go:embed switches.go.txt
var switches string

// A runner builds and runs the tests of an instrumented program, one at a time.
type runner struct {
	dir     string
	mutants int
	timeout time.Duration
}

// A test is a top-level test or a script.
type test struct {
	dir, binary, name string
	integration       bool // it is known to belong to the integration tier
}

func (t test) String() string { return t.dir + " " + t.name }

type outcome int

const (
	passed outcome = iota
	failed
	stopped   // by the timeout or by the system, which load alone can cause
	postponed // to the integration tier
)

// A result describes one run of a test.
type result struct {
	outcome     outcome
	fired, idle []*mutant // the active mutants that changed a value, and the others
}

// newRunner writes the program as an overlay for the go command. The directory's path is compiled into the program,
// so a fixed path lets later campaigns use Go's build cache.
func newRunner(p *program, timeout time.Duration) (*runner, error) {
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	r := &runner{dir: filepath.Join(root, "bin", "mutants.work"), mutants: len(p.mutants), timeout: timeout}
	if err := os.MkdirAll(filepath.Dir(r.dir), 0o755); err != nil {
		return nil, err
	}
	if err := os.Mkdir(r.dir, 0o755); err != nil {
		return nil, fmt.Errorf("%w; remove it unless another campaign is running", err)
	}
	files := maps.Clone(p.files)
	for dir, name := range p.packages {
		source := strings.NewReplacer("PACKAGE", name, "DIRECTORY", strconv.Quote(r.dir)).Replace(switches)
		files[filepath.Join(dir, "mutantswitches.go")] = []byte(source)
	}
	replace := map[string]string{}
	for path, source := range files {
		copied := r.path(strings.ReplaceAll(path, "/", "-") + ".txt")
		if err := os.WriteFile(copied, source, 0o600); err != nil {
			return nil, err
		}
		replace[filepath.Join(root, path)] = copied
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return nil, err
	}
	return r, os.WriteFile(r.path("overlay.json"), overlay, 0o600)
}

func (r *runner) path(name string) string { return filepath.Join(r.dir, name) }

// command prepares a command with the gate's seed. The programs that a test builds get the overlay too.
func (r *runner) command(ctx context.Context, dir, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "LACRE_SEED=1", "RAPID_SHRINKTIME=0s", "RAPID_NOFAILFILE=true",
		fmt.Sprintf("GOFLAGS=%s -ldflags=-s '-overlay=%s'", os.Getenv("GOFLAGS"), r.path("overlay.json")))
	return cmd
}

// lines runs a command that must succeed, and returns the lines of its output.
func (r *runner) lines(ctx context.Context, dir, name string, args ...string) ([]string, error) {
	cmd := r.command(ctx, dir, name, args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%v: %w\n%s", cmd, err, &stderr)
	}
	return strings.FieldsFunc(string(out), func(c rune) bool { return c == '\n' }), nil
}

// directories returns the packages that have tests, in the order of the patterns.
func (r *runner) directories(ctx context.Context, patterns []string) ([]string, error) {
	const format = "{{if or .TestGoFiles .XTestGoFiles}}.{{slice .Dir (len .Module.Dir)}}{{end}}"
	return r.lines(ctx, ".", "go", append([]string{"list", "-find", "-f", format}, patterns...)...)
}

// build compiles a package's tests, and lists them.
func (r *runner) build(ctx context.Context, dir string) (tests []test, err error) {
	binary := r.path(strings.ReplaceAll(filepath.Clean(dir), "/", "-") + ".test")
	if _, err := r.lines(ctx, ".", "go", "test", "-c", "-vet=off", "-o", binary, dir); err != nil {
		return nil, err
	}
	if err := r.activate(nil); err != nil {
		return nil, err
	}
	names, err := r.lines(ctx, dir, binary, "-test.list", "^(Test|Fuzz|Example)")
	if err != nil {
		return nil, err
	}
	scripts, err := filepath.Glob(filepath.Join(dir, "testdata", "script", "*.txtar"))
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if name != "TestScripts" || len(scripts) == 0 {
			tests = append(tests, test{dir: dir, binary: binary, name: name})
			continue
		}
		for _, script := range scripts {
			subtest := strings.TrimSuffix(filepath.Base(script), ".txtar")
			tests = append(tests, test{dir: dir, binary: binary, name: name + "/" + subtest})
		}
	}
	return tests, nil
}

// activate sets the switches for the next process, and forgets which mutants have fired.
func (r *runner) activate(mutants []*mutant) error {
	active := make([]byte, r.mutants)
	for _, m := range mutants {
		active[m.id] = 1
	}
	if err := os.RemoveAll(r.path("fired")); err != nil {
		return err
	}
	if err := os.Mkdir(r.path("fired"), 0o755); err != nil {
		return err
	}
	return os.WriteFile(r.path("active"), active, 0o600)
}

// execute runs a test with some mutants active.
func (r *runner) execute(ctx context.Context, t test, mutants []*mutant) (res result, err error) {
	if err := r.activate(mutants); err != nil {
		return res, err
	}
	if res.outcome, err = r.runProcess(ctx, t); err != nil {
		return res, err
	}
	for _, m := range mutants {
		if _, err := os.Stat(r.path("fired/" + strconv.Itoa(m.id))); err == nil {
			res.fired = append(res.fired, m)
		} else {
			res.idle = append(res.idle, m)
		}
	}
	return res, ctx.Err()
}

// runProcess runs a test in 4 GiB of memory, and removes the processes and temporary files that a crash leaves behind.
func (r *runner) runProcess(ctx context.Context, t test) (_ outcome, err error) {
	temporary, err := os.MkdirTemp("", "m")
	if err != nil {
		return stopped, err
	}
	defer os.RemoveAll(temporary) //nolint:errcheck // leftovers do not affect the result.
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	cmd := r.command(ctx, t.dir, "bash", "-c", `ulimit -d 4194304; exec "$0" "$@"`, t.binary,
		"-test.v", "-test.failfast", "-test.run", "^"+strings.ReplaceAll(t.name, "/", "$/^")+"$")
	cmd.Env = append(cmd.Env, "TMPDIR="+temporary)
	if !t.integration {
		cmd.Env = append(cmd.Env, "LACRE_TIER=quick")
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		return stopped, errors.Join(err, ctx.Err())
	}
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // the group is usually empty
	switch {
	case !cmd.ProcessState.Exited():
		return stopped, nil
	case !cmd.ProcessState.Success():
		return failed, nil
	case !t.integration && bytes.Contains(out, []byte("this test runs in `make test-")): // integration or long
		return postponed, nil
	}
	return passed, nil
}
