"""Sorts rows by time, removes duplicates, and finds pauses."""

from collections.abc import Callable
from datetime import tzinfo
from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Mask
from gossipfl.common.time_units import DAY_S
from gossipfl.data.cells.wallclock import (
    Times,
    are_dates,
    change_nights,
    elapsed,
    has_no_dates,
    longest_step,
)
from gossipfl.data.cells.zones import local_offsets, unix_time
from gossipfl.data.cleaning.date_parts import clock_of, dates_of, find_parts
from gossipfl.data.cleaning.periods import (
    ends_at_midnight,
    named_lengths,
    period_lengths,
    spanning_rows,
    stamps_end,
    starts_first,
)
from gossipfl.data.row_keys import first_equal, row_keys
from gossipfl.data.table import Column, Table, count_rows

# If more rows than this share have the time of another row but other cells, the clock is too coarse
# to recognise duplicates in overlapping exports.
COARSE: Final = 0.2
# The same limit for sorted files, in which several sensors often share each time and have equal
# readings.
SHARED_MAX: Final = 0.5
# Seconds since a start fall less often than in this share of the rows, when a device restarts.
FALLING: Final = 0.25
# Largest number of lines with totals or means below a table.
SUMMARIES_MAX: Final = 8
# A time that is this long after all others is damaged, as by the rest of a torn line before it.
DAMAGED_S: Final = 100 * 365 * DAY_S
# Rows this long before all others come from a clock that was not set yet after a start.
UNSET_S: Final = 10 * 365 * DAY_S


@attrs.frozen(eq=False)
class Timeline:
    """A sorted table.

    times: f64[n] seconds by the file's clock, or None without times.
    is_counted: whether that clock counts from a start, and so has no dates.
    utc: whether times are in UTC, not in local time.
    daily: whether times are times of day, and repeat on the next day.
    starts: i64, first row of each stretch without a pause.
    repeated: number of duplicates that were removed.
    ends: f64[n], end of the period that each row covers, on the scale of `times`, if the table has
        columns for start and end. `times` are then the starts.
    stamps_end: whether `times` are named as the ends of periods.
    unpaced: if rows between the steps of a model were left out, all rows and which ones remain.
    groups: [n], the recording, person or machine of each row of a fast signal.
    speed: rows of a fast signal for each row of the model, which has another rate.
    in_turn: `elapsed`, if the rows of several devices follow each other. Years lie between two.
    """

    table: Table
    times: Times | None
    utc: bool
    starts: NDArray[np.int64]
    repeated: int = 0
    daily: bool = False
    ends: Times | None = None
    stamps_end: bool = False
    unpaced: tuple[Timeline, NDArray[np.bool_]] | None = None
    groups: NDArray[np.generic] | None = None
    speed: float = 1.0
    is_counted: bool = False
    in_turn: Times | None = None

    @property
    def identifies_rows(self) -> bool:
        """Whether rows with equal times and cells are the same row, also in different files."""
        return self.times is not None and not self.daily

    @property
    def written_times(self) -> Times | None:
        """`times`, but a counter in the unit of its file. These identify rows in stored records."""
        clock = _find_clock(self.table)[1] if self.is_counted else None
        return self.times if clock is None or clock.missing.all() else filled(clock.values)

    @property
    def elapsed(self) -> Times | None:
        """f64[n]: seconds since some start, ascending, without midnights and changes of clocks."""
        if self.in_turn is not None:
            return self.in_turn
        if self.times is None or self.utc or not len(self.times):
            return self.times
        ends = _falling(self.table.lines)
        return np.maximum.accumulate(elapsed(self.times, ends, is_counted=self.is_counted))

    def newest_s(self, zone: tzinfo | None) -> float | None:
        """Unix time of the newest row, or None if rows have no dates.

        zone: of local times; None for the system's.
        """
        return self._unix_time(np.max, zone)

    def oldest_s(self, zone: tzinfo | None) -> float | None:
        """The same for the first row, without those of a clock that was not set."""
        return self._unix_time(lambda times: _main_span(times, UNSET_S)[0], zone)

    def _unix_time(
        self, choose: Callable[[Times], np.float64], zone: tzinfo | None
    ) -> float | None:
        if (times := self._dates) is None:
            return None
        found = float(choose(times))
        return found if self.utc else unix_time(found, zone)

    def unix_times(self, zone: tzinfo | None) -> Times | None:
        """Unix time of each row, ascending, or None if rows have no dates. See `newest_s`."""
        if (times := self._dates) is None:
            return None
        times = times if self.utc else times - local_offsets(times, zone)
        # The hour that summer time repeats counts once.
        ascending: Times = np.maximum.accumulate(times)
        return ascending

    @property
    def _dates(self) -> Times | None:
        times = None if self.daily or self.is_counted else self.times
        return None if times is None or has_no_dates(times) else times

    def take(self, kept: NDArray[np.bool_]) -> Timeline:
        """The timeline with only these rows. Pauses are preserved."""
        if kept.all():
            return self
        before = np.searchsorted(np.flatnonzero(kept), self.starts)
        rows = int(kept.sum())
        starts = np.unique(before[before < rows]) if rows else self.starts[:1]
        times = None if self.times is None else self.times[kept]
        ends = None if self.ends is None else self.ends[kept]
        groups = None if self.groups is None else self.groups[kept]
        in_turn = None if self.in_turn is None else self.in_turn[kept]
        return attrs.evolve(
            self,
            table=self.table.take(kept),
            times=times,
            starts=starts,
            ends=ends,
            groups=groups,
            in_turn=in_turn,
        )


