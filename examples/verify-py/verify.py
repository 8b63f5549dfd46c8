#!/usr/bin/python3
"""Verifies a Lacre receipt or bundle offline, written from docs/formats.md ("Receipts", "Bundles") and nothing else.

usage: verify.py RECEIPT|BUNDLE|CASE... --trust TRUST [--pin HEX] [--authorities PEM] [--retirements FILE]
                 [--module WASM] [--max-fuel N] [--json] [--strict=false]

Exit codes: 0 the value may be used, and the result was recomputed if the file has its raw vector; 1 no (or another
trust bundle than the pinned one); 2 unknown; 3 a file could not be read; 64 wrong usage. With several files, the exit
code is the first one that is not 0.

With --strict=false, or LACRE_STRICT=0, the code is only the verdict: 0 verified, 1 refuted, 2 undecidable.
"""
import argparse
import json
import os
import re
import shlex
import signal
import sys
import time
from typing import Any, Optional, TextIO

import assessment
import casefile
import crypto
import marks
import raw
import recompute
import register
import renewal
import standing
import table
import tlog
import tolerance
import wire
from objections import History
from service import EMPTY
from statements import (APPROVAL, MAX_RECORD, REVERIFICATION, STATEMENT, Missing, Statement, nanoseconds,
                        notified_bodies, parse_endorsement_set, parse_measurement, parse_record, payload_type,
                        satisfied)
from wire import Refused, need

VERIFIED, REFUTED, UNDECIDABLE = "verified", "refuted", "undecidable"
EXIT = {VERIFIED: 0, REFUTED: 1, UNDECIDABLE: 2}
STEPS = ["canonical form", "inclusion", "certificate", "record form", "configuration", "registration", "meter signature",
         "approval", "endorsements", "raw vector", "module", "re-execution", "national table", "meter history"]
SINCE = "standing since"  # the last step of a bundle that has the part standing
KEYS = "signing keys"  # the additional step of a file whose signers have been replaced
RECEIPT_STEPS = ["canonical form", "inclusion", "certificate", "record form", "meter signature"]
REPORTED = RECEIPT_STEPS + [s for s in STEPS if s not in RECEIPT_STEPS]
OPTIONAL = {"raw vector", "module", "re-execution", "national table", SINCE}


class BeyondEpoch(Refused):
    """A retired quorum validly signed the certificate beyond its epoch."""


def beyond_epoch(steps: list[dict[str, Any]]) -> bool:
    """Reports whether the only refuted step is a certificate that a retired quorum signed beyond its epoch."""
    return [s.get("beyondEpoch") for s in steps if s["verdict"] == REFUTED] == [True]


def restore_registration(b: dict[str, Any]) -> None:
    if b["registration"] is None and b["history"] and payload_type(b["history"][0]) == STATEMENT % "meter-registration":
        b["registration"] = b["history"].pop(0)


def parse_bundle(data):
    need(len(data) <= casefile.MAX_BUNDLE, "bundle of %d bytes" % len(data))
    b = wire.decode("Bundle", data)
    if any(payload_type(item) == REVERIFICATION for item in b["history"]):
        need(b["registration"] is None, "with a re-verification, the registration is the first item of the history")
        restore_registration(b)
    since = b["standing"] or {"algorithm": [], "blocks": [], "others": [], "corrections": []}
    need(b["version"] == (1 if b["standing"] is None else 3 if since["corrections"] else 2), "bundle of version %d" % b["version"])
    limits = {"algorithm": 256, "blocks": 512, "others": 256, "corrections": 512}
    need(all(len(since[name]) <= most for name, most in limits.items()), "too many items of standing")
    need(1 <= len(b["receipt"]) <= tlog.MAX_PROOF, "receipt of %d bytes" % len(b["receipt"]))
    need(len(b["nodes"]) <= 64 and len(b["rollovers"]) <= 64 and len(b["history"]) <= 1024, "too many nodes or statements")
    need(len(b["raw_vector"]) <= raw.MAX_BYTES and len(b["module"]) <= 65536, "raw vector or module too long")
    names = ("endorsement_set", "registration", "approval", "config", "parameters", "national_table")
    single = [b[name] for name in names if b[name] is not None]
    for item in single + b["nodes"] + b["rollovers"] + b["history"] + sum(since.values(), []):
        need(1 <= len(item["record"]) <= MAX_RECORD, "record of %d bytes" % len(item["record"]))
        need(len(item["proof"]) <= 64 and all(len(h) == 32 for h in item["proof"]), "proof of an item")
    return b


