package curve

import (
	"crypto/sha256"
	"math/big"
	"slices"
	"testing"
)

func TestRecoverFindsTheSigner(t *testing.T) {
	for _, c := range All {
		secret := sha256.Sum256([]byte(c.Name))
		signer := c.Simulate(secret[:])
		hash := sha256.Sum256(secret[:])
		r, s := signer.Sign(hash)
		keys := c.Recover(hash, r, s)
		if len(keys) != 2 || !slices.ContainsFunc(keys, signer.Equal) {
			t.Fatalf("%s: the signer is not among the %d recovered keys", c.Name, len(keys))
		}
		for _, k := range keys {
			if !k.Verify(hash, r, s) {
				t.Errorf("%s: a recovered key does not verify the signature", c.Name)
			}
		}
		if slices.ContainsFunc(c.Recover(secret, r, s), signer.Equal) {
			t.Errorf("%s: another hash yields the signer", c.Name)
		}
		for _, bad := range []*big.Int{new(big.Int), c.n} {
			if c.Recover(hash, bad, s) != nil || c.Recover(hash, r, bad) != nil {
				t.Errorf("%s: a signature with %v yields keys", c.Name, bad)
			}
		}
	}
}
