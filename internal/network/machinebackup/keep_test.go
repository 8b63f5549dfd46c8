package machinebackup

import (
	"os"
	"path/filepath"
	"testing"
)

// A run can be killed after it commits a generation, and before it moves the previous one aside.
func TestAnInterruptionLosesNoKeptGeneration(t *testing.T) {
	m := newMachine(t)
	m.save()
	m.must(os.CopyFS(filepath.Join(m.Out, "000002"), os.DirFS(filepath.Join(m.Out, "000001"))))
	second, err := newestGeneration(m.Out)
	m.must(err)
	second.KeepsPrevious = true
	content, err := second.encode()
	m.must(err)
	m.must(os.WriteFile(second.path(manifestName), content, 0o600))

	m.save()
	m.save()
	report, err := Check(t.Context(), filepath.Join(m.Out, "kept-000001"))
	if err != nil || len(report.Problems) > 0 {
		t.Errorf("the kept generation has %+v, %v", report, err)
	}
}

func TestALedgerThatCannotBeComparedIsKept(t *testing.T) {
	m := newMachine(t)
	m.save()
	first, err := newestGeneration(m.Out)
	m.must(err)
	first.Entries[filepath.Join(insideArea, "nodes", "removed", "data")] = entry{Kind: kindData, Node: "removed"}
	content, err := first.encode()
	m.must(err)
	m.must(os.WriteFile(first.path(manifestName), content, 0o600))

	m.save()
	if !exists(filepath.Join(m.Out, "kept-000001", "000001", manifestName)) {
		t.Errorf("the only copy of the ledger was removed:\n%s", m.listing(m.Out))
	}
}
