package timestamp

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/smallstep/pkcs7"

	"github.com/lacre-metrology/lacre/internal/rfc3161"
)

const minRSABits = 2048

// oidPSS identifies the signature scheme RSA-PSS.
var oidPSS = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 10}

// verifySigner returns the certificate that signed a token. It checks the signature, and that the certificate is fit
// for time stamps, but not who issued it.
func verifySigner(signed *pkcs7.PKCS7) (*x509.Certificate, error) {
	if len(signed.Signers) != 1 {
		return nil, fmt.Errorf("the token has %d signers, want 1", len(signed.Signers))
	}
	signer := signed.GetOnlySigner()
	if signer == nil {
		return nil, errors.New("the token does not include its signer's certificate")
	}
	if err := checkCertificateID(signed, signer); err != nil {
		return nil, fmt.Errorf("the token's signed attributes do not name the signer's certificate: %w", err)
	}
	if err := checkKeyUsage(signer); err != nil {
		return nil, fmt.Errorf("the signer's certificate is not reserved for time stamps: %w", err)
	}
	if key, isRSA := signer.PublicKey.(*rsa.PublicKey); isRSA && key.N.BitLen() < minRSABits {
		return nil, fmt.Errorf("the signer's RSA key has %d bits, want at least %d", key.N.BitLen(), minRSABits)
	}
	if err := checkSignature(signed, signer); err != nil {
		return nil, fmt.Errorf("the token's signature is not accepted: %w", err)
	}
	return signer, nil
}

// checkCertificateID checks that the signed attributes have the hash of signer. The signature does not cover a token's
// certificates, so an attacker could otherwise substitute another certificate for the same key.
func checkCertificateID(signed *pkcs7.PKCS7, signer *x509.Certificate) error {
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
func readCertificateIDs(signed *pkcs7.PKCS7) ([]rfc3161.CertificateID, crypto.Hash, error) {
	var attribute rfc3161.SigningCertificate
	if err := signed.UnmarshalSignedAttribute(rfc3161.OIDSigningCertificateV2, &attribute); err == nil {
		return attribute.Certificates, crypto.SHA256, nil
	}
	// Many authorities still use version 1. Its SHA-1 only selects a certificate.
	if err := signed.UnmarshalSignedAttribute(rfc3161.OIDSigningCertificate, &attribute); err == nil {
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

// checkSignature checks the signature of a token that has exactly one signer.
func checkSignature(signed *pkcs7.PKCS7, signer *x509.Certificate) error {
	signerInfo := signed.Signers[0]
	used, err := algorithmByID(signerInfo.DigestAlgorithm)
	if err != nil {
		return err
	}
	scheme := signerInfo.DigestEncryptionAlgorithm.Algorithm
	switch {
	case scheme.Equal(pkcs7.OIDDigestAlgorithmECDSASHA1): // this scheme overrides the hash function above
		return errors.New("it uses SHA-1")
	case scheme.Equal(oidPSS):
		return checkPSSSignature(signed, signer, used)
	default:
		// Without roots, this call checks no chain. Authorities.Verify does that.
		return signed.VerifyWithChainAtTime(nil, time.Time{})
	}
}

// checkPSSSignature checks an RSA-PSS signature, which package pkcs7 does not support. The signature covers the signed
// attributes, one of which is the digest of the content (RFC 5652, section 5.4).
func checkPSSSignature(signed *pkcs7.PKCS7, signer *x509.Certificate, used algorithm) error {
	var signedDigest []byte
	if err := signed.UnmarshalSignedAttribute(pkcs7.OIDAttributeMessageDigest, &signedDigest); err != nil {
		return errors.New("the signed attributes have no valid digest of the content")
	}
	want := digestOf(used.hash, signed.Content)
	if !bytes.Equal(signedDigest, want) {
		return fmt.Errorf("it is for content with digest %.8x, want %.8x", signedDigest, want)
	}
	signerInfo := signed.Signers[0]
	attributes, err := asn1.MarshalWithParams(signerInfo.AuthenticatedAttributes, "set")
	if err != nil {
		return err
	}
	return signer.CheckSignature(used.pss, attributes, signerInfo.EncryptedDigest)
}
