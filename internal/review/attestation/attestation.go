// Package attestation checks a meter's enrolment for a notified body, and issues the challenges for TPMs.
//
// Source: docs/reference/enrolment.md; docs/adr/0054-a-meter-proves-where-its-key-is.md.
//
// Invariants:
//   - Only the examiner's own list of makers is trusted, never the system's roots or a root in the file.
//   - Only an answer to the examiner's own challenge counts, because a challenge's issuer can forge its answer.
//   - A false claim is an error. A claim that this examiner cannot check is never reported as a finding.
package attestation

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/formats/chipcert"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/meter/enrolment"
)

// An Examiner is one signer of a notified body. The zero value can confirm only the possession of a key.
type Examiner struct {
	Makers []*x509.Certificate // trusted roots of chip makers
	Secret digest.Digest       // random and private; the examiner's challenges are derived from it

	// AcceptExpired turns the expiry of a certificate from an error into a warning.
	AcceptExpired bool
	// Retrospective does the same if the chain was valid at the statement's date. The author chooses that date, so
	// an examiner who is about to sign must not set it.
	Retrospective bool
}

// A Subject holds the facts about a meter from a statement.
type Subject struct {
	NetworkID []byte
	MeterID   string
	Key       []byte // tagged
	TLSSPKI   []byte // empty if the statement names no TLS key
	IssuedAt  time.Time
}

// A Result describes an enrolment in which nothing was found to be false.
type Result struct {
	Findings []string // sentences for the signer
	// Unproven is not nil if the file claims a chip, and explains why this examiner cannot confirm the claim.
	Unproven error
}

// Errors of an enrolment that claims a chip.
var (
	ErrMaker      = errors.New("the chip's certificate is not from a trusted maker")
	ErrAnswer     = errors.New("the answer to your challenge is wrong, so the key is not shown to be in that TPM")
	ErrUnanswered = errors.New("the key only claims to be in a TPM: the file answers no challenge made with your " +
		"--challenge-secret")
	ErrNoMakers = errors.New("the key only claims to be in a chip: give the trusted makers' certificates with --makers")

	ErrExpired     = errors.New("the chip's chain leads to a trusted maker, but is no longer valid")
	ErrNotYetValid = errors.New("the chip's chain leads to a trusted maker, but is not yet valid")
)

// Admit is like Check, but also refuses a claim that is unproven. The author of a registration calls it.
func (e Examiner) Admit(f *enrolment.File, s Subject, now time.Time) (findings []string, _ error) {
	r, err := e.Check(f, s, now)
	if err := errors.Join(err, r.Unproven); err != nil {
		return nil, err
	}
	return r.Findings, nil
}

// Check checks an enrolment against a statement, as far as this examiner can.
func (e Examiner) Check(f *enrolment.File, s Subject, now time.Time) (Result, error) {
	key, err := f.SignedBy()
	switch {
	case err != nil:
		return Result{}, err
	case !bytes.Equal(s.NetworkID, f.NetworkID[:]):
		return Result{}, fmt.Errorf("the enrolment is for network %s, not %x", f.NetworkID, s.NetworkID)
	case s.MeterID != f.MeterID:
		return Result{}, fmt.Errorf("the enrolment is for meter %.80q, not %s", f.MeterID, s.MeterID)
	case !bytes.Equal(s.Key, f.Key):
		return Result{}, fmt.Errorf("the enrolment is for key %x, not %x", f.Key, s.Key)
	case len(s.TLSSPKI) > 0 && !bytes.Equal(s.TLSSPKI, f.TLSSPKI[:]):
		return Result{}, fmt.Errorf("the enrolment is for TLS key %s, not %x", f.TLSSPKI, s.TLSSPKI)
	}
	r := Result{Findings: []string{"the meter's key signed the enrolment for this network and this meter"}}
	if f.TPM == nil && len(f.Chain) == 0 {
		r.add("nothing shows where the key is kept")
		return r, nil
	}
	leaf, err := chipOf(f, key)
	if err != nil {
		return Result{}, err
	}
	if len(e.Makers) == 0 {
		r.Unproven = ErrNoMakers
		return r, nil
	}
	maker, warnings, err := e.maker(leaf, f.Chain[1:], s.IssuedAt, now)
	if err != nil {
		return Result{}, err
	}
	r.Findings = append(r.Findings, warnings...)
	if f.TPM == nil {
		r.add("the maker %.200q certified this key as %.200q; where it is kept rests on that maker's word", maker,
			leaf.Subject)
		return r, nil
	}
	issued, err := e.answered(f)
	if errors.Is(err, ErrUnanswered) {
		r.Unproven = err
		return r, nil
	}
	if err != nil {
		return Result{}, err
	}
	r.add("the key was generated in a TPM certified by %.200q, and cannot leave it", maker)
	r.add("the TPM's endorsement key is %s", digest.Plain(leaf.RawSubjectPublicKeyInfo))
	r.addBoot(f.TPM.PCRs, issued, now)
	return r, nil
}

func (r *Result) add(format string, args ...any) {
	r.Findings = append(r.Findings, fmt.Sprintf(format, args...))
}

// freshDays is the age of a challenge after which the signer is warned.
const freshDays = 30

func (r *Result) addBoot(pcrs []digest.Digest, issued, now time.Time) {
	r.add("the TPM reported its boot state after your challenge of %s; compare it with the approved firmware's",
		formatTime(issued))
	before := len(r.Findings)
	for i, value := range pcrs {
		if !value.IsZero() {
			r.add("PCR %d is %s", i, value)
		}
	}
	if len(r.Findings) == before {
		r.add(warn.Key + "all PCRs are zero, so the meter did not measure its boot")
	}
	if now.Sub(issued) > freshDays*24*time.Hour {
		r.add(warn.Key+"the challenge is more than %d days old", freshDays)
	}
}

// chipOf returns the chip's certificate, after the checks that need neither a list of makers nor a secret.
func chipOf(f *enrolment.File, key signature.Key) (*x509.Certificate, error) {
	if len(f.Chain) == 0 {
		return nil, errors.New("the enrolment has no certificate of its TPM")
	}
	leaf, err := chipcert.Parse(f.Chain[0])
	switch {
	case err != nil:
		return nil, fmt.Errorf("the chip's certificate: %w", err)
	case leaf.IsCA:
		return nil, errors.New("the chain begins with an authority's certificate, want the chip's")
	case f.TPM != nil:
		if err := acceptEndorsement(leaf); err != nil {
			return nil, err
		}
		return leaf, checkTPM(f, key)
	}
	if certified, err := signature.KeyOf(key.Kind(), leaf.PublicKey); err != nil || certified.ID() != key.ID() {
		return nil, errors.New("the chip's certificate is for another key than the meter's")
	}
	return leaf, nil
}
