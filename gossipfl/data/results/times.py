"""Finds the times at which the samples of a file of results were taken."""

import re
from typing import Final, NamedTuple

import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.common.listing import join_names
from gossipfl.common.local_time import local_time
from gossipfl.common.time_units import DAY_S, HOUR_S
from gossipfl.common.vocabulary.times import names_later_step, names_sampling
from gossipfl.data.cells.wallclock import has_no_dates
from gossipfl.data.cells.zones import local_offsets, utc_offsets
from gossipfl.data.cleaning.log_clock import LogClock, clock_of_log
from gossipfl.data.cleaning.timeline import join_clock
from gossipfl.data.format import FileFormat
from gossipfl.data.table import Column, Table
from gossipfl.errors import DataError

_TIME_OF_DAY: Final = re.compile(r"\d:\d|\dT\d|\d{10}")


class SampleTimes(NamedTuple):
    """unix: f64[n], NaN for a line without a time.  described: the columns and their zone.

    ambiguous: each question, with its lines.
    """

    unix: Float64Array
    described: str
    ambiguous: dict[str, Mask]


def read_times(table: Table, written: Table, log: LogClock, given: FileFormat) -> SampleTimes:
    """written: the same table as texts. Raises DataError if all times are ambiguous."""
    columns = _choose_columns(table)
    others = [column for column in table.columns if column.kind != "times"]
    table = table.replaced([*columns, *others])
    _, clock = join_clock(table)
    if clock is None or not clock.has_dates:
        raise DataError("results need a column with their dates and times")
    if clock.open_date:
        raise DataError(
            f"has {clock.example} the day or the month first? Write dates as in 2026-12-24, or "
            "give --day-first or --no-day-first where the log is read"
        )
    times = np.nan_to_num(clock.values)
    is_date = _find_dates(clock, written) if clock in columns else np.zeros(len(times), np.bool_)
    if len(columns) > 1:
        is_date = ~columns[0].missing & columns[1].missing
    elif not columns and not (times % DAY_S).any():  # year, month and day
        is_date = ~clock.missing
    ambiguous = {}
    if log.is_daily:
        times = times + is_date * ((log.last_s + (log.offset_s or 0)) % DAY_S)
    else:
        ambiguous["at which time of day was the sample taken? Add it to the date"] = is_date
    zone = "with its own offset"
    if clock.utc:
        if log.offset_s is None and (offset := clock_of_log(table).foreign_offset(given)):
            raise DataError(
                f"which time zone has the log? The results have {offset}, and this computer "
                "another: give --time-zone where the log is read"
            )
    elif log.is_daily and is_date.any() and log.offset_s is not None:
        times = times - log.offset_s
        zone = "in the zone of the log"
    elif question := log.zone_question(given):
        raise DataError(question)
    else:
        times = times - local_offsets(times, given.zone)
        zone = f"in {given.zone or local_time(float(np.median(times))).tzname()}"
        is_twice = utc_offsets(times + HOUR_S, given.zone) < utc_offsets(times, given.zone)
        ambiguous["was it before or after the clocks went back? Write offsets"] = is_twice
    names = join_names([repr(column.name) for column in columns or [clock]])
    return SampleTimes(np.where(clock.missing, np.nan, times), f"{names} {zone}", ambiguous)


def _choose_columns(table: Table) -> list[Column]:
    """That of the dates, and that of the times of day if it is another one."""
    clocks = [each for each in table.columns if each.kind == "times" and not each.missing.all()]
    dates = _choose_one([column for column in clocks if not has_no_dates(column.values)])
    if dates and np.nan_to_num(dates[0].values % DAY_S).any():
        return dates
    hours = [column for column in clocks if has_no_dates(column.values)]
    return dates + _choose_one([column for column in hours if not names_later_step(column.name)])


def _choose_one(columns: list[Column]) -> list[Column]:
    columns = [column for column in columns if not names_later_step(column.name)] or columns
    columns = [column for column in columns if names_sampling(column.name)] or columns
    if len(columns) > 1:
        names = join_names([repr(column.name) for column in columns])
        raise DataError(f"which of {names} is the time of the sample? Call that column 'sampled'")
    return columns


def _find_dates(clock: Column, written: Table) -> Mask:
    """The lines that have a date without a time of day."""
    is_midnight: Mask = clock.values % DAY_S == 0
    texts = written.find(clock.name)
    if texts is None or texts.kind != "words" or not written.written:  # workbooks do not show it
        return is_midnight & (not clock.utc and bool((is_midnight | clock.missing).all()))
    is_bare = np.array([*(not _TIME_OF_DAY.search(word) for word in texts.words), False])
    return np.asarray(is_midnight & is_bare[texts.values])
