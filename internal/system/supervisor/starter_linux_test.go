package supervisor

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

// Every thread of a process is scheduled as deploy/systemd schedules services, and its
// nice value stays.
func TestProcessesAreScheduledInBatches(t *testing.T) {
	testshort.StartsProcesses(t)
	var starter Starter
	defer starter.Close()
	command := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestWaits$")
	command.Env = append(os.Environ(), "LACRE_TEST_CHILD=1")
	stdin, err := command.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := starter.Start(command); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(stdout, make([]byte, 1)); err != nil { // it runs, with several threads
		t.Fatal(err)
	}
	own, err := unix.SchedGetAttr(0, 0)
	if err != nil {
		t.Fatal(err)
	}
	threads, err := filepath.Glob("/proc/" + strconv.Itoa(command.Process.Pid) + "/task/*")
	if err != nil || len(threads) < 2 {
		t.Fatalf("%d threads, %v; want several", len(threads), err)
	}
	for _, path := range threads {
		id, err := strconv.Atoi(filepath.Base(path))
		if err != nil {
			t.Fatal(err)
		}
		got, err := unix.SchedGetAttr(id, 0)
		if err != nil || got.Policy != unix.SCHED_BATCH || got.Nice != own.Nice {
			t.Errorf("thread %d has %+v (%v), want policy %d and nice %d", id, got, err, unix.SCHED_BATCH, own.Nice)
		}
	}
	if err := stdin.Close(); err != nil {
		t.Fatal(err)
	}
	if err := command.Wait(); err != nil {
		t.Fatal(err)
	}
}

// TestWaits is the process that the other test starts.
func TestWaits(t *testing.T) {
	if os.Getenv("LACRE_TEST_CHILD") == "" {
		return
	}
	if _, err := os.Stdout.WriteString("."); err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, os.Stdin) // until the other test has looked
}
