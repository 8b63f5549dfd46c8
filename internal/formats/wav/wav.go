// Package wav decodes WAV files that hold a converter's counts as integer PCM of up to 32 bits.
//
// Source: Multimedia Programming Interface and Data Specifications 1.0 (RIFF and WAVE), and WAVEFORMATEXTENSIBLE.
//
// Invariants:
//   - Every byte of a file belongs to a chunk, so a wrong size in a header never hides samples.
//   - A file that states no length is read only if the caller declares that it is whole.
//   - No sample is rounded or skipped, and only the header decides which of its bits are the count.
package wav

import (
	"errors"
	"fmt"
	"slices"
)

// HeadBytes is how much of a file's beginning Is examines.
const HeadBytes = 12

// ErrNoLength reports a file whose header has a placeholder for its length. Nothing shows whether it was cut short.
var ErrNoLength = errors.New("the WAV file states no length, as if it was written to a pipe or never closed")

// Is reports whether a file begins like a WAV file. That includes the variants that Parse refuses.
func Is(head []byte) bool {
	return len(head) >= HeadBytes && string(head[8:12]) == "WAVE" &&
		slices.Contains([]string{"RIFF", "RIFX", "RF64", "BW64"}, string(head[:4]))
}

// A File is a parsed WAV file with at least one channel and one frame.
type File struct {
	Channels   int
	Bits       int // of a count
	StoredBits int // 8, 16, 24 or 32; a count is in the upper Bits of these
	RateHz     uint32
	data       []byte
}

func (f *File) sampleBytes() int { return f.StoredBits / 8 }

func (f *File) frameBytes() int { return f.Channels * f.sampleBytes() }

// Frames returns the number of samples per channel.
func (f *File) Frames() int { return len(f.data) / f.frameBytes() }

// Count returns a sample as a signed number of f.Bits bits. Frames and channels are counted from 0.
func (f *File) Count(frame, channel int) int32 {
	return f.stored(frame*f.Channels+channel) >> (32 - f.Bits)
}

// stored returns the ith sample of the file in the upper bits of a signed number.
func (f *File) stored(i int) int32 {
	var word uint32
	for _, b := range f.data[i*f.sampleBytes():][:f.sampleBytes()] {
		word = word>>8 | uint32(b)<<24
	}
	if f.StoredBits == 8 { // these samples are unsigned, and 128 stands for 0
		word ^= 1 << 31
	}
	return int32(word)
}

func unsupported(what string) error {
	return fmt.Errorf("the WAV file %s: export the converter's counts as a plain WAV file with integer PCM of 8, 16, "+
		"24 or 32 bits, or as CSV", what)
}

func damaged(format string, a ...any) error {
	return fmt.Errorf("the WAV file is damaged: %s; export the recording again", fmt.Sprintf(format, a...))
}

// Parse parses a file. The result refers to the memory of file. If the header states no length, Parse returns
// ErrNoLength unless whole is set. A length that the header does state is always checked.
func Parse(file []byte, whole bool) (*File, error) {
	found, err := findChunks(file)
	if err != nil {
		return nil, err
	}
	f, err := parseFormat(found.format)
	if err != nil {
		return nil, err
	}
	if (found.openFile || found.openData) && !whole {
		return nil, ErrNoLength
	}

	f.data = found.data
	if found.openData {
		if f.data, err = streamedSamples(found.data, f.frameBytes()); err != nil {
			return nil, err
		}
	}
	switch {
	case len(f.data) == 0:
		return nil, errors.New("the WAV file has no samples: export the recording again")
	case len(f.data)%f.frameBytes() != 0:
		return nil, damaged("its %d bytes of samples do not divide into frames of %d", len(f.data), f.frameBytes())
	}
	if err := f.checkUnusedBits(); err != nil {
		return nil, err
	}
	return f, nil
}

// checkUnusedBits fails if a sample has a bit set below its count, where the format requires zeros.
func (f *File) checkUnusedBits() error {
	if f.Bits == f.StoredBits {
		return nil
	}
	for i := range f.Frames() * f.Channels {
		if f.stored(i)<<f.Bits != 0 {
			return unsupported(fmt.Sprintf("states that a count is in the upper %d of %d bits, but sample %d of "+
				"channel %d uses the lower ones, so its alignment is unknown", f.Bits, f.StoredBits, i/f.Channels+1,
				i%f.Channels+1))
		}
	}
	return nil
}
