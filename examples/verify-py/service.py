"""Finds the statements that put a meter or module out of service (docs/formats.md, "Objections", "Out of service")."""
from bisect import bisect_left
from typing import Any, Iterable, NamedTuple

from marks import Wrong
from standing import Stated
from statements import nanoseconds

SUSPEND, RESUME, SEAL_BROKEN, KEY_COMPROMISED, VERIFIED, DECOMMISSION = range(1, 7)  # MeterAction
WITHDRAW, SUPERSEDE = 3, 4  # AlgorithmAction, which also has SUSPEND and RESUME
NEVER = 2**63


class Span(NamedTuple):
    """Times in nanoseconds, including start and excluding end."""
    start: int = -NEVER
    end: int = NEVER

    def has(self, time: int) -> bool:
        return self.start <= time < self.end


EMPTY = Span(0, 0)


def overlap(*spans: Span) -> bool:
    return max(s.start for s in spans) < min(s.end for s in spans)


def validity(verification: dict[str, Any]) -> Span:
    return Span(verification["valid_from_unix_nano"], verification["valid_until_unix_nano"] or NEVER)


class Times:
    """A measurement's times. A condition changes only at a time that a statement names, so those times and the start
    represent the whole period. A set of them is an integer with one bit for each."""

    def __init__(self, captured: int, period: Span, statements: list[Stated]) -> None:
        named = {period.start}
        for body in (s.statement.body for s in statements):
            named.add(body.get("effective_at_unix_nano", 0))
            named.update(validity(body["verification"]) if body.get("verification") else ())
        self.captured, self.points = captured, sorted({captured, *filter(period.has, named)})

    def inside(self, spans: Iterable[Span]) -> int:
        bits = 0
        for start, end in spans:
            if start < end:
                bits |= (1 << bisect_left(self.points, end)) - (1 << bisect_left(self.points, start))
        return bits

    def join(self, uncovered: int, suspended: int, ended: bool, withdrawn: bool) -> int:
        """Packs two sets of times and two conditions at the capture time into one set."""
        return (uncovered << len(self.points) | suspended) << 2 | ended << 1 | withdrawn


class Status:
    """The state of a meter or module after the statements that were applied so far."""

    def __init__(self, statements: Iterable[Stated] = ()) -> None:
        self.withdrawn, self.ended = False, NEVER
        self.suspensions: list[Span] = []
        self.covered: dict[bytes, Span] = {}  # the verifications or the newest approval, by statement digest
        for stated in statements:
            self.apply(stated)

    def apply(self, stated: Stated) -> None:
        body, digest = stated.statement.body, stated.statement.digest
        if "corrected" in body:
            self._correct(body)
        elif valid := body.get("validity"):
            self.covered = {digest: Span(nanoseconds(valid["notBefore"]), nanoseconds(valid["notAfter"]))}
        elif body.get("verification"):
            self.covered[digest] = validity(body["verification"])
        elif "action" in body:
            act = self._module_action if "algorithm" in body else self._meter_action
            act(body["action"], body["effective_at_unix_nano"])
        entries = list(self.covered.items())
        for (digest, span), (_, following) in zip(entries, entries[1:]):
            if span.end > following.start:
                self.covered[digest] = Span(span.start, following.start)

    def _meter_action(self, action: int, at: int) -> None:
        if action == SUSPEND:
            self.suspensions.append(Span(at))
        elif action == RESUME and self.suspensions:
            self.suspensions[-1] = Span(self.suspensions[-1].start, at)
        elif action == DECOMMISSION:
            self.ended = at

    def _module_action(self, action: int, at: int) -> None:
        """From record version 6, an action replaces the pending ones that contradict it."""
        if action == WITHDRAW:
            self.withdrawn = True
        elif action == SUPERSEDE:
            self.ended = at or NEVER
        else:
            changes = [time for span in self.suspensions for time in span if time != NEVER]
            wanted = int(action == SUSPEND)  # an odd number of changes ends in a suspension
            if len(changes) % 2 == wanted:
                del changes[-1:]
            changes = [time for time in changes if time <= at]
            if len(changes) % 2 != wanted:
                changes.append(at)
            self.suspensions = [Span(*changes[i:i + 2]) for i in range(0, len(changes), 2)]

    def _correct(self, correction: dict[str, Any]) -> None:
        wrong = Wrong(correction)
        action = wrong.body.get("action")
        if correction["verification"] and wrong.digest in self.covered:
            self.covered[wrong.digest] = validity(correction["verification"])
        elif action == VERIFIED:
            self.covered.pop(wrong.digest, None)
        elif action in (RESUME, DECOMMISSION):
            self._meter_action(action, NEVER)
        elif action == SUSPEND:
            if begun := [s for s in self.suspensions if s.start == wrong.body["effective_at_unix_nano"]]:
                self.suspensions.remove(begun[0])

    def conditions(self, times: Times) -> int:
        """Returns a bit for each pair of a condition and a time, which is set if the condition is true."""
        uncovered = times.inside([Span()]) & ~times.inside(self.covered.values())
        return times.join(uncovered, times.inside(self.suspensions), self.ended <= times.captured, self.withdrawn)


def causes(statements: list[Stated], index: int, captured: int, period: Span) -> list[Stated]:
    """Returns each statement since which some condition has been true without interruption. One that precedes
    the measurement, which is record `index`, counts only for a time in the period."""
    status, times, after = Status(), Times(captured, period, statements), [0]
    for stated in statements:
        status.apply(stated)
        after.append(status.conditions(times))
    during = times.inside([period])
    in_period = times.join(during, during, False, False)
    found, lasting = [], after.pop()
    for stated, before in zip(reversed(statements), reversed(after)):
        if stated.index < index:
            lasting &= in_period
        if lasting & ~before:
            found.append(stated)
        lasting &= before
    return found[::-1]
