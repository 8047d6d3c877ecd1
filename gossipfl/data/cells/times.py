"""Converts the times of a column to seconds.

Times with a time zone, and counts since 1970, give seconds in UTC. Times without a zone give
seconds of the local clock, counted as if it were UTC.
"""

import math
import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Final, Literal

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.time_units import DAY_S
from gossipfl.data.cells.day_first import DayFirst
from gossipfl.data.cells.moments import Parts, are_stamps, read_parts, zone_s
from gossipfl.errors import DataError

# Dates whose intervals vary this many times more than in another order are read in that one.
UNEVEN: Final = 3.0

Seconds = NDArray[np.float64]
Order = Literal["ymd", "dmy", "mdy"]
# Formats that NumPy parses, with a group for the time zone.
_UNIFORM: Final = re.compile(
    r"\d{4}-\d\d-\d\d(?:[ T]\d\d:\d\d(?::\d\d(?:[.,]\d{1,6})?)?)?( ?Z| UTC|[-+]\d\d:?(?:\d\d)?)?"
)

_OPEN: Final = re.compile(r"\s*\d{1,5}:\d\d\s*")


UNKNOWN: Final = DayFirst()


def parse_times(
    cells: Sequence[str], where: str, day_first: DayFirst = UNKNOWN
) -> tuple[Seconds, bool]:
    """Seconds f64[n], with NaN for missing times, and whether they are in UTC.

    day_first: if unknown, it is derived from the dates. Raises DataError if
    the dates are ambiguous and the order matters.
    """
    fast = parse_uniform(cells)
    if fast is not None:
        return fast
    known = {cell: read_parts(cell) for cell in set(cells)}
    parts = [known[cell] for cell in cells]
    found = [part for part in parts if part is not None]
    order = _order(found, day_first, where)
    seconds = [math.nan if part is None else _to_seconds(part, order) for part in parts]
    return np.array(seconds), any(part.zone_s is not None for part in found)


def shown_order(cells: Sequence[str], seconds: Seconds) -> tuple[bool | None, str, bool]:
    """How `parse_times` read dates such as 3/4/2025.

    Returns whether the day is first, the first of these dates, and whether it is the only day and
    can be in two months. Without such dates, the order is None.
    """
    step = 1 + len(cells) // 200
    if are_stamps(cells[::step]):
        return None, "", False
    days = np.unique(seconds[~np.isnan(seconds)] // DAY_S)
    for place in range(0, len(cells), step):
        part = read_parts(cells[place])
        second = float(seconds[place])
        if part and part.date and not part.named and not part.divider.startswith("."):
            orders = _to_seconds(part, "dmy"), _to_seconds(part, "mdy")
            if orders[0] != orders[1] and second in orders:
                is_open = days.size == 1 and not any(map(math.isnan, orders))
                return second == orders[0], cells[place].strip(), is_open
    return None, "", False


def is_open_clock(text: str) -> bool:
    """Whether a duration such as 35:52 can have hours and minutes, or minutes and seconds."""
    return _OPEN.fullmatch(text) is not None or not text.strip()


def parse_uniform(cells: Sequence[str]) -> tuple[Seconds, bool] | None:
    """The same for formats that NumPy parses, which is much faster; None for other formats."""
    match = _UNIFORM.fullmatch(next(iter(cells), "").strip())
    if match is None:
        return None
    ending = match[1] or ""
    cells = [cell.strip() for cell in cells]
    if ending:
        if not all(cell.endswith(ending) for cell in cells):
            return None
        cells = [cell[: -len(ending)] for cell in cells]
    text = "".join(cells)
    if any(mark in text for mark in '+Zz"') or text.count("-") > 2 * len(cells):
        return None  # some cells have another zone, or a stray quote
    if "," in text:
        cells = [cell.replace(",", ".") for cell in cells]
    try:
        times = np.array(cells, dtype="datetime64[us]")
    except ValueError:
        return None
    seconds: Seconds = times.astype(np.int64) / 1e6 - zone_s(ending)
    seconds[np.isnat(times)] = math.nan
    return seconds, bool(ending)


def _order(parts: Sequence[Parts], day_first: DayFirst, where: str) -> Order:
    """The order of day, month and year."""
    dates = {part.date for part in parts if part.date is not None and not part.named}
    known: tuple[Order, ...] = ("dmy", "mdy", "ymd")
    orders = [order for order in known if all(_is_date(date, order) for date in dates)]
    if not dates or len(orders) < 2:
        return orders[0] if orders and dates else "ymd"
    is_dotted = any(part.divider.startswith(".") for part in parts) and "dmy" in orders
    first = True if is_dotted else day_first.earlier
    first = first if day_first.option is None else day_first.option
    if first is not None and {"dmy", "mdy"} <= set(orders):
        return "dmy" if first else "mdy"
    if is_dotted:
        return "dmy"
    return _most_regular(parts, orders, where)


def _is_date(date: tuple[int, int, int], order: Order) -> bool:
    year, month, day = _arranged(date, order)
    return 1 <= month <= 12 and 1 <= day <= 31 and (year < 100 or year > 1900)


def _arranged(date: tuple[int, int, int], order: Order) -> tuple[int, int, int]:
    """(year, month, day)."""
    first, second, third = date
    if order == "ymd":
        return first, second, third
    return (third, second, first) if order == "dmy" else (third, first, second)


def _most_regular(parts: Sequence[Parts], orders: Sequence[Order], where: str) -> Order:
    """Of several possible orders, the one with the most regular times."""
    roughness = {}
    unevenness = {}
    for order in orders:
        steps = np.abs(np.diff([_to_seconds(part, order) for part in parts]))
        roughness[order] = float(steps.sum())
        moving = steps[steps > 0]
        unevenness[order] = float(moving.mean() / np.median(moving)) if moving.size else 1.0
    # The first days of successive months are also the first days of January, year by year.
    even = UNEVEN * min(unevenness.values())
    orders = [order for order in orders if unevenness[order] <= even]
    first = parts[0].date or (0, 0, 0)
    # All rows are of one day: the newest date is the most likely one.
    best = min(orders, key=lambda order: (roughness[order], -_arranged(first, order)[0]))
    tied = [order for order in orders if roughness[order] == roughness[best]]
    if len(tied) > 1 and len({part.date for part in parts}) > 1:
        text = "/".join(map(str, parts[0].date or ()))
        raise DataError(
            f"{where}: {text} can be a day in two months; say --day-first or --no-day-first"
        )
    return best


def _to_seconds(part: Parts, order: Order) -> float:
    if part.date is None:
        return part.seconds
    if part.named:
        order = "ymd" if part.date[2] <= 31 < part.date[0] else "dmy"
    year, month, day = _arranged(part.date, order)
    if year < 100:
        year += 2000 if year < 70 else 1900
    if not (1 <= month <= 12 and 1 <= day <= 31):
        return math.nan
    return (_days(year, month) + day - 1) * DAY_S + part.seconds - (part.zone_s or 0.0)


@lru_cache(maxsize=4096)
def _days(year: int, month: int) -> int:
    """Days from 1970-01-01 to the first day of this month."""
    return int(np.datetime64(f"{year:04d}-{month:02d}-01", "D").astype(np.int64))
