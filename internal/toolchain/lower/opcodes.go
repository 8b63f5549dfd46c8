package lower

// An opcode is an instruction's first byte. For the prefix 0xfc, it is 0xfc00 plus the number that follows.
type opcode uint16

// The opcodes that lowering handles individually, from the WebAssembly Core Specification 2.0, section 5.4.
const (
	opUnreachable  opcode = 0x00
	opNop          opcode = 0x01
	opBlock        opcode = 0x02
	opLoop         opcode = 0x03
	opIf           opcode = 0x04
	opElse         opcode = 0x05
	opEnd          opcode = 0x0b
	opBr           opcode = 0x0c
	opBrIf         opcode = 0x0d
	opBrTable      opcode = 0x0e
	opReturn       opcode = 0x0f
	opCall         opcode = 0x10
	opCallIndirect opcode = 0x11
	opDrop         opcode = 0x1a
	opSelect       opcode = 0x1b
	opLocalGet     opcode = 0x20
	opLocalSet     opcode = 0x21
	opLocalTee     opcode = 0x22
	opGlobalGet    opcode = 0x23
	opGlobalSet    opcode = 0x24
	opI32Load      opcode = 0x28
	opI64Load      opcode = 0x29
	opF32Load      opcode = 0x2a
	opF64Load      opcode = 0x2b
	opI32Store     opcode = 0x36
	opI64Store     opcode = 0x37
	opF32Store     opcode = 0x38
	opF64Store     opcode = 0x39
	opI64Store32   opcode = 0x3e
	opMemorySize   opcode = 0x3f
	opMemoryGrow   opcode = 0x40
	opI32Const     opcode = 0x41
	opI64Const     opcode = 0x42
	opF32Const     opcode = 0x43
	opF64Const     opcode = 0x44
	opI32Eqz       opcode = 0x45
	opI32Eq        opcode = 0x46
	opI32GtU       opcode = 0x4b
	opI32Add       opcode = 0x6a
	opI32Sub       opcode = 0x6b

	opI32ReinterpretF32 opcode = 0xbc
	opF64ReinterpretI64 opcode = 0xbf
	opI64Extend32S      opcode = 0xc4

	opPrefix     opcode = 0xfc
	opMemoryCopy opcode = 0xfc0a
	opMemoryFill opcode = 0xfc0b
)

func (op opcode) opensBlock() bool     { return op == opBlock || op == opLoop || op == opIf }
func (op opcode) accessesLocal() bool  { return opLocalGet <= op && op <= opLocalTee }
func (op opcode) accessesGlobal() bool { return op == opGlobalGet || op == opGlobalSet }
func (op opcode) accessesMemory() bool { return opI32Load <= op && op <= opI64Store32 }
func (op opcode) numeric() bool        { return opI32Eqz <= op && op <= opI64Extend32S }
func (op opcode) reinterprets() bool   { return opI32ReinterpretF32 <= op && op <= opF64ReinterpretI64 }

// integerOpcodes maps the floating-point instructions that only move bits to their integer counterparts.
var integerOpcodes = map[opcode]opcode{
	opF32Load: opI32Load, opF64Load: opI64Load,
	opF32Store: opI32Store, opF64Store: opI64Store,
	opF32Const: opI32Const, opF64Const: opI64Const,
}

// routineNames has the instructions that a routine replaces. Package routines exports each under this name.
var routineNames = map[opcode]string{
	0x5b: "f32.eq", 0x5c: "f32.ne", 0x5d: "f32.lt", 0x5e: "f32.gt", 0x5f: "f32.le", 0x60: "f32.ge",
	0x61: "f64.eq", 0x62: "f64.ne", 0x63: "f64.lt", 0x64: "f64.gt", 0x65: "f64.le", 0x66: "f64.ge",

	0x8b: "f32.abs", 0x8c: "f32.neg", 0x8d: "f32.ceil", 0x8e: "f32.floor", 0x8f: "f32.trunc", 0x90: "f32.nearest",
	0x91: "f32.sqrt", 0x92: "f32.add", 0x93: "f32.sub", 0x94: "f32.mul", 0x95: "f32.div", 0x96: "f32.min",
	0x97: "f32.max", 0x98: "f32.copysign",

	0x99: "f64.abs", 0x9a: "f64.neg", 0x9b: "f64.ceil", 0x9c: "f64.floor", 0x9d: "f64.trunc", 0x9e: "f64.nearest",
	0x9f: "f64.sqrt", 0xa0: "f64.add", 0xa1: "f64.sub", 0xa2: "f64.mul", 0xa3: "f64.div", 0xa4: "f64.min",
	0xa5: "f64.max", 0xa6: "f64.copysign",

	0xa8: "i32.trunc_f32_s", 0xa9: "i32.trunc_f32_u", 0xaa: "i32.trunc_f64_s", 0xab: "i32.trunc_f64_u",
	0xae: "i64.trunc_f32_s", 0xaf: "i64.trunc_f32_u", 0xb0: "i64.trunc_f64_s", 0xb1: "i64.trunc_f64_u",

	0xb2: "f32.convert_i32_s", 0xb3: "f32.convert_i32_u", 0xb4: "f32.convert_i64_s", 0xb5: "f32.convert_i64_u",
	0xb7: "f64.convert_i32_s", 0xb8: "f64.convert_i32_u", 0xb9: "f64.convert_i64_s", 0xba: "f64.convert_i64_u",
	0xb6: "f32.demote_f64", 0xbb: "f64.promote_f32",

	0xc0: "i32.extend8_s", 0xc1: "i32.extend16_s",
	0xc2: "i64.extend8_s", 0xc3: "i64.extend16_s", 0xc4: "i64.extend32_s",

	0xfc00: "i32.trunc_sat_f32_s", 0xfc01: "i32.trunc_sat_f32_u",
	0xfc02: "i32.trunc_sat_f64_s", 0xfc03: "i32.trunc_sat_f64_u",
	0xfc04: "i64.trunc_sat_f32_s", 0xfc05: "i64.trunc_sat_f32_u",
	0xfc06: "i64.trunc_sat_f64_s", 0xfc07: "i64.trunc_sat_f64_u",

	opMemoryCopy: "memory.copy", opMemoryFill: "memory.fill",
}
