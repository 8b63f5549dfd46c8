package signers

import (
	"crypto"
	"fmt"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// Sign adds a signature to a statement. The signature must verify. If a Basis is given, the signature must also come
// from a key that the Basis authorises. The given name identifies the key in errors. A refusal based on a possibly
// outdated configuration is an *OldBasisError.
func Sign(by *Basis, e *envelope.Envelope, name string, signer crypto.Signer) error {
	key, err := statement.VerifierKey(signer.Public())
	if err != nil {
		return err
	}
	if err := e.Sign(signer, key.Kind()); err != nil {
		return fmt.Errorf("sign with %s: %w", name, err)
	}
	var refused error
	if by != nil {
		if _, refused = by.Parties(e); refused == nil { // Parties has verified every signature
			return nil
		}
	}
	if err := e.Verify(signature.Direct{}, key); err != nil {
		return fmt.Errorf("%s returned an invalid signature: %w", name, err)
	}
	if refused == nil {
		return nil
	}
	err = fmt.Errorf("%s: %w (checked against %s)", name, refused, by)
	if by.Certified == nil {
		err = &OldBasisError{Err: err}
	}
	return err
}
