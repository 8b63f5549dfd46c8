package doctor_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/settings/lastbackup"
	"github.com/lacre-metrology/lacre/operate/doctor"
)

// advises fails unless every remedy for a node's check has the text, and there is such a remedy.
func advises(t *testing.T, report *doctor.Report, node, check, text string) {
	t.Helper()
	found := false
	for _, i := range report.Items {
		if i.Node != node || i.Check != check || i.Level == doctor.OK {
			continue
		}
		found = true
		if !strings.Contains(i.Remedy, text) {
			t.Errorf("the remedy of %+v lacks %q", i, text)
		}
	}
	if !found {
		t.Errorf("%s passes the check %q:\n%s", node, check, report.Text())
	}
}

// neverStarts fails if the report advises starting a node.
func neverStarts(t *testing.T, report *doctor.Report, node string) {
	t.Helper()
	if strings.Contains(report.Answer.String(), "start "+node) {
		t.Errorf("the answer starts %s:\n%s", node, report.Answer)
	}
	for _, i := range report.Items {
		starts := strings.HasPrefix(i.Remedy, "start ") || strings.Contains(i.Remedy, "systemctl start")
		if i.Node == node && starts {
			t.Errorf("%+v starts the node", i)
		}
	}
}

func TestAReplicaWithoutItsFilesIsNotToBeStarted(t *testing.T) {
	n := network(t)
	store := filepath.Join(n.NodeDir(replica), "data", "store")
	add := func(t *testing.T, name, text string) {
		t.Helper()
		path := filepath.Join(store, name)
		must(t, os.WriteFile(path, []byte(text), 0o600))
		t.Cleanup(func() { must(t, os.Remove(path)) })
	}
	for says, change := range map[string]func(*testing.T){
		"store.db is missing":       func(t *testing.T) { rename(t, filepath.Join(store, "store.db")) },
		"newest segment is missing": func(t *testing.T) { rename(t, filepath.Join(store, "segments")) },
		"segment 2 is missing":      func(t *testing.T) { add(t, "segments/0000000003.seg", "") },
		"segment 3 is missing": func(t *testing.T) { // only its raw vectors
			rename(t, filepath.Join(store, "segments", "0000000001.seg"))
			for _, name := range []string{"1.rec", "2.rec", "2.raw", "3.rec", "4.seg"} {
				add(t, "segments/000000000"+name, "")
			}
		},
		"recorded: a bad frame": func(t *testing.T) { add(t, "STOPPED", "a bad frame\n") },
	} {
		t.Run(says, func(t *testing.T) {
			change(t)
			report := examine(t, doctor.Options{Dir: n.Dir})
			sound(t, report, doctor.Unsound)
			named(t, report, replica, "data_dir", doctor.Fail, says)
			advises(t, report, replica, "data_dir", "lacre network restore")
			neverStarts(t, report, replica)
		})
	}
}

func TestTheLastBackupIsChecked(t *testing.T) {
	n := network(t)
	began := time.Date(2030, 1, 1, 2, 0, 0, 0, time.UTC)
	after := func(d time.Duration) *doctor.Report {
		return examine(t, doctor.Options{Dir: n.Dir, Now: func() time.Time { return began.Add(d) }})
	}
	for _, i := range after(0).Items {
		if i.Check == "backup" {
			t.Errorf("a network that was never backed up has %+v", i)
		}
	}

	must(t, lastbackup.Record(filepath.Join(n.NodeDir(endorser), "tls.pem"), began))
	named(t, after(36*time.Hour), endorser, "backup", doctor.OK, "2030-01-01T02:00:00Z")
	named(t, after(37*time.Hour), endorser, "backup", doctor.Warn, "for 37 hours")

	unfinished := lastbackup.Failure{At: began.Add(time.Hour), Unfinished: true}
	must(t, lastbackup.RecordFailure(n.NodeDir(endorser), unfinished))
	named(t, after(2*time.Hour), endorser, "backup", doctor.Warn, "2030-01-01T03:00:00Z has not finished")

	failure := lastbackup.Failure{At: began.Add(time.Hour), Cause: "the disk is full", Remedy: "free some space"}
	must(t, lastbackup.RecordFailure(n.NodeDir(endorser), failure))
	must(t, lastbackup.RecordFailure(n.NodeDir(endorser), unfinished)) // the next attempt hides nothing
	report := after(2 * time.Hour)
	named(t, report, endorser, "backup", doctor.Fail, "2030-01-01T03:00:00Z failed: the disk is full")
	advises(t, report, endorser, "backup", "free some space")

	must(t, lastbackup.ClearFailure(n.NodeDir(endorser)))
	named(t, after(2*time.Hour), endorser, "backup", doctor.OK, "")
}
