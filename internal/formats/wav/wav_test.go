package wav

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	w "github.com/lacre-metrology/lacre/internal/formats/wav/wavtest"
)

func plain(tag, channels, bits int) string {
	return w.Chunk("fmt ", w.Format(tag, channels, 8000, bits))
}

func extensible(tag, validBits byte, suffix string) string {
	extension := []byte{22, 0, validBits, 0, 4, 0, 0, 0, tag, 0}
	return w.Chunk("fmt ", w.Format(tagExtensible, 1, 8000, 24)+string(extension)+suffix)
}

// validBits returns a file with one extensible channel.
func validBits(valid byte, stored int, data string) string {
	extension := []byte{22, 0, valid, 0, 4, 0, 0, 0, tagPCM, 0}
	format := w.Format(tagExtensible, 1, 8000, stored) + string(extension) + subformatSuffix
	return w.RIFF(w.Chunk("fmt ", format), w.Chunk("data", data))
}

// patch returns a file with a 32-bit number written at an offset.
func patch(file string, offset int, n int64) string {
	return file[:offset] + string(binary.LittleEndian.AppendUint32(nil, uint32(n))) + file[offset+4:]
}

// statingBits returns a plain file with another number of bits in its header.
func statingBits(file string, bits byte) string { return file[:34] + string([]byte{bits}) + file[35:] }

// sized returns a plain file with other sizes in its RIFF header and in its chunk "data".
func sized(file string, riff, data int64) string { return patch(patch(file, 4, riff), 40, data) }

// offBy returns a file whose RIFF size is too large by n.
func offBy(file string, n int64) string { return patch(file, 4, int64(len(file))-8+n) }

var (
	stereo = w.PCM(2, 10, 16, 1, 2, 3, 4)
	tagged = w.RIFF(mono24, odd, w.Chunk("LIST", "INFO"+strings.Repeat("x", 200)))
	mono24 = plain(tagPCM, 1, 24)
	odd    = w.Chunk("data", "\x01\x02\x83")
	even   = w.Chunk("data", "\x01\x00\x02\x00\x03\x00\x00\x00\x00\x00\x00\x00")
	sound  = w.RIFF(mono24, odd)
)

const (
	soundCounts  = "8000 Hz [[-8191487]]"
	stereoCounts = "10 Hz [[1 3] [2 4]]"
)

var accepted = map[string]struct{ file, want string }{
	"16 bits": {w.PCM(2, 10, 16, -32768, 32767, -1, 256), "10 Hz [[-32768 -1] [32767 256]]"},
	"24 bits": {w.PCM(3, 96000, 24, -8388608, 8388607, -1), "96000 Hz [[-8388608] [8388607] [-1]]"},
	"8 bits":  {w.PCM(1, 10, 8, 0, 128, 255), "10 Hz [[-128 0 127]]"},
	"32 bits": {w.PCM(1, 10, 32, math.MinInt32, math.MaxInt32, -1), "10 Hz [[-2147483648 2147483647 -1]]"},
	"12 bits": {statingBits(w.PCM(1, 10, 16, -32768, 16, -16), 12), "10 Hz [[-2048 1 -1]]"},

	"24 valid bits of 32":  {validBits(24, 32, "\x00\x01\x02\x83"), soundCounts},
	"16 valid bits of 24":  {validBits(16, 24, "\x00\xfe\xff"), "8000 Hz [[-2]]"},
	"no valid bits stated": {validBits(0, 24, "\x01\x02\x83"), soundCounts},

	"the RIFF size is the file's":   {offBy(stereo, 8), stereoCounts},
	"the RIFF size is the samples'": {offBy(stereo, -36), stereoCounts},
	"the largest RIFF size":         {offBy(tagged, maxSizeError), soundCounts},
	"the smallest RIFF size":        {offBy(tagged, -maxSizeError), soundCounts},

	"padded":               {sound, soundCounts},
	"no padding":           {w.RIFF(mono24, odd[:len(odd)-1]), soundCounts},
	"padding only counted": {sound[:len(sound)-1], soundCounts},
	"padding only written": {w.RIFF(mono24, odd[:len(odd)-1]) + "\x00", soundCounts},
	"extensible":           {w.RIFF(extensible(tagPCM, 24, subformatSuffix), odd), soundCounts},
	"empty extension":      {w.RIFF(w.Chunk("fmt ", w.Format(tagPCM, 1, 8000, 24)+"\x00\x00"), odd), soundCounts},
	"format last":          {w.RIFF(odd, mono24), soundCounts},
	"other chunks": {w.RIFF(w.Chunk("JUNK", "abc"), mono24, w.Chunk("LIST", "data"), odd, w.Chunk("LIST", ""),
		w.Chunk("id3 ", "x")), soundCounts},
}

