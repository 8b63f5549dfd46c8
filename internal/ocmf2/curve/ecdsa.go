package curve

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/asn1"
	"errors"
	"math/big"
	"slices"
)

// Verify reports whether (r, s) is a signature of the SHA-256 hash under k.
func (k *Key) Verify(hash [sha256.Size]byte, r, s *big.Int) bool {
	if k.standard != nil {
		return ecdsa.Verify(k.standard, hash[:], r, s)
	}
	c := k.Curve
	if r.Sign() <= 0 || s.Sign() <= 0 || r.Cmp(c.n) >= 0 || s.Cmp(c.n) >= 0 {
		return false
	}
	w := new(big.Int).ModInverse(s, c.n)
	u, v := c.truncate(hash), new(big.Int)
	u.Mul(u, w).Mod(u, c.n)
	v.Mul(r, w).Mod(v, c.n)
	x, _ := c.combine(u, v, affine(k.x, k.y))
	return x != nil && x.Mod(x, c.n).Cmp(r) == 0
}

// truncate returns the leftmost bits of the hash, at most as many as the order has.
func (c *Curve) truncate(hash [sha256.Size]byte) *big.Int {
	return new(big.Int).SetBytes(hash[:min(c.Size, len(hash))])
}

// Signature is an ECDSA signature.
type Signature struct{ R, S *big.Int }

// ParseSignature decodes an ASN.1 sequence of r and s. It is more lenient than DER, because meters are: the integers
// are unsigned and may have leading zeros, a length may have the long form, and any bytes may follow s.
func ParseSignature(b []byte) (r, s *big.Int, err error) {
	body, _ := element(b, 0x30)
	first, rest := element(body, asn1.TagInteger)
	second, _ := element(rest, asn1.TagInteger)
	if len(first) == 0 || len(second) == 0 {
		return nil, nil, errors.New("the signature is not an ASN.1 sequence of two integers")
	}
	return new(big.Int).SetBytes(first), new(big.Int).SetBytes(second), nil
}

// element returns the content of the ASN.1 element at the start of b, and the bytes after it. Both are nil unless the
// element has the given tag and at most 255 bytes.
func element(b []byte, tag byte) (content, rest []byte) {
	if len(b) < 3 || b[0] != tag || b[1] == 0x80 || b[1] > 0x81 {
		return nil, nil
	}
	if b[1] == 0x81 {
		b = b[1:]
	}
	if end := 2 + int(b[1]); end <= len(b) {
		return b[2:end], b[end:]
	}
	return nil, nil
}

// Readings returns the signatures that b may encode: an ASN.1 sequence, or raw r and s of equal length. There are two
// readings if a sequence is as long as a raw signature, and only verification shows which one the signer meant.
func Readings(b []byte) (readings []Signature) {
	if r, s, err := ParseSignature(b); err == nil {
		readings = append(readings, Signature{r, s})
	}
	half := len(b) / 2
	if len(b) > 0 && len(b)%2 == 0 &&
		(readings == nil || slices.ContainsFunc(All, func(c *Curve) bool { return c.Size == half })) {
		readings = append(readings, Signature{new(big.Int).SetBytes(b[:half]), new(big.Int).SetBytes(b[half:])})
	}
	return readings
}

// Fits reports whether b has the form and the size of a signature on c.
func (c *Curve) Fits(b []byte) bool {
	_, _, err := ParseSignature(b)
	return (err == nil || len(b) >= 2*c.Size) &&
		slices.ContainsFunc(Readings(b), func(one Signature) bool { return c.Raw(one.R, one.S) != nil })
}

// DER encodes a signature as stations do.
func DER(r, s *big.Int) []byte {
	der, _ := asn1.Marshal(Signature{r, s}) // two integers always encode
	return der
}

// Raw encodes a signature as the module takes it: r and s, c.Size bytes each. It returns nil if either is too long.
func (c *Curve) Raw(r, s *big.Int) []byte {
	if r.BitLen() > 8*c.Size || s.BitLen() > 8*c.Size {
		return nil
	}
	return c.pair(r, s)
}

func (c *Curve) pair(a, b *big.Int) []byte {
	out := make([]byte, 2*c.Size)
	a.FillBytes(out[:c.Size])
	b.FillBytes(out[c.Size:])
	return out
}

// Simulated is the key pair of a simulated station. It is not constant-time and must never hold a real secret.
type Simulated struct {
	*Key
	secret *big.Int
}

// Simulate returns the key pair with the given secret, a big-endian number that is reduced to the range 1 to n-1.
func (c *Curve) Simulate(secret []byte) *Simulated {
	d := c.scalar(secret)
	return &Simulated{Key: c.key(c.timesBase(d)), secret: d}
}

func (c *Curve) scalar(b []byte) *big.Int {
	d := new(big.Int).SetBytes(b)
	if d.Mod(d, c.n).Sign() == 0 {
		d.SetInt64(1)
	}
	return d
}