def has_rising_dates(table: Table) -> bool:
    """Whether each row has a time that identifies it, and that is later than all before it."""
    _, clock = join_clock(table) if len(table) else (table, None)
    return clock is not None and not clock.daily and bool((np.diff(clock.values) > 0).all())


def order(table: Table) -> Timeline:
    """The rows sorted by time, if they have times. Notes describe the changes."""
    return order_all(table)[0]


def order_all(table: Table) -> tuple[Timeline, NDArray[np.int64]]:
    """The same, and the place of each row of the table in the timeline.

    Repeated rows share a place. That of totals below the table is -1.
    """
    table, clock = join_clock(table)
    if clock is None or not len(table):
        return Timeline(table, None, False, np.zeros(1, np.int64)), np.arange(len(table))
    summaries = _summaries(clock.missing, table.lines)
    notes = []
    if summaries.any():
        notes.append(
            f"{count_rows(int(summaries.sum()))} without a time at the end left out, as of totals"
        )
    lengths = period_lengths(_clocks(table), clock)
    if lengths is not None and (sums := spanning_rows(clock.values, lengths)).any():
        notes.append(f"{count_rows(int(sums.sum()))} left out, as sums of shorter periods")
        summaries = summaries | sums
    del lengths
    rows = np.flatnonzero(~summaries)
    below = int(summaries.sum())
    by_column = f"with {repr(clock.name) if clock.name else 'a column without a name'} as the time"
    # Logs can have millions of rows, so arrays are copied only if rows move, and soon released.
    chosen = rows if below else slice(None)
    times = filled(clock.values[chosen])
    ends = _falling(table.lines[chosen])
    if _falls(times):
        rows = rows[::-1]
        times = times[::-1]
        ends = ends[::-1]
        notes.append(f"newest row first: turned round, {by_column}")
    is_counted = clock.count_s is not None
    passed = times if clock.utc else elapsed(times, ends, is_counted=is_counted)
    in_order = not _falling(passed).any()
    if not in_order:
        by_time = np.argsort(passed, kind="stable")
        rows = rows[by_time]
        times = times[by_time]
        passed = passed[by_time]
        notes.append(f"sorted by time, {by_column}")
    repeated, firsts = _repeats(table, rows, passed, clock, in_order=in_order)
    count = len(repeated)
    starts = find_starts(np.delete(passed, repeated) if count else passed)
    del passed
    places = rows
    if count or below or _falling(rows).any():
        places = np.full(len(table), -1, np.int64)
        again = rows[repeated]
        first = rows[firsts]
        rows = np.delete(rows, repeated)
        times = np.delete(times, repeated)
        places[rows] = np.arange(len(rows))
        places[again] = places[first]
    if count:
        notes.append(f"{count_rows(count)} came more than once and count once")
    period_ends, is_end = _periods(table, clock, rows, times)
    if places is not rows:
        table = table.take(rows)
    table = table.replaced(table.columns, *notes)
    timeline = Timeline(table, times, clock.utc, starts, count, clock.daily, period_ends, is_end)
    return attrs.evolve(timeline, is_counted=is_counted), places


