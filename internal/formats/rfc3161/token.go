package rfc3161

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"math/big"
)

var (
	// OIDSignedData is the only valid Token.Type.
	OIDSignedData = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 2}
	// OIDContentType identifies the signed attribute that repeats Content.Type.
	OIDContentType = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 3}
	// OIDMessageDigest identifies the signed attribute with the hash of Content.Bytes.
	OIDMessageDigest = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 4}
	// OIDSigningTime identifies the optional signed attribute with the time of the signature.
	OIDSigningTime = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 5}
)

// Token is a TimeStampToken.
type Token struct {
	Type   asn1.ObjectIdentifier
	Signed SignedData `asn1:"explicit,tag:0"`
}

// SignedData is the type of that name in RFC 5652. No signature covers Certificates or Revocations, and archives add
// to both.
type SignedData struct {
	Version      int
	Hashes       asn1.RawValue
	Content      Content
	Certificates []asn1.RawValue `asn1:"optional,tag:0"` // of any kind, such as attribute certificates
	Revocations  []asn1.RawValue `asn1:"optional,tag:1"` // lists or OCSP responses (RFC 5940)
	Signers      []SignerInfo    `asn1:"set"`
}

// Content is an EncapsulatedContentInfo.
type Content struct {
	Type  asn1.ObjectIdentifier
	Bytes []byte `asn1:"explicit,tag:0"` // an encoded Info
}

// SignerInfo is the type of that name in RFC 5652.
type SignerInfo struct {
	Version    int
	ID         asn1.RawValue // an IssuerAndSerial, or a key's identifier
	Hash       pkix.AlgorithmIdentifier
	Attributes asn1.RawValue `asn1:"optional,tag:0"` // the signed ones
	Scheme     pkix.AlgorithmIdentifier
	Signature  []byte
}

// SignedBytes returns what Signature covers: the attributes, with the tag of a SET (RFC 5652, section 5.4). It keeps
// their order, because some authorities do not sort them as DER requires.
func (s SignerInfo) SignedBytes() ([]byte, error) {
	return asn1.Marshal(asn1.RawValue{Tag: asn1.TagSet, IsCompound: true, Bytes: s.Attributes.Bytes})
}

// IssuerAndSerial is an IssuerAndSerialNumber, which identifies a certificate.
type IssuerAndSerial struct {
	Issuer asn1.RawValue
	Serial *big.Int
}

// Attribute is the type of that name in RFC 5652.
type Attribute struct {
	Type   asn1.ObjectIdentifier
	Values []asn1.RawValue `asn1:"set"`
}
