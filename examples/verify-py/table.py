"""The considered value of a measured one under a national table (docs/formats.md, "National tables")."""
import re

from wire import need

MILLION, LARGEST = 10**6, 10**12
DOWN, HALF_UP, UP = 1, 2, 3


def check(bands: list[dict[str, int]], rounding: int, step: int) -> None:
    """Refuses a table that does not define a considered value for every measured value."""
    need(1 <= len(bands) <= 16 and rounding in (DOWN, HALF_UP, UP) and 1 <= step <= LARGEST, "no table")
    ends = [band["up_to"] for band in bands]
    need(ends[-1] == 0 and ends[:-1] == sorted(set(ends[:-1])) and all(0 < end <= LARGEST for end in ends[:-1]), "bands do not ascend")
    for band in bands:
        need((band["absolute"] == 0) != (band["relative_ppm"] == 0), "a band without exactly one error")
        need(0 <= band["absolute"] <= LARGEST and band["relative_ppm"] <= MILLION, "an error beyond its bound")


def split(value: str) -> tuple[str, str]:
    """Splits a table's `value` into "floor", "round" or "", and the name of the measured value."""
    form = re.fullmatch(r"(floor|round)\((.+)\)", value, re.DOTALL)
    return (form[1], form[2]) if form else ("", value)


def displayed(value: str, step: int, measured: int) -> int:
    """Returns the measured value as a table rounds it first, if its `value` is floor(NAME) or round(NAME)."""
    form = split(value)[0]
    if not form:
        return measured
    return (2 * measured + (step if form == "round" else 0)) // (2 * step) * step


def considered(bands: list[dict[str, int]], rounding: int, step: int, measured: int, error_only_stated: bool = False,
               value: str = "") -> tuple[int, int]:
    """The permissible error in millionths, and the considered value, both in the table's unit and scale."""
    check(bands, rounding, step)
    need(0 <= measured <= LARGEST, "a table holds for 0 to 10^12, not for %d" % measured)
    shown = displayed(value, step, measured)
    band = next((band for band in bands[:-1] if shown <= band["up_to"]), bands[-1])
    error = band["absolute"] * MILLION or shown * band["relative_ppm"]
    add = {DOWN: 0, HALF_UP: step * MILLION // 2, UP: step * MILLION - 1}[rounding]
    exact = shown * MILLION if error_only_stated else max(0, shown * MILLION - error)
    result = (exact + add) // (step * MILLION) * step
    return error, result - step if result > measured and not error_only_stated else result
