package charging

import (
	"crypto/ecdsa"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
)

// Key is a station's public key.
type Key struct {
	// Curve is the name of the key's curve, or its object identifier if OCMF does not define that curve.
	Curve string
	// P256 is the key if its curve is P-256, and otherwise nil.
	P256 *ecdsa.PublicKey

	point *curve.Key
}

// P256 is the name of the default curve, the only one that version 1.0.0 of the module checks.
const P256 = "P-256"

func newKey(point *curve.Key) *Key {
	k := &Key{Curve: point.Curve.Name, point: point}
	if point.Curve == curve.P256 {
		k.P256 = point.Standard()
	}
	return k
}

// ParseKey reads a public key on any curve of OCMF: a SubjectPublicKeyInfo or a bare point, in PEM, or in hexadecimal
// or base64 with optional spaces.
func ParseKey(text []byte) (*Key, error) { return parseKey(text, nil) }

// parseKey is like ParseKey. If hint is not nil, it selects the curve of a bare compressed point.
func parseKey(text []byte, hint *curve.Curve) (*Key, error) {
	b, err := decodeKey(text)
	if err != nil || len(b) == 0 {
		return nil, errors.New("the public key is neither hexadecimal nor base64")
	}
	point, err := curve.Parse(b, hint)
	if unknown, ok := errors.AsType[*curve.UnknownError](err); ok {
		return &Key{Curve: unknown.OID}, nil
	}
	if err != nil {
		return nil, err
	}
	return newKey(point), nil
}

// decodeKey returns the bytes of a key in PEM, hexadecimal or base64. In PEM, the curve's parameters may come first.
func decodeKey(text []byte) ([]byte, error) {
	block, rest := pem.Decode(text)
	if block == nil {
		return decode(string(text))
	}
	for block.Type == "EC PARAMETERS" {
		var next *pem.Block
		next, rest = pem.Decode(rest)
		if next == nil {
			break
		}
		block = next
	}
	return block.Bytes, nil
}

// Point returns the key in the form that verifies signatures, or nil if OCMF does not have its curve.
func (k *Key) Point() *curve.Key {
	if k.P256 == nil || k.point != nil && k.point.Standard() == k.P256 {
		return k.point
	}
	b, err := k.P256.Bytes() // the caller set the field
	if err != nil {
		return nil
	}
	point, _ := curve.Parse(b, curve.P256)
	return point
}

// Parameters returns the key as the parameters of version 1.0.0 of the module, or nil if its curve is not P-256.
func (k *Key) Parameters() []int64 {
	point := k.Point()
	if point == nil || point.Curve != curve.P256 {
		return nil
	}
	return point.Parameters()[:ocmf.ParameterCount]
}

// same reports whether two keys are equal.
func (k *Key) same(other *Key) bool {
	a, b := k.Point(), other.Point()
	if a == nil || b == nil {
		return k.Curve == other.Curve
	}
	return a.Equal(b)
}

// OneKey returns the key that came with all of these records.
func OneKey(records []*Record) (*Key, error) {
	var key *Key
	for _, r := range records {
		switch {
		case r.KeyFault != nil:
			return nil, fmt.Errorf("%s: %w", r.Place, r.KeyFault)
		case r.Key == nil:
		case key != nil && !key.same(r.Key):
			return nil, errors.New("the records came with different keys: give the records of one station")
		default:
			key = r.Key
		}
	}
	if key == nil {
		return nil, errors.New("no public key came with the records: " + keyRemedy)
	}
	return key, nil
}

// KeyOf returns the key in a meter's parameters, for either version of the module.
func KeyOf(parameters []int64) (*Key, error) {
	point, err := curve.FromParameters(parameters)
	if err != nil {
		return nil, err
	}
	return newKey(point), nil
}
