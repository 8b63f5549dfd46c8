package wav

import (
	"cmp"
	"encoding/binary"
	"fmt"
)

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

	// Both specifications put a count in the upper bits of the fewest bytes that hold format.Bits.
	f := &File{
		Channels:   int(format.Channels),
		Bits:       int(cmp.Or(extension.ValidBits, format.Bits)),
		StoredBits: (int(format.Bits) + 7) / 8 * 8,
		RateHz:     format.RateHz,
	}
	frameBytes := int(format.FrameBytes)
	switch {
	case format.Tag == tagFloat:
		return nil, unsupported("has floating-point samples")
	case format.Tag != tagPCM:
		return nil, unsupported(fmt.Sprintf("is compressed, or not PCM (format %#04x)", format.Tag))
	case format.Bits == 0 || format.Bits > 32:
		return nil, unsupported(fmt.Sprintf("has %d-bit samples", format.Bits))
	case extension.ValidBits > format.Bits:
		return nil, damaged("it uses %d of each sample's %d bits", extension.ValidBits, format.Bits)
	case f.Channels == 0 || f.RateHz == 0:
		return nil, damaged("it states %d channels at %d Hz", f.Channels, f.RateHz)
	case frameBytes > f.frameBytes() && frameBytes%f.Channels == 0: // arecord uses the lower bytes for S24_LE
		return nil, unsupported(fmt.Sprintf("stores %d bits in %d bytes and does not state their alignment, so a "+
			"count could be in the upper or in the lower bytes", format.Bits, frameBytes/f.Channels))
	case frameBytes != f.frameBytes():
		return nil, damaged("it states frames of %d bytes, want %d", frameBytes, f.frameBytes())
	case int64(format.BytesPerSecond) != int64(f.RateHz)*int64(frameBytes):
		return nil, damaged("it states %d bytes per second, which does not match %d Hz", format.BytesPerSecond,
			f.RateHz)
	}
	return f, nil
}
