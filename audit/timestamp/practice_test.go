package timestamp

// These tests generate what real authorities and archives produce.

import (
	"crypto"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"math/big"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/internal/formats/rfc3161"
	"github.com/lacre-metrology/lacre/internal/testing/devtsa"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
)

const passedLimit = "until 2001-01-01\n"

func decode[T any](der []byte) (value T) {
	must(asn1.Unmarshal(der, &value))
	return value
}

func encode(value any) asn1.RawValue { return asn1.RawValue{FullBytes: must(asn1.Marshal(value))} }

func respondChanged(a *devtsa.Authority, change func(*rfc3161.SignedData)) []byte {
	token := decode[rfc3161.Token](decode[rfc3161.Response](respond(a)).Token.FullBytes)
	change(&token.Signed)
	return must(asn1.Marshal(rfc3161.Response{Token: encode(token)}))
}

func respondIncluding(a *devtsa.Authority, others ...*devtsa.Authority) []byte {
	return respondChanged(a, func(s *rfc3161.SignedData) {
		for _, other := range others {
			s.Certificates = append(s.Certificates, asn1.RawValue{FullBytes: other.Certificate.Raw})
		}
	})
}

func list(authorities ...*devtsa.Authority) (file string) {
	for _, a := range authorities {
		file += string(a.PEM())
	}
	return file
}

// newCA certifies key. The certificate is self-signed if issuer is nil.
func newCA(name string, key crypto.Signer, issuer *devtsa.Authority, extra ...pkix.Extension) *devtsa.Authority {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: inYears(-1), NotAfter: inYears(9),
		SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true, ExtraExtensions: extra}
	if issuer == nil {
		issuer = &devtsa.Authority{Key: key, Certificate: template}
	}
	der := must(x509.CreateCertificate(nil, template, issuer.Certificate, key.Public(), issuer.Key))
	return &devtsa.Authority{Key: key, Certificate: must(x509.ParseCertificate(der))}
}

// labelPSS labels an RSA key id-RSASSA-PSS. That invalidates the certificate's signature, which a listed one can lack.
func labelPSS(a *devtsa.Authority) *devtsa.Authority {
	const keyField = 6
	parts := decode[[]asn1.RawValue](a.Certificate.Raw)
	fields := decode[[]asn1.RawValue](parts[0].FullBytes)
	key := decode[[]asn1.RawValue](fields[keyField].FullBytes)
	key[0] = encode([]asn1.ObjectIdentifier{{1, 2, 840, 113549, 1, 1, 10}})
	fields[keyField] = encode(key)
	parts[0] = encode(fields)
	return &devtsa.Authority{Key: a.Key, Certificate: must(x509.ParseCertificate(encode(parts).FullBytes))}
}

func expect(t *testing.T, want, name, file string, response []byte) {
	t.Helper()
	if got := outcome(file, response); got != want {
		t.Errorf("%s: %s, want %s", name, got, want)
	}
}

func TestUnsignedAdditionsAreSkipped(t *testing.T) {
	a := newAuthority(t)
	otherKind := asn1.RawValue{Class: asn1.ClassContextSpecific, Tag: 1, IsCompound: true, Bytes: asn1.NullBytes}
	for name, change := range map[string]func(*rfc3161.SignedData){
		"an attribute certificate": func(s *rfc3161.SignedData) { s.Certificates = append(s.Certificates, otherKind) },
		"an unreadable one": func(s *rfc3161.SignedData) {
			s.Certificates = append(s.Certificates, encode([]int{1}))
		},
		"an OCSP response": func(s *rfc3161.SignedData) { s.Revocations = append(s.Revocations, otherKind) },
	} {
		expect(t, "trusted", name, list(a), respondChanged(a, change))
	}
}

func TestAttributesAreVerifiedAsReceived(t *testing.T) {
	a := newAuthority(t)
	reversed := func(copies int, sign bool) []byte {
		return respondChanged(a, func(s *rfc3161.SignedData) {
			signer := &s.Signers[0]
			var attributes []asn1.RawValue
			must(asn1.UnmarshalWithParams(signer.Attributes.FullBytes, &attributes, "tag:0"))
			slices.Reverse(attributes)
			encoded := must(asn1.MarshalWithParams(slices.Repeat(attributes, copies), "tag:0"))
			signer.Attributes = decode[asn1.RawValue](encoded)
			if sign {
				signer.Signature = must(crypto.SignMessage(a.Key, nil, must(signer.SignedBytes()), crypto.SHA256))
			}
		})
	}
	expect(t, "trusted", "signed unsorted", list(a), reversed(1, true))
	expect(t, "untrusted", "reordered after signing", list(a), reversed(1, false))
	expect(t, "untrusted", "repeated", list(a), reversed(2, true))
}

