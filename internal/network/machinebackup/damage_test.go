package machinebackup

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// damage changes the saved copy of a file, and returns the copy's path.
func (m *machine) damage(name string) string {
	m.t.Helper()
	saved, err := openExisting(m.Out)
	m.must(err)
	path := saved.path(name)
	content, err := os.ReadFile(path)
	m.must(err)
	content[len(content)/2] ^= 1
	m.must(os.WriteFile(path, content, 0o600))
	return path
}

func wantDamaged(t *testing.T, report *Report, path string) {
	t.Helper()
	namesFile := func(problem string) bool { return strings.Contains(problem, path+" is damaged") }
	if !slices.ContainsFunc(report.Problems, namesFile) {
		t.Errorf("the problems are %q, want that %s is damaged", report.Problems, path)
	}
}

func TestADamagedCopyIsReportedAndNotRestored(t *testing.T) {
	names := newMachine(t)
	for _, name := range []string{names.piece, names.module, signingKey, gatewayConfig, "lacre/trust"} {
		m := newMachine(t)
		m.save()
		damaged := m.damage(nameOf(m.Dir, m.path(name)))

		checked, err := Check(t.Context(), m.Out)
		m.must(err)
		wantDamaged(t, checked, damaged)

		wantDamaged(t, m.replace(), damaged)
		if exists(m.path(name)) {
			t.Errorf("%s was restored from a damaged copy", name)
		}
		if !exists(m.path("lacre/unknown file")) {
			t.Errorf("the damage to %s kept an intact file from being restored", name)
		}
	}
}

func TestADamagedCopyIsNotPutIntoABucket(t *testing.T) {
	m, server := newMachineWithBucket(t)
	m.save()
	saved, err := openExisting(m.Out)
	m.must(err)
	objects := saved.below(bucketArea)
	if len(objects) != 1 {
		t.Fatalf("the backup has the objects %q, want one", objects)
	}
	damaged := m.damage(objects[0])
	m.eraseFromBucket(server)

	wantDamaged(t, m.replace(), damaged)
	if got := server.Versions("evidence", pieceName); len(got) != 0 {
		t.Errorf("the bucket has %q", got)
	}
}

func TestADamagedCopyOfALedgerIsNotRestored(t *testing.T) {
	const data, file = "files/data", "files/data/segment"
	m := newMachine(t)
	from := &generation{dir: m.path("backup")}
	from.NetworkID = m.NetworkID
	from.Entries = map[string]entry{file: {Kind: kindLedger, SHA256: digest.Plain([]byte("saved")).String()}}
	m.write("backup/"+file, "changed")

	r := &restorer{from: from, dir: m.Dir}
	err := r.copyLedger(replica.Config{DataDir: m.path("restored")}, data)
	if err == nil || !strings.Contains(err.Error(), from.path(file)+" is damaged") || exists(m.path("restored")) {
		t.Errorf("got %v, want that %s is damaged, and no ledger", err, file)
	}
}

func TestADamagedManifestIsRefused(t *testing.T) {
	m := newMachine(t)
	m.save()
	path := filepath.Join(m.Out, "000001", manifestName)
	content, err := os.ReadFile(path)
	m.must(err)
	changed := strings.Replace(string(content), `"mode":384`, `"mode":388`, 1) // 0o600 becomes 0o604
	m.must(os.WriteFile(path, []byte(changed), 0o600))

	_, err = Restore(t.Context(), m.Out, m.Dir, func() Facts { return m.Facts })
	if err == nil || !strings.Contains(err.Error(), "does not match its digest") {
		t.Errorf("got %v, want a refusal of the manifest", err)
	}
}

func TestRestoreReportsAndKeepsExistingFilesThatDiffer(t *testing.T) {
	m := newMachine(t)
	m.save()
	for _, name := range []string{m.piece, m.module, "lacre/unknown file"} {
		m.write(name, "changed")
	}
	before := m.listing(m.root)

	report, err := Restore(t.Context(), m.Out, m.Dir, func() Facts { return m.Facts })
	m.must(err)
	wantDamaged(t, report, m.path(m.piece))
	wantDamaged(t, report, m.path(m.module))
	if want := "kept 1 existing file with other content than in the backup"; !slices.Contains(report.Notes, want) {
		t.Errorf("the notes are %q, want %q", report.Notes, want)
	}
	if after := m.listing(m.root); after != before {
		t.Errorf("the restore left\n%swant\n%s", after, before)
	}
}

func TestRestoreRefusesAnotherSeriesOfTimeStamps(t *testing.T) {
	const stamps = "lacre/feeder/public/timestamps/"
	for changed, wantRefusal := range map[string]bool{"000000-1.tsr": true, "index": false} {
		m := newMachine(t)
		from := &generation{dir: filepath.Join(m.Out, "000001")}
		from.Entries = map[string]entry{}
		for _, file := range []string{"000000-1.tsr", "index"} {
			m.write(stamps+file, "saved")
			sum, err := hashFile(m.path(stamps + file))
			m.must(err)
			from.Entries[nameOf(m.Dir, m.path(stamps+file))] = entry{Kind: kindStamp, SHA256: sum}
		}
		m.write(stamps+changed, "changed")

		r := &restorer{from: from, dir: m.Dir}
		err := r.checkTarget()
		if (err != nil) != wantRefusal {
			t.Errorf("%s has changed: got %v, want a refusal: %t", changed, err, wantRefusal)
		}
	}
}
