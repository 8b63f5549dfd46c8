"""What became of a measurement since (docs/formats.md, "What became of it"): the statements on its meter and its module, applied
one by one, and those after which the ledger would not take the capture any more."""
from typing import Any, Iterator, Optional

import crypto
import marks
import register
from marks import date
from statements import APPROVAL, STATEMENT, TYPES, Missing, Statement, nanoseconds, parse_record
from wire import Refused, need


class Stated:
    """A statement with its index in the log and its block's time (0: not known)."""

    def __init__(self, index, block_time_unix_nano, statement):
        self.index, self.block_time_unix_nano, self.statement = index, block_time_unix_nano, statement


def block_of(blocks, index):
    return next((b for b in blocks if b["first_index"] <= index <= b["first_index"] + b["record_count"]), None)


def block_time(blocks, index):
    return (block_of(blocks, index) or {"block_time_unix_nano": 0})["block_time_unix_nano"]


class Thing:
    """A meter or a module by the statements so far."""

    def __init__(self):
        self.always, self.ended, self.suspensions, self.valid = False, None, [], []
        self.withdrawn = set()  # digests of the reports of a broken seal that were corrected
        self.corrected = {}  # by the digest of a statement, the verification that counts in place of its own

    def covered(self, spans, at):
        return any(begin <= at and (end is None or at < end) for begin, end in spans)

    def suspend(self, action, at):
        if action == 1:
            self.suspensions.append((at, None))
        elif action == 2 and self.suspensions:
            self.suspensions[-1] = (self.suspensions[-1][0], at)


class Meter(Thing):
    def apply(self, body):
        """Applies a statement and describes it: what was done, from when, and why."""
        name, action = "meter " + body["meter_id"], body.get("action", 0)
        if "corrected" in body:
            marks.correct(self, body)
            return "a statement about %s was corrected" % name, 0, body["reason"]
        said = "the data of %s were changed" % name, 0, ""
        if body.get("verification"):
            v = body["verification"]
            if self.valid and v["valid_from_unix_nano"] < self.valid[-1][1]:
                self.valid[-1] = (self.valid[-1][0], v["valid_from_unix_nano"])
            self.valid.append((v["valid_from_unix_nano"], v["valid_until_unix_nano"]))
        if "reports" in body:
            replaced = "the verification that covered the capture was replaced by "
            return replaced + body["verification"]["certificate"], 0, body["reason"]
        if not action:
            return said
        at, texts = body["effective_at_unix_nano"], {
            1: name + " was suspended",
            5: "the verification that covered the capture was replaced by " + (body["verification"] or {"certificate": ""})["certificate"],
            6: name + " was decommissioned"}
        self.suspend(action, at)
        self.ended = at if action == 6 else self.ended
        return texts.get(action, said[0]), at, body["reason"]

    def standing(self, at):
        """The standing of a capture, apart from bars."""
        if self.ended is not None and at >= self.ended:
            return "decommissioned"
        if self.covered(self.suspensions, at):
            return "suspended"
        return "in service" if self.covered(self.valid, at) else "out of verification"

    def bars(self, later: list[Stated], captured: int) -> Iterator[tuple[Stated, str]]:
        """Yields each report among the statements after a measurement that contests it, with its description."""
        same_seal = same_key = True
        for stated in later:
            body = stated.statement.body
            name, action, intact = "meter " + body["meter_id"], body.get("action"), body.get("effective_at_unix_nano")
            if "reports" in body:
                same_seal, same_key = False, same_key and not body["key"]
            elif action == 3 and stated.statement.digest not in self.withdrawn:
                if captured > intact if intact else same_seal:
                    seen = ", last seen intact at %s," % date(intact) if intact else ""
                    yield stated, "the seal of %s%s was reported broken" % (name, seen)
            elif action == 4 and same_key:
                same_key = False
                yield stated, "the key of %s was reported compromised" % name


class Module(Thing):
    name = ""

    def apply(self, body):
        if "schema" in body:  # an approval
            module = body["module"]
            self.name = self.name or "%s %s (%s..)" % (module["name"], module["version"], body["algorithm"].hex()[:8])
            self.valid = [(nanoseconds(body["validity"]["notBefore"]), nanoseconds(body["validity"]["notAfter"]))]
            return "the approval of module %s was given another validity" % self.name, 0, ""
        action, at, approval = body["action"], body["effective_at_unix_nano"], "the approval of module " + self.name
        self.suspend(action, at)
        self.always = self.always or action == 3
        self.ended = at if action == 4 else self.ended
        text = {1: approval + " was suspended", 3: approval + " was withdrawn",
                4: "module %s was superseded by module %s.." % (self.name, body["successor"].hex()[:8])}.get(action, approval + " was changed")
        return text, at, body["reason"]

    def standing(self, at):
        if self.always:
            return "withdrawn"
        if not self.covered(self.valid, at):
            return "outside its validity"
        if self.ended is not None and at >= self.ended:
            return "superseded"
        return "suspended" if self.covered(self.suspensions, at) else "in force"


