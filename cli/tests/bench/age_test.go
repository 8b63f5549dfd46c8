package bench

import (
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/agebench"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// On a ledger with 20 times the blocks, meters and days, only the commands with a reason in
// cli/internal/agebench/steps.go receive more bytes.
func TestCommandsDoNotGrowWithTheLedger(t *testing.T) {
	testtier.Long(t)
	testshort.StartsProcesses(t)
	o := small(t)
	o.Register = 20
	// The ledgers must differ enough to reveal a command that reads every block, or every meter.
	compare(t, o, "audit --cross-check budgeted", "meter list --csv")
}

// A command whose answer covers every meter may grow with the meters, but not with the blocks.
func TestCommandsAboutAllMetersDoNotGrowWithTheBlocks(t *testing.T) {
	testtier.Long(t)
	testshort.StartsProcesses(t)
	o := small(t)
	o.SameMeters = true
	compare(t, o, "audit --cross-check budgeted")
}

func small(t *testing.T) agebench.Options {
	lacre, err := exec.LookPath("lacre")
	if err != nil {
		t.Fatal(err)
	}
	o := agebench.Defaults()
	// A standing lists up to 256 later statements about other meters, for older verifiers. With 640 meters, more than
	// that follow the old ledger's middle day.
	o.Blocks, o.Meters, o.Times, o.Register = 16, 32, 20, 0
	o.Programs, o.Dir, o.Limit = filepath.Dir(lacre), t.TempDir(), 0
	return o
}

// compare runs the benchmark, and wants no fault and growth of the given commands.
func compare(t *testing.T, o agebench.Options, growing ...string) {
	report, err := agebench.Run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Log(report.Text())
	for _, fault := range report.Faults() {
		t.Error(fault)
	}
	for _, command := range growing {
		if !slices.ContainsFunc(report.Rows, func(r agebench.Row) bool { return r.Command == command && r.Grows }) {
			t.Errorf("%s does not grow, so the test cannot detect growth", command)
		}
	}
}
