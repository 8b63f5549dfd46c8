package timestamp

import (
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/internal/formats/rfc3161"
)

// signedData is a token with one signer. It is decoded, but not verified.
type signedData struct {
	content        []byte
	signerInfo     rfc3161.SignerInfo
	signedBytes    []byte
	attributes     map[string][]asn1.RawValue // the values in signedBytes, by object identifier
	certificates   []*x509.Certificate
	certificateErr error // why the last unreadable X.509 certificate was skipped
}

func parseSignedData(der []byte) (*signedData, error) {
	var token rfc3161.Token
	if _, err := asn1.Unmarshal(der, &token); err != nil || !token.Type.Equal(rfc3161.OIDSignedData) {
		return nil, errors.New("the token is malformed: it is not a CMS SignedData in DER")
	}
	if err := checkContentType(token.Signed.Content.Type); err != nil {
		return nil, err
	}
	if count := len(token.Signed.Signers); count != 1 {
		return nil, fmt.Errorf("the token has %d signers, want 1", count)
	}
	signed := &signedData{content: token.Signed.Content.Bytes, signerInfo: token.Signed.Signers[0]}
	if err := signed.parseAttributes(); err != nil {
		return nil, err
	}
	for _, encoded := range token.Signed.Certificates {
		if encoded.Class != asn1.ClassUniversal {
			continue // another kind of certificate (RFC 5652, section 10.2.2)
		}
		certificate, err := x509.ParseCertificate(encoded.FullBytes)
		if err != nil {
			signed.certificateErr = err // the chain may not need this one
			continue
		}
		completeCertificate(certificate)
		signed.certificates = append(signed.certificates, certificate)
	}
	return signed, nil
}

func checkContentType(contentType asn1.ObjectIdentifier) error {
	if !contentType.Equal(rfc3161.OIDInfo) {
		return fmt.Errorf("the token has content type %.100s, want %s (TSTInfo)", contentType, rfc3161.OIDInfo)
	}
	return nil
}

func (s *signedData) parseAttributes() (err error) {
	s.signedBytes, err = s.signerInfo.SignedBytes()
	if err != nil {
		return err
	}
	var attributes []rfc3161.Attribute
	if _, err := asn1.UnmarshalWithParams(s.signedBytes, &attributes, "set"); err != nil {
		return errors.New("the token's signed attributes are malformed")
	}
	s.attributes = make(map[string][]asn1.RawValue)
	for _, attribute := range attributes {
		id := attribute.Type.String()
		if _, repeated := s.attributes[id]; repeated {
			return fmt.Errorf("the token has the signed attribute %.100s twice", id)
		}
		s.attributes[id] = attribute.Values
	}
	return nil
}

// readAttribute decodes a signed attribute into value, and reports whether the attribute has exactly one valid value.
func (s *signedData) readAttribute(id asn1.ObjectIdentifier, value any) bool {
	values := s.attributes[id.String()]
	if len(values) != 1 {
		return false
	}
	_, err := asn1.Unmarshal(values[0].FullBytes, value)
	return err == nil
}
