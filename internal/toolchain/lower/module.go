package lower

import (
	"fmt"
	"strings"
)

// A module is a decoded WebAssembly module without imports. Functions refer to each other by pointer, so that adding
// and removing one needs no renumbering.
type module struct {
	functions []*function
	hasTable  bool
	table     map[uint32]*function // the targets of function pointers
	minPages  uint32
	maxPages  uint32
	globals   []global
	exports   []export
	data      []segment
	identity  []byte // content of the custom section lacre.module, or nil
}

// names returns the names of the functions, in order.
func (m *module) names() []string {
	names := make([]string, len(m.functions))
	for i, f := range m.functions {
		names[i] = f.name
	}
	return names
}

type function struct {
	name         string // empty if the module has no names
	position     int    // index in the module that it was read from
	isRoutine    bool   // whether it comes from package routines
	isDispatcher bool   // whether it replaces call_indirect
	signature    signature
	locals       []localGroup
	code         []instruction // with the final end
}

// String returns the function's name for messages.
func (f *function) String() string {
	if f.name == "" {
		return fmt.Sprintf("function %d", f.position)
	}
	return fmt.Sprintf("%.80q", f.name)
}

// localCount returns the number of locals, including the parameters.
func (f *function) localCount() int64 {
	count := int64(len(f.signature.params))
	for _, group := range f.locals {
		count += int64(group.count)
	}
	return count
}

// A signature has one byte, a valueType, for each parameter and result. Strings make it comparable.
type signature struct {
	params  string
	results string
}

// integer returns the signature with each floating-point type replaced by the integer type of its width.
func (s signature) integer() signature {
	convert := func(t rune) rune { return rune(valueType(t).integer()) }
	return signature{params: strings.Map(convert, s.params), results: strings.Map(convert, s.results)}
}

type valueType byte

const (
	i32    valueType = 0x7f
	i64    valueType = 0x7e
	f32    valueType = 0x7d
	f64    valueType = 0x7c
	noType valueType = 0x40 // of a block without a result
)

// integer returns the type that holds the bits of a value of type t.
func (t valueType) integer() valueType {
	switch t {
	case f32:
		return i32
	case f64:
		return i64
	default:
		return t
	}
}

type localGroup struct {
	count     uint32
	valueType valueType
}

type global struct {
	valueType valueType
	mutable   bool
	initial   instruction
}

type export struct {
	name     string
	function *function // nil for the memory
}

type segment struct {
	offset  int64
	content []byte
}

type instruction struct {
	op opcode
	// value is the immediate: a block's type, a label, an index, the offset of a load or store, or a constant. A
	// floating-point constant is given by its bits, and one of 32 bits is sign-extended.
	value     int64
	align     uint32     // of a load or store
	labels    []uint32   // of br_table, with the default last
	callee    *function  // of call
	signature *signature // of call_indirect
}

func call(f *function) instruction { return instruction{op: opCall, callee: f} }

var end = instruction{op: opEnd}
