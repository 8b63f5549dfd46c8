// Package chipcert parses X.509 certificates as the makers of TPMs issue and store them. Unlike crypto/x509, it
// accepts padding after a certificate, and serial numbers that have leading zeros or are negative.
//
// Source: RFC 5280, section 4.1.2.2; docs/reference/enrolment.md.
//
// Invariant: a parsed certificate keeps its original bytes, so its signature is checked over what the maker signed.
package chipcert

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

// Parse parses exactly one certificate in DER. It reads the serial number as unsigned.
func Parse(der []byte) (*x509.Certificate, error) {
	signed, serial := locate(der)
	if len(serial) == 0 {
		return nil, errors.New("it is not an X.509 certificate")
	}
	// Parse a copy whose serial number is positive and minimal.
	regular := bytes.Clone(der)
	_, placeholder := locate(regular)
	placeholder[0] = 1
	certificate, err := x509.ParseCertificate(regular)
	if err != nil {
		return nil, err
	}
	certificate.Raw = der
	certificate.RawTBSCertificate = signed
	certificate.SerialNumber = new(big.Int).SetBytes(serial)
	return certificate, nil
}

// locate returns the parts of der that are the TBSCertificate and the contents of the serial number, or nil.
func locate(der cryptobyte.String) (signed, serial cryptobyte.String) {
	var certificate, fields cryptobyte.String
	if !der.ReadASN1(&certificate, asn1.SEQUENCE) || !certificate.ReadASN1Element(&signed, asn1.SEQUENCE) {
		return nil, nil
	}
	unread := signed
	version := asn1.Tag(0).Constructed().ContextSpecific()
	if !unread.ReadASN1(&fields, asn1.SEQUENCE) || !fields.SkipOptionalASN1(version) ||
		!fields.ReadASN1(&serial, asn1.INTEGER) {
		return nil, nil
	}
	return signed, serial
}

// ParseAll parses concatenated certificates, each of which may be followed by padding. With an error, it also returns
// the certificates before the fault.
func ParseAll(data []byte) ([]*x509.Certificate, error) {
	var all []*x509.Certificate
	unread := cryptobyte.String(data)
	for !unread.Empty() {
		offset := len(data) - len(unread)
		var der cryptobyte.String
		if !unread.ReadASN1Element(&der, asn1.SEQUENCE) {
			return all, fmt.Errorf("no complete certificate begins at byte %d", offset)
		}
		certificate, err := Parse(der)
		if err != nil {
			return all, fmt.Errorf("at byte %d: %w", offset, err)
		}
		all = append(all, certificate)
		unread = skipPadding(unread)
	}
	return all, nil
}

// skipPadding removes a leading run of one byte, unless that byte begins a certificate. Makers differ in the byte: ST
// has used 0xff, and Nuvoton 0x11.
func skipPadding(data []byte) []byte {
	if len(data) == 0 || data[0] == byte(asn1.SEQUENCE) {
		return data
	}
	filler := data[0]
	for len(data) > 0 && data[0] == filler {
		data = data[1:]
	}
	return data
}
