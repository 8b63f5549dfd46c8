package supervisor

import (
	"bufio"
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

// spawn runs a shell script, and returns when the script has printed a line or has ended.
func spawn(t *testing.T, script, log string, ended func(*os.ProcessState)) *Process {
	t.Helper()
	testshort.StartsProcesses(t)
	starter := new(Starter)
	t.Cleanup(starter.Close)
	command := exec.CommandContext(t.Context(), "sh", "-c", script)
	out, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	p, err := starter.Spawn(command, log, ended)
	if err != nil {
		t.Fatal(err)
	}
	bufio.NewScanner(out).Scan()
	return p
}

func TestAnExitIsReportedAndTheLogGrows(t *testing.T) {
	log := filepath.Join(t.TempDir(), "logs", "node.log")
	for _, word := range []string{"first", "second"} {
		code := 0
		p := spawn(t, "echo "+word+" >&2; exit 3", log, func(state *os.ProcessState) { code = state.ExitCode() })
		if err := p.Wait(); err == nil || code != 3 || p.Running() {
			t.Errorf("error %v, code %d, running %v; want an exit with code 3", err, code, p.Running())
		}
	}
	if got := Tail(log, 5); got != "first\nsecond" {
		t.Errorf("the log has %q, want the lines of both processes", got)
	}
}

func TestAwaitKillsOnlyAfterTheGracePeriod(t *testing.T) {
	log := filepath.Join(t.TempDir(), "log")
	p := spawn(t, "echo; exec sleep 600", log, nil)
	if p.Signal(syscall.SIGTERM); !p.Await(time.Hour) {
		t.Error("a process that obeys SIGTERM was killed")
	}
	p = spawn(t, "trap '' TERM; echo; exec sleep 600", log, nil)
	if p.Signal(syscall.SIGTERM); p.Await(time.Millisecond) || p.Running() {
		t.Error("a process that ignores SIGTERM was not killed")
	}
}

func TestAwaitPort(t *testing.T) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	p := spawn(t, "echo; exec sleep 600", filepath.Join(t.TempDir(), "log"), nil)
	if err := p.AwaitPort(t.Context(), address, time.Millisecond); err != nil {
		t.Errorf("an open port: %v", err)
	}
	listener.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := p.AwaitPort(ctx, address, time.Millisecond); !errors.Is(err, context.Canceled) {
		t.Errorf("after the context ended: %v", err)
	}
	p.Signal(os.Kill)
	if err := p.AwaitPort(t.Context(), address, time.Millisecond); err == nil {
		t.Error("a closed port of a process that has exited accepts connections")
	}
}
