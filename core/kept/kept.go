// Package kept implements the file format in which auditors and followers save their replayed ledger state. Each
// kind of reader has its own magic line and parts.
//
// Source: docs/adr/0014-what-a-follower-keeps.md. A file is a magic line, which names the reader and the version,
// then the parts, then the SHA-256 of everything before it. Numbers are unsigned varints, byte strings are prefixed
// with their length, and digests have no prefix.
//
// Invariants:
//   - State values are the bytes that the transition wrote (core/state); nothing
//     is encoded a second time.
//   - The final digest detects only accidental damage. A file is as trustworthy as the place where it is stored.
//   - Reading allocates no more memory than the input can fill.
package kept

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
)

// ErrForm means that the input is not the output of a Writer.
var ErrForm = errors.New("not a kept state")

// Writer appends parts in sequence. Create one with NewWriter.
type Writer struct{ b []byte }

// NewWriter returns a Writer that starts with a magic line, which must end in "\n".
func NewWriter(magic string) *Writer { return &Writer{b: []byte(magic)} }

// Number adds a number.
func (w *Writer) Number(v uint64) { w.b = binary.AppendUvarint(w.b, v) }

// Field adds bytes with their length.
func (w *Writer) Field(v []byte) {
	w.Number(uint64(len(v)))
	w.b = append(w.b, v...)
}

// Digest adds a digest.
func (w *Writer) Digest(d digest.Digest) { w.b = append(w.b, d[:]...) }

// Values adds state values, ascending by key.
func (w *Writer) Values(values map[string][]byte) {
	w.Number(uint64(len(values)))
	for _, k := range slices.Sorted(maps.Keys(values)) {
		w.Field([]byte(k))
		w.Field(values[k])
	}
}

// Block adds a reference to a block, followed by any additional digests that the caller stores with that block.
func (w *Writer) Block(r state.BlockRef, with ...digest.Digest) {
	for _, d := range append([]digest.Digest{r.Header, r.Root, r.Config, r.Admin}, with...) {
		w.Digest(d)
	}
	for _, v := range []uint64{r.Height, uint64(r.BlockTimeUnixNano), r.FirstIndex, r.Size, r.CertifiedHeight} {
		w.Number(v)
	}
}

// Bytes returns the complete file. The caller must not add parts afterwards.
func (w *Writer) Bytes() []byte {
	sum := sha256.Sum256(w.b)
	return append(w.b, sum[:]...)
}

// Reader reads parts in sequence. After the input runs out it returns zero values, and End returns an error.
type Reader struct {
	rest  []byte
	short bool
}

// Open returns a Reader after checking the magic line and the digest. Its errors wrap ErrForm.
func Open(magic string, b []byte) (*Reader, error) {
	if len(b) < len(magic)+sha256.Size || string(b[:len(magic)]) != magic {
		return nil, fmt.Errorf("%w: it begins with %.40q, want %q", ErrForm, b[:min(len(b), len(magic))], magic)
	}
	body, sum := b[:len(b)-sha256.Size], b[len(b)-sha256.Size:]
	if got := sha256.Sum256(body); !bytes.Equal(got[:], sum) {
		return nil, fmt.Errorf("%w: SHA-256 is %x, it ends with %x", ErrForm, got[:4], sum[:4])
	}
	return &Reader{rest: body[len(magic):]}, nil
}

// End returns an error if input is left over or ran out early. It does not check that the parts were canonical
// (minimal numbers, ascending keys). For that, the caller must re-encode and compare.
func (r *Reader) End() error {
	if r.short || len(r.rest) > 0 {
		return fmt.Errorf("%w: its parts do not match", ErrForm)
	}
	return nil
}

func (r *Reader) take(n uint64) []byte {
	if n > uint64(len(r.rest)) {
		r.short, r.rest = true, nil
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

// Number reads a number.
func (r *Reader) Number() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.short, r.rest = true, nil
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// Field reads a byte string. The result aliases the bytes passed to Open.
func (r *Reader) Field() []byte { return r.take(r.Number()) }

// Digest reads a digest.
func (r *Reader) Digest() (d digest.Digest) {
	copy(d[:], r.take(digest.Size))
	return d
}

// Count reads the number of parts that follow, each of at least size bytes. It returns 0 if the remaining input is
// too short for them.
func (r *Reader) Count(size int) uint64 {
	n := r.Number()
	if n > uint64(len(r.rest)/size) {
		r.short = true
		return 0
	}
	return n
}

// Values reads state values and returns copies.
func (r *Reader) Values() map[string][]byte {
	n := r.Count(2)
	values := make(map[string][]byte)
	for range n {
		k := string(r.Field())
		values[k] = bytes.Clone(r.Field())
	}
	return values
}

// BlockSize returns the minimum number of bytes that Block reads with n additional digests.
func BlockSize(n int) int { return (4+n)*digest.Size + 5 }

// Block reads a reference and digests written by Writer.Block.
func (r *Reader) Block(with ...*digest.Digest) (ref state.BlockRef) {
	for _, d := range append([]*digest.Digest{&ref.Header, &ref.Root, &ref.Config, &ref.Admin}, with...) {
		*d = r.Digest()
	}
	ref.Height, ref.BlockTimeUnixNano = r.Number(), int64(r.Number())
	ref.FirstIndex = r.Number()
	ref.Size = r.Number()
	ref.CertifiedHeight = r.Number()
	return ref
}
