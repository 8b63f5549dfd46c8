package wav

import (
	"fmt"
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

var (
	mono24 = plain(tagPCM, 1, 24)
	odd    = w.Chunk("data", "\x01\x02\x83")
	even   = w.Chunk("data", "\x01\x00\x02\x00\x03\x00\x00\x00\x00\x00\x00\x00")
	sound  = w.RIFF(mono24, odd)
)

const soundCounts = "8000 Hz [[-8191487]]"

var accepted = map[string]struct{ file, want string }{
	"16 bits": {w.PCM(2, 10, 16, -32768, 32767, -1, 256), "10 Hz [[-32768 -1] [32767 256]]"},
	"24 bits": {w.PCM(3, 96000, 24, -8388608, 8388607, -1), "96000 Hz [[-8388608] [8388607] [-1]]"},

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

// refused holds files by a part of their error.
var refused = map[string]string{
	"not a WAV file":         "RIFF\x04\x00\x00\x00AVI ",
	"RF64":                   "RF64" + sound[4:],
	"big-endian":             "RIFX" + sound[4:],
	"not to a pipe":          "RIFF\xff\xff\xff\xff" + sound[8:],
	"states only":            sound + sound,
	"has 2 of 3 bytes":       w.RIFF(mono24, odd[:10]),
	"8 bytes belong to no":   w.RIFF(plain(tagPCM, 1, 16), "data\x04"+even[5:]),
	"two chunks":             w.RIFF(mono24, odd, odd),
	`no chunk "data"`:        w.RIFF(mono24),
	`no chunk "fmt "`:        w.RIFF(odd),
	"no samples":             w.PCM(1, 10, 16),
	"do not divide":          w.PCM(2, 10, 16, 1, 2, 3),
	"8-bit":                  w.PCM(1, 10, 8, 1),
	"32-bit":                 w.PCM(1, 10, 32, 1),
	"floating-point":         w.RIFF(plain(tagFloat, 1, 32), even),
	"floating-point samples": w.RIFF(extensible(tagFloat, 24, subformatSuffix), odd),
	"compressed":             w.RIFF(plain(0x11, 1, 16), even),
	"format 0xfffe":          w.RIFF(extensible(tagPCM, 24, strings.Repeat("x", 14)), odd),
	"uses 20 of":             w.RIFF(extensible(tagPCM, 20, subformatSuffix), odd),
	"format has only 2":      w.RIFF(w.Chunk("fmt ", "\x01\x00"), odd),
	"format has only 16":     w.RIFF(plain(tagExtensible, 1, 24), odd),
	"0 channels":             w.PCM(0, 10, 16, 1),
	"at 0 Hz":                w.PCM(1, 0, 16, 1),
	"frames of 4 bytes":      sound[:32] + "\x04" + sound[33:],
	"bytes per second":       sound[:24] + "\x41" + sound[25:],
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

func TestParse(t *testing.T) {
	for name, c := range accepted {
		if f, err := Parse([]byte(c.file)); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := describe(f); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
	for want, file := range refused {
		if _, err := Parse([]byte(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestEveryTruncationIsRefused(t *testing.T) {
	file := w.PCM(2, 10, 16, 1, 2, 3, 4, 5, 6)
	for n := range len(file) {
		if _, err := Parse([]byte(file[:n])); err == nil {
			t.Errorf("the first %d bytes are accepted", n)
		}
	}
}

// FuzzParse checks that the counts of an accepted file are its bytes.
func FuzzParse(f *testing.F) {
	for _, c := range accepted {
		f.Add(c.file)
	}
	for _, file := range refused {
		f.Add(file)
	}
	f.Fuzz(func(t *testing.T, file string) {
		parsed, err := Parse([]byte(file))
		if err != nil {
			if strings.ContainsAny(err.Error(), "\n\x1b") {
				t.Errorf("the error is %q", err)
			}
			return
		}
		var counts []int
		for i := range parsed.Frames() * parsed.Channels {
			counts = append(counts, int(parsed.Count(i/parsed.Channels, i%parsed.Channels)))
		}
		const dataAt = 36
		again := w.PCM(parsed.Channels, int(parsed.RateHz), parsed.Bits, counts...)
		if len(counts) == 0 || !strings.Contains(file+"\x00", again[dataAt:dataAt+8+len(counts)*parsed.Bits/8]) {
			t.Errorf("the file does not contain %s", describe(parsed))
		}
	})
}
