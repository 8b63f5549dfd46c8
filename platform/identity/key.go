package identity

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// ErrUnexpectedPeer reports that the other end of a connection is not the expected peer.
var ErrUnexpectedPeer = errors.New("unexpected peer")

// ErrKeyFile reports that a key file does not contain an unencrypted key of a suitable kind, or is readable by
// others.
var ErrKeyFile = errors.New("unusable key file")

const pemType = "PRIVATE KEY" // RFC 7468 section 10: PKCS#8

// noExpiry is the date that RFC 5280 section 4.1.2.5 defines for "no well-defined expiration date". Nodes ignore
// it; it is there for third-party TLS tools.
var noExpiry = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)

// Node is a node's own TLS identity: an Ed25519 or P-256 key, and a certificate that is self-signed or loaded from
// a file. A node with an Ed25519 key may also have a P-256 key, for clients that cannot verify Ed25519 (see
// LoadBoth). A Node changes only when Run or Reread reloads its files. It is safe for concurrent use.
type Node struct {
	shown   atomic.Pointer[shown]
	changed atomic.Pointer[chan struct{}] // closed and replaced when the key changes
	files   files                         // the files that Run and Reread reload; fixed after LoadBoth
	stamps  [4]stamp                      // stamps of the files when LoadBoth read them
}

// shown holds the credentials that a node presents on a connection. It is immutable.
type shown struct {
	certificate tls.Certificate
	spki        SPKI
	p256        *tls.Certificate // for clients that cannot verify the first certificate; may be nil
}

func nodeOf(s shown) *Node {
	n := new(Node)
	n.shown.Store(&s)
	changed := make(chan struct{})
	n.changed.Store(&changed)
	return n
}

// NewNode returns the identity for a key. The same key gives the same certificate, byte for byte.
func NewNode(key crypto.Signer) (*Node, error) {
	return newNode(key, time.Unix(0, 0).UTC(), noExpiry)
}

func newNode(key crypto.Signer, notBefore, notAfter time.Time) (*Node, error) {
	if err := checkKind(key); err != nil {
		return nil, fmt.Errorf("node key: %w", err)
	}
	spki, err := spkiOf(key.Public())
	if err != nil {
		return nil, fmt.Errorf("node key: %w", err)
	}
	template := &x509.Certificate{
		// Serial numbers must be positive and have at most 20 octets (RFC 5280 section 4.1.2.2).
		SerialNumber: new(big.Int).SetBytes(append([]byte{1}, spki[:15]...)),
		Subject:      pkix.Name{CommonName: "lacre node"},
		NotBefore:    notBefore,
		NotAfter:     notAfter,
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		DNSNames:     []string{"lacre"},
	}
	// With a nil random source, ECDSA signs deterministically (RFC 6979), so the certificate is always the same.
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("node certificate: %w", err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("node certificate: %w", err)
	}
	return nodeOf(shown{certificate: tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf},
		spki: spki}), nil
}

// checkKind returns an error unless the key is of a kind that nodes may use.
func checkKind(key crypto.PrivateKey) error {
	switch key := key.(type) {
	case ed25519.PrivateKey:
		if len(key) != ed25519.PrivateKeySize {
			return fmt.Errorf("%d bytes, an Ed25519 private key has %d", len(key), ed25519.PrivateKeySize)
		}
		return nil
	case *ecdsa.PrivateKey:
		if key.Curve == elliptic.P256() {
			return nil
		}
		return fmt.Errorf("is an ECDSA key on %s, expected P-256", key.Curve.Params().Name)
	}
	return fmt.Errorf("is %s, expected an Ed25519 or a P-256 key", keyfile.Describe(key))
}

func spkiOf(public crypto.PublicKey) (SPKI, error) {
	der, err := x509.MarshalPKIXPublicKey(public)
	return sha256.Sum256(der), err
}

// SPKI returns the SHA-256 of the node's SubjectPublicKeyInfo, which is what a NodeRegistration binds.
func (n *Node) SPKI() SPKI { return n.shown.Load().spki }

// PublicKey returns the node's TLS public key, or nil if it is not an Ed25519 key.
func (n *Node) PublicKey() ed25519.PublicKey {
	public, _ := n.shown.Load().certificate.Leaf.PublicKey.(ed25519.PublicKey)
	return bytes.Clone(public)
}

// Certificate returns the node's certificate in DER, for tools that need one.
func (n *Node) Certificate() []byte { return bytes.Clone(n.shown.Load().certificate.Certificate[0]) }

// Generate creates a key from the operating system's randomness, writes it durably to path (mode 0600, PKCS#8 in
// PEM) and returns its identity. It never overwrites a file: if path exists, the error matches fs.ErrExist.
func Generate(path string) (*Node, error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate node key: %w", err)
	}
	if err := WriteKey(path, key); err != nil {
		return nil, err
	}
	return NewNode(key)
}

// WriteKey writes a private key as Generate does.
func WriteKey(path string, key crypto.Signer) error {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return fmt.Errorf("write node key: %w", err)
	}
	return durable.CreateFile(path, pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: der}), 0o600)
}

// Load reads an identity from a key file in PEM, DER or OpenSSH's format. It returns ErrKeyFile if the file is
// readable or writable by group or others.
func Load(path string) (*Node, error) {
	key, err := ReadTLSKey(path)
	if err != nil {
		return nil, err
	}
	return NewNode(key)
}

// ReadKey reads a private key, which must be Ed25519. Its errors are those of Load.
func ReadKey(path string) (ed25519.PrivateKey, error) {
	parsed, err := ReadTLSKey(path)
	if err != nil {
		return nil, err
	}
	key, ok := parsed.(ed25519.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("%w: %s: is %s, expected an Ed25519 key", ErrKeyFile, path, keyfile.Describe(parsed))
	}
	return key, nil
}

// ReadTLSKey reads a node's private TLS key, Ed25519 or P-256. Its errors are those of Load.
func ReadTLSKey(path string) (crypto.Signer, error) {
	file, err := keyfile.Read(path, keyfile.MaxTLSBytes)
	if err != nil {
		return nil, fmt.Errorf("read node key: %w", err)
	}
	parsed, err := file.PrivateKey()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKeyFile, err)
	}
	if err := checkKind(parsed); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrKeyFile, path, err)
	}
	key, _ := parsed.(crypto.Signer) // both kinds are signers
	return key, nil
}