// unsized holds files that state no length. SoX 14.4.2 and arecord 1.2.8 write these sizes to a pipe.
var unsized = map[string]struct{ file, want string }{
	"FFmpeg":                       {w.Piped(stereo), stereoCounts},
	"arecord":                      {sized(stereo, 0x80000024, 0x80000000), stereoCounts},
	"SoX":                          {sized(stereo, 0x7ffff024, 0x7ffff000), stereoCounts},
	"SoX, padded":                  {sized(sound, 0x7ffff024, 0x7fffefff), soundCounts},
	"not padded":                   {w.Piped(sound[:len(sound)-1]), soundCounts},
	"8 bits":                       {w.Piped(w.PCM(1, 10, 8, 0, 129)), "10 Hz [[-128 1]]"},
	"zeros":                        {sized(stereo, 0, 0), stereoCounts},
	"the header of an empty file":  {sized(stereo, 36, 0), stereoCounts},
	"only the samples have a size": {patch(tagged, 4, math.MaxUint32), soundCounts},
}

// refused holds files by a part of their error. Declaring them whole does not help.
var refused = map[string]string{
	"not a WAV file":            "RIFF\x04\x00\x00\x00AVI ",
	"RF64":                      "RF64" + sound[4:],
	"big-endian":                "RIFX" + sound[4:],
	"a second file":             sound + sound,
	"but its header states 389": offBy(tagged, maxSizeError+1),
	"states only 131":           offBy(tagged, -maxSizeError-1),
	"states only 52":            stereo + "abcd\x00\x00\x00\x00",
	"last 4 bytes belong to no": sized(stereo, 40, 4),
	"has 8 of 12 bytes":         sized(stereo, math.MaxUint32, 12),
	"has 8 of 3000000000 bytes": sized(stereo, 3_000_000_036, 3_000_000_000),
	"7 bytes of samples":        w.Piped(stereo[:len(stereo)-1]),
	"a sample or padding":       w.Piped(w.PCM(1, 10, 8, 1, 2, 3)),
	"a header or a tag":         w.Piped(stereo) + w.Piped(stereo),
	"a tag follows":             w.Piped(stereo) + w.Chunk("LIST", "INFO"),
	"has no samples":            w.RIFF(mono24, w.Chunk("data", ""), w.Chunk("cue ", "abcd")),
	"24 bits in 4 bytes":        statingBits(w.PCM(2, 10, 32, 256, 512), 24),
	"upper 12 of 16 bits":       statingBits(w.PCM(1, 10, 16, 16, 1), 12),
	"uses 25 of":                validBits(25, 24, "abc"),
	"has 2 of 3 bytes":          w.RIFF(mono24, odd[:10]),
	"8 bytes belong to no":      w.RIFF(plain(tagPCM, 1, 16), "data\x04"+even[5:]),
	"two chunks":                w.RIFF(mono24, odd, odd),
	`no chunk "data"`:           w.RIFF(mono24),
	`no chunk "fmt "`:           w.RIFF(odd),
	"no samples":                w.PCM(1, 10, 16),
	"do not divide":             w.PCM(2, 10, 16, 1, 2, 3),
	"64-bit":                    w.PCM(1, 10, 64, 1),
	"0-bit":                     statingBits(stereo, 0),
	"floating-point":            w.RIFF(plain(tagFloat, 1, 32), even),
	"floating-point samples":    w.RIFF(extensible(tagFloat, 24, subformatSuffix), odd),
	"compressed":                w.RIFF(plain(0x11, 1, 16), even),
	"format 0xfffe":             w.RIFF(extensible(tagPCM, 24, strings.Repeat("x", 14)), odd),
	"alignment is unknown":      w.RIFF(extensible(tagPCM, 20, subformatSuffix), odd),
	"format has only 2":         w.RIFF(w.Chunk("fmt ", "\x01\x00"), odd),
	"format has only 16":        w.RIFF(plain(tagExtensible, 1, 24), odd),
	"0 channels":                w.PCM(0, 10, 16, 1),
	"at 0 Hz":                   w.PCM(1, 0, 16, 1),
	"frames of 2 bytes":         sound[:32] + "\x02" + sound[33:],
	"bytes per second":          sound[:24] + "\x41" + sound[25:],
}

