// Package envelope implements DSSE envelopes, the signed form of statements that come from outside. It also
// provides the pre-authentication encoding (PAE), which every signature on the ledger covers, except cosignatures.
//
// Source: DSSE protocol v1.0.0 and its JSON envelope (secure-systems-lab/dsse); in-toto approvals use this
// envelope.
//
// Invariants:
//   - A signature covers type and body together, so a body signed as one type
//     is never read as another.
//   - The JSON file has one canonical form: no white space, fields in the order payloadType, payload, signatures
//     (keyid, sig), standard base64, signatures ascending by distinct keyid, no final newline. Parse re-encodes and
//     compares. DSSE allows other forms, but Parse rejects them so that files and envelopes correspond one to one.
//   - A keyid is a hint. Verification always names the key.
package envelope

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
)

// Limits on sizes, in bytes, and on counts. A payload fits in a record.
const (
	MaxPayloadType = 255
	MaxPayload     = 60_000
	MaxSignatures  = 64 // all root keys of the largest network
	// MaxEncoded bounds the JSON file.
	MaxEncoded = 96 << 10
)

// Payload types of statements, as media types.
const (
	// InTotoType is the type of in-toto statements: approvals.
	InTotoType = "application/vnd.in-toto+json"
)

// ErrMalformed means that the envelope is not in the canonical form that Encode writes.
var ErrMalformed = errors.New("malformed DSSE envelope")

// SignatureError reports which key's signature is missing or wrong.
type SignatureError struct {
	PayloadType string
	Key         signature.Key
	Reason      string
}

func (e *SignatureError) Error() string {
	return fmt.Sprintf("envelope of type %q, %v: %s", e.PayloadType, e.Key, e.Reason)
}

// Envelope is a payload, its type and the signatures over both.
type Envelope struct {
	PayloadType string // printable ASCII without space, quote and backslash; case-sensitive
	Payload     []byte
	Signatures  []Signature // ascending by distinct KeyID
}

// Signature is one signer's signature in an envelope.
type Signature struct {
	KeyID string // signature.Key.ID of the signer
	Sig   []byte // signature.Size bytes
}

// PAE returns the DSSE pre-authentication encoding: the bytes to sign.
func PAE(payloadType string, body []byte) []byte {
	// Reserve enough space for the longest type and length fields that an envelope can have.
	b := make([]byte, 0, len("DSSEv1 255  60000 ")+len(payloadType)+len(body))
	b = append(b, "DSSEv1 "...)
	b = strconv.AppendInt(b, int64(len(payloadType)), 10)
	b = append(append(append(b, ' '), payloadType...), ' ')
	b = strconv.AppendInt(b, int64(len(body)), 10)
	return append(append(b, ' '), body...)
}

// PAE returns the bytes that the envelope's signatures cover.
func (e *Envelope) PAE() []byte { return PAE(e.PayloadType, e.Payload) }

// Digest returns the statement's identity (rule S4). It covers the PAE but not the signatures, so adding a
// signature does not create a different statement.
func (e *Envelope) Digest() digest.Digest { return digest.Of(digest.Statement, e.PAE()) }

func compareKeyIDs(a, b Signature) int { return strings.Compare(a.KeyID, b.KeyID) }

// Verify checks that the envelope holds a valid signature of this key, which must be of kind signature.Ed25519 or
// signature.P256. The error is a *SignatureError.
func (e *Envelope) Verify(v signature.Verifier, key signature.Key) error {
	refuse := func(format string, args ...any) error {
		return &SignatureError{PayloadType: e.PayloadType, Key: key, Reason: fmt.Sprintf(format, args...)}
	}
	if kind := key.Kind(); kind != signature.Ed25519 && kind != signature.P256 {
		return refuse("statements are signed with ed25519 or p256, not %v", kind)
	}
	id := key.ID()
	for _, s := range e.Signatures {
		if s.KeyID != id {
			continue
		}
		if !v.Verify(key.Kind(), key, e.PAE(), s.Sig) {
			return refuse("its signature does not verify")
		}
		return nil
	}
	return refuse("none of the %d signatures was made with it", len(e.Signatures))
}

// Check returns an error wrapping ErrMalformed if the envelope cannot be encoded.
func (e *Envelope) Check() error {
	if n := len(e.PayloadType); n == 0 || n > MaxPayloadType {
		return fmt.Errorf("%w: payload type of %d bytes, want 1 to %d", ErrMalformed, n, MaxPayloadType)
	}
	for i := range len(e.PayloadType) {
		if c := e.PayloadType[i]; c <= ' ' || c > '~' || c == '"' || c == '\\' {
			return fmt.Errorf("%w: payload type %q has a byte that would need an escape", ErrMalformed, e.PayloadType)
		}
	}
	if n := len(e.Payload); n == 0 || n > MaxPayload {
		return fmt.Errorf("%w: payload of %d bytes, want 1 to %d", ErrMalformed, n, MaxPayload)
	}
	if n := len(e.Signatures); n == 0 || n > MaxSignatures {
		return fmt.Errorf("%w: %d signatures, want 1 to %d", ErrMalformed, n, MaxSignatures)
	}
	for i, s := range e.Signatures {
		if _, err := digest.Parse(s.KeyID); err != nil {
			return fmt.Errorf("%w: keyid of signature %d: %w", ErrMalformed, i, err)
		}
		if len(s.Sig) != signature.Size {
			return fmt.Errorf("%w: signature %d has %d bytes, want %d", ErrMalformed, i, len(s.Sig), signature.Size)
		}
		if i > 0 && s.KeyID <= e.Signatures[i-1].KeyID {
			return fmt.Errorf("%w: keyid %.8s.. after %.8s.., want ascending distinct ones", ErrMalformed, s.KeyID,
				e.Signatures[i-1].KeyID)
		}
	}
	return nil
}
