package command

import (
	"os"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// serveDays serves a ledger with closed days from 2026-01-01, and changes to a new directory with the trust bundles
// "trust" and "retired". It returns the flags that select the replica.
func serveDays(t *testing.T) (flags string) {
	t.Chdir(t.TempDir())
	l := ledgertest.New(t, statetest.Options{})
	l.Do(func(n *statetest.Network) {
		for range 6 {
			n.NowUnix += 86_400
			n.Apply(n.Begin())
		}
		write(t, "trust", (&receipttest.Network{Network: n}).Trust().Bytes())
		write(t, "retired", n.RetiredTrust().Bytes())
	})
	replica := l.Serve(t, "replica")
	return " --server " + replica.Address + " --spki " + replica.SPKI
}

func TestDailyWriteStoresNoUnconfirmedDay(t *testing.T) {
	expect(t, base.ExitUndecidable, "cannot confirm", "daily write files --trust retired"+serveDays(t))
	if _, err := os.Stat("files/index.json"); err == nil {
		t.Error("days were written")
	}
}

func TestB6_DailyCheckDoesNotPassUnderRetiredKeys(t *testing.T) {
	replica := serveDays(t)
	expect(t, base.ExitOK, "", "daily write files --trust trust"+replica)
	out := expect(t, base.ExitUndecidable, "", "daily check files --trust retired"+replica)
	if !strings.HasSuffix(out, "the ledger is not confirmed\n") {
		t.Errorf("the last line is not qualified:\n%s", out)
	}
	write(t, "files/months/2026-01.json", []byte("{}"))
	expect(t, base.ExitRefuted, "", "daily check files --trust retired"+replica)
}

func TestDailyCheckPassesOnlyWhatItCompared(t *testing.T) {
	flags := " --trust trust" + serveDays(t)
	expect(t, base.ExitOK, "", "daily write honest"+flags)
	expect(t, base.ExitOK, "", "daily check honest"+flags)
	expect(t, base.ExitUndecidable, "", "daily check honest --from 2027-01-01"+flags)

	for name, c := range map[string]struct {
		file, old, forged string // the file is created if it does not exist
		exit              int
		says              string
	}{
		"open day in the index": {"index.json", `}],`, `},{"first":"2026-01-07","last":"2026-01-07"}],`,
			base.ExitUndecidable, "not compared: 2026-01-07"},
		"unlisted day": {"days/2026-02-01", "", "{}", base.ExitUndecidable, "not compared: 2026-02-01"},
		"unlisted assessments": {"assessments/2025-12-01.json", "", "{}",
			base.ExitUndecidable, "not compared: 2025-12-01"},
		"unlisted inspections": {"inspections/2026-02-01.json", "", "{}",
			base.ExitUndecidable, "not compared: 2026-02-01"},
		"unlisted total": {"months/2026-01.json", `"days":[`, `"days":[{"day":"2026-01-20"},`,
			base.ExitUndecidable, "not compared: 2026-01-20"},
		"false total": {"months/2026-01.json", `"measured":0`, `"measured":9`,
			base.ExitRefuted, "different: months/2026-01.json"},
		"damaged month":   {"months/2026-01.json", `{`, ``, base.ExitRefuted, "different: months/2026-01.json"},
		"another network": {"index.json", `"network":"`, `"network":"0`, base.ExitRefuted, "different: index.json"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := strings.ReplaceAll(name, " ", "-")
			if err := os.CopyFS(dir, os.DirFS("honest")); err != nil {
				t.Fatal(err)
			}
			honest, _ := os.ReadFile(dir + "/" + c.file)
			write(t, dir+"/"+c.file, []byte(strings.Replace(string(honest), c.old, c.forged, 1)))
			if out := expect(t, c.exit, "", "daily check "+dir+flags); strings.Count(out, c.says) != 1 {
				t.Errorf("want %q once in\n%s", c.says, out)
			}
		})
	}
}

func TestMonitorsNeverShareAState(t *testing.T) {
	monitor := "monitor --once --stale 87600h --trust trust" + serveDays(t)
	expect(t, base.ExitOK, "", monitor)

	other, err := os.OpenFile("lacre-monitor.state.lock", os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if err := portable.TryLock(other); err != nil {
		t.Fatalf("the first monitor kept its lock: %v", err)
	}
	expect(t, base.ExitFailed, "another monitor is using", monitor)
	expect(t, base.ExitOK, "", monitor+" --state separate.state")
}
