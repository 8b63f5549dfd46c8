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
	"os"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// ErrUnexpectedPeer reports that the other end of a connection is not the expected peer.
var ErrUnexpectedPeer = errors.New("unexpected peer")

// ErrKeyFile reports that a key file does not contain a PKCS#8 PEM key of a suitable kind, or is readable by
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
func checkKind(key crypto.Signer) error {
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
	return fmt.Errorf("is a %T, expected an Ed25519 or a P-256 key", key)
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

// Load reads an identity from a key file in the format that Generate and WriteKey write. It returns ErrKeyFile if
// the file is readable or writable by group or others.
func Load(path string) (*Node, error) {
	key, err := ReadTLSKey(path)
	if err != nil {
		return nil, err
	}
	return NewNode(key)
}

// maxPEMBytes limits the size of a key or certificate chain file, including the text that other tools write above
// each PEM block.
const maxPEMBytes = 1 << 20

// ReadKey reads a private key, which must be Ed25519. Its errors are those of Load.
func ReadKey(path string) (ed25519.PrivateKey, error) {
	parsed, err := ReadTLSKey(path)
	if err != nil {
		return nil, err
	}
	key, ok := parsed.(ed25519.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("%w: %s: holds a %T, expected an Ed25519 key", ErrKeyFile, path, parsed)
	}
	return key, nil
}

// ReadTLSKey reads a node's private TLS key, Ed25519 or P-256. Its errors are those of Load.
func ReadTLSKey(path string) (crypto.Signer, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("read node key: %w", err)
	}
	if err := portable.CheckPrivate(path, info); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKeyFile, err)
	}
	text, err := userfile.Read(path, maxPEMBytes)
	if err != nil {
		return nil, fmt.Errorf("read node key: %w", err)
	}
	key, err := parseKey(text)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrKeyFile, path, err)
	}
	return key, nil
}

// parseKey parses exactly one PEM block with a PKCS#8 key of a kind that nodes may use. It rejects trailing data.
func parseKey(text []byte) (crypto.Signer, error) {
	text, err := userfile.Text(text)
	if err != nil {
		return nil, err
	}
	block, rest := pem.Decode(text)
	if block == nil {
		return nil, errors.New("holds no PEM block")
	}
	if block.Type == "ENCRYPTED PRIVATE KEY" {
		return nil, errors.New("is encrypted, but nodes and meters start without asking for a passphrase: " +
			"\"openssl pkey -in FILE -out NEW\" decrypts it")
	}
	if block.Type != pemType {
		return nil, fmt.Errorf("holds a PEM block %q, expected %q", block.Type, pemType)
	}
	if len(bytes.TrimSpace(rest)) != 0 {
		return nil, fmt.Errorf("%d bytes follow the PEM block", len(rest))
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, err
	}
	key, ok := parsed.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("holds a %T, expected an Ed25519 or a P-256 key", parsed)
	}
	return key, checkKind(key)
}
