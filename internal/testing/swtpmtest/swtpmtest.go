// Package swtpmtest runs software TPMs for tests. It needs Debian's swtpm and swtpm-tools.
package swtpmtest

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// A Chip is a software TPM with an endorsement certificate. Each has a separate maker.
type Chip struct {
	Socket                  string
	Root, Issuer, IssuerKey string // the maker's PEM files

	process *exec.Cmd
}

// Start manufactures a TPM in a private directory, and runs it until the test ends. It skips the test if swtpm is not
// installed.
func Start(t testing.TB) (*Chip, error) {
	t.Helper()
	testshort.StartsProcesses(t)
	testneed.Packages(t, "swtpm", "swtpm-tools")
	dir, err := os.MkdirTemp("", "swtpm") // t.TempDir can be too long for a socket
	if err != nil {
		return nil, err
	}
	c := &Chip{Socket: dir + "/socket", Root: dir + "/swtpm-localca-rootca-cert.pem", Issuer: dir + "/issuer.pem",
		IssuerKey: dir + "/key.pem"}
	t.Cleanup(func() {
		c.stop()
		_ = os.RemoveAll(dir)
	})
	tool, err := exec.LookPath("swtpm_localca")
	config := fmt.Appendf(nil, "create_certs_tool = %s\ncreate_certs_tool_config = %[2]s/config\n"+
		"create_certs_tool_options = %[2]s/options\nstatedir = %[2]s\nsigningkey = %[2]s/key.pem\n"+
		"issuercert = %[2]s/issuer.pem\ncertserial = %[2]s/serial\n", tool, dir)
	err = errors.Join(err, os.WriteFile(dir+"/config", config, 0o600), os.WriteFile(dir+"/options", nil, 0o600))
	if err != nil {
		return nil, fmt.Errorf("set up swtpm: %w", err)
	}
	//nolint:gosec // the arguments are in the directory of the test.
	if out, err := exec.CommandContext(t.Context(), "swtpm_setup", "--tpm2", "--tpm-state", dir, "--create-ek-cert",
		"--pcr-banks", "sha256", "--config", dir+"/config").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("swtpm_setup: %w: %s", err, out)
	}
	if err := c.Restart(t); err != nil {
		return nil, err
	}
	return c, nil
}

// Restart simulates a power failure.
func (c *Chip) Restart(t testing.TB) error {
	c.stop()
	//nolint:gosec // the arguments are in the directory of the test.
	c.process = exec.CommandContext(t.Context(), "swtpm", "socket", "--tpm2", "--flags", "not-need-init,startup-clear",
		"--tpmstate", "dir="+filepath.Dir(c.Socket), "--server", "type=unixio,path="+c.Socket)
	if err := c.process.Start(); err != nil {
		return err
	}
	testwait.Until(t, "swtpm listens", func() error {
		socket, err := new(net.Dialer).DialContext(t.Context(), "unix", c.Socket)
		if err != nil {
			return err
		}
		return socket.Close()
	})
	return nil
}

func (c *Chip) stop() {
	if c.process != nil && c.process.Process != nil {
		_, _ = c.process.Process.Kill(), c.process.Wait() // it may have ended with the test's context
	}
}
