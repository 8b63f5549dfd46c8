package timestamp

import (
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
)

const minRSABits = 2048

// oidQCStatements identifies the extension that declares a certificate's legal status (RFC 3739).
var oidQCStatements = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 3}

// completeCertificate handles two features of qualified authorities' certificates that package x509 does not know.
func completeCertificate(c *x509.Certificate) {
	// This package makes no claim about legal status, so the statements cannot change its result.
	c.UnhandledCriticalExtensions = slices.DeleteFunc(c.UnhandledCriticalExtensions, oidQCStatements.Equal)
	if key := pssOnlyKey(c); key != nil {
		c.PublicKey = key
		c.PublicKeyAlgorithm = x509.RSA
	}
}

// pssOnlyKey returns the key of c if it is labelled id-RSASSA-PSS (RFC 4055, section 1.2), and nil otherwise.
func pssOnlyKey(c *x509.Certificate) *rsa.PublicKey {
	var info struct {
		Label pkix.AlgorithmIdentifier
		Key   asn1.BitString
	}
	if _, err := asn1.Unmarshal(c.RawSubjectPublicKeyInfo, &info); err != nil {
		return nil
	}
	if info.Label.Algorithm.String() != oidPSS {
		return nil
	}
	key, err := x509.ParsePKCS1PublicKey(info.Key.RightAlign())
	if err != nil {
		return nil
	}
	return key
}

// checkAlgorithm checks that signatures with the key of signer and the algorithm used are accepted.
func checkAlgorithm(signer *x509.Certificate, used x509.SignatureAlgorithm) error {
	if signer.PublicKey == nil {
		return errors.New("the type of the key is not supported")
	}
	if key, isRSA := signer.PublicKey.(*rsa.PublicKey); isRSA && key.N.BitLen() < minRSABits {
		return fmt.Errorf("the RSA key has %d bits, want at least %d", key.N.BitLen(), minRSABits)
	}
	if slices.ContainsFunc(algorithms, func(a algorithm) bool { return used == a.pss }) {
		return nil
	}
	if pssOnlyKey(signer) != nil {
		return fmt.Errorf("the key is reserved for RSA-PSS, but signed with %v", used)
	}
	isListed := slices.ContainsFunc(algorithms, func(a algorithm) bool { return used == a.pkcs1 || used == a.ecdsa })
	if !isListed && used != x509.PureEd25519 {
		return fmt.Errorf("the algorithm %v is not supported", used)
	}
	return nil
}
