"""Decodes a module's sections and checks the profile lacre/1 (docs/formats.md, "The profile")."""
import graphlib
import re
from typing import Callable

from wire import Refused, need

from .binary import I32, Reader, Signature
from .function import CALL, CONST, CONSTANTS, END, Decoder, Function, Global

MAX_BYTES, PAGE = 65536, 65536
FUNCTION, MEMORY = 0, 2  # kinds of export
EXPORTS = {b"memory": MEMORY, b"measure": FUNCTION, b"abi_version": FUNCTION, b"input_ptr": FUNCTION,
           b"input_cap": FUNCTION, b"output_ptr": FUNCTION, b"output_cap": FUNCTION}
IDENTITY = rb"[a-z][a-z0-9-]* PART\.PART\.PART".replace(b"PART", b"(0|[1-9][0-9]{0,4})")


class Module:
    """A valid module. The constructor raises Refused if the bytes break a rule of the profile."""

    def __init__(self, data: bytes) -> None:
        self.globals: list[Global] = []
        self.functions: list[Function] = []
        self.data = bytearray()  # the initial memory, up to the end of the last segment
        need(len(data) <= MAX_BYTES, "the module has more than %d bytes" % MAX_BYTES)
        r = Reader(data)
        r.expect(b"\0asm\1\0\0\0", "the WebAssembly header")
        _section(r, 1, self._types)
        _section(r, 3, self._functions)
        _section(r, 4, self._table, optional=True)
        _section(r, 5, self._memory)
        _section(r, 6, self._globals, optional=True)
        _section(r, 7, self._exports)
        _section(r, 10, self._code)
        self._interface()
        _section(r, 11, self._data, optional=True)
        _section(r, 0, self._identity)
        need(not r.left(), "%d bytes follow the section lacre.module" % r.left())

    def _types(self, r: Reader) -> None:
        self.types: list[Signature] = []
        for _ in r.vector("types", 128):
            r.expect(b"\x60", "a function type")
            parameters = [r.value_type() for _ in r.vector("parameters", 256)]
            self.types.append(Signature(parameters, [r.value_type() for _ in r.vector("results", 1)]))

    def _functions(self, r: Reader) -> None:
        indices = [r.number("a type index", len(self.types) - 1) for _ in r.vector("functions", 256)]
        self.signatures = [self.types[index] for index in indices]

    def _table(self, r: Reader) -> None:
        r.expect(b"\1\x70", "one table of functions")
        _fixed_size(r, 1)

    def _memory(self, r: Reader) -> None:
        r.expect(b"\1", "the number of memories")
        self.memory_size = _fixed_size(r, 64) * PAGE  # not 0, because the input buffer must fit

    def _globals(self, r: Reader) -> None:
        for _ in r.vector("globals", 64):
            bits = r.value_type()
            self.globals.append(Global(bits, r.number("a mutability flag", 1) == 1, _constant(r, bits)))

    def _exports(self, r: Reader) -> None:
        self.exports: dict[bytes, int] = {}
        for _ in r.vector("exports", len(EXPORTS)):
            name, kind = r.sized(), r.byte()
            need(EXPORTS.get(name) == kind, "the export %.40r of kind %d is not in the profile" % (name, kind))
            self.exports[name] = r.number("an exported index", 0 if kind == MEMORY else len(self.signatures) - 1)
        for name in EXPORTS:
            need(name in self.exports, "the export %s is missing" % name.decode())

    def _code(self, r: Reader) -> None:
        count = len(r.vector("bodies", 256))
        need(count == len(self.signatures), "%d bodies for %d functions" % (count, len(self.signatures)))
        for index, signature in enumerate(self.signatures):
            decoder = Decoder(r.sized(), self.signatures, self.globals)
            try:
                self.functions.append(decoder.function(signature))
            except Refused as err:
                raise Refused("function %d, before byte %d: %s" % (index, decoder.reader.at, err)) from None
        calls = {i: {callee for op, callee in f.code if op == CALL} for i, f in enumerate(self.functions)}
        try:
            graphlib.TopologicalSorter(calls).prepare()
        except graphlib.CycleError as err:
            raise Refused("function %d is recursive" % err.args[1][0]) from None

    def _interface(self) -> None:
        self.measure = self.functions[self.exports[b"measure"]]
        need(self.measure.signature == ([I32], [I32]), "measure does not have the type (i32) -> i32")
        self._getter("abi_version", 1, 1)
        self.input_cap = self._getter("input_cap", 32, self.memory_size)
        self.output_cap = self._getter("output_cap", 8, 8192)
        self.input_ptr = self._getter("input_ptr", self.output_cap, self.memory_size - self.input_cap)
        self.output_ptr = self._getter("output_ptr", 0, self.input_ptr - self.output_cap)

    def _getter(self, name: str, least: int, most: int) -> int:
        f = self.functions[self.exports[name.encode()]]
        need(f.signature == ([], [I32]) and not f.locals and len(f.code) == 2 and f.code[0][0] == CONST,
             name + " is not a function that only returns an i32 constant")
        value: int = f.code[0][1]
        need(least <= value <= most, "%s is %d, want %d to %d" % (name, value, least, most))
        return value

    def _data(self, r: Reader) -> None:
        for _ in r.vector("data segments", 64):
            r.expect(b"\0", "a segment's memory")
            offset, content, free = _constant(r, I32), r.sized(), len(self.data)
            need(free <= offset <= self.input_ptr - len(content),
                 "a segment of %d bytes at %d is not between %d and %d" % (len(content), offset, free, self.input_ptr))
            self.data += bytes(offset - free) + content

    def _identity(self, r: Reader) -> None:
        name, identity = r.sized(), r.take(r.left())
        need(name == b"lacre.module", "the custom section is %.40r, want lacre.module" % name)
        need(len(identity) <= 64 and re.fullmatch(IDENTITY, identity), "%.80r is not a name and a version" % identity)
        self.identity = identity.decode()


def _section(r: Reader, number: int, read: Callable[[Reader], None], optional: bool = False) -> None:
    if not r.data.startswith(bytes([number]), r.at):
        need(optional, "found %s, want section %d" % ("section %d" % r.data[r.at] if r.left() else "the end", number))
        return
    r.byte()
    try:
        content = Reader(r.sized())
        read(content)
        need(not content.left(), "%d bytes are left over" % content.left())
    except Refused as err:
        raise Refused("section %d: %s" % (number, err)) from None


def _fixed_size(r: Reader, most: int) -> int:
    r.expect(b"\1", "the flag for a maximum")
    minimum, maximum = r.number("the minimum", most), r.number("the maximum", most)
    need(minimum == maximum, "the minimum is %d, but the maximum is %d" % (minimum, maximum))
    return minimum


def _constant(r: Reader, bits: int) -> int:
    need(CONSTANTS.get(r.byte()) == bits, "an initial value is not an i%d.const" % bits)
    value = r.immediate(bits, signed=True)
    r.expect(bytes([END]), "the end of an initial value")
    return value