func describe(f *File) string {
	counts := make([][]int32, f.Channels)
	for channel := range counts {
		for frame := range f.Frames() {
			counts[channel] = append(counts[channel], f.Count(frame, channel))
		}
	}
	return fmt.Sprint(f.RateHz, " Hz ", counts)
}

func parse(file string, whole bool) string {
	f, err := Parse([]byte(file), whole)
	if err != nil {
		return err.Error()
	}
	return describe(f)
}

func TestParse(t *testing.T) {
	for _, whole := range []bool{false, true} {
		for name, c := range accepted {
			if got := parse(c.file, whole); got != c.want {
				t.Errorf("%s: got %s, want %s", name, got, c.want)
			}
		}
	}
	for want, file := range refused {
		if got := parse(file, true); !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
		if _, err := Parse([]byte(file), false); err == nil {
			t.Errorf("%s: the file is accepted", want)
		}
	}
}

func TestAFileWithoutLengthMustBeDeclaredWhole(t *testing.T) {
	for name, c := range unsized {
		if _, err := Parse([]byte(c.file), false); !errors.Is(err, ErrNoLength) {
			t.Errorf("%s: got %v, want %v", name, err, ErrNoLength)
		}
		if got := parse(c.file, true); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestEveryTruncationIsRefused(t *testing.T) {
	file := w.PCM(2, 10, 16, 1, 2, 3, 4, 5, 6)
	for n := range len(file) {
		if _, err := Parse([]byte(file[:n]), true); err == nil {
			t.Errorf("the first %d bytes are accepted", n)
		}
	}
}

// The last samples are those of an empty chunk "abcd".
func TestAStaleHeaderDropsNoSample(t *testing.T) {
	file := w.PCM(1, 10, 16, 0, 0, 0, 0, 1, 2, 0x6261, 0x6463, 0, 0)
	for size := range int64(20) {
		if _, err := Parse([]byte(sized(file, 36+size, size)), false); err == nil {
			t.Errorf("a header that states %d of 20 bytes is accepted", size)
		}
	}
}

// FuzzParse checks that the counts of an accepted file are its bytes.
func FuzzParse(f *testing.F) {
	for _, c := range accepted {
		f.Add(c.file)
	}
	for _, c := range unsized {
		f.Add(c.file)
	}
	for _, file := range refused {
		f.Add(file)
	}
	f.Fuzz(func(t *testing.T, file string) {
		parsed, err := Parse([]byte(file), true)
		if err != nil {
			if strings.ContainsAny(err.Error(), "\n\x1b") || len(err.Error()) > 300 {
				t.Errorf("the error is %q", err)
			}
			return
		}
		var stored []int
		for i := range parsed.Frames() * parsed.Channels {
			n := int(parsed.Count(i/parsed.Channels, i%parsed.Channels)) << (parsed.StoredBits - parsed.Bits)
			if parsed.StoredBits == 8 {
				n += 128
			}
			stored = append(stored, n)
		}
		const sizeAt, samplesAt = 40, 44
		again := w.PCM(parsed.Channels, int(parsed.RateHz), parsed.StoredBits, stored...)
		samples := again[samplesAt:][:len(stored)*parsed.StoredBits/8]
		hasSizedChunk := strings.Contains(file, "data"+again[sizeAt:samplesAt]+samples)
		endsFile := strings.HasSuffix(file, samples) || strings.HasSuffix(file, samples+"\x00")
		_, strictErr := Parse([]byte(file), false)
		streamed := errors.Is(strictErr, ErrNoLength) && endsFile
		if len(stored) == 0 || !hasSizedChunk && !streamed {
			t.Errorf("the file does not contain %s", describe(parsed))
		}
	})
}
