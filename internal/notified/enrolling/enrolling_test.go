package enrolling

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/meter/enrolment"
	"github.com/lacre-metrology/lacre/platform/userfile/userfiletest"
)

func documents(t testing.TB) [][]byte {
	f := &enrolment.File{MeterID: "car", Chain: [][]byte{{1}}, TPM: &enrolment.TPM{Answers: []enrolment.Answer{{}}}}
	if err := f.Sign(testrand.Ed25519(t)); err != nil {
		t.Fatal(err)
	}
	return [][]byte{f.Encode(), Cover(digest.Digest{1}, digest.Digest{2})}
}

func TestSavedFilesKeepTheirDigest(t *testing.T) {
	for _, want := range documents(t) {
		crlf := strings.ReplaceAll(string(want), "\n", "\r\n")
		for _, saved := range [][]byte{bytes.TrimSpace(want), []byte("\ufeff" + crlf), userfiletest.UTF16(crlf)} {
			if got := Canonical(saved); !bytes.Equal(got, want) {
				t.Errorf("%q became %q", saved, got)
			}
		}
		if got := Canonical(append(want, "more"...)); got != nil {
			t.Errorf("trailing text was ignored in %q", got)
		}
	}
}

func TestConcatenatedCertificates(t *testing.T) {
	key, root := testrand.Ed25519(t), &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(nil, root, root, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	one := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	for text, want := range map[string]int{one + one: 2, one + "\ufeff" + one: 2, strings.TrimSpace(one) + one: 2,
		string(der) + "\xff\xff\xff" + string(der) + "\x00\x00": 2, string(der) + "\xff" + one: 0,
		one[:100] + one: 0, one + "# " + one: 0, "Example Root 2020\n" + one: 1,
		"until 2020-01-01\n" + one: 0, one + "Until" + "l: 2020-01-01\n": 0, "# until 2020-01-01\n" + one: 1} {
		if all, err := parseCertificates([]byte(text)); len(all) != want {
			t.Errorf("%q: got %d certificates and %v, want %d", text, len(all), err, want)
		}
	}
}

func FuzzFiles(f *testing.F) {
	for _, seed := range documents(f) {
		f.Add(seed)
	}
	f.Add((&enrolment.Challenge{Blob: []byte{1}, Seed: []byte{2}}).Encode())
	f.Add([]byte("-----BEGIN CERTIFICATE-----\nMAA=\n-----END CERTIFICATE-----\n"))
	f.Fuzz(func(t *testing.T, content []byte) {
		if once := Canonical(content); len(once) <= enrolment.MaxBytes && !bytes.Equal(Canonical(once), once) {
			t.Errorf("%q is not canonical", once)
		}
		if c, err := enrolment.ParseChallenge(content); err == nil && len(c.Blob) == 0 {
			t.Error("an empty challenge was accepted")
		}
		if all, err := parseCertificates(content); err == nil && len(all) == 0 {
			t.Error("an empty list of certificates was accepted")
		}
	})
}
