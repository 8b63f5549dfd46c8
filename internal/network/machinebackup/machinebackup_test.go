package machinebackup

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/evidence"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/bucket/buckettest"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// A machine has a gateway and an endorser, whose keys and stores are outside the organisation's directory.
// The script machinebackup.txtar covers ledgers and time stamps.
type machine struct {
	Job
	t      *testing.T
	root   string
	piece  string // paths below root
	module string
}

const (
	signingKey    = "etc/ingest/signing.pem"
	gatewayConfig = "lacre/nodes/ingest/config.yaml"
)

var (
	recipient = bytes.Repeat([]byte{7}, evidence.KeySize)
	sealed    = fmt.Appendf(nil, "lacre evidence 1%s%[1]s a number plate", recipient)
	pieceName = digest.Of(digest.Evidence, sealed).String()
)

func newMachine(t *testing.T) *machine {
	m := &machine{t: t, root: t.TempDir(), piece: "srv/ingest/evidence/" + pieceName}
	m.Job = Job{Dir: m.path("lacre"), Out: t.TempDir(), NetworkID: digest.Zero.String()}
	m.module = "srv/compute/modules/" + digest.Plain([]byte("module")).String() + ".wasm"
	paths := strings.NewReplacer("/etc/lacre", m.path("etc"), "/var/lib/lacre", m.path("srv"),
		digest.Zero.String(), pieceName)
	for _, program := range []string{"ingest", "compute"} {
		text, err := serviceconfig.Example(program)
		m.must(err)
		m.write("lacre/nodes/"+program+"/config.yaml", paths.Replace(string(text)))
		m.write("etc/"+program+"/tls-p256.crt", "certificate")
		for _, key := range []string{"tls", "tls-p256", "signing"} {
			m.must(identity.WriteKey(m.path("etc/"+program+"/"+key+".pem"), testrand.Ed25519(t)))
		}
	}
	trust, err := os.ReadFile("../../../audit/receiptpage/testdata/trust")
	m.must(err)
	m.write("lacre/trust", string(trust))
	m.write("lacre/genesis", "genesis")
	m.write("lacre/unknown file", "notes")
	m.write(signingKey+".evidence-store", "")
	m.write("srv/ingest/evidence/identity", "claim")
	m.write(m.piece, string(sealed))
	m.write(m.module, "module")
	return m
}

func (m *machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) path(name string) string { return filepath.Join(m.root, name) }

func (m *machine) write(name, content string) {
	m.must(os.MkdirAll(filepath.Dir(m.path(name)), 0o700))
	m.must(os.WriteFile(m.path(name), []byte(content), 0o600))
}

func (m *machine) save() {
	m.t.Helper()
	report, err := Save(m.t.Context(), m.Job)
	m.must(err)
	if len(report.Problems) > 0 {
		m.t.Fatal(report.Problems)
	}
}

// replace destroys the machine and restores it.
func (m *machine) replace() *Report {
	m.must(os.RemoveAll(m.root))
	report, err := Restore(m.t.Context(), m.Out, m.Dir, func() Facts { return m.Facts })
	m.must(err)
	return report
}

// listing returns the name, mode and digest of everything in a directory.
func (m *machine) listing(dir string) string {
	var b strings.Builder
	m.must(filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && path != dir {
			sum, _ := hashFile(path)
			fmt.Fprintln(&b, path, info.Mode(), sum)
		}
		return err
	}))
	return b.String()
}

func TestDamageInTheSourceNeverReachesTheBackup(t *testing.T) {
	names := newMachine(t)
	for _, name := range []string{names.piece, names.module, signingKey, gatewayConfig, "lacre/trust",
		"lacre/genesis", "srv/ingest/evidence", "srv/compute/modules", "lacre/nodes/ingest", "lacre/nodes", "etc"} {
		for _, content := range []string{"removed", "", "garbage"} {
			m := newMachine(t)
			want := m.listing(m.root)
			m.save()
			info, err := os.Stat(m.path(name))
			m.must(err)
			m.must(os.RemoveAll(m.path(name)))
			if content != "removed" && info.IsDir() {
				m.must(os.Mkdir(m.path(name), 0o700))
			} else if content != "removed" {
				m.write(name, content)
			}
			for range 2 {
				report, err := Save(t.Context(), m.Job)
				if err == nil && !strings.Contains(fmt.Sprint(report.Notes), "kept the earlier copy") {
					t.Errorf("%s, %q: not reported in %+v", name, content, report)
				}
			}
			m.replace()
			if got := m.listing(m.root); got != want {
				t.Fatalf("%s, %q: restored\n%swant\n%s", name, content, got, want)
			}
		}
	}
}

func TestUnchangedFilesAreNotCopiedAndAnInterruptionChangesNothing(t *testing.T) {
	m := newMachine(t)
	m.save()
	first, err := os.Stat(filepath.Join(m.Out, "000001", outsideArea, m.path(m.piece)))
	m.must(err)
	before := m.listing(m.Out)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Save(ctx, m.Job); err == nil || m.listing(m.Out) != before {
		t.Fatalf("an interrupted backup succeeded or changed the directory: %v", err)
	}
	m.must(os.MkdirAll(filepath.Join(m.Out, unfinishedName, insideArea, "trust"), 0o700)) // as after a kill
	m.save()
	second, err := os.Stat(filepath.Join(m.Out, "000002", outsideArea, m.path(m.piece)))
	if err != nil || !os.SameFile(first, second) {
		t.Errorf("the piece was copied again: %v", err)
	}
}

