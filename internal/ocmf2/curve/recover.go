package curve

import (
	"crypto/sha256"
	"math/big"
)

// Recover returns the keys under which (r, s) is a signature of the SHA-256 hash: none or two (SEC 1, section 4.1.6).
// Almost any pair of numbers yields two keys, so the result identifies a signer only if it contains a known key.
// Recover ignores the case that r was reduced modulo n, which an honest signer meets with a probability below 2⁻⁹⁰.
func (c *Curve) Recover(hash [sha256.Size]byte, r, s *big.Int) (keys []*Key) {
	if r.Sign() <= 0 || s.Sign() <= 0 || r.Cmp(c.n) >= 0 || s.Cmp(c.n) >= 0 {
		return nil
	}
	w := new(big.Int).ModInverse(r, c.n)
	u, v := c.truncate(hash), new(big.Int)
	u.Neg(u).Mul(u, w).Mod(u, c.n)
	v.Mul(s, w).Mod(v, c.n)
	for _, parity := range []byte{2, 3} {
		nonce := c.point(append([]byte{parity}, r.FillBytes(make([]byte, c.Size))...))
		if nonce == nil {
			return nil
		}
		if x, y := c.combine(u, v, affine(nonce.x, nonce.y)); x != nil {
			keys = append(keys, c.key(x, y))
		}
	}
	return keys
}
