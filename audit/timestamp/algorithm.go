package timestamp

import (
	"crypto"
	_ "crypto/sha512" // registers SHA-384 and SHA-512
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"

	"github.com/smallstep/pkcs7"
)

// algorithm is a supported hash function.
type algorithm struct {
	hash crypto.Hash
	oid  asn1.ObjectIdentifier
	pss  x509.SignatureAlgorithm
}

var algorithms = []algorithm{
	{crypto.SHA256, pkcs7.OIDDigestAlgorithmSHA256, x509.SHA256WithRSAPSS},
	{crypto.SHA384, pkcs7.OIDDigestAlgorithmSHA384, x509.SHA384WithRSAPSS},
	{crypto.SHA512, pkcs7.OIDDigestAlgorithmSHA512, x509.SHA512WithRSAPSS},
}

func algorithmOf(id pkix.AlgorithmIdentifier) (algorithm, error) {
	for _, a := range algorithms {
		if a.oid.Equal(id.Algorithm) {
			return a, nil
		}
	}
	return algorithm{}, fmt.Errorf("the token uses the hash function %s, want SHA-256, SHA-384 or SHA-512", id.Algorithm)
}

func (a algorithm) sum(data []byte) []byte {
	h := a.hash.New()
	h.Write(data)
	return h.Sum(nil)
}
