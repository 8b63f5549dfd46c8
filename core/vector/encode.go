package vector

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Encode encodes samples, given as one slice for each channel. All slices must have the same length. Errors are
// *reason.Error: Malformed for a shape that no header can have, TooLarge when the result exceeds
// record.MaxRawVectorBytes.
func Encode(enc recordv1.Encoding, samples [][]int16) ([]byte, error) {
	n := 0
	if len(samples) > 0 {
		n = len(samples[0])
	}
	if err := checkShape(uint64(len(samples)), uint64(n)); err != nil {
		return nil, err
	}
	for i, channel := range samples {
		if len(channel) != n {
			return nil, reason.New(reason.Malformed, "channel %d has %d samples, channel 0 has %d", i, len(channel), n)
		}
	}
	var b []byte
	switch enc {
	case recordv1.Encoding_ENCODING_INT16:
		b = encodeInt16(samples, n)
	case recordv1.Encoding_ENCODING_RICE:
		b = encodeRice(samples, n)
	default:
		return nil, unknownEncoding(enc)
	}
	if len(b) > record.MaxRawVectorBytes {
		return nil, reason.New(reason.TooLarge, "raw vector has %d bytes, the limit is %d", len(b), record.MaxRawVectorBytes)
	}
	return b, nil
}

func encodeInt16(samples [][]int16, n int) []byte {
	b := make([]byte, 0, 2*len(samples)*n)
	for _, channel := range samples {
		for _, x := range channel {
			b = binary.LittleEndian.AppendUint16(b, uint16(x))
		}
	}
	return b
}

func encodeRice(samples [][]int16, n int) []byte {
	w := bitWriter{b: make([]byte, 0, len(samples)*n+len(samples)*4)}
	for _, channel := range samples {
		w.put(uint32(uint16(channel[0])), sampleBits)
		h := history{v: int32(channel[0])}
		for rest := channel[1:]; len(rest) > 0; {
			block := rest[:min(blockLength, len(rest))]
			encodeBlock(&w, &h, block)
			rest = rest[len(block):]
		}
	}
	return w.finish()
}

// encodeBlock encodes one block. It chooses the order whose residuals have the smallest sum, which is optimal
// except for rare ties in length. It then chooses the best parameter near the optimum for a geometric distribution
// with that mean.
func encodeBlock(w *bitWriter, h *history, block []int16) {
	var residuals [4][blockLength]uint32
	var sums [4]uint32 // 64 residuals below 2^19 stay below 2^25
	for i, sample := range block {
		x := int32(sample)
		u0, u1 := zigzag(x), zigzag(x-h.v)
		u2, u3 := zigzag(x-h.v-h.d), zigzag(x-h.v-h.d-h.e)
		residuals[0][i], residuals[1][i], residuals[2][i], residuals[3][i] = u0, u1, u2, u3
		sums[0] += u0
		sums[1] += u1
		sums[2] += u2
		sums[3] += u3
		h.step(x)
	}
	order := 0
	for p := 1; p < len(sums); p++ {
		if sums[p] < sums[order] {
			order = p
		}
	}
	chosen := residuals[order][:len(block)]
	k, cost := parameter(chosen, sums[order])
	if cost >= sampleBits*len(block) {
		w.put(verbatim, orderBits+parameterLen)
		for _, x := range block {
			w.put(uint32(uint16(x)), sampleBits)
		}
		return
	}
	w.put(uint32(order)<<parameterLen|uint32(k), orderBits+parameterLen)
	for _, u := range chosen {
		w.putRice(u, k)
	}
}

// parameter returns the k with the shortest codes, and their length in bits. A few outliers raise the mean, so it
// tries more values below the guess than above. The smallest sum is at most that of order 0, so the mean is below
// 2^16, the guess is at most 15, and at least one k is tried.
func parameter(residuals []uint32, sum uint32) (best uint, cost int) {
	guess := bits.Len32(sum/uint32(len(residuals))) - 1
	cost = math.MaxInt
	for k := max(0, guess-2); k <= min(maxParameter, guess+1); k++ {
		c := 0
		for _, u := range residuals {
			if q := u >> uint(k); q < escapeZeros {
				c += int(q) + 1 + k
			} else {
				c += escapeZeros + escapeBits
			}
		}
		if c < cost {
			best, cost = uint(k), c
		}
	}
	return best, cost
}

func zigzag(r int32) uint32 { return uint32(r<<1) ^ uint32(r>>31) }

// bitWriter appends bits, most significant first.
type bitWriter struct {
	b   []byte
	acc uint64 // the low n bits wait to be written; the bits above are stale
	n   uint   // number of pending bits; less than 32 between calls
}

// put writes the low width bits of v. The other bits must be zero, and width must be at most 32.
func (w *bitWriter) put(v uint32, width uint) {
	w.acc = w.acc<<width | uint64(v)
	w.n += width
	if w.n >= 32 {
		w.n -= 32
		w.b = binary.BigEndian.AppendUint32(w.b, uint32(w.acc>>w.n))
	}
}

// putRice writes the Rice code of u, or its escape.
func (w *bitWriter) putRice(u uint32, k uint) {
	q := uint(u >> k)
	if q >= escapeZeros {
		w.put(0, escapeZeros)
		w.put(u, escapeBits)
		return
	}
	low := 1<<k | u&(1<<k-1)
	if q+1+k > 32 {
		w.put(0, q)
		q = 0
	}
	w.put(low, q+1+k)
}

// finish pads the last byte with zero bits and returns the bytes.
func (w *bitWriter) finish() []byte {
	for w.n >= 8 {
		w.n -= 8
		w.b = append(w.b, byte(w.acc>>w.n))
	}
	if w.n > 0 {
		w.b = append(w.b, byte(w.acc<<(8-w.n)))
	}
	return w.b
}
