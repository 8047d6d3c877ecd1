"""Opens the objects and lists among a request's readings, as those of a sensor's message."""

from typing import Final, NamedTuple

from gossipfl.common.vocabulary.names import split_unit
from gossipfl.data.cells.times import read_clock
from gossipfl.data.cells.units import stated_unit, unit_of_name
from gossipfl.data.records.documents.layouts import time_key
from gossipfl.data.records.documents.leaves import TOO_MANY, flatten
from gossipfl.data.records.keys import SECRET, TIME, UNIX_S_MIN, why_no_reading
from gossipfl.data.records.values import LeftOut, Quantity
from gossipfl.data.sampling.origin import DATED_FROM_S
from gossipfl.jobs.calls.limits import READINGS_MAX, UNFIT, Document, Refusal

_NESTED: Final = frozenset({dict, list})
FOR_SEVERAL_ROWS: Final = (
    "For several rows, send a list of requests; in Python, pass a data frame or a list of dicts"
)


class FlatRow(NamedTuple):
    """readings: by names such as "weather.wind".  opened: the keys of objects and lists.

    parts: the names of their readings.  left_out: those of their other members.
    unusual: the readings that need checks. The others are floats too small for a Unix time.
    """

    readings: Document
    unusual: Document
    opened: tuple[str, ...] = ()
    parts: tuple[str, ...] = ()
    left_out: tuple[str, ...] = ()


def flatten_row(row: Document) -> FlatRow:
    """Plain members stay as they are, and have the first right to their names. Raises Refusal."""
    unusual = _find_unusual(row)
    nested = {key: value for key, value in unusual.items() if type(value) in _NESTED}
    if not nested:
        return FlatRow(row, unusual)
    _check_single(nested)
    readings = {key: value for key, value in row.items() if key not in nested}
    parts = []
    left_out = [key for key, value in nested.items() if not value]
    for name, leaf in flatten(nested).items():
        heading = name or "value"
        value = leaf
        if isinstance(leaf, Quantity):
            heading = _with_unit(heading, leaf.unit)
            value = leaf.raw
        if leaf == TOO_MANY or len(readings) >= READINGS_MAX:
            left_out.append("*")
            break
        if heading in readings or not _is_reading(name, value):
            left_out.append(heading)
        else:
            readings[heading] = value
            parts.append(heading)
    return FlatRow(readings, _find_unusual(readings), tuple(nested), tuple(parts), tuple(left_out))


def _find_unusual(row: Document) -> Document:
    return {key: x for key, x in row.items() if type(x) is not float or not abs(x) < UNIX_S_MIN}


def _check_single(nested: Document) -> None:
    """Refuses the columns of a table, of which `flatten` would keep only the newest row."""
    lengths = {key: len(value) for key, value in nested.items() if type(value) is list}
    count = lengths.pop(time_key(nested) or "", 0)
    if count > 1 and count in lengths.values():
        reason = f"these are the columns of {count} rows, but a request has one"
        raise Refusal("readings", f"{reason}. {FOR_SEVERAL_ROWS}", UNFIT)


def _with_unit(name: str, unit: str) -> str:
    """The name of a value that states its unit, which overrules a unit in the name."""
    if not unit or unit_of_name(name) == (stated_unit(unit) or unit):
        return name
    rest, behind = split_unit(name)
    ends_with_unit = bool(behind) and stated_unit(behind) == unit_of_name(name) != ""
    return f"{rest if ends_with_unit else name} [{unit}]"


def _is_reading(name: str, value: object) -> bool:
    """Ids and settings can be inputs of a program's model. So can the time of the whole row."""
    if isinstance(value, LeftOut) or type(value) in _NESTED:
        return False
    number = float(value) if type(value) is int and abs(value) < 2**63 else value
    reason = why_no_reading(name, number)
    return reason != SECRET and not (reason == TIME and "." in name and _is_moment(number))


def _is_moment(value: object) -> bool:
    """A small number is a duration, such as the time in an oven. A time of day is a reading."""
    if isinstance(value, str):
        return read_clock(value) is None
    return isinstance(value, float) and value >= DATED_FROM_S
