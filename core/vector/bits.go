package vector

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/lacre-metrology/lacre/core/reason"
)

// bitReader takes bits, most significant first.
type bitReader struct {
	b   []byte
	pos int    // index of the first input byte whose bits are not counted in n
	acc uint64 // the next n bits, left-aligned, followed by further input bits or zeros
	n   uint   // number of valid bits in acc; at most 63
}

// refill loads input until r.n is at least 56 or the input is exhausted.
func (r *bitReader) refill() {
	if r.pos+8 <= len(r.b) {
		r.acc |= binary.BigEndian.Uint64(r.b[r.pos:]) >> r.n
		r.pos += int((63 - r.n) >> 3)
		r.n |= 56
		return
	}
	for r.n <= 55 && r.pos < len(r.b) {
		r.acc |= uint64(r.b[r.pos]) << (56 - r.n)
		r.pos++
		r.n += 8
	}
}

// take reads width bits, at most 32. It returns false if fewer are left.
func (r *bitReader) take(width uint) (uint32, bool) {
	if r.n < width {
		r.refill()
		if r.n < width {
			return 0, false
		}
	}
	v := uint32(r.acc >> (64 - width))
	r.acc <<= width
	r.n -= width
	return v, true
}

// badEscape is what takeRice returns for an escaped value that should have used a short code.
const badEscape = math.MaxUint32

// takeRice reads one Rice code, and returns false if the input ends within it. The longest code has 43 bits, so one
// refill is enough.
func (r *bitReader) takeRice(k uint) (uint32, bool) {
	if r.n < escapeZeros+escapeBits {
		r.refill()
	}
	q := uint(bits.LeadingZeros64(r.acc))
	if q >= escapeZeros {
		if r.n < escapeZeros+escapeBits {
			return 0, false
		}
		u := uint32(r.acc << escapeZeros >> (64 - escapeBits))
		r.acc <<= escapeZeros + escapeBits
		r.n -= escapeZeros + escapeBits
		if u>>k < escapeZeros {
			return badEscape, true
		}
		return u, true
	}
	width := q + 1 + k
	if r.n < width {
		return 0, false
	}
	u := uint32(q)<<k | uint32(r.acc<<(q+1)>>1>>(63-k))
	r.acc <<= width
	r.n -= width
	return u, true
}

// finish checks that no whole byte is left unread and that the padding is zero.
func (r *bitReader) finish() error {
	used := 8*r.pos - int(r.n) // bits
	left := 8*len(r.b) - used
	if left >= 8 {
		return reason.New(reason.Malformed, "raw vector has %d bytes, its samples end in byte %d", len(r.b), (used+7)/8)
	}
	if left > 0 && r.b[len(r.b)-1]&(1<<left-1) != 0 {
		return reason.New(reason.NotCanonical, "the last %d bits are padding and not all zero", left)
	}
	return nil
}
