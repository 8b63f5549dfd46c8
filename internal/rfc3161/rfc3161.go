// Package rfc3161 declares the messages of the time-stamp protocol for encoding/asn1.
//
// Source: RFC 3161, section 2.4; RFC 5816.
package rfc3161

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"math/big"
	"time"
)

// Object identifiers.
var (
	OIDInfo                 = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 16, 1, 4}
	OIDSigningCertificate   = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 16, 2, 12}
	OIDSigningCertificateV2 = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 16, 2, 47}
	OIDExtendedKeyUsage     = asn1.ObjectIdentifier{2, 5, 29, 37}
)

// Imprint is a MessageImprint.
type Imprint struct {
	Hash   pkix.AlgorithmIdentifier
	Digest []byte
}

// Request is a TimeStampReq.
type Request struct {
	Version         int
	Imprint         Imprint
	Policy          asn1.ObjectIdentifier `asn1:"optional"`
	Nonce           *big.Int              `asn1:"optional"`
	WantCertificate bool                  `asn1:"optional"`
}

// Response is a TimeStampResp.
type Response struct {
	Status struct {
		Code int      // 0 and 1 mean that a token follows
		Text []string `asn1:"optional"`
	}
	Token asn1.RawValue `asn1:"optional"`
}

// Info is a TSTInfo, the content that an authority signs.
type Info struct {
	Version  int
	Policy   asn1.ObjectIdentifier
	Imprint  Imprint
	Serial   *big.Int
	Time     time.Time `asn1:"generalized"` //nolint:misspell // a keyword of encoding/asn1.
	Accuracy struct {
		Seconds int32 `asn1:"optional"`
		Millis  int32 `asn1:"optional,tag:0"`
		Micros  int32 `asn1:"optional,tag:1"`
	} `asn1:"optional"`
	Ordering   bool             `asn1:"optional"`
	Nonce      *big.Int         `asn1:"optional"`
	Authority  asn1.RawValue    `asn1:"optional,tag:0"`
	Extensions []pkix.Extension `asn1:"optional,tag:1"`
}

// SigningCertificate is the attribute of that name, in either version.
type SigningCertificate struct{ Certificates []CertificateID }

// CertificateID is an ESSCertID or an ESSCertIDv2, without the optional issuer.
type CertificateID struct {
	Hash   pkix.AlgorithmIdentifier `asn1:"optional"` // default: SHA-1 in version 1, and SHA-256 in version 2
	Digest []byte
}
