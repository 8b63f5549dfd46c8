"""WebAssembly's integer operators (Core Specification 1.0, section 4.3.2). All values are stored unsigned."""
from typing import Callable, NamedTuple

from .binary import I32, I64, Signature


class Trap(Exception):
    """The module executed an instruction that has no result."""


class Operator(NamedTuple):
    signature: Signature
    apply: Callable[..., int]


def _unary(first: int, operand: int, result: int, *functions: Callable[[int], int]) -> dict[int, Operator]:
    """Assigns consecutive opcodes to functions of one type."""
    return {opcode: Operator(Signature([operand], [result]), f) for opcode, f in enumerate(functions, first)}


def _binary(first: int, operand: int, result: int, *functions: Callable[[int, int], int]) -> dict[int, Operator]:
    return {opcode: Operator(Signature([operand] * 2, [result]), f) for opcode, f in enumerate(functions, first)}


def _operators(bits: int, eqz: int, clz: int) -> dict[int, Operator]:
    """Returns the operators of one type by opcode. They form two runs, which begin at the opcodes eqz and clz."""
    mask, sign = (1 << bits) - 1, 1 << bits - 1

    def signed(a: int) -> int:
        return (a ^ sign) - sign

    def quotient(a: int, b: int) -> int:
        """Rounds towards zero, unlike Python's operator."""
        if b == 0:
            raise Trap("division by zero")
        return a // b if (a < 0) == (b < 0) else -(-a // b)

    def remainder(a: int, b: int) -> int:
        return a - b * quotient(a, b)

    def div_s(a: int, b: int) -> int:
        if (a, b) == (sign, mask):
            raise Trap("division of the smallest integer by -1")
        return quotient(signed(a), signed(b)) & mask

    def rotl(a: int, b: int) -> int:
        return (a << (b % bits) | a >> (-b % bits)) & mask

    return {
        **_unary(eqz, bits, I32, lambda a: a == 0),
        **_binary(eqz + 1, bits, I32,
                  lambda a, b: a == b, lambda a, b: a != b,
                  lambda a, b: signed(a) < signed(b), lambda a, b: a < b,
                  lambda a, b: signed(a) > signed(b), lambda a, b: a > b,
                  lambda a, b: signed(a) <= signed(b), lambda a, b: a <= b,
                  lambda a, b: signed(a) >= signed(b), lambda a, b: a >= b),
        **_unary(clz, bits, bits,
                 lambda a: bits - a.bit_length(),                        # clz
                 lambda a: (a & -a).bit_length() - 1 if a else bits,     # ctz
                 lambda a: bin(a).count("1")),                           # popcnt
        **_binary(clz + 3, bits, bits,
                  lambda a, b: (a + b) & mask, lambda a, b: (a - b) & mask, lambda a, b: (a * b) & mask,
                  div_s, quotient,
                  lambda a, b: remainder(signed(a), signed(b)) & mask, remainder,
                  lambda a, b: a & b, lambda a, b: a | b, lambda a, b: a ^ b,
                  lambda a, b: (a << (b % bits)) & mask,                  # shl
                  lambda a, b: (signed(a) >> (b % bits)) & mask,          # shr_s
                  lambda a, b: a >> (b % bits),                           # shr_u
                  rotl, lambda a, b: rotl(a, -b)),
    }


OPERATORS = {
    **_operators(I32, eqz=0x45, clz=0x67),
    **_operators(I64, eqz=0x50, clz=0x79),
    **_unary(0xA7, I64, I32, lambda a: a % 2**32),                      # i32.wrap_i64
    **_unary(0xAC, I32, I64, lambda a: ((a ^ 2**31) - 2**31) % 2**64),  # i64.extend_i32_s
    **_unary(0xAD, I32, I64, lambda a: a),                              # i64.extend_i32_u
}
