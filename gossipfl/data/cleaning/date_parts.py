"""Finds dates and times that are spread over several columns of numbers."""

from collections.abc import Collection, Sequence
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.times import PARTS, part_named
from gossipfl.data.cells.wallclock import change_nights
from gossipfl.data.table import Column

DATE: Final = ("year", "month", "day")
ORDINAL: Final = ("year", "day of year")


def part_names(names: Collection[str]) -> dict[str, str]:
    """ "year", "month" and so on -> the column that can have it, by its name."""
    found: dict[str, str] = {}
    for name in names:
        if (part := part_named(name)) is not None:
            found.setdefault(part, name)
    return found


def find_parts(columns: Sequence[Column]) -> dict[str, Column]:
    """The columns of numbers that are parts of a date or of a time of day."""
    numbers = {column.name: column for column in columns if column.kind == "numbers"}
    named = part_names(numbers)
    found = {part: numbers[name] for part, name in named.items() if _is_part(part, numbers[name])}
    date = next((each for each in (DATE, ORDINAL) if set(each) <= found.keys()), ())
    unused = {*DATE, *ORDINAL} - {*date}
    found = {part: column for part, column in found.items() if part not in unused}
    return found if "hour" in found or DATE[0] in found else {}


def _is_part(part: str, column: Column) -> bool:
    values = column.numbers()
    values = values[np.isfinite(values)]
    low, high, _ = PARTS[part]
    if not values.size or values.min() < low or values.max() > high:
        return False
    return bool((values == np.floor(values)).all())


def dates_of(parts: dict[str, Column]) -> NDArray[np.float64] | None:
    """f64[n]: seconds at the start of each row's day, or None without all parts of a date."""
    if set(DATE) <= parts.keys():
        year, month, day = (parts[part].numbers() for part in DATE)
    elif set(ORDINAL) <= parts.keys():
        year, day = (parts[part].numbers() for part in ORDINAL)
        month = np.ones(len(year))
    else:
        return None
    known = np.isfinite(year + month + day)
    months = np.where(known, 12 * (year - 1970) + month - 1, 0).astype("datetime64[M]")
    days = months.astype("datetime64[D]").astype(np.int64) + np.where(known, day, 1) - 1
    return np.where(known, days * DAY_S, np.nan)


def clock_of(parts: dict[str, Column], dates: NDArray[np.float64]) -> NDArray[np.float64]:
    """f64[n]: seconds since midnight of each row. Hours can count from 0 or from 1."""
    if "hour" not in parts:
        return np.zeros(len(dates))
    hours = parts["hour"].numbers()
    if np.nanmin(hours) == 1 and np.nanmax(hours) >= 24:
        hours = _without_changes(hours, dates)
    seconds = 3600 * hours
    for part, length in (("minute", 60), ("second", 1)):
        if part in parts:
            seconds = seconds + length * parts[part].numbers()
    return seconds


def _without_changes(hours: NDArray[np.float64], dates: NDArray[np.float64]) -> NDArray[np.float64]:
    """Hours by the clock, from numbers that count the hours of a day.

    A day has 25 hours at the end of summer time, and 23 at its beginning.
    """
    known = np.where(np.isfinite(dates), dates, 0.0)
    days, places = np.unique(known, return_inverse=True)
    last = np.zeros(len(days))
    np.maximum.at(last, places, np.nan_to_num(hours))
    change = change_nights(days + 3600)
    moved = np.where(last == 25, -1, np.where((last == 23) & change, 1, 0))[places]
    return hours + np.where(hours > 2 + (moved < 0), moved, 0)
