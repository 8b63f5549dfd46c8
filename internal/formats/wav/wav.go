// Package wav decodes WAV files that hold a converter's counts as 16-bit or 24-bit PCM.
//
// Source: Multimedia Programming Interface and Data Specifications 1.0 (RIFF and WAVE), and WAVEFORMATEXTENSIBLE.
//
// Invariants:
//   - Every byte of a file belongs to a chunk, so a wrong size in a header never hides samples.
//   - No sample is converted, shifted or skipped.
package wav

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// HeadBytes is how much of a file's beginning Is examines.
const HeadBytes = 12

// Is reports whether a file begins like a WAV file. That includes the variants that Parse refuses.
func Is(head []byte) bool {
	return len(head) >= HeadBytes && string(head[8:12]) == "WAVE" &&
		slices.Contains([]string{"RIFF", "RIFX", "RF64", "BW64"}, string(head[:4]))
}

// A File is a parsed WAV file with at least one channel and one frame.
type File struct {
	Channels int
	Bits     int // 16 or 24
	RateHz   uint32
	data     []byte
}

func (f *File) frameBytes() int { return f.Channels * f.Bits / 8 }

// Frames returns the number of samples per channel.
func (f *File) Frames() int { return len(f.data) / f.frameBytes() }

// Count returns a sample. Frames and channels are counted from 0.
func (f *File) Count(frame, channel int) int32 {
	b := f.data[frame*f.frameBytes()+channel*f.Bits/8:]
	if f.Bits == 16 {
		return int32(int8(b[1]))<<8 | int32(b[0])
	}
	return int32(int8(b[2]))<<16 | int32(b[1])<<8 | int32(b[0])
}

func unsupported(what string) error {
	return fmt.Errorf("the WAV file %s: export the converter's counts as a plain WAV file with 16-bit or 24-bit PCM, "+
		"or as CSV", what)
}

func damaged(format string, a ...any) error {
	return fmt.Errorf("the WAV file is damaged: %s; export the recording again", fmt.Sprintf(format, a...))
}

// Parse parses a whole file. The result refers to the memory of file.
func Parse(file []byte) (*File, error) {
	body, err := riffBody(file)
	if err != nil {
		return nil, err
	}
	format, data, err := findChunks(body)
	if err != nil {
		return nil, err
	}
	f, err := parseFormat(format)
	if err != nil {
		return nil, err
	}

	switch {
	case len(data) == 0:
		return nil, errors.New("the WAV file has no samples: export the recording again")
	case len(data)%f.frameBytes() != 0:
		return nil, damaged("its %d bytes of samples do not divide into frames of %d", len(data), f.frameBytes())
	}
	f.data = data
	return f, nil
}

// riffBody returns the chunks that follow the file's header.
func riffBody(file []byte) ([]byte, error) {
	if !Is(file) {
		return nil, errors.New("it is not a WAV file")
	}
	switch kind := string(file[:4]); kind {
	case "RIFX":
		return nil, unsupported("is big-endian (RIFX)")
	case "RF64", "BW64":
		return nil, unsupported("has the format " + kind)
	}

	// Writers differ in whether they write the last chunk's padding, and in whether they count it.
	const padding = 1
	stated := 8 + int64(binary.LittleEndian.Uint32(file[4:]))
	switch size := int64(len(file)); {
	case size < stated-padding:
		return nil, fmt.Errorf("the WAV file is truncated: it has %d bytes, but its header states %d; copy it again, "+
			"or export the recording to a file and not to a pipe", size, stated)
	case size > stated+padding:
		return nil, damaged("it has %d bytes, but its header states only %d", size, stated)
	}
	return file[HeadBytes:], nil
}

// findChunks returns the contents of the chunks "fmt " and "data". It skips all others.
func findChunks(body []byte) (format, data []byte, err error) {
	const headerBytes = 8
	unprintable := func(r rune) bool { return r < ' ' || r > '~' }
	found := map[string][]byte{}
	for len(body) > 0 {
		if len(body) < headerBytes || strings.ContainsFunc(string(body[:4]), unprintable) {
			return nil, nil, damaged("its last %d bytes belong to no chunk", len(body))
		}
		name := string(body[:4])
		size := int64(binary.LittleEndian.Uint32(body[4:]))
		body = body[headerBytes:]
		if size > int64(len(body)) {
			return nil, nil, fmt.Errorf("the WAV file is truncated: its chunk %q has %d of %d bytes; copy or export "+
				"it again", name, len(body), size)
		}

		if _, repeated := found[name]; repeated {
			return nil, nil, damaged("it has two chunks %q", name)
		}
		if name == "fmt " || name == "data" {
			found[name] = body[:size]
		}
		body = body[min(size+size%2, int64(len(body))):]
	}

	for _, name := range []string{"fmt ", "data"} {
		if _, ok := found[name]; !ok {
			return nil, nil, damaged("it has no chunk %q", name)
		}
	}
	return found["fmt "], found["data"], nil
}

// The format tags.
const (
	tagPCM        = 1
	tagFloat      = 3
	tagExtensible = 0xfffe
)

// subformatSuffix follows the format tag in the GUID of a standard subformat.
const subformatSuffix = "\x00\x00\x00\x00\x10\x00\x80\x00\x00\xaa\x00\x38\x9b\x71"

// parseFormat returns a File without samples.
func parseFormat(chunk []byte) (*File, error) {
	var format struct {
		Tag, Channels          uint16
		RateHz, BytesPerSecond uint32
		FrameBytes, Bits       uint16
	}
	n, err := binary.Decode(chunk, binary.LittleEndian, &format)
	if err != nil {
		return nil, damaged("its format has only %d bytes", len(chunk))
	}

	var extension struct {
		Size, ValidBits uint16
		Speakers        uint32
		Tag             uint16
		Suffix          [len(subformatSuffix)]byte
	}
	if format.Tag == tagExtensible {
		if _, err := binary.Decode(chunk[n:], binary.LittleEndian, &extension); err != nil {
			return nil, damaged("its extensible format has only %d bytes", len(chunk))
		}
		if string(extension.Suffix[:]) == subformatSuffix {
			format.Tag = extension.Tag
		}
	}

	f := &File{Channels: int(format.Channels), Bits: int(format.Bits), RateHz: format.RateHz}
	switch {
	case format.Tag == tagFloat:
		return nil, unsupported("has floating-point samples")
	case format.Tag != tagPCM:
		return nil, unsupported(fmt.Sprintf("is compressed, or not PCM (format %#04x)", format.Tag))
	case f.Bits != 16 && f.Bits != 24:
		return nil, unsupported(fmt.Sprintf("has %d-bit samples", f.Bits))
	case extension.ValidBits != 0 && extension.ValidBits != format.Bits: // the counts could be meant shifted or not
		return nil, unsupported(fmt.Sprintf("uses %d of each sample's %d bits", extension.ValidBits, f.Bits))
	case f.Channels == 0 || f.RateHz == 0:
		return nil, damaged("it states %d channels at %d Hz", f.Channels, f.RateHz)
	case int(format.FrameBytes) != f.frameBytes():
		return nil, damaged("it states frames of %d bytes, want %d", format.FrameBytes, f.frameBytes())
	case int64(format.BytesPerSecond) != int64(f.RateHz)*int64(f.frameBytes()):
		return nil, damaged("it states %d bytes per second, which does not match %d Hz", format.BytesPerSecond,
			f.RateHz)
	}
	return f, nil
}
