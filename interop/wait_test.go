package interop

import (
	"bytes"
	"os/exec"
	"testing"
	"time"
)

// process is a program that a test has started.
type process struct {
	*exec.Cmd
	stderr *bytes.Buffer
	ended  chan struct{}
	err    error // the result of Wait; like stderr, it may be read once ended is closed
}

// watch waits in the background for a started command that writes its errors to stderr.
func watch(cmd *exec.Cmd, stderr *bytes.Buffer) *process {
	p := &process{Cmd: cmd, stderr: stderr, ended: make(chan struct{})}
	go func() {
		defer close(p.ended)
		p.err = cmd.Wait()
	}()
	return p
}

// until calls check until it returns nil. An error from check describes the current state. The test fails with that
// state if the process ends first, or after patience.
func (p *process) until(t *testing.T, what string, check func() error) {
	t.Helper()
	late := time.After(patience)
	for state := check(); state != nil; state = check() {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-p.ended:
			t.Fatalf("stopped waiting until %s; the last state: %v\n%s has ended with %v\n%s", what, state, p.Path,
				p.ProcessState, p.stderr)
		case <-late:
			t.Fatalf("waited %v until %s; the last state: %v", patience, what, state)
		}
	}
}
