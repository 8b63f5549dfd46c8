"""Decides whether a value may be used, and which one (docs/formats.md, "Periods", "Outcome and value to use")."""
from decimal import Decimal
from typing import Any, NamedTuple, Optional, Sequence

import table
from objections import CANARY, CORRECTED, History
from recompute import Material
from service import EMPTY, Span
from statements import Missing
from wire import Refused

SECOND, YEAR_2010 = 10**9, 1262304000
UNSYNCHRONISED, RELATIVE, SYNCHRONISED = 1, 3, 4  # the states of a station's clock


class Result(NamedTuple):
    """A module's output, with the fields of the approved schema. Without an approval there are no fields."""
    code: int
    values: Sequence[int]
    fields: list[dict[str, Any]]

    def get(self, name: str) -> Optional[int]:
        return next((value for field, value in zip(self.fields, self.values) if field["name"] == name), None)

    def quantity(self, unit: str, scale: int, *names: str) -> Optional[int]:
        """Returns the last value that has this unit and scale, and one of these names."""
        found = [value for field, value in zip(self.fields, self.values)
                 if field["name"] in names and (field["unit"], field["scale"]) == (unit, scale)]
        return found[-1] if found else None

    def clocks(self) -> tuple[int, int]:
        return self.get("begun_clock") or 0, self.get("ended_clock") or 0

    def period(self, captured: int) -> Optional[Span]:
        """Returns None if the result has no period, and EMPTY if the period is unusable."""
        b = self.quantity("s since 1970", 0, "begun_at", "starts_at")
        e = self.quantity("s since 1970", 0, "ended_at", "ends_at")
        if self.code or b is None or e is None:
            return None
        bad_clock = self.get("time_error") or UNSYNCHRONISED in self.clocks()
        if b < YEAR_2010 or e < b or b * SECOND > captured or bad_clock:
            return EMPTY
        return Span(b * SECOND, max(b * SECOND + 1, min(e * SECOND, captured)))


class Findings(NamedTuple):
    """What the steps established about a verified file."""
    result: Result
    history: History
    material: Material
    national_table: Optional[dict[str, Any]]
    late: bool
    whole: bool  # step 15 is verified
    signers_replaced: bool
    development: bool


def unverified(outcome: str) -> dict[str, Any]:
    return {"assessment": {"outcome": outcome, "also": [], "use": "none", "caveats": [], "objections": []},
            "value": None}


def assess(f: Findings, notes: list[str]) -> dict[str, Any]:
    """Returns the fields "assessment" and "value" of a report. A failed recalculation adds its cause to notes."""
    objections = f.history.objections()
    ids = {o.id for o in objections}
    outcome, *also = _applying(
        refused=f.result.code, late=f.late, canary=CANARY in ids, contested=ids - {CANARY, CORRECTED},
        corrected=CORRECTED in ids, unknown=not f.whole or f.signers_replaced) or ["unchallenged"]
    use, value = "none", None
    if outcome in ("unchallenged", "unknown") and not f.signers_replaced:
        use, value = "certified", _value(f.result, f.national_table)
    elif outcome == "corrected" and not f.signers_replaced:
        try:
            use, value = "recalculated", _recalculated(f)
        except (Missing, Refused) as err:
            notes.append("the value cannot be recalculated: %s" % err)
    return {"assessment": {"outcome": outcome, "also": also, "use": use, "caveats": _caveats(f),
                           "objections": [o._asdict() for o in objections]}, "value": value}


def _applying(**conditions: object) -> list[str]:
    return [name for name, applies in conditions.items() if applies]


def _caveats(f: Findings) -> list[str]:
    header, result = f.history.header, f.result
    synchronised = header["clock_sync"] != 3
    if any(result.clocks()):
        synchronised = result.clocks() in ((SYNCHRONISED, SYNCHRONISED), (SYNCHRONISED, RELATIVE))
    return _applying(
        signersReplaced=f.signers_replaced,
        developmentNetwork=f.development,
        clockNotSynchronised=not synchronised,
        statusFlags=header["status_flags"],
        importerOnly=result.code == 0 and result.get("signatures_checked") == 0,
        countsOnly=result.code == 0 and result.get("counted_intervals") is not None,
        periodUnknown=result.period(f.history.captured) == EMPTY,
        registrationCorrected=f.history.remarks())


def _recalculated(f: Findings) -> dict[str, Any]:
    right, t = f.history.right, f.national_table
    result = f.result._replace(values=f.material.recalculate(right))
    return _value(result, t if t and right and right["national_table"] == t["table_id"] else None)


def _value(result: Result, t: Optional[dict[str, Any]]) -> dict[str, Any]:
    """Returns a result's values, its considered value under the table t, and the value to use as text."""
    considered, text = None, "%s, in unknown units" % list(result.values)
    if result.fields and result.values:
        text = _text(result.fields[0]["name"], result.values[0], result.fields[0])
    if t:
        name = table.split(t["value"])[1]
        measured = result.quantity(t["unit"], t["scale"], name)
        if measured is not None and 0 <= measured <= table.LARGEST:
            _, considered = table.considered(t["bands"], t["rounding"], t["step"], measured, t["error_only_stated"],
                                             t["value"])
            text = "%s (%s)" % (_text("considered " + name, considered, t), _text("measured", measured, t))
    return {"measured": list(result.values), "considered": considered, "text": text}


def _text(name: str, number: int, field: dict[str, Any]) -> str:
    unit = "" if field["unit"] == "1" else " " + field["unit"]
    return "{} {:f}{}".format(name, Decimal(number).scaleb(field["scale"]), unit)
