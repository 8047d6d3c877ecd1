"""Converts logs with one row per change to tables with one column per sensor.

Home Assistant, InfluxDB and many databases write such logs: time, name of the sensor, new value.
"""

import math
from collections import Counter
from collections.abc import Collection
from datetime import UTC, tzinfo
from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.durations import describe_exactly
from gossipfl.common.listing import count_of, first_names
from gossipfl.common.time_units import HOUR_S
from gossipfl.common.vocabulary.layouts import key_of_quantity, key_of_value
from gossipfl.common.vocabulary.names import name_key
from gossipfl.data.cells.numbers import NumberParser, find_decimal
from gossipfl.data.cells.wallclock import usual_step
from gossipfl.data.cells.words import Names
from gossipfl.data.cleaning.meters import follow
from gossipfl.data.cleaning.periods import starts_first
from gossipfl.data.known_format import Doubt
from gossipfl.data.recipe import CATEGORIES_MAX, Grid
from gossipfl.data.resampling.expiry import HOLD_S
from gossipfl.data.resampling.grid import local_edges, on_grid
from gossipfl.data.resampling.settings import Resampling
from gossipfl.data.resampling.signal import COARSE_S, SHARED_MIN
from gossipfl.data.resampling.strays import on_wrong_times, sound_rows
from gossipfl.data.table import Column, Table
from gossipfl.errors import DataError, TooFewRows

_ALWAYS: Final = ("entity_id", "_field")  # only logs of changes have columns with these names
ROW_S: Final = 300.0
MADE_INTO: Final = "made into"
COLUMNS_MAX: Final = 4096
ROWS_MAX: Final = 10_000_000
# If more rows than this share each time, on average, they were read together and form one row.
TOGETHER: Final = 1.5

# Smallest share of the values that such rows have.
SHARE: Final = 0.5
# A sensor that is in a smaller share of such rows writes only its changes.
RARE: Final = 0.2
# Sensors that are missing for this long get a note.
SILENCE_S: Final = HOUR_S
# Up to this share of the readings of a sensor can be words, such as `error`.
ODD_SHARE: Final = 0.1

Times = NDArray[np.float64]


@attrs.frozen
class Roles:
    """The column with the sensors' names, and the column with their values."""

    name: str
    value: str


def find_roles(
    header: Collection[str], target: str | None, others: Collection[str] | None = None
) -> Roles | None:
    """The roles in a log of changes, or None for a table with one column per sensor.

    target: column to predict.  others: input columns. A table that has one of them is not a log.
    """
    known = {name_key(name): name for name in header}
    name = key_of_quantity(known, "log")
    value = key_of_value(known, "log")
    if name is None or value is None:
        return None
    roles = Roles(known[name], known[value])
    if name in _ALWAYS:
        return roles
    names = Names(header)
    wanted = [each for each in (target, *(others or ())) if each is not None]
    return roles if wanted and not any(map(names.find, wanted)) else None


def widen(
    table: Table,
    roles: Roles,
    grid: Grid | None,
    from_s: float = -math.inf,
    *,
    is_known: bool = True,
    totals: Collection[str] = (),
    how: Resampling | None = None,
) -> tuple[Table, Grid | None]:
    """A table with one row per point in time, and its grid if the rows are at regular intervals.

    grid: the cluster's grid. None derives one if the sensors change at different times.
    from_s: earliest time of the first row.
    is_known: whether the grid is that of a cluster, which can be None.
    totals: names of sensors of which the increase is used.
    how: the rows of a grid are made. None gives each row the latest readings.
    Raises DataError.
    """
    written = _clock(table)
    times = written.in_seconds()
    series = _series(table, roles)
    keep = np.flatnonzero(~np.isnan(times.values) & (series.codes >= 0))
    order = keep[np.argsort(times.values[keep], kind="stable")]
    notes = list[str]()
    if how is not None:
        at = times.values[order]
        lines = table.lines[order]
        sound = sound_rows(at, np.ones(len(at), np.bool_), lines, for_forecast=how.for_forecast)
        notes = on_wrong_times(at[~sound], lines[~sound], utc=times.utc)
        order = order[sound]
    log = _Log(times.values[order], series.codes[order], table.lines[order])
    values = table.column(roles.value).take(order)
    distinct = np.unique(log.times)
    if not distinct.size:
        raise TooFewRows(f"{table.source}: no rows with a time and a name; add at least one")
    together = len(log.times) >= TOGETHER * distinct.size
    if not is_known:  # several devices can each send some of the values together
        together = together and len(log.times) >= SHARE * distinct.size * len(series.names)
        # A state that rarely changes would be missing in most rows.
        if grid is None and together and np.bincount(log.codes).min() < RARE * distinct.size:
            grid = Grid(step_s=max(round(usual_step(distinct), 3), 0.001), hold_s=HOLD_S)
    if grid is None and not together:
        grid = Grid(step_s=_step(log, len(series.names)), hold_s=HOLD_S)
    if grid is not None and how is not None:
        edges = _edges(table.source, distinct, grid, from_s, how.zone if times.utc else UTC)
        ticks = edges[1:]
        how = how.for_sensors(series.names)
        columns = []
        for code, name in enumerate(series.names):
            column, at = _sensor(name, log, code, values)
            columns.append(on_grid(column, at, edges, grid.hold_s, how))
            notes += _on_mixed(column, at)
        notes += [] if is_known else _on_silence(columns, grid.step_s)
    else:
        ticks = distinct[distinct >= from_s]
        if grid is not None:
            ticks = _edges(table.source, distinct, grid, from_s, UTC)[1:]
        summed = set(map(Names(series.names).find, totals))
        found = (_sensor(name, log, code, values) for code, name in enumerate(series.names))
        columns = [_latest(c, at, ticks, grid, is_total=c.name in summed) for c, at in found]
    latest = np.clip(np.searchsorted(log.times, ticks, side="right") - 1, 0, None)
    columns.insert(0, attrs.evolve(times, values=ticks) if grid else written.take(order[latest]))
    every = (
        "a row for each time" if grid is None else f"a row every {describe_exactly(grid.step_s)}"
    )
    note = f"a log of {count_of(len(series.names), 'sensor')}, {MADE_INTO} {every}"
    wide = attrs.evolve(table, columns=tuple(columns), lines=log.lines[latest], header=(), notes=())
    return wide.replaced(columns, *table.notes, *notes, note), grid


