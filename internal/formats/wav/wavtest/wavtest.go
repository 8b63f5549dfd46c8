// Package wavtest builds WAV files for tests.
package wavtest

import (
	"encoding/binary"
	"strings"
)

// little returns n as a little-endian integer of the given size in bytes.
func little(n, size int) string {
	return string(binary.LittleEndian.AppendUint64(nil, uint64(n))[:size])
}

// Chunk returns a chunk with its padding.
func Chunk(name, content string) string {
	return name + little(len(content), 4) + content + strings.Repeat("\x00", len(content)%2)
}

// RIFF returns a file of the given chunks.
func RIFF(chunks ...string) string {
	body := "WAVE" + strings.Join(chunks, "")
	return "RIFF" + little(len(body), 4) + body
}

// Format returns the contents of a chunk "fmt " without an extension.
func Format(tag, channels, rateHz, bits int) string {
	frame := channels * bits / 8
	return little(tag, 2) + little(channels, 2) + little(rateHz, 4) + little(rateHz*frame, 4) + little(frame, 2) +
		little(bits, 2)
}

// Piped returns a result of PCM with the placeholders that FFmpeg writes for its sizes.
func Piped(file string) string {
	const unknown = "\xff\xff\xff\xff"
	return file[:4] + unknown + file[8:40] + unknown + file[44:]
}

// PCM returns a plain file. The counts are interleaved.
func PCM(channels, rateHz, bits int, counts ...int) string {
	var data strings.Builder
	for _, count := range counts {
		data.WriteString(little(count, bits/8))
	}
	return RIFF(Chunk("fmt ", Format(1, channels, rateHz, bits)), Chunk("data", data.String()))
}
