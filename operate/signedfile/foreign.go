package signedfile

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/signature"
)

// form is DSSE's JSON envelope.
type form struct {
	PayloadType string          `json:"payloadType"`
	Payload     string          `json:"payload"` // base64
	Signatures  []formSignature `json:"signatures"`
}

type formSignature struct {
	KeyID string `json:"keyid"`
	Sig   string `json:"sig"` // base64
}

// ReadAny reads a file of a signed statement, as ParseAny does.
func ReadAny(path string) (*envelope.Envelope, error) { return read(path, ParseAny) }

// ParseAny parses an envelope in the ledger's canonical form or in any other form that DSSE allows: either
// base64 alphabet, optional padding, unknown or reordered members, and arbitrary or missing key IDs. It
// leaves the signatures unchanged; Recognise converts them to the ledger's form. The error is that of
// envelope.Parse.
func ParseAny(value []byte) (*envelope.Envelope, error) {
	e, err := envelope.Parse(value)
	if err == nil {
		return e, nil
	}
	var f form
	if json.Unmarshal(value, &f) != nil || f.PayloadType == "" || len(f.Signatures) == 0 ||
		len(f.Signatures) > envelope.MaxSignatures {
		return nil, err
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

func anyBase64(text string) ([]byte, bool) {
	text = strings.NewReplacer("-", "+", "_", "/").Replace(strings.TrimRight(text, "="))
	b, err := base64.RawStdEncoding.DecodeString(text)
	return b, err == nil
}

// Recognise converts each signature made by one of the keys to the ledger's form: it sets the key ID and,
// for P-256, replaces ASN.1 with r and s. A key ID is only a hint, so all keys are tried. Other signatures
// are left unchanged.
func Recognise(e *envelope.Envelope, keys []signature.Key) {
	message := e.PAE()
	for i, s := range e.Signatures {
		for _, key := range keys {
			if sig := madeBy(key, message, s.Sig); sig != nil {
				e.Signatures[i] = envelope.Signature{KeyID: key.ID(), Sig: sig}
				break
			}
		}
	}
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

// ErrUnrecognised reports that a signature was made by an unknown key.
var ErrUnrecognised = errors.New("unknown signer")

// CheckRecognised returns an error that wraps ErrUnrecognised unless all signatures are in the ledger's
// form.
func CheckRecognised(e *envelope.Envelope) error {
	for i, s := range e.Signatures {
		if _, err := digest.Parse(s.KeyID); err != nil || len(s.Sig) != signature.Size {
			return unrecognised(e, i)
		}
	}
	return nil
}

func unrecognised(e *envelope.Envelope, i int) error {
	return fmt.Errorf("%w: signature %d of %d (key id %.80q) matches no known key that may sign this statement",
		ErrUnrecognised, i+1, len(e.Signatures), e.Signatures[i].KeyID)
}

// Export encodes a statement for third-party DSSE verifiers. It omits key IDs, which those verifiers would
// compare with their own, and encodes P-256 signatures in ASN.1. Each signature must verify under one of
// the keys. The error is a *envelope.SignatureError or ErrUnrecognised.
func Export(e *envelope.Envelope, keys []signature.Key) ([]byte, error) {
	f := form{PayloadType: e.PayloadType, Payload: base64.StdEncoding.EncodeToString(e.Payload)}
	for i, s := range e.Signatures {
		at := slices.IndexFunc(keys, func(k signature.Key) bool { return k.ID() == s.KeyID })
		if at < 0 {
			return nil, unrecognised(e, i)
		}
		if err := e.Verify(signature.Direct{}, keys[at]); err != nil {
			return nil, err
		}
		if keys[at].Kind() == signature.P256 {
			s.Sig = signature.ToDER(s.Sig)
		}
		f.Signatures = append(f.Signatures, formSignature{Sig: base64.StdEncoding.EncodeToString(s.Sig)})
	}
	file, err := json.Marshal(f)
	return append(file, '\n'), err
}
