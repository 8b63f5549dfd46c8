"""Reads the integers, vectors and types of WebAssembly's binary format (Core Specification 1.0, chapter 5)."""
from typing import NamedTuple

from wire import Refused, need

I32, I64 = 32, 64  # a value type is represented by its width
VALUE_TYPES = {0x7F: I32, 0x7E: I64}


class Signature(NamedTuple):
    parameters: list[int]
    results: list[int]


class Reader:
    def __init__(self, data: bytes) -> None:
        self.data, self.at = data, 0

    def left(self) -> int:
        return len(self.data) - self.at

    def take(self, count: int) -> bytes:
        need(count <= self.left(), "%d bytes are needed, but only %d remain" % (count, self.left()))
        self.at += count
        return self.data[self.at - count:self.at]

    def byte(self) -> int:
        return self.take(1)[0]

    def expect(self, want: bytes, what: str) -> None:
        got = self.take(len(want))
        need(got == want, "%s is encoded as %s, want %s" % (what, got.hex(), want.hex()))

    def immediate(self, bits: int = 32, signed: bool = False) -> int:
        """Reads a LEB128 integer that may be padded, and returns it modulo 2^bits."""
        value, least = 0, -(1 << bits - 1) if signed else 0
        for shift in range(0, bits, 7):
            byte = self.byte()
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                if signed and byte & 0x40:
                    value -= 1 << shift + 7
                need(least <= value < least + (1 << bits), "%d does not fit in %d bits" % (value, bits))
                return value % (1 << bits)
        raise Refused("an integer is too long for %d bits" % bits)

    def number(self, what: str, most: int) -> int:
        """Reads an unsigned LEB128 integer in its shortest form."""
        start, value = self.at, self.immediate()
        need(self.at == start + 1 or self.data[self.at - 1], what + " is padded")
        need(value <= most, "%s is %d, want at most %d" % (what, value, most))
        return value

    def vector(self, what: str, most: int) -> range:
        """Reads the length of a vector. The caller reads the elements."""
        return range(self.number("the number of " + what, most))

    def sized(self) -> bytes:
        return self.take(self.number("a size", self.left()))

    def value_type(self) -> int:
        return value_type(self.byte())


def value_type(byte: int) -> int:
    need(byte in VALUE_TYPES, "the type 0x%02x is neither i32 nor i64" % byte)
    return VALUE_TYPES[byte]
