package wire

import (
	"math"
	"reflect"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// walk checks one message and decodes it into the generated struct at the given address. If that address is nil, walk
// only checks. The decoded values alias b. pieces is the remaining budget out of maxPieces.
//
// Fields are in ascending order of number, so walk detects a repeated singular field by comparing each field with
// the previous one. It also refuses a second member of a oneof.
func walk(b []byte, s *shape, into place, depth int, pieces *int) error {
	fail := func(offset int, problem string) error {
		return &FormError{Message: s.name, Offset: offset, Problem: problem}
	}
	if depth > maxDepth {
		return fail(0, "nested too deeply")
	}
	var last protowire.Number
	var oneofsSeen uint64 // bit per oneof of the message, synthetic ones included
	for at := 0; at < len(b); {
		start := at
		tag, next := uint64(b[at]), at+1
		if tag >= 0x80 {
			tag, next = varint(b, at)
		}
		if next == 0 {
			return fail(start, "tag is not a minimal varint")
		}
		if tag > math.MaxUint32 {
			return fail(start, "field number out of range")
		}
		number, _ := protowire.DecodeTag(tag)
		field := s.at(number)
		if field == nil {
			return fail(start, "unknown field")
		}
		first := number != last // whether this is the first element of a list
		if number < last || (!first && (!field.list || field.packed)) {
			return fail(start, "fields do not ascend, or one appears twice")
		}
		if field.oneof >= 0 {
			bit := uint64(1) << field.oneof
			if field.oneof >= 64 || oneofsSeen&bit != 0 {
				return fail(start, "two members of one oneof")
			}
			oneofsSeen |= bit
		}
		last = number
		if !field.known {
			return fail(start, "field kind "+field.kind.String()+" has no canonical form here")
		}
		if tag != field.tag {
			return fail(start, "wrong wire type")
		}
		at = next

		if field.wireType == protowire.VarintType {
			v, next := varint(b, at)
			if next == 0 {
				return fail(at, "value is not a minimal varint")
			}
			if problem := field.scalar(v, !field.presence); problem != "" {
				return fail(at, problem)
			}
			if into != nil {
				field.setScalar(field.in(into), v)
			}
			at = next
			continue
		}
		length, next := varint(b, at)
		if next == 0 {
			return fail(at, "length is not a minimal varint")
		}
		at = next
		if length > uint64(len(b)-at) {
			return fail(at, "length runs past the end")
		}
		if *pieces--; *pieces < 0 {
			return fail(start, "too many pieces")
		}
		end := at + int(length)
		value := b[at:end:end]
		var target place
		if into != nil {
			target = field.in(into)
			if field.list && !field.packed && first {
				field.grow(target, min(1+field.more(b[end:]), 1+*pieces))
			}
		}
		if field.message != nil {
			var inner place
			if target != nil {
				inner = reflect.New(field.message.of).UnsafePointer()
				put(field, target, inner)
			}
			if err := walk(value, field.message, inner, depth+1, pieces); err != nil {
				return err
			}
		} else if problem := field.piece(value, target); problem != "" {
			return fail(at, problem)
		}
		at = end
	}
	return nil
}

// piece checks bytes, a string or a packed list, and stores the value if target is not nil.
func (f *field) piece(value []byte, target place) string {
	switch {
	case f.packed:
		return f.elements(value, target)
	case len(value) == 0 && !f.list && !f.presence:
		return "default value written out"
	case f.kind == protoreflect.BytesKind:
		if target != nil {
			put(f, target, value)
		}
	case !utf8.Valid(value):
		return "string is not UTF-8"
	case target != nil:
		put(f, target, string(value))
	}
	return ""
}

// elements implements piece for a packed list.
func (f *field) elements(value []byte, target place) string {
	if len(value) == 0 {
		return "empty packed list"
	}
	if target != nil {
		f.grow(target, count(value))
	}
	for at := 0; at < len(value); {
		v, next := varint(value, at)
		if next == 0 {
			return "list element is not a minimal varint"
		}
		if problem := f.scalar(v, false); problem != "" {
			return problem
		}
		if target != nil {
			f.setScalar(target, v)
		}
		at = next
	}
	return ""
}

// varint reads the varint at the given offset in b and returns its value and end offset. The varint must be minimally
// encoded and have at most 64 bits. For any other input, the returned end offset is 0.
func varint(b []byte, at int) (v uint64, end int) {
	if at < len(b) && b[at] < 0x80 { // nearly all varints have one byte
		return uint64(b[at]), at + 1
	}
	return longVarint(b, at)
}

func longVarint(b []byte, at int) (uint64, int) {
	v, n := protowire.ConsumeVarint(b[at:])
	if n < 0 || (n > 1 && b[at+n-1] == 0) { // truncated, too long or padded
		return 0, 0
	}
	return v, at + n
}
