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
	pss  x509.SignatureAlgorithm // RSA-PSS with this hash function
}

var algorithms = []algorithm{
	{hash: crypto.SHA256, oid: pkcs7.OIDDigestAlgorithmSHA256, pss: x509.SHA256WithRSAPSS},
	{hash: crypto.SHA384, oid: pkcs7.OIDDigestAlgorithmSHA384, pss: x509.SHA384WithRSAPSS},
	{hash: crypto.SHA512, oid: pkcs7.OIDDigestAlgorithmSHA512, pss: x509.SHA512WithRSAPSS},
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
