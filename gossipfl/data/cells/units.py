"""Recognises units in their spellings, and converts between them."""

import re
import unicodedata
from functools import lru_cache
from typing import Final

from gossipfl.common.vocabulary.names import name_key, split_unit
from gossipfl.common.vocabulary.quantities import has_doubtful_unit, quantities_in, split_bare_unit
from gossipfl.data.cells.unit_table import ALIASES, DIFFERENCE, TEMPERATURE, UNITS, USUAL
from gossipfl.data.cells.unit_table import DEGREES as DEGREES

# Only their case tells these from each other.
_MEGA: Final = re.compile(r"[ _.-](MWh?|mWh)$")
# In brackets, these are more often a phase, a kind of current, a calibration or a variance.
_REMARKS: Final = frozenset({"B", "N", "S", "T", "d", "t", "ac", "ha", "st", "cal", "var", "ratio"})
# Their m is no prefix, or no sensor has the other one.
_CASELESS: Final = ("min", "mph", "mbar", "rpm", "ppm", "mmhg")


def _spelling(text: str) -> str:
    """Equal for µ, μ and u, for m³, m^3 and m3, and for all dots of a product. Case stays."""
    plain = unicodedata.normalize("NFKC", text).strip().replace("^", "")
    return re.sub("[·*]", "⋅", re.sub("^u(?=[A-Za-z])", "μ", plain))


def _by_lower_case() -> dict[str, str]:
    """Loggers write KWH and hpa. Where case tells two units apart, neither is guessed."""
    found: dict[str, str] = {}
    for unit in UNITS:
        key = name_key(unit)
        found[key] = "" if key in found else unit
    # No sensor measures megavolts, kilonewtons or picoamperes and writes them in lower case.
    found |= {unit.lower(): unit for unit in ("mV", "Pa", "kn", "ms", "s", "MWh")}
    return found | {name_key(alias): unit for unit, names in ALIASES.items() for alias in names}


_EXACT: Final = {_spelling(unit): unit for unit in UNITS}
_FOLDED: Final = _by_lower_case()
# In mVAr and MHZ, the first letter tells milli from mega.
_BY_PREFIX: Final = {
    unit[0] + unit[1:].lower(): unit for unit in UNITS if unit[0] in "mM" and unit[2:]
}


@lru_cache(1024)
def _symbol(text: str) -> str:
    prefixed = None if text.islower() else _BY_PREFIX.get(text[:1] + text[1:].lower())
    return _EXACT.get(_spelling(text)) or _FOLDED.get(name_key(text)) or prefixed or ""


def stated_unit(text: str) -> str:
    """The symbol of a unit that a device or a user states, or "" if it is not known.

    Another case is accepted unless it can be another unit: Mm is no mm, Mb no MB, and H no hour.
    """
    text = text.strip()
    unit = _symbol(text) if len(text) <= 40 else ""
    is_recased = text != unit and text.lower() == unit.lower() and text.lower() not in _CASELESS
    if not is_recased:
        return unit
    changed = {own for own, right in zip(text, unit, strict=True) if own != right}
    if text.isupper():
        return "" if text in ("G", "H", "M", "ML") else unit
    return unit if changed.isdisjoint("mMb") else ""


def find_unit(text: str) -> str:
    """The symbol of a usual unit, or "". For texts that need not be units, as in names."""
    unit = _symbol(text.strip()) if len(text) <= 40 else ""
    return unit if unit in USUAL else ""


@lru_cache(maxsize=256)  # each file of a folder asks many times
def unit_of_name(column: str) -> str:
    """The unit in a column's name, such as "power [W]" or "consumption_kWh", or ""."""
    unit = suggested_unit(column)
    return "" if has_doubtful_unit(column, quantity_of(unit)) else unit


@lru_cache(maxsize=256)
def suggested_unit(column: str) -> str:
    """`unit_of_name`, or a doubtful one, which counts only with further evidence."""
    rest, behind = split_unit(column)
    mega = _MEGA.search(rest)
    within = mega[1] if mega else find_unit(split_bare_unit(rest)[1])
    has_phases = {"energy", "power", "voltage"} & quantities_in(rest)
    if behind in ("A", "C") and (within or has_phases):
        return within
    stated = "" if stated_unit(behind) in _REMARKS else stated_unit(behind)
    return find_unit(behind) or stated or within or find_unit(split_bare_unit(behind)[1])


def quantity_of(unit: str) -> str:
    """What a unit measures, such as "energy", or "" for an unknown one."""
    return UNITS[unit].quantity if unit in UNITS else ""


def measures_time(unit: str) -> bool:
    """Whether durations such as 0:45:12 can have this unit."""
    return quantity_of(unit) == "duration"


def conversion(given: str, wanted: str) -> tuple[float, float] | None:
    """(factor, offset) from one symbol to another, or None for different quantities.

    If one is a difference of temperatures, so is the other: 9 °F are 5 Δ°C.
    """
    if given == wanted or not given or not wanted:
        return 1.0, 0.0
    if given not in UNITS or wanted not in UNITS:
        return None
    (quantity, factor, offset) = UNITS[given]
    (other, divisor, shift) = UNITS[wanted]
    if {quantity, other} == {TEMPERATURE, DIFFERENCE}:
        return factor / divisor, 0.0
    return (factor / divisor, (offset - shift) / divisor) if quantity == other else None


def scale_between(given: str, wanted: str) -> tuple[float, float] | None:
    """`conversion` for units as devices spell them."""
    return conversion(stated_unit(given) or given, stated_unit(wanted) or wanted)
