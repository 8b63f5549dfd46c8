package tests

import (
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lacre-metrology/lacre/internal/swtpmtest"
)

func swtpm(t *testing.T) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, neg bool, args []string) {
		if neg || len(args) != 3 {
			ts.Fatalf("usage: swtpm NAME ROOT CHAIN")
		}
		chip, err := swtpmtest.Start(t)
		ts.Check(err)
		ts.Setenv(args[0], chip.Socket)
		ts.Check(os.WriteFile(ts.MkAbs(args[1]), []byte(ts.ReadFile(chip.Root)), 0o600))
		ts.Check(os.WriteFile(ts.MkAbs(args[2]), []byte(ts.ReadFile(chip.Issuer)), 0o600))
	}
}
