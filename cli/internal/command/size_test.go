package command

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// Every command that reads a file refuses one of 2 GiB by its size, before it reads it.
// The file is sparse: it takes no room.
func TestLargeFilesAreRefusedByTheirSize(t *testing.T) {
	dir, digest := signingNetwork(t)
	at := func(name string) string { return filepath.Join(dir, name) }
	large := write(t, at("large"), nil)
	if err := os.Truncate(large, 2<<30); err != nil {
		t.Fatal(err)
	}
	key := []string{"--key", at("a")}
	_, shown := run(t, "key", "show", at("a"))
	_, shown, _ = strings.Cut(shown, "public key")
	public := strings.Fields(shown)[0]
	tried := map[string]bool{}
	draft := at("draft")
	for _, args := range [][]string{
		{"approval", "show", large},
		{"module", "show", large},
		{"approval", "export", large},
		{"statement", "show", large},
		{"statement", "show", draft, "--previous", large},
		{"statement", "sign", draft, "--key", at("a"), "--configurations", large},
		{"statement", "pending", large},
		{"statement", "merge", large},
		{"statement", "redraft", large},
		append([]string{"statement", "sign", large}, key...),
		{"statement", "sign", draft, "--key", large, "--digest", digest},
		{"statement", "sign", draft, "--key", at("a"), "--genesis", large},
		{"statement", "submit", large},
		{"statement", "submit", large, "--dry-run"},
		{"approval", "verify", large},
		{"completeness", "verify", large},
		{"completeness", "verify", draft, "--trust", large},
		{"config", "validate", "auto", large},
		{"config", "validate", "ledger", large},
		{"key", "show", large},
		{"meter", "challenge", large},
		{"meter", "enrol", "m", "--dir", dir, "--network-id", digest, "--challenge", large},
		{"meter", "enrol", "m", "--dir", dir, "--network-id", digest, "--chain", large},
		{"meter", "conformance", large},
		{"module", "inspect", large},
		{"module", "lower", large, "--out", at("out")},
		{"module", "run", large, "--schema", draft, "--recording", draft, "--rate", "1"},
		{"module", "test", large},
		{"network", "change", "show", large},
		{"network", "draft", large, "--name", "roads.example", "--notified-body", "x=" + public, "--out", at("out")},
		{"network", "show", large},
		{"network", "sign", large, "--key", at("a"), "--out", at("out")},
		{"network", "assemble", large, draft, "--out", at("network")},
		{"network", "verify", large},
		{"notice", large},
		{"ocmf", "verify", large},
		{"ocmf", "key", large},
		{"bundle", "show", large},
		{"bundle", "verify", large},
		{"receipt", "show", large},
		{"receipt", "verify", large},
		{"receipt", "verify", draft, "--trust", large},
		{"recovery", "lock", large, "--out", at("out")},
		{"recovery", "apply", large, draft},
		{"network", "learn", large, "--network", dir},
		{"node", "register", large, "--draft", at("out")},
		{"node", "renew-tls", large, "x", "--tls-key", at("a"), "--draft", at("out")},
		{"module", "install", large},
		{"receipt", "code", large},
		{"receipt", "renew", large},
		{"receipt", "verify", draft, "--authorities", large},
		{"receipt", "verify", draft, "--authorities", draft, "--retirements", large},
		{"receipt", "report", large, "--out", at("out")},
		{"table", "consider", large, "150"},
		{"table", "draft", large, "--from", "2030-01-01", "--out", at("out")},
		{"trust", "replace", dir, large, "--pin", digest},
		{"trust", "show", "--trust", large},
		{"witness", "verify", large},
	} {
		t.Run(strings.ReplaceAll(strings.Join(args, " "), dir, ""), func(t *testing.T) {
			c, _, err := newRoot(&base.App{}).Find(args)
			if err != nil {
				t.Fatal(err)
			}
			tried[c.CommandPath()] = true
			code, says := run(t, args...)
			if code == base.ExitOK || !strings.Contains(says, "2 GiB") && !strings.Contains(says, "2147483648 bytes") {
				t.Errorf("exit code %d: %.500s", code, says)
			}
		})
	}
	for _, path := range takingFiles(newRoot(&base.App{})) {
		if !tried[path] {
			t.Errorf("%s takes a file; let it refuse a large one, and add it to this test", path)
		}
	}
}

// A kept state has no largest size: of a file that is none only the beginning is read.
func TestWhatIsNoKeptStateIsNotReadWhole(t *testing.T) {
	path := write(t, filepath.Join(t.TempDir(), "large"), nil)
	if err := os.Truncate(path, 2<<30); err != nil {
		t.Fatal(err)
	}
	if b, err := base.ReadKept(path); err != nil || len(b) > 64 {
		t.Errorf("%d bytes read, %v", len(b), err)
	}
	if _, err := base.ReadState(path); !errors.Is(err, audit.ErrState) {
		t.Errorf("%v, want that it is no kept state", err)
	}
}

// takingFiles are the commands with a file among their arguments.
func takingFiles(c *cobra.Command) (paths []string) {
	elsewhere := []string{
		"lacre evidence key", "lacre key new", "lacre module export", // write it
		"lacre bench table", "lacre evidence put", "lacre meter send", "lacre ocmf import", // need a network before they read it
		"lacre ocmf stations", // like import, and it reads a log of any size as a stream
	}
	if strings.Contains(c.Use, "FILE") && !slices.Contains(elsewhere, c.CommandPath()) {
		paths = append(paths, c.CommandPath())
	}
	for _, child := range c.Commands() {
		paths = append(paths, takingFiles(child)...)
	}
	return paths
}
