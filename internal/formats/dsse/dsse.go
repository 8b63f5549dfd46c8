// Package dsse converts DSSE envelopes that third-party tools write to the ledger's form. The commands and the
// approval service share it.
//
// Source: DSSE protocol v1.0.0 and its JSON envelope. Package core/envelope defines the canonical form.
//
// Invariants:
//   - A payload and its type never change, so neither does the statement's digest.
//   - A signature changes only if it verifies.
package dsse

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/signature"
)

// Form is DSSE's JSON envelope.
type Form struct {
	PayloadType string      `json:"payloadType"`
	Payload     string      `json:"payload"` // base64
	Signatures  []Signature `json:"signatures"`
}

// Signature is a signature in a Form.
type Signature struct {
	KeyID string `json:"keyid"`
	Sig   string `json:"sig"` // base64
}

// Parse parses an envelope in any form that DSSE allows, and leaves its signatures unchanged. The caller must limit
// the size of value. The error matches envelope.ErrMalformed.
func Parse(value []byte) (*envelope.Envelope, error) {
	e, err := envelope.Parse(value)
	if err == nil {
		return e, nil
	}
	var f Form
	if json.Unmarshal(value, &f) != nil || f.PayloadType == "" || len(f.Signatures) == 0 ||
		len(f.Signatures) > envelope.MaxSignatures {
		return nil, err
	}
	if errors.Is(json.Unmarshal(value, new(members)), errRepeated) {
		return nil, fmt.Errorf("%w: %w", envelope.ErrMalformed, errRepeated)
	}
	payload, ok := anyBase64(f.Payload)
	if !ok || len(payload) == 0 || len(payload) > envelope.MaxPayload {
		return nil, err
	}
	other := &envelope.Envelope{PayloadType: f.PayloadType, Payload: payload}
	for _, s := range f.Signatures {
		sig, ok := anyBase64(s.Sig)
		if !ok || len(sig) == 0 {
			return nil, err
		}
		other.Signatures = append(other.Signatures, envelope.Signature{KeyID: s.KeyID, Sig: sig})
	}
	return other, nil
}

var errRepeated = errors.New("a member appears twice, so other programs may read another statement")

// members is a Form that fails to decode if a member is repeated. Package json ignores case and takes the last one.
type members struct {
	PayloadType once[skipped] `json:"payloadType"`
	Payload     once[skipped] `json:"payload"`
	Signatures  once[[]struct {
		KeyID once[skipped] `json:"keyid"`
		Sig   once[skipped] `json:"sig"`
	}] `json:"signatures"`
}

// once is a member of type T that may be decoded only once.
type once[T any] struct{ seen bool }

func (o *once[T]) UnmarshalJSON(value []byte) error {
	if o.seen {
		return errRepeated
	}
	o.seen = true
	return json.Unmarshal(value, new(T))
}

// skipped is a value that is not decoded, because Form has it already.
type skipped struct{}

func (*skipped) UnmarshalJSON([]byte) error { return nil }

var standardAlphabet = strings.NewReplacer("-", "+", "_", "/")

func anyBase64(text string) ([]byte, bool) {
	b, err := base64.RawStdEncoding.DecodeString(standardAlphabet.Replace(strings.TrimRight(text, "=")))
	return b, err == nil
}

// Recognise returns sig in the ledger's form, or false if none of the keys made it over message.
func Recognise(message, sig []byte, keys []signature.Key) (envelope.Signature, bool) {
	for _, key := range keys {
		if converted := madeBy(key, message, sig); converted != nil {
			return envelope.Signature{KeyID: key.ID(), Sig: converted}, true
		}
	}
	return envelope.Signature{}, false
}

// SortSignatures puts the signatures in the ledger's order, and removes repetitions.
func SortSignatures(e *envelope.Envelope) {
	slices.SortStableFunc(e.Signatures, func(a, b envelope.Signature) int { return strings.Compare(a.KeyID, b.KeyID) })
	e.Signatures = slices.CompactFunc(e.Signatures, func(a, b envelope.Signature) bool {
		return a.KeyID == b.KeyID && (a.KeyID != "" || bytes.Equal(a.Sig, b.Sig)) // keep one signature per key
	})
}

// madeBy returns sig in the ledger's form, or nil if key did not make it.
func madeBy(key signature.Key, message, sig []byte) []byte {
	if key.Kind() == signature.P256 {
		if len(sig) == signature.Size { // r and s, possibly with a high s
			if fixed, err := signature.FromDER(signature.ToDER(sig)); err == nil &&
				signature.Verify(key.Kind(), key, message, fixed) {
				return fixed
			}
		}
		fixed, err := signature.FromDER(sig)
		if err != nil {
			return nil
		}
		sig = fixed
	}
	if !signature.Verify(key.Kind(), key, message, sig) {
		return nil
	}
	return sig
}
