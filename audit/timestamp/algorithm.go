package timestamp

import (
	"crypto"
	_ "crypto/sha512" // registers SHA-384 and SHA-512
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
)

// algorithm is a supported hash function.
type algorithm struct {
	hash crypto.Hash
	oid  asn1.ObjectIdentifier

	// The signature algorithms with this hash function.
	pkcs1, pss, ecdsa x509.SignatureAlgorithm
}

var algorithms = []algorithm{
	{hash: crypto.SHA256, oid: asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, 1},
		pkcs1: x509.SHA256WithRSA, pss: x509.SHA256WithRSAPSS, ecdsa: x509.ECDSAWithSHA256},
	{hash: crypto.SHA384, oid: asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, 2},
		pkcs1: x509.SHA384WithRSA, pss: x509.SHA384WithRSAPSS, ecdsa: x509.ECDSAWithSHA384},
	{hash: crypto.SHA512, oid: asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, 3},
		pkcs1: x509.SHA512WithRSA, pss: x509.SHA512WithRSAPSS, ecdsa: x509.ECDSAWithSHA512},
}

// oidPSS identifies the signature scheme RSA-PSS, and keys that are reserved for it.
const oidPSS = "1.2.840.113549.1.1.10"

// withScheme returns the signature algorithm of a signer that names scheme and the hash function a.
func (a algorithm) withScheme(scheme pkix.AlgorithmIdentifier) (x509.SignatureAlgorithm, error) {
	switch scheme.Algorithm.String() {
	case oidPSS:
		return a.pss, nil
	case "1.2.840.113549.1.1.1", // rsaEncryption; the others also name a hash function, which is ignored
		"1.2.840.113549.1.1.5", "1.2.840.113549.1.1.11", "1.2.840.113549.1.1.12", "1.2.840.113549.1.1.13":
		return a.pkcs1, nil
	case "1.2.840.10045.3.1.7", "1.3.132.0.34", "1.3.132.0.35": // the curves P-256, P-384 and P-521
		return a.ecdsa, nil
	case "1.2.840.10045.4.3.2":
		return x509.ECDSAWithSHA256, nil
	case "1.2.840.10045.4.3.3":
		return x509.ECDSAWithSHA384, nil
	case "1.2.840.10045.4.3.4":
		return x509.ECDSAWithSHA512, nil
	}
	return 0, fmt.Errorf("it uses the algorithm %.100s, want ECDSA or RSA with %s", scheme.Algorithm, supportedHashes)
}

// supportedHashes names algorithms in errors.
const supportedHashes = "SHA-256, SHA-384 or SHA-512"

// algorithmByHash returns the algorithm that a caller requests.
func algorithmByHash(hash crypto.Hash) (algorithm, error) {
	for _, a := range algorithms {
		if a.hash == hash {
			return a, nil
		}
	}
	return algorithm{}, fmt.Errorf("cannot time-stamp with %v, want %s", hash, supportedHashes)
}

// algorithmByID returns the algorithm that a token names.
func algorithmByID(id pkix.AlgorithmIdentifier) (algorithm, error) {
	for _, a := range algorithms {
		if a.oid.Equal(id.Algorithm) {
			return a, nil
		}
	}
	return algorithm{}, fmt.Errorf("the token uses the hash function %s, want %s", id.Algorithm, supportedHashes)
}

func digestOf(hash crypto.Hash, data []byte) []byte {
	h := hash.New()
	h.Write(data)
	return h.Sum(nil)
}
