#!/usr/bin/python3
"""Tests re-execution and the assessment on real, forged and damaged files: python3 test_recompute.py

LACRE_SEED repeats a run, and MUTATIONS sets the number of damaged inputs of each kind.
"""
import io
import os
import random
import struct
import subprocess
import sys
import unittest
import zipfile
from base64 import b64encode
from pathlib import Path
from typing import Any, Optional

import casefile
import recompute
import service
import standing
import statements
import tlog
import verify
import wire
from wasm import machine
from wasm.module import Module

HERE = Path(__file__).resolve().parent
DATA, ALGORITHMS = HERE.parents[1] / "audit/receiptpage/testdata", HERE.parents[1] / "algorithms"
TRUST = tlog.TrustBundle((DATA / "trust").read_bytes())
SPEED = (ALGORITHMS / "speed/speed.wasm").read_bytes()
SEED = int(os.environ.get("LACRE_SEED") or random.randrange(1 << 32))
MUTATIONS = int(os.environ.get("MUTATIONS") or 200)
ENDLESS = "0340 0c00 0b 4108"  # loop  br 0  end  i32.const 8


def assemble(*functions: str) -> bytes:
    """Returns a module whose functions of type (i32) -> i32 have this hexadecimal code. The first is measure."""
    def sized(data: bytes) -> bytes:
        return wire.put_varint(len(data)) + data

    def section(number: int, items: list[bytes]) -> bytes:
        return bytes([number]) + sized(wire.put_varint(len(items)) + b"".join(items))

    getters = {b"abi_version": "4101", b"input_ptr": "4110", b"input_cap": "41808001", b"output_ptr": "4100",
               b"output_cap": "4110"}
    exports = [sized(name) + bytes([0, index]) for index, name in enumerate([*getters, b"measure"])]
    return b"".join([
        b"\0asm\1\0\0\0", section(1, [b"\x60\0\1\x7f", b"\x60\1\x7f\1\x7f"]),
        section(3, [b"\0"] * len(getters) + [b"\1"] * len(functions)), section(5, [b"\1\1\1"]),
        section(7, exports + [b"\6memory\2\0"]),
        section(10, [sized(bytes.fromhex("00" + code + "0b")) for code in [*getters.values(), *functions]]),
        b"\0", sized(sized(b"lacre.module") + b"test 1.0.0")])


def load(name: str) -> casefile.Files:
    return casefile.load(str(DATA / (name + ".bundle")))


def check(files: casefile.Files, module: Optional[bytes] = SPEED, max_fuel: int = 10**8) -> dict[str, Any]:
    return verify.check(files, TRUST, None, None, 0, module, max_fuel)


def re_execution(report: dict[str, Any]) -> str:
    return next("%(verdict)s: %(detail)s" % step for step in report["steps"] if step["name"] == "re-execution")


def forge(bundle: dict[str, Any]) -> bytes:
    """Proves a bundle's items in a new tree, as a forger would, so that they pass every check of inclusion."""
    def prove(hashes: list[bytes], index: int) -> list[bytes]:
        if len(hashes) == 1:
            return []
        half = 1 << (len(hashes) - 1).bit_length() - 1
        if index < half:
            return prove(hashes[:half], index) + [tlog.tree_hash(hashes[half:])]
        return prove(hashes[half:], index - half) + [tlog.tree_hash(hashes[:half])]

    parts = [part if isinstance(part, list) else [part] for part in [*bundle.values(), *bundle["standing"].values()]]
    items = [item for part in parts for item in part if isinstance(item, dict) and "record" in item]
    certificate = tlog.parse_receipt(bundle["receipt"]).certificate
    records = {item["index"]: item["record"] for item in items}
    hashes = [tlog.leaf_hash(records.get(index, b"")) for index in range(certificate.size)]
    for item in items:
        item["proof"] = prove(hashes, item["index"])
    receipt = bundle["receipt"].replace(b64encode(certificate.root), b64encode(tlog.tree_hash(hashes)))
    return wire.encode("Bundle", {**bundle, "receipt": receipt})


