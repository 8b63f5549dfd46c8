// Package abi defines the encoding of a Lacre module's input and output: the
// byte layout `lacre/1` between the host and a measuring module.
//
// Source: docs/architecture.md, "The sandbox" (fixed little-endian structs, legally relevant parameters in the input
// header, samples last).
//
// Invariants:
//   - Each input has exactly one encoding: EncodeInput and DecodeInput are inverse, and DecodeInput accepts nothing
//     that EncodeInput would not write. The SHA-256 of exactly these bytes is in the claim.
//   - Each output also has exactly one encoding. The result bytes are copied unchanged into the claim and into the
//     record.
//   - Pure: no clock, no I/O, no state, no floats.
//
// Input, little endian:
//
//	 0  u32 ABI version = 1
//	 4  u32 header bytes = 32 + 8*P
//	 8  u32 channels N >= 1
//	12  u32 samples per channel S >= 1
//	16  u64 sample rate, millihertz, > 0
//	24  u32 parameter count P
//	28  u32 reserved = 0
//	32  i64 parameters[P]
//	..  i16 samples[N][S], channel after channel
//
// Output, little endian:
//
//	0  u32 code (0 VALID, 1..99 refusals of the schema, 100 EXECUTION_FAILED)
//	4  u32 value count V
//	8  i64 values[V]
package abi

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// Version is the only ABI version. It is at offset 0 of every input, and a module's abi_version() returns it.
const Version = 1

// Result codes that do not belong to a schema.
const (
	// CodeValid marks a measured value.
	CodeValid uint32 = 0
	// MaxRefusalCode is the largest code that a module may define or return.
	MaxRefusalCode uint32 = 99
	// CodeExecutionFailed is written only by the sandbox, for a trap, exhausted fuel or a malformed output. Such a
	// result has no values.
	CodeExecutionFailed uint32 = 100
)

// Limits of the encoding, each in the unit of its field. They limit what a decoder allocates. They do not define what
// a schema allows.
const (
	fixedHeaderBytes  = 32
	outputHeaderBytes = 8
	maxChannels       = 1 << 10
	maxParameters     = 1 << 10
	maxValues         = 1 << 10
	maxSampleBytes    = 1 << 26
)

// ErrMalformed is wrapped by every error of this package.
var ErrMalformed = errors.New("abi: malformed")

// Input is the data from which one measurement is computed.
type Input struct {
	// SampleRateMillihertz is the sample rate of every channel, in mHz.
	SampleRateMillihertz uint64
	// Parameters are the legally relevant parameters of the meter's
	// registration, in the order and the units of the approved schema.
	Parameters []int64
	// Samples is planar, [channel][sample], in ADC counts; all
	// channels are of one length.
	Samples [][]int16
}

// InputSize returns the encoded length in bytes of an input with the given
// number of parameters, channels and samples per channel.
func InputSize(parameters, channels, samplesPerChannel int) int {
	return fixedHeaderBytes + 8*parameters + 2*channels*samplesPerChannel
}

// OutputSize returns the encoded length in bytes of an output of v values.
func OutputSize(v int) int { return outputHeaderBytes + 8*v }

// EncodeInput returns the exact input bytes of an Input; the error wraps ErrMalformed.
func EncodeInput(in Input) ([]byte, error) {
	samples := 0
	if len(in.Samples) > 0 {
		samples = len(in.Samples[0])
	}
	out, err := AppendHeader(nil, in.SampleRateMillihertz, in.Parameters, len(in.Samples), samples)
	if err != nil {
		return nil, err
	}
	out = slices.Grow(out, 2*len(in.Samples)*samples)
	for c, channel := range in.Samples {
		if len(channel) != samples {
			return nil, fmt.Errorf("channel %d has %d samples, channel 0 has %d: %w", c, len(channel), samples, ErrMalformed)
		}
		for _, v := range channel {
			out = binary.LittleEndian.AppendUint16(out, uint16(v))
		}
	}
	return out, nil
}

// AppendHeader appends the header of an input to the given slice. It is for callers that already have the samples as
// bytes. The sample rate is in mHz. The error wraps ErrMalformed.
func AppendHeader(to []byte, sampleRateMillihertz uint64, parameters []int64, channels,
	samplesPerChannel int) ([]byte, error) {
	if err := checkShape(uint64(channels), uint64(samplesPerChannel), uint64(len(parameters)),
		sampleRateMillihertz); err != nil {
		return nil, err
	}
	to = slices.Grow(to, fixedHeaderBytes+8*len(parameters))
	to = binary.LittleEndian.AppendUint32(to, Version)
	to = binary.LittleEndian.AppendUint32(to, uint32(fixedHeaderBytes+8*len(parameters)))
	to = binary.LittleEndian.AppendUint32(to, uint32(channels))
	to = binary.LittleEndian.AppendUint32(to, uint32(samplesPerChannel))
	to = binary.LittleEndian.AppendUint64(to, sampleRateMillihertz)
	to = binary.LittleEndian.AppendUint32(to, uint32(len(parameters)))
	to = binary.LittleEndian.AppendUint32(to, 0)
	for _, p := range parameters {
		to = binary.LittleEndian.AppendUint64(to, uint64(p))
	}
	return to, nil
}

