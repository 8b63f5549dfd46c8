"""Step 15: checks the statements that followed a measurement (docs/formats.md, "What became of it")."""
from typing import Any, Optional

import crypto
import register
import wire
from statements import APPROVAL, STATEMENT, TYPES, Missing, Statement, parse_record, payload_type
from wire import Refused, need

REVEAL = STATEMENT % "canary-reveal"


class Stated:
    """A statement with its index in the log and its block's time (0: not known)."""

    def __init__(self, index: int, block_time_unix_nano: int, statement: Statement) -> None:
        self.index, self.block_time_unix_nano, self.statement = index, block_time_unix_nano, statement


def block_of(blocks, index):
    return next((b for b in blocks if b["first_index"] <= index <= b["first_index"] + b["record_count"]), None)


def block_time(blocks, index):
    return (block_of(blocks, index) or {"block_time_unix_nano": 0})["block_time_unix_nano"]


class Since:
    """Step 15, of a bundle that has the part standing: a part of the Verifier."""
    bundle: dict[str, Any]
    header: dict[str, Any]
    claim: dict[str, Any]
    parameters: dict[str, Any]
    on_meter: list[Stated]
    marks: list[Stated]
    register_proof: bytes
    table: Optional[dict[str, Any]]
    register_decided: bool
    table_rejected: bool

    def standing_since(self):
        self.have("bundle", "measurement")
        since, module = self.bundle["standing"], self.claim["algorithm"]
        blocks = []
        self.ascending(since["blocks"])
        for item in since["blocks"]:
            b = parse_record(self.proven(item, "header"), "block_header")
            need(b["first_index"] + b["record_count"] == item["index"], "record %d is not the header of a block that ends there" % item["index"])
            blocks.append(b)
        self.blocks = blocks
        self.ascending(since["others"])
        concerned = [item for item in since["others"] if self.concerned(self.proven(item, "statement"))]
        statuses = [item for item in concerned if payload_type(item) == STATEMENT % "algorithm-status"]
        self.ascending(since["algorithm"])
        if self.bundle["approval"] is None:
            raise Missing("the bundle has no approval")
        on_module, before = [], b""
        chain = since["algorithm"] + statuses + [self.bundle["approval"]]
        for number, item in enumerate(sorted(chain, key=lambda item: item["index"]), 1):
            kind = parse_record(self.proven(item, "statement"), "statement")["payload_type"]
            need(kind in (APPROVAL, STATEMENT % "algorithm-status"), "a statement of type %s on the module" % kind)
            s = self.statement(item, kind)
            if kind == APPROVAL:
                place = s.body["statement"]
                need(place["network"] == self.header["network_id"].hex() and s.body["algorithm"] == module, "approval of another module")
                sequence, predecessor = place["sequence"], bytes.fromhex(place.get("predecessor", ""))
            else:
                s.check_place(self.header["network_id"], "algorithm/" + module.hex())
                sequence, predecessor = s.body["header"]["sequence"], s.body["header"]["predecessor"]
            if sequence > number:
                raise Missing("the bundle has no statement %d on the module" % number)
            need(sequence == number and predecessor == before, "statement %d on the module follows another" % number)
            self.accepted(s, item["index"])
            before = s.digest
            on_module.append(Stated(item["index"], 0, s))
        need("validity" in on_module[0].statement.body, "the first statement on the module is not an approval")
        need(on_module[0].index < self.receipt.index, "the first approval follows the measurement")
        self.have("on_meter")
        self.on_module, self.recorded_unix_nano = on_module, block_time(blocks, self.receipt.index)
        self.reveals = [stated for item in since["others"] if (stated := self.reveal(item))]
        for stated in self.on_meter + on_module + self.marks + self.reveals:
            stated.block_time_unix_nano = block_time(blocks, stated.index)
        if self.register_proof:
            try:
                self.register_decided = True
                return self.by_register(block_of(blocks, self.receipt.certificate.size - 1))
            except Refused:
                self.register_decided = False  # an unusable proof counts as none
        count = self.whole(blocks)
        if concerned != statuses:
            raise Missing("a statement on the meter or the module stands among those on others")
        return "%d statements since, and all are here" % count

    def by_register(self, last: Optional[dict[str, Any]]) -> str:
        """Compares the bundle with the register after the block whose header is last. Raises Missing if the bundle
        lacks a statement, and Refused if the proof is unusable."""
        if last is None or len(self.register_proof) > register.MAX_PROOF:
            raise Refused("the register proof is too large, or the bundle lacks the last header")
        proven = register.Register(last["writes"], self.register_proof)
        version = proven.table_version(self.parameters["national_table"], self.header["captured_at_unix_nano"])
        if version != (self.table["version"] if self.table else 0):
            self.table_rejected = True
            raise Missing("version %d of the national table was in force at the capture" % version)
        newest = {s.statement.body["header"]["subject"]: s.statement.digest for s in self.on_meter + self.marks}
        newest["algorithm/" + self.claim["algorithm"].hex()] = self.on_module[-1].statement.digest
        for subject in self.subjects():
            if proven.newest(subject) != newest.get(subject, b""):
                raise Missing("the register has a statement on %s that the bundle lacks" % subject)
        return "the register after block %d has no other statement about meter or module" % last["height"]

    def subjects(self) -> list[str]:
        """Returns the subjects of the statements that can affect the measurement."""
        meter = "meter/" + self.header["meter_id"]
        module = "algorithm/" + self.claim["algorithm"].hex()
        rollovers = {item["index"] for item in self.bundle["rollovers"]}
        on_meter = self.on_meter or []  # the history may be unverified
        doubtable = [meter, module]
        doubtable += ["statement/" + s.statement.digest.hex() for s in on_meter if s.index not in rollovers]
        return [meter, module, "correction/" + self.header["meter_id"]] + ["doubt/" + s for s in doubtable]

    def reveal(self, item: dict[str, Any]) -> Optional[Stated]:
        """Returns a proven item if it reveals that the measurement is a canary."""
        if payload_type(item) != REVEAL:
            return None
        s = Statement(item["record"], REVEAL)
        vectors = wire.decode("CanaryExpectation", s.body["expectation"])["vectors"]
        same = any(all(v[key] == self.header[key] for key in ("meter_id", "counter", "raw_digest")) for v in vectors)
        return Stated(item["index"], 0, s) if same else None

    def concerned(self, leaf):
        """Whether a statement is about the measurement's meter or module."""
        kind = parse_record(leaf, "statement")["payload_type"]
        if kind not in TYPES and kind != APPROVAL:
            return False  # it is about something else
        body = Statement(leaf, kind).body
        subject = "algorithm/" + body["algorithm"].hex() if kind == APPROVAL else (body["header"] or {"subject": ""})["subject"]
        return subject in self.subjects()

    def ascending(self, items):
        need(all(x["index"] < y["index"] for x, y in zip(items, items[1:])), "records do not ascend")

    def whole(self, blocks):
        """The statements from the measurement's block on: chained to the running digest before it they give the checkpoint's."""
        own, last = block_of(blocks, self.receipt.index), block_of(blocks, self.receipt.certificate.size - 1)
        first = block_of(blocks, own["first_index"] - 1) if own and own["first_index"] else None
        if not (own and last and first):
            raise Missing("a header is missing: of the measurement's block, the one before it, or the last")
        b = self.bundle
        items = [b[name] for name in ("registration", "approval", "config", "parameters", "national_table") if b[name]]
        items += b["nodes"] + b["rollovers"] + b["history"] + sum((b["standing"][name] for name in ("algorithm", "others", "corrections")), [])
        records = {item["index"]: item["record"] for item in items if item["index"] >= own["first_index"]}
        running = first["admin"]
        for index in sorted(records):
            running = crypto.digest("adminchain", running + crypto.digest("record", records[index]))
        if running != last["admin"]:
            raise Missing("the ledger took other statements since")
        return len(records)
