package statement

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"

	"filippo.io/age"
	ascii "filippo.io/age/armor" //nolint:misspell // the package is called so.

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// KeyKind is a signature algorithm that a meter may use.
type KeyKind string

// The kinds of meter keys (rule B3).
const (
	Ed25519 KeyKind = "ed25519"
	P256    KeyKind = "p256" // supported by secure elements and TPMs
)

// MinPassphrase is the shortest passphrase of a new key file, in bytes.
const MinPassphrase = 12

// GenerateKey generates a private key and writes it as PKCS#8 PEM with mode 0600. It never overwrites an
// existing file.
func GenerateKey(path string, kind KeyKind) (crypto.Signer, error) {
	key, text, err := generate(kind)
	if err != nil {
		return nil, err
	}
	return key, durable.CreateFile(path, text, 0o600)
}

// GenerateEncryptedKey is like GenerateKey but encrypts the PEM with a passphrase. The result is an
// armoured age file (scrypt), which `age -d` can also decrypt.
func GenerateEncryptedKey(path string, kind KeyKind, passphrase string) (crypto.Signer, error) {
	key, text, err := generate(kind)
	if err != nil {
		return nil, err
	}
	file, err := Encrypt(text, passphrase)
	if err != nil {
		return nil, err
	}
	return key, durable.CreateFile(path, file, 0o600)
}

// Encrypt encrypts a small secret with a passphrase and returns an armoured age file. If the passphrase begins with a
// byte-order mark, Encrypt uses its text in UTF-8, without the mark and final line ends.
func Encrypt(text []byte, passphrase string) ([]byte, error) {
	passphrase = keyfile.PassphraseText(passphrase)
	if len(passphrase) < MinPassphrase {
		return nil, fmt.Errorf("%w: it has %d bytes, want at least %d", ErrPassphrase, len(passphrase), MinPassphrase)
	}
	recipient, err := age.NewScryptRecipient(passphrase)
	if err != nil {
		return nil, err
	}
	var file bytes.Buffer
	armoured := ascii.NewWriter(&file)
	w, err := age.Encrypt(armoured, recipient)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(text); err != nil {
		return nil, err
	}
	if err := errors.Join(w.Close(), armoured.Close()); err != nil {
		return nil, err
	}
	return file.Bytes(), nil
}

func generate(kind KeyKind) (key crypto.Signer, text []byte, err error) {
	switch kind {
	case Ed25519:
		_, key, err = ed25519.GenerateKey(rand.Reader)
	case P256:
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	default:
		err = fmt.Errorf("key kind %q is neither %q nor %q", kind, Ed25519, P256)
	}
	if err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return key, pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: der}), err
}

const pemType = "PRIVATE KEY"

// Errors of key files.
var (
	ErrKeyFile    = errors.New("not a key file") // no usable key, or one that other users can read
	ErrPassphrase = errors.New("passphrase")     // missing, too short or incorrect
)

// ReadKey reads a private key that is not encrypted: Ed25519 or ECDSA P-256, in PEM, DER or OpenSSH's format, from a
// file or pipe that neither group nor others may read.
func ReadKey(path string) (crypto.Signer, error) {
	return OpenKey(path, nil)
}

// OpenKey is like ReadKey but also reads an encrypted file, for which it calls passphrase. It tries the passphrase's
// bytes, and then its text without a byte-order mark or surrounding white space.
func OpenKey(path string, passphrase func() (string, error)) (crypto.Signer, error) {
	parsed, err := OpenPKCS8(path, passphrase)
	if err != nil {
		return nil, err
	}
	switch key := parsed.(type) {
	case ed25519.PrivateKey:
		return key, nil
	case *ecdsa.PrivateKey:
		if key.Curve == elliptic.P256() {
			return key, nil
		}
	}
	return nil, wrongKind(path, parsed)
}

// OpenPKCS8 is like OpenKey but returns a private key of any kind. The caller must check its type.
func OpenPKCS8(path string, passphrase func() (string, error)) (any, error) {
	file, err := readSmall(path, ErrKeyFile)
	if err != nil {
		return nil, err
	}
	for { // an age file may contain a key that is itself encrypted
		key, err := file.PrivateKey()
		if err == nil {
			return key, nil
		}
		encrypted, ok := errors.AsType[*keyfile.EncryptedError](err)
		if !ok {
			return nil, fmt.Errorf("%w: %w", ErrKeyFile, err)
		}
		if passphrase == nil {
			return nil, fmt.Errorf("%w: %w", ErrPassphrase, err)
		}
		secret, err := passphrase()
		if err != nil {
			return nil, err
		}
		plain, err := decrypt(path, encrypted.Block, secret)
		if err != nil {
			return nil, err
		}
		file = keyfile.New(path, plain)
	}
}

// ReadPublicKey reads the public half of a key that a secure element, a TPM or an HSM
// holds: Ed25519 or ECDSA P-256, in PEM, DER or OpenSSH's format.
func ReadPublicKey(path string) (crypto.PublicKey, error) {
	file, err := readSmall(path, ErrKeyFile)
	if err != nil {
		return nil, err
	}
	parsed, err := file.PublicKey()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKeyFile, err)
	}
	switch key := parsed.(type) {
	case ed25519.PublicKey:
		return key, nil
	case *ecdsa.PublicKey:
		if key.Curve == elliptic.P256() {
			return key, nil
		}
	}
	return nil, wrongKind(path, parsed)
}

func wrongKind(path string, key any) error {
	return fmt.Errorf("%w: %s contains %s, want Ed25519 or ECDSA P-256", ErrKeyFile, path, keyfile.Describe(key))
}

// ReadSecret reads a small file that neither group nor others may read.
func ReadSecret(path string) ([]byte, error) {
	file, err := readSmall(path, ErrPassphrase)
	if err != nil {
		return nil, err
	}
	secret, err := file.Secret()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrPassphrase, err)
	}
	return secret, nil
}

// readSmall reads the file of a key or a passphrase. The error wraps kindErr if the file is too large or a directory.
func readSmall(path string, kindErr error) (*keyfile.File, error) {
	file, err := keyfile.Read(path, keyfile.MaxKeyBytes)
	if _, unreadable := errors.AsType[*fs.PathError](err); err != nil && !unreadable {
		return nil, fmt.Errorf("%w: %w", kindErr, err)
	}
	return file, err
}

// VerifierKey converts a signer's public key to the key that verifies its statements.
func VerifierKey(public crypto.PublicKey) (signature.Key, error) {
	if _, ok := public.(*ecdsa.PublicKey); ok {
		return signature.KeyOf(signature.P256, public)
	}
	return signature.KeyOf(signature.Ed25519, public)
}
