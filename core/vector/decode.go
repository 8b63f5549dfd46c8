package vector

import (
	"encoding/binary"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Decode decodes a vector whose dimensions come from the sample header. It returns one slice for each channel, each
// of length samplesPerChannel. The slices share one array. Errors are those of AppendPlain.
func Decode(enc recordv1.Encoding, channels, samplesPerChannel uint32, b []byte) ([][]int16, error) {
	plain, err := AppendPlain(nil, enc, channels, samplesPerChannel, b)
	if err != nil {
		return nil, err
	}
	samples := newSamples(int(channels), int(samplesPerChannel))
	for _, channel := range samples {
		for i := range channel {
			channel[i] = int16(binary.LittleEndian.Uint16(plain[2*i:]))
		}
		plain = plain[2*len(channel):]
	}
	return samples, nil
}

// newSamples allocates the channels of a decoded vector in one array.
func newSamples(channels, n int) [][]int16 {
	all := make([]int16, channels*n)
	samples := make([][]int16, channels)
	for i := range samples {
		samples[i] = all[i*n : (i+1)*n : (i+1)*n]
	}
	return samples
}
