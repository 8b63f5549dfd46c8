package digest

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
)

// OfFields returns the digest of a list of fields under the given kind. Each field is preceded by its length, so that
// different lists never collide. It panics on an unknown kind.
func OfFields(kind Kind, fields ...[]byte) Digest {
	h := sha256.New()
	h.Write(kind.prefix(formFields))
	var length [8]byte
	for _, f := range fields {
		binary.BigEndian.PutUint64(length[:], uint64(len(f)))
		h.Write(length[:])
		h.Write(f)
	}
	var d Digest
	h.Sum(d[:0])
	return d
}

// Hasher computes Of over bytes that arrive in pieces.
type Hasher struct{ h hash.Hash }

// New starts a digest of the kind; Hasher is an io.Writer that never fails.
func New(kind Kind) *Hasher {
	h := sha256.New()
	h.Write(kind.prefix(formBytes))
	return &Hasher{h: h}
}

// Write adds bytes.
func (h *Hasher) Write(p []byte) (int, error) { return h.h.Write(p) }

// Digest returns the digest of everything written so far. The caller may continue to write.
func (h *Hasher) Digest() Digest {
	var d Digest
	h.h.Sum(d[:0])
	return d
}
