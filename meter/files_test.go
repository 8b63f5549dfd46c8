package meter_test

import (
	"crypto"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// keep writes a meter's directory as "lacre meter keygen" and "lacre meter register" do.
func keep(t *testing.T, network digest.Digest, kind crypto.Signer) string {
	t.Helper()
	dir := t.TempDir()
	der, err := x509.MarshalPKCS8PrivateKey(kind)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, meter.KeyFile), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}),
			0o600)
	}
	if err == nil {
		_, err = identity.Generate(filepath.Join(dir, meter.TLSKeyFile))
	}
	if err == nil {
		err = (&meter.Registration{MeterID: "my-meter", NetworkID: network, Channels: 2,
			SampleRateMillihertz: 1_000_000}).Write(dir)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func newP256(t *testing.T) crypto.Signer {
	t.Helper()
	return testrand.ECDSA(t, elliptic.P256())
}

// The program in the documentation gets a receipt, from the files that the commands make.
func TestTheExampleMeasures(t *testing.T) {
	at, bundle, network := meter.ServeLedger(t)
	another := strings.Repeat("ab", 32) // a gateway may have a second key
	directory, gateway = keep(t, network, newP256(t)), meter.Gateway{Address: at.Address, Keys: append(at.Keys, another)}
	trusted = filepath.Join(t.TempDir(), "trust")
	if err := os.WriteFile(trusted, bundle.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := measure(); err != nil {
		t.Fatal(err)
	}
	receipts, err := filepath.Glob(filepath.Join(directory, meter.OutboxDir, "receipts", "*"))
	if err != nil || len(receipts) != 1 {
		t.Errorf("%d receipts are kept, want 1 (%v)", len(receipts), err)
	}
}

// What is missing or wrong in a meter's files is named, with what makes it right.
func TestLoadNamesWhatIsWrong(t *testing.T) {
	at, bundle, network := meter.ServeLedger(t)
	trusted := filepath.Join(t.TempDir(), "trust")
	if err := os.WriteFile(trusted, bundle.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		harm func(dir string) error
		keys []string
		want string
	}{
		"not registered": {func(dir string) error { return os.Remove(filepath.Join(dir, meter.RegistrationFile)) }, at.Keys,
			"lacre meter register"},
		"an open key": {func(dir string) error { return os.Chmod(filepath.Join(dir, meter.KeyFile), 0o644) }, at.Keys,
			"chmod 600"},
		"no gateway's key": {func(string) error { return nil }, nil, "no TLS key of a gateway"},
		"half a key":       {func(string) error { return nil }, []string{at.Keys[0][:32]}, "64 hexadecimal digits"},
	} {
		dir := keep(t, network, newP256(t))
		if err := c.harm(dir); err != nil {
			t.Fatal(err)
		}
		_, err := meter.Load(dir, trusted, meter.Gateway{Address: at.Address, Keys: c.keys})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	dir := keep(t, network, newP256(t))
	if err := os.Remove(filepath.Join(dir, meter.KeyFile)); err != nil {
		t.Fatal(err)
	}
	c, err := meter.Load(dir, trusted, at)
	if err != nil || c.Signer != nil {
		t.Errorf("a key in a secure element: signer %v, %v", c.Signer, err)
	}
	inTPM := []byte("-----BEGIN LACRE TPM KEY-----\n-----END LACRE TPM KEY-----\n")
	if err := os.WriteFile(filepath.Join(dir, meter.KeyFile), inTPM, 0o600); err != nil {
		t.Fatal(err)
	}
	if c, err := meter.Load(dir, trusted, at); err != nil || c.Signer != nil {
		t.Errorf("a key in a TPM: signer %v, %v", c.Signer, err)
	}
	if _, err := meter.Load(dir, trusted, meter.Gateway{Address: "127.0.0.1", Keys: at.Keys}); err == nil ||
		!strings.Contains(err.Error(), "want HOST:PORT") {
		t.Errorf("an address without a port gave %v", err)
	}
	if _, err := meter.Load(dir, filepath.Join(t.TempDir(), "trust"), at); !errors.Is(err, fs.ErrNotExist) ||
		!strings.Contains(err.Error(), "copy it from another node") {
		t.Errorf("a lost trust bundle gave %v, want its remedy", err)
	}
	if _, err := meter.Load(t.TempDir(), trusted, at); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an empty directory gave %v", err)
	}
}
