package tests

import (
	"encoding/json"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// When "lacre dev --processes" is killed, its nodes exit, including one that was restarted.
func TestNoNodeOutlivesAKilledDev(t *testing.T) {
	testtier.Integration(t)
	testshort.StartsProcesses(t)
	dir := filepath.Join(t.TempDir(), "net")
	lacre := func(args ...string) *exec.Cmd {
		return exec.CommandContext(t.Context(), "lacre", append(args, "--network", dir)...)
	}
	dev := lacre("dev", "--processes", "--json")
	dev.Stderr = os.Stderr
	stdout, err := dev.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := dev.Start(); err != nil {
		t.Fatal(err)
	}
	var ready struct {
		Nodes []devnet.Node `json:"nodes"`
		Logs  string        `json:"logs"`
	}
	if err := json.NewDecoder(stdout).Decode(&ready); err != nil {
		t.Fatalf("lacre dev did not become ready: %v", err)
	}
	if want := filepath.Join(dir, "processes"); ready.Logs != want || len(ready.Nodes) != 9 {
		t.Fatalf("got %d nodes with logs in %q, want 9 with logs in %q", len(ready.Nodes), ready.Logs, want)
	}
	for _, verb := range []string{"kill", "start"} {
		if output, err := lacre("dev", verb, devnet.Gateway).CombinedOutput(); err != nil {
			t.Fatalf("lacre dev %s: %v\n%s", verb, err, output)
		}
	}

	if err := dev.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	dev.Wait()
	for _, node := range ready.Nodes {
		testwait.Until(t, node.ID+" has released its port", func() error {
			listener, err := net.Listen("tcp", node.Address)
			if err != nil {
				return err
			}
			return listener.Close()
		})
	}

	// The control file was left behind.
	output, err := lacre("dev", "start").CombinedOutput()
	if err == nil || !strings.Contains(string(output), "not running as separate processes") {
		t.Errorf("lacre dev start: %v, want a report that the network is not running:\n%s", err, output)
	}
}
