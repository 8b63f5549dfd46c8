package certfile

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/platform/userfile/userfiletest"
)

func encode(label string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der}))
}

type example struct {
	name    string
	content string
	shape   string // for each item, its number of certificates, or "t" for text
	wantErr string
}

// examples returns files in which every certificate is der.
func examples(t testing.TB) (all []example, der []byte) {
	key := testrand.Ed25519(t)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: strings.Repeat("a", 60)}}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	one := encode(Label, der)
	unended := strings.TrimSpace(one)
	privateKey := encode("PRIVATE KEY", []byte("key"))
	return []example{
		{name: "empty"},
		{name: "DER", content: string(der) + string(der), shape: "11"},
		{name: "PEM", content: one + one, shape: "11"},
		{name: "CR LF", content: strings.ReplaceAll(one, "\n", "\r\n"), shape: "1"},
		{name: "CR", content: strings.ReplaceAll(one, "\n", "\r"), shape: "1"},
		{name: "UTF-16", content: string(userfiletest.UTF16(one)), shape: "1"},
		{name: "white space", content: strings.ReplaceAll(one, "\n", " \n\n\t\u00a0"), shape: "1"},
		{name: "byte-order marks", content: "\ufeff" + unended + "\ufeff" + one, shape: "11"},
		{name: "no line ends between blocks", content: unended + unended, shape: "11"},
		{name: "no line end after BEGIN", content: strings.Replace(one, "\n", "", 1), shape: "1"},
		{name: "text", content: "subject=a\n" + unended + "until 2030-01-01\n" + one, shape: "t1t1"},
		{name: "a header", content: strings.Replace(one, "\n", "\nComment: a\n\n", 1), shape: "1"},
		{name: "another label", content: encode("X509 CERTIFICATE", der), shape: "1"},
		{name: "two in a block", content: encode(Label, slices.Concat(der, der)), shape: "2"},
		{name: "a key", content: strings.TrimSpace(privateKey) + one, shape: "ttt1"},
		{name: "a truncated key", content: privateKey[:30] + "\n" + one, shape: "tt1"},
		{name: "commented out", content: "# " + BeginLine + "\n# " + EndLine + "\n" + one, shape: "tt1"},
		{name: "a ruler in a comment", content: "# -----" + BeginLine + "\n" + one, shape: "t1"},
		{name: "a header under another label", shape: strings.Repeat("t", strings.Count(one, "\n")+1),
			content: strings.Replace(encode("X509 CERTIFICATE", der), "\n", "\nuntil: 2030-01-01\n", 1)},
		{name: "a stray END", content: one + EndLine, shape: "1t"},

		{name: "truncated DER", content: string(der[:len(der)-1]), wantErr: "DER that is not a valid certificate"},
		{name: "truncated PEM", content: one + one[:100], wantErr: "certificate 2 is damaged: it has no END line"},
		{name: "interrupted", content: one[:100] + one, wantErr: "another block begins"},
		{name: "bad base64", content: one[:40] + "!" + one[41:], wantErr: "not valid PEM"},
		{name: "an empty block", content: encode(Label, nil), wantErr: "it is empty"},
		{name: "not a certificate", content: encode(Label, der[1:]), wantErr: "x509"},
		{name: "an archive", content: "PK\x03\x04", wantErr: "ZIP"},
	}, der
}

func TestParse(t *testing.T) {
	all, der := examples(t)
	for _, e := range all {
		t.Run(e.name, func(t *testing.T) {
			items, err := Parse([]byte(e.content))
			if e.wantErr != "" {
				if err == nil || !strings.Contains(err.Error(), e.wantErr) {
					t.Fatalf("got %v, want an error with %q", err, e.wantErr)
				}
				return
			}
			if got := shapeOf(items); err != nil || got != e.shape {
				t.Fatalf("got the items %q and %v, want %q", got, err, e.shape)
			}
			for _, item := range items {
				for _, certificate := range item.Certificates {
					if !bytes.Equal(certificate.Raw, der) {
						t.Errorf("got the certificate %x, want %x", certificate.Raw, der)
					}
				}
			}
		})
	}
}

func shapeOf(items []Item) string {
	var shape strings.Builder
	for _, item := range items {
		if item.Certificates == nil {
			shape.WriteString("t")
		} else {
			shape.WriteString(strconv.Itoa(len(item.Certificates)))
		}
	}
	return shape.String()
}

func FuzzParse(f *testing.F) {
	all, _ := examples(f)
	for _, e := range all {
		f.Add([]byte(e.content))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		items, err := Parse(content)
		if err != nil {
			return
		}
		for _, item := range items {
			if (len(item.Certificates) == 0) == (item.Text == "") {
				t.Fatalf("%+v must be either certificates or text", item)
			}
			if item.Text == BeginLine {
				t.Fatal("a damaged certificate was returned as text")
			}
			for _, certificate := range item.Certificates {
				again, err := Parse([]byte(encode(Label, certificate.Raw)))
				if err != nil || shapeOf(again) != "1" || !again[0].Certificates[0].Equal(certificate) {
					t.Fatalf("%x does not survive a round trip: %v", certificate.Raw, err)
				}
			}
		}
	})
}
