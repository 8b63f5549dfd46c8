package curve

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"slices"
)

// Key is a public key: a point on its curve other than the point at infinity.
type Key struct {
	Curve *Curve

	x, y     *big.Int
	standard *ecdsa.PublicKey // nil if the standard library lacks the curve
}

// key returns (x, y) as a key, or nil if that is not a point on c.
func (c *Curve) key(x, y *big.Int) *Key {
	if x.Cmp(c.p) >= 0 || y.Cmp(c.p) >= 0 || new(big.Int).Exp(y, big.NewInt(2), c.p).Cmp(c.ySquared(x)) != 0 {
		return nil
	}
	k := &Key{Curve: c, x: x, y: y}
	if c.standard != nil {
		var err error
		if k.standard, err = ecdsa.ParseUncompressedPublicKey(c.standard(), k.Bytes()); err != nil {
			return nil
		}
	}
	return k
}

// ySquared returns x³ + ax + b.
func (c *Curve) ySquared(x *big.Int) *big.Int {
	z := new(big.Int).Mul(x, x)
	return z.Add(z, c.a).Mul(z, x).Add(z, c.b).Mod(z, c.p)
}

// Standard returns k as the standard library represents it, or nil if the standard library lacks the curve.
func (k *Key) Standard() *ecdsa.PublicKey { return k.standard }

// Equal reports whether two keys are the same point on the same curve.
func (k *Key) Equal(other *Key) bool {
	return k.Curve == other.Curve && k.x.Cmp(other.x) == 0 && k.y.Cmp(other.y) == 0
}

// Bytes returns the uncompressed point: the byte 4, x and y.
func (k *Key) Bytes() []byte { return append([]byte{4}, k.Curve.pair(k.x, k.y)...) }

var ecPublicKey = asn1.ObjectIdentifier{1, 2, 840, 10045, 2, 1}

// Info returns the canonical encoding of k: a SubjectPublicKeyInfo in DER with a named curve and an uncompressed point.
func (k *Key) Info() []byte {
	point := k.Bytes()
	der, _ := asn1.Marshal(struct { // the identifiers are constants, so this cannot fail
		Algorithm []asn1.ObjectIdentifier
		Key       asn1.BitString
	}{[]asn1.ObjectIdentifier{ecPublicKey, k.Curve.oid}, asn1.BitString{Bytes: point, BitLength: 8 * len(point)}})
	return der
}

// Digest returns the SHA-256 of Info. It does not depend on the encoding in which the key arrived.
func (k *Key) Digest() [sha256.Size]byte { return sha256.Sum256(k.Info()) }

// The parameters of module version 2 are KeyWords words of 64 bits and then the curve's ID. The words hold x and y,
// big-endian, followed by zeros. For a P-256 key they are therefore the parameters of version 1, followed by zeros.
const (
	KeyWords       = 12
	ParameterCount = KeyWords + 1

	version1Words = 8
)

// Parameters returns k as the parameters of module version 2.
func (k *Key) Parameters() []int64 {
	list := make([]int64, ParameterCount)
	for i, b := 0, k.Bytes()[1:]; len(b) > 0; i, b = i+1, b[8:] {
		list[i] = int64(binary.BigEndian.Uint64(b))
	}
	list[KeyWords] = k.Curve.ID
	return list
}

// FromParameters returns the key in the parameters of either module version.
func FromParameters(parameters []int64) (*Key, error) {
	c, words := P256, parameters
	switch len(parameters) {
	case version1Words:
	case ParameterCount:
		id := parameters[KeyWords]
		if id < 0 || id >= int64(len(All)) {
			return nil, fmt.Errorf("the parameter \"curve\" is %d, want 0 to %d", id, len(All)-1)
		}
		c, words = All[id], parameters[:KeyWords]
	default:
		return nil, fmt.Errorf("a station's key has %d or %d parameters, not %d", version1Words, ParameterCount,
			len(parameters))
	}
	var b []byte
	for _, word := range words {
		b = binary.BigEndian.AppendUint64(b, uint64(word))
	}
	k := c.point(b[:2*c.Size])
	if k == nil || slices.ContainsFunc(b[2*c.Size:], func(unused byte) bool { return unused != 0 }) {
		return nil, c.notOnCurve()
	}
	return k, nil
}

func (c *Curve) notOnCurve() error {
	return fmt.Errorf("the public key is not on the curve %s: it is damaged, or of another curve", c.Name)
}

// UnknownError reports a well-formed key on a curve that OCMF does not have.
type UnknownError struct{ OID string }