def needed_changes(table: Table, roles: Roles, from_s: float) -> NDArray[np.bool_]:
    """The changes that are needed for rows from a given time on.

    These are all later ones, and the last earlier one of each sensor.
    """
    times = _clock(table).in_seconds().values
    codes = _series(table, roles).codes
    needed = np.asarray(times >= from_s)
    earlier = np.flatnonzero((times < from_s) & (codes >= 0))
    newest_first = earlier[np.argsort(times[earlier], kind="stable")][::-1]
    _, latest = np.unique(codes[newest_first], return_index=True)
    needed[newest_first[latest]] = True
    return needed


def sensor_names(table: Table, roles: Roles) -> tuple[str, ...]:
    """The names of the columns that `widen` makes. Raises DataError."""
    return _series(table, roles).names


def _clock(table: Table) -> Column:
    clocks = starts_first([column for column in table.columns if column.kind == "times"])
    if not clocks:
        raise DataError(
            f"{table.source}: a row for every change, but no column of times; "
            "add one, which mosquitto_sub does with -F '%I %t %p'"
        )
    # Some logs have several time columns, such as the start of a query.
    moving = (column for column in clocks if np.unique(column.values[:1000]).size > 1)
    return next(moving, clocks[0])


@attrs.frozen(eq=False)
class _Series:
    """names: of the new columns.  codes: i64[n], the column that each row belongs to, or -1."""

    names: tuple[str, ...]
    codes: NDArray[np.int64]


@attrs.frozen(eq=False)
class _Log:
    """The changes, sorted by time."""

    times: Times
    codes: NDArray[np.int64]
    lines: NDArray[np.int64]


def _series(table: Table, roles: Roles) -> _Series:
    """One series for each name, or one for each origin if several origins use the same name."""
    named = table.column(roles.name)
    if named.kind != "words":
        raise DataError(f"{table.source}, column {roles.name!r}: numbers, not names of values")
    codes = named.values.astype(np.int64)
    names = list(named.words)
    rows = int((codes >= 0).sum())
    for tag in table.columns:
        plain = tag.kind == "words" and tag.name not in ("", roles.name, roles.value)
        plain = plain and not key_of_value([name_key(tag.name)], "log")  # `state` beside `value`
        # A tag that is constant for each name does not distinguish series.
        if plain and not _follows(tag.values, codes):
            has_name = codes >= 0
            pairs = codes[has_name] * (len(tag.words) + 1) + tag.values[has_name] + 1
            found, places = np.unique(pairs, return_inverse=True)
            if 2 * len(found) > rows:
                continue  # for example a message number
            codes[has_name] = places
            origins = [divmod(int(pair), len(tag.words) + 1) for pair in found]
            several = Counter(n for n, _ in origins)
            texts = ("", *tag.words)
            names = [
                f"{names[n]} {texts[t]}".strip() if several[n] > 1 else names[n] for n, t in origins
            ]
            if len(names) > COLUMNS_MAX:
                break
    if len(names) > COLUMNS_MAX:
        raise DataError(f"{table.source}: changes of {len(names)} values; at most {COLUMNS_MAX}")
    return _Series(tuple(names), codes)


def _follows(tag: NDArray[np.int32], codes: NDArray[np.int64]) -> bool:
    """Whether the name alone determines the tag."""
    pairs = np.unique(np.stack([codes, tag.astype(np.int64)], 1), axis=0)
    return len(pairs) == len(np.unique(codes))


