"""Decides whether a value may be used, and which one (docs/formats.md, "Periods" to "The tolerance")."""
from decimal import Decimal
from fractions import Fraction
from typing import Any, NamedTuple, Optional, Sequence

import table
import units
from objections import CANARY, CORRECTED, History
from recompute import Material
from service import EMPTY, Span
from statements import Missing
from tolerance import Table, Tables
from wire import Refused, need

SECOND, YEAR_2010 = 10**9, 1262304000
UNSYNCHRONISED, RELATIVE, SYNCHRONISED = 1, 3, 4  # the states of a station's clock
EXTREMES = (-2**63, 2**63 - 1)
UNCERTAINTY = "_expanded_uncertainty"
UNIX_TIME, STARTS, ENDS = "s since 1970", ("begun_at", "starts_at"), ("ended_at", "ends_at")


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

    def defect(self) -> str:
        """Returns why a result with code 0 is invalid, or an empty text. Without a schema, no result is invalid."""
        if self.code or not self.fields:
            return ""
        if len(self.values) != len(self.fields):
            return "it has %d values, and the schema has %d" % (len(self.values), len(self.fields))
        for field, value in zip(self.fields, self.values):
            if value in EXTREMES and field["unit"] != "64 bits":
                return "%s is the lowest or highest integer" % field["name"]
            if value < 0 and field["name"].endswith(UNCERTAINTY):
                return "%s is negative" % field["name"]
        times = [field for field in self.fields if " since " in field["unit"] and field["name"] in STARTS + ENDS]
        if any(field["scale"] or field["unit"] != UNIX_TIME for field in times):
            return "its period is not in whole seconds since 1970"
        if any(field["name"] in STARTS for field in times) != any(field["name"] in ENDS for field in times):
            return "its period lacks a start or an end"
        return ""

    def refused(self) -> bool:
        """Reports whether there is no value. An invalid result counts as a refusal."""
        return bool(self.code or self.defect())

    def uncertainty(self, name: str, unit: str, scale: int) -> Optional[Fraction]:
        """Returns a value's exact uncertainty in the given unit and scale, or None if there is none to convert."""
        for field, value in zip(self.fields, self.values):
            power = units.power_between(field["unit"], unit)
            if field["name"] == name + UNCERTAINTY and power is not None:
                exponent: int = field["scale"] + power - scale
                return value * Fraction(10) ** exponent
        return None

    def mentions_uncertainty(self) -> bool:
        # Python would lower the dotted capital I of Turkish to two characters.
        return any("uncertainty" in field["name"].replace("\u0130", "i").lower() for field in self.fields)

    def clocks(self) -> tuple[int, int]:
        return self.get("begun_clock") or 0, self.get("ended_clock") or 0

    def period(self, captured: int) -> Optional[Span]:
        """Returns None if the result has no period, and EMPTY if the period is unusable."""
        b = self.quantity(UNIX_TIME, 0, *STARTS)
        e = self.quantity(UNIX_TIME, 0, *ENDS)
        if self.refused() or b is None or e is None:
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
    tables: Tables
    late: bool
    whole: bool  # step 15 is verified
    signers_replaced: bool
    development: bool
    known_until: str
    lacks_register: bool  # there is a header for a register file, but no usable one


class Choice(NamedTuple):
    """The value to use, or why a value lacks its tolerance."""
    use: str = "none"
    value: Optional[dict[str, Any]] = None
    unproven: bool = False  # the files do not show which table is in force, if any
    unfit: bool = False  # the named table was not in force, or gives no considered value
    too_uncertain: bool = False  # it is unfit because the uncertainty exceeds the permissible error


def unverified(outcome: str, beyond_epoch: bool) -> dict[str, Any]:
    caveats = _applying(signedBeyondEpoch=beyond_epoch)
    return {"assessment": {"outcome": outcome, "also": [], "use": "none", "caveats": caveats, "objections": []},
            "value": None}


