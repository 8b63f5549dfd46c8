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

var oidPSS = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 10}

// checkSigner checks that the signed attributes name the signer's certificate, and that it is fit for time stamps.
func checkSigner(signed *pkcs7.PKCS7, signer *x509.Certificate) error {
	var named rfc3161.SigningCertificate
	a, err := algorithm{hash: crypto.SHA256}, signed.UnmarshalSignedAttribute(rfc3161.OIDSigningCertificateV2, &named)
	if err != nil { // SHA-1 only selects a certificate here, and is the default of many authorities
		a.hash, err = crypto.SHA1, signed.UnmarshalSignedAttribute(rfc3161.OIDSigningCertificate, &named)
	}
	if err == nil && len(named.Certificates) > 0 && named.Certificates[0].Hash.Algorithm != nil {
		a, err = algorithmOf(named.Certificates[0].Hash)
	}
	if err != nil || len(named.Certificates) == 0 || !bytes.Equal(named.Certificates[0].Digest, a.sum(signer.Raw)) {
		return errors.New("the token's signed attributes do not name the signer's certificate")
	}
	critical := slices.ContainsFunc(signer.Extensions, func(e pkix.Extension) bool {
		return e.Critical && e.Id.Equal(rfc3161.OIDExtendedKeyUsage)
	})
	if !critical || len(signer.UnknownExtKeyUsage) > 0 ||
		!slices.Equal(signer.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageTimeStamping}) {
		return errors.New("the signer's certificate is not reserved for time stamps")
	}
	if key, ok := signer.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() < 2048 {
		return fmt.Errorf("the signer's RSA key has %d bits, want at least 2048", key.N.BitLen())
	}
	return nil
}

func checkSignature(signed *pkcs7.PKCS7, signer *x509.Certificate) error {
	info := signed.Signers[0]
	a, err := algorithmOf(info.DigestAlgorithm)
	switch scheme := info.DigestEncryptionAlgorithm.Algorithm; {
	case err != nil:
		return err
	case scheme.Equal(pkcs7.OIDDigestAlgorithmECDSASHA1):
		return errors.New("it uses SHA-1")
	case !scheme.Equal(oidPSS):
		return signed.VerifyWithChainAtTime(nil, time.Time{}) // Authorities.Verify checks the chain
	}
	// Package pkcs7 lacks RSA-PSS.
	var digest []byte
	if signed.UnmarshalSignedAttribute(pkcs7.OIDAttributeMessageDigest, &digest) != nil ||
		!bytes.Equal(digest, a.sum(signed.Content)) {
		return errors.New("it is for other content")
	}
	attributes, err := asn1.MarshalWithParams(info.AuthenticatedAttributes, "set")
	if err != nil {
		return err
	}
	return signer.CheckSignature(a.pss, attributes, info.EncryptedDigest)
}
