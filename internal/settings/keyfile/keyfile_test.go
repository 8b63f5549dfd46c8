package keyfile

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/platform/userfile/userfiletest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func write(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// saved returns a file as it is and, if it is text, as editors save it.
func saved(content []byte) []userfiletest.Variant {
	variants := []userfiletest.Variant{{Name: "unchanged", Bytes: content}}
	if fromDER(content) != nil {
		return variants
	}
	for name, lineEnd := range map[string]string{"CR": "\r", "double spacing": "\n\n", "indented": "\n\t"} {
		changed := bytes.ReplaceAll(content, []byte("\n"), []byte(lineEnd))
		variants = append(variants, userfiletest.Variant{Name: name, Bytes: changed})
	}
	return append(variants, userfiletest.Texts(content)...)
}

// A form is one way to store a key.
type form struct {
	name    string
	content []byte
	public  crypto.PublicKey
}

func (f form) has(key crypto.PublicKey) bool {
	return f.public.(interface{ Equal(crypto.PublicKey) bool }).Equal(key)
}

func testKeys(t testing.TB) (ed25519.PrivateKey, *ecdsa.PrivateKey) {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{7}, ed25519.SeedSize)), testrand.ECDSA(t, elliptic.P256())
}

func privateForms(t testing.TB) []form {
	edKey, ecKey := testKeys(t)
	sec1 := must(x509.MarshalECPrivateKey(ecKey))
	curve := encode(curveLabel, []byte("\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07"))
	forms := []form{
		{"SEC 1 in DER", sec1, ecKey.Public()},
		{"SEC 1", encode(ecLabel, sec1), ecKey.Public()},
		{"SEC 1 after its curve", slices.Concat(curve, encode(ecLabel, sec1)), ecKey.Public()},
	}
	for _, key := range []crypto.Signer{edKey, ecKey} {
		der := must(x509.MarshalPKCS8PrivateKey(key))
		forms = append(forms,
			form{"PKCS#8 in DER", der, key.Public()},
			form{"PKCS#8", encode(privateLabel, der), key.Public()},
			form{"OpenSSH", pem.EncodeToMemory(must(ssh.MarshalPrivateKey(key, "a comment"))), key.Public()})
	}
	return forms
}

func publicForms(t testing.TB) []form {
	edKey, ecKey := testKeys(t)
	point := must(ecKey.PublicKey.Bytes())
	compressed := slices.Concat([]byte(compressedP256), []byte{2 + point[64]&1}, point[1:33])
	forms := []form{
		{"compressed in DER", compressed, ecKey.Public()},
		{"compressed", encode(publicLabel, compressed), ecKey.Public()},
	}
	for _, key := range []crypto.PublicKey{edKey.Public(), ecKey.Public()} {
		der := must(x509.MarshalPKIXPublicKey(key))
		forms = append(forms,
			form{"DER", der, key},
			form{"PEM", encode(publicLabel, der), key},
			form{"OpenSSH", ssh.MarshalAuthorizedKey(must(ssh.NewPublicKey(key))), key})
	}
	return forms
}

func TestPrivateKeysOpenHoweverTheyWereSaved(t *testing.T) {
	for _, form := range privateForms(t) {
		for _, variant := range saved(form.content) {
			file := New("file", variant.Bytes)
			if key, err := file.PrivateKey(); err != nil || !form.has(key.(crypto.Signer).Public()) {
				t.Errorf("%s, %s: another key, or %v", form.name, variant.Name, err)
			}
			if _, err := file.PublicKey(); !errors.Is(err, ErrPrivate) {
				t.Errorf("%s, %s, as a public key: %v", form.name, variant.Name, err)
			}
		}
	}
}

func TestPublicKeysOpenHoweverTheyWereSaved(t *testing.T) {
	for _, form := range publicForms(t) {
		for _, variant := range saved(form.content) {
			if key, err := New("file", variant.Bytes).PublicKey(); err != nil || !form.has(key) {
				t.Errorf("%s, %s: another key, or %v", form.name, variant.Name, err)
			}
		}
	}
}

func TestCertificatesOpenHoweverTheyWereSaved(t *testing.T) {
	key, _ := testKeys(t)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der := must(x509.CreateCertificate(nil, template, template, key.Public(), key))
	keyText := encode(privateLabel, must(x509.MarshalPKCS8PrivateKey(key)))
	keyPath := write(t, userfiletest.UTF16(string(keyText)))
	want := x509.NewCertPool()
	want.AddCert(must(x509.ParseCertificate(der)))
	for _, variant := range append(saved(encode("CERTIFICATE", der)), saved(der)...) {
		path := write(t, variant.Bytes)
		if _, err := ReadKeyPair(path, keyPath); err != nil {
			t.Errorf("%s: %v", variant.Name, err)
		}
		if pool, err := ReadPool(path); err != nil || !pool.Equal(want) {
			t.Errorf("%s: another pool, or %v", variant.Name, err)
		}
	}
	joined := New("file", slices.Concat([]byte("\ufeff"), encode("CERTIFICATE", der), []byte("\ufeff"), keyText))
	if _, err := KeyPair(joined, joined); err != nil {
		t.Errorf("two files with byte-order marks, concatenated: %v", err)
	}
}

