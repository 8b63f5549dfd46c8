package lower

import (
	"encoding/binary"
	"slices"

	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// encode returns the binary form of a lowered module, with every integer in its shortest form. The types are in the
// order of their first use. An integer module thus gets the bytes that wasm-ld writes with --strip-all and
// --compress-relocations.
func encode(m *module) []byte {
	indices := make(map[*function]int, len(m.functions))
	for index, f := range m.functions {
		indices[f] = index
	}

	var signatures []signature
	var types, functions, bodies [][]byte
	for _, f := range m.functions {
		if !slices.Contains(signatures, f.signature) {
			signatures = append(signatures, f.signature)
			types = append(types, encodeSignature(f.signature))
		}
		functions = append(functions, appendUnsigned(nil, slices.Index(signatures, f.signature)))
		bodies = append(bodies, appendSized(nil, encodeBody(f, indices)))
	}

	out := []byte(magic)
	out = appendSection(out, profile.SectionType, types)
	out = appendSection(out, profile.SectionFunction, functions)
	if m.hasTable {
		out = appendSection(out, profile.SectionTable, [][]byte{appendFixedSize([]byte{typeFuncref}, 1)})
	}
	out = appendSection(out, profile.SectionMemory, [][]byte{appendFixedSize(nil, m.minPages)})
	out = appendSection(out, profile.SectionGlobal, encodeGlobals(m.globals))
	out = appendSection(out, profile.SectionExport, encodeExports(m.exports, indices))
	out = appendSection(out, profile.SectionCode, bodies)
	out = appendSection(out, profile.SectionData, encodeData(m.data))
	if m.identity != nil {
		content := append(appendSized(nil, []byte(identitySection)), m.identity...)
		out = appendSized(append(out, profile.SectionCustom), content)
	}
	return out
}

func encodeSignature(s signature) []byte {
	out := appendSized([]byte{formFunction}, []byte(s.params))
	return appendSized(out, []byte(s.results))
}

func encodeGlobals(globals []global) [][]byte {
	var entries [][]byte
	for _, g := range globals {
		var mutable byte
		if g.mutable {
			mutable = 1
		}
		entries = append(entries, appendCode([]byte{byte(g.valueType), mutable}, nil, g.initial, end))
	}
	return entries
}

func encodeExports(exports []export, indices map[*function]int) [][]byte {
	var entries [][]byte
	for _, e := range exports {
		entry := appendSized(nil, []byte(e.name))
		if e.function == nil {
			entry = append(entry, kindMemory, 0)
		} else {
			entry = appendUnsigned(append(entry, kindFunction), indices[e.function])
		}
		entries = append(entries, entry)
	}
	return entries
}

func encodeData(segments []segment) [][]byte {
	var entries [][]byte
	for _, s := range segments {
		head := appendCode([]byte{0}, nil, instruction{op: opI32Const, value: s.offset}, end)
		entries = append(entries, appendSized(head, s.content))
	}
	return entries
}

func encodeBody(f *function, indices map[*function]int) []byte {
	out := appendUnsigned(nil, len(f.locals))
	for _, group := range f.locals {
		out = append(appendUnsigned(out, group.count), byte(group.valueType))
	}
	return appendCode(out, indices, f.code...)
}

// appendCode appends instructions of the profile. indices has the index of each callee.
func appendCode(out []byte, indices map[*function]int, code ...instruction) []byte {
	for _, in := range code {
		out = append(out, byte(in.op))
		switch op := in.op; {
		case op.opensBlock():
			out = append(out, byte(in.value))
		case op == opBr, op == opBrIf, op.accessesLocal(), op.accessesGlobal():
			out = appendUnsigned(out, in.value)
		case op == opBrTable:
			out = appendUnsigned(out, len(in.labels)-1)
			for _, label := range in.labels {
				out = appendUnsigned(out, label)
			}
		case op == opCall:
			out = appendUnsigned(out, indices[in.callee])
		case op.accessesMemory():
			out = appendUnsigned(appendUnsigned(out, in.align), in.value)
		case op == opI32Const, op == opI64Const:
			out = appendSigned(out, in.value)
		}
	}
	return out
}

// appendSection appends a section unless it has no entries.
func appendSection(out []byte, id byte, entries [][]byte) []byte {
	if len(entries) == 0 {
		return out
	}
	content := append(appendUnsigned(nil, len(entries)), slices.Concat(entries...)...)
	return appendSized(append(out, id), content)
}

// appendFixedSize appends the limits of a memory or table that cannot grow.
func appendFixedSize(out []byte, size uint32) []byte {
	return appendUnsigned(appendUnsigned(append(out, 1), size), size)
}

func appendSized(out, content []byte) []byte {
	return append(appendUnsigned(out, len(content)), content...)
}

func appendUnsigned[T int | int64 | uint32](out []byte, value T) []byte {
	return binary.AppendUvarint(out, uint64(value))
}

func appendSigned(out []byte, value int64) []byte {
	for value < -64 || value >= 64 {
		out = append(out, byte(value)|0x80)
		value >>= 7
	}
	return append(out, byte(value)&0x7f)
}
