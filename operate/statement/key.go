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
	"os"

	"filippo.io/age"
	ascii "filippo.io/age/armor" //nolint:misspell // the package is called so.

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/userfile"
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

// Encrypt encrypts a small secret with a passphrase and returns an armoured age file.
func Encrypt(text []byte, passphrase string) ([]byte, error) {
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

const (
	pemType       = "PRIVATE KEY"
	publicPEMType = "PUBLIC KEY"
)

// Errors of key files.
var (
	ErrKeyFile    = errors.New("not a key file") // no private key in the format of GenerateKey
	ErrPassphrase = errors.New("passphrase")     // missing, too short or incorrect
)

// ReadKey reads a private key that is not encrypted: Ed25519 or ECDSA P-256 in
// PKCS#8 PEM, in a file that neither group nor others may read.
func ReadKey(path string) (crypto.Signer, error) {
	return OpenKey(path, func() (string, error) {
		return "", fmt.Errorf("%w: %s is encrypted, but no passphrase can be entered here; \"openssl pkey -in %s -out "+
			"NEW\" decrypts a PEM file, and \"age -d -o NEW %s\" decrypts an age file", ErrPassphrase, path, path, path)
	})
}

// OpenKey is like ReadKey but also reads an encrypted file, for which it calls passphrase.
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
	return nil, fmt.Errorf("%w: %s contains a %T, want Ed25519 or ECDSA P-256", ErrKeyFile, path, parsed)
}

// OpenPKCS8 is like OpenKey but returns a private key of any kind. The caller must check its type.
func OpenPKCS8(path string, passphrase func() (string, error)) (any, error) {
	text, err := readKey(path)
	if err != nil {
		return nil, err
	}
	if isAge(text) {
		if text, err = decrypt(path, text, passphrase, decryptAge); err != nil {
			return nil, err
		}
	}
	if _, err := x509.ParsePKCS8PrivateKey(text); err == nil {
		return nil, fmt.Errorf("%w: %s is in DER, want PEM; \"openssl pkey -inform DER -in %s -out NEW\" converts it",
			ErrKeyFile, path, path)
	}
	if text, err = userfile.Text(text); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrKeyFile, path, err)
	}
	block, rest := pem.Decode(text)
	switch {
	case block == nil:
		return nil, fmt.Errorf("%w: %s is not one PEM block %q", ErrKeyFile, path, pemType)
	case block.Type != pemType && block.Type != encryptedPEM:
		return nil, fmt.Errorf("%w: %s is a PEM block %q, want %q%s", ErrKeyFile, path, block.Type, pemType,
			conversion(block.Type, path))
	case len(bytes.TrimSpace(rest)) > 0:
		return nil, fmt.Errorf("%w: %s is not one PEM block %q: more data follows the block", ErrKeyFile, path, block.Type)
	case block.Type == encryptedPEM:
		if block.Bytes, err = decrypt(path, block.Bytes, passphrase, decryptPKCS8); err != nil {
			return nil, err
		}
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrKeyFile, path, err)
	}
	return parsed, nil
}

// ReadPublicKey reads the public half of a key that a secure element, a TPM or an HSM
// holds: Ed25519 or ECDSA P-256, as "openssl pkey -pubout" writes it.
func ReadPublicKey(path string) (crypto.PublicKey, error) {
	text, err := userfile.Read(path, maxSecretBytes)
	if err == nil {
		text, err = userfile.Text(text)
	}
	if err != nil {
		return nil, err
	}
	block, rest := pem.Decode(text)
	if block == nil || block.Type != publicPEMType || len(bytes.TrimSpace(rest)) > 0 {
		return nil, fmt.Errorf("%w: %s is not one PEM block %q", ErrKeyFile, path, publicPEMType)
	}
	parsed, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrKeyFile, path, err)
	}
	switch key := parsed.(type) {
	case ed25519.PublicKey:
		return key, nil
	case *ecdsa.PublicKey:
		if key.Curve == elliptic.P256() {
			return key, nil
		}
	}
	return nil, fmt.Errorf("%w: %s contains a %T, want Ed25519 or ECDSA P-256", ErrKeyFile, path, parsed)
}

// maxSecretBytes bounds a file of a key or a passphrase.
const maxSecretBytes = 16 << 10

// ReadSecret reads a small file that neither group nor others may read.
func ReadSecret(path string) ([]byte, error) {
	return readSecret(ErrPassphrase, path, func([]byte) bool { return false })
}

// readKey is like ReadSecret but allows any mode for an encrypted key, because files on a USB stick have no
// modes.
func readKey(path string) ([]byte, error) {
	return readSecret(ErrKeyFile, path, func(text []byte) bool {
		block, _ := pem.Decode(text)
		return isAge(text) || block != nil && block.Type == encryptedPEM
	})
}

// readSecret reads a secret file. It returns an error that wraps kind if the file is too large, or is
// unencrypted and accessible to other users.
func readSecret(kind error, path string, encrypted func(text []byte) bool) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.Size() > maxSecretBytes {
		return nil, fmt.Errorf("%w: %s has %d bytes, want at most %d", kind, path, info.Size(), maxSecretBytes)
	}
	text, err := userfile.Read(path, maxSecretBytes)
	if err != nil {
		return nil, err
	}
	if err := portable.CheckPrivate(path, info); err != nil && !encrypted(text) {
		return nil, fmt.Errorf("%w: %w", kind, err)
	}
	return text, nil
}

// decrypt asks for a file's passphrase and decrypts the file with the second callback.
func decrypt(path string, text []byte, passphrase func() (string, error),
	open func(text []byte, secret string) ([]byte, error)) ([]byte, error) {
	secret, err := passphrase()
	if err != nil {
		return nil, err
	}
	if secret == "" {
		return nil, fmt.Errorf("%w: no passphrase was given for %s", ErrPassphrase, path)
	}
	plain, err := open(text, secret)
	if errors.Is(err, errScheme) {
		return nil, fmt.Errorf("%w: %s: %w; \"openssl pkcs8 -topk8 -v2 aes-256-cbc -in %s -out NEW\" converts "+
			"it", ErrKeyFile,
			path, err, path)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: cannot decrypt %s: %w", ErrPassphrase, path, err)
	}
	return plain, nil
}

// VerifierKey converts a signer's public key to the key that verifies its statements.
func VerifierKey(public crypto.PublicKey) (signature.Key, error) {
	if _, ok := public.(*ecdsa.PublicKey); ok {
		return signature.KeyOf(signature.P256, public)
	}
	return signature.KeyOf(signature.Ed25519, public)
}