// DecodeInput is the inverse of EncodeInput; the error wraps ErrMalformed. The
// result shares no memory with b.
func DecodeInput(b []byte) (Input, error) {
	if len(b) < fixedHeaderBytes {
		return Input{}, fmt.Errorf("input has %d bytes, want at least %d for the header: %w",
			len(b), fixedHeaderBytes, ErrMalformed)
	}
	u32 := func(at int) uint64 { return uint64(binary.LittleEndian.Uint32(b[at:])) }
	header := u32(4)
	channels := u32(8)
	samples := u32(12)
	parameters := u32(24)
	rate := binary.LittleEndian.Uint64(b[16:])
	if u32(0) != Version || u32(28) != 0 {
		return Input{}, fmt.Errorf("input has version %d and reserved %d, want %d and 0: %w", u32(0), u32(28), Version,
			ErrMalformed)
	}
	if err := checkShape(channels, samples, parameters, rate); err != nil {
		return Input{}, err
	}
	if header != fixedHeaderBytes+8*parameters {
		return Input{}, fmt.Errorf("input declares a header of %d bytes with %d parameters: %w",
			header, parameters, ErrMalformed)
	}
	if want := header + 2*channels*samples; uint64(len(b)) != want {
		return Input{}, fmt.Errorf("input has %d bytes, but its header declares %d: %w", len(b), want, ErrMalformed)
	}
	in := Input{
		SampleRateMillihertz: rate,
		Parameters:           make([]int64, parameters),
		Samples:              make([][]int16, channels),
	}
	for i := range in.Parameters {
		in.Parameters[i] = int64(binary.LittleEndian.Uint64(b[fixedHeaderBytes+8*i:]))
	}
	at := int(header)
	for c := range in.Samples {
		in.Samples[c] = make([]int16, samples)
		for i := range in.Samples[c] {
			in.Samples[c][i] = int16(binary.LittleEndian.Uint16(b[at:]))
			at += 2
		}
	}
	return in, nil
}

func checkShape(channels, samples, parameters, rate uint64) error {
	switch {
	case channels < 1 || channels > maxChannels:
		return fmt.Errorf("input has %d channels, want 1 to %d: %w", channels, maxChannels, ErrMalformed)
	case samples < 1 || samples > maxSampleBytes/2/channels:
		return fmt.Errorf("input has %d samples in each of %d channels, want 1 sample to %d bytes: %w", samples, channels,
			maxSampleBytes, ErrMalformed)
	case parameters > maxParameters:
		return fmt.Errorf("input has %d parameters, at most %d: %w", parameters, maxParameters, ErrMalformed)
	case rate == 0:
		return fmt.Errorf("input has sample rate 0 mHz: %w", ErrMalformed)
	}
	return nil
}

// Output is a result: a code, and values in the order of the approved schema.
type Output struct {
	// Code is CodeValid, a refusal of the schema, or CodeExecutionFailed.
	Code uint32
	// Values have the units and scales of the schema. After a refusal they are only diagnostic, and a value that was
	// not determined is 0.
	Values []int64
}

// ExecutionFailed is the result that the sandbox writes when a module trapped,
// ran out of fuel or answered with a malformed output.
func ExecutionFailed() Output { return Output{Code: CodeExecutionFailed} }

// EncodeOutput returns the result bytes of an Output; the error wraps ErrMalformed.
func EncodeOutput(out Output) ([]byte, error) {
	if err := checkOutput(out.Code, uint64(len(out.Values))); err != nil {
		return nil, err
	}
	b := make([]byte, 0, OutputSize(len(out.Values)))
	b = binary.LittleEndian.AppendUint32(b, out.Code)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(out.Values)))
	for _, v := range out.Values {
		b = binary.LittleEndian.AppendUint64(b, uint64(v))
	}
	return b, nil
}

// DecodeOutput is the inverse of EncodeOutput; the error wraps ErrMalformed. It accepts EXECUTION_FAILED, which a
// module must not write itself. The sandbox enforces that by rejecting codes above MaxRefusalCode.
func DecodeOutput(b []byte) (Output, error) {
	if err := CheckOutput(b); err != nil {
		return Output{}, err
	}
	out := Output{Code: binary.LittleEndian.Uint32(b), Values: make([]int64, (len(b)-outputHeaderBytes)/8)}
	for i := range out.Values {
		out.Values[i] = int64(binary.LittleEndian.Uint64(b[outputHeaderBytes+8*i:]))
	}
	return out, nil
}

// CheckOutput returns the same error as DecodeOutput, without decoding the values.
func CheckOutput(b []byte) error {
	if len(b) < outputHeaderBytes {
		return fmt.Errorf("output has %d bytes, want at least %d for the header: %w",
			len(b), outputHeaderBytes, ErrMalformed)
	}
	code, count := binary.LittleEndian.Uint32(b), uint64(binary.LittleEndian.Uint32(b[4:]))
	if err := checkOutput(code, count); err != nil {
		return err
	}
	if want := outputHeaderBytes + 8*count; uint64(len(b)) != want {
		return fmt.Errorf("output has %d bytes, but its header declares %d: %w", len(b), want, ErrMalformed)
	}
	return nil
}

func checkOutput(code uint32, values uint64) error {
	switch {
	case code > CodeExecutionFailed:
		return fmt.Errorf("output has code %d, the largest is %d: %w", code, CodeExecutionFailed, ErrMalformed)
	case code == CodeExecutionFailed && values != 0:
		return fmt.Errorf("output EXECUTION_FAILED has %d values, want none: %w", values, ErrMalformed)
	case values > maxValues:
		return fmt.Errorf("output has %d values, at most %d: %w", values, maxValues, ErrMalformed)
	}
	return nil
}