def against(on_meter, on_module, index, captured_at_unix_nano, recorded_unix_nano):
    """One sentence for each statement after the measurement, record `index`, that is an objection to its value."""
    def sentence(stated: Stated, what: str, since: int, why: str) -> tuple[int, str]:
        when = "on " + date(stated.block_time_unix_nano) if stated.block_time_unix_nano else "in record %d" % stated.index
        if since:
            when = "from %s, as stated %s" % (date(since), when)
        recorded = " on " + date(recorded_unix_nano) if recorded_unix_nano else ""
        why = ": " + " ".join(why.split()) if why else ""
        return stated.index, "%s %s, after this measurement was recorded%s%s" % (what, when, recorded, why)

    out = []
    for thing, list_of in ((Meter(), on_meter), (Module(), on_module)):
        recorded = last = None
        found = []
        for stated in list_of:
            what, since, why = thing.apply(stated.statement.body)
            now = thing.standing(captured_at_unix_nano)
            if stated.index < index:
                recorded = now
            elif now == recorded:
                found = []
            elif now != last:
                found.append(sentence(stated, what, since, why))
            last = now
        if isinstance(thing, Meter):
            bars = thing.bars([stated for stated in list_of if stated.index > index], captured_at_unix_nano)
            found += [sentence(stated, what, 0, stated.statement.body["reason"]) for stated, what in bars]
        out += [text for _, text in sorted(found)]
    return out


class Since:
    """Step 15, of a bundle that has the part standing: a part of the Verifier."""
    bundle: dict[str, Any]
    header: dict[str, Any]
    claim: dict[str, Any]
    parameters: dict[str, Any]
    on_meter: list[Stated]
    marks: list[Stated]
    register_proof: bytes
    table_version: int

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
        self.ascending(since["algorithm"])
        if self.bundle["approval"] is None:
            raise Missing("the bundle has no approval")
        on_module, before = [], b""
        for number, item in enumerate(sorted(since["algorithm"] + [self.bundle["approval"]], key=lambda item: item["index"]), 1):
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
        need(on_module[0].index < self.receipt.index, "the first approval follows the measurement")
        self.ascending(since["others"])
        hidden = False  # a statement on the meter or module in the wrong list
        for item in since["others"]:
            hidden = self.concerned(self.proven(item, "statement")) or hidden
        self.have("on_meter")
        self.on_module, self.recorded_unix_nano = on_module, block_time(blocks, self.receipt.index)
        for stated in self.on_meter + on_module + self.marks:
            stated.block_time_unix_nano = block_time(blocks, stated.index)
        if self.register_proof:
            try:
                return self.by_register(block_of(blocks, self.receipt.certificate.size - 1))
            except Refused:
                pass  # an unusable proof counts as none
        count = self.whole(blocks)
        if hidden:
            raise Missing("a statement on the meter or the module stands among those on others")
        return "%d statements since, and all are here" % count

    def by_register(self, last: Optional[dict[str, Any]]) -> str:
        """Compares the bundle with the register after the block whose header is last. Raises Missing if the bundle
        lacks a statement, and Refused if the proof is unusable."""
        if last is None or len(self.register_proof) > register.MAX_PROOF:
            raise Refused("the register proof is too large, or the bundle lacks the last header")
        proven = register.Register(last["writes"], self.register_proof)
        version = proven.table_version(self.parameters["national_table"], self.header["captured_at_unix_nano"])
        if version != self.table_version:
            raise Missing("version %d of the national table was in force at the capture" % version)
        meter, module = "meter/" + self.header["meter_id"], "algorithm/" + self.claim["algorithm"].hex()
        newest = {s.statement.body["header"]["subject"]: s.statement.digest for s in self.on_meter + self.marks}
        newest[module] = self.on_module[-1].statement.digest
        rollovers = {item["index"] for item in self.bundle["rollovers"]}
        doubtable = [meter, module]
        doubtable += ["statement/" + s.statement.digest.hex() for s in self.on_meter if s.index not in rollovers]
        for subject in [meter, module, "correction/" + self.header["meter_id"]] + ["doubt/" + s for s in doubtable]:
            if proven.newest(subject) != newest.get(subject, b""):
                raise Missing("the register has a statement on %s that the bundle lacks" % subject)
        return "the register after block %d has no other statement about meter or module" % last["height"]

    def concerned(self, leaf):
        """Whether a statement is about the measurement's meter or module."""
        kind = parse_record(leaf, "statement")["payload_type"]
        if kind not in TYPES and kind != APPROVAL:
            return False  # it is about something else
        body = Statement(leaf, kind).body
        subject = "algorithm/" + body["algorithm"].hex() if kind == APPROVAL else (body["header"] or {"subject": ""})["subject"]
        return any(s == subject or s.endswith("/") and subject.startswith(s)
                   for s in marks.subjects(self.header["meter_id"], self.claim["algorithm"].hex()))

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
