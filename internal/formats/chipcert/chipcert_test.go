package chipcert

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"math/big"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testrand"
)

// selfSigned returns a certificate whose serial number is encoded as the given bytes.
func selfSigned(t testing.TB, serial string) []byte {
	key := testrand.Ed25519(t)
	placeholder := bytes.Repeat([]byte{0x55}, len(serial))
	template := &x509.Certificate{SerialNumber: new(big.Int).SetBytes(placeholder)}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	parts, err := x509.ParseCertificate(der) // its fields point into der
	if err != nil {
		t.Fatal(err)
	}
	copy(der, bytes.Replace(der, placeholder, []byte(serial), 1))
	copy(parts.Signature, ed25519.Sign(key, parts.RawTBSCertificate))
	return der
}

func TestTheSignatureCoversAnIrregularSerialNumber(t *testing.T) {
	verify := func(der []byte) error {
		c, err := Parse(der)
		if err != nil {
			t.Fatal(err)
		}
		return c.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature)
	}
	for _, serial := range []string{"\x01abc", "\x00\x00\x00\x05", "\x80abc", "\xff\xffab"} {
		der := selfSigned(t, serial)
		if err := verify(der); err != nil {
			t.Errorf("serial number %x: %v", serial, err)
		}
		der[bytes.Index(der, []byte(serial))]++
		if verify(der) == nil {
			t.Errorf("serial number %x was changed, but the signature is still valid", serial)
		}
	}
}

func TestPadding(t *testing.T) {
	der := selfSigned(t, "abcd")
	for _, filler := range []byte{0, 0x11, 0xff} {
		der[len(der)-1] = filler // a signature can end like the padding
		padded := slices.Concat(der, bytes.Repeat([]byte{filler}, 400))
		all, err := ParseAll(slices.Concat(padded, der, padded))
		if err != nil || len(all) != 3 || !bytes.Equal(all[2].Raw, der) {
			t.Errorf("padding %#x: got %d certificates and %v, want 3 intact ones", filler, len(all), err)
		}
		for _, tail := range [][]byte{der[:1], der[:100], der[1:], []byte("until 2030-01-01")} {
			if all, err := ParseAll(slices.Concat(padded, tail)); err == nil || len(all) != 1 {
				t.Errorf("tail %x: got %d certificates and %v, want one and an error", tail, len(all), err)
			}
		}
		if _, err := Parse(padded); err == nil {
			t.Error("Parse accepted padding")
		}
	}
}

func FuzzParseAll(f *testing.F) {
	f.Add(selfSigned(f, "abcd"))
	f.Add(append(selfSigned(f, "\x00\x00ab"), 0xff, 0xff))
	f.Fuzz(func(t *testing.T, data []byte) {
		all, _ := ParseAll(bytes.Clone(data))
		for _, c := range all {
			if !bytes.Contains(data, c.Raw) || !bytes.Contains(c.Raw, c.RawTBSCertificate) {
				t.Errorf("%x is not the input's certificate", c.Raw)
			}
		}
		strict, err := x509.ParseCertificates(data)
		if err == nil && !slices.EqualFunc(all, strict, (*x509.Certificate).Equal) {
			t.Errorf("got %d certificates, which differ from the %d of crypto/x509", len(all), len(strict))
		}
	})
}