def _sensor(name: str, log: _Log, code: int, values: Column) -> tuple[Column, Times]:
    """The readings of one sensor, and their times."""
    rows = np.flatnonzero(log.codes == code)
    if not rows.size:  # none of its rows has a time
        return Column(name=name, kind="numbers", values=np.full(1, np.nan)), log.times[:1]
    own = attrs.evolve(values.take(rows), name=name)
    return (_as_numbers(own) if own.kind == "words" else own), log.times[rows]


def _on_mixed(column: Column, times: Times) -> list[str]:
    """A note if the readings of one name seem to be those of several meters or rooms."""
    if column.kind != "numbers" or usual_step(times) <= COARSE_S:
        return []
    gaps = np.diff(times)
    shared = np.count_nonzero((gaps == 0) & (np.diff(column.values) != 0))
    if shared < SHARED_MIN * np.count_nonzero(gaps):
        return []
    said = "many times have several readings, of which the last one counts"
    return [Doubt(f"{column.name}: {said}; keep one meter or room with --where")]


def _on_silence(columns: Collection[Column], step_s: float) -> list[str]:
    """A note on the sensors that have no valid reading for long, the longest silence first."""
    longest = {}
    for column in columns:
        known = np.flatnonzero(~column.missing)
        if known.size and column.measures != "diagnostic":
            longest[column.name] = (np.diff(known, append=len(column)).max() - 1) * step_s
    names = sorted((x for x in longest if longest[x] >= SILENCE_S), key=lambda x: -longest[x])
    if not names:
        return []
    silent_s = round(longest[names[0]] / HOUR_S) * HOUR_S
    hours = describe_exactly(silent_s).replace("3600 s", "an hour")
    return [f"{first_names(names, 4)}: silent for longer than usual, so missing for up to {hours}"]


def _latest(
    own: Column, times: Times, ticks: Times, grid: Grid | None, *, is_total: bool
) -> Column:
    """The latest value of one sensor at each tick, and for a total what all its changes added."""
    latest = np.searchsorted(times, ticks, side="right") - 1
    age_s = ticks - times[np.clip(latest, 0, None)]
    known = (latest >= 0) & (age_s <= (0.0 if grid is None else grid.hold_s))
    held = own.values[np.clip(latest, 0, None)]
    gap = -1 if own.kind == "words" else np.nan
    added = None
    if is_total and own.kind == "numbers" and grid is not None:
        since = np.concatenate([[ticks[0] - grid.step_s], ticks])
        added = follow(own.numbers(), times).added_until(since, grid.hold_s)
    return attrs.evolve(own, values=np.where(known, held, gap).astype(held.dtype), added=added)


def _as_numbers(column: Column) -> Column:
    """The column as numbers, if all its words are, or most of too many for states."""
    used, places = np.unique(column.values, return_inverse=True)
    texts = [column.words[code] if code >= 0 else "" for code in used]
    parser = NumberParser(find_decimal(texts) or ".")
    numbers = parser.parse(texts)
    is_measured = len(texts) > CATEGORIES_MAX + 1 and np.isnan(numbers[places]).mean() <= ODD_SHARE
    if (parser.odd and not is_measured) or np.isnan(numbers).all():
        words = tuple(text for text in texts if text)
        codes = np.cumsum([bool(text) for text in texts]) - 1
        codes[[not text for text in texts]] = -1
        return attrs.evolve(column, values=codes[places].astype(np.int32), words=words)
    return attrs.evolve(
        column,
        kind="numbers",
        values=numbers[places],  # in float64, because differences of totals are small
        words=(),
        unit=parser.unit,
    )


def _step(log: _Log, series: int) -> float:
    """Five minutes, or less if even the slowest measurement is much faster."""
    paces = [
        float(np.median(np.diff(times)))
        for code in range(series)
        if len(times := log.times[log.codes == code]) > 2
    ]
    slowest = max(paces, default=ROW_S)
    return ROW_S if slowest >= 60 else max(round(slowest, 3), 0.001)


def _edges(source: str, times: Times, grid: Grid, from_s: float, zone: tzinfo | None) -> Times:
    """The times of the rows, after that of the row which would come before them."""
    start = max(float(times[0]), from_s)
    end = float(times[-1])
    if (end - start) / grid.step_s > ROWS_MAX:
        raise DataError(f"{source}: more than {ROWS_MAX:,} rows; raise --every")
    edges = local_edges(min(start, end), end, grid.step_s, zone)
    edges = edges[np.searchsorted(edges, start) - 1 : np.searchsorted(edges, end, side="right")]
    if len(edges) < 2:
        raise TooFewRows(
            f"{source}: {describe_exactly(times[-1] - times[0])} of changes; record longer"
        )
    return edges
