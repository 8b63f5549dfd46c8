"""Decodes and validates a function, and weighs its regions (docs/formats.md, "The profile", "Fuel").

Validation follows the appendix of the WebAssembly specification. It also finds the target of every branch, so that the
interpreter needs no stack of labels.
"""
from dataclasses import dataclass
from typing import Any, NamedTuple

from wire import Refused, need

from .binary import I32, I64, Reader, Signature, value_type
from .numeric import OPERATORS

UNREACHABLE, NOP, BLOCK, LOOP, IF, ELSE = range(0x00, 0x06)
END, BR, BR_IF, BR_TABLE, RETURN, CALL = range(0x0B, 0x11)
DROP, SELECT = 0x1A, 0x1B
LOCAL_GET, LOCAL_SET, LOCAL_TEE, GLOBAL_GET, GLOBAL_SET = range(0x20, 0x25)
CONSTANTS = {0x41: I32, 0x42: I64}
# A load has a type, a size in bytes and whether it extends the sign. A store has a type and a size.
LOADS = {0x28: (I32, 4, False), 0x29: (I64, 8, False),
         0x2C: (I32, 1, True), 0x2D: (I32, 1, False), 0x2E: (I32, 2, True), 0x2F: (I32, 2, False),
         0x30: (I64, 1, True), 0x31: (I64, 1, False), 0x32: (I64, 2, True), 0x33: (I64, 2, False),
         0x34: (I64, 4, True), 0x35: (I64, 4, False)}
STORES = {0x36: (I32, 4), 0x37: (I64, 8), 0x3A: (I32, 1), 0x3B: (I32, 2),
          0x3C: (I64, 1), 0x3D: (I64, 2), 0x3E: (I64, 4)}
CONST, UNARY, BINARY, LOAD, STORE = range(0x100, 0x105)  # each replaces a family of opcodes in decoded code

DIVISIONS = (0x6D, 0x6E, 0x6F, 0x70, 0x7F, 0x80, 0x81, 0x82)
WEIGHTS = {**dict.fromkeys(DIVISIONS, 16), CALL: 8, **dict.fromkeys([*LOADS, *STORES, BR_TABLE], 4)}  # all others: 1
ENTRY_WEIGHT = 8

MAX_LOCALS, MAX_BLOCKS, MAX_OPEN, MAX_LABELS, MAX_STACK = 256, 2048, 63, 256, 1024
UNKNOWN = 0  # the type of an operand in unreachable code

Instruction = tuple[int, Any]  # an opcode or family, and its decoded immediates


class Global(NamedTuple):
    type: int
    mutable: bool
    initial: int


@dataclass
class Region:
    weight: int = 0


@dataclass
class Block:
    """A block, loop, if or function body. Positions are indices in Function.code."""
    opcode: int
    results: list[int]
    region: Region
    height: int  # of the operand stack on entry
    carried: list[int]  # the types that a branch to this block keeps on the stack
    target: int = 0  # where such a branch continues
    otherwise: int = 0  # where an if continues when its condition is 0
    unreachable: bool = False


class Function(NamedTuple):
    signature: Signature
    locals: int  # without the parameters
    charge: int  # the fuel for entering it
    code: list[Instruction]


