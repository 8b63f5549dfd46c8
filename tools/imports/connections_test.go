package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyTheViewOpensAConnection(t *testing.T) {
	t.Chdir(t.TempDir())
	const (
		calls    = "package p\nvar c = renamed.NewLedgerServiceClient(nil)\n"
		keeps    = "package p\nvar open = ledgerv1.NewLedgerServiceClient\n"
		mentions = "package p\n// ledgerv1.NewLedgerServiceClient is not called.\n"
	)
	for _, c := range []struct {
		dir, file, source string
		faults            int
	}{
		{"cli/internal/base", "a.go", calls, 1},
		{"client", "a.go", keeps, 1},
		{"internal/viewer", "a.go", calls, 1},
		{"audit", "a.go", mentions, 0},
		{"audit", "a_test.go", calls, 0},
		{"internal/view", "a.go", calls, 0},
	} {
		if err := os.MkdirAll(c.dir, 0o750); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(c.dir, c.file), []byte(c.source), 0o600); err != nil {
			t.Fatal(err)
		}
		faults, err := checkConnections([]listed{{ImportPath: prefix + c.dir, IgnoredGoFiles: []string{c.file}}})
		if err != nil || len(faults) != c.faults {
			t.Errorf("%s/%s: got %q and %v, want %d faults", c.dir, c.file, faults, err, c.faults)
		}
	}
}
