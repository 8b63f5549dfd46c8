#!/usr/bin/python3
"""Runs modules for tests that compare implementations. It answers each line of JSON on standard input with one line.

request: {"module": BASE64, "input": BASE64, "fuel_limit": N}
answer:  {"outcome": NAME, "result": BASE64, "fuel_used": N}, or {"refused": WHY} if the module breaks the profile
"""
import json
import sys
from base64 import b64decode, b64encode
from typing import Any

import recompute
from wasm import machine
from wire import Refused


def answer(request: dict[str, Any]) -> dict[str, Any]:
    try:
        module = recompute.decode(b64decode(request["module"] or ""))
    except Refused as err:
        return {"refused": str(err)}
    call = machine.call(module, b64decode(request["input"] or ""), request["fuel_limit"])
    return {"outcome": call.outcome, "result": b64encode(call.result).decode(), "fuel_used": call.fuel_used}


if __name__ == "__main__":
    for number, line in enumerate(sys.stdin, 1):
        try:
            print(json.dumps(answer(json.loads(line))), flush=True)
        except (KeyError, TypeError, ValueError) as err:
            sys.exit("execute.py: line %d is not a request with module, input and fuel_limit: %r" % (number, err))
