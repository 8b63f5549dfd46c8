"""Runs a module on one input and counts the fuel (docs/formats.md, "Calls", "Fuel")."""
import struct
from typing import NamedTuple

from .function import (BINARY, BR, BR_IF, BR_TABLE, CALL, CONST, DROP, GLOBAL_GET, GLOBAL_SET, IF, LOAD, LOCAL_GET,
                       LOCAL_SET, LOCAL_TEE, LOOP, NOP, SELECT, STORE, UNARY, Block, Function)
from .module import Module
from .numeric import Trap

EXECUTION_FAILED = struct.pack("<II", 100, 0)


class Call(NamedTuple):
    outcome: str
    result: bytes
    fuel_used: int


class OutOfFuel(Exception):
    """A charge took the sum above the fuel limit."""


def call(module: Module, data: bytes, fuel_limit: int) -> Call:
    """Calls measure on a new instance. It executes at most fuel_limit instructions."""
    def failed(outcome: str) -> Call:
        return Call(outcome, EXECUTION_FAILED, fuel_limit)

    if len(data) > module.input_cap:
        return failed("input_too_large")
    instance = Instance(module, fuel_limit)
    instance.memory[module.input_ptr:module.input_ptr + len(data)] = data
    try:
        [length] = instance.run(module.measure, [len(data)])
    except Trap:
        return failed("trapped")
    except OutOfFuel:
        return failed("out_of_fuel")
    code, values = struct.unpack_from("<II", instance.memory, module.output_ptr)
    if length != 8 + 8 * values or length > module.output_cap or code > 99:
        return failed("malformed_output")
    result = bytes(instance.memory[module.output_ptr:module.output_ptr + length])
    return Call("completed", result, fuel_limit - instance.fuel)


class Instance:
    def __init__(self, module: Module, fuel: int) -> None:
        self.functions, self.fuel = module.functions, fuel
        self.memory = module.data + bytes(module.memory_size - len(module.data))
        self.globals = [g.initial for g in module.globals]

    def charge(self, fuel: int) -> None:
        self.fuel -= fuel
        if self.fuel < 0:
            raise OutOfFuel

    def cells(self, address: int, size: int) -> slice:
        if address + size > len(self.memory):
            raise Trap("access outside memory")
        return slice(address, address + size)

    def run(self, function: Function, arguments: list[int]) -> list[int]:
        """Returns a function's results. The profile limits calls to a depth of 256, which Python's stack allows."""
        self.charge(function.charge)
        code, memory, variables = function.code, self.memory, arguments + [0] * function.locals
        stack: list[int] = []
        at, end = 0, len(code)
        while at < end:  # the most frequent instructions come first
            op, immediate = code[at]
            at += 1
            if op == LOCAL_GET:
                stack.append(variables[immediate])
            elif op == BINARY:
                right = stack.pop()
                stack[-1] = immediate(stack[-1], right)
            elif op == CONST:
                stack.append(immediate)
            elif op == LOCAL_SET:
                variables[immediate] = stack.pop()
            elif op == LOCAL_TEE:
                variables[immediate] = stack[-1]
            elif op == LOAD:
                offset, size, signed, mask = immediate
                loaded = memory[self.cells(stack[-1] + offset, size)]
                stack[-1] = int.from_bytes(loaded, "little", signed=signed) & mask
            elif op == STORE:
                offset, size = immediate
                value = stack.pop()
                memory[self.cells(stack.pop() + offset, size)] = value.to_bytes(8, "little")[:size]
            elif op == BR_IF:
                if stack.pop():
                    at = _branch(stack, immediate)
            elif op == LOOP:  # a branch to the loop also arrives here
                self.charge(immediate.region.weight)
            elif op == NOP:
                pass
            elif op == UNARY:
                stack[-1] = immediate(stack[-1])
            elif op == BR:
                at = _branch(stack, immediate)
            elif op == SELECT:
                condition, second = stack.pop(), stack.pop()
                if not condition:
                    stack[-1] = second
            elif op == IF:
                if not stack.pop():
                    at = immediate.otherwise
            elif op == CALL:
                callee = self.functions[immediate]
                first = len(stack) - len(callee.signature.parameters)
                stack[first:] = self.run(callee, stack[first:])
            elif op == BR_TABLE:
                at = _branch(stack, immediate[min(stack.pop(), len(immediate) - 1)])
            elif op == GLOBAL_GET:
                stack.append(self.globals[immediate])
            elif op == GLOBAL_SET:
                self.globals[immediate] = stack.pop()
            elif op == DROP:
                stack.pop()
            else:
                raise Trap("unreachable")
        return stack


def _branch(stack: list[int], block: Block) -> int:
    """Unwinds the stack for a branch, and returns the position of the next instruction."""
    del stack[block.height:len(stack) - len(block.carried)]
    return block.target
