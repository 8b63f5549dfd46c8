package lower

import (
	"encoding/binary"
	"fmt"
)

// A reader decodes the values of one part of a module. After the first failure, every read returns zero.
type reader struct {
	data []byte // the module, up to the end of the part
	pos  int
	err  *error // shared with the readers of other parts
}

func (r *reader) ok() bool   { return *r.err == nil }
func (r *reader) more() bool { return r.ok() && r.pos < len(r.data) }

// refuse records a failure, unless there is an earlier one.
func (r *reader) refuse(format string, args ...any) {
	if r.ok() {
		*r.err = fmt.Errorf(format, args...)
	}
}

// malformed records a failure that no compiler's output causes.
func (r *reader) malformed(format string, args ...any) {
	r.refuse("the module is damaged near byte %d: %s; build it again", r.pos, fmt.Sprintf(format, args...))
}

// bytes returns the next n bytes, or nil if there are fewer.
func (r *reader) bytes(n uint32) []byte {
	if uint64(n) > uint64(len(r.data)-r.pos) {
		r.malformed("it ends too early")
	}
	if !r.ok() {
		return nil
	}
	start := r.pos
	r.pos += int(n)
	return r.data[start:r.pos]
}

// fixed returns a little-endian integer of up to eight bytes.
func (r *reader) fixed(size uint32) uint64 {
	var padded [8]byte
	copy(padded[:], r.bytes(size))
	return binary.LittleEndian.Uint64(padded[:])
}

func (r *reader) byte() byte { return byte(r.fixed(1)) }

// sized returns bytes that are preceded by their length.
func (r *reader) sized() []byte { return r.bytes(r.unsigned()) }

// part returns a reader for bytes that are preceded by their length, and skips them.
func (r *reader) part() *reader {
	content := r.sized()
	return &reader{data: r.data[:r.pos], pos: r.pos - len(content), err: r.err}
}

// finish fails if the part has bytes left.
func (r *reader) finish() {
	if r.more() {
		r.malformed("unexpected bytes follow")
	}
}

// unsigned returns an unsigned LEB128 integer of 32 bits.
func (r *reader) unsigned() uint32 {
	value, size := binary.Uvarint(r.data[r.pos:min(r.pos+binary.MaxVarintLen32, len(r.data))])
	if size <= 0 || value>>32 != 0 {
		r.malformed("an integer is incomplete or too large")
	}
	if !r.ok() {
		return 0
	}
	r.pos += size
	return uint32(value)
}

// signed returns a signed LEB128 integer with the given number of bits.
func (r *reader) signed(bits int) int64 {
	var value int64
	for shift := 0; shift < bits; shift += 7 {
		b := r.byte()
		if b&0x80 != 0 {
			value |= int64(b&0x7f) << shift
			continue
		}
		last := int64(int8(b<<1) >> 1)
		if beyond := last >> (bits - shift - 1); beyond != 0 && beyond != -1 {
			break
		}
		return value | last<<shift
	}
	r.malformed("an integer is too large")
	return 0
}

// count returns the length of a vector of things, or 0 if it exceeds limit.
func (r *reader) count(limit int, things string) int {
	n := r.unsigned()
	if uint64(n) > uint64(limit) {
		r.refuse("the module has %d %s, and at most %d are allowed; use fewer", n, things, limit)
		return 0
	}
	return int(n)
}

// index returns an index of one of count things. The index is usable only if r.ok().
func (r *reader) index(count int64, thing string) int64 {
	index := int64(r.unsigned())
	if index >= count {
		r.malformed("%s %d does not exist", thing, index)
	}
	return index
}

// zero reads the index of the only memory or table.
func (r *reader) zero(thing string) { r.index(1, thing) }

func (r *reader) valueType() valueType { return r.checkType(valueType(r.byte())) }

func (r *reader) checkType(t valueType) valueType {
	if t.integer() != i32 && t.integer() != i64 {
		r.extension(fmt.Sprintf("type %#x near byte %d", byte(t), r.pos))
	}
	return t
}

// extension refuses a feature of later versions of WebAssembly.
func (r *reader) extension(feature string) {
	r.refuse("%s needs an extension of WebAssembly that cannot be lowered, such as SIMD, threads or exceptions; "+
		"compile with -mcpu=mvp", feature)
}