def is_reversed(table: Table) -> bool:
    """Whether the newest row comes first."""
    clock = join_clock(table)[1]
    return clock is not None and _falls(filled(clock.values))


def _falls(times: Times) -> bool:
    return len(times) > 1 and bool(_falling(times).mean() > 0.5)


def _falling(values: Times | NDArray[np.int64]) -> Mask:
    """bool[n - 1]: whether the next value is smaller."""
    return values[1:] < values[:-1]


def in_given_order(table: Table) -> Timeline:
    """The rows as they are, for streams."""
    table, clock = join_clock(table)
    if clock is None or clock.missing.all():
        return Timeline(table, None, False, np.zeros(1, np.int64))
    times = filled(clock.values)
    passed = times if clock.utc else elapsed(times, np.zeros(len(times) - 1, np.bool_))
    ends, is_end = _periods(table, clock, np.arange(len(table)), times)
    return Timeline(table, times, clock.utc, find_starts(passed), 0, clock.daily, ends, is_end)


def _periods(
    table: Table, clock: Column, rows: NDArray[np.int64], times: Times
) -> tuple[Times | None, bool]:
    """`Timeline.ends` and `Timeline.stamps_end` for these rows, which have these times."""
    clocks = _clocks(table)
    lengths = period_lengths(clocks, clock)
    lengths = named_lengths(table.columns) if lengths is None else lengths
    if lengths is None:
        return None, clock.is_end or stamps_end(clocks, clock)
    return times + lengths[rows], False


def _clocks(table: Table) -> list[Column]:
    """Columns that can be the time of the rows. Of start and end, the start comes first."""
    clocks = [c for c in table.columns if c.kind == "times" and not c.missing.all()]
    return starts_first([c for c in clocks if not are_durations(c)])