def assess(f: Findings, notes: list[str]) -> dict[str, Any]:
    """Returns the fields "assessment" and "value" of a report. It explains an invalid or a missing result in notes."""
    objections = f.history.objections()
    ids = {o.id for o in objections}
    outcomes = _applying(refused=f.result.refused(), late=f.late, canary=CANARY in ids,
                         contested=ids - {CANARY, CORRECTED}, corrected=CORRECTED in ids)
    if f.result.defect():
        notes.append("the module's result is invalid: " + f.result.defect())
    corrected = outcomes == ["corrected"]
    choice = Choice()
    if not outcomes and not f.signers_replaced:
        choice = _certified(f)
    elif corrected and not f.signers_replaced:
        try:
            choice = _recalculated(f)
        except (Missing, Refused) as err:
            notes.append("the value cannot be recalculated: %s" % err)
    dated = f.whole and not f.signers_replaced
    outcome, *also = outcomes + _applying(unknown=not dated or choice.unproven) or ["unchallenged"]
    if "unknown" in (outcome, *also) or f.history.header["status_flags"]:
        choice = choice._replace(use="none", value=None)
    found = {"outcome": outcome, "also": also, "use": choice.use,
             "caveats": _caveats(f) + _applying(toleranceUnknown=choice.unproven or choice.unfit,
                                                tooUncertain=choice.too_uncertain),
             "objections": [o._asdict() for o in objections], "missing": _missing(f, corrected, choice)}
    if dated:
        found["asOf"] = f.known_until
    return {"assessment": found, "value": choice.value}


def _missing(f: Findings, corrected: bool, choice: Choice) -> list[str]:
    lacks_table = corrected and f.tables.needed()
    incomplete = not f.whole or choice.unproven and not lacks_table
    return _applying(standing=incomplete and not f.lacks_register, register=incomplete and f.lacks_register,
                     table=lacks_table, bundle=corrected and f.material.vector is None)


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
        importerOnly=not result.refused() and result.get("signatures_checked") == 0,
        countsOnly=not result.refused() and result.get("counted_intervals") is not None,
        periodUnknown=result.period(f.history.captured) == EMPTY,
        registrationCorrected=f.history.has_harmless_correction())


def _certified(f: Findings) -> Choice:
    if not f.whole and f.tables.ever_named and not f.tables.in_force.get(f.tables.certified):
        return Choice(unproven=True)
    return _choose("certified", f.result, f.tables, f.tables.certified)


def _recalculated(f: Findings) -> Choice:
    result = f.result._replace(values=f.material.recalculate(f.history.right))
    need(not result.defect(), "with the right parameters, the module's result is invalid: " + result.defect())
    return _choose("recalculated", result, f.tables, f.tables.corrected)


def _choose(use: str, result: Result, tables: Tables, name: Optional[str]) -> Choice:
    if name not in tables.in_force:
        return Choice(unproven=True)
    if not name:
        return _measured(use, result)
    t = tables.in_force[name]
    return apply_table(use, result, t) if t else Choice(unfit=True)


def apply_table(use: str, result: Result, t: Table) -> Choice:
    """Returns a result's considered value under the table t, or why it has none."""
    name = table.split(t["value"])[1]
    measured = result.quantity(t["unit"], t["scale"], name)
    if measured is None or measured > table.LARGEST:
        return _measured(use, result) if t["error_only_stated"] else Choice(unfit=True)
    if measured < 0:
        return Choice(unfit=True)

    error, considered = table.considered(t["bands"], t["rounding"], t["step"], measured, t["error_only_stated"],
                                         t["value"])
    if not t["error_only_stated"]:
        uncertainty = result.uncertainty(name, t["unit"], t["scale"])
        if uncertainty is None and result.mentions_uncertainty():
            return Choice(unfit=True)
        if uncertainty is not None and uncertainty * table.MILLION > error:
            return Choice(unfit=True, too_uncertain=True)
    text = "%s (%s)" % (_text("considered " + name, considered, t), _text("measured", measured, t))
    return Choice(use, {"measured": list(result.values), "considered": considered, "text": text})


def _measured(use: str, result: Result) -> Choice:
    """Returns a result from which no tolerance is to be deducted."""
    text = "%s, in unknown units" % list(result.values)
    if result.fields and result.values:
        text = _text(result.fields[0]["name"], result.values[0], result.fields[0])
    return Choice(use, {"measured": list(result.values), "considered": None, "text": text})


def _text(name: str, number: int, field: dict[str, Any]) -> str:
    unit = "" if field["unit"] == "1" else " " + field["unit"]
    return "{} {:f}{}".format(name, Decimal(number).scaleb(field["scale"]), unit)