class Modules(unittest.TestCase):
    def test_example_of_the_specification(self) -> None:
        module, fuel = Module(assemble("0340 2000 4101 6b 2200 0d00 0b 4108")), 11 + 7 * 5
        self.assertEqual(machine.call(module, bytes(5), fuel), ("completed", bytes(8), fuel))
        self.assertEqual(machine.call(module, bytes(5), fuel - 1), ("out_of_fuel", b"\x64" + bytes(7), fuel - 1))

    def test_deepest_calls(self) -> None:
        chain = ["2000 10" + wire.put_varint(callee).hex() for callee in range(6, 256)]
        self.assertEqual(machine.call(Module(assemble(*chain, "4108")), b"", 10**6).outcome, "completed")
        self.assertRaisesRegex(wire.Refused, "recursive", Module, assemble(*chain, "2000 1005"))

    def test_damaged(self) -> None:
        rng, outcomes = random.Random(SEED), set()
        originals = assemble(ENDLESS), (ALGORITHMS / "interval/interval.wasm").read_bytes()
        for _ in range(10 * MUTATIONS):
            data = bytearray(rng.choice(originals))
            at, patch = rng.randrange(len(data)), rng.choice([rng.randbytes(1)] * 4 + [b"", b"\xff\xff\xff\xff\x0f"])
            data[at:at + (len(patch) or len(data))] = patch
            try:
                module = Module(bytes(data))
            except wire.Refused:
                outcomes.add("refused")
            else:
                outcomes.add(machine.call(module, rng.randbytes(40), 20000).outcome)
        self.assertLessEqual({"refused", "completed", "out_of_fuel"}, outcomes)


