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
	"crypto/rsa"
	_ "crypto/sha512" // registers SHA-384 and SHA-512
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/smallstep/pkcs7"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/internal/rfc3161"
)

// algorithm is a supported hash function.
type algorithm struct {
	hash crypto.Hash
	oid  asn1.ObjectIdentifier
	pss  x509.SignatureAlgorithm
}

var algorithms = []algorithm{
	{crypto.SHA256, pkcs7.OIDDigestAlgorithmSHA256, x509.SHA256WithRSAPSS},
	{crypto.SHA384, pkcs7.OIDDigestAlgorithmSHA384, x509.SHA384WithRSAPSS},
	{crypto.SHA512, pkcs7.OIDDigestAlgorithmSHA512, x509.SHA512WithRSAPSS},
}

var oidPSS = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 10}

func algorithmOf(id pkix.AlgorithmIdentifier) (algorithm, error) {
	for _, a := range algorithms {
		if a.oid.Equal(id.Algorithm) {
			return a, nil
		}
	}
	return algorithm{}, fmt.Errorf("the token uses the hash function %s, want SHA-256, SHA-384 or SHA-512", id.Algorithm)
}

func (a algorithm) sum(data []byte) []byte {
	h := a.hash.New()
	h.Write(data)
	return h.Sum(nil)
}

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

// Verify checks that a trusted authority time-stamped data. It returns the authority's name, the date by which the data
// existed, and the end of the trust in the signer. After that end, the response counts only if it is known to be older.
func (a *Authorities) Verify(data, response []byte) (authority string, date, end time.Time, err error) {
	t, err := Parse(data, response)
	if err != nil {
		return "", date, end, err
	}
	authority = name(t.Signer)
	options := x509.VerifyOptions{Roots: a.roots, Intermediates: x509.NewCertPool(), CurrentTime: t.made,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageTimeStamping}}
	for _, c := range t.certificates {
		options.Intermediates.AddCert(c)
	}
	chains, err := t.Signer.Verify(options)
	if err != nil {
		return "", date, end, fmt.Errorf("the signer %.100q is not a trusted authority: %w", authority, err)
	}
	end = a.end(chains)
	if t.Date.After(end) || t.made.IsZero() { // for the zero time, package x509 has used the clock
		return "", date, end, fmt.Errorf("the token is dated %s, but %.100q is trusted only until %s",
			t.Date.Format(time.RFC3339), authority, end.Format(time.RFC3339))
	}
	return authority, t.Date, end, nil
}

// name returns a certificate's common name and organisation as one line of printable text.
func name(c *x509.Certificate) string {
	text, o := c.Subject.CommonName, c.Subject.Organization //nolint:misspell // the field's name.
	if text == "" {
		text = c.Subject.String()
	} else if len(o) > 0 && !strings.Contains(text, o[0]) {
		text += " (" + o[0] + ")"
	}
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }), " ")
}
