// Package devtsa is a time-stamping authority for development networks, attacks and tests. Its certificate states
// that it has no legal effect, so every verifier that names the authority shows this.
//
// Source: RFC 3161.
package devtsa

import (
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"io"
	"math/big"
	"net/http"
	"time"

	"github.com/smallstep/pkcs7"

	"github.com/lacre-metrology/lacre/internal/formats/rfc3161"
)

var (
	oidTimeStamping = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 3, 8}
	oidPolicy       = asn1.ObjectIdentifier{2, 999, 1} // under the arc for examples
)

// Authority signs time stamps with this machine's clock.
type Authority struct {
	Key         crypto.Signer // ECDSA or RSA
	Certificate *x509.Certificate
}

// New returns an authority with a self-signed certificate that is valid until the given time.
func New(name string, key crypto.Signer, until time.Time) (*Authority, error) {
	usage, err := asn1.Marshal([]asn1.ObjectIdentifier{oidTimeStamping})
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name + " (no legal effect)"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: until, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtraExtensions: []pkix.Extension{{Id: rfc3161.OIDExtendedKeyUsage, Critical: true, Value: usage}}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	certificate, err := x509.ParseCertificate(der)
	return &Authority{Key: key, Certificate: certificate}, err
}

// PEM returns the certificate for a file of authorities.
func (a *Authority) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.Certificate.Raw})
}

// Respond returns the response to a request. It signs with the hash function of the request.
func (a *Authority) Respond(request []byte) ([]byte, error) {
	var r rfc3161.Request
	if _, err := asn1.Unmarshal(request, &r); err != nil {
		return nil, err
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 128))
	if err != nil {
		return nil, err
	}
	info := rfc3161.Info{Version: 1, Policy: oidPolicy, Imprint: r.Imprint, Serial: serial, Time: time.Now().UTC(),
		Nonce: r.Nonce}
	info.Accuracy.Seconds = 1 // the encoding drops fractions of a second
	content, err := asn1.Marshal(info)
	if err != nil {
		return nil, err
	}
	signed, err := pkcs7.NewSignedData(content)
	if err != nil {
		return nil, err
	}
	signed.SetDigestAlgorithm(r.Imprint.Hash.Algorithm)
	signed.GetSignedData().Version, signed.GetSignedData().ContentInfo.ContentType = 3, rfc3161.OIDInfo
	id := sha256.Sum256(a.Certificate.Raw)
	named := rfc3161.SigningCertificate{Certificates: []rfc3161.CertificateID{{Digest: id[:]}}}
	if err := signed.AddSigner(a.Certificate, a.Key, pkcs7.SignerInfoConfig{
		ExtraSignedAttributes: []pkcs7.Attribute{{Type: rfc3161.OIDSigningCertificateV2, Value: named}}}); err != nil {
		return nil, err
	}
	token, err := signed.Finish()
	if err != nil {
		return nil, err
	}
	return asn1.Marshal(rfc3161.Response{Token: asn1.RawValue{FullBytes: token}})
}

// ServeHTTP answers a request that was posted over HTTP.
func (a *Authority) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 4<<10))
	if err == nil {
		body, err = a.Respond(body)
	}
	if err != nil {
		http.Error(w, "post an RFC 3161 request; this authority has no legal effect", http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/timestamp-reply")
	_, _ = w.Write(body) // the client is gone if this fails
}
