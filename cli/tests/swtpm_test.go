package tests

import (
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lacre-metrology/lacre/internal/testing/swtpmtest"
)

// subtestKey is the key of a script's own testing.TB. A missing program must skip that subtest, not all scripts.
type subtestKey struct{}

func swtpm(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: swtpm NAME ROOT CHAIN")
	}
	chip, err := swtpmtest.Start(ts.Value(subtestKey{}).(testing.TB))
	ts.Check(err)
	ts.Setenv(args[0], chip.Socket)
	ts.Check(os.WriteFile(ts.MkAbs(args[1]), []byte(ts.ReadFile(chip.Root)), 0o600))
	ts.Check(os.WriteFile(ts.MkAbs(args[2]), []byte(ts.ReadFile(chip.Issuer)), 0o600))
}
