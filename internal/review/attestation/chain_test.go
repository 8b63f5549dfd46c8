package attestation

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/formats/chipcert"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
)

// A holder is a certificate with its private key.
type holder struct {
	*x509.Certificate
	key ed25519.PrivateKey
}

func year(n int) time.Time { return time.Date(n, 1, 1, 0, 0, 0, 0, time.UTC) }

func authority(name string) *x509.Certificate {
	return &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: year(2000), NotAfter: year(9000)}
}

// issue certifies the template's key, or else a new one. Without an issuer, the certificate is self-signed. Its serial
// number has leading zeros.
func issue(t *testing.T, issuer *holder, template *x509.Certificate) *holder {
	key := testrand.Ed25519(t)
	if template.PublicKey == nil {
		template.PublicKey = key.Public()
	}
	if issuer == nil {
		issuer = &holder{template, key}
	}
	serial := []byte("serial")
	template.SerialNumber = new(big.Int).SetBytes(serial)
	raw := must(x509.CreateCertificate(nil, template, issuer.Certificate, template.PublicKey, issuer.key))
	parts := must(x509.ParseCertificate(raw)) // its fields point into raw
	copy(raw, bytes.Replace(raw, serial, []byte("\x00\x00rial"), 1))
	copy(parts.Signature, ed25519.Sign(issuer.key, parts.RawTBSCertificate))
	return &holder{must(chipcert.Parse(raw)), key}
}

// enrolElement returns the enrolment of a secure element.
func enrolElement(chip *holder, intermediates ...*holder) *file {
	f := &file{MeterID: "car", Chain: [][]byte{chip.Raw}}
	for _, intermediate := range intermediates {
		f.Chain = append(f.Chain, intermediate.Raw)
	}
	check(f.Sign(chip.key))
	return f
}

func TestNamesMatchAcrossStringTypes(t *testing.T) {
	root := issue(t, nil, authority("root"))
	e := Examiner{Makers: []*x509.Certificate{root.Certificate}}
	enrolUnder := func(name string, key ed25519.PrivateKey) *file {
		inUTF8 := pkix.RDNSequence{{{Type: asn1.ObjectIdentifier{2, 5, 4, 3},
			Value: asn1.RawValue{Tag: asn1.TagUTF8String, Bytes: []byte(name)}}}}
		issuer := &holder{&x509.Certificate{RawSubject: must(asn1.Marshal(inUTF8))}, key}
		intermediate := issue(t, issuer, authority("intermediate"))
		return enrolElement(issue(t, intermediate, &x509.Certificate{NotAfter: year(9000)}), intermediate)
	}
	admits(t, e, enrolUnder("root", root.key), `the maker "CN=root"`)
	refuses(t, e, enrolUnder("other", root.key), ErrMaker.Error())
	refuses(t, e, enrolUnder("root", testrand.Ed25519(t)), ErrMaker.Error())
}

// TestExpiry limits each certificate of a chain in turn to the years from 2018 to 2028.
func TestExpiry(t *testing.T) {
	justAfter := year(2028).Add(time.Second)
	for limited, name := range []string{`"CN=root"`, `"CN=intermediate"`, "the chip's certificate"} {
		templates := []*x509.Certificate{authority("root"), authority("intermediate"), {NotAfter: year(9000)}}
		templates[limited].NotBefore = year(2018)
		templates[limited].NotAfter = year(2028)
		root := issue(t, nil, templates[0])
		intermediate := issue(t, root, templates[1])
		f := enrolElement(issue(t, intermediate, templates[2]), intermediate)
		for i, c := range []struct {
			examiner    Examiner
			stated, now time.Time
			want        error
		}{
			{Examiner{}, year(2018), year(2018), nil},
			{Examiner{}, year(2028), year(2028), nil},
			{Examiner{}, year(2020), justAfter, ErrExpired}, // backdating does not help
			{Examiner{}, year(2020), year(2017), ErrNotYetValid},
			{Examiner{AcceptExpired: true}, year(2060), year(2060), nil},
			{Examiner{AcceptExpired: true}, year(2020), year(2017), ErrNotYetValid},
			{Examiner{Retrospective: true}, year(2020), year(2060), nil},
			{Examiner{Retrospective: true}, justAfter, year(2060), ErrExpired},
			{Examiner{Retrospective: true}, time.Unix(0, 0), year(2060), ErrExpired},
		} {
			subject := subjectOf(f)
			subject.IssuedAt = c.stated
			c.examiner.Makers = []*x509.Certificate{root.Certificate}
			findings, err := c.examiner.Admit(f, subject, c.now)
			if !errors.Is(err, c.want) || err != nil && !strings.Contains(err.Error(), name) {
				t.Errorf("%s, case %d: got %v, want %v", name, i, err, c.want)
			}
			warned := strings.Contains(strings.Join(findings, "\n"), name+" expired at 2028-01-01")
			if err == nil && warned != c.now.After(year(2028)) {
				t.Errorf("%s, case %d: got %q, want a warning exactly after the expiry", name, i, findings)
			}
			c.examiner.Makers = []*x509.Certificate{issue(t, nil, authority("root")).Certificate}
			if _, err := c.examiner.Admit(f, subject, c.now); !errors.Is(err, ErrMaker) {
				t.Errorf("%s, case %d with another root: got %v, want %v", name, i, err, ErrMaker)
			}
		}
	}
}

func TestARenewedIntermediate(t *testing.T) {
	root := issue(t, nil, authority("root"))
	template := authority("intermediate")
	renewed := issue(t, root, template)
	template.NotAfter = year(2010)
	expired := issue(t, root, template)
	template.NotBefore = year(8000)
	template.NotAfter = year(9500)
	future := issue(t, root, template)

	e := Examiner{Makers: []*x509.Certificate{root.Certificate}}
	chip := issue(t, renewed, &x509.Certificate{NotBefore: year(2005), NotAfter: year(9000)})
	all := []*holder{expired, future, renewed}
	for i := range all {
		admits(t, e, enrolElement(chip, slices.Concat(all[i:], all[:i])...), "certified this key")
	}

	e.AcceptExpired = true
	late := issue(t, renewed, &x509.Certificate{NotBefore: year(2015), NotAfter: year(9000)})
	refuses(t, e, enrolElement(late, expired), "never valid")
}
