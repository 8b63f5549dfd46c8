package timestamp

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/internal/formats/rfc3161"
)

// verifySigner returns the certificate that signed a token. It checks the signature, and that the certificate is fit
// for time stamps, but not who issued it.
func verifySigner(signed *signedData) (*x509.Certificate, error) {
	signer, err := findSigner(signed)
	if err != nil {
		return nil, err
	}
	if err := checkCertificateID(signed, signer); err != nil {
		return nil, fmt.Errorf("the token's signed attributes do not name the signer's certificate: %w", err)
	}
	if err := checkKeyUsage(signer); err != nil {
		return nil, fmt.Errorf("the signer's certificate is not reserved for time stamps: %w", err)
	}
	if err := checkSignature(signed, signer); err != nil {
		return nil, fmt.Errorf("the token's signature is not accepted: %w", err)
	}
	var signedAt time.Time
	hasTime := signed.readAttribute(rfc3161.OIDSigningTime, &signedAt)
	if hasTime && (signedAt.Before(signer.NotBefore) || signedAt.After(signer.NotAfter)) {
		return nil, fmt.Errorf("the signer's certificate is not valid at the token's signing time, %s",
			signedAt.Format(time.RFC3339))
	}
	return signer, nil
}

// findSigner returns the certificate that a token names as its signer's.
func findSigner(signed *signedData) (*x509.Certificate, error) {
	var id rfc3161.IssuerAndSerial
	if _, err := asn1.Unmarshal(signed.signerInfo.ID.FullBytes, &id); err != nil {
		return nil, errors.New("the token does not identify its signer by issuer and serial number")
	}
	for _, certificate := range signed.certificates {
		if bytes.Equal(certificate.RawIssuer, id.Issuer.FullBytes) && certificate.SerialNumber.Cmp(id.Serial) == 0 {
			return certificate, nil
		}
	}
	if signed.certificateErr != nil {
		return nil, fmt.Errorf("the token includes no readable certificate of its signer: %w", signed.certificateErr)
	}
	return nil, errors.New("the token does not include its signer's certificate")
}

// checkCertificateID checks that the signed attributes have the hash of signer. The signature does not cover a token's
// certificates, so an attacker could otherwise substitute another certificate for the same key.
func checkCertificateID(signed *signedData, signer *x509.Certificate) error {
	ids, hash, err := readCertificateIDs(signed)
	if err != nil {
		return err
	}
	if len(ids) == 0 {
		return errors.New("their list of certificates is empty")
	}
	id := ids[0]
	if id.Hash.Algorithm != nil {
		explicit, err := algorithmByID(id.Hash)
		if err != nil {
			return err
		}
		hash = explicit.hash
	}
	want := digestOf(hash, signer.Raw)
	if !bytes.Equal(id.Digest, want) {
		return fmt.Errorf("they have the digest %.8x, want %.8x", id.Digest, want)
	}
	return nil
}

// readCertificateIDs returns the content of the attribute SigningCertificate, preferably of its version 2, and the
// default hash function of that version.
func readCertificateIDs(signed *signedData) ([]rfc3161.CertificateID, crypto.Hash, error) {
	var attribute rfc3161.SigningCertificate
	if signed.readAttribute(rfc3161.OIDSigningCertificateV2, &attribute) {
		return attribute.Certificates, crypto.SHA256, nil
	}
	// Many authorities still use version 1. Its SHA-1 only selects a certificate.
	if signed.readAttribute(rfc3161.OIDSigningCertificate, &attribute) {
		return attribute.Certificates, crypto.SHA1, nil
	}
	return nil, 0, errors.New("they have no valid SigningCertificate of either version")
}

// checkKeyUsage checks that signer may sign time stamps and nothing else (RFC 3161, section 2.3).
func checkKeyUsage(signer *x509.Certificate) error {
	if !slices.Contains(signer.ExtKeyUsage, x509.ExtKeyUsageTimeStamping) {
		return errors.New("it lacks the extended key usage timeStamping")
	}
	usages := len(signer.ExtKeyUsage) + len(signer.UnknownExtKeyUsage)
	if usages != 1 {
		return fmt.Errorf("it has %d extended key usages, want only timeStamping", usages)
	}
	isCritical := slices.ContainsFunc(signer.Extensions, func(e pkix.Extension) bool {
		return e.Critical && e.Id.Equal(rfc3161.OIDExtendedKeyUsage)
	})
	if !isCritical {
		return errors.New("its extended key usage is not critical")
	}
	return nil
}

// checkSignature checks the signature of a token. It covers the signed attributes, one of which is the digest of the
// content (RFC 5652, section 5.4).
func checkSignature(signed *signedData, signer *x509.Certificate) error {
	used, err := algorithmByID(signed.signerInfo.Hash)
	if err != nil {
		return err
	}
	signatureAlgorithm, err := used.withScheme(signed.signerInfo.Scheme)
	if err != nil {
		return err
	}
	if err := checkAlgorithm(signer, signatureAlgorithm); err != nil {
		return err
	}
	var signedDigest []byte
	if !signed.readAttribute(rfc3161.OIDMessageDigest, &signedDigest) {
		return errors.New("the signed attributes have no valid digest of the content")
	}
	want := digestOf(used.hash, signed.content)
	if !bytes.Equal(signedDigest, want) {
		return fmt.Errorf("it is for content with digest %.8x, want %.8x", signedDigest, want)
	}
	return signer.CheckSignature(signatureAlgorithm, signed.signedBytes, signed.signerInfo.Signature)
}
