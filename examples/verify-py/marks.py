"""Corrections and doubts (docs/formats.md, "Corrections" and "What became of it"): what a notified body said later of its own
statements on a meter, and of captures that may be wrong. They mark a measurement and decide nothing."""
import time
from typing import Any

from statements import STATEMENT, Missing, Statement, parse_record, payload_type
from wire import need

CORRECTION, DOUBT = STATEMENT % "correction", STATEMENT % "doubt"
CORRECTABLE = {STATEMENT % ("meter-" + name) for name in ("registration", "parameters", "status", "reverification")}


def date(unix_nano: int) -> str:
    seconds, rest = divmod(unix_nano, 10**9)
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(seconds)) + (".%09d" % rest if rest else "").rstrip("0") + "Z"


class Wrong:
    """The statement that a correction is about."""

    def __init__(self, correction: dict[str, Any]) -> None:
        item = correction["corrected"]
        need(item and payload_type(item) in CORRECTABLE, "a correction has no statement that can be corrected")
        statement = Statement(item["record"], payload_type(item))
        self.body, self.digest = statement.body, statement.digest


def opened(verifier, stated):
    """A bundle's corrections and doubts: each about this meter or what it is in doubt about, on one subject without a gap."""
    items, header = (verifier.bundle["standing"] or {"corrections": []})["corrections"], verifier.header
    verifier.ascending(items)
    found, before = [], {}
    for item in items:
        kind = parse_record(verifier.proven(item, "correction"), "statement")["payload_type"]
        need(kind in (CORRECTION, DOUBT), "a statement of type %s among the corrections" % kind)
        s = verifier.statement(item, kind)
        subject = "doubt/" + s.body["about"] if kind == DOUBT else "correction/" + header["meter_id"]
        s.check_place(header["network_id"], subject)
        if kind == CORRECTION:
            Wrong(s.body)  # refuses a malformed one
        number, last = before.get(subject, (0, b""))
        place = s.body["header"]
        if place["sequence"] > number + 1:
            raise Missing("the bundle has no statement %d on %s" % (number + 1, subject))
        need(place["sequence"] == number + 1 and place["predecessor"] == last, "statement %d on %s follows another" % (number + 1, subject))
        verifier.accepted(s, item["index"])
        before[subject] = number + 1, s.digest
        found.append(stated(item["index"], 0, s))
    return found
