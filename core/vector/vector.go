// Package vector reads and writes raw vectors: the samples of one capture, as
// the bytes whose digest a sample header names.
//
// Source: architecture, "Storage" (a smooth 16-bit signal compresses to about a third of its size). The compact form
// uses fixed polynomial predictors and Rice codes as lossless audio coders do (RFC 9639, sections 9.2.5 and 9.2.7, is
// the public description of the ideas); the format is our own.
//
// A vector has C channels (1 to 16) of N samples each (1 to 131,072), all
// signed 16-bit. C and N are not in the bytes: they come from the header.
//
// # ENCODING_INT16
//
// Channel after channel, each sample as two bytes, little-endian, two's
// complement: exactly 2*C*N bytes.
//
// # ENCODING_RICE
//
// One string of bits, the most significant bit of a byte first. Channels follow
// one another without alignment; after the last one, zero bits fill the last
// byte. Nothing follows. A channel is:
//
//	16 bits   x[0], two's complement
//	blocks    of the residuals of x[1] .. x[N-1], 64 in each but the last,
//	          which has what is left; none when N is 1
//
// A block is:
//
//	2 bits    order p of the predictor, 0 to 3
//	4 bits    k, 0 to 14: each residual follows as a Rice code with parameter k;
//	          15: each sample follows itself, 16 bits, two's complement; p is 0
//
// The predictors carry over from block to block. Let v be the previous sample, let d be v minus the sample before v,
// and let e be d minus the previous value of d. At x[1], v is x[0], and d and e are 0. (So the signal is taken to
// have been constant before the first sample.) Then
//
//	prediction = 0, v, v+d or v+d+e    for p = 0, 1, 2 or 3
//	residual r = x - prediction
//	u          = 2r for r >= 0, -2r-1 for r < 0    (always below 2^19)
//
// The Rice code of u with q = u >> k is, for q < 24, q zero bits, a one bit and
// the k low bits of u; for larger q the escape: 24 zero bits and u in 19 bits.
//
// Invariants:
//   - Decode(enc, C, N, Encode(enc, x)) is x.
//   - Decode is strict. It rejects trailing bytes, set padding bits, an escape where a short code suffices, and
//     samples outside 16 bits. It allocates 2*C*N bytes only after checking that b is long enough to encode them.
//   - A vector may have several encodings, because the encoder chooses orders and parameters. A vector is never
//     re-encoded, because the digest covers its bytes.
package vector

import (
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// AppendPlain decodes a vector whose dimensions come from the sample header. It appends the samples to the given
// slice as ENCODING_INT16, the form in which a module receives samples. It does not retain b. Errors are
// *reason.Error: TooLarge above record.MaxRawVectorBytes, NotCanonical for a forbidden encoding, and Malformed
// otherwise. After an error, the bytes beyond len(to) are undefined.
func AppendPlain(to []byte, enc recordv1.Encoding, channels, samplesPerChannel uint32, b []byte) ([]byte, error) {
	if len(b) > record.MaxRawVectorBytes {
		return nil, reason.New(reason.TooLarge, "raw vector has %d bytes, the limit is %d", len(b), record.MaxRawVectorBytes)
	}
	if err := checkShape(uint64(channels), uint64(samplesPerChannel)); err != nil {
		return nil, err
	}
	switch enc {
	case recordv1.Encoding_ENCODING_INT16:
		if want := 2 * int(channels) * int(samplesPerChannel); len(b) != want {
			return nil, reason.New(reason.Malformed, "raw vector has %d bytes, %d channels of %d samples have %d", len(b),
				channels, samplesPerChannel, want)
		}
		return append(to, b...), nil
	case recordv1.Encoding_ENCODING_RICE:
		return appendRice(to, int(channels), int(samplesPerChannel), b)
	}
	return nil, unknownEncoding(enc)
}

func unknownEncoding(enc recordv1.Encoding) error {
	return reason.New(reason.Malformed, "encoding %d is not known", enc)
}

// checkShape checks the codec's limits. The minimum number of channels that a meter needs is checked with the
// header, not here.
func checkShape(channels, samplesPerChannel uint64) error {
	if channels == 0 || channels > sample.MaxChannels {
		return reason.New(reason.Malformed, "%d channels, want 1 to %d", channels, sample.MaxChannels)
	}
	if samplesPerChannel == 0 || samplesPerChannel > sample.MaxSamplesPerChannel {
		return reason.New(reason.Malformed, "%d samples per channel, want 1 to %d", samplesPerChannel,
			sample.MaxSamplesPerChannel)
	}
	return nil
}
