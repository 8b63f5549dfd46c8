package record

import (
	"crypto"
	"crypto/ecdsa"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// NewStatement encodes a protobuf statement and signs it with each signer:
// Ed25519 or ECDSA P-256. To add a signature later, call envelope.Sign.
func NewStatement(m proto.Message, signers ...crypto.Signer) (*envelope.Envelope, error) {
	payload, err := wire.Encode(m)
	if err != nil {
		return nil, err
	}
	return SignStatement(TypeOf(m), payload, signers...)
}

// SignStatement signs an encoded statement with each signer.
func SignStatement(payloadType string, payload []byte, signers ...crypto.Signer) (*envelope.Envelope, error) {
	e := &envelope.Envelope{PayloadType: payloadType, Payload: payload}
	for _, signer := range signers {
		kind := signature.Ed25519
		if _, ok := signer.Public().(*ecdsa.PublicKey); ok {
			kind = signature.P256
		}
		if err := e.Sign(signer, kind); err != nil {
			return nil, fmt.Errorf("sign %s: %w", payloadType, err)
		}
	}
	return e, nil
}

// FromEnvelope encodes a signed statement as a leaf.
func FromEnvelope(e *envelope.Envelope) ([]byte, error) {
	m := &recordv1.Envelope{PayloadType: e.PayloadType, Payload: e.Payload}
	for _, s := range e.Signatures {
		m.Signatures = append(m.Signatures, &recordv1.EnvelopeSignature{KeyId: s.KeyID, Signature: s.Sig})
	}
	return Encode(&recordv1.Record{Body: &recordv1.Record_Statement{Statement: m}})
}
