"""Runs a measurement's module again (docs/formats.md, step 12 of "Bundles", and "Recalculation")."""
import functools
from typing import Any, NamedTuple, Optional

import crypto
import raw
from statements import Missing
from wasm import machine
from wasm.module import Module
from wire import Refused, need

# A forged file can name any fuel limit, so the verifier has its own. This one takes up to about 20 seconds.
MAX_FUEL = 100_000_000

decode = functools.lru_cache(maxsize=1)(Module)


class Material(NamedTuple):
    """What a call needs besides the parameters. The raw vector and the module are verified, or else None."""
    header: dict[str, Any]
    claim: dict[str, Any]
    vector: Optional[bytes]
    module: Optional[bytes]
    max_fuel: int

    def input(self, parameters: list[int]) -> bytes:
        if self.claim["profile_version"] != 1:
            raise Missing("the claim is of sandbox profile %d" % self.claim["profile_version"])
        if self.vector is None:
            raise Missing("the file has no raw vector")
        h = self.header
        values = raw.decode(self.vector, h["encoding"], h["channels"], h["samples_per_channel"])
        return raw.module_input(h["sample_rate_millihertz"], parameters, values)

    def call(self, data: bytes) -> machine.Call:
        if self.module is None:
            raise Missing("give --module the file whose SHA-256 is " + self.claim["algorithm"].hex())
        try:
            module = decode(self.module)
        except Refused as err:
            raise Missing("the module breaks the profile lacre/1: %s" % err) from None
        limit = self.claim["fuel_limit"]
        call = machine.call(module, data, min(limit, self.max_fuel))
        if call.outcome == "out_of_fuel" and self.max_fuel < limit:
            raise Missing("the module needs more than %d fuel; allow it with --max-fuel %d" % (self.max_fuel, limit))
        return call if call.outcome == "completed" else call._replace(fuel_used=limit)

    def re_execute(self, parameters: list[int]) -> str:
        """Runs step 12 and returns its detail."""
        data, result, fuel = self.input(parameters), self.claim["result"], self.claim["fuel_used"]
        need(crypto.digest("claiminput", data) == self.claim["input"],
             "the claim's input is not made of registration and raw vector")
        call = self.call(data)
        need(call.result == result, "the module gives %s, the claim has %s" % (call.result.hex(), result.hex()))
        need(call.fuel_used == fuel, "the module uses %d fuel, the claim has %d" % (call.fuel_used, fuel))
        return "the module gives the claim's result, and uses the same %d fuel" % fuel

    def recalculate(self, right: Optional[dict[str, Any]]) -> tuple[int, ...]:
        """Returns the values under the right parameters. Raises Missing or Refused if there are none."""
        if right is None:
            raise Missing("the corrections leave no right parameters")
        need(right["algorithm"] == self.claim["algorithm"], "the right parameters name another module")
        need(right["sample_rate_millihertz"] == self.header["sample_rate_millihertz"],
             "the right parameters have another sample rate")
        code, values = raw.parse_result(self.call(self.input(right["parameters"])).result)
        need(code == 0, "with the right parameters, the module refuses with code %d" % code)
        return values