func (e *UnknownError) Error() string {
	return "the public key is on the curve " + e.OID + ", which charging records do not use"
}

// Parse decodes a SubjectPublicKeyInfo, with a named curve or explicit parameters, or a bare point: uncompressed, with
// or without its first byte, or compressed. A bare compressed point can be on several curves. In that case the given
// curve, which may be nil, selects one.
func Parse(b []byte, hint *Curve) (*Key, error) {
	var keys []*Key
	sized := false
	for _, c := range All {
		sized = sized || len(b) == 2*c.Size || len(b) == 2*c.Size+1 || len(b) == c.Size+1
		if k := c.point(b); k != nil {
			if c == hint {
				return k, nil
			}
			keys = append(keys, k)
		}
	}
	switch {
	case len(keys) == 1:
		return keys[0], nil
	case len(keys) > 1:
		return nil, fmt.Errorf("the public key is a compressed point that may be on %s or %s: give the key in a form "+
			"that names its curve, such as PEM", keys[0].Curve.Name, keys[1].Curve.Name)
	case len(b) > 1 && b[0] == 0x30 && (!sized || int(b[1]) == len(b)-2):
		return parseInfo(b)
	case sized:
		return nil, errors.New("the public key is not on any curve that charging records use: it is damaged")
	}
	return nil, fmt.Errorf("the public key has %d bytes, which is not a point of any curve that charging records use",
		len(b))
}

// point decodes a bare point, or returns nil if b is not a point on c.
func (c *Curve) point(b []byte) *Key {
	if len(b) == 2*c.Size+1 && b[0] == 4 {
		b = b[1:]
	}
	if len(b) == 2*c.Size {
		return c.key(new(big.Int).SetBytes(b[:c.Size]), new(big.Int).SetBytes(b[c.Size:]))
	}
	if len(b) != c.Size+1 || b[0]&^1 != 2 {
		return nil
	}
	x := new(big.Int).SetBytes(b[1:])
	y := new(big.Int).ModSqrt(c.ySquared(x), c.p)
	if y == nil {
		return nil
	}
	if y.Bit(0) != uint(b[0]&1) {
		y.Sub(c.p, y)
	}
	return c.key(x, y)
}

func parseInfo(der []byte) (*Key, error) {
	var info struct {
		Algorithm struct {
			Kind       asn1.ObjectIdentifier
			Parameters asn1.RawValue `asn1:"optional"`
		}
		Key asn1.BitString
	}
	if rest, err := asn1.Unmarshal(der, &info); err != nil || len(rest) > 0 {
		return nil, errors.New("the public key is damaged: it begins like a SubjectPublicKeyInfo, but is not one")
	}
	if !info.Algorithm.Kind.Equal(ecPublicKey) {
		return nil, fmt.Errorf("the public key is of the kind %v, not of an elliptic curve", info.Algorithm.Kind)
	}
	c, err := parseDomain(info.Algorithm.Parameters.FullBytes)
	if err != nil {
		return nil, err
	}
	if k := c.point(info.Key.Bytes); k != nil {
		return k, nil
	}
	return nil, c.notOnCurve()
}

// parseDomain decodes a curve's identifier or its explicit parameters. Explicit parameters must all equal those of a
// known curve: with a different base point, an attacker could know the secret of any key.
func parseDomain(der []byte) (*Curve, error) {
	var oid asn1.ObjectIdentifier
	if _, err := asn1.Unmarshal(der, &oid); err == nil {
		for _, c := range All {
			if oid.Equal(c.oid) {
				return c, nil
			}
		}
		return nil, &UnknownError{OID: oid.String()}
	}
	var explicit struct {
		Version int
		Field   struct {
			Kind  asn1.ObjectIdentifier
			Prime *big.Int
		}
		Equation struct{ A, B []byte }
		Base     []byte
		Order    *big.Int
	}
	if _, err := asn1.Unmarshal(der, &explicit); err != nil {
		return nil, errors.New("the public key does not name its curve")
	}
	a, b := new(big.Int).SetBytes(explicit.Equation.A), new(big.Int).SetBytes(explicit.Equation.B)
	for _, c := range All {
		if explicit.Field.Prime.Cmp(c.p) != 0 || a.Cmp(c.a) != 0 || b.Cmp(c.b) != 0 || explicit.Order.Cmp(c.n) != 0 {
			continue
		}
		if base := c.point(explicit.Base); base != nil && base.Equal(&Key{Curve: c, x: c.gx, y: c.gy}) {
			return c, nil
		}
	}
	return nil, errors.New("the public key's explicit parameters are not those of any curve that charging records use")
}
