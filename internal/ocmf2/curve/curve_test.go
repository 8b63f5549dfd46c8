package curve

import (
	"bytes"
	"crypto/sha256"
	"encoding/asn1"
	"math/big"
	"slices"
	"testing"
)

func TestEveryEncodingGivesTheSameKey(t *testing.T) {
	for id, c := range All {
		if c.ID != int64(id) || ByAlgorithm(c.Algorithm()) != c || ByName(c.Name) != c || c.Weak() != (c.Size == 24) {
			t.Errorf("%s: inconsistent ID, names or strength", c.Name)
		}
		key := c.Simulate([]byte("station")).Key
		point := key.Bytes()
		compressed := append([]byte{2 + point[len(point)-1]&1}, point[1:1+c.Size]...)
		for _, b := range [][]byte{key.Info(), point, point[1:]} {
			if got, err := Parse(b, nil); err != nil || got.Digest() != key.Digest() {
				t.Errorf("%s, %x: %v", c.Name, b, err)
			}
			b = bytes.Clone(b)
			b[len(b)-1] ^= 1
			if _, err := Parse(b, c); err == nil {
				t.Errorf("%s: accepted the damaged key %x", c.Name, b)
			}
		}
		if got, err := Parse(compressed, c); err != nil || !got.Equal(key) {
			t.Errorf("%s, compressed: %v", c.Name, err)
		}
		parameters := key.Parameters()
		if got, err := FromParameters(parameters); err != nil || !got.Equal(key) {
			t.Errorf("%s, parameters: %v", c.Name, err)
		}
		for i := range parameters {
			changed := slices.Clone(parameters)
			changed[i]++
			if _, err := FromParameters(changed); err == nil {
				t.Errorf("%s: accepted a change in parameter %d", c.Name, i)
			}
		}
	}
}

// The generic code runs on all curves here, so the standard library checks it on two of them.
func TestSignatures(t *testing.T) {
	for _, c := range All {
		last := new(big.Int).Sub(c.n, big.NewInt(1))
		for _, secret := range [][]byte{{1}, {2}, last.Bytes(), []byte("station")} {
			key, hash := c.Simulate(secret), sha256.Sum256(secret)
			r, s := key.Sign(hash)
			for _, k := range []*Key{key.Key, {Curve: c, x: key.x, y: key.y}} {
				if !k.Verify(hash, r, s) || !k.Verify(hash, r, new(big.Int).Sub(c.n, s)) {
					t.Errorf("%s, secret %x: rejected a valid signature", c.Name, secret)
				}
				if k.Verify(sha256.Sum256(nil), r, s) || k.Verify(hash, s, r) || k.Verify(hash, r, new(big.Int)) ||
					k.Verify(hash, r, new(big.Int).Add(s, c.n)) {
					t.Errorf("%s, secret %x: accepted an invalid signature", c.Name, secret)
				}
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, c := range All {
		key := c.Simulate([]byte("station"))
		f.Add(key.Info())
		f.Add(key.Bytes())
		f.Add(DER(key.Sign(sha256.Sum256(nil))))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, s, err := ParseSignature(b); err == nil && (r.Sign() < 0 || s.Sign() < 0) {
			t.Errorf("negative signature %v, %v", r, s)
		}
		if key, err := Parse(b, nil); err == nil {
			if again, err := Parse(key.Info(), nil); err != nil || !again.Equal(key) {
				t.Errorf("the canonical form does not parse: %v", err)
			}
		}
	})
}

func FuzzSignature(f *testing.F) {
	for _, c := range All {
		r, s := c.Simulate([]byte("station")).Sign(sha256.Sum256(nil))
		raw, size := c.Raw(r, s), byte(c.Size)
		fixed := slices.Concat([]byte{2, size}, raw[:size], []byte{2, size}, raw[size:])
		f.Add(raw)
		f.Add(DER(r, s))
		f.Add(slices.Concat([]byte{0x30, 2*size + 4}, fixed))
		f.Add(slices.Concat([]byte{0x30, 0x81, 2*size + 4}, fixed, []byte{0, 0}))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		readings := Readings(b)
		has := func(list []Signature, want Signature) bool {
			return slices.ContainsFunc(list, func(one Signature) bool {
				return one.R.Cmp(want.R) == 0 && one.S.Cmp(want.S) == 0
			})
		}
		var strict Signature
		if _, err := asn1.Unmarshal(b, &strict); err == nil && len(b) < 256 && strict.R.Sign() >= 0 &&
			strict.S.Sign() >= 0 && !has(readings, strict) {
			t.Errorf("DER gives %v, which is not among %v", strict, readings)
		}
		for _, c := range All {
			if len(b) == 2*c.Size && !c.Fits(b) || c.Fits(b) && len(readings) == 0 {
				t.Errorf("%s: fits %t, with %d readings", c.Name, c.Fits(b), len(readings))
			}
			for _, one := range readings {
				raw := c.Raw(one.R, one.S)
				if raw != nil && (!has(Readings(raw), one) || !has(Readings(DER(one.R, one.S)), one)) {
					t.Errorf("%s: %v is lost when it is encoded again", c.Name, one)
				}
			}
		}
	})
}