class Measurements(unittest.TestCase):
    def test_assessments(self) -> None:
        modules = {"energy": "energy/energy", "interval": "interval/interval", "session": "ocmf/ocmf2/ocmf"}
        for name, outcomes, objections, value in (
                ("plain", "unchallenged", "", "considered speed 100.000 km/h (measured 108.147 km/h)"),
                ("corrected", "corrected", "parametersCorrected", "considered speed 79.000 km/h"),
                ("everything", "contested corrected", "meterSuspended moduleWithdrawn parametersCorrected", "none"),
                ("doubted", "contested", "meterDoubted", "none"),
                ("canary", "canary", "canaryRevealed", "none"),
                ("late", "late", "", "none"),
                ("refused", "refused", "", "none"),
                ("energy", "unchallenged", "", "considered energy"),
                ("interval", "unchallenged", "", "energy_import 777.000 Wh"),
                ("session", "unchallenged", "", "energy 60834.000 Wh")):
            with self.subTest(name):
                report = check(load(name), (ALGORITHMS / (modules.get(name, "speed/speed") + ".wasm")).read_bytes())
                a = report["assessment"]
                self.assertEqual(report["conclusion"], "certified, endorsed and re-executed with the same result")
                self.assertEqual([a["outcome"], *a["also"]], outcomes.split())
                self.assertEqual([o["id"] for o in a["objections"]], objections.split())
                self.assertIn(value, report["value"]["text"] if report["value"] else a["use"])
                self.assertEqual("countsOnly" in a["caveats"], name == "interval")
                self.assertEqual("clockNotSynchronised" in a["caveats"], name != "session")

    def test_case_file(self) -> None:
        for module, use in ((SPEED, "recalculated"), (assemble(ENDLESS), "none")):
            packed = io.BytesIO()
            with zipfile.ZipFile(packed, "w") as archive:
                archive.writestr("module.wasm", module)
                for name in ("bundle", "bundle.standing"):
                    archive.writestr(name, (DATA / ("corrected." + name)).read_bytes())
            a = check(casefile.unpack(packed.getvalue()), module=None)["assessment"]
            self.assertEqual((a["outcome"], a["use"]), ("corrected", use))

    def test_false_claims(self) -> None:
        files = load("plain")
        bundle = wire.decode("Bundle", files.main)
        leaf = tlog.parse_receipt(bundle["receipt"]).leaf
        measurement = statements.parse_record(leaf, "measurement")
        claim = wire.decode("Claim", measurement["claim"])
        faster = claim["result"][:8] + struct.pack("<q", 130000) + claim["result"][16:]
        for field, value, max_fuel, want in (
                ("result", faster, 10**6, "refuted: the module gives"),
                ("fuel_used", claim["fuel_used"] + 1, 10**6, "refuted: the module uses 173934 fuel"),
                ("fuel_limit", 2**64 - 1, 1000, "undecidable: the module needs more than 1000 fuel")):
            measurement["claim"] = wire.encode("Claim", {**claim, field: value})
            false = b64encode(wire.encode("Record", {"measurement": measurement}))
            data = wire.encode("Bundle", {**bundle, "receipt": bundle["receipt"].replace(b64encode(leaf), false)})
            self.assertIn(want, re_execution(check(files._replace(main=data), max_fuel=max_fuel)))

    def test_budget(self) -> None:
        def call(module: bytes, limit: int) -> machine.Call:
            return recompute.Material({}, {"fuel_limit": limit}, None, module, max_fuel=1000).call(b"")

        self.assertRaisesRegex(statements.Missing, "--max-fuel", call, assemble(ENDLESS), 2**64 - 1)
        self.assertEqual(call(assemble(ENDLESS), 1000), ("out_of_fuel", machine.EXECUTION_FAILED, 1000))
        self.assertEqual(call(assemble("00"), 5000), ("trapped", machine.EXECUTION_FAILED, 5000))
        self.assertRaisesRegex(statements.Missing, "breaks the profile.*0x40", call, assemble("2000 4000"), 1000)

    def test_forged_statements(self) -> None:
        """Statements that no ledger would accept reach the rules for objections, and must not crash them."""
        rng, objections = random.Random(SEED), 0
        originals = [load(name).standing for name in ("everything", "doubted", "canary")]
        originals += [(HERE.parents[1] / "core/testdata/receipts" / (name + ".bundle")).read_bytes()
                      for name in ("corrections", "register", "resealed-1", "resealed-3")]
        for _ in range(2 * MUTATIONS):
            bundle = wire.decode("Bundle", rng.choice(originals))
            since = bundle["standing"]
            items = bundle["history"] + since["algorithm"] + since["corrections"] + since["others"][-2:]
            item = rng.choice([item for item in items if statements.payload_type(item) in statements.TYPES])
            envelope = statements.parse_record(item["record"], "statement")
            message = statements.TYPES[envelope["payload_type"]]
            body = wire.decode(message, envelope["payload"])
            field = rng.choice(list(body))
            others: dict[type, list[Any]] = {int: [*range(1, 7), -2**63, 2**63 - 1], bytes: [bytes(32)], str: ["%s\n"]}
            body[field] = rng.choice([None, *others.get(type(body[field]), [{}])])
            envelope["payload"] = wire.encode(message, body)
            item["record"] = wire.encode("Record", {"statement": envelope})
            report = check(casefile.Files(forge(bundle), b"", b"", b""))
            self.assertEqual((report["assessment"]["outcome"], report["value"]), ("forged", None))
            objections += len(report["against"])
        self.assertGreater(objections, 0)

    def test_replaced_decisions(self) -> None:
        """A script has actions on a module, with their times. want lists the times from 1 to 9 that are barred."""
        actions = {"suspend": service.SUSPEND, "resume": service.RESUME, "supersede": service.SUPERSEDE}
        for script, want in (
                ("suspend2 resume4 suspend4 resume6", "2345"), ("suspend2 suspend7", "789"), ("suspend5 resume3", ""),
                ("suspend2 resume4 resume6", "2345"), ("suspend6 resume8 suspend7", "6789"),
                ("suspend2 resume4 suspend8 resume6", "23"), ("supersede2 supersede8", "89"),
                ("supersede2 supersede0", "")):
            status, kind = service.Status(), statements.STATEMENT % "algorithm-status"
            for index, step in enumerate(script.split()):
                body = {"action": actions[step[:-1]], "effective_at_unix_nano": int(step[-1])}
                envelope = {"payload_type": kind, "payload": wire.encode("AlgorithmStatus", body)}
                leaf = wire.encode("Record", {"statement": envelope})
                status.apply(standing.Stated(index, 0, statements.Statement(leaf, kind)))
            barred = [t for t in range(1, 10) if t >= status.ended or any(s.has(t) for s in status.suspensions)]
            self.assertEqual("".join(map(str, barred)), want, script)

    def test_command_line(self) -> None:
        speed = str(ALGORITHMS / "speed/speed.wasm")
        for arguments, code, want in (
                (["--module", speed], 0, "As of: 2026-"),
                (["--module", speed], 0, "Value to use: considered speed 79.000 km/h (measured 86.518 km/h), recalc"),
                (["--json"], 0, "the value cannot be recalculated: give --module"),
                (["--module", speed, "--max-fuel", "9"], 0, "allow it with --max-fuel 100000000"),
                (["--module", "trust"], 1, "another module, from --module"),
                (["--module", os.devnull], 3, "is not a module"),
                (["--max-fuel", "-1"], 64, "want 0 or more"),
                (["nowhere", "late.bundle"], 3, "Outcome: late")):
            command = [sys.executable, "-B", str(HERE / "verify.py"), "--trust", "trust", "corrected.bundle"]
            arguments.append("--strict=false")
            done = subprocess.run(command + arguments, cwd=DATA, capture_output=True, text=True)
            self.assertEqual(done.returncode, code, done.stderr)
            self.assertIn(want, done.stdout + done.stderr)

    def test_strict(self) -> None:
        speed = ["--module", str(ALGORITHMS / "speed/speed.wasm")]
        for variable, arguments, code, want in (
                ("", ["plain.bundle", "--strict", *speed], 0, "usable as of 2026-"),
                ("1", ["plain.bundle", "--max-fuel", "9", *speed], 2,
                 "not recomputed: the module needs more than 9 fuel"),
                ("", ["plain.bundle"], 2, "not recomputed: give --module"),
                ("1", ["plain.bundle.standing"], 0, "signed a counter twice"),  # it has no raw vector
                ("", ["doubted.bundle"], 1, "the outcome is contested"),
                ("1", ["corrected.bundle", *speed], 1, "the outcome is corrected"),
                ("1", ["refused.bundle"], 1, "the outcome is refused"),
                ("0", ["doubted.bundle"], 0, ""),
                ("0", ["--strict", "doubted.bundle"], 1, "the outcome is contested"),
                ("true", ["doubted.bundle", "--strict=false"], 0, ""),
                ("yes", ["plain.bundle"], 64, "LACRE_STRICT is 'yes'; want 1 or 0")):
            command = [sys.executable, "-B", str(HERE / "verify.py"), "--trust", "trust", *arguments]
            done = subprocess.run(command, cwd=DATA, capture_output=True, text=True,
                                  env=os.environ | {"LACRE_STRICT": variable})
            self.assertEqual(done.returncode, code, done.stderr)
            self.assertIn(want, done.stderr)

        alone = casefile.Files(load("plain").main, b"", b"", b"")
        self.assertEqual(verify.strict_exit(check(alone, SPEED)),
                         (2, "not known to be usable: the outcome is unknown"))
        report = check(load("plain"), SPEED)
        report["assessment"]["use"] = "none"  # as for a value that is too uncertain
        self.assertEqual(verify.strict_exit(report), (1, "not usable: there is no value to use"))


if __name__ == "__main__":
    print("seed %d" % SEED)
    unittest.main()
