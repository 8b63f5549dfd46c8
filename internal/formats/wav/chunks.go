package wav

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
)

const (
	chunkHeaderBytes = 8
	// maxSizeError is how far the size in the RIFF header may be from the file's. Writers count their own headers
	// twice or not at all. The size of each chunk must be exact.
	maxSizeError = 128
)

// chunks holds the contents of the chunks "fmt " and "data".
type chunks struct {
	format, data []byte
	dataEnd      int64 // the offset after the chunk "data" and its padding
	openFile     bool  // the RIFF header states no size
	openData     bool  // the chunk "data" states no size, so it has the rest of the file
}

// isPlaceholder reports whether a size is one that writers use if they cannot seek back to the header. FFmpeg writes
// 0xffffffff, arecord 0x80000000, and SoX 0x7ffff000 rounded down to whole frames. The last two add their headers to
// that in the size of the file.
func isPlaceholder(size int64) bool {
	const twoGiB, margin = 1 << 31, 1 << 16
	return size == math.MaxUint32 || max(size-twoGiB, twoGiB-size) <= margin
}

// findChunks checks the structure of a file, and returns its format and its samples.
func findChunks(file []byte) (*chunks, error) {
	if !Is(file) {
		return nil, errors.New("it is not a WAV file")
	}
	switch kind := string(file[:4]); kind {
	case "RIFX":
		return nil, unsupported("is big-endian (RIFX)")
	case "RF64", "BW64":
		return nil, unsupported("has the format " + kind)
	}

	size := int64(binary.LittleEndian.Uint32(file[4:]))
	statedEnd := chunkHeaderBytes + size
	found := &chunks{openFile: size == 0 || isPlaceholder(size)}
	if err := found.walk(file, statedEnd); err != nil {
		return nil, err
	}
	switch {
	case found.format == nil:
		return nil, damaged(`it has no chunk "fmt "`)
	case found.data == nil:
		return nil, damaged(`it has no chunk "data"`)
	case found.openFile || found.openData:
		return found, nil
	}
	return found, checkFileSize(int64(len(file)), statedEnd, found.dataEnd)
}

// walk visits every chunk of a file that ends at statedEnd according to its header.
func (c *chunks) walk(file []byte, statedEnd int64) error {
	unprintable := func(r rune) bool { return r < ' ' || r > '~' }
	for rest := file[HeadBytes:]; len(rest) > 0; {
		if len(rest) < chunkHeaderBytes || strings.ContainsFunc(string(rest[:4]), unprintable) {
			return damaged("its last %d bytes belong to no chunk, and may be samples", len(rest))
		}
		name := string(rest[:4])
		size := int64(binary.LittleEndian.Uint32(rest[4:]))
		rest = rest[chunkHeaderBytes:]
		start := int64(len(file) - len(rest))

		// Some writers begin with the header of an empty file.
		endsHere := c.openFile || statedEnd <= start
		unfinished := size == 0 && endsHere && len(rest) > 0
		if name == "data" && (isPlaceholder(size) || unfinished) {
			c.openData = true
			size = int64(len(rest))
		}
		if size > int64(len(rest)) {
			return fmt.Errorf("the WAV file is truncated or damaged: its chunk %q has %d of %d bytes; copy or export "+
				"it again", name, len(rest), size)
		}

		padded := size + size%2
		switch {
		case name == "RIFF":
			return damaged("a second file follows the first")
		case name == "fmt " && c.format != nil, name == "data" && c.data != nil:
			return damaged("it has two chunks %q", name)
		case name == "fmt ":
			c.format = rest[:size]
		case name == "data":
			c.data = rest[:size]
			c.dataEnd = start + padded
		}
		rest = rest[min(padded, int64(len(rest))):] // writers differ in whether they pad the last chunk
	}
	return nil
}

// checkFileSize compares the size of a file whose chunks are all complete with the size that its header states.
func checkFileSize(size, statedEnd, dataEnd int64) error {
	// If both sizes agree that the file ends with its samples, what follows may be samples that resemble a chunk.
	endsWithSamples := statedEnd == dataEnd || statedEnd == dataEnd-1
	switch {
	case size < statedEnd-maxSizeError:
		return fmt.Errorf("the WAV file is truncated: it has %d bytes, but its header states %d; copy it again",
			size, statedEnd)
	case size > statedEnd+maxSizeError, size > dataEnd && endsWithSamples:
		return damaged("it has %d bytes, but its header states only %d", size, statedEnd)
	}
	return nil
}

// streamedSamples returns the samples of a chunk "data" that states no size, without the byte that pads an odd size.
func streamedSamples(data []byte, frameBytes int) ([]byte, error) {
	if hasList(data, "RIFF", "WAVE") || hasList(data, "LIST", "INFO") {
		return nil, errors.New("the WAV file states no length, and a header or a tag follows its samples: write the " +
			"recording to a file and not to a pipe")
	}
	mayBePadded := len(data)%2 == 0 && bytes.HasSuffix(data, []byte{0})
	switch {
	case mayBePadded && frameBytes == 1:
		return nil, errors.New("the WAV file states no length, and its last byte may be a sample or padding: write " +
			"the recording to a file and not to a pipe")
	case mayBePadded && len(data)%frameBytes == 1:
		return data[:len(data)-1], nil
	}
	return data, nil
}

// hasList reports whether data contains the header of a chunk whose content begins with kind.
func hasList(data []byte, name, kind string) bool {
	const sizeBytes = 4
	for {
		_, rest, found := bytes.Cut(data, []byte(name))
		if !found || len(rest) < sizeBytes {
			return false
		}
		if bytes.HasPrefix(rest[sizeBytes:], []byte(kind)) {
			return true
		}
		data = rest
	}
}
