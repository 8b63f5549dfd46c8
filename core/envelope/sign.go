package envelope

import (
	"crypto"
	"slices"

	"github.com/lacre-metrology/lacre/core/signature"
)

// Sign adds the signer's signature in key ID order, replacing any signature by the same key. kind must be
// signature.Ed25519 or signature.P256.
func (e *Envelope) Sign(signer crypto.Signer, kind signature.Kind) error {
	if kind != signature.Ed25519 && kind != signature.P256 {
		return &signature.KeyError{Kind: kind, Reason: "statements are signed with ed25519 or p256"}
	}
	key, err := signature.KeyOf(kind, signer.Public())
	if err != nil {
		return err
	}
	sig, err := signature.Sign(signer, kind, e.PAE())
	if err != nil {
		return err
	}
	added := Signature{KeyID: key.ID(), Sig: sig}
	at, found := slices.BinarySearchFunc(e.Signatures, added, compareKeyIDs)
	if found {
		e.Signatures[at] = added
		return nil
	}
	e.Signatures = slices.Insert(e.Signatures, at, added)
	return nil
}