func TestTokenOpensHoweverItWasSaved(t *testing.T) {
	for _, variant := range userfiletest.Texts([]byte("the.token\n")) {
		if token, err := ReadToken(write(t, variant.Bytes)); err != nil || token != "the.token" {
			t.Errorf("%s: %q, %v", variant.Name, token, err)
		}
	}
}

func TestSeveralKeysInOneFileAreRefused(t *testing.T) {
	for _, form := range privateForms(t) {
		if _, err := New("file", slices.Concat(form.content, form.content)).PrivateKey(); err == nil {
			t.Errorf("two private keys in %s were accepted", form.name)
		}
	}
	for _, form := range publicForms(t) {
		if _, err := New("file", slices.Concat(form.content, form.content)).PublicKey(); err == nil {
			t.Errorf("two public keys in %s were accepted", form.name)
		}
	}
}

func TestOpenSSHKeyWithAnotherPublicHalfIsRefused(t *testing.T) {
	key, _ := testKeys(t)
	key[0] ^= 1
	_, err := New("file", pem.EncodeToMemory(must(ssh.MarshalPrivateKey(key, "")))).PrivateKey()
	if err == nil || !strings.Contains(err.Error(), "does not match") {
		t.Errorf("got %v", err)
	}
}

func TestErrorsQuoteNoKey(t *testing.T) {
	const quotedBytes = 12
	for _, form := range privateForms(t) {
		text := base64.StdEncoding.EncodeToString(must(New("file", form.content).FirstBlock()).Bytes)
		damaged := [][]byte{bytes.ReplaceAll(form.content, []byte("\n"), []byte(" ")), []byte(text)}
		for i := range form.content {
			damaged = append(damaged, form.content[:i], slices.Concat(form.content[:i], form.content[i+1:]))
		}
		for _, content := range damaged {
			_, err := New("file", content).PrivateKey()
			if err == nil {
				continue
			}
			for part := range slices.Chunk([]byte(text), quotedBytes) {
				if len(part) == quotedBytes && strings.Contains(err.Error(), string(part)) {
					t.Fatalf("%s: %v", form.name, err)
				}
			}
		}
	}
}

func TestPassphraseForms(t *testing.T) {
	for content, want := range map[string][]string{
		"word \r\n\n":                 {"word ", "word"},
		"\ufeffword\r\n":              {"\ufeffword", "word"},
		"\xff\xfew\x00\r\x00\n\x00":   {"\xff\xfew\x00\r\x00\n\x00", "w"},
		"\xfe\xff\x00w\x00\n":         {"\xfe\xff\x00w\x00", "w", "\xfe\xff\x00w\x00\n"},
		"\xfe\xff\x4e\x0a":            {"\xfe\xff\x4e", "\u4e0a", "\xfe\xff\x4e\x0a"},
		"\xff\xfe\x00\xd8 not UTF-16": {"\xff\xfe\x00\xd8 not UTF-16"},
		"\x00binary\xff\n":            {"\x00binary\xff"},
		"\ufeff\n":                    {"\ufeff"},
		"\n":                          nil,
	} {
		if got := PassphraseForms(Passphrase([]byte(content))); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", content, got, want)
		}
	}
}

// A file opens the key that release 0.6.0 made from it, and the key that this build makes from it.
func FuzzPassphrase(f *testing.F) {
	for _, variant := range userfiletest.Texts([]byte("twelve green bottles\n")) {
		f.Add(variant.Bytes)
	}
	f.Add([]byte("\xfe\xff\x00w\x00\r\x00\n"))
	f.Fuzz(func(t *testing.T, content []byte) {
		passphrase := Passphrase(content)
		forms := PassphraseForms(passphrase)
		if old := strings.TrimRight(string(content), "\r\n"); old != "" && forms[0] != old {
			t.Errorf("%q does not begin with %q", forms, old)
		}
		if text := PassphraseText(passphrase); text != "" && !slices.Contains(forms, text) {
			t.Errorf("%q lacks %q", forms, text)
		}
	})
}

// No file is both a private and a public key, and a key that was read can be written.
func FuzzKey(f *testing.F) {
	for _, form := range append(privateForms(f), publicForms(f)...) {
		f.Add(form.content)
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		file := New("file", content)
		private, privateErr := file.PrivateKey()
		_, publicErr := file.PublicKey()
		if privateErr != nil {
			return
		}
		if !errors.Is(publicErr, ErrPrivate) {
			t.Errorf("as a public key: %v", publicErr)
		}
		if _, err := x509.MarshalPKCS8PrivateKey(private); err != nil {
			t.Error(err)
		}
	})
}
