package keyfile

import (
	"bytes"
	"crypto"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/platform/shell"
)

// ErrPrivate reports that a file has a private key where a public key is wanted.
var ErrPrivate = errors.New("has a private key, want a public key")

// EncryptedError reports that a key needs a passphrase. Its text is for callers that cannot ask for one.
type EncryptedError struct {
	Block *pem.Block // has AgeLabel, EncryptedLabel or OpenSSHLabel
	path  string
}

func (e *EncryptedError) Error() string {
	command := "openssl pkey -in %s -out NEW"
	switch e.Block.Type {
	case AgeLabel:
		command = "age -d -o NEW %s"
	case OpenSSHLabel:
		command = "install -m 600 %s NEW && ssh-keygen -p -N '' -f NEW"
	}
	command = fmt.Sprintf(command, shell.Path(e.path))
	return e.path + ` is encrypted, but no passphrase can be entered here; "` + command + `" decrypts it`
}

// PrivateKey returns the file's only key, of any kind. For an encrypted key the error is an *EncryptedError, whatever
// the file's permissions, because files on a USB stick have none.
func (f *File) PrivateKey() (crypto.PrivateKey, error) {
	block, err := f.onlyBlock()
	if err != nil {
		return nil, err
	}
	var key crypto.PrivateKey
	switch block.Type {
	case AgeLabel, EncryptedLabel, OpenSSHLabel:
		return nil, &EncryptedError{Block: block, path: f.path}
	case privateLabel:
		key, err = x509.ParsePKCS8PrivateKey(block.Bytes)
	case ecLabel:
		key, err = x509.ParseECPrivateKey(block.Bytes)
	case rsaLabel:
		key, err = x509.ParsePKCS1PrivateKey(block.Bytes)
	default:
		return nil, fmt.Errorf("%s has a %.40q, want a private key", f.path, block.Type)
	}
	if err != nil && block.Headers["DEK-Info"] != "" {
		return nil, fmt.Errorf(`%s is encrypted in OpenSSL's obsolete form; "openssl pkcs8 -topk8 -in %s -out NEW" `+
			"converts it", f.path, shell.Path(f.path))
	}
	if err != nil {
		return nil, f.unparsed(err)
	}
	if err := f.CheckPrivate(); err != nil {
		return nil, err
	}
	return key, nil
}

// PublicKey returns the file's only key, of any kind. The error is ErrPrivate for the file of a private key.
func (f *File) PublicKey() (crypto.PublicKey, error) {
	block, err := f.onlyBlock()
	if err != nil {
		return nil, err
	}
	if strings.HasSuffix(block.Type, privateLabel) || block.Type == AgeLabel || block.Type == TPMLabel {
		return nil, fmt.Errorf("%s %w", f.path, ErrPrivate)
	}
	if block.Type != publicLabel {
		return nil, fmt.Errorf("%s has a %.40q, want a key", f.path, block.Type)
	}
	key, err := parsePublic(block.Bytes)
	if err != nil {
		return nil, f.unparsed(err)
	}
	return key, nil
}

func (f *File) unparsed(err error) error {
	return fmt.Errorf("%s has a key that is damaged, or of an unsupported algorithm or curve: %w", f.path, err)
}

// compressedP256 precedes a compressed point in a SubjectPublicKeyInfo for P-256.
const compressedP256 = "\x30\x39\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01" +
	"\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\x03\x22\x00"

// parsePublic is like x509.ParsePKIXPublicKey, but also accepts a compressed point on P-256.
func parsePublic(der []byte) (crypto.PublicKey, error) {
	compressed, ok := bytes.CutPrefix(der, []byte(compressedP256))
	if !ok {
		return x509.ParsePKIXPublicKey(der)
	}
	x, y := elliptic.UnmarshalCompressed(elliptic.P256(), compressed)
	if x == nil {
		return nil, errors.New("the compressed point is not on P-256")
	}
	const coordinateBytes = 32
	point := []byte{4} // marks an uncompressed point
	point = append(point, x.FillBytes(make([]byte, coordinateBytes))...)
	point = append(point, y.FillBytes(make([]byte, coordinateBytes))...)
	return ecdsa.ParseUncompressedPublicKey(elliptic.P256(), point)
}

// Describe names the kind of a private or public key for a message, as in "an ECDSA key on P-384".
func Describe(key any) string {
	switch key := key.(type) {
	case ed25519.PrivateKey, ed25519.PublicKey:
		return "an Ed25519 key"
	case *ecdsa.PrivateKey:
		return Describe(&key.PublicKey)
	case *ecdsa.PublicKey:
		return "an ECDSA key on " + key.Curve.Params().Name
	case *ecdh.PrivateKey, *ecdh.PublicKey:
		return "an X25519 key"
	case *rsa.PrivateKey, *rsa.PublicKey:
		return "an RSA key"
	}
	return fmt.Sprintf("a %T", key)
}
