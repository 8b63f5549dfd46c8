package signature

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/asn1"
	"fmt"
	"math/big"

	voi "github.com/oasisprotocol/curve25519-voi/primitives/ed25519"
)

// Sign signs message with any crypto.Signer (a file key, a secure element, a TPM) and returns the 64 bytes that
// Verify accepts under KeyOf(kind, signer.Public()). It returns an error when the signer's key does not match the
// kind, when the signer fails, and when it returns something other than a signature of its type.
//
// For an in-memory Ed25519 key, Sign uses the same library as verification. That library runs in constant time,
// like the standard one, and takes two thirds as long. The signatures are identical, because RFC 8032 (5.1.6) is
// deterministic.
func Sign(signer crypto.Signer, kind Kind, message []byte) ([]byte, error) {
	if _, err := KeyOf(kind, signer.Public()); err != nil {
		return nil, err
	}
	if kind == P256 {
		hash := sha256.Sum256(message)
		der, err := signer.Sign(rand.Reader, hash[:], crypto.SHA256)
		if err != nil {
			return nil, fmt.Errorf("signing with a %v key: %w", kind, err)
		}
		return FromDER(der)
	}
	if key, ok := signer.(ed25519.PrivateKey); ok {
		signer = voi.PrivateKey(key)
	}
	sig, err := signer.Sign(rand.Reader, message, crypto.Hash(0))
	if err != nil {
		return nil, fmt.Errorf("signing with an %v key: %w", kind, err)
	}
	if len(sig) != Size {
		return nil, fmt.Errorf("the %v signer returned %d bytes, want %d", kind, len(sig), Size)
	}
	return sig, nil
}

// KeyOf tags the public key of a signer. Both Ed25519 kinds need an ed25519.PublicKey, and P256 needs a P-256
// *ecdsa.PublicKey. For any other key, KeyOf returns a *KeyError.
func KeyOf(kind Kind, public crypto.PublicKey) (Key, error) {
	switch p := public.(type) {
	case ed25519.PublicKey:
		if kind == Ed25519 || kind == Ed25519ZIP215 {
			return NewKey(kind, p)
		}
	case *ecdsa.PublicKey:
		if kind == P256 && p.Curve == elliptic.P256() {
			raw, err := p.Bytes()
			if err != nil {
				return Key{}, &KeyError{Kind: kind, Reason: err.Error()}
			}
			return NewKey(kind, raw)
		}
	}
	return Key{}, &KeyError{Kind: kind, Reason: fmt.Sprintf("a %T cannot be used as such a key", public)}
}

// FromDER converts the DER signature that a crypto.Signer returns to r || s of Size bytes with low S. (r, n-s) is
// valid whenever (r, s) is, so normalising needs no key.
func FromDER(der []byte) ([]byte, error) {
	var rs struct{ R, S *big.Int }
	rest, err := asn1.Unmarshal(der, &rs)
	if err != nil {
		return nil, fmt.Errorf("ECDSA signature is not DER: %w", err)
	}
	if len(rest) != 0 {
		return nil, fmt.Errorf("ECDSA signature has %d bytes after its DER", len(rest))
	}
	n := new(big.Int).SetBytes(p256Order[:])
	for _, v := range []*big.Int{rs.R, rs.S} {
		if v.Sign() <= 0 || v.Cmp(n) >= 0 {
			return nil, fmt.Errorf("ECDSA signature has a component outside 1..n-1")
		}
	}
	if rs.S.Cmp(new(big.Int).SetBytes(p256HalfOrder[:])) > 0 {
		rs.S.Sub(n, rs.S)
	}
	fixed := make([]byte, Size)
	rs.R.FillBytes(fixed[:32])
	rs.S.FillBytes(fixed[32:])
	return fixed, nil
}
