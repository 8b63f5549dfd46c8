// Package timestamp creates requests for time-stamping authorities and verifies their responses.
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
	"slices"
	"strings"
	"time"

	"github.com/smallstep/pkcs7"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/internal/rfc3161"
)

// Request returns a request to time-stamp data. It reveals only the hash of the data.
func Request(data []byte, hash crypto.Hash, nonce *big.Int) ([]byte, error) {
	for _, a := range algorithms {
		if a.hash == hash {
			id := pkix.AlgorithmIdentifier{Algorithm: a.oid, Parameters: asn1.NullRawValue}
			return asn1.Marshal(rfc3161.Request{Version: 1, Imprint: rfc3161.Imprint{Hash: id, Digest: a.sum(data)},
				Nonce: nonce, WantCertificate: true})
		}
	}
	return nil, fmt.Errorf("cannot time-stamp with %v, want SHA-256, SHA-384 or SHA-512", hash)
}

// Token is a time stamp whose signature is valid, but whose signer may not be trusted.
type Token struct {
	Signer *x509.Certificate
	Date   time.Time // the token's time plus its accuracy, rounded up to a second
	Nonce  *big.Int  // nil if the request had none

	made         time.Time
	certificates []*x509.Certificate
}

// Parse parses a response, and checks that it has a correctly signed token for data.
func Parse(data, response []byte) (*Token, error) {
	var r rfc3161.Response
	if len(response) > renewal.MaxResponseBytes {
		return nil, fmt.Errorf("the response has more than %d bytes", renewal.MaxResponseBytes)
	}
	if rest, err := asn1.Unmarshal(response, &r); err != nil || len(rest) > 0 || !wellNested(response, 32) {
		return nil, errors.New("the response is not an RFC 3161 response in DER")
	}
	if r.Status.Code != 0 && r.Status.Code != 1 {
		return nil, fmt.Errorf("the authority refused with status %d: %.200q", r.Status.Code,
			strings.Join(r.Status.Text, "; "))
	}
	signed, err := pkcs7.Parse(r.Token.FullBytes)
	if err != nil {
		return nil, fmt.Errorf("the token is malformed: %w", err)
	}
	signer := signed.GetOnlySigner()
	if signer == nil {
		return nil, errors.New("the token must have one signer, and include that signer's certificate")
	}
	if err := checkSigner(signed, signer); err != nil {
		return nil, err
	}
	if err := checkSignature(signed, signer); err != nil {
		return nil, fmt.Errorf("the token's signature is not accepted: %w", err)
	}
	var info rfc3161.Info
	var kind asn1.ObjectIdentifier
	_, err = asn1.Unmarshal(signed.Content, &info)
	accuracy := info.Accuracy
	if err != nil || signed.UnmarshalSignedAttribute(pkcs7.OIDAttributeContentType, &kind) != nil ||
		!kind.Equal(rfc3161.OIDInfo) || info.Version != 1 || min(accuracy.Seconds, accuracy.Millis, accuracy.Micros) < 0 ||
		slices.ContainsFunc(info.Extensions, func(e pkix.Extension) bool { return e.Critical }) {
		return nil, errors.New("the token's content is not a TSTInfo of version 1 without critical extensions")
	}
	a, err := algorithmOf(info.Imprint.Hash)
	if err != nil {
		return nil, err
	}
	if want := a.sum(data); !bytes.Equal(info.Imprint.Digest, want) {
		return nil, fmt.Errorf("the token is for data with digest %.8x, want %.8x", info.Imprint.Digest, want)
	}
	latest := info.Time.Add(time.Duration(accuracy.Seconds)*time.Second +
		time.Duration(accuracy.Millis)*time.Millisecond + time.Duration(accuracy.Micros)*time.Microsecond)
	return &Token{Signer: signer, Date: latest.Add(time.Second - 1).Truncate(time.Second).UTC(), Nonce: info.Nonce,
		made: info.Time, certificates: signed.Certificates}, nil
}

// wellNested reports whether every value ends within its parent, at a bounded depth. Package pkcs7 checks neither, and
// takes exponential time on values that overlap.
func wellNested(der []byte, depth int) bool {
	for len(der) > 0 {
		var v asn1.RawValue
		rest, err := asn1.Unmarshal(der, &v)
		if err != nil || depth == 0 || v.IsCompound && !wellNested(v.Bytes, depth-1) {
			return false
		}
		der = rest
	}
	return true
}
