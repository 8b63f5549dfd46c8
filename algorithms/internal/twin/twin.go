// Package twin is the Go counterpart of abi/lacre.h: the layout of input and output as the twins of modules read and
// write it. Like a module, and unlike package abi, it leaves the samples in place and puts no limits on the shape.
package twin

import "encoding/binary"

// Input is a module's input with a consistent header. The caller must still check the ranges of all its numbers.
type Input struct {
	Channels, Samples int64 // Samples is the number in each channel
	RateMillihertz    int64
	Data              []byte // all samples, channel after channel, 16-bit little endian
}

// Parse checks the header of an input, and fills in the parameters. It fails if the input has a different number of
// parameters, or more than maxDataBytes of samples.
func Parse(input []byte, parameters []int64, maxDataBytes int) (in Input, ok bool) {
	headerBytes := 32 + 8*len(parameters)
	if len(input) < headerBytes || len(input) > headerBytes+maxDataBytes {
		return Input{}, false
	}
	word := func(at int) uint64 { return uint64(binary.LittleEndian.Uint32(input[at:])) }
	data := input[headerBytes:]
	if word(0) != 1 || word(4) != uint64(headerBytes) || word(24) != uint64(len(parameters)) || word(28) != 0 ||
		len(data)%2 != 0 || word(8)*word(12) != uint64(len(data)/2) {
		return Input{}, false
	}
	for i := range parameters {
		parameters[i] = int64(binary.LittleEndian.Uint64(input[32+8*i:]))
	}
	return Input{Channels: int64(word(8)), Samples: int64(word(12)),
		RateMillihertz: int64(binary.LittleEndian.Uint64(input[16:])), Data: data}, true
}

// Channel returns the samples of one channel.
func (in *Input) Channel(c int64) []byte { return in.Data[2*c*in.Samples : 2*(c+1)*in.Samples] }

// Output returns the result bytes for a code and its values.
func Output(code uint32, values []int64) []byte {
	out := binary.LittleEndian.AppendUint32(make([]byte, 0, 8+8*len(values)), code)
	out = binary.LittleEndian.AppendUint32(out, uint32(len(values)))
	for _, v := range values {
		out = binary.LittleEndian.AppendUint64(out, uint64(v))
	}
	return out
}
