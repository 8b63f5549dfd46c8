package main

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
)

// The binary format of WebAssembly 1.0, sections 5.5.2 and 5.5.14.
const (
	headerBytes = 8
	dataSection = 11
	opConst     = 0x41 // i32.const
	opEnd       = 0x0b
)

// maxGap is the longest run of zero bytes that joinData writes out.
const maxGap = 4096

var errForm = errors.New("the linker's output has an unexpected form")

// joinData joins neighbouring data segments of a module, which leaves its initial memory unchanged. To omit zero
// bytes, the linker cuts the data into 100,000 segments, whose addresses compress much worse than the zeros do.
func joinData(module []byte) ([]byte, error) {
	r := reader{rest: module}
	out := slices.Clone(r.take(headerBytes))
	for len(r.rest) > 0 {
		id := r.number()
		content := r.take(r.number())
		if id == dataSection && r.err == nil {
			content, r.err = joinSegments(content)
		}
		out = appendBytes(append(out, byte(id)), content)
	}
	return out, r.err
}

// segment is an active data segment of memory 0.
type segment struct {
	head    []byte // the encoded memory and address
	address uint64
	data    []byte
}

// joinSegments rewrites the content of a data section. Its segments must not overlap.
func joinSegments(section []byte) ([]byte, error) {
	var given, joined []segment
	r := reader{rest: section}
	for range r.number() {
		start := r.rest
		memory := r.number()
		op := r.number()
		address := r.number()
		last := r.number()
		if memory != 0 || op != opConst || last != opEnd {
			return nil, errForm
		}
		head := start[:len(start)-len(r.rest)]
		given = append(given, segment{head, address, r.take(r.number())})
	}
	slices.SortFunc(given, func(a, b segment) int { return cmp.Compare(a.address, b.address) })
	var end uint64
	for _, s := range given {
		if s.address < end {
			return nil, errForm
		}
		if len(joined) == 0 || s.address-end > maxGap {
			joined, end = append(joined, segment{head: s.head}), s.address
		}
		last := &joined[len(joined)-1]
		last.data = append(append(last.data, make([]byte, s.address-end)...), s.data...)
		end = s.address + uint64(len(s.data))
	}
	out := binary.AppendUvarint(nil, uint64(len(joined)))
	for _, s := range joined {
		out = appendBytes(append(out, s.head...), s.data)
	}
	return out, r.err
}

func appendBytes(to, b []byte) []byte { return append(binary.AppendUvarint(to, uint64(len(b))), b...) }

// reader reads from a byte string. After an error it returns zero values.
type reader struct {
	rest []byte
	err  error
}

// number reads a LEB128 number that is not negative.
func (r *reader) number() uint64 {
	value, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.rest, r.err = nil, errForm
		return 0
	}
	r.rest = r.rest[n:]
	return value
}

func (r *reader) take(n uint64) (b []byte) {
	if n > uint64(len(r.rest)) {
		r.rest, r.err = nil, errForm
		return nil
	}
	b, r.rest = r.rest[:n], r.rest[n:]
	return b
}
