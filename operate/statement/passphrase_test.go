package statement

import (
	"bytes"
	"crypto"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"

	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/platform/userfile/userfiletest"
)

const visible = "twelve green bottles"

// passphraseFiles have the visible passphrase, as Windows programs save it.
var passphraseFiles = map[string]string{
	"bom":     "\ufeff" + visible + "\r\n",
	"utf16le": string(userfiletest.UTF16(visible + "\r\n")),
	"utf16be": "\xfe\xff\x00" + strings.Join(strings.Split(visible+"\r\n", ""), "\x00"),
}

func fromFile(content string) func() (string, error) {
	return func() (string, error) { return keyfile.Passphrase([]byte(content)), nil }
}

func writeKeyFile(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Release 0.6.0 made these keys with "lacre key new --encrypt --passphrase-file".
func TestKeysOfRelease060OpenWithTheirPassphraseFiles(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	const binary = "\xff\xfe\x9c\x00\x00\x81\x0a\x13\xd8\x7f\xe2\x00\x41\xc3\x28\x0d\x0a"
	for name, c := range map[string]struct{ passphrase, public string }{
		"bom":     {passphraseFiles["bom"], "5bcda6fd2ba1b838"},
		"utf16le": {passphraseFiles["utf16le"], "954ebd48fedefa52"},
		"utf16be": {passphraseFiles["utf16be"], "ae6f1bdd50592a6d"},
		"binary":  {binary, "41a826753b1a8592"},
	} {
		key, err := OpenKey(filepath.Join("testdata", "keys-0.6.0", name+".age"), fromFile(c.passphrase))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		public, err := VerifierKey(key.Public())
		if err != nil || !strings.HasPrefix(hex.EncodeToString(public.Raw()), c.public) {
			t.Errorf("%s is the key %x, %v; want %s", name, public.Raw(), err, c.public)
		}
	}
}

func TestANewKeyOpensWithTheVisibleText(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	path := filepath.Join(t.TempDir(), "key")
	if _, err := GenerateEncryptedKey(path, Ed25519, passphraseFiles["utf16le"]); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenKey(path, fromFile(visible)); err != nil {
		t.Error(err)
	}
	if _, err := Encrypt(nil, string(userfiletest.UTF16("eleven only\r\n"))); !errors.Is(err, ErrPassphrase) {
		t.Errorf("a short passphrase in UTF-16: %v", err)
	}
}

func TestEncryptedKeysAndPassphrasesOpenHoweverTheyWereSaved(t *testing.T) {
	recipient, err := age.NewScryptRecipient(visible)
	if err != nil {
		t.Fatal(err)
	}
	recipient.SetWorkFactor(4)
	_, text, err := generate(Ed25519)
	if err != nil {
		t.Fatal(err)
	}
	var encrypted bytes.Buffer
	w, err := age.Encrypt(&encrypted, recipient)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(userfiletest.UTF16(string(text))); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	armoured := pem.EncodeToMemory(&pem.Block{Type: keyfile.AgeLabel, Bytes: encrypted.Bytes()})
	for _, variant := range userfiletest.Texts(armoured) {
		path := writeKeyFile(t, variant.Bytes)
		for name, content := range passphraseFiles {
			if _, err := OpenKey(path, fromFile(content)); err != nil {
				t.Errorf("%s, with %s: %v", variant.Name, name, err)
			}
		}
		_, err := OpenKey(path, fromFile("\ufeffeleven green bottles"))
		if !errors.Is(err, ErrPassphrase) || strings.Contains(err.Error(), "green") {
			t.Errorf("%s, with another passphrase: %v", variant.Name, err)
		}
	}
	binaryPath := writeKeyFile(t, encrypted.Bytes())
	for _, variant := range userfiletest.Texts([]byte(visible + "\n")) {
		if _, err := OpenKey(binaryPath, fromFile(string(variant.Bytes))); err != nil {
			t.Errorf("passphrase, %s: %v", variant.Name, err)
		}
	}
	for _, variant := range userfiletest.Texts([]byte(opensslAES256)) {
		if _, err := OpenKey(writeKeyFile(t, variant.Bytes), fromFile("\ufeffcorrect-horse\r\n")); err != nil {
			t.Errorf("PKCS#8, %s: %v", variant.Name, err)
		}
	}
}

func TestEncryptedOpenSSHKey(t *testing.T) {
	want := statetest.Key("ssh")
	block, err := ssh.MarshalPrivateKeyWithPassphrase(want, "", []byte(visible))
	if err != nil {
		t.Fatal(err)
	}
	path := writeKeyFile(t, pem.EncodeToMemory(block))
	key, err := OpenKey(path, fromFile(passphraseFiles["bom"]))
	if err != nil || !want.Public().(interface{ Equal(crypto.PublicKey) bool }).Equal(key.Public()) {
		t.Errorf("another key, or %v", err)
	}
	if _, err := ReadKey(path); !errors.Is(err, ErrPassphrase) || !strings.Contains(err.Error(), "ssh-keygen -p") {
		t.Errorf("without a passphrase: %v", err)
	}
}
