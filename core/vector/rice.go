package vector

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/lacre-metrology/lacre/core/reason"
)

// The constants of the format; the package doc gives their meaning.
const (
	blockLength  = 64 // shorter blocks would follow a pulse's edges more closely, but each block costs 6 bits
	orderBits    = 2
	parameterLen = 4
	maxParameter = 14
	verbatim     = 15
	escapeZeros  = 24 // chosen so that the longest code word, with escapeBits, fits in one refill of the reader
	escapeBits   = 19
	sampleBits   = 16
)

// history is the predictors' state: the previous sample and its first and second differences. Zero differences mean
// that the signal was constant before.
type history struct {
	v, d, e int32
}

// step updates the history with the next sample.
func (h *history) step(x int32) {
	d := x - h.v
	h.e = d - h.d
	h.d = d
	h.v = x
}

// riceChannelMinBits returns the minimum number of bits for a channel of n samples. Every residual takes at least
// one bit, so memory is bounded by 16 times the input.
func riceChannelMinBits(n int) int {
	blocks := (n - 1 + blockLength - 1) / blockLength
	return sampleBits + blocks*(orderBits+parameterLen) + (n - 1)
}

// appendRice decodes Rice-coded samples and appends them to the given slice, two bytes each.
func appendRice(to []byte, channels, n int, b []byte) ([]byte, error) {
	if least := channels * riceChannelMinBits(n); 8*len(b) < least {
		return nil, reason.New(reason.Malformed, "raw vector has %d bits, %d channels of %d samples take at least %d",
			8*len(b), channels, n, least)
	}
	start, size := len(to), 2*n
	to = slices.Grow(to, channels*size)[:start+channels*size]
	r := bitReader{b: b}
	for c := range channels {
		if err := decodeChannel(&r, to[start+c*size:][:size]); err != nil {
			return nil, reason.New(err.Reason, "channel %d: %s", c, err.Detail)
		}
	}
	return to, r.finish()
}

func decodeChannel(r *bitReader, channel []byte) *reason.Error {
	first, ok := r.take(sampleBits)
	if !ok {
		return ends(0)
	}
	binary.LittleEndian.PutUint16(channel, uint16(first))
	h := history{v: int32(int16(first))}
	n := len(channel) / 2
	for at := 1; at < n; {
		head, ok := r.take(orderBits + parameterLen)
		if !ok {
			return ends(at)
		}
		end := min(at+blockLength, n)
		block := channel[2*at : 2*end]
		order, k := head>>parameterLen, uint(head&(1<<parameterLen-1))
		var err *reason.Error
		switch {
		case k != verbatim:
			err = decodeResiduals(r, &h, block, order, k, at)
		case order != 0:
			err = reason.New(reason.NotCanonical, "verbatim block at sample %d has order %d, want 0", at, order)
		default:
			err = decodeVerbatim(r, &h, block, at)
		}
		if err != nil {
			return err
		}
		at = end
	}
	return nil
}

func decodeResiduals(r *bitReader, h *history, block []byte, order uint32, k uint, at int) *reason.Error {
	k &= 15 // a no-op that tells the compiler that no shift exceeds a word
	// The predictor of order p assumes that the p-th difference of the signal is 0 (the signal itself for p = 0).
	// The residual is therefore that difference, and summing gives the lower differences. A mask for each order
	// keeps the loop free of branches.
	keepV, keepD, keepE := mask(order >= 1), mask(order >= 2), mask(order >= 3)
	v, d, e := h.v, h.d, h.e
	acc, n := r.acc, r.n // copies, which stay in registers
	length := len(block) / 2
	for i := range length {
		if i&3 == 0 && r.pos+8 <= len(r.b) { // as refill does; 56 bits nearly always hold four codes
			acc |= binary.BigEndian.Uint64(r.b[r.pos:]) >> (n & 63)
			r.pos += int(63-n) >> 3
			n |= 56
		}
		q := uint(bits.LeadingZeros64(acc | 1))
		width := q + 1 + k
		var u uint32
		if q < escapeZeros && width <= n {
			u = uint32(q-1)<<k + uint32(acc>>((64-width)&63))
			acc <<= width & 63
			n -= width
		} else {
			r.acc, r.n = acc, n
			var ok bool
			if u, ok = r.takeRice(k); !ok {
				return ends(at + i)
			}
			if u == badEscape {
				return reason.New(reason.NotCanonical, "sample %d is escaped, although its code with parameter %d is short",
					at+i, k)
			}
			acc, n = r.acc, r.n
		}
		e = e&keepE + unzigzag(u)
		d = d&keepD + e
		v = v&keepV + d
		if v != int32(int16(v)) {
			return reason.New(reason.Malformed, "sample %d is %d, outside 16 bits", at+i, v)
		}
		binary.LittleEndian.PutUint16(block[2*i:], uint16(v))
	}
	r.acc, r.n = acc, n
	// Replay the last three samples, because d and e above are not the signal's differences for every order.
	for i := max(0, length-3); i < length; i++ {
		h.step(int32(int16(binary.LittleEndian.Uint16(block[2*i:]))))
	}
	return nil
}

func decodeVerbatim(r *bitReader, h *history, block []byte, at int) *reason.Error {
	for i := range len(block) / 2 {
		x, ok := r.take(sampleBits)
		if !ok {
			return ends(at + i)
		}
		binary.LittleEndian.PutUint16(block[2*i:], uint16(x))
		h.step(int32(int16(x)))
	}
	return nil
}

func mask(on bool) int32 {
	if on {
		return -1
	}
	return 0
}

func ends(sample int) *reason.Error {
	return reason.New(reason.Malformed, "the bytes end before sample %d", sample)
}

func unzigzag(u uint32) int32 { return int32(u>>1) ^ -int32(u&1) }
