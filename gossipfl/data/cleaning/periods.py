"""Recognises the columns with the start and the end of the period that a row covers."""

from collections.abc import Sequence
from typing import Final

import numpy as np

from gossipfl.common.arrays import Mask
from gossipfl.common.time_units import DAY_S, HOUR_S
from gossipfl.common.vocabulary.times import names_duration, names_end, names_start, time_unit_s
from gossipfl.data.cells.wallclock import Times, are_daily, change_nights, usual_step
from gossipfl.data.table import Column

# Some exports name the last second or minute of a period: 00:00 to 00:14.
LAST_UNITS_S: Final = (1.0, 60.0)


def ends_at_midnight(seconds: Times) -> bool:
    """Whether times of day run until 24:00, and not from 00:00, as the hours 1 to 24 do."""
    known = seconds[np.isfinite(seconds)]
    return bool(known.size and known.min() > 0 and known.max() >= DAY_S)


def named_lengths(columns: Sequence[Column]) -> Times | None:
    """f64[n] seconds that each row covers, if the table has a start and a duration with a unit."""
    if not any(c.kind == "times" and names_start(c.name) for c in columns):
        return None
    for column in (c for c in columns if c.kind != "words" and names_duration(c.name)):
        written = "s" if column.kind == "times" else column.unit or column.name
        if unit_s := time_unit_s(written):
            return np.nan_to_num(column.numbers() * unit_s).clip(1.0)
    return None


def spanning_rows(starts: Times, lengths: Times) -> Mask:
    """Which rows are sums, such as of a year: the periods of shorter rows fill their own."""
    is_long = lengths > 2.5 * np.median(lengths)
    if not is_long.any():
        return is_long
    order = np.flatnonzero(~is_long & np.isfinite(starts))
    order = order[np.argsort(starts[order])]
    before = np.concatenate([[0], np.cumsum(lengths[order])])
    first, end = (np.searchsorted(starts[order], each) for each in (starts, starts + lengths))
    return np.asarray(is_long & (np.abs((before[end] - before[first]) / lengths - 1) < 0.2))


def are_sessions(starts: Times, ends: Times) -> bool:
    """Whether rows are events with time between them, such as the charges of a car."""
    is_joined = np.abs(starts[1:] - ends[:-1]) <= 0.1 * (ends - starts)[:-1]
    return bool(is_joined.size and is_joined.mean() < 0.5 and np.median(np.diff(starts)) > 0)


def starts_first(clocks: Sequence[Column]) -> list[Column]:
    """The columns of times, with starts in the first of the places that starts and ends have."""
    if len(clocks) < 2:
        return [*clocks]
    starts = [column for column in clocks if names_start(column.name)]
    ends = [column for column in clocks if names_end(column.name)]
    paired = set(map(id, (*starts, *ends)))
    in_order = iter((*starts, *ends))
    return [next(in_order) if id(column) in paired else column for column in clocks]


def period_lengths(clocks: Sequence[Column], clock: Column) -> Times | None:
    """f64[n] seconds that each row covers, or None if no column has their ends.

    clock: the time of the rows. Rows without a usable end get the usual length.
    """
    ends = [c for c in clocks if c.name != clock.name and names_end(c.name)]
    if not ends or stamps_end(clocks, clock):
        return None
    # An end can be a date and a time of day in two columns.
    days = [c.values for c in ends if np.nanmin(np.abs(c.values)) > DAY_S and not c.daily]
    hours = [c.values for c in ends if are_daily(c.values)]
    if days and hours and not np.nansum(days[0] % DAY_S):
        lengths = days[0] + hours[0] - clock.values
    elif hours:
        lengths = DAY_S - (clock.values - hours[0]) % DAY_S
    else:
        lengths = ends[0].values - clock.values
    usable = lengths > 0
    if 2 * usable.sum() <= len(lengths):
        return None
    usual = float(np.median(lengths[usable]))
    step = usual_step(np.sort(clock.values[~clock.missing]))
    if step - usual in LAST_UNITS_S and step % 60 == 0 and usual >= step / 2:
        lengths = lengths + (step - usual)
        usual = step
    # The end of a query or of a batch is not that of a row.
    if not names_start(clock.name) and not np.isclose(usual, step):
        return None
    if not clock.utc:
        shifted = np.isin((lengths - usual) % DAY_S, (HOUR_S, DAY_S - HOUR_S))
        usable[shifted] &= ~change_nights(clock.values[shifted])
    return np.where(usable, lengths, usual)


def stamps_end(clocks: Sequence[Column], clock: Column) -> bool:
    """Whether the time of each row is the end of its period, because no column has the start."""
    hours = [c for c in clocks if are_daily(c.values)]
    # The time of day of a joined clock has a name of its own.
    own = [c for c in hours if not np.nansum((clock.values - c.values) % DAY_S)]
    named = any(names_end(c.name) for c in (clock, *own))
    return named and not any(names_start(c.name) for c in clocks)
