// Package evidencekey checks the public keys to which evidence is sealed. It is separate from package evidence so
// that programs that import the ledger's state, such as the browser's verifier, do not link HPKE.
package evidencekey

import (
	"crypto/ecdh"
	"fmt"

	"github.com/lacre-metrology/lacre/core/reason"
)

// Size is the length of an X25519 key in bytes.
const Size = 32

// Parse implements evidence.CheckKey, and returns the key.
func Parse(public []byte) (*ecdh.PublicKey, error) {
	key, err := ecdh.X25519().NewPublicKey(public)
	if err != nil {
		return nil, reason.New(reason.Malformed, "evidence key has %d bytes, want the %d of X25519", len(public), Size)
	}
	if !canonical(public) {
		return nil, reason.New(reason.WeakKey, "evidence key %x.. is not the canonical encoding of its point", public[:4])
	}
	// Any scalar detects a point of small order, because scalars are multiples of the cofactor.
	probe, err := ecdh.X25519().NewPrivateKey(append(make([]byte, Size-1), 1))
	if err != nil {
		return nil, fmt.Errorf("X25519: %w", err)
	}
	if _, err := probe.ECDH(key); err != nil {
		return nil, reason.New(reason.WeakKey, "evidence key %x.. is of small order: the shared secret would be predictable",
			public[:4])
	}
	return key, nil
}

// canonical reports whether the u-coordinate is below 2^255 - 19 and the unused bit is clear.
func canonical(public []byte) bool {
	if public[31] < 0x7f {
		return true
	}
	if public[31] > 0x7f {
		return false
	}
	for i := 30; i > 0; i-- {
		if public[i] != 0xff {
			return true
		}
	}
	return public[0] < 0xed
}
