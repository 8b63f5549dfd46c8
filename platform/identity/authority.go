package identity

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"time"
)

// ErrCertificateFile reports that a certificate file does not contain PEM certificates, or does not match the
// node's key.
var ErrCertificateFile = errors.New("unusable certificate file")

const certificateType = "CERTIFICATE" // RFC 7468 section 5

// Authority is an organisation's own certificate authority. It exists for third-party TLS tools (a browser, curl,
// openssl s_client), which check a server by issuer, name and date. The network itself ignores it: a role comes
// only from the ledger's registration of the key (rule N1). Its key should be P-256, whose signatures every TLS 1.3
// client must support (RFC 8446 section 9.1); many clients cannot verify Ed25519. An Authority is immutable.
type Authority struct {
	key         crypto.Signer
	certificate *x509.Certificate
}

// NewAuthority creates an organisation's authority, with a self-signed certificate that is valid from the given
// time and never expires. It may issue certificates to nodes, but not to other authorities.
func NewAuthority(organisation string, key crypto.Signer, from time.Time) (*Authority, error) {
	serial, err := serialNumber()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber:          serial,
		Subject:               pkix.Name{CommonName: "lacre CA of " + organisation},
		NotBefore:             from.UTC(),
		NotAfter:              noExpiry,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
	certificate, err := certify(template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("certificate of the authority of %s: %w", organisation, err)
	}
	return &Authority{key: key, certificate: certificate}, nil
}

// LoadAuthority restores an authority from its certificate (DER) and its key.
func LoadAuthority(der []byte, key crypto.Signer) (*Authority, error) {
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("certificate of the CA: %w", err)
	}
	own, err := spkiOf(key.Public())
	if err != nil {
		return nil, fmt.Errorf("key of the CA: %w", err)
	}
	if named := sha256.Sum256(certificate.RawSubjectPublicKeyInfo); named != own {
		return nil, fmt.Errorf("the CA's key is %s, but its certificate is for key %s", Short(own), Short(named))
	}
	return &Authority{certificate: certificate, key: key}, nil
}

// PEM returns the authority's certificate in the file format that TLS tools read.
func (a *Authority) PEM() []byte { return certificatePEM(a.certificate) }

// DER returns the authority's certificate in DER.
func (a *Authority) DER() []byte { return bytes.Clone(a.certificate.Raw) }

// Certify creates a certificate for a node's TLS key, in the file format that LoadCertified reads. The node's id is
// the common name, and hosts are the DNS names or IP addresses that TLS tools match against. If until is zero, the
// certificate never expires.
func (a *Authority) Certify(id string, public crypto.PublicKey, hosts []string, from,
	until time.Time) ([]byte, error) {
	if until.IsZero() {
		until = noExpiry
	}
	serial, err := serialNumber()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{CommonName: id},
		NotBefore:    from.UTC(),
		NotAfter:     until.UTC(),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	certificate, err := certify(template, a.certificate, public, a.key)
	if err != nil {
		return nil, fmt.Errorf("certificate of %s: %w", id, err)
	}
	return certificatePEM(certificate), nil
}

func certify(template, parent *x509.Certificate, public crypto.PublicKey,
	key crypto.Signer) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, public, key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// serialNumber returns a positive, unpredictable number of at most 20 octets (RFC 5280 section 4.1.2.2).
func serialNumber() (*big.Int, error) {
	b := make([]byte, 16)
	if _, err := rand.Read(b); err != nil {
		return nil, fmt.Errorf("serial number: %w", err)
	}
	b[0] = b[0]&0x7f | 0x40
	return new(big.Int).SetBytes(b), nil
}

func certificatePEM(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: certificateType, Bytes: c.Raw})
}

// parseChain parses one or more PEM certificates and rejects any other content.
func parseChain(text []byte) ([]*x509.Certificate, error) {
	var chain []*x509.Certificate
	for rest := bytes.TrimSpace(text); len(rest) > 0; rest = bytes.TrimSpace(rest) {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			return nil, errors.New("contains data that is not a PEM block")
		}
		if block.Type != certificateType {
			return nil, fmt.Errorf("holds a PEM block %q, expected %q", block.Type, certificateType)
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		chain = append(chain, c)
	}
	if len(chain) == 0 {
		return nil, errors.New("contains no certificate")
	}
	return chain, nil
}
