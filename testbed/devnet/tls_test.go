package devnet

import (
	"bytes"
	"errors"
	"log/slog"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

// A third-party TLS library connects to every kind of node by trusting one file of the node's organisation, whether
// or not the library supports Ed25519. With Ed25519 it sees the registered key, which Lacre's own clients pin.
func TestAnyTLSLibraryConnects(t *testing.T) {
	testshort.StartsProcesses(t)
	testneed.Packages(t, "openssl")
	n, _, err := LoadOrCreate(t.TempDir(), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	stop, err := n.Start(t.Context(), slog.New(slog.DiscardHandler)) // our own clients ask every node whether it is ready
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := stop(); err != nil {
			t.Error(err)
		}
	}()
	for _, role := range Roles() {
		node := n.ByRole(role)[0]
		trust := filepath.Join(n.Dir, "ca", node.Organisation+".crt")
		for name, c := range map[string]struct{ signatures, shown string }{
			"ECDSA and RSA": {"ECDSA+SHA256:ECDSA+SHA384:RSA-PSS+SHA256:RSA+SHA256", "Signature type: ECDSA"},
			"Ed25519 too":   {"ECDSA+SHA256:RSA-PSS+SHA256:ed25519", "Signature type: ed25519"},
			"RSA alone":     {"RSA-PSS+SHA256:RSA+SHA256", ""}, // which TLS 1.3 does not allow a client
		} {
			client := exec.CommandContext(t.Context(), "openssl", "s_client", "-brief",
				"-connect", node.Address, "-tls1_3",
				"-alpn", "h2", "-sigalgs", c.signatures, "-CAfile", trust, "-verify_return_error", "-verify_ip", "127.0.0.1")
			said, err := client.CombinedOutput() // without an input it ends after the handshake
			var refused *exec.ExitError
			switch {
			case c.shown == "" && !errors.As(err, &refused):
				t.Errorf("%s, %s: %v, want a refusal:\n%s", role, name, err, said)
			case c.shown != "" && (err != nil || !bytes.Contains(said, []byte("Verification: OK")) ||
				!bytes.Contains(said, []byte(c.shown))):
				t.Errorf("%s, %s: %v, want %q:\n%s", role, name, err, c.shown, said)
			}
		}
	}
}
