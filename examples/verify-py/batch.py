#!/usr/bin/python3
"""Answers each line of JSON on standard input with one line, so that tests can compare another implementation.

A request {"module": HEX, "input": HEX, "fuel_limit": N} runs a module. The answer has "outcome", "result" (HEX) and
"fuel_used", or the outcome "invalid_module" with a "detail".
"""
import functools
import json
import sys
from typing import Any

from wasm import machine
from wasm.module import Module
from wire import Refused

decode = functools.lru_cache(maxsize=1)(Module)


def run(request: dict[str, Any]) -> dict[str, Any]:
    try:
        module = decode(bytes.fromhex(request["module"]))
    except Refused as err:
        return {"outcome": "invalid_module", "detail": str(err)}
    call = machine.call(module, bytes.fromhex(request["input"]), request["fuel_limit"])
    return {"outcome": call.outcome, "result": call.result.hex(), "fuel_used": call.fuel_used}


if __name__ == "__main__":
    for line in sys.stdin:
        print(json.dumps(run(json.loads(line))), flush=True)
