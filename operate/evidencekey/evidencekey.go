// Package evidencekey stores the private key with which an authority opens sealed evidence. The key is
// X25519 in PKCS#8 PEM (RFC 8410), in a file of mode 0600, optionally encrypted with a passphrase. It
// should be kept offline with the root key; no node needs it.
package evidencekey

import (
	"crypto/ecdh"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"

	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/durable"
)

const pemType = "PRIVATE KEY"

// Generate creates a key file. It never overwrites an existing file. If passphrase is not empty, the file
// is an armoured age file and the plaintext key never reaches the disk.
func Generate(path, passphrase string) (*ecdh.PrivateKey, error) {
	key, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: der})
	if passphrase != "" {
		if text, err = statement.Encrypt(text, passphrase); err != nil {
			return nil, err
		}
	}
	return key, durable.CreateFile(path, text, 0o600)
}

// Open reads a key that Generate wrote, calling passphrase if the file is encrypted. An unencrypted file
// must not be readable by group or others. The error is statement.ErrKeyFile, statement.ErrPassphrase or
// the error from passphrase.
func Open(path string, passphrase func() (string, error)) (*ecdh.PrivateKey, error) {
	parsed, err := statement.OpenPKCS8(path, passphrase)
	if err != nil {
		return nil, err
	}
	key, ok := parsed.(*ecdh.PrivateKey)
	if !ok || key.Curve() != ecdh.X25519() {
		return nil, fmt.Errorf("%w: %s contains %s, want X25519", statement.ErrKeyFile, path, keyfile.Describe(parsed))
	}
	return key, nil
}
