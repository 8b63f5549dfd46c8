package statement

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

const passphrase = "correct horse battery"

// A key file is encrypted at rest: nothing of the key is in it, it opens under
// its passphrase alone, and no bit of it can be changed.
func TestEncryptedKeyOpensUnderItsPassphraseAlone(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	path := filepath.Join(t.TempDir(), "key")
	key, err := GenerateEncryptedKey(path, P256, passphrase)
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(path)
	if err != nil || bytes.Contains(file, []byte("PRIVATE KEY")) {
		t.Fatalf("the file holds a plain key: %v", err)
	}
	if _, err := GenerateEncryptedKey(path, P256, passphrase); !errors.Is(err, os.ErrExist) {
		t.Errorf("overwritten: %v", err)
	}
	says := func(s string) func() (string, error) { return func() (string, error) { return s, nil } }
	again, err := OpenKey(path, says(passphrase))
	if err != nil {
		t.Fatal(err)
	}
	message := []byte("message")
	sig, err := signature.Sign(again, signature.P256, message)
	if err != nil {
		t.Fatal(err)
	}
	public, err := VerifierKey(key.Public())
	if err != nil || !signature.Verify(signature.P256, public, message, sig) {
		t.Errorf("it is another key: %v", err)
	}
	for name, open := range map[string]func() (string, error){"another": says("correct horse batterx"),
		"none": says("")} {
		if _, err := OpenKey(path, open); !errors.Is(err, ErrPassphrase) {
			t.Errorf("%s passphrase: %v", name, err)
		}
	}
	if _, err := ReadKey(path); !errors.Is(err, ErrPassphrase) {
		t.Errorf("where no passphrase is asked: %v", err)
	}
	flipped := bytes.Clone(file)
	flipped[len(flipped)-60] ^= 1
	if err := os.WriteFile(path, flipped, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenKey(path, says(passphrase)); err == nil {
		t.Error("a changed file opened")
	}
	if _, err := GenerateEncryptedKey(path+"2", P256, "short"); !errors.Is(err, ErrPassphrase) {
		t.Errorf("a short passphrase: %v", err)
	}
}

// A refusal names the file at fault and, where one exists, the command that helps.
func TestWrongKeyFilesAreNamedWithTheRemedy(t *testing.T) {
	dir := t.TempDir()
	path, binary, secret := filepath.Join(dir, "key.pem"), filepath.Join(dir, "key.der"), filepath.Join(dir, "secret")
	if _, err := GenerateKey(path, Ed25519); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	for file, content := range map[string][]byte{binary: block.Bytes, secret: []byte(passphrase)} {
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := ReadKey(binary); err != nil {
		t.Errorf("a key in DER: %v", err)
	}
	if _, err := ReadKey(secret); !errors.Is(err, ErrKeyFile) || !strings.Contains(err.Error(), secret+" has no PEM") {
		t.Errorf("a passphrase in place of a key: %v", err)
	}
	if err := os.Chmod(secret, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadSecret(secret); !errors.Is(err, ErrPassphrase) || !strings.Contains(err.Error(), "chmod 600") {
		t.Errorf("a passphrase that others can read: %v", err)
	}
}

// Nothing that a signer's program says is taken for more than it is.
func TestExternalSignerMisbehaves(t *testing.T) {
	for command, says := range map[string]string{
		"exit 1":                  "did not answer with one line",
		"echo hello":              `it answered "hello"`,
		"echo key !":              "illegal base64",
		"echo key AAAA":           "its public key",
		"echo error no card":      "no card",
		"head -c 9000 /dev/zero":  "did not answer with one line",
		"lacre-no-such-program-x": "did not answer with one line",
	} {
		_, err := StartExternal(t.Context(), "read request; "+command, io.Discard)
		if err == nil || !errors.Is(err, ErrExternal) || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v, want %q", command, err, says)
		}
	}
}

// A secure element gives its public key alone.
func TestReadPublicKey(t *testing.T) {
	dir := t.TempDir()
	for _, kind := range []KeyKind{Ed25519, P256} {
		private := filepath.Join(dir, string(kind))
		key, err := GenerateKey(private, kind)
		if err != nil {
			t.Fatal(err)
		}
		der, err := x509.MarshalPKIXPublicKey(key.Public())
		if err != nil {
			t.Fatal(err)
		}
		public := private + ".pub"
		text := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})
		if err := os.WriteFile(public, bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n")), 0o644); err != nil {
			t.Fatal(err)
		}
		read, err := ReadPublicKey(public)
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(read, key.Public()) {
			t.Errorf("%s: read another key than was written", kind)
		}
		if _, err := ReadPublicKey(private); !errors.Is(err, ErrKeyFile) {
			t.Errorf("%s: a private key gave %v, want ErrKeyFile", kind, err)
		}
	}
}
