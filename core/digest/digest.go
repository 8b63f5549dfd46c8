// Package digest computes the domain-separated SHA-256 digests that identify data.
//
// Source: FIPS 180-4 (SHA-256); docs/formats.md, "Digests". A digest of kind k over bytes b is
//
//	SHA-256("lacre/" || name(k) || "/v1" || 0x00 || b)
//
// and, where one kind covers a list of variable-length fields f1..fn,
//
//	SHA-256("lacre/" || name(k) || "/v1" || 0x01 || len64(f1) || f1 || ... || len64(fn) || fn)
//
// with len64 the length as eight bytes, big-endian.
//
// Invariants:
//   - Names hold only a-z and '-', so the prefix of one kind never begins with the prefix of another. Two different
//     kinds, or the two forms above, therefore never hash the same bytes.
//   - Merkle hashes (RFC 6962) are computed in package tlog, and separate leaves from nodes by 0x00 and 0x01. They
//     also use the type Digest.
//   - A module's identity is the plain SHA-256 of its bytes (Plain), because approvals use that hash as their
//     in-toto subject.
package digest

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
)

// Size is the length of a digest in bytes.
const Size = sha256.Size

// Digest is a SHA-256 value. It is comparable, and its zero value means
// "none" wherever a predecessor may be absent.
type Digest [Size]byte

// Zero is the absent digest.
var Zero Digest

// LengthError reports bytes or text of the wrong length for a digest.
type LengthError struct {
	Unit string // what is counted: "bytes" or "hex digits"
	Got  int
	Want int
}

func (e *LengthError) Error() string {
	return fmt.Sprintf("digest has %d %s, want %d", e.Got, e.Unit, e.Want)
}

// FromBytes copies a digest from b. It returns a *LengthError unless b has exactly Size bytes.
func FromBytes(b []byte) (Digest, error) {
	var d Digest
	if len(b) != Size {
		return d, &LengthError{Unit: "bytes", Got: len(b), Want: Size}
	}
	copy(d[:], b)
	return d, nil
}

// Parse reads the form that String writes: 64 lower-case hex digits.
func Parse(s string) (Digest, error) {
	var d Digest
	if len(s) != 2*Size {
		return d, &LengthError{Unit: "hex digits", Got: len(s), Want: 2 * Size}
	}
	if _, err := hex.Decode(d[:], []byte(s)); err != nil {
		return Zero, fmt.Errorf("digest %q: %w", s, err)
	}
	if d.String() != s {
		return Zero, fmt.Errorf("digest %q is not in lower case", s)
	}
	return d, nil
}

// String returns the digest as 64 lower-case hex digits.
func (d Digest) String() string { return hex.EncodeToString(d[:]) }

// Short returns the first eight hex digits and "..", for messages. The result is not a unique identifier.
func (d Digest) Short() string { return hex.EncodeToString(d[:4]) + ".." }

// Bytes returns a copy of the digest's bytes.
func (d Digest) Bytes() []byte { return append([]byte(nil), d[:]...) }

// IsZero reports whether d is Zero.
func (d Digest) IsZero() bool { return d == Zero }

// MarshalText encodes d as String does, so that JSON shows hex.
func (d Digest) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText decodes text as Parse does.
func (d *Digest) UnmarshalText(text []byte) error {
	parsed, err := Parse(string(text))
	if err != nil {
		return err
	}
	*d = parsed
	return nil
}

// Of returns the digest of the concatenation of parts under kind. Passing several parts only saves a copy: Of(k, a,
// b) equals Of(k, ab). Use OfFields if several parts have variable lengths. Of panics on an unknown kind, which is
// a programming error.
func Of(kind Kind, parts ...[]byte) Digest {
	h := sha256.New()
	h.Write(kind.prefix(formBytes))
	for _, p := range parts {
		h.Write(p)
	}
	var d Digest
	h.Sum(d[:0])
	return d
}

// Plain returns the SHA-256 of b without a prefix. It is for identities that external standards define, such as a
// module's in-toto subject.
func Plain(b []byte) Digest { return sha256.Sum256(b) }
