package timestamp

import (
	"bytes"
	"crypto"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/smallstep/pkcs7"

	"github.com/lacre-metrology/lacre/internal/formats/rfc3161"
	"github.com/lacre-metrology/lacre/internal/testing/devtsa"
	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

var data = []byte("a statement")

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newKey(t testing.TB) crypto.Signer { return testrand.ECDSA(t, elliptic.P256()) }

func inYears(n int) time.Time { return today.AddDate(n, 0, 0) }

var today = time.Now().UTC().Truncate(24 * time.Hour)

func newAuthority(t testing.TB) *devtsa.Authority {
	return must(devtsa.New("test", newKey(t), inYears(9)))
}

func respond(a *devtsa.Authority) []byte {
	return must(a.Respond(must(Request(data, crypto.SHA256, big.NewInt(7)))))
}

// issue returns a certificate for time stamps, with the given changes. It is self-signed if the issuer is nil.
func issue(t testing.TB, issuer *devtsa.Authority, change func(*x509.Certificate)) *devtsa.Authority {
	a := newAuthority(t)
	subject := pkix.Name{CommonName: "Unit\n1", Organization: []string{"Clocks"}} //nolint:misspell // Go's name.
	template := &x509.Certificate{Subject: subject, SerialNumber: a.Certificate.SerialNumber,
		NotBefore: inYears(-1), NotAfter: inYears(9), ExtraExtensions: a.Certificate.Extensions}
	change(template)
	if issuer == nil {
		issuer = &devtsa.Authority{Key: a.Key, Certificate: template}
	}
	random := rand.Reader //nolint:forbidigo // only for the salt of RSA-PSS.
	der := must(x509.CreateCertificate(random, template, issuer.Certificate, a.Key.Public(), issuer.Key))
	a.Certificate = must(x509.ParseCertificate(der))
	return a
}

func TestTrustEndsWithTheChainOrAtTheUsersDate(t *testing.T) {
	ca := func(name string, years int) func(*x509.Certificate) {
		return func(c *x509.Certificate) {
			c.Subject.CommonName, c.NotAfter = name, inYears(years)
			c.IsCA, c.BasicConstraintsValid, c.ExtraExtensions = true, true, nil
		}
	}
	root := issue(t, nil, ca("root", 20))
	middle := issue(t, root, ca("middle", 5))
	unit := issue(t, middle, func(*x509.Certificate) {})
	until := func(years int) []byte { return []byte("until " + inYears(years).Format(time.DateOnly) + "\n") }
	for name, c := range map[string]struct {
		file  [][]byte
		years int // 0 if the response is refused
	}{
		"the chain":               {[][]byte{root.PEM(), middle.PEM()}, 5},
		"the signer in DER":       {[][]byte{unit.Certificate.Raw}, 9},
		"a limit on the root":     {[][]byte{unit.PEM(), middle.PEM(), until(2), root.PEM()}, 2},
		"a limit on a duplicate":  {[][]byte{until(2), unit.PEM(), until(3), unit.PEM(), unit.PEM()}, 2},
		"a limit on another":      {[][]byte{until(2), newAuthority(t).PEM(), unit.PEM()}, 9},
		"a limit beyond expiry":   {[][]byte{until(30), unit.PEM()}, 9},
		"a limit that has passed": {[][]byte{until(-1), unit.PEM()}, 0},
		"a gap in the chain":      {[][]byte{root.PEM()}, 0},
		"a namesake":              {[][]byte{issue(t, nil, ca("middle", 5)).PEM()}, 0},
		"joined on Windows": {[][]byte{[]byte("subject=x\r\n"), bytes.TrimSpace(root.PEM()), []byte("\ufeff"),
			bytes.ToUpper(until(2)), bytes.ReplaceAll(middle.PEM(), []byte("\n"), []byte(" \r\n\r\n  "))}, 2},
	} {
		who, _, end, err := must(ParseAuthorities(slices.Concat(c.file...))).Verify(data, respond(unit))
		if (err != nil) != (c.years == 0) || err == nil && (who != "Unit 1 (Clocks)" || !end.Equal(inYears(c.years))) {
			t.Errorf("%s: %q until %v, %v; want %d years", name, who, end, err, c.years)
		}
	}
}

func TestBadFilesOfAuthorities(t *testing.T) {
	good := string(newAuthority(t).PEM())
	twice := &pem.Block{Type: "CERTIFICATE", Bytes: bytes.Repeat(newAuthority(t).Certificate.Raw, 2)}
	for _, text := range []string{"", "no certificate", good[:200], good[:200] + "\n" + good, good[5:] + good,
		"until 01/02/2030\n" + good, good + "until 2030-01-01\n", "until 2030-01-01\nuntil 2031-01-01\n" + good,
		good + strings.Repeat(" ", MaxAuthoritiesBytes), string(pem.EncodeToMemory(twice))} {
		if _, err := ParseAuthorities([]byte(text)); err == nil {
			t.Errorf("%.80q is accepted", text)
		}
	}
}

func TestUnfitResponsesAreRefused(t *testing.T) {
	a := newAuthority(t)
	sha1 := rfc3161.Imprint{Hash: pkix.AlgorithmIdentifier{Algorithm: pkcs7.OIDDigestAlgorithmSHA1}, Digest: data}
	var refusal rfc3161.Response
	refusal.Status.Code, refusal.Status.Text = 2, []string{"no credit"}
	weak := must(rsa.GenerateKey(rand.Reader, 1024)) //nolint:forbidigo // only its size matters.
	// Each value claims the rest of the input, beyond the end of its parent.
	var overlapping []byte
	for range 25 {
		overlapping = append([]byte{0x30, 2, 0x30, byte(len(overlapping))}, overlapping...)
	}
	for want, response := range map[string][]byte{
		"for data with digest": must(a.Respond(must(Request([]byte("other"), crypto.SHA384, nil)))),
		"want SHA-256":         must(a.Respond(must(asn1.Marshal(rfc3161.Request{Version: 1, Imprint: sha1})))),
		"no credit":            must(asn1.Marshal(refusal)),
		"1024 bits":            respond(must(devtsa.New("weak", weak, inYears(1)))),
		"signature":            respond(&devtsa.Authority{Key: newKey(t), Certificate: a.Certificate}),
		"not an RFC 3161":      append(respond(a), 5, 0),
		"in DER": must(asn1.Marshal(rfc3161.Response{
			Token: asn1.RawValue{Tag: asn1.TagSequence, IsCompound: true, Bytes: overlapping}})),
		"not reserved": respond(issue(t, nil, func(c *x509.Certificate) { c.ExtraExtensions = nil })),
		"reserved for time stamps": respond(issue(t, nil, func(c *x509.Certificate) { // not critical
			c.ExtraExtensions, c.ExtKeyUsage = nil, []x509.ExtKeyUsage{x509.ExtKeyUsageTimeStamping}
		})),
	} {
		if _, err := Parse(data, response); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestEachFaultOfASignedTokenHasItsOwnMessage(t *testing.T) {
	type parts struct {
		info        rfc3161.Info
		content     []byte // replaces info
		contentType asn1.ObjectIdentifier
		attribute   asn1.ObjectIdentifier
		ids         []rfc3161.CertificateID
	}
	a := newAuthority(t)
	other := asn1.ObjectIdentifier{2, 999}
	var request rfc3161.Request
	must(asn1.Unmarshal(must(Request(data, crypto.SHA256, nil)), &request))
	for want, change := range map[string]func(*parts){
		"content type 2.999":   func(p *parts) { p.contentType = other },
		"not a TSTInfo":        func(p *parts) { p.content = data },
		"version 2, want 1":    func(p *parts) { p.info.Version = 2 },
		"negative part":        func(p *parts) { p.info.Accuracy = rfc3161.Accuracy{Seconds: 1, Micros: -1} },
		"critical extension":   func(p *parts) { p.info.Extensions = []pkix.Extension{{Id: other, Critical: true}} },
		"of either version":    func(p *parts) { p.attribute = other },
		"is empty":             func(p *parts) { p.ids = nil },
		"hash function 2.999":  func(p *parts) { p.ids[0].Hash.Algorithm = other },
		"they have the digest": func(p *parts) { p.ids[0].Digest[0]++ },
		"the year 1":           func(p *parts) { p.info.Time = time.Time{} },
	} {
		p := parts{
			info: rfc3161.Info{Version: 1, Policy: other, Imprint: request.Imprint, Serial: big.NewInt(1),
				Time: inYears(1)},
			contentType: rfc3161.OIDInfo,
			attribute:   rfc3161.OIDSigningCertificateV2,
			ids:         []rfc3161.CertificateID{{Digest: digestOf(crypto.SHA256, a.Certificate.Raw)}},
		}
		change(&p)
		if p.content == nil {
			p.content = must(asn1.Marshal(p.info))
		}
		signed := must(pkcs7.NewSignedData(p.content))
		signed.SetDigestAlgorithm(pkcs7.OIDDigestAlgorithmSHA256)
		signed.GetSignedData().ContentInfo.ContentType = p.contentType
		attributes := []pkcs7.Attribute{{Type: p.attribute, Value: rfc3161.SigningCertificate{Certificates: p.ids}}}
		must(0, signed.AddSigner(a.Certificate, a.Key, pkcs7.SignerInfoConfig{ExtraSignedAttributes: attributes}))
		response := must(asn1.Marshal(rfc3161.Response{Token: asn1.RawValue{FullBytes: must(signed.Finish())}}))

		_, _, _, err := must(ParseAuthorities(a.PEM())).Verify(data, response)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// flipEachByte checks that no changed response is accepted with another meaning. CMS leaves some bytes unsigned.
func flipEachByte(t *testing.T, a *devtsa.Authority, response []byte) {
	t.Helper()
	trusted := must(ParseAuthorities(a.PEM()))
	who, date, end, err := trusted.Verify(data, response)
	if err != nil {
		t.Fatal(err)
	}
	for i := range response {
		changed := bytes.Clone(response)
		changed[i] ^= 1 << (i % 8)
		w, d, e, err := trusted.Verify(data, changed)
		inSignature := i >= len(response)-64
		if err == nil && (inSignature || w != who || !d.Equal(date) || !e.Equal(end)) {
			t.Errorf("with byte %d changed: %q, %v, %v", i, w, d, e)
		}
	}
}

func TestAChangedResponseGivesNoOtherDate(t *testing.T) {
	a := newAuthority(t)
	flipEachByte(t, a, respond(a))
}

// "openssl ts" cannot sign with RSA-PSS, but "openssl cms" can sign the same content.
func TestPSSAndAccuracy(t *testing.T) {
	testshort.StartsProcesses(t)
	testneed.Packages(t, "openssl")
	a := must(devtsa.New("PSS", testrand.RSA(t), inYears(9)))
	signer := filepath.Join(t.TempDir(), "signer.pem")
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(a.Key))})
	must(0, os.WriteFile(signer, append(key, a.PEM()...), 0o600))
	var request rfc3161.Request
	must(asn1.Unmarshal(must(Request(data, crypto.SHA512, nil)), &request))
	info := rfc3161.Info{Version: 1, Policy: asn1.ObjectIdentifier{2, 999}, Imprint: request.Imprint,
		Serial: big.NewInt(1), Time: inYears(1)}
	info.Accuracy.Seconds, info.Accuracy.Millis = 2, 500
	sign := func(flags string) []byte {
		args := strings.Fields("cms -keyopt rsa_padding_mode:pss -keyopt rsa_pss_saltlen:digest -sign -binary -nodetach " +
			"-md sha384 -outform DER " + flags)
		c := exec.CommandContext(t.Context(), "openssl", slices.Insert(args, 1, "-signer", signer)...)
		c.Stdin, c.Stderr = bytes.NewReader(must(asn1.Marshal(info))), t.Output()
		return must(asn1.Marshal(rfc3161.Response{Token: asn1.RawValue{FullBytes: must(c.Output())}}))
	}
	kind := "-econtent_type " + rfc3161.OIDInfo.String()
	response := sign("-cades " + kind)
	if got, want := must(Parse(data, response)).Date, info.Time.Add(3*time.Second); !got.Equal(want) {
		t.Errorf("the date is %v, want %v", got, want)
	}
	flipEachByte(t, a, response)
	for _, flags := range []string{"-cades", kind, "-noattr " + kind, "-cades -nocerts " + kind} {
		if _, err := Parse(data, sign(flags)); err == nil {
			t.Errorf("a token made with %s is accepted", flags)
		}
	}
}

func FuzzResponse(f *testing.F) {
	f.Add(respond(newAuthority(f)))
	stranger := must(ParseAuthorities(newAuthority(f).PEM()))
	f.Fuzz(func(t *testing.T, response []byte) {
		if _, _, _, err := stranger.Verify(data, response); err == nil {
			t.Error("an authority that signed nothing vouches for the response")
		}
	})
}

func FuzzAuthorities(f *testing.F) {
	f.Add(append([]byte("until 2030-01-01\n"), newAuthority(f).PEM()...))
	f.Add(newAuthority(f).Certificate.Raw)
	response := respond(newAuthority(f))
	f.Fuzz(func(t *testing.T, content []byte) {
		if a, err := ParseAuthorities(content); err == nil {
			if _, _, _, err := a.Verify(data, response); err == nil {
				t.Error("a stranger's response is accepted")
			}
		}
	})
}
