package attestation

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/google/go-tpm/tpm2"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/formats/chipcert"
	"github.com/lacre-metrology/lacre/meter/enrolment"
)

// Challenge checks a TPM's enrolment, and returns a challenge that only the certified TPM can answer. The examiner
// keeps no record of it.
func (e Examiner) Challenge(f *enrolment.File, now time.Time) (*enrolment.Challenge, error) {
	if f.TPM == nil {
		return nil, errors.New("the enrolment claims no TPM, so it needs no challenge")
	}
	if len(e.Makers) == 0 || e.Secret.IsZero() {
		return nil, errors.New("a challenge needs --makers and --challenge-secret")
	}
	if _, err := e.Check(f, Subject{NetworkID: f.NetworkID[:], MeterID: f.MeterID, Key: f.Key}, now); err != nil {
		return nil, err
	}
	key, err := endorsementKey(f.Chain[0])
	if err != nil {
		return nil, err
	}
	c := &enrolment.Challenge{Issuer: e.mac("issuer"), MeterID: f.MeterID, IssuedAtUnix: now.Unix()}
	c.Blob, c.Seed, err = tpm2.CreateCredential(rand.Reader, key, nameOf(f.TPM.AttestationKey),
		e.credential(f, c.IssuedAtUnix))
	return c, err
}

// answered returns the time of the examiner's newest challenge that the file answers.
func (e Examiner) answered(f *enrolment.File) (issued time.Time, err error) {
	err = ErrUnanswered
	for _, a := range f.TPM.Answers {
		if e.Secret.IsZero() || a.Issuer != e.mac("issuer") {
			continue
		}
		if !hmac.Equal(a.Credential, e.credential(f, a.IssuedAtUnix)) {
			return time.Time{}, ErrAnswer
		}
		issued, err = time.Unix(max(issued.Unix(), a.IssuedAtUnix), 0), nil
	}
	return issued, err
}

// credential covers everything that an answer vouches for, so that the answer is useless in any other enrolment.
func (e Examiner) credential(f *enrolment.File, issuedAtUnix int64) []byte {
	return e.mac(fmt.Sprintf("credential %d %s %x %x %x %x", issuedAtUnix, f.NetworkID, f.MeterID, f.Key, f.Chain[0],
		f.TPM.AttestationKey)).Bytes()
}

func (e Examiner) mac(text string) digest.Digest {
	h := hmac.New(sha256.New, e.Secret[:])
	h.Write([]byte(text))
	return digest.Digest(h.Sum(nil))
}

// endorsementKey combines a certificate's key with the standard template, so that the meter chooses no parameter.
func endorsementKey(certificate []byte) (tpm2.LabeledEncapsulationKey, error) {
	leaf, err := chipcert.Parse(certificate)
	if err != nil {
		return nil, err
	}
	area := tpm2.RSAEKTemplate
	if key, ok := leaf.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() == 2048 && key.E == 65537 {
		area.Unique = tpm2.NewTPMUPublicID(tpm2.TPMAlgRSA, &tpm2.TPM2BPublicKeyRSA{Buffer: key.N.Bytes()})
	} else if key, err := signature.KeyOf(signature.P256, leaf.PublicKey); err == nil {
		area = tpm2.ECCEKTemplate
		area.Unique = tpm2.NewTPMUPublicID(tpm2.TPMAlgECC, &tpm2.TPMSECCPoint{
			X: tpm2.TPM2BECCParameter{Buffer: key.Raw()[1:33]}, Y: tpm2.TPM2BECCParameter{Buffer: key.Raw()[33:]}})
	} else {
		return nil, errors.New("the TPM's endorsement key is neither RSA-2048 nor P-256")
	}
	return tpm2.ImportEncapsulationKey(&area)
}
