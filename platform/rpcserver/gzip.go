package rpcserver

// gRPC would expand a compressed message up to the limit for registered callers, before the server sees it. This file
// postpones that until receive knows the caller's limit.

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/klauspost/compress/gzip" // the standard reader allocates new tables for each block
	"google.golang.org/grpc/mem"

	"github.com/lacre-metrology/lacre/core/reason"
)

const (
	// gzipFirstByte begins every gzip file. No protocol buffer begins with it, because it has an invalid wire type.
	gzipFirstByte = 0x1f
	// gzipSizeBytes is the length of a gzip file's last field, which states the expanded size (RFC 1952, ISIZE).
	gzipSizeBytes = 4
)

// keepCompressed is a gRPC decompressor that returns a message unchanged.
type keepCompressed struct{}

func (keepCompressed) Type() string { return "gzip" }

func (keepCompressed) Do(r io.Reader) ([]byte, error) {
	var kept bytes.Buffer
	if message, ok := r.(*mem.Reader); ok {
		kept.Grow(message.Remaining() + bytes.MinRead)
	}
	if _, err := kept.ReadFrom(r); err != nil {
		return nil, err
	}
	if !isCompressed(kept.Bytes()) {
		return nil, gzip.ErrHeader
	}
	return kept.Bytes(), nil
}

func isCompressed(message []byte) bool {
	return len(message) > gzipSizeBytes && message[0] == gzipFirstByte
}

// expand returns the content of a compressed message, if it has at most limit bytes. Before it expands any bytes, it
// calls wait with their number.
func expand(compressed []byte, limit int, wait func(size int) error) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, invalidGzip(err)
	}

	// The stated size is too low only if it is false, or if the message consists of several gzip files.
	stated := binary.LittleEndian.Uint32(compressed[len(compressed)-gzipSizeBytes:])
	var content bytes.Buffer
	for _, size := range []int{int(min(int64(stated), int64(limit))), limit} {
		missing := size - content.Len()
		if missing < 0 {
			break
		}
		if err := wait(missing); err != nil {
			return nil, err
		}
		content.Grow(min(missing, maxAnonymousBytes) + 1 + bytes.MinRead) // max_message_bytes can be very high
		if _, err := content.ReadFrom(io.LimitReader(r, int64(missing)+1)); err != nil {
			return nil, invalidGzip(err)
		}
		if content.Len() <= size {
			return content.Bytes(), nil
		}
	}
	return nil, reason.New(reason.TooLarge, "the request expands to more than this caller's limit of %d bytes; "+
		"split it", limit)
}

func invalidGzip(cause error) error {
	return reason.New(reason.Malformed, "the request is not valid gzip: %v", cause)
}
