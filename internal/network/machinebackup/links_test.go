//go:build unix

package machinebackup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/system/safepath/safepathtest"
)

// serviceLink replaces a file or a directory with a link that a service's user owns.
func (m *machine) serviceLink(name, target string) {
	m.must(os.RemoveAll(m.path(name)))
	m.must(os.Symlink(target, m.path(name)))
	safepathtest.SetOwner(m.t, m.path(name), os.Geteuid()+1)
}

func TestRestoreFollowsOnlyAnOperatorsLink(t *testing.T) {
	for _, name := range []string{"srv/ingest/evidence", "srv/ingest", "lacre/nodes/ingest"} {
		m := newMachine(t)
		m.save()
		disk := t.TempDir()
		m.must(os.Mkdir(filepath.Join(disk, "target"), 0o750))
		before := m.listing(disk)
		m.serviceLink(name, filepath.Join(disk, "target"))
		ask := func() Facts { return m.Facts }
		_, err := Restore(t.Context(), m.Out, m.Dir, ask)
		if !strings.Contains(fmt.Sprint(err), "chown -h") || m.listing(disk) != before {
			t.Errorf("%s: got %v and\n%s", name, err, m.listing(disk))
		}
		safepathtest.SetOwner(t, m.path(name), 0)
		report, err := Restore(t.Context(), m.Out, m.Dir, ask)
		m.must(err)
		if len(report.Problems) > 0 || m.listing(disk) == before {
			t.Errorf("%s: the operator's link was not followed: %q", name, report.Problems)
		}
		m.save()
	}
}

func TestOwnersAreNotSetThroughAServicesLink(t *testing.T) {
	m := newMachine(t)
	m.serviceLink("data", m.path("etc"))
	if err := make(owners).applyToTree(m.path("data"), owner{UID: 65532}); err == nil {
		t.Error("the link was followed")
	}
}

func TestAServicesLinkHidesNothing(t *testing.T) {
	for _, name := range []string{"etc/ingest/last-backup", signingKey + recoverySuffix} {
		m := newMachine(t)
		m.serviceLink(name, m.path("srv/compute/modules"))
		m.save()
		if !strings.Contains(m.listing(m.Out), m.module) {
			t.Errorf("a link at %s excluded its target", name)
		}
	}
}

func TestBackupReportsAServicesLink(t *testing.T) {
	for name, target := range map[string]string{
		"lacre/nodes/ingest/link": "private",
		"srv/compute/modules":     "private",
		signingKey:                "private/file",
		gatewayConfig:             "private/file",
	} {
		m := newMachine(t)
		m.write("private/file", "secret")
		m.serviceLink(name, m.path(target))
		report, err := Save(t.Context(), m.Job)
		m.must(err)
		copied := strings.Contains(m.listing(m.Out), digest.Plain([]byte("secret")).String())
		if copied || !strings.Contains(fmt.Sprint(report.Problems), "chown -h") {
			t.Errorf("%s: copied %t, problems %q", name, copied, report.Problems)
		}
	}
}
