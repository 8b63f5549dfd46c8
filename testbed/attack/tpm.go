package attack

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/google/go-tpm/tpm2"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/review/attestation"
	"github.com/lacre-metrology/lacre/meter/enrolment"
)

var claimedTPM = Scenario{
	Name:     "claimed-tpm",
	Attacker: "a manufacturer keeps a meter's key in a file, imitates a TPM, and copies a real TPM's certificate",
	Answer:   "the notified body's check refuses the enrolment, because only the real TPM can answer its challenge",
	Record:   "none: the registration is not drafted",
	run:      claimTPM,
}

func claimTPM(_ context.Context, s *stage) (string, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", err
	}
	// The attacker lacks the private key of the first certificate, and issued the second.
	maker, copied, errCopied := certifyChip()
	_, homemade, errHomemade := certifyChip()
	if err := errors.Join(errCopied, errHomemade); err != nil {
		return "", err
	}
	body := attestation.Examiner{Makers: []*x509.Certificate{maker}, Secret: digest.Plain([]byte(rand.Text()))}
	f := &enrolment.File{NetworkID: s.networkID, MeterID: "claimed-tpm", Chain: [][]byte{copied}}
	if err := imitateTPM(f, key, nil); err != nil {
		return "", err
	}
	challenge, err := body.Challenge(f, time.Now())
	if err != nil {
		return "", fmt.Errorf("the imitation must pass every check before the challenge: %w", err)
	}
	guess := []enrolment.Answer{{Issuer: challenge.Issuer, IssuedAtUnix: challenge.IssuedAtUnix,
		Credential: digest.Plain(challenge.Blob).Bytes()}}
	var seen []string
	for _, try := range []struct {
		name    string
		chip    []byte
		answers []enrolment.Answer
		want    error
	}{
		{"a homemade certificate", homemade, guess, attestation.ErrMaker},
		{"no answer", copied, nil, attestation.ErrUnanswered},
		{"a guessed answer", copied, guess, attestation.ErrAnswer},
	} {
		f.Chain[0] = try.chip
		if err := imitateTPM(f, key, try.answers); err != nil {
			return "", err
		}
		subject := attestation.Subject{NetworkID: s.networkID[:], MeterID: f.MeterID, Key: f.Key}
		if _, err := body.Admit(f, subject, time.Now()); !errors.Is(err, try.want) {
			return "", succeeded("with %s, the check returned %v, want %v", try.name, err, try.want)
		}
		seen = append(seen, fmt.Sprintf("%s: %v", try.name, try.want))
	}
	return strings.Join(seen, "; "), nil
}

// imitateTPM signs an enrolment with everything that a TPM would attest. The key also acts as the attestation key.
func imitateTPM(f *enrolment.File, key *ecdsa.PrivateKey, answers []enrolment.Answer) error {
	point, err := key.PublicKey.Bytes()
	if err != nil {
		return err
	}
	area := tpm2.Marshal(tpm2.TPMTPublic{Type: tpm2.TPMAlgECC, NameAlg: tpm2.TPMAlgSHA256,
		ObjectAttributes: tpm2.TPMAObject{FixedTPM: true, FixedParent: true, SensitiveDataOrigin: true,
			SignEncrypt: true, Restricted: true},
		Parameters: tpm2.NewTPMUPublicParms(tpm2.TPMAlgECC, &tpm2.TPMSECCParms{CurveID: tpm2.TPMECCNistP256}),
		Unique: tpm2.NewTPMUPublicID(tpm2.TPMAlgECC, &tpm2.TPMSECCPoint{
			X: tpm2.TPM2BECCParameter{Buffer: point[1:33]}, Y: tpm2.TPM2BECCParameter{Buffer: point[33:]}})})
	f.TPM = &enrolment.TPM{Key: area, AttestationKey: area, Answers: answers,
		PCRs: make([]digest.Digest, enrolment.PCRs)}
	attest := func(a *enrolment.Attested, kind tpm2.TPMST, what tpm2.TPMUAttest) (err error) {
		a.Info = tpm2.Marshal(tpm2.TPMSAttest{Magic: tpm2.TPMGeneratedValue, Type: kind, Attested: what,
			ExtraData: tpm2.TPM2BData{Buffer: f.Nonce()}})
		a.Signature, err = signature.Sign(key, signature.P256, a.Info)
		return err
	}
	name := append([]byte{0, byte(tpm2.TPMAlgSHA256)}, digest.Plain(area).Bytes()...)
	certified := tpm2.NewTPMUAttest(tpm2.TPMSTAttestCertify, &tpm2.TPMSCertifyInfo{Name: tpm2.TPM2BName{Buffer: name}})
	quoted := tpm2.NewTPMUAttest(tpm2.TPMSTAttestQuote, &tpm2.TPMSQuoteInfo{
		PCRSelect: tpm2.TPMLPCRSelection{PCRSelections: []tpm2.TPMSPCRSelection{
			{Hash: tpm2.TPMAlgSHA256, PCRSelect: []byte{0xff, 0xff, 0}}}},
		PCRDigest: tpm2.TPM2BDigest{Buffer: digest.Plain(make([]byte, enrolment.PCRs*digest.Size)).Bytes()}})
	return errors.Join(attest(&f.TPM.Certify, tpm2.TPMSTAttestCertify, certified),
		attest(&f.TPM.Quote, tpm2.TPMSTAttestQuote, quoted), f.Sign(key))
}

// certifyChip returns the root of a new maker, and its certificate for an endorsement key that is then discarded.
func certifyChip() (root *x509.Certificate, chip []byte, _ error) {
	maker, errMaker := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	endorsement, errChip := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	name, errName := asn1.Marshal(struct {
		Directory pkix.RDNSequence `asn1:"explicit,tag:4"`
	}{pkix.RDNSequence{{{Type: asn1.ObjectIdentifier{2, 23, 133, 2, 1}, Value: "id:00000000"}}}}) // TPM manufacturer
	if err := errors.Join(errMaker, errChip, errName); err != nil {
		return nil, nil, err
	}
	root = &x509.Certificate{Subject: pkix.Name{CommonName: "example chip maker"}, IsCA: true,
		BasicConstraintsValid: true, NotAfter: time.Now().AddDate(1, 0, 0)}
	der, errMaker := x509.CreateCertificate(rand.Reader, root, root, maker.Public(), maker)
	chip, errChip = x509.CreateCertificate(rand.Reader, &x509.Certificate{NotAfter: root.NotAfter,
		ExtraExtensions: []pkix.Extension{{Id: asn1.ObjectIdentifier{2, 5, 29, 17}, Critical: true, Value: name}}},
		root, endorsement.Public(), maker)
	root, err := x509.ParseCertificate(der)
	return root, chip, errors.Join(errMaker, errChip, err)
}
