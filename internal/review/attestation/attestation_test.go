package attestation

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport/linuxudstpm"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/testing/swtpmtest"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/meter/enrolment"
	"github.com/lacre-metrology/lacre/meter/tpm"
)

type file = enrolment.File

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func der(path string) []byte {
	block, _ := pem.Decode(must(os.ReadFile(path)))
	return block.Bytes
}

func subjectOf(f *file) Subject {
	return Subject{NetworkID: f.NetworkID.Bytes(), MeterID: f.MeterID, Key: f.Key, TLSSPKI: f.TLSSPKI.Bytes()}
}

func admits(t *testing.T, e Examiner, f *file, want string) {
	t.Helper()
	if findings, err := e.Admit(f, subjectOf(f), time.Now()); !strings.Contains(strings.Join(findings, "\n"), want) {
		t.Errorf("got %q and %v, want %q", findings, err, want)
	}
}

func refuses(t *testing.T, e Examiner, f *file, want string) {
	t.Helper()
	if _, err := e.Admit(f, subjectOf(f), time.Now()); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// A bench is a key in a software TPM, and an examiner who trusts the TPM's maker.
type bench struct {
	*swtpmtest.Chip
	Examiner
	key   *tpm.Key
	chain [][]byte
}

func newBench(t *testing.T) *bench {
	chip := must(swtpmtest.Start(t))
	return &bench{chip, Examiner{Makers: must(x509.ParseCertificates(der(chip.Root))), Secret: digest.Digest{1}},
		must(tpm.Generate(chip.Socket, filepath.Join(t.TempDir(), "key.pem"))), [][]byte{der(chip.Issuer)}}
}

// enrol returns an enrolment that answers a challenge of each examiner.
func (b *bench) enrol(examiners ...Examiner) *file {
	var challenges []*enrolment.Challenge
	for _, e := range examiners {
		challenges = append(challenges, must(e.Challenge(b.enrol(), time.Now())))
	}
	f := &file{NetworkID: digest.Digest{7}, MeterID: "car", Chain: b.chain}
	check(b.key.Enrol(f, challenges...))
	return f
}

// certify returns the maker's certificate for a key.
func (b *bench) certify(key crypto.PublicKey, asTPM bool) []byte {
	c := &x509.Certificate{Subject: pkix.Name{CommonName: "chip 1"}, NotAfter: time.Now().AddDate(1, 0, 0)}
	if asTPM {
		c.ExtraExtensions = must(x509.ParseCertificate(b.enrol().Chain[0])).Extensions
	}
	//nolint:forbidigo // only the serial number and the signature are random, not a key.
	return must(x509.CreateCertificate(rand.Reader, c, must(x509.ParseCertificate(der(b.Issuer))), key,
		must(x509.ParsePKCS1PrivateKey(der(b.IssuerKey)))))
}

func TestPossession(t *testing.T) {
	for _, key := range []crypto.Signer{testrand.Ed25519(t), testrand.ECDSA(t, elliptic.P256())} {
		f := &file{MeterID: "car"}
		check(f.Sign(key))
		admits(t, Examiner{}, f, "nothing shows where")
		other := &file{}
		check(other.Sign(testrand.Ed25519(t)))
		for want, change := range map[string]func(*file){
			"for network": func(f *file) { f.NetworkID[0]++ }, "for meter": func(f *file) { f.MeterID = "van" },
			"for TLS key": func(f *file) { f.TLSSPKI[0]++ }, "for key": func(f *file) { f.Key = other.Key },
		} {
			changed := *f
			change(&changed)
			refuses(t, Examiner{}, &changed, "not signed by the key")
			_, err := Examiner{}.Check(f, subjectOf(&changed), time.Now())
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	}
}

func TestASignatureOfTheWrongFormIsExplained(t *testing.T) {
	f := &file{MeterID: "car"}
	check(f.Sign(testrand.ECDSA(t, elliptic.P256())))
	key := must(f.SignedBy())
	der := signature.ToDER(f.Signature)
	high := f.Signature
	high[32] = 0x80
	for remedy, sig := range map[string][]byte{"replace S by n - S": high, "not DER": der} {
		f.Signature = sig
		refuses(t, Examiner{}, f, remedy)
		_, err := open(enrolment.Attested{Signature: sig}, key, nil)
		if err == nil || !strings.Contains(err.Error(), remedy) {
			t.Errorf("an attestation: got %v, want %q", err, remedy)
		}
	}
}

func TestSecureElement(t *testing.T) {
	b, key := newBench(t), testrand.ECDSA(t, elliptic.P256())
	f := &file{MeterID: "car", Chain: [][]byte{b.certify(key.Public(), false), b.chain[0]}}
	check(f.Sign(key))
	admits(t, b.Examiner, f, `certified this key as "CN=chip 1"`)
	refuses(t, Examiner{}, f, "only claims")
	refuses(t, newBench(t).Examiner, f, "not from a trusted maker")
	if _, err := b.Check(f, subjectOf(f), time.Now().AddDate(2, 0, 0)); !errors.Is(err, ErrExpired) {
		t.Errorf("an expired certificate: %v", err)
	}
	check(f.Sign(testrand.ECDSA(t, elliptic.P256())))
	refuses(t, b.Examiner, f, "for another key")
}

func TestTPM(t *testing.T) {
	b := newBench(t)
	f, second := b.enrol(b.Examiner), Examiner{Makers: b.Makers, Secret: digest.Digest{2}}
	admits(t, b.Examiner, f, "cannot leave it")
	admits(t, b.Examiner, f, "did not measure its boot")
	if late := must(b.Admit(f, subjectOf(f), time.Now().AddDate(0, 0, 32))); !slices.Contains(late,
		"warning: the challenge is more than 30 days old") {
		t.Errorf("no warning in %q", late)
	}
	for _, e := range []Examiner{second, {Makers: b.Makers}, {Secret: b.Secret}} {
		if r := must(e.Check(f, subjectOf(f), time.Now())); r.Unproven == nil || len(r.Findings) != 1 {
			t.Errorf("an examiner who cannot check the claim gets %+v", r)
		}
	}

	device, firmware := must(linuxudstpm.Open(b.Socket)), digest.Plain([]byte("firmware"))
	must(tpm2.PCRExtend{PCRHandle: tpm2.AuthHandle{Handle: 9, Auth: tpm2.PasswordAuth(nil)},
		Digests: tpm2.TPMLDigestValues{Digests: []tpm2.TPMTHA{{HashAlg: tpm2.TPMAlgSHA256, Digest: firmware[:]}}},
	}.Execute(device))
	f = b.enrol(b.Examiner, second)
	for _, e := range []Examiner{b.Examiner, second} {
		admits(t, e, f, "PCR 9 is "+digest.Plain(append(make([]byte, 32), firmware[:]...)).String())
	}

	// The maker supplies the certificate of the P-256 endorsement key separately.
	ek := must(tpm2.CreatePrimary{PrimaryHandle: tpm2.TPMRHEndorsement,
		InPublic: tpm2.New2B(tpm2.ECCEKTemplate)}.Execute(device))
	must(tpm2.FlushContext{FlushHandle: ek.ObjectHandle}.Execute(device))
	b.chain = [][]byte{b.certify(must(tpm2.Pub(*must(ek.OutPublic.Contents()))), true), b.chain[0]}
	admits(t, b.Examiner, b.enrol(b.Examiner), "cannot leave it")
}

func TestForgedTPM(t *testing.T) {
	b, stranger := newBench(t), newBench(t)
	genuine, early, foreign := b.enrol(b.Examiner), b.enrol(), stranger.enrol()
	soft := testrand.ECDSA(t, elliptic.P256())
	edit := func(area *[]byte, change func(*tpm2.TPMTPublic)) {
		p := must(tpm2.Unmarshal[tpm2.TPMTPublic](*area))
		change(p)
		*area = tpm2.Marshal(p)
	}
	// imitate replaces the attestation key with a key in software, which signs changed attestations.
	imitate := func(f *file, change func(*tpm2.TPMSAttest)) {
		edit(&f.TPM.AttestationKey, func(p *tpm2.TPMTPublic) {
			point, raw := must(p.Unique.ECC()), must(soft.PublicKey.Bytes())
			point.X.Buffer, point.Y.Buffer = raw[1:33], raw[33:]
		})
		for _, a := range []*enrolment.Attested{&f.TPM.Certify, &f.TPM.Quote} {
			info := must(tpm2.Unmarshal[tpm2.TPMSAttest](a.Info))
			change(info)
			a.Info = tpm2.Marshal(info)
			a.Signature = must(signature.Sign(soft, signature.P256, a.Info))
		}
	}
	forge := func(name, want string, change func(*file)) *file {
		f := must(enrolment.Parse(genuine.Encode()))
		change(f)
		check(f.Sign(b.key))
		t.Run(name, func(t *testing.T) { refuses(t, b.Examiner, f, want) })
		return f
	}
	forge("no certificate", "no certificate", func(f *file) { f.Chain = nil })
	forge("authority", "an authority's", func(f *file) { f.Chain = f.Chain[1:] })
	forge("own root", "trusted maker", func(f *file) { f.Chain = append(slices.Clone(foreign.Chain), der(stranger.Root)) })
	forge("other product", "not that of a TPM", func(f *file) { f.Chain[0] = b.certify(soft.Public(), false) })
	forge("other chip", "is wrong", func(f *file) { f.Chain[0] = b.certify(soft.Public(), true) })
	forge("TPM as secure element", "for another key", func(f *file) { f.TPM = nil })
	forge("no answer", "only claims", func(f *file) { f.TPM = early.TPM })
	forge("redated answer", "is wrong", func(f *file) { f.TPM.Answers[0].IssuedAtUnix++ })
	forge("other meter", "another enrolment", func(f *file) { f.MeterID = "van" })
	forge("other network", "another enrolment", func(f *file) { f.NetworkID[0]++ })
	forge("old quote", "boot state: it was made for another", func(f *file) { f.TPM.Quote = early.TPM.Quote })
	forge("foreign quote", "did not sign", func(f *file) { f.TPM.Quote = foreign.TPM.Quote })
	forge("foreign certification", "did not sign", func(f *file) { f.TPM.Certify = foreign.TPM.Certify })
	forge("quote as certification", "did not certify", func(f *file) { f.TPM.Certify = f.TPM.Quote })
	forge("certification as quote", "did not report", func(f *file) { f.TPM.Quote = f.TPM.Certify })
	forge("PCR value", "did not report", func(f *file) { f.TPM.PCRs[7][0]++ })
	forge("PCR selection", "did not report", func(f *file) {
		imitate(f, func(a *tpm2.TPMSAttest) {
			if q, err := a.Attested.Quote(); err == nil {
				q.PCRSelect.PCRSelections[0].PCRSelect = []byte{0, 0xff, 0xff}
			}
		})
	})
	forge("external data", "did not produce", func(f *file) { imitate(f, func(a *tpm2.TPMSAttest) { a.Magic++ }) })
	forge("unrestricted", "not restricted", func(f *file) { f.TPM.AttestationKey = f.TPM.Key })
	forge("misstated attributes", "did not certify", func(f *file) {
		edit(&f.TPM.Key, func(p *tpm2.TPMTPublic) { p.ObjectAttributes.NoDA = false })
	})
	for want, change := range map[string]func(*tpm2.TPMTPublic){
		"can be copied":  func(p *tpm2.TPMTPublic) { p.ObjectAttributes.FixedTPM = false },
		"out of the TPM": func(p *tpm2.TPMTPublic) { p.ObjectAttributes.FixedParent = false },
		"not generated":  func(p *tpm2.TPMTPublic) { p.ObjectAttributes.SensitiveDataOrigin = false },
		"signing only":   func(p *tpm2.TPMTPublic) { p.ObjectAttributes.Decrypt = true },
		"SHA-256 name":   func(p *tpm2.TPMTPublic) { p.NameAlg = tpm2.TPMAlgSHA1 },
	} {
		forge("key "+want, want, func(f *file) { edit(&f.TPM.Key, change) })
		forge("attestation key "+want, want, func(f *file) { edit(&f.TPM.AttestationKey, change) })
	}

	// The owner of a real TPM can neither reuse its answer for an imitation, nor make it answer for one.
	f := forge("reused answer", "is wrong", func(f *file) { imitate(f, func(*tpm2.TPMSAttest) {}) })
	err := b.key.Enrol(f, must(Examiner{Makers: b.Makers, Secret: digest.Digest{2}}.Challenge(f, time.Now())))
	if err == nil || !strings.Contains(err.Error(), "cannot decrypt") {
		t.Errorf("a challenge for an attestation key in software: %v", err)
	}
	check(genuine.Sign(soft))
	refuses(t, b.Examiner, genuine, "did not certify")
}

// FuzzEvidence signs its input, as an attacker with an attestation key in software can.
func FuzzEvidence(f *testing.F) {
	signer := must(ecdsa.ParseRawPrivateKey(elliptic.P256(), digest.Digest{1}.Bytes())) // the same in every worker
	key := must(signature.KeyOf(signature.P256, signer.Public()))
	area := tpm2.ECCSRKTemplate
	area.ObjectAttributes.Decrypt, area.ObjectAttributes.SignEncrypt = false, true
	area.Unique = tpm2.NewTPMUPublicID(tpm2.TPMAlgECC, &tpm2.TPMSECCPoint{
		X: tpm2.TPM2BECCParameter{Buffer: key.Raw()[1:33]}, Y: tpm2.TPM2BECCParameter{Buffer: key.Raw()[33:]}})
	info := func(kind tpm2.TPMST, what tpm2.TPMUAttest) []byte {
		return tpm2.Marshal(tpm2.TPMSAttest{Magic: tpm2.TPMGeneratedValue, Type: kind, Attested: what,
			ExtraData: tpm2.TPM2BData{Buffer: new(file).Nonce()}})
	}
	f.Add(tpm2.Marshal(area), info(tpm2.TPMSTAttestCertify, tpm2.NewTPMUAttest(tpm2.TPMSTAttestCertify,
		&tpm2.TPMSCertifyInfo{Name: tpm2.TPM2BName{Buffer: nameOf(tpm2.Marshal(area))}})),
		info(tpm2.TPMSTAttestQuote, tpm2.NewTPMUAttest(tpm2.TPMSTAttestQuote, &tpm2.TPMSQuoteInfo{})))
	f.Add(tpm2.Marshal(area), info(tpm2.TPMSTAttestQuote, tpm2.NewTPMUAttest(tpm2.TPMSTAttestQuote,
		&tpm2.TPMSQuoteInfo{})), []byte{})
	f.Fuzz(func(t *testing.T, area, certify, quote []byte) {
		signed := func(b []byte) enrolment.Attested {
			return enrolment.Attested{Info: b, Signature: must(signature.Sign(signer, signature.P256, b))}
		}
		evidence := &enrolment.TPM{Key: area, AttestationKey: area, Certify: signed(certify), Quote: signed(quote)}
		if checkTPM(&file{TPM: evidence}, key) == nil {
			t.Error("evidence without PCRs was accepted")
		}
	})
}
