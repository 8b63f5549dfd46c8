package ledger

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/system/logqueue"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/platform/daemon"
)

func TestR3ExitsWhetherOrNotTheLogIsRead(t *testing.T) {
	const (
		variable = "LACRE_TEST_HUNG_DISK"
		cause    = "a write takes too long"
	)
	if os.Getenv(variable) != "" {
		log := logqueue.To(os.Stderr).JSON()
		for range 2000 {
			log.Info(strings.Repeat("x", 1000))
		}
		endProcess(log)(errors.New(cause))
	}
	testshort.StartsProcesses(t)
	t.Parallel()
	reader, unread, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	defer unread.Close()

	var read strings.Builder
	for name, stderr := range map[string]io.Writer{"read": &read, "unread": unread} {
		replica := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		replica.Env = append(os.Environ(), variable+"=1")
		replica.Stderr = stderr
		if err := replica.Run(); replica.ProcessState.ExitCode() != daemon.ExitHungDisk {
			t.Errorf("with a log that is %s: %v, want exit code %d", name, err, daemon.ExitHungDisk)
		}
	}
	if !strings.Contains(read.String(), cause) {
		t.Error("the log lacks the cause of the exit")
	}
}
