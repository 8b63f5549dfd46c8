"""Converts an uncertainty to the unit of its value (docs/formats.md, "National tables")."""
from typing import Optional

PREFIXES = {"G": 9, "M": 6, "k": 3, "h": 2, "": 0, "d": -1, "c": -2, "m": -3, "u": -6, "\u00b5": -6, "\u03bc": -6,
            "n": -9}
SI_UNITS = "m g s A K mol cd Hz N Pa J W C V F Ohm \u03a9 S T lx Bq Gy Sv L Wh VA var varh VAh Ah bar".split()

# Each known unit, as a base unit and a power of ten.
KNOWN = {prefix + unit: (unit, power) for prefix, power in PREFIXES.items() for unit in SI_UNITS}
KNOWN.update({prefix + "l": ("L", power) for prefix, power in PREFIXES.items()})
KNOWN.update({"t": ("g", 6), "m3": ("L", 3), "m³": ("L", 3), "dm3": ("L", 0), "cm3": ("L", -3), "cm³": ("L", -3),
              "%": ("1", -2), "permille": ("1", -3), "‰": ("1", -3), "ppm": ("1", -6)})


def _split(unit: str) -> tuple[str, int]:
    """Returns a unit's base unit and power of ten. Only the part before the first slash can have a power."""
    above, slash, below = unit.partition("/")
    base, power = KNOWN.get(above, (above, 0))
    return base + slash + below, power


def power_between(source: str, target: str) -> Optional[int]:
    """Returns the power of ten by which the unit source exceeds the unit target, or None if there is none."""
    if source == target:
        return 0
    source_base, source_power = _split(source)
    target_base, target_power = _split(target)
    if source_base != target_base or source_base == "1":  # between 1, % and ppm, an uncertainty may be relative
        return None
    return source_power - target_power
