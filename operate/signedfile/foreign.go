package signedfile

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/formats/dsse"
)

// ReadAny reads a file of a signed statement, as ParseAny does.
func ReadAny(path string) (*envelope.Envelope, error) { return read(path, ParseAny) }

// ParseAny parses an envelope in the ledger's canonical form or in any other form that DSSE allows: either
// base64 alphabet, optional padding, unknown or reordered members, and arbitrary or missing key IDs. It
// leaves the signatures unchanged; Recognise converts them to the ledger's form. It refuses a repeated
// member. The error matches envelope.ErrMalformed.
func ParseAny(value []byte) (*envelope.Envelope, error) { return dsse.Parse(value) }

// Recognise converts each signature made by one of the keys to the ledger's form: it sets the key ID and,
// for P-256, replaces ASN.1 with r and s. A key ID is only a hint, so all keys are tried. Other signatures
// are left unchanged.
func Recognise(e *envelope.Envelope, keys []signature.Key) {
	message := e.PAE()
	for i, s := range e.Signatures {
		if recognised, ok := dsse.Recognise(message, s.Sig, keys); ok {
			e.Signatures[i] = recognised
		}
	}
	dsse.SortSignatures(e)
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
	f := dsse.Form{PayloadType: e.PayloadType, Payload: base64.StdEncoding.EncodeToString(e.Payload)}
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
		f.Signatures = append(f.Signatures, dsse.Signature{Sig: base64.StdEncoding.EncodeToString(s.Sig)})
	}
	file, err := json.Marshal(f)
	return append(file, '\n'), err
}