func TestErasedEvidenceNeitherReturnsNorStays(t *testing.T) {
	m := newMachine(t)
	m.Facts.Erasures = map[string][][]byte{pieceName: {[]byte("the key of another authority")}}
	m.save()
	if m.replace(); !exists(m.path(m.piece)) {
		t.Fatal("the order of another authority erased the piece")
	}
	m.Facts.Erasures[pieceName] = [][]byte{recipient}
	if m.replace(); exists(m.path(m.piece)) {
		t.Error("the piece was restored")
	}
	for range 2 {
		if m.save(); strings.Contains(m.listing(m.Out), pieceName) {
			t.Error("the piece is in the backup")
		}
		m.write(m.piece, string(sealed)) // a stopped gateway erases nothing
	}
}

func TestOfflineAndRetiredKeysAreLeftOut(t *testing.T) {
	m := newMachine(t)
	m.save()
	for _, name := range []string{"lacre/keys/a.pem", "lacre/ca/a.pem", signingKey,
		"etc/compute/signing.pem.before-recovery"} {
		m.write(name, "secret")
	}
	m.must(os.Symlink("keys", m.path("lacre/link")))
	m.must(os.Symlink(".", m.path("lacre/loop")))
	m.Also = []string{m.path("etc")}
	m.Facts = Facts{Ended: []string{"gateway-a"}, Keys: map[string]map[string][]byte{}}
	for range 2 {
		m.save()
		saved := m.listing(m.Out)
		if strings.Contains(saved, digest.Plain([]byte("secret")).String()) || !strings.Contains(saved, pieceName) {
			t.Errorf("want the evidence and no secret, got\n%s", saved)
		}
		m.Facts = Facts{} // the ledger does not answer
	}
}

func TestWhatMacOSAddsIsIgnored(t *testing.T) {
	m := newMachine(t)
	m.write(filepath.Join(filepath.Dir(m.module), "._"+filepath.Base(m.module)), "attributes")
	m.must(os.WriteFile(filepath.Join(m.Out, ".DS_Store"), nil, 0o600))
	m.save()
}

func TestALapsedNodeIsRestoredButNotStarted(t *testing.T) {
	m := newMachine(t)
	m.Facts.Lapsed = []string{"gateway-a"}
	m.save()
	if report := m.replace(); !exists(m.path(signingKey)) || len(report.Units) != 1 {
		t.Errorf("want the gateway's key and only the endorser's unit, got %+v", report)
	}
}

func TestRestoreReportsChangedKeys(t *testing.T) {
	for setting, advice := range map[string]string{"tls_key": "renew the key", "signing_key": "replace the node"} {
		m := newMachine(t)
		m.save()
		m.Facts.Keys = map[string]map[string][]byte{"gateway-a": {setting: make([]byte, ed25519.PublicKeySize)}}
		if report := m.replace(); len(report.Problems) != 1 || !strings.Contains(report.Problems[0], advice) {
			t.Errorf("%s: got %q, want the advice to %s", setting, report.Problems, advice)
		}
		if setting == "signing_key" && exists(m.path(signingKey)) {
			t.Error("a retired key was restored")
		}
	}
}

func TestRestoreReportsAKeyThatWasNeverSaved(t *testing.T) {
	m := newMachine(t)
	m.must(os.Remove(m.path(signingKey)))
	_, err := Save(t.Context(), m.Job)
	m.must(err)
	if report := m.replace(); len(report.Problems) != 1 || len(report.Units) != 1 {
		t.Errorf("want one problem and only the endorser's unit, got %q and %q", report.Problems, report.Units)
	}
}

func TestALedgerIsNeverSavedAsPlainFiles(t *testing.T) {
	m := newMachine(t)
	m.write("lacre/nodes/replica/data/store/store.db", "index")
	report, err := Save(t.Context(), m.Job)
	m.must(err)
	if len(report.Problems) != 1 || strings.Contains(m.listing(m.Out), "store.db") {
		t.Errorf("want one problem and no copy, got %q", report.Problems)
	}
}

// newMachineWithBucket is like newMachine, but the gateway keeps its piece of evidence in the bucket "evidence".
func newMachineWithBucket(t *testing.T) (*machine, *buckettest.Server) {
	server := buckettest.New(t)
	server.Make("evidence", buckettest.Never, 0)
	server.Keep("evidence", pieceName, sealed)
	location := server.Location("evidence")
	m := newMachine(t)
	text, err := os.ReadFile(m.path(gatewayConfig))
	m.must(err)
	m.write(gatewayConfig, strings.Replace(string(text), m.path("srv/ingest/evidence"), location, 1))
	return m, server
}

func (m *machine) eraseFromBucket(server *buckettest.Server) {
	store, err := bucket.Open(server.Location("evidence"))
	m.must(err)
	defer store.Close()
	m.must(store.Erase(m.t.Context(), pieceName))
}

func TestEvidenceInABucket(t *testing.T) {
	m, server := newMachineWithBucket(t)
	m.save()
	m.eraseFromBucket(server)
	m.save()
	report := m.replace()
	if got := server.Versions("evidence", pieceName); len(got) != 1 || !bytes.Equal(got[0], sealed) {
		t.Errorf("the bucket has %q: %v", got, report.Problems)
	}
}

func FuzzManifest(f *testing.F) {
	for _, name := range []string{"files/trust", "outside/srv/a", "files/../../a", "/a", ""} {
		f.Add(fmt.Appendf(nil, `{"version":1,"entries":{%q:{"kind":"file"}}}`, name))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := decodeManifest(fmt.Appendf(nil, "%s\n%s\n", text, digest.Plain(text)))
		for name := range m.Entries {
			if err == nil && !filepath.IsLocal(name) {
				t.Errorf("accepted %q, which is outside the backup", name)
			}
		}
	})
}
