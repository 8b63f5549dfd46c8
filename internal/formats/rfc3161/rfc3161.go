// Package rfc3161 declares the messages of the time-stamp protocol for encoding/asn1.
//
// A client sends a [Request] with the hash of its data to a time-stamping authority. The authority's [Response] has a
// token: a CMS [SignedData] (RFC 5652) whose content is an [Info], which joins that hash to a time. Each type's comment
// gives its name in the RFC. The order of the fields is that of the encoding. Some types omit optional fields at the
// end, which encoding/asn1 skips.
//
// Source: RFC 3161, section 2.4; RFC 5652, section 5; RFC 5816.
package rfc3161

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"math/big"
	"strings"
	"time"
)

// Version is the only version of a Request and of an Info.
const Version = 1

var (
	// OIDInfo is id-ct-TSTInfo, the content type of a token.
	OIDInfo = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 16, 1, 4}
	// OIDSigningCertificate identifies version 1 of the attribute SigningCertificate.
	OIDSigningCertificate = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 16, 2, 12}
	// OIDSigningCertificateV2 identifies version 2, which has a choice of hash functions.
	OIDSigningCertificateV2 = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 16, 2, 47}
	// OIDExtendedKeyUsage identifies the extension that reserves a certificate for purposes such as time stamps.
	OIDExtendedKeyUsage = asn1.ObjectIdentifier{2, 5, 29, 37}
)

// Imprint is a MessageImprint: the hash of the data to time-stamp.
type Imprint struct {
	Hash   pkix.AlgorithmIdentifier
	Digest []byte
}

// Request is a TimeStampReq.
type Request struct {
	Version         int
	Imprint         Imprint
	Policy          asn1.ObjectIdentifier `asn1:"optional"` // selects one of the authority's policies
	Nonce           *big.Int              `asn1:"optional"` // the token repeats it, which rules out a replay
	WantCertificate bool                  `asn1:"optional"` // asks for the signer's certificate in the token
}

// Response is a TimeStampResp.
type Response struct {
	Status Status
	Token  asn1.RawValue `asn1:"optional"` // present if the request was granted
}

// Status is a PKIStatusInfo. It is not signed.
type Status struct {
	Code    int
	Text    []string       `asn1:"optional"` // the authority's explanation
	Failure asn1.BitString `asn1:"optional"`
}

// failures describes the bits of Status.Failure.
var failures = [...]string{
	0:  "badAlg: it does not support the hash function",
	2:  "badRequest: it does not permit or support the request",
	5:  "badDataFormat: it cannot read the request",
	14: "timeNotAvailable: its time source is unavailable",
	15: "unacceptedPolicy: it requires another policy",
	16: "unacceptedExtension: it does not support an extension",
	17: "addInfoNotAvailable: it lacks the requested information",
	25: "systemFailure: it has an internal fault",
}

// String returns the code, the failures that RFC 3161 defines, and the start of the authority's explanation.
func (s Status) String() string {
	text := fmt.Sprintf("status %d", s.Code)
	for bit, failure := range &failures {
		if failure != "" && s.Failure.At(bit) == 1 {
			text += " (" + failure + ")"
		}
	}
	if len(s.Text) > 0 {
		text += fmt.Sprintf(": %.200q", strings.Join(s.Text, "; "))
	}
	return text
}

// The values of Status.Code with which a response has a token.
const (
	statusGranted                  = 0
	statusGrantedWithModifications = 1
)

// Granted reports whether the authority issued a token.
func (s Status) Granted() bool {
	return s.Code == statusGranted || s.Code == statusGrantedWithModifications
}

// Info is a TSTInfo, the content that an authority signs.
type Info struct {
	Version    int
	Policy     asn1.ObjectIdentifier
	Imprint    Imprint          // copied from the request
	Serial     *big.Int         // unique among the authority's tokens
	Time       time.Time        `asn1:"generalized"` //nolint:misspell // a keyword of encoding/asn1.
	Accuracy   Accuracy         `asn1:"optional"`
	Ordering   bool             `asn1:"optional"` // Time orders the authority's tokens, whatever their Accuracy
	Nonce      *big.Int         `asn1:"optional"` // copied from the request
	Authority  asn1.RawValue    `asn1:"optional,tag:0"`
	Extensions []pkix.Extension `asn1:"optional,tag:1"`
}

// Accuracy is the largest difference, in either direction, between Info.Time and the true time.
type Accuracy struct {
	Seconds int32 `asn1:"optional"`
	Millis  int32 `asn1:"optional,tag:0"`
	Micros  int32 `asn1:"optional,tag:1"`
}

// Duration returns the sum of the three parts.
func (a Accuracy) Duration() time.Duration {
	return time.Duration(a.Seconds)*time.Second +
		time.Duration(a.Millis)*time.Millisecond +
		time.Duration(a.Micros)*time.Microsecond
}

// SigningCertificate is the signed attribute of that name, in either version. It ties a signature to one certificate.
type SigningCertificate struct {
	Certificates []CertificateID // the first is the signer's
}

// CertificateID is an ESSCertID or an ESSCertIDv2: the hash of a certificate.
type CertificateID struct {
	Hash   pkix.AlgorithmIdentifier `asn1:"optional"` // default: SHA-1 in version 1, and SHA-256 in version 2
	Digest []byte
}