def _main_span(times: Times, gap_s: float) -> tuple[np.float64, np.float64]:
    """The first and the last time that no longer gap separates from the median."""
    first = np.nanmin(times)
    last = np.nanmax(times)
    if last - first <= gap_s:
        return first, last
    ordered = np.sort(times[~np.isnan(times)])
    edges = np.concatenate([[0], np.flatnonzero(np.diff(ordered) > gap_s) + 1, [len(ordered)]])
    after = int(np.searchsorted(edges, (len(ordered) - 1) // 2, side="right"))
    return ordered[edges[after - 1]], ordered[edges[after] - 1]


def _without_damage(column: Column) -> Column:
    """Damaged dates become missing, so that their rows stay where they are in the file."""
    if column.kind != "times" or column.missing.all():
        return column
    first, last = _main_span(column.values, DAMAGED_S)
    is_damaged = (column.values < first) | (column.values > last)
    if has_no_dates(np.array([first, last])) or not is_damaged.any():
        return column
    return attrs.evolve(column, values=np.where(is_damaged, np.nan, column.values))


def _has_dates(column: Column) -> bool:
    """Also if the clock began in 1970 after a power cut."""
    known = column.values[~column.missing]
    return bool(known.min() > DAY_S or are_dates(known).mean() >= 0.5)


def _are_midnights(times: NDArray[np.float64]) -> bool:
    return bool((np.floor(times / DAY_S) * DAY_S == times).all())  # a remainder takes longer


def join_clock(table: Table) -> tuple[Table, Column | None]:
    """The table and its times in seconds. A date and a time of day in two columns are combined."""
    table, clock = _find_clock(table)
    return table, None if clock is None else clock.in_seconds()


def _find_clock(table: Table) -> tuple[Table, Column | None]:
    mended = tuple(map(_without_damage, table.columns))
    if any(new is not old for new, old in zip(mended, table.columns, strict=True)):
        table = table.replaced(mended)
    clocks = _clocks(table)
    # Start and end of a query are constant columns.
    moving = [c for c in clocks if np.unique(c.values[:1000]).size > 1]
    dated = [c for c in moving or clocks if _has_dates(c)]
    dated = dated or [c for c in clocks if _has_dates(c)]
    dates = [c for c in dated[:1] if _are_midnights(c.values[~c.missing])]
    hours = [c for c in (*moving, *clocks) if np.nanmax(c.values) <= DAY_S and not c.utc]
    hours = [c for c in hours if np.nanmin(c.values) >= 0]
    is_complete = bool(hours) if dates else len(clocks) > len({*map(id, hours)})
    parts = {} if is_complete else find_parts(table.columns)
    if dates and (hours or parts):
        date = dates[0]
        clock = hours[0].values if hours else clock_of(parts, date.values)
        times = filled(date.values) + clock
        is_end = ends_at_midnight(clock)
        joined = attrs.evolve(date, values=times, count_s=None, daily=False, is_end=is_end)
        columns = [joined if column is date else column for column in table.columns]
        return table.replaced(columns), joined
    whole = dates_of(parts)
    if whole is not None:
        clock = hours[0].values if hours else clock_of(parts, whole)
        is_end = ends_at_midnight(clock)
        return table, Column(name="time", kind="times", values=whole + clock, is_end=is_end)
    if not clocks:
        return table, None
    # If one column has dates, a time without a date is a duration.
    return table, next((c for c in moving if not has_no_dates(c.values)), (moving or clocks)[0])


def are_durations(column: Column) -> bool:
    """Whether times are durations, because an option or a model says so, or by their values."""
    return column.is_duration or (bool(np.nanmax(column.values) > DAY_S) and _wander(column))


def _wander(column: Column) -> bool:
    """Whether times without a date rise and fall from row to row. Clocks restart at midnight."""
    if not has_no_dates(column.values):
        return False
    steps = np.diff(column.values[~column.missing])
    steps = steps[(steps != 0) & ((np.abs(steps) < DAY_S / 2) | (not column.daily))]
    return steps.size > 0 and FALLING < float((steps < 0).mean()) < 1 - FALLING


def with_durations(table: Table) -> Table:
    """The table of a new file. Without any date, times that rise and fall are durations."""
    clocks = [c for c in table.columns if c.kind == "times" and not c.missing.all()]
    if not clocks or not all(has_no_dates(clock.values) for clock in clocks):
        return table
    found = {id(clock) for clock in clocks if _wander(clock)}
    return table.replaced(
        attrs.evolve(c, is_duration=True) if id(c) in found else c for c in table.columns
    )


def filled(times: Times) -> Times:
    """Rows without a time get the time of the previous row."""
    missing = np.isnan(times)
    if not missing.any():
        return times
    known = np.flatnonzero(~missing)
    gaps = np.flatnonzero(missing)
    found = times.copy()
    found[gaps] = times[known[np.maximum(np.searchsorted(known, gaps) - 1, 0)]]
    return found


def _summaries(missing: Mask, lines: NDArray[np.int64]) -> Mask:
    """Rows at the end of a file, if only they lack a time."""
    if not missing[-1] and not _falling(lines).any():
        return np.zeros_like(missing)
    rows = np.arange(len(missing))
    following = np.minimum.accumulate(np.where(missing, len(missing), rows)[::-1])[::-1]
    lasts = np.append(np.flatnonzero(np.diff(lines) < 0), len(missing) - 1)
    found: Mask = missing & (following > lasts[np.searchsorted(lasts, rows)])
    few = found.sum() <= min(SUMMARIES_MAX * lasts.size, len(missing) // 2)
    return found if few and (found == missing).all() else np.zeros_like(found)


def _repeats(
    table: Table, rows: NDArray[np.int64], passed: Times, clock: Column, *, in_order: bool
) -> tuple[NDArray[np.int64], NDArray[np.int64]]:
    """Those of these rows whose time and cells an earlier one has, and the first one for each.

    passed: f64[n], ascending seconds of these rows.
    """
    shared = np.zeros(len(passed), np.bool_)
    same = passed[1:] == passed[:-1]
    shared[1:] |= same
    shared[:-1] |= same
    none = np.zeros(0, np.int64)
    if not shared.any() or (in_order and shared.mean() > SHARED_MAX):
        return none, none
    shared &= ~clock.missing[rows]
    if in_order and not clock.utc:  # sorting merges the hour that summer time repeats
        shared[shared] = ~change_nights(clock.values[rows[shared]])
    places = np.flatnonzero(shared)
    keys = row_keys(table.take(rows[places]), passed[places])
    found = places[first_equal(keys)]
    different = 2 * np.count_nonzero(found == places) - len(places)
    if not in_order and different > COARSE * len(passed):
        return none, none
    return places[found != places], found[found != places]


def find_starts(passed: Times) -> NDArray[np.int64]:
    """The first rows after pauses, which are much longer than the usual interval."""
    longest = longest_step(passed)
    return np.concatenate([[0], np.flatnonzero(np.diff(passed) > longest) + 1])
