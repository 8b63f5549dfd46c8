"""Finds and describes the objections to a measurement (docs/formats.md, "Objections")."""
from dataclasses import dataclass
from operator import attrgetter
from typing import Any, Iterator, NamedTuple, Optional

import service
from marks import Wrong, date
from service import EMPTY, NEVER, Span, Status, overlap
from standing import Stated

CANARY, CORRECTED = "canaryRevealed", "parametersCorrected"
DECISIVE = ("algorithm", "sample_rate_millihertz", "parameters", "national_table")  # the fields that affect a value


class Objection(NamedTuple):
    record: int
    id: str
    text: str


@dataclass
class History:
    """A measurement and the verified statements that concern it. Each list is in index order."""
    index: int
    header: dict[str, Any]
    claim: dict[str, Any]
    period: Span
    recorded: int  # the time of the measurement's block, or 0 if it is not known
    on_meter: list[Stated]
    on_module: list[Stated]
    marks: list[Stated]  # corrections and doubts
    reveals: list[Stated]  # those that have this sample

    def __post_init__(self) -> None:
        self.captured: int = self.header["captured_at_unix_nano"]
        self.meter = "meter " + self.header["meter_id"]
        self.corrections = [(s, Wrong(s.statement.body)) for s in self.marks if "corrected" in s.statement.body]
        self.amended = sorted(self.on_meter + [s for s, _ in self.corrections], key=attrgetter("index"))
        self._follow_parameters()

    def _follow_parameters(self) -> None:
        """Finds the right parameters, the corrections that apply to them, and whether the value is kept."""
        self.right_digest = named = self.claim["registration"]
        self.applied: list[Stated] = []
        for stated, wrong in self.corrections:
            given = stated.statement.body["parameters"]
            replaces = given and wrong.digest in (named, self.right_digest)
            if replaces or wrong.digest == self.right_digest != named:
                self.right_digest = given
                self.applied.append(stated)
        versions = {s.statement.digest: s.statement.body for s in self.on_meter if "parameters" in s.statement.body}
        self.right: Optional[dict[str, Any]] = versions.get(self.right_digest)
        self.kept = self.right is not None and all(self.right[name] == versions[named][name] for name in DECISIVE)

    def objections(self) -> list[Objection]:
        meter = [self._meter_cause(s) for s in service.causes(self.amended, self.index, self.captured, self.period)]
        module = [self._module_cause(s) for s in service.causes(self.on_module, self.index, self.captured, EMPTY)]
        canaries = [_canary(s) for s in self.reveals]
        corrected = [_mark(s, CORRECTED, "the parameters used for this measurement were corrected")
                     for s in reversed(self.applied) if not self.kept]
        return sorted([*meter, *self._seals(), *self._keys()]) + module + sorted(self._doubts()) + canaries + corrected

    def has_harmless_correction(self) -> bool:
        """Reports whether a correction applies that changes no value."""
        if self.applied and self.kept:
            return True
        return any("model" in wrong.body and not s.statement.body["parameters"]
                   and not s.statement.body["verification"]
                   for s, wrong in self.corrections)

    def _event(self, stated: Stated, name: str, what: str, since: int = 0) -> Objection:
        time = stated.block_time_unix_nano
        when = "on " + date(time) if time else "in record %d" % stated.index
        if since:
            when = "from %s, as stated %s" % (date(since), when)
        order = "after" if stated.index > self.index else "before"
        recorded = " on " + date(self.recorded) if self.recorded else ""
        text = "%s %s, %s this measurement was recorded%s%s" % (what, when, order, recorded, _reason(stated))
        return Objection(stated.index, name, text)

    def _meter_cause(self, stated: Stated) -> Objection:
        body = stated.statement.body
        if "corrected" in body:
            name, what = "meterCorrected", "a statement about %s was corrected" % self.meter
        elif "model" in body:
            name, what = "meterUnverified", self.meter + " was registered with no verification for part of the period"
        elif body.get("verification"):
            name = "verificationReplaced"
            what = "the verification that covered the capture was replaced by " + body["verification"]["certificate"]
        elif body.get("action") == service.DECOMMISSION:
            name, what = "meterDecommissioned", self.meter + " was decommissioned"
        else:
            name, what = "meterSuspended", self.meter + " was suspended"
        return self._event(stated, name, what, body.get("effective_at_unix_nano", 0))

    def _module_cause(self, stated: Stated) -> Objection:
        body = stated.statement.body
        approved = next(s.statement.body["module"] for s in self.on_module if "module" in s.statement.body)
        module = "module %s %s (%s..)" % (approved["name"], approved["version"], self.claim["algorithm"].hex()[:8])
        if "validity" in body:
            name, what = "moduleValidityChanged", "the approval of %s was given another validity" % module
        elif body["action"] == service.SUPERSEDE:
            name, what = "moduleSuperseded", "%s was superseded by module %s.." % (module, body["successor"].hex()[:8])
        elif body["action"] == service.WITHDRAW:
            name, what = "moduleWithdrawn", "the approval of %s was withdrawn" % module
        else:
            name, what = "moduleSuspended", "the approval of %s was suspended" % module
        return self._event(stated, name, what, body.get("effective_at_unix_nano", 0))

    def _seals(self) -> Iterator[Objection]:
        revoked = {wrong.digest for _, wrong in self.corrections}
        resealed = {s.index: s.statement.body["verification"]["valid_from_unix_nano"] for s in self.on_meter
                    if "reports" in s.statement.body and s.statement.body["verification"]}
        for stated in self.on_meter:
            if stated.statement.body.get("action") != service.SEAL_BROKEN or stated.statement.digest in revoked:
                continue
            intact = stated.statement.body["effective_at_unix_nano"]
            previous = max((index for index in resealed if index < stated.index), default=-1)
            following = min((index for index in resealed if index > stated.index), default=NEVER)
            if stated.index > self.index:
                counts = self.captured > intact if intact else previous < self.index
            else:
                start = intact + 1 if intact else resealed.get(previous, -NEVER)
                counts = following < self.index and overlap(self.period, Span(start, resealed[following]))
            if counts:
                seen = ", last seen intact at %s," % date(intact) if intact else ""
                what = "the seal of %s%s was reported broken" % (self.meter, seen)
                yield self._event(stated, "meterSealBroken", what)

    def _keys(self) -> list[Objection]:
        for stated in (s for s in self.on_meter if s.index > self.index):
            body = stated.statement.body
            if "reports" in body and body["key"]:
                break
            if body.get("action") == service.KEY_COMPROMISED:
                what = "the key of %s was reported compromised" % self.meter
                return [self._event(stated, "meterKeyCompromised", what)]
        return []

    def _doubtable(self) -> Iterator[tuple[str, Span, str, str]]:
        """Yields each subject that a doubt can be about, the times that it affects, an id and a description."""
        module = self.claim["algorithm"].hex()
        yield "meter/" + self.header["meter_id"], Span(), "meterDoubted", "of " + self.meter
        yield "algorithm/" + module, Span(), "moduleDoubted", "measured with module %s.." % module[:8]
        for digest in (self.claim["registration"], self.right_digest):
            yield "statement/" + digest.hex(), Span(), "parametersDoubted", "measured with these parameters"
        for status in (Status(self.amended), Status(s for s in self.amended if s.index < self.index)):
            for digest, covered in status.covered.items():
                yield "statement/" + digest.hex(), covered, "verificationDoubted", "under this verification"

    def _doubts(self) -> Iterator[Objection]:
        last = {s.statement.body["about"]: s for s in self.marks if "about" in s.statement.body}
        times = Span(self.captured, self.captured + 1), self.period
        for about, covered, name, what in self._doubtable():
            for given in last[about].statement.body["spans"] if about in last else []:
                span = Span(given["from_unix_nano"], given["until_unix_nano"] or NEVER)
                if any(overlap(span, covered, time) for time in times):
                    until = "on" if span.end == NEVER else "until " + date(span.end)
                    text = "captures %s from %s %s are in doubt" % (what, date(span.start), until)
                    yield _mark(last.pop(about), name, text)
                    break


def _reason(stated: Stated) -> str:
    reason = stated.statement.body.get("reason")
    return ": " + " ".join(reason.split()) if reason else ""


def _when(stated: Stated) -> str:
    return date(stated.block_time_unix_nano) if stated.block_time_unix_nano else "record %d" % stated.index


def _canary(stated: Stated) -> Objection:
    text = "this is a signal of canary test %s and not a real measurement, as notified body %s revealed on %s"
    body = stated.statement.body
    return Objection(stated.index, CANARY, text % (body["canary_id"], body["notified_body"], _when(stated)))


def _mark(stated: Stated, name: str, what: str) -> Objection:
    return Objection(stated.index, name, "%s%s, as stated on %s" % (what, _reason(stated), _when(stated)))
