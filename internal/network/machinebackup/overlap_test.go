//go:build unix

package machinebackup

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/system/safepath/safepathtest"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
)

const feederFile = "lacre/feeder/public/checkpoint"

// configure adds a service with the example configuration. Its paths are below etc and srv.
func (m *machine) configure(home, program string) {
	text, err := serviceconfig.Example(program)
	m.must(err)
	paths := strings.NewReplacer("/etc/lacre", m.path("etc"), "/var/lib/lacre/daily", m.path("lacre/daily"),
		"/var/lib/lacre/trust", m.path("lacre/trust"), "/var/lib/lacre", m.path("srv"), digest.Zero.String(), pieceName)
	m.write("lacre/"+home+"/config.yaml", paths.Replace(string(text)))
}

// set changes the first setting with a key, at any depth, in a service's configuration.
func (m *machine) set(home, key, value string) {
	name := "lacre/" + home + "/config.yaml"
	text, err := os.ReadFile(m.path(name))
	m.must(err)
	at := regexp.MustCompile(`(?m)^ *` + key + `: (.*)$`).FindSubmatchIndex(text)
	if at == nil {
		m.t.Fatalf("%s has no setting %s", name, key)
	}
	m.write(name, string(text[:at[2]])+value+string(text[at[3]:]))
}

// newSharedMachine adds a site, a feeder's files, a root key and a meter to a machine.
func newSharedMachine(t *testing.T) *machine {
	m := newMachine(t)
	m.configure("nodes/site", "public")
	m.set("nodes/site", "witnesses", m.path("lacre/feeder/public"))
	m.write(feederFile, "checkpoint")
	m.write("lacre/daily/index.json", "index")
	m.write("lacre/keys/root.pem", "secret")
	m.write("lacre/meters/north/key.pem", "meter")
	return m
}

func (m *machine) wantOverlap(what string) {
	m.t.Helper()
	report, err := Save(m.t.Context(), m.Job)
	m.must(err)
	if !strings.Contains(fmt.Sprint(report.Problems), "overlaps") {
		m.t.Errorf("%s: got the problems %q, want an overlap", what, report.Problems)
	}
}

func TestOverlappingPathsAreAnError(t *testing.T) {
	for _, c := range []struct{ home, key, path string }{
		{"nodes/site", "state", "lacre/feeder/public"},
		{"nodes/site", "state", feederFile},
		{"nodes/site", "state", "link/public"},
		{"nodes/site", "state", "link/public/new/file"},
		{"nodes/site", "state", "lacre/nodes"},
		{"nodes/site", "state", "lacre/nodes/site"},
		{"nodes/site", "state", gatewayConfig},
		{"nodes/site", "state", "lacre/genesis"},
		{"nodes/site", "state", "lacre/meters/north/key.pem"},
		{"nodes/site", "state", "srv/ingest/evidence"},
		{"nodes/site", "state", "srv/ingest/ledger.state"},
		{"nodes/site", "state", signingKey},
		{"nodes/site", "state", "also"},
		{"nodes/site", "daily", "srv"},
		{"nodes/site", "daily", "lacre"},
		{"nodes/site", "daily", "lacre/keys"},
		{"nodes/compute", "modules", "srv/ingest/evidence/modules"},
		{"nodes/compute", "signing_key", signingKey},
		{"nodes/compute", "signing_key", "lacre/keys/root.pem"},
		{"nodes/ingest", "state", signingKey},
		{"nodes/ingest", "store", "lacre/feeder/public"},
	} {
		m := newSharedMachine(t)
		m.must(os.Symlink(m.path("lacre/feeder"), m.path("link")))
		m.write("also", "drop-in")
		m.Also = []string{m.path("also")}
		m.save()

		m.set(c.home, c.key, m.path(c.path))
		m.wantOverlap(fmt.Sprint(c))
		saved := m.listing(m.Out)
		for _, name := range []string{"feeder/public/checkpoint", "north/key.pem", m.piece, m.module, signingKey} {
			if !strings.Contains(saved, name) {
				t.Errorf("%v: the backup has lost %s", c, name)
			}
		}
		if strings.Contains(saved, digest.Plain([]byte("secret")).String()) {
			t.Errorf("%v: the backup has the root key", c)
		}
	}
}

func TestAnOverlapHidesNothingFromTheFirstBackup(t *testing.T) {
	m := newSharedMachine(t)
	m.set("nodes/site", "state", m.path("lacre/feeder/public"))
	m.wantOverlap("the feeder's folder")
	if !strings.Contains(m.listing(m.Out), "feeder/public/checkpoint") {
		t.Error("the feeder's files were not saved")
	}
}

func TestAServiceExcludesOnlyItsOwnFiles(t *testing.T) {
	for _, name := range []string{"lacre/notes/minutes", "also/minutes"} {
		m := newSharedMachine(t)
		m.write(name, "of the operator")
		m.write("also/drop-in", "drop-in")
		m.Also = []string{m.path("also")}
		m.set("nodes/site", "state", m.path(name))
		safepathtest.SetOwner(t, m.path("lacre/nodes/site"), os.Geteuid()+1)

		m.wantOverlap(name)
		if !strings.Contains(m.listing(m.Out), "minutes") {
			t.Errorf("%s was not saved", name)
		}
	}
}

func TestAnOverlapBehindAnOperatorsLinkIsAnError(t *testing.T) {
	m := newSharedMachine(t)
	m.write("disk/stamps/file", "stamp")
	m.must(os.Symlink(m.path("disk"), m.path("lacre/feeder/disk")))
	m.set("nodes/site", "state", m.path("disk/stamps"))
	m.wantOverlap("a folder on the feeder's disk")
}

func TestSeparateAndPublishedPathsAreSaved(t *testing.T) {
	m := newSharedMachine(t)
	m.configure("feeder", "feeder")
	m.configure("nodes/second", "public")
	m.write("outside/daily/index.json", "index")
	for _, home := range []string{"nodes/site", "nodes/second"} {
		m.set(home, "daily", m.path("outside/daily"))
	}
	m.save()
	if m.replace(); !exists(m.path("outside/daily/index.json")) {
		t.Error("the outside path was not restored")
	}
}

func TestGatewaysShareAStoreOnlyByPrefixOrAfterOneHasEnded(t *testing.T) {
	m := newMachine(t)
	text, err := os.ReadFile(m.path(gatewayConfig))
	m.must(err)
	separate := strings.NewReplacer("node_id: gateway-a", "node_id: gateway-z", "etc/ingest", "etc/second",
		"ledger.state", "second.state")
	m.write("lacre/nodes/second/config.yaml", separate.Replace(string(text)))
	m.must(os.CopyFS(m.path("etc/second"), os.DirFS(m.path("etc/ingest"))))
	m.wantOverlap("one store")

	m.Facts = Facts{Ended: []string{"gateway-z"}, Keys: map[string]map[string][]byte{}}
	m.save()

	m.Facts.Ended = nil
	m.write("srv/ingest/evidence/second-identity", "claim")
	m.set("nodes/second", "store", "file://"+m.path("srv/ingest/evidence")+"?prefix=second-")
	m.save()
}