class Verifier(standing.Since):
    """Runs the steps over one file. Each step is a method; what it learns it leaves in an attribute, which is None until
    then and makes the steps that need it undecidable."""

    def __init__(self, data, trust=None, register_proof=b"", case_module=b"", given_module=None,
                 max_fuel=recompute.MAX_FUEL):
        self.data, self.trust, self.register_proof = data, trust, register_proof
        self.case_module = case_module  # module.wasm of a case file
        self.given_module, self.max_fuel = given_module, max_fuel  # the options --module and --max-fuel
        self.blocks = []  # the proven headers of the part standing
        self.table = self.wasm = None  # the verified national table and module
        self.register_decided = self.table_rejected = False  # what a register file did in step 15
        self.reveals = []  # the reveals that make the measurement a canary
        self.kind = "receipt" if data.startswith(b"c2sp.org/") else "bundle"
        self.receipt = self.bundle = self.measurement = self.header = self.claim = None
        self.config = self.meter = self.parameters = self.approved = self.vector = None
        self.steps = RECEIPT_STEPS if self.kind == "receipt" else STEPS
        self.has_standing = False
        self.on_meter = self.on_module = None  # the statements, in order, as standing.Stated
        self.marks = []  # corrections and doubts, in order
        self.recorded_unix_nano = 0

    def run(self):
        done = {}
        todo = list(self.steps)
        while todo:
            name = todo.pop(0)
            marked = {}
            try:
                verdict, detail = VERIFIED, getattr(self, name.replace(" ", "_").replace("-", "_"))()
            except Refused as err:
                verdict, detail = REFUTED, str(err)
                if isinstance(err, BeyondEpoch):
                    marked = {"beyondEpoch": True}
            except Missing as err:
                verdict, detail = UNDECIDABLE, str(err)
            done[name] = {"name": name, "verdict": verdict, "detail": detail, **marked}
            if name == STEPS[0] and self.has_standing:
                todo.append(SINCE)
            if name in OPTIONAL or (self.kind == "receipt" and name == "meter signature"):
                done[name]["optional"] = True
        steps = [done[name] for name in REPORTED + [SINCE] if name in done]
        refuted = [s for s in steps if s["verdict"] == REFUTED]
        refuted.sort(key=lambda s: "beyondEpoch" in s)  # a step that shows an alteration is the better conclusion
        open_steps = [s for s in steps if s["verdict"] == UNDECIDABLE and "optional" not in s]
        verdict = REFUTED if refuted else UNDECIDABLE if open_steps else VERIFIED
        blamed = (refuted + open_steps)[:1]
        conclusion = ("%s: %s" % (blamed[0]["name"], blamed[0]["detail"]) if blamed else
                      "certified, not re-executed" if self.kind == "receipt" else
                      "certified and endorsed, not re-executed" if done["re-execution"]["verdict"] != VERIFIED else
                      "certified, endorsed and re-executed with the same result")
        whole = SINCE in done and done[SINCE]["verdict"] == VERIFIED
        return {"kind": self.kind, "against": self.against(), "whole": whole, "verdict": verdict,
                "conclusion": conclusion, "steps": steps}

    def against(self):
        """Objections to the value from later statements. They can exist even if every step is verified."""
        if self.on_meter is None:
            return []
        return [objection.text for objection in self.history().objections()]

    def result(self) -> assessment.Result:
        fields = self.approved["schema"]["values"] if self.approved else []
        return assessment.Result(self.claim["code"], self.claim["values"], fields)

    def history(self) -> History:
        period = self.result().period(self.header["captured_at_unix_nano"]) or EMPTY
        return History(self.receipt.index, self.header, self.claim, period, self.recorded_unix_nano,
                       self.on_meter or [], self.on_module or [], self.marks, self.reveals)

    def material(self) -> recompute.Material:
        return recompute.Material(self.header, self.claim, self.vector, self.wasm, self.max_fuel)

    def have(self, *names):
        for name in names:
            if getattr(self, name) is None:
                raise Missing("%s could not be judged" % name)

    # Steps 1 to 4

    def canonical_form(self):
        if self.kind == "bundle":
            bundle = parse_bundle(self.data)
            restore_registration(bundle)
            self.has_standing = bundle["standing"] is not None
            self.receipt, self.bundle = tlog.parse_receipt(bundle["receipt"]), bundle
        else:
            self.receipt = tlog.parse_receipt(self.data)
        return "%d bytes" % len(self.data)

    def inclusion(self):
        self.have("receipt")
        r = self.receipt
        tlog.check_inclusion(tlog.leaf_hash(r.leaf), r.index, r.certificate.size, r.proof, r.certificate.root)
        return "record %d of %d" % (r.index, r.certificate.size)

    def certificate(self):
        self.have("receipt")
        if self.trust is None:
            raise Missing("no trust bundle")
        c = self.receipt.certificate
        need(c.origin == self.trust.origin,
             "the certificate is for %s, but the trust bundle is for %s" % (c.origin, self.trust.origin))
        policy = self.trust.policy(c.size)
        if policy is None:
            raise Missing("the trust bundle ends before size %d" % c.size)
        try:
            tlog.check_certificate(policy, c)
        except Refused:
            last = self.trust.ended_before(c)
            if last is None:
                raise
            raise BeyondEpoch("retired keys validly signed this tree of %d records, but their epoch ends at %d: "
                              "either a recovery dropped the block, or those keys were misused; keep this file as "
                              "evidence" % (c.size, last)) from None
        return "cosigned by " + ", ".join(s.name for s in c.cosignatures)

    def record_form(self):
        self.have("receipt")
        m, h, c = parse_measurement(self.receipt.leaf)
        need(self.receipt.certificate.origin[1:].endswith("/" + h["network_id"].hex()[:16]), "the origin is of another network")
        self.measurement, self.header, self.claim = m, h, c
        return "sample %s, meter %s, counter %d, code %d" % (c["sample"].hex(), h["meter_id"], h["counter"], c["code"])

    # Items of a bundle

    def proven(self, item, name):
        """The leaf of an item, proven in the receipt's tree."""
        if item is None:
            raise Missing("the bundle has no %s" % name)
        certificate = self.receipt.certificate
        tlog.check_inclusion(tlog.leaf_hash(item["record"]), item["index"], certificate.size, item["proof"], certificate.root)
        return item["record"]

    def statement(self, item, payload_type, want=None):
        s = Statement(self.proven(item, payload_type), payload_type)
        need(want is None or s.digest == want, "statement %s, want %s" % (s.digest.hex(), want and want.hex()))
        return s

    def signed(self, statement, keys, who):
        """Enough keys of one of the configuration's sets signed the statement. A configuration that is not the first may have
        lost a key: then the certificate alone says that the statement was accepted."""
        if self.config is None:
            raise Missing("the configuration, which has the keys, is not verified")
        if not any(sum(statement.signed_by(key) for key in some) >= enough for some, enough in keys(self.config)):
            need(self.config["header"]["sequence"] > 1, "no signature by " + who)

    def accepted(self, statement, index):
        """A statement that may follow the measurement. Only the certificate shows that the right keys signed it."""
        if index <= self.receipt.index:
            self.signed(statement, notified_bodies, "a notified body")

    # Steps 5 to 12

    def configuration(self):
        self.have("bundle", "measurement")
        s = self.statement(self.bundle["config"], STATEMENT % "network-config", self.measurement["config"])
        network, sequence = self.header["network_id"], (s.body["header"] or {"sequence": 0})["sequence"]
        if sequence == 1:
            need(s.digest == network, "another genesis configuration")
        else:
            s.check_place(network, "network")
        need(s.body["name"] + "/" + network.hex()[:16] == self.receipt.certificate.origin, "the log's origin is not this network's")
        self.config = s.body
        return "configuration %d of %s" % (sequence, s.body["name"])

    def registration(self):
        self.have("bundle", "measurement")
        s, h, later = self.statement(self.bundle["registration"], STATEMENT % "meter-registration"), self.header, self.bundle["parameters"]
        r = p = s.body
        s.check_place(h["network_id"], "meter/" + h["meter_id"])
        if later is None:
            need(s.digest == self.claim["registration"], "the claim names another statement")
        else:
            named = self.statement(later, STATEMENT % "meter-parameters", self.claim["registration"])
            named.check_place(h["network_id"], "meter/" + h["meter_id"])
            p = named.body
            need(p["effective_at_unix_nano"] <= h["captured_at_unix_nano"], "the parameters are effective after the capture")
            self.signed(named, notified_bodies, "a notified body")
            need(p["meter_id"] == r["meter_id"], "parameters of another meter")
        need(r["meter_id"] == h["meter_id"], "registration of another meter")
        need(p["algorithm"] == self.claim["algorithm"], "the meter is under another module")
        need(r["channels"] == h["channels"] and p["sample_rate_millihertz"] == h["sample_rate_millihertz"], "channels or rate differ")
        self.signed(s, notified_bodies, "a notified body")
        self.meter, self.parameters = r, p
        return "meter %s" % r["meter_id"]

    def meter_signature(self):
        if self.kind == "receipt":
            raise Missing("the meter's registration is not in a receipt; a bundle has it")
        self.have("meter")
        h, keys = self.header, [(self.meter["first_counter"], self.bundle["registration"]["index"], self.meter["key"])]
        waiting = [item for item in self.bundle["history"] if payload_type(item) == REVERIFICATION]
        for item in self.bundle["rollovers"]:
            while waiting and waiting[0]["index"] < item["index"]:
                self.reverified_key(keys, waiting.pop(0))
            s, (counter, index, old) = self.statement(item, STATEMENT % "meter-key-rollover"), keys[-1]
            s.check_place(h["network_id"], "meter/" + h["meter_id"])
            need(item["index"] > index and s.body["first_counter"] > counter, "rollovers do not ascend")
            self.accepted(s, item["index"])
            need(s.signed_by(bytes([crypto.ED25519]) + old[1:] if old[:1] == b"\2" else old), "no signature by the old key")
            keys.append((s.body["first_counter"], item["index"], s.body["key"]))
        for item in waiting:
            self.reverified_key(keys, item)
        for _, _, key in keys:
            crypto.check_key(key, crypto.ED25519, crypto.ZIP215, crypto.P256)
        in_force = [key for counter, _, key in keys if counter <= h["counter"]]
        need(in_force, "counter %d is below the meter's first" % h["counter"])
        signed = crypto.pae(crypto.SAMPLE_HEADER, self.measurement["header"])
        need(crypto.verify(in_force[-1], signed, self.measurement["signature"]), "the meter's signature does not verify")
        return "signed by key %s.." % crypto.key_id(in_force[-1])[:8]

    def reverified_key(self, keys: list[tuple[int, int, bytes]], item: dict[str, Any]) -> None:
        """Appends the key of a re-verification, if it gives one. The old key does not sign it."""
        s = self.statement(item, REVERIFICATION)
        if s.body["key"]:
            s.check_place(self.header["network_id"], "meter/" + self.header["meter_id"])
            need(item["index"] > keys[-1][1], "keys do not ascend")
            self.accepted(s, item["index"])
            keys.append((s.body["first_counter"], item["index"], s.body["key"]))

    def approval(self):
        self.have("bundle", "measurement")
        s, h, c = self.statement(self.bundle["approval"], APPROVAL, self.measurement["approval"]), self.header, self.claim
        a = s.body
        need(a["statement"]["network"] == h["network_id"].hex() and a["algorithm"] == c["algorithm"], "approval of another module")
        need(a["fuelLimit"] == c["fuel_limit"] and a["profileVersion"] == c["profile_version"], "fuel limit or profile differs")
        validity = a["validity"]
        need(nanoseconds(validity["notBefore"]) <= h["captured_at_unix_nano"] < nanoseconds(validity["notAfter"]), "capture not covered")
        need(c["code"] in [0, 100] + [r["code"] for r in a["schema"]["refusals"]], "code %d is not in the schema" % c["code"])
        whole = len(a["schema"]["values"])
        need(len(c["values"]) == whole or (c["code"] != 0 and not c["values"]), "%d values, want %d" % (len(c["values"]), whole))
        self.signed(s, lambda config: notified_bodies(config, a["notifiedBody"]), a["notifiedBody"])
        need(s.signed_by(tlog.b64(a["manufacturer"]["publicKey"])), "no signature by the manufacturer")
        self.approved = a
        return "%s %s" % (a["module"]["name"], a["module"]["version"])

    def endorsements(self):
        self.have("bundle", "measurement")
        m, c, item, nodes = self.measurement, self.claim, self.bundle["endorsement_set"], self.bundle["nodes"]
        record = self.proven(item, "endorsement set")
        need(crypto.digest("record", record) == m["endorsement_set"], "another endorsement set")
        need(item["index"] < self.receipt.index, "the endorsement set does not precede the measurement")
        e = parse_endorsement_set(record)
        need(e["network_id"] == c["network_id"] and e["algorithm"] == c["algorithm"], "endorsements of another module")
        need(m["claim_index"] < len(e["claims"]), "claim %d of %d" % (m["claim_index"], len(e["claims"])))
        need(e["claims"][m["claim_index"]] == tlog.leaf_hash(m["claim"]), "the claim is not the endorsed one")
        self.have("approved", "config")
        if not nodes:
            raise Missing("the bundle has no registrations of the endorsers")
        need(len(nodes) == len(e["endorsements"]), "%d nodes for %d endorsements" % (len(nodes), len(e["endorsements"])))
        message = crypto.pae(crypto.ENDORSEMENT, e["network_id"] + e["algorithm"] + crypto.u64be(len(e["claims"])) +
                             tlog.tree_hash(e["claims"]))
        endorsed = set()
        for node, one in zip(nodes, e["endorsements"]):
            s = self.statement(node, STATEMENT % "node-registration")
            n = s.body
            s.check_place(c["network_id"], "node/" + one["node_id"])
            need(n["node_id"] == one["node_id"] and n["role"] == 2, "not the registration of endorser %s" % one["node_id"])
            need(node["index"] < item["index"], "node %s was registered after it endorsed" % n["node_id"])
            self.signed(s, lambda config: [([o["root_key"]], 1) for o in config["organisations"] if o["id"] == n["organisation"]],
                        "the root key of " + n["organisation"])
            need(crypto.verify(n["key"], message, one["signature"]), "endorsement of %s does not verify" % n["node_id"])
            endorsed.add(n["organisation"])
        need(satisfied(self.approved["policy"], endorsed), "the endorsers do not satisfy the approval's policy")
        return "claim %d of %d, by %s" % (m["claim_index"], len(e["claims"]), ", ".join(sorted(endorsed)))

    def raw_vector(self):
        self.have("bundle", "header")
        if not self.bundle["raw_vector"]:
            raise Missing("the bundle has no raw vector")
        need(crypto.digest("rawvector", self.bundle["raw_vector"]) == self.header["raw_digest"], "another raw vector")
        self.vector = self.bundle["raw_vector"]
        return "%d bytes" % len(self.vector)

    def module(self):
        self.have("bundle", "claim")
        wasm, source, want = self.bundle["module"], "", self.claim["algorithm"]
        if self.given_module is not None:
            wasm, source = self.given_module, ", from --module"
        elif not wasm and crypto.sha256(self.case_module) == want:
            wasm, source = self.case_module, ", from the case file"
        elif not wasm:
            raise Missing("the bundle has no module")
        got = crypto.sha256(wasm)
        need(got == want, "another module%s: its SHA-256 is %s, the claim has %s" % (source, got.hex(), want.hex()))
        self.wasm = wasm
        return "%d bytes%s" % (len(wasm), source)

    def re_execution(self):
        self.have("bundle", "claim", "meter", "vector")
        return self.material().re_execute(self.parameters["parameters"])

    def national_table(self):
        self.have("bundle", "meter")
        name, item, h = self.parameters["national_table"], self.bundle["national_table"], self.header
        if not name and item is None:
            return "no national table applies to the meter"
        need(name, "the bundle has a national table, and the meter is under none")
        s = self.statement(item, STATEMENT % "national-table")
        t = s.body
        s.check_place(h["network_id"], "table/" + name)
        need(t["table_id"] == name and item["index"] < self.receipt.index, "another table, or recorded after the measurement")
        need(t["valid_from_unix_nano"] <= h["captured_at_unix_nano"], "version %d is valid after the capture" % t["version"])
        table.check(t["bands"], t["rounding"], t["step"])
        self.signed(s, notified_bodies, "a notified body")
        self.table = t
        return "version %d of table %s" % (t["version"], name)

    def meter_history(self):
        self.have("bundle", "meter")
        b, h = self.bundle, self.header
        single = [b["registration"]] + b["rollovers"]
        kinds = {STATEMENT % "meter-parameters", STATEMENT % "meter-status", REVERIFICATION}
        statements = [(r, STATEMENT % name) for r, name in zip(single, ["meter-registration"] + ["meter-key-rollover"] * len(single))]
        for item in b["history"]:
            kind = parse_record(self.proven(item, "history"), "statement")["payload_type"]
            need(kind in kinds, "a statement of type %s in the history" % kind)
            statements.append((item, kind))
        if b["parameters"] is not None:
            statements.append((b["parameters"], STATEMENT % "meter-parameters"))
        statements = [(item["index"], kind, self.statement(item, kind)) for item, kind in statements]
        for _, _, s in statements:
            s.check_place(h["network_id"], "meter/" + h["meter_id"])
        places = [item["index"] for item in b["history"]]
        need(all(x < y for x, y in zip(places, places[1:])), "the history does not ascend")
        statements.sort(key=lambda s: s[0])
        need(statements[0][0] < self.receipt.index, "the first statement on the meter follows the measurement")
        before = None
        for number, (index, _, s) in enumerate(statements, 1):
            place = s.body["header"]
            if place["sequence"] > number:
                raise Missing("the bundle has no statement %d on the meter" % number)
            need(place["sequence"] == number, "statement %d stands as number %d" % (place["sequence"], number))
            need(place["predecessor"] == (before.digest if before else b""), "statement %d follows another" % number)
            if before:
                self.accepted(s, index)
            before = s
        self.marks = marks.opened(self, standing.Stated)
        self.in_force([(kind, s) for _, kind, s in statements])
        self.on_meter = [standing.Stated(index, 0, s) for index, _, s in statements]
        return "%d statements" % len(statements)


    def in_force(self, statements):
        """The claim names the parameters in force at the capture. A version that a correction dropped never governed one."""
        named, corrections = self.claim["registration"], [m.statement.body for m in self.marks if "corrected" in m.statement.body]
        dropped = {marks.Wrong(body).digest for body in corrections if not body["parameters"]}
        versions = [s for kind, s in statements[1:] if kind == STATEMENT % "meter-parameters"]
        ruling = [s.digest for s in versions if s.body["effective_at_unix_nano"] <= self.header["captured_at_unix_nano"] and s.digest not in dropped]
        if ([statements[0][1].digest] + ruling)[-1] == named:
            return
        known = named in [s.digest for s in [statements[0][1]] + versions]
        if known and not corrections and self.config["record_version"] >= 3:
            raise Missing("other parameters were in force at the capture, unless they were corrected")
        raise Refused("other parameters were in force at the capture")


