// Package timestamp creates requests for time-stamping authorities and verifies their responses.
//
// A response has a token: the hash of some data and a time, signed by the authority. [Parse] checks everything that
// needs only the response and the data. [Authorities.Verify] also checks that the caller trusts the signer.
//
// Source: RFC 3161, RFC 5816; docs/formats.md, "Time stamps".
//
// Invariants:
//   - Only the caller's authorities are trusted, never the system's certificates.
//   - The package reads no clock, file or connection. It therefore does not check revocation, and the caller decides
//     whether a response has expired.
package timestamp

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"math/big"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/internal/formats/rfc3161"
)

// maxNesting bounds the depth of the ASN.1 values in a response.
const maxNesting = 32

// Request returns a request to time-stamp data. It reveals only the hash of the data.
func Request(data []byte, hash crypto.Hash, nonce *big.Int) ([]byte, error) {
	requested, err := algorithmByHash(hash)
	if err != nil {
		return nil, err
	}
	return asn1.Marshal(rfc3161.Request{
		Version: rfc3161.Version,
		Imprint: rfc3161.Imprint{
			Hash:   pkix.AlgorithmIdentifier{Algorithm: requested.oid, Parameters: asn1.NullRawValue},
			Digest: digestOf(hash, data),
		},
		Nonce:           nonce,
		WantCertificate: true,
	})
}

// Token is a time stamp whose signature is valid, but whose signer may not be trusted.
type Token struct {
	Signer *x509.Certificate
	Date   time.Time             // the token's time plus its accuracy, rounded up to a second
	Nonce  *big.Int              // nil if the request had none
	Policy asn1.ObjectIdentifier // under which the authority issued the token

	signedAt     time.Time           // the token's time, without its accuracy
	certificates []*x509.Certificate // all that the token includes; they may lead from Signer to a trusted one
}

// Parse parses a response, and checks that it has a correctly signed token for data.
func Parse(data, response []byte) (*Token, error) {
	signed, err := extractToken(response)
	if err != nil {
		return nil, err
	}
	signer, err := verifySigner(signed)
	if err != nil {
		return nil, err
	}
	info, err := parseInfo(signed)
	if err != nil {
		return nil, err
	}
	if err := checkImprint(info.Imprint, data); err != nil {
		return nil, err
	}
	// A token proves that the data existed by some time, so only the late end of its accuracy is safe to use.
	latest := info.Time.Add(info.Accuracy.Duration())
	return &Token{
		Signer:       signer,
		Date:         roundUpToSecond(latest).UTC(),
		Nonce:        info.Nonce,
		Policy:       info.Policy,
		signedAt:     info.Time,
		certificates: signed.certificates,
	}, nil
}

// extractToken returns the token in response, without verifying it.
func extractToken(response []byte) (*signedData, error) {
	if len(response) > renewal.MaxResponseBytes {
		return nil, fmt.Errorf("the response has more than %d bytes", renewal.MaxResponseBytes)
	}
	const malformed = "the response is not an RFC 3161 response in DER"
	var parsed rfc3161.Response
	rest, err := asn1.Unmarshal(response, &parsed)
	if err != nil {
		return nil, errors.New(malformed) // the errors of encoding/asn1 print its internal state
	}
	if len(rest) > 0 {
		return nil, fmt.Errorf("%s: %d bytes follow its end", malformed, len(rest))
	}
	if err := checkNesting(response, 1); err != nil {
		return nil, fmt.Errorf("%s: %w", malformed, err)
	}
	if !parsed.Status.Granted() {
		return nil, fmt.Errorf("the authority refused with %s", parsed.Status)
	}
	return parseSignedData(parsed.Token.FullBytes)
}

// checkNesting checks that every value in der ends within its parent, and is at most maxNesting deep. depth is that of
// the outermost values in der. Package asn1 does not look inside the values that it skips.
func checkNesting(der []byte, depth int) error {
	for len(der) > 0 {
		if depth > maxNesting {
			return fmt.Errorf("its values are nested more than %d deep", maxNesting)
		}
		var value asn1.RawValue
		rest, err := asn1.Unmarshal(der, &value)
		if err != nil {
			return fmt.Errorf("a value at depth %d has an invalid tag or length", depth)
		}
		if value.IsCompound {
			if err := checkNesting(value.Bytes, depth+1); err != nil {
				return err
			}
		}
		der = rest
	}
	return nil
}

// parseInfo returns the content of a token.
func parseInfo(signed *signedData) (*rfc3161.Info, error) {
	var contentType asn1.ObjectIdentifier
	if !signed.readAttribute(rfc3161.OIDContentType, &contentType) {
		return nil, errors.New("the token's signed attributes have no valid content type")
	}
	if err := checkContentType(contentType); err != nil {
		return nil, err
	}
	var info rfc3161.Info
	if _, err := asn1.Unmarshal(signed.content, &info); err != nil {
		return nil, errors.New("the token's content is not a TSTInfo in DER")
	}
	if info.Version != rfc3161.Version {
		return nil, fmt.Errorf("the token's TSTInfo has version %d, want %d", info.Version, rfc3161.Version)
	}
	accuracy := info.Accuracy
	if accuracy.Seconds < 0 || accuracy.Millis < 0 || accuracy.Micros < 0 {
		return nil, fmt.Errorf("the token's accuracy has a negative part: %+v", accuracy)
	}
	for _, extension := range info.Extensions {
		if extension.Critical { // a reader must understand such an extension, and this one understands none
			return nil, fmt.Errorf("the token has the unsupported critical extension %.100s", extension.Id)
		}
	}
	return &info, nil
}

// checkImprint checks that imprint is the hash of data.
func checkImprint(imprint rfc3161.Imprint, data []byte) error {
	used, err := algorithmByID(imprint.Hash)
	if err != nil {
		return err
	}
	want := digestOf(used.hash, data)
	if !bytes.Equal(imprint.Digest, want) {
		return fmt.Errorf("the token is for data with digest %.8x, want %.8x", imprint.Digest, want)
	}
	return nil
}

func roundUpToSecond(t time.Time) time.Time {
	return t.Add(time.Second - time.Nanosecond).Truncate(time.Second)
}
