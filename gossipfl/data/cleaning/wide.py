"""Converts tables whose columns are times to tables with one row per time.

Energy suppliers export one row per day, with a column for each time of day. Home Assistant's
energy dashboard exports one row per sensor, with a column for each date and time.
"""

import itertools
import re
from collections.abc import Collection, Mapping
from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.times import NUMBERED_PERIOD
from gossipfl.data.cells.moments import read_parts
from gossipfl.data.cells.times import parse_times
from gossipfl.data.cells.words import Names
from gossipfl.data.cleaning.periods import ends_at_midnight
from gossipfl.data.table import Column, Table, count_rows, number_column

# a day in steps of two hours
COLUMNS_MIN: Final = 12
# a week of days
MOMENTS_MIN: Final = 7
SERIES_MAX: Final = 4096
VALUE: Final = "value"
# 00:30, 0:30 - 1:00, 12:30 AM, kWh 00h30
_TIMED: Final = re.compile(
    r"\D*?(\d{1,2})[:.h](\d\d)(?::\d\d)?\s*([ap]m)?"
    r"(?:\s*(?:-|–|to|bis|à)\s*\d{1,2}[:.h]\d\d(?::\d\d)?\s*(?:[ap]m)?)?\D*",
    re.IGNORECASE,
)


def times_of_day(header: Collection[str]) -> dict[str, float]:
    """Columns for times of day -> seconds since midnight.

    {} unless they cover a whole day in equal steps.
    """
    if len(header) < COLUMNS_MIN:
        return {}
    found = {name: time for name in header if (time := _time_of(name)) is not None}
    if len(found) < COLUMNS_MIN:
        numbers = {
            name: int(m[1]) for name in header if (m := NUMBERED_PERIOD.fullmatch(name.strip()))
        }
        if len(numbers) not in (24, 48, 96) or min(numbers.values()) > 1:
            return {}
        found = {name: DAY_S / len(numbers) * number for name, number in numbers.items()}
    times = list(found.values())
    if times[-1] == 0 and times[-2] > times[0]:  # 24:00
        found[list(found)[-1]] = times[-1] = DAY_S
    steps = {later - time for time, later in itertools.pairwise(sorted(times))}
    return found if steps == {DAY_S / len(times)} else {}


def _time_of(name: str) -> float | None:
    match = _TIMED.fullmatch(name)
    if match is None:
        return None
    hour = int(match[1])
    minute = int(match[2])
    if match[3]:
        hour = hour % 12 + 12 * (match[3].lower() == "pm")
    return 3600.0 * hour + 60 * minute if hour <= 24 and minute < 60 else None


def moments(header: Collection[str]) -> list[str]:
    """The columns for dates with times, or [] unless most columns are."""
    if len(header) < MOMENTS_MIN:
        return []
    found = [name for name in header if (parts := read_parts(name)) is not None and parts.date]
    return found if len(found) >= max(MOMENTS_MIN, len(header) / 2) else []


def is_wide(
    header: Collection[str], target: str | None, others: Collection[str] | None = None
) -> bool:
    """Whether columns have to be converted to rows.

    target: column to predict.  others: input columns. If the table has one of them, its rows are
    examples already.
    """
    times = times_of_day(header) or moments(header)
    if not times or (target is not None and Names(header).find(target) is not None):
        return False
    known = Names(times)
    return not any(known.find(name) for name in others or ())


def lengthen(table: Table, target: str | None, others: Collection[str] | None) -> Table:
    """The table with one row per time. Other tables are returned unchanged.

    The column with the readings gets the name of the target.
    """
    if not is_wide(table.header, target, others):
        return table
    times = times_of_day(table.header)
    return _unfold_days(table, times, target or VALUE) if times else _transpose(table)


def _unfold_days(table: Table, times: Mapping[str, float], name: str) -> Table:
    dates = [column for column in table.columns if column.kind == "times"]
    parts = [column for column in table.columns if column.name in times]
    if not dates or len(parts) != len(times):
        return table
    undated = dates[0].missing
    if undated.any():
        note = f"{count_rows(int(undated.sum()))} without a date left out, as of totals"
        kept = table.take(~undated)
        return _unfold_days(kept.replaced(kept.columns, note), times, name)
    readings = np.stack([column.numbers() for column in parts], 1)
    rows = np.repeat(np.arange(len(table)), len(times))
    seconds = np.tile(np.array(list(times.values())), len(table))
    columns = []
    for column in table.columns:
        if column is dates[0]:
            moments = column.values[rows] + seconds
            columns.append(attrs.evolve(column, values=moments, is_end=ends_at_midnight(seconds)))
        elif column.name not in times and not _is_sum(column, readings):
            columns.append(column.take(rows))
    columns.append(number_column(name, readings.ravel()))
    long = attrs.evolve(table, lines=table.lines[rows])
    note = f"{len(times)} columns of times of the day read as rows of {name!r}"
    return long.replaced(columns, note)


def _transpose(table: Table) -> Table:
    """One column per row, named by its texts."""
    names = moments(table.header)
    parts = [column for column in table.columns if column.name in names]
    series = _series(table) if len(table) <= SERIES_MAX else []
    if not series or not all(series) or len(parts) != len(names):
        return table
    seconds, utc = parse_times(names, table.source)
    readings = np.stack([column.numbers() for column in parts])
    columns = {"time": Column(name="time", kind="times", values=seconds, utc=utc)}
    for name, values in zip(series, readings.T, strict=True):
        columns.setdefault(name, number_column(name, values))
    long = attrs.evolve(table, lines=np.full(len(names), table.lines[0]))
    return long.replaced(columns.values(), f"{len(names)} columns of times read as rows")


def _series(table: Table) -> list[str]:
    """A name for each row: the text that only this row has, or else its first texts.

    Home Assistant leaves the sensor of calculated rows empty, and then their type is the name.
    """
    texts = [column for column in table.columns if column.kind == "words"]
    for column in texts:
        if not column.missing.any() and len(np.unique(column.values)) == len(column):
            return [column.words[code] for code in column.values]
    found = [""] * len(table)
    for column in texts:
        taken = set[str]()
        for row, name in enumerate(found):
            if not name or name in taken:
                found[row] = f"{name} {column.cell(row) or ''}".strip()
            taken.add(name)
    return found


def _is_sum(column: Column, readings: NDArray[np.float64]) -> bool:
    """Whether a column has the total of each day, which would reveal the target."""
    if column.kind != "numbers":
        return False
    totals = np.nansum(readings, axis=1)
    close = np.abs(column.numbers() - totals) <= 0.01 * np.abs(totals) + 1e-6
    return bool(close.mean() > 0.9)