def read(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read()


def register_proof(files: casefile.Files) -> bytes:
    """Returns the proof in the register file; empty without one."""
    return files.register[len(register.MAGIC):] if files.register.startswith(register.MAGIC) else b""


def read_module(path: str) -> bytes:
    data = casefile.read(path, casefile.MAX_MODULE)
    need(1 <= len(data) <= casefile.MAX_MODULE, "%s is not a module of 1 to %d bytes" % (path, casefile.MAX_MODULE))
    return data


def read_authorities(path: str) -> renewal.Accept:
    try:
        import authorities
    except ModuleNotFoundError as err:
        raise Refused("--authorities needs python3-asn1crypto: %s" % err) from None
    return authorities.Authorities(casefile.read(path, authorities.MAX_FILE)).accept


def use_standing(data: bytes, verifier: Verifier, report: dict[str, Any]) -> Verifier:
    """Updates the report from a standing file, if it is usable. Returns the verifier that has the later statements."""
    if not data or report["verdict"] == REFUTED or report["whole"]:
        return verifier
    other = Verifier(data, verifier.trust, verifier.register_proof, max_fuel=verifier.max_fuel)
    theirs, old = other.run(), verifier.receipt
    if (theirs["verdict"] != report["verdict"] or not other.has_standing or
            (other.receipt.leaf, other.receipt.index) != (old.leaf, old.index) or
            other.receipt.certificate.size < old.certificate.size):
        report["notes"].append("the standing file is ignored: it is of another record, older, or less well verified")
        return verifier
    report["against"], report["whole"] = theirs["against"], theirs["whole"]
    return other


def known_until(verifier: Verifier) -> int:
    """Returns the time, in nanoseconds, up to which a verified file can show later statements."""
    if not renewal.replaced(verifier.trust, verifier.receipt.certificate):
        return min(int(tlog.median_time(verifier.receipt.certificate)) * 10**9, tlog.MAX_63)
    if verifier.blocks:
        return int(verifier.blocks[-1]["block_time_unix_nano"])
    return int(verifier.header["captured_at_unix_nano"])


def check(files: casefile.Files, trust: Optional[tlog.TrustBundle], accept: Optional[renewal.Accept],
          retirements: Optional[bytes], now: float, module: Optional[bytes] = None,
          max_fuel: int = recompute.MAX_FUEL) -> dict[str, Any]:
    """Returns the report on a receipt or bundle with its companion files. now is in seconds since 1970."""
    verifier = Verifier(files.main, trust, register_proof(files), files.module, module, max_fuel)
    report: dict[str, Any] = verifier.run()
    notes = report["notes"] = ["the printable report in the case file is not checked"] if files.is_case else []
    if trust and re.fullmatch("dev[.]lacre/[0-9a-f]{16}", trust.origin):
        report["development"] = DEVELOPMENT
    newest = use_standing(files.standing, verifier, report)
    if trust is None or verifier.receipt is None:
        return report | assess(verifier, newest, files.table, report)
    renewed, header_times = None, {}
    if report["verdict"] == VERIFIED:
        report["known_until"] = marks.date(known_until(newest))
        try:
            renewed = renewal.Renewal(files.renewal) if files.renewal else None
        except Refused as err:
            notes.append("the renewal file is ignored: %s" % err)
        try:
            header_times = {} if retirements is None else renewal.parse_retirements(retirements, trust)
        except Refused as err:
            notes.append("the retirements file is ignored: %s" % err)
    if renewed and renewed.stamps:
        notes += renewed.date_stamps(accept, now) if accept else ["time stamps are not checked without --authorities"]
        if dated := renewed.existed_by(verifier.receipt.certificate, verifier.receipt.index):
            report["existed_by"], report["authority"] = marks.date(dated.date * 10**9), dated.authority
    if trees := [v.receipt.certificate for v in {verifier, newest} if renewal.replaced(trust, v.receipt.certificate)]:
        settled = renewed and all(renewed.settles(tree, trust, header_times) for tree in trees)
        detail = "replaced, but the renewal file confirms the record" if settled else "replaced, and not confirmed"
        report["steps"].append({"name": KEYS, "verdict": VERIFIED if settled else UNDECIDABLE, "detail": detail,
                                "optional": True})
    return report | assess(verifier, newest, files.table, report)


def unconfirmed(report: dict[str, Any]) -> bool:
    return any(s["name"] == KEYS and s["verdict"] != VERIFIED for s in report["steps"])


def tables_of(verifier: Verifier, newest: Verifier, whole: bool) -> tolerance.Tables:
    """Returns what a verified file, its standing file and its register file prove about national tables."""
    own = newest if verifier.kind == "receipt" else verifier
    if own.parameters is None:
        return tolerance.Tables(None, None, {}, False)
    name = own.parameters["national_table"]
    right = newest.history().right
    tables = tolerance.Tables(name, right["national_table"] if right else None, {"": None},
                              any(s.statement.body.get("national_table") for s in own.on_meter))
    source = newest if newest.register_decided else own
    if not source.table_rejected and (source.table or source.register_decided and whole):
        tables.in_force[name] = source.table
    return tables


def assess(verifier: Verifier, newest: Verifier, table_file: bytes, report: dict[str, Any]) -> dict[str, Any]:
    """Returns the assessment of the file that verifier checked, given the later statements in newest."""
    if report["verdict"] != VERIFIED:
        return assessment.unverified("forged" if report["verdict"] == REFUTED else "uncheckable",
                                     beyond_epoch(report["steps"]))
    tables = tables_of(verifier, newest, report["whole"])
    last = standing.block_of(newest.blocks, newest.receipt.certificate.size - 1)
    if table_file and tables.needed():
        try:
            tables.read(table_file, last, newest.header["captured_at_unix_nano"])
        except Refused as err:
            report["notes"].append("the table file is ignored: %s" % err)
    findings = assessment.Findings(
        newest.result(), newest.history(), verifier.material(), tables,
        late=verifier.measurement["disposition"] == 2, whole=report["whole"], signers_replaced=unconfirmed(report),
        development="development" in report, known_until=report["known_until"],
        lacks_register=last is not None and not newest.register_decided)
    return assessment.assess(findings, report["notes"])


def show(line: str, file: Optional[TextIO] = None) -> None:
    """Prints a line that may quote an untrusted file."""
    print("".join(c if c.isprintable() else "?" for c in line), file=file)


def print_assessment(report: dict[str, Any]) -> None:
    a = report["assessment"]
    if beyond_epoch(report["steps"]):
        print("Not usable: either a recovery dropped this file's block, or retired keys were misused.")
    else:
        valueless = a["outcome"] == "unchallenged" and a["use"] == "none"
        print("Outcome: " + ", also ".join([a["outcome"]] + a["also"]) + (", but no value to use" if valueless else ""))
    if "asOf" in a:
        print("As of: %s; the files show nothing later" % a["asOf"])
    elif "known_until" in report:
        print("As of: unknown; the files date from %s, but are not proven complete" % report["known_until"])
    for kind in a.get("missing", []):
        print("Missing: " + ("a bundle with its raw vector" if kind == "bundle" else "the .%s file" % kind))
    if a["caveats"]:
        print("Caveats: " + ", ".join(a["caveats"]))
    if report["value"] is None:
        print("Value to use: none")
    else:
        show("Value to use: %s, %s" % (report["value"]["text"], a["use"]))


def print_report(path: str, report: dict[str, Any]) -> None:
    if report["verdict"] != REFUTED and unconfirmed(report):
        print("Not confirmed: the keys that signed this record have been replaced.")
        print("To settle this, run: lacre receipt renew " + shlex.quote(path))
    for step in report["steps"]:
        show("%-12s %-16s %s" % (step["verdict"], step["name"], step["detail"]))
    for note in report["notes"]:
        show("Note: " + note)
    if "existed_by" in report:
        print("This record existed by %s, according to %s." % (report["existed_by"], report["authority"]))
    print_assessment(report)
    if "development" in report:
        print("AGAINST THE VALUE: " + DEVELOPMENT)
    for text in report["against"] if report["verdict"] != REFUTED else []:
        show("AGAINST THE VALUE: " + text)
    show("%s: %s" % (report["verdict"], report["conclusion"]))


OFFLINE_PROVISO = (", unless the meter's key signed a counter twice, or the files omit a canary test; "
                   'only "lacre receipt verify --today" checks that')


def strict_exit(report: dict[str, Any]) -> tuple[int, str]:
    """Returns the default exit code, and a line that explains it. See docs/reference/commands.md."""
    a = report["assessment"]
    steps = {step["name"]: step for step in report["steps"]}
    if a["outcome"] in ("unknown", "uncheckable"):
        return EXIT[UNDECIDABLE], "not known to be usable: the outcome is " + a["outcome"]
    if a["outcome"] != "unchallenged":
        return EXIT[REFUTED], "not usable: the outcome is " + a["outcome"]
    if a["use"] != "certified":
        return EXIT[REFUTED], "not usable: there is no value to use"
    has_raw_vector = "raw vector" in steps and steps["raw vector"]["verdict"] == VERIFIED
    if has_raw_vector and steps["re-execution"]["verdict"] != VERIFIED:
        why = steps["re-execution"]["detail"]
        return EXIT[UNDECIDABLE], "not known to be usable: the result was not recomputed: " + why
    return EXIT[VERIFIED], "usable as of " + a["asOf"] + OFFLINE_PROVISO


def is_strict(flag: Optional[str], default: str = "1") -> bool:
    """Reads the value of --strict, or else LACRE_STRICT. Raises ValueError if it is neither on nor off."""
    name, value = "LACRE_STRICT", os.environ.get("LACRE_STRICT") or default
    if flag is not None:
        name, value = "--strict", flag
    if value not in ("1", "true", "0", "false"):
        raise ValueError("%s is %.40r; want 1 or 0" % (name, value))
    return value in ("1", "true")


class Limit(argparse.Action):
    """Stores an option that limits trust. An empty or a second value would drop the limit, so both are errors."""

    def __call__(self, parser: argparse.ArgumentParser, namespace: argparse.Namespace, values: Any,
                 option_string: Optional[str] = None) -> None:
        if not values:
            parser.error("--%s is empty, perhaps because a shell variable is not set" % self.dest)
        if getattr(namespace, self.dest) not in (None, values):
            parser.error("--%s is given more than once: give one" % self.dest)
        setattr(namespace, self.dest, values)


class Arguments(argparse.ArgumentParser):
    def error(self, message):
        self.print_usage(sys.stderr)
        print("verify.py: " + message, file=sys.stderr)
        sys.exit(64)


# The notice for networks with this reserved name (docs/reference/receipts.md).
DEVELOPMENT = "development network: one machine holds all its keys, so it proves nothing about a real measurement"


def main(arguments):
    parser = Arguments(prog="verify.py", description="Verifies a Lacre receipt, bundle or case file, offline.")
    parser.add_argument("files", nargs="+", metavar="RECEIPT|BUNDLE|CASE")
    parser.add_argument("--trust", metavar="TRUST", action=Limit,
                        help="file of the trust bundle; without it the certificate is undecidable")
    parser.add_argument("--pin", metavar="HEX", action=Limit, help="digest that the trust bundle must have")
    parser.add_argument("--authorities", metavar="PEM", action=Limit,
                        help="certificates of the time-stamping authorities to trust")
    parser.add_argument("--retirements", metavar="FILE", action=Limit,
                        help="file that proves when the network replaced its keys")
    parser.add_argument("--module", metavar="WASM", help="the approved module, if the file does not contain it")
    parser.add_argument("--max-fuel", metavar="N", type=int, default=recompute.MAX_FUEL,
                        help="abandon a run of the module after this much fuel (default %(default)d)")
    parser.add_argument("--json", action="store_true", help="print one JSON value instead of text")
    parser.add_argument("--strict", metavar="false",
                        help="--strict=false exits with the verdict, even if the value must not be used "
                             "(default: $LACRE_STRICT, or true)")
    # --strict takes a value only after an equals sign, so a file may follow it.
    given = parser.parse_args(["--strict=true" if word == "--strict" else word for word in arguments])
    try:
        strict = is_strict(given.strict)
    except ValueError as err:
        parser.error(str(err))
    if given.pin and not (given.trust and re.fullmatch("[0-9a-f]{64}", given.pin)):
        parser.error("--pin wants 64 hexadecimal digits, and --trust")
    if given.max_fuel < 0:
        parser.error("--max-fuel is %d, want 0 or more" % given.max_fuel)
    try:
        module = read_module(given.module) if given.module else None
        accept = read_authorities(given.authorities) if given.authorities else None
        retirements = casefile.read(given.retirements, renewal.MAX_FILE) if given.retirements else None
        trust = tlog.TrustBundle(read(given.trust)) if given.trust else None
    except (OSError, Refused) as err:
        print("verify.py: %s" % err, file=sys.stderr)
        return 3
    if given.pin and given.pin != trust.digest.hex():
        print("verify.py: the trust bundle has digest %s, the pin is %s" % (trust.digest.hex(), given.pin), file=sys.stderr)
        return EXIT[REFUTED]

    def verify_file(path: str) -> int:
        try:
            files = casefile.load(path)
        except (OSError, casefile.Unusable) as err:
            print("verify.py: %s%s" % (path + ": " if len(given.files) > 1 else "", err), file=sys.stderr)
            return 3 if isinstance(err, OSError) else EXIT[UNDECIDABLE]
        report = check(files, trust, accept, retirements, time.time(), module, given.max_fuel)
        if given.json:
            print(json.dumps({"file": path, **report}, indent=2, ensure_ascii=False))
        else:
            if len(given.files) > 1:
                show("File: " + path)
            print_report(path, report)
        if not strict:
            return EXIT[report["verdict"]]
        code, why = strict_exit(report)
        show("verify.py: %s: %s" % (path, why), sys.stderr)
        return code

    codes = [verify_file(path) for path in given.files]
    return next((code for code in codes if code), 0)


if __name__ == "__main__":
    if hasattr(signal, "SIGPIPE"):
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # end quietly if the reader closes the pipe
    sys.exit(main(sys.argv[1:]))
