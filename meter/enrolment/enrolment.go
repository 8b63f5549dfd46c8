// Package enrolment reads and writes the file with which a meter proves that it holds its key, for one network and one
// meter id. The file can also carry evidence of where the key is. Package tpm adds the evidence of a TPM, and
// "lacre meter register" checks all of it.
//
// Source: docs/reference/enrolment.md.
package enrolment

import (
	"crypto"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

const (
	format = "lacre-enrolment/1"
	// MaxBytes limits the size of an enrolment or a challenge.
	MaxBytes = 128 << 10
	// PCRs is the number of platform configuration registers that a TPM quotes, from the start of its SHA-256 bank.
	PCRs = 16
)

// A File is an enrolment. The caller of Sign sets NetworkID, MeterID, TLSSPKI and, for a secure element, Chain.
type File struct {
	Format    string        `json:"format"`
	NetworkID digest.Digest `json:"network_id"`
	MeterID   string        `json:"meter_id"`
	Key       []byte        `json:"key"`               // tagged, as in a registration
	TLSSPKI   digest.Digest `json:"tls_spki,omitzero"` // zero if the meter has no TLS key
	// Chain has the maker's certificates in DER. The first certifies the TPM's endorsement key or, without a TPM, Key.
	Chain     [][]byte `json:"chain,omitempty"`
	TPM       *TPM     `json:"tpm,omitempty"`
	Signature []byte   `json:"signature,omitempty"`
}

// TPM is the evidence of a TPM 2.0.
type TPM struct {
	Key            []byte          `json:"key"`             // TPMT_PUBLIC
	AttestationKey []byte          `json:"attestation_key"` // TPMT_PUBLIC
	Answers        []Answer        `json:"answers,omitempty"`
	PCRs           []digest.Digest `json:"pcrs"`
	Certify        Attested        `json:"certify"`
	Quote          Attested        `json:"quote"`
}

// Attested is a TPMS_ATTEST with the attestation key's signature.
type Attested struct {
	Info      []byte `json:"info"`
	Signature []byte `json:"signature"` // r || s with a low s
}

// A Challenge contains a credential that one TPM can decrypt, and only if that TPM has a certain attestation key.
type Challenge struct {
	Issuer       digest.Digest `json:"issuer"` // identifies the examiner's secret
	MeterID      string        `json:"meter_id"`
	IssuedAtUnix int64         `json:"issued_at_unix"`
	Blob         []byte        `json:"blob"` // contents of TPM2B_ID_OBJECT
	Seed         []byte        `json:"seed"` // contents of TPM2B_ENCRYPTED_SECRET
}

// An Answer is a decrypted Challenge.
type Answer struct {
	Issuer       digest.Digest `json:"issuer"`
	IssuedAtUnix int64         `json:"issued_at_unix"`
	Credential   []byte        `json:"credential"`
}

// Sign sets Format, Key and Signature. The signer has the key that will sign the meter's samples.
func (f *File) Sign(signer crypto.Signer) error {
	kind, err := sample.KindOf(signer.Public())
	if err != nil {
		return err
	}
	key, err := signature.KeyOf(kind, signer.Public())
	if err != nil {
		return err
	}
	f.Format, f.Key = format, key.Bytes()
	if f.Signature, err = signature.Sign(signer, kind, f.signed()); err != nil {
		return err
	}
	if size := len(f.Encode()); size > MaxBytes {
		return fmt.Errorf("the enrolment has %d bytes, want at most %d: give fewer certificates", size, MaxBytes)
	}
	return nil
}

// SignedBy returns the meter's key if it has signed the file. It does not check where that key is.
func (f *File) SignedBy() (signature.Key, error) {
	const refusal = "the enrolment is not signed by the key that it names: ask for a new file"
	key, err := signature.ParseKey(f.Key)
	if err != nil || signature.CheckKey(key) != nil || len(f.Signature) == 0 {
		return signature.Key{}, errors.New(refusal)
	}
	if err := sample.CheckSignatureForm(f.Signature); err != nil {
		return signature.Key{}, fmt.Errorf("%s; %s", refusal, err.Error()) // not a service's refusal, so not wrapped
	}
	if !signature.Verify(key.Kind(), key, f.signed(), f.Signature) {
		return signature.Key{}, errors.New(refusal + signature.Hint(key.Kind(), f.Signature))
	}
	return key, nil
}

func (f *File) signed() []byte {
	unsigned := *f
	unsigned.Signature = nil
	return envelope.PAE(format, unsigned.Encode())
}

// Nonce returns the qualifying data of the TPM's attestations. It ties them to the network, the meter and the answers.
func (f *File) Nonce() []byte {
	text := fmt.Appendf(nil, "%s\n%s\n%s\n", format, f.NetworkID, f.MeterID)
	if f.TPM != nil {
		for _, a := range f.TPM.Answers {
			text = fmt.Appendf(text, "%x\n", a.Credential)
		}
	}
	return digest.Plain(text).Bytes()
}

// Encode returns the canonical form of the file. A certificate names the SHA-256 of these bytes.
func (f *File) Encode() []byte { return encode(f) }

// Encode returns the challenge as a file.
func (c *Challenge) Encode() []byte { return encode(c) }

func encode(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // every value of this package's types can be encoded
	}
	return append(text, '\n')
}

// Parse decodes an enrolment in any form in which an editor may have saved it. It checks no signature.
func Parse(text []byte) (*File, error) {
	f := new(File)
	err := decode(text, f)
	if err == nil && f.Format != format {
		err = fmt.Errorf("its format is %.40q, want %q", f.Format, format)
	}
	if err != nil {
		return nil, fmt.Errorf("not an enrolment from \"lacre meter enrol\": %w", err)
	}
	return f, nil
}

// ParseChallenge is like Parse for a challenge.
func ParseChallenge(text []byte) (*Challenge, error) {
	const most = 512 // twice the seed for an RSA-2048 key
	c := new(Challenge)
	err := decode(text, c)
	if err == nil && (min(len(c.Blob), len(c.Seed)) == 0 || max(len(c.Blob), len(c.Seed)) > most) {
		err = fmt.Errorf("blob and seed have %d and %d bytes, want 1 to %d", len(c.Blob), len(c.Seed), most)
	}
	if err != nil {
		return nil, fmt.Errorf("not a challenge from \"lacre meter challenge\": %w", err)
	}
	return c, nil
}

func decode(text []byte, into any) error {
	if len(text) > MaxBytes {
		return fmt.Errorf("it has %d bytes, want at most %d", len(text), MaxBytes)
	}
	text, err := userfile.Text(text)
	if err != nil {
		return err
	}
	return userfile.JSON(text, into)
}
