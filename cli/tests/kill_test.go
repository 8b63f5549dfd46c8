package tests

import (
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// kills returns the script command of that name; see the package's comment. It fails unless a kill ends some run.
func kills(t *testing.T) func(*testscript.TestScript, bool, []string) {
	seed := testseed.New(t)
	return func(ts *testscript.TestScript, neg bool, args []string) {
		if neg || len(args) < 3 {
			ts.Fatalf("usage: kills N GLOB COMMAND ARGS...")
		}
		runs, err := strconv.Atoi(args[0])
		ts.Check(err)
		matches := func() int {
			names, err := filepath.Glob(ts.MkAbs(args[1]))
			ts.Check(err)
			return len(names)
		}
		rng, killed := rand.New(rand.NewPCG(seed, 0)), 0
		for run := range runs {
			c := exec.Command(args[2], args[3:]...)
			var output strings.Builder
			c.Dir, c.Stdout, c.Stderr = ts.MkAbs("."), &output, &output
			wanted, after := matches()+1+rng.IntN(8), time.Duration(rng.IntN(20))*time.Millisecond
			if run%3 == 1 { // while it starts, reads or catches up; a fast first run would leave no work for the others
				wanted, after = 0, time.Duration(rng.IntN(400))*time.Millisecond
			}
			ts.Check(c.Start())
			ended := make(chan error, 1)
			go func() { ended <- c.Wait() }()
			testwait.Until(ts, "the command has written its files or ended", func() error {
				got := matches()
				return testwait.Want(len(ended) > 0 || got >= wanted, "%d files match, want %d", got, wanted)
			})
			time.Sleep(after) //nolint:forbidigo // chooses the point of the kill; any point is valid.
			c.Process.Kill()
			if err := <-ended; c.ProcessState.ExitCode() < 0 {
				killed++
			} else if err != nil {
				ts.Fatalf("run %d: %v\n%s", run, err, output.String())
			}
		}
		if ts.Logf("%d of %d runs were killed", killed, runs); killed == 0 {
			ts.Fatalf("every run ended before its kill")
		}
	}
}
