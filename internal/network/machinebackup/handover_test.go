//go:build unix

package machinebackup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/services/ledger/backup"
)

func TestRestoreGivesAReplicaOnlyWhatItOwned(t *testing.T) {
	const data, unowned = "srv/ledger", "did not own"
	caller := owner{UID: os.Geteuid(), GID: os.Getegid()}
	replica := owner{UID: caller.UID + 1}
	other := owner{UID: caller.UID + 2}
	for _, c := range []struct {
		name            string
		home, saved     owner // of the replica's directory and of its data, in the backup
		dataDir         string
		cold, savedCold string
		refusal         string
	}{
		{"the saved path", replica, replica, data, "", "", ""},
		{"another path", replica, replica, "private", "", "", unowned},
		{"a new path", replica, replica, "private/new", "", "", unowned},
		{"a path that it owns now", caller, caller, "private/new", "", "", ""},
		{"a saved path of another user", replica, other, data, "", "", unowned},
		{"another service's files", caller, caller, "srv", "", "", "overlaps"},
		{"the saved cold storage", replica, replica, data, "cold", "cold", ""},
		{"other cold storage", replica, replica, data, "private", "cold", unowned},
		{"cold storage in an older backup", replica, replica, data, "private", "", unowned},
	} {
		m := newMachine(t)
		m.write("private/file", "secret")
		m.configure("nodes/replica", "ledger")
		m.set("nodes/replica", "data_dir", m.path(c.dataDir))
		if c.cold != "" {
			m.set("nodes/replica", "store", m.path(c.cold))
		}
		ledger := entry{Kind: kindData, Owner: c.saved}
		if c.savedCold != "" {
			ledger.Cold = nameOf(m.Dir, m.path(c.savedCold))
		}
		name := nameOf(m.Dir, m.path(data))
		from := &generation{dir: filepath.Join(m.Out, "000001")}
		from.Entries = map[string]entry{name: ledger, "files/nodes/replica": {Kind: kindDirectory, Owner: c.home}}
		m.must(os.MkdirAll(filepath.Join(from.path(name), "cold"), 0o700))
		m.must(os.WriteFile(filepath.Join(from.path(name), backup.ManifestName), nil, 0o600))
		r := &restorer{from: from, dir: m.Dir, report: new(Report), owners: owners{}}
		services := r.readServices()

		_, err := r.checkHandover(services[len(services)-1], name)
		if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: got %v, want the refusal %q", c.name, err, c.refusal)
		}
	}
}
