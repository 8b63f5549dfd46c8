package identity

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
)

// Pair names the files of a TLS key and of its certificate.
type Pair struct {
	Key         string `yaml:"key" doc:"file of the key (PKCS#8 PEM, mode 0600); empty: none"`
	Certificate string `yaml:"certificate" doc:"file of a certificate chain of that key (PEM); empty: the node uses a self-signed one"`
}

// Validate rejects a certificate without a key.
func (p Pair) Validate() error {
	if p.Key == "" && p.Certificate != "" {
		return errors.New("key: is missing, but there is a certificate")
	}
	return nil
}

// files names the files from which a node's identity is read.
type files struct {
	first Pair // the key that is registered on the ledger
	p256  Pair // optional; Key is empty if there is none
}

// LoadCertified is like Load but also reads a certificate chain from another issuer, leaf first. An empty
// certificatePath selects the node's self-signed certificate. Peers check only the key, so the file affects only
// what TLS tools see. The error is ErrCertificateFile if the file does not contain certificates or the leaf
// does not match the key. Run reloads the files.
func LoadCertified(keyPath, certificatePath string) (*Node, error) {
	return LoadBoth(Pair{Key: keyPath, Certificate: certificatePath}, Pair{})
}

// LoadBoth is like LoadCertified but also loads a P-256 key, if the second pair names one. Servers present that key
// to clients that do not advertise Ed25519. As a client, and to its peers, the node always presents the first key,
// which is the registered one.
func LoadBoth(first, p256 Pair) (*Node, error) {
	f := files{first, p256}
	stamps := f.stamps() // before reading the files, so that Run misses no change
	s, err := f.read()
	if err != nil {
		return nil, err
	}
	n := nodeOf(*s)
	n.files, n.stamps = f, stamps
	return n, nil
}

func (f files) read() (*shown, error) {
	s, err := f.first.read()
	if err != nil || f.p256.Key == "" {
		return s, err
	}
	second, err := f.p256.read()
	if err != nil {
		return nil, err
	}
	if _, ok := second.certificate.PrivateKey.(*ecdsa.PrivateKey); !ok {
		return nil, fmt.Errorf("%w: %s: holds an Ed25519 key, expected a P-256 key", ErrKeyFile, f.p256.Key)
	}
	if _, ok := s.certificate.PrivateKey.(ed25519.PrivateKey); ok { // any client can verify a P-256 first key
		s.p256 = &second.certificate
	}
	return s, nil
}

// read loads a key, and its certificate if there is one.
func (p Pair) read() (*shown, error) {
	node, err := Load(p.Key)
	if err != nil {
		return nil, err
	}
	s := *node.shown.Load()
	if p.Certificate == "" {
		return &s, nil
	}
	chain, err := readChain(p.Certificate)
	if err != nil {
		return nil, err
	}
	if spki := sha256.Sum256(chain[0].RawSubjectPublicKeyInfo); spki != s.spki {
		return nil,
			fmt.Errorf("%w: %s is for key %s, but %s contains key %s", ErrCertificateFile, p.Certificate, Short(spki),
				p.Key, Short(s.spki))
	}
	s.certificate = tls.Certificate{PrivateKey: s.certificate.PrivateKey, Leaf: chain[0]}
	for _, c := range chain {
		s.certificate.Certificate = append(s.certificate.Certificate, c.Raw)
	}
	return &s, nil
}

// ReadCertificate returns the first certificate of a file, as DER. Its errors are those of LoadCertified.
func ReadCertificate(path string) ([]byte, error) {
	chain, err := readChain(path)
	if err != nil {
		return nil, err
	}
	return chain[0].Raw, nil
}

func readChain(path string) ([]*x509.Certificate, error) {
	file, err := keyfile.Read(path, keyfile.MaxTLSBytes)
	if err != nil {
		return nil, fmt.Errorf("read certificate: %w", err)
	}
	text, err := file.PEM()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCertificateFile, err)
	}
	chain, err := parseChain(text)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrCertificateFile, path, err)
	}
	return chain, nil
}