// Sign returns a deterministic signature of the SHA-256 hash.
func (k *Simulated) Sign(hash [sha256.Size]byte) (r, s *big.Int) {
	c := k.Curve
	for seed := sha512.Sum512(append(k.secret.Bytes(), hash[:]...)); ; seed = sha512.Sum512(seed[:]) {
		nonce := c.scalar(seed[:])
		r, _ = c.timesBase(nonce)
		r.Mod(r, c.n)
		s = new(big.Int).Mul(r, k.secret)
		s.Add(s, c.truncate(hash)).Mul(s, nonce.ModInverse(nonce, c.n)).Mod(s, c.n)
		if r.Sign() != 0 && s.Sign() != 0 {
			return r, s
		}
	}
}

// timesBase returns d·G for d from 1 to n-1.
func (c *Curve) timesBase(d *big.Int) (x, y *big.Int) {
	if c.standard != nil {
		if private, err := ecdsa.ParseRawPrivateKey(c.standard(), d.FillBytes(make([]byte, c.Size))); err == nil {
			if b, err := private.PublicKey.Bytes(); err == nil {
				return new(big.Int).SetBytes(b[1 : 1+c.Size]), new(big.Int).SetBytes(b[1+c.Size:])
			}
		}
	}
	return c.combine(d, new(big.Int), new(point))
}

// point is (x/z², y/z³) in Jacobian coordinates. The zero value, with z = 0, is the point at infinity.
type point struct{ x, y, z big.Int }

func affine(x, y *big.Int) *point {
	p := new(point)
	p.x.Set(x)
	p.y.Set(y)
	p.z.SetInt64(1)
	return p
}

// combine returns u·G + v·q in affine coordinates, or nil for the point at infinity.
func (c *Curve) combine(u, v *big.Int, q *point) (x, y *big.Int) {
	f := &field{Curve: c}
	both := affine(c.gx, c.gy)
	f.add(both, q)
	terms := [4]*point{new(point), affine(c.gx, c.gy), q, both}
	var sum point
	for i := max(u.BitLen(), v.BitLen()) - 1; i >= 0; i-- {
		f.double(&sum)
		f.add(&sum, terms[u.Bit(i)+2*v.Bit(i)])
	}
	if sum.z.Sign() == 0 {
		return nil, nil
	}
	inverse := new(big.Int).ModInverse(&sum.z, c.p)
	square := f.mul(new(big.Int), inverse, inverse)
	return f.mul(&sum.x, &sum.x, square), f.mul(&sum.y, f.mul(&sum.y, &sum.y, square), inverse)
}

// field computes modulo p. It holds scratch values, so that a verification allocates little.
type field struct {
	*Curve
	product, quotient big.Int
	t                 [6]big.Int
}

// reduce sets z to a modulo p and returns z.
func (f *field) reduce(z, a *big.Int) *big.Int {
	f.quotient.QuoRem(a, f.p, z)
	if z.Sign() < 0 {
		z.Add(z, f.p)
	}
	return z
}

func (f *field) mul(z, a, b *big.Int) *big.Int { return f.reduce(z, f.product.Mul(a, b)) }
func (f *field) sub(z, a, b *big.Int)          { f.reduce(z, f.product.Sub(a, b)) }

// double sets p to 2p. The point at infinity stays there, because the new z is 2yz.
func (f *field) double(p *point) {
	yy := &f.t[0]
	s := &f.t[1]
	m := &f.t[2]
	t := &f.t[3]
	f.mul(yy, &p.y, &p.y)
	s.Lsh(f.mul(s, &p.x, yy), 2) // s = 4xy²
	f.mul(t, &p.x, &p.x)
	m.Add(m.Lsh(t, 1), t)
	f.mul(t, &p.z, &p.z)
	m.Add(m, f.mul(t, f.mul(t, t, t), f.a)) // m = 3x² + az⁴
	f.mul(&p.z, &p.z, t.Lsh(&p.y, 1))
	f.sub(&p.x, f.mul(&p.x, m, m), t.Lsh(s, 1))
	f.sub(&p.y, f.mul(m, m, s.Sub(s, &p.x)), t.Lsh(f.mul(t, yy, yy), 3))
}

// add sets p to p + q.
func (f *field) add(p, q *point) {
	if q.z.Sign() == 0 {
		return
	}
	if p.z.Sign() == 0 {
		p.x.Set(&q.x)
		p.y.Set(&q.y)
		p.z.Set(&q.z)
		return
	}
	u := &f.t[0]
	s := &f.t[1]
	h := &f.t[2]
	r := &f.t[3]
	t := &f.t[4]
	hhh := &f.t[5]
	f.mul(t, &q.z, &q.z)
	f.mul(u, &p.x, t)
	f.mul(s, &p.y, f.mul(t, t, &q.z))
	f.mul(t, &p.z, &p.z)
	f.sub(h, f.mul(h, &q.x, t), u)
	f.sub(r, f.mul(r, &q.y, f.mul(t, t, &p.z)), s)
	if h.Sign() == 0 && r.Sign() == 0 {
		f.double(p)
		return
	}
	f.mul(&p.z, f.mul(&p.z, &p.z, &q.z), h) // 0 if q is -p
	f.mul(t, h, h)
	f.mul(hhh, t, h)
	f.mul(u, u, t)
	f.sub(&p.x, f.mul(&p.x, r, r), t.Add(t.Lsh(u, 1), hhh))
	f.sub(&p.y, f.mul(r, r, u.Sub(u, &p.x)), f.mul(s, s, hhh))
}