func TestKeysReservedForPSS(t *testing.T) {
	plain := newCA("root", testrand.RSA(t), nil)
	root := labelPSS(plain)
	unit := issue(t, plain, func(c *x509.Certificate) { c.SignatureAlgorithm = x509.SHA512WithRSAPSS })
	pkcs1 := issue(t, plain, func(*x509.Certificate) {})
	expect(t, "trusted", "PSS", list(root), respond(unit))
	expect(t, "untrusted", "PKCS #1 v1.5", list(root), respond(pkcs1))
	expect(t, "limited", "a listed signer", passedLimit+list(root, unit), respond(unit))
	expect(t, "limited", "an unsupported signature", passedLimit+list(root, pkcs1), respond(pkcs1))
	expect(t, "limited", "the key's other label", passedLimit+list(root, plain), respond(pkcs1))
}

func TestNoOtherPathLiftsALimit(t *testing.T) {
	root := newCA("root", newKey(t), nil)
	other := newCA("other", newKey(t), nil)
	middle := newCA("middle", newKey(t), root)
	crossed := newCA("middle", middle.Key, other)
	unit := issue(t, middle, func(*x509.Certificate) {})
	for name, file := range map[string]string{
		"a duplicate":                  list(middle, root, middle),
		"a cross-signed certificate":   list(middle, other),
		"the issuer of its twin":       list(root, middle, crossed, other),
		"the key under another name":   list(newCA("renamed", root.Key, nil), middle),
		"an issuer only for the token": list(other, root, middle, unit),
	} {
		expect(t, "limited", name, passedLimit+file, respondIncluding(unit, crossed))
	}
	expect(t, "refused", "a gap that a token can leave open", passedLimit+list(root, unit), respond(unit))
	expect(t, "trusted", "a gap with a line", passedLimit+list(other)+"until 9999-12-31\n"+list(unit), respond(unit))
	expect(t, "trusted", "a namesake", passedLimit+list(newCA("root", newKey(t), nil), root, middle), respond(unit))
}

func TestExtensionsOfIssuers(t *testing.T) {
	usage := func(purpose int) pkix.Extension {
		purposes := []asn1.ObjectIdentifier{{1, 3, 6, 1, 5, 5, 7, 3, purpose}}
		return pkix.Extension{Id: rfc3161.OIDExtendedKeyUsage, Value: encode(purposes).FullBytes}
	}
	critical := func(value string, id ...int) pkix.Extension {
		return pkix.Extension{Id: id, Critical: true, Value: []byte(value)}
	}
	policy := critical("\x30\x06\x30\x04\x06\x02\x2a\x03", 2, 5, 29, 32) // 1.2.3
	requirePolicy := critical("\x30\x03\x80\x01\x00", 2, 5, 29, 36)
	root := newCA("root", newKey(t), nil)
	check := func(want, name string, extensions ...pkix.Extension) {
		middle := newCA("middle", newKey(t), root, extensions...)
		unit := issue(t, middle, func(c *x509.Certificate) { c.ExtraExtensions = append(c.ExtraExtensions, policy) })
		expect(t, want, name, list(root), respondIncluding(unit, middle))
	}
	check("trusted", "for time stamps", usage(8))
	check("untrusted", "only for OCSP", usage(9))
	check("trusted", "qcStatements", critical("\x30\x00", 1, 3, 6, 1, 5, 5, 7, 1, 3))
	check("untrusted", "an unknown extension", critical("\x30\x00", 2, 999))
	check("trusted", "a required policy", requirePolicy, policy)
	check("untrusted", "a missing policy", requirePolicy)
}

func TestAWeakIssuerIsRefused(t *testing.T) {
	root := newCA("root", must(rsa.GenerateKey(nil, 1024)), nil) //nolint:forbidigo // only its size matters.
	expect(t, "untrusted", "1,024 bits", list(root), respond(issue(t, root, func(*x509.Certificate) {})))
}