class Decoder:
    """Decodes one entry of the code section. signatures has the types of all functions."""

    def __init__(self, body: bytes, signatures: list[Signature], variables: list[Global]) -> None:
        self.reader, self.signatures, self.globals = Reader(body), signatures, variables
        self.locals: list[int] = []
        self.stack: list[int] = []
        self.open: list[Block] = []
        self.code: list[Instruction] = []
        self.blocks = 0

    def function(self, signature: Signature) -> Function:
        r, region = self.reader, Region()
        self.locals += signature.parameters
        for _ in r.vector("declarations of locals", MAX_LOCALS):
            self.locals += r.number("the number of further locals", MAX_LOCALS - len(self.locals)) * [r.value_type()]
        self.open.append(Block(BLOCK, signature.results, region, 0, signature.results))
        while self.open:
            opcode = r.byte()
            if opcode in (BLOCK, LOOP, IF):
                self.begin(opcode)  # before weighing, because a loop belongs to its own region
            self.open[-1].region.weight += WEIGHTS.get(opcode, 1)
            self.code.append(self.control(opcode) if opcode <= CALL else self.plain(opcode))
            need(len(self.stack) <= MAX_STACK, "more than %d values are on the stack" % MAX_STACK)
        need(not r.left(), "%d bytes follow the last end" % r.left())
        charge = ENTRY_WEIGHT + len(self.locals) + region.weight
        return Function(signature, len(self.locals) - len(signature.parameters), charge, self.code)

    def pop(self, want: int = UNKNOWN) -> int:
        if len(self.stack) == self.open[-1].height:
            need(self.open[-1].unreachable, "an operand is missing")
            return want
        got = self.stack.pop()
        need(got == want or UNKNOWN in (got, want), "an operand is an i%d, want an i%d" % (got, want))
        return got or want

    def apply(self, operands: list[int], results: list[int]) -> None:
        for want in reversed(operands):
            self.pop(want)
        self.stack += results

    def leave(self, operands: list[int]) -> None:
        """Validates an instruction after which the rest of the block is unreachable."""
        self.apply(operands, [])
        del self.stack[self.open[-1].height:]
        self.open[-1].unreachable = True

    def index(self, what: str, count: int) -> int:
        index = self.reader.immediate()
        need(index < count, "%s %d does not exist; there are %d" % (what, index, count))
        return index

    def label(self) -> Block:
        return self.open[-1 - self.index("label", len(self.open))]

    def begin(self, opcode: int) -> None:
        self.blocks += 1
        need(self.blocks <= MAX_BLOCKS, "more than %d blocks" % MAX_BLOCKS)
        need(len(self.open) <= MAX_OPEN, "more than %d blocks are open" % MAX_OPEN)
        byte = self.reader.byte()
        results = [] if byte == 0x40 else [value_type(byte)]
        if opcode == IF:
            self.pop(I32)
        if opcode == LOOP:
            self.open.append(Block(LOOP, results, Region(), len(self.stack), [], target=len(self.code)))
        else:
            self.open.append(Block(opcode, results, self.open[-1].region, len(self.stack), results))

    def end(self, opcode: int) -> None:
        """Validates an end or an else."""
        block, following = self.open[-1], len(self.code) + 1
        self.apply(block.results, [])
        need(len(self.stack) == block.height, "a block leaves %d extra values" % (len(self.stack) - block.height))
        if block.opcode == IF:
            need(opcode == ELSE or not block.results, "an if with a result has no else")
            block.otherwise = following
        if opcode == ELSE:
            need(block.opcode == IF, "an else has no if")
            block.opcode, block.unreachable = ELSE, False
            return
        if block.opcode != LOOP:
            block.target = following
        self.stack += self.open.pop().results

    def control(self, opcode: int) -> Instruction:
        block = self.open[-1]
        if opcode in (NOP, BLOCK):
            return NOP, None
        if opcode in (LOOP, IF):
            return opcode, block
        if opcode in (ELSE, END):
            self.end(opcode)
            return (BR, block) if opcode == ELSE else (NOP, None)
        if opcode in (BR, RETURN):
            block = self.label() if opcode == BR else self.open[0]
            self.leave(block.carried)
            return BR, block
        if opcode == BR_IF:
            block = self.label()
            self.apply(block.carried + [I32], block.carried)
            return BR_IF, block
        if opcode == BR_TABLE:
            blocks = [self.label() for _ in self.reader.vector("labels", MAX_LABELS)] + [self.label()]
            need(all(b.carried == blocks[0].carried for b in blocks), "the labels of a br_table differ in type")
            self.leave(blocks[0].carried + [I32])
            return BR_TABLE, blocks
        if opcode == CALL:
            index = self.index("function", len(self.signatures))
            self.apply(*self.signatures[index])
            return CALL, index
        need(opcode == UNREACHABLE, "the opcode 0x%02x is not in the profile" % opcode)
        self.leave([])
        return UNREACHABLE, None

    def offset(self, size: int) -> int:
        alignment = self.reader.immediate()
        need(alignment < size.bit_length(), "an access of %d bytes is aligned to 2^%d" % (size, alignment))
        return self.reader.immediate()

    def plain(self, opcode: int) -> Instruction:
        if opcode in OPERATORS:
            signature, operator = OPERATORS[opcode]
            self.apply(*signature)
            return UNARY if len(signature.parameters) == 1 else BINARY, operator
        if opcode in CONSTANTS:
            self.stack.append(CONSTANTS[opcode])
            return CONST, self.reader.immediate(CONSTANTS[opcode], signed=True)
        if opcode in (LOCAL_GET, LOCAL_SET, LOCAL_TEE):
            index = self.index("local", len(self.locals))
            value = [self.locals[index]]
            self.apply([] if opcode == LOCAL_GET else value, [] if opcode == LOCAL_SET else value)
            return opcode, index
        if opcode in (GLOBAL_GET, GLOBAL_SET):
            index = self.index("global", len(self.globals))
            need(opcode == GLOBAL_GET or self.globals[index].mutable, "global %d is immutable" % index)
            value = [self.globals[index].type]
            self.apply([] if opcode == GLOBAL_GET else value, [] if opcode == GLOBAL_SET else value)
            return opcode, index
        if opcode in LOADS:
            bits, size, signed = LOADS[opcode]
            self.apply([I32], [bits])
            return LOAD, (self.offset(size), size, signed, (1 << bits) - 1)
        if opcode in STORES:
            bits, size = STORES[opcode]
            self.apply([I32, bits], [])
            return STORE, (self.offset(size), size)
        if opcode == SELECT:
            self.pop(I32)
            self.stack.append(self.pop(self.pop()))
            return SELECT, None
        if opcode == DROP:
            self.pop()
            return DROP, None
        raise Refused("the opcode 0x%02x is not in the profile" % opcode)
