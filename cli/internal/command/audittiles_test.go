package command

import (
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// What --tiles cannot read is said before anything is audited, and refutes nothing.
func TestAuditOfNoTiles(t *testing.T) {
	file := write(t, t.TempDir()+"/file", []byte("x"))
	for _, c := range []struct {
		tiles, says string
		code        int
	}{
		{t.TempDir(), "checkpoint", base.ExitFailed},
		{file, "give a directory, or a URL", base.ExitUsage},
		{file + "-missing", "no such file", base.ExitFailed},
	} {
		code, says := run(t, "audit", "--tiles", c.tiles, "--trust", receipts+"trust.bundle")
		if code != c.code || !strings.Contains(says, c.says) {
			t.Errorf("%s: exit code %d, want %d with %q\n%s", c.tiles, code, c.code, c.says, says)
		}
	}
}

// A closed network gives records to who holds an observer's key. Its certificate is of an authority that no machine
// knows, and its records are judged, not its name.
func TestAuditOfTilesAsAnObserver(t *testing.T) {
	n := receipttest.Found(t, receipttest.Algorithm{Module: []byte("a module"),
		Schema: approval.Schema{Values: []approval.Field{{Name: "speed", Unit: "km/h"}}}})
	var hashes, entries []byte
	for _, leaf := range n.Store.Leaves {
		h := tlog.LeafHash(leaf)
		hashes = append(hashes, h[:]...)
		entries = append(binary.BigEndian.AppendUint16(entries, uint16(len(leaf))), leaf...)
	}
	width := len(n.Store.Leaves) // below 256
	files := map[string][]byte{"/checkpoint": n.Newest().Text(), fmt.Sprintf("/tile/0/000.p/%d", width): hashes}
	press := statetest.Key("press")
	observer, err := identity.NewNode(press)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, ok := files[r.URL.Path]
		if r.URL.Path == fmt.Sprintf("/tile/entries/000.p/%d", width) {
			if key, shown := identity.PeerSPKI(*r.TLS); !shown || key != observer.SPKI() {
				http.Error(w, "for observers alone", http.StatusForbidden)
				return
			}
			body, ok = entries, true
		}
		if !ok {
			http.NotFound(w, r)
			return
		}
		_, _ = w.Write(body) // the client says what it lacks
	}))
	server.TLS = &tls.Config{MinVersion: tls.VersionTLS12, ClientAuth: tls.RequestClientCert}
	server.StartTLS()
	defer server.Close()

	dir := t.TempDir()
	trust := write(t, filepath.Join(dir, "trust"), n.Trust().Bytes())
	file := filepath.Join(dir, "press.pem")
	if err := identity.WriteKey(file, press); err != nil {
		t.Fatal(err)
	}
	if code, says := run(t, "audit", "--tiles", server.URL, "--trust", trust, "--as", file); code != base.ExitOK {
		t.Errorf("the observer: exit code %d\n%s", code, says)
	}
	// The observer's copy needs no key any more.
	mirror, state := filepath.Join(dir, "mirror"), filepath.Join(dir, "state")
	if code, says := run(t, "audit", "--tiles", server.URL, "--trust", trust, "--as", file, "--state",
		state); code != base.ExitOK {
		t.Fatalf("exit code %d\n%s", code, says)
	}
	if code, says := run(t, "audit", "--tiles", server.URL, "--trust", trust, "--as", file, "--save-tiles", mirror,
		"--resume", "--state", state); code != base.ExitUsage {
		t.Errorf("a copy that begins in the middle: exit code %d\n%s", code, says)
	}
	if code, says := run(t, "audit", "--tiles", server.URL, "--trust", trust, "--as", file, "--save-tiles",
		mirror); code != base.ExitOK {
		t.Errorf("with a copy: exit code %d\n%s", code, says)
	}
	if code, says := run(t, "audit", "--tiles", mirror, "--trust", trust); code != base.ExitOK {
		t.Errorf("the copy: exit code %d\n%s", code, says)
	}
	asOf := "as of " + notation.Second(n.Newest().MedianTimeUnixNano())
	for _, flags := range [][]string{nil, {"--resume", "--state", state}} {
		args := append([]string{"audit", "--tiles", mirror, "--trust", trust}, flags...)
		if _, says := run(t, args...); !strings.Contains(says, asOf) {
			t.Errorf("an old copy, with %q: want %q\n%s", flags, asOf, says)
		}
	}
	if code, says := run(t, "audit", "--tiles", server.URL, "--trust", trust); code != base.ExitFailed ||
		!strings.Contains(says, "for observers alone") {
		t.Errorf("everybody: exit code %d\n%s", code, says)
	}
}
