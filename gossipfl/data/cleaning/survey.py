"""Describes the columns of a table, and decides which of them a model can learn from."""

from collections.abc import Collection, Sequence
from typing import Final, Literal

import attrs
import numpy as np

from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.ids import names_row_number
from gossipfl.common.vocabulary.names import name_key
from gossipfl.common.vocabulary.privacy import is_coordinate
from gossipfl.data.cells.counts import ONE_WAY
from gossipfl.data.cells.wallclock import are_daily, are_dates, has_no_dates
from gossipfl.data.cells.words import FLAG_PAIRS
from gossipfl.data.cleaning.date_parts import find_parts
from gossipfl.data.cleaning.identifiers import has_identifiers, is_personal
from gossipfl.data.cleaning.increases import is_total
from gossipfl.data.cleaning.sparse import stray_columns
from gossipfl.data.cleaning.timeline import are_durations, join_clock
from gossipfl.data.recipe import CATEGORIES_MAX, CLASS_ROWS_MIN, LOCAL_CATEGORIES_MAX
from gossipfl.data.table import Column, Table
from gossipfl.data.transforms.constants import is_constant, sound_moments

Kind = Literal[
    "number", "flag", "category", "time", "counter", "identifier", "constant", "text", "empty"
]
TOTAL: Final = "only rises, as totals do (--increase uses what is added per row)"
TIME_OF_DAY: Final = "taken for the time of day (--use-column makes it a duration)"
PERSONAL: Final = "seems to name people or things (--use-column puts its texts into the model)"
FIXED_POSITION: Final = "a position that hardly moves, which only own models of tables use"
MANY_TEXTS: Final = f"over {CATEGORIES_MAX} different texts, which only own models of tables use"
# The reasons of columns that a device keeps to itself.
LOCAL: Final = (FIXED_POSITION, MANY_TEXTS)
QUARTER_S: Final = 900.0
# What `mosquitto_sub -F %J` and Node-RED write beside a message. The length of its payload would
# tell whether it has `true` or `false`.
TRANSPORT: Final = {"mid", "_msgid", "qos", "retain", "payloadlen"}
CLOCKS_APART_S: Final = 60.0
ENUMERATED_MIN: Final = 20


@attrs.frozen
class Finding:
    """Description of a column.  reason: why it is not an input by default, or ""."""

    column: Column
    kind: Kind
    reason: str = ""

    @property
    def name(self) -> str:
        return self.column.name

    @property
    def is_input(self) -> bool:
        return not self.reason

    @property
    def is_unusable(self) -> bool:
        """Whether the column could be an input, but is mostly missing, a total, a time of day, or
        has names or too many texts.
        """
        told = "missing" in self.reason or self.reason in (TOTAL, TIME_OF_DAY, PERSONAL)
        return bool(self.reason) and (self.kind == "text" or told)


def survey(table: Table, targets: Collection[str]) -> tuple[Finding, ...]:
    """One finding for each column, in the file's order."""
    durations = _durations(table.columns)
    parts = find_parts(table.columns)
    dated = (
        {column.name for part, column in parts.items() if part != "hour"} if "year" in parts else ()
    )
    strays = stray_columns(table, targets)
    found = [
        _judge(x, x.name in targets, is_time=x.name not in durations, is_stray=x.name in strays)
        for x in table.columns
    ]
    found = [
        attrs.evolve(each, kind="time", reason=each.reason or "a part of the date")
        if each.name in dated
        else each
        for each in found
    ]
    about = TRANSPORT.intersection(table.names)
    if len(about) > 1 or "payloadlen" in about:
        reason = "tells how a message was sent"
        found = [
            attrs.evolve(f, reason=f.reason or reason) if f.name in about else f for f in found
        ]
    clock = join_clock(table)[1]
    if _needs_no_clock(table.columns):
        found = [
            attrs.evolve(f, reason=TIME_OF_DAY) if f.column.daily and f.kind == "time" else f
            for f in found
        ]
    if clock is not None:  # otherwise a table can be sorted by any column
        found = [_without_total(each) for each in found]
    if found and found[0].is_input and _enumerates(found[0].column):
        found[0] = attrs.evolve(found[0], kind="counter", reason="counts rows")
    return tuple(found)


def _needs_no_clock(columns: Collection[Column]) -> bool:
    """Whether times of day can be durations: without dates, or with a date for each row."""
    dates = [c.values for c in columns if c.kind == "times" and not (c.daily or c.missing.all())]
    if not dates:
        return True
    # In a timeline, the time of day has been added to the date already.
    added = (0.0, *(c.values % DAY_S for c in columns if c.daily))
    whole = any((dates[0] % DAY_S == each).all() for each in added)
    return whole and np.unique(dates[0] // DAY_S).size == len(dates[0])


def _without_total(finding: Finding) -> Finding:
    """A total is no input, because later readings are larger than all that a model has learnt."""
    if finding.is_input and is_total(finding.column):
        return attrs.evolve(finding, reason=TOTAL)
    return finding


def _durations(columns: Collection[Column]) -> set[str]:
    """Columns that look like times but are durations."""
    clocks = [column for column in columns if column.kind == "times" and not column.missing.all()]
    dated = [c for c in clocks if are_dates(np.nanmin(c.values)) and (c.values % DAY_S).any()]
    found = set()
    for column in clocks:
        if are_durations(column):
            found.add(column.name)
        elif len(clocks) > 1 and np.nanmax(column.values) > DAY_S and has_no_dates(column.values):
            # Seconds since a start rise from row to row.
            steps = np.diff(column.values[~column.missing])
            if (steps < 0).any() and (steps > 0).mean() < ONE_WAY:
                found.add(column.name)
        elif dated and are_daily(column.values):
            # Time zones differ by multiples of a quarter of an hour.
            apart = (dated[0].values - column.values) % QUARTER_S
            apart = np.minimum(apart, QUARTER_S - apart)[~np.isnan(apart)]
            if 2 * np.count_nonzero(apart > CLOCKS_APART_S) > apart.size:
                found.add(column.name)
    return found


def _judge(column: Column, is_target: bool, *, is_time: bool, is_stray: bool) -> Finding:
    kind, reason = _kind(column, is_time=is_time, is_stray=is_stray)
    if is_target:
        reason = "to be predicted"
    elif not column.name and kind not in ("empty", "counter"):
        reason = "without a name"
    return Finding(column, kind, reason)


def _kind(column: Column, *, is_time: bool, is_stray: bool) -> tuple[Kind, str]:
    missing = column.missing
    count = len(column)
    present = count - int(missing.sum())
    if not present:
        return "empty", "empty"
    if column.kind == "times" and is_time:
        return "time", "a time"
    known = column.values[~missing]
    if known.min() == known.max():
        return "constant", "always the same"
    if column.kind == "numbers" and _counts(column):
        return "counter", "counts rows"
    if has_identifiers(column):
        return "identifier", "names things"
    kind: Kind = "category" if column.kind == "words" else "number"
    if is_stray:
        return kind, f"missing in {1 - present / count:.0%} of the rows"
    if is_fixed_position(column):
        return kind, FIXED_POSITION
    if kind == "number":
        return kind, ""
    words = used_words(column)
    if is_flag(words):
        return "flag", ""
    if len(words) > CATEGORIES_MAX or len(words) > max(2, present / 2):
        recurs = len(words) <= min(LOCAL_CATEGORIES_MAX, present / CLASS_ROWS_MIN)
        if recurs and not is_personal(column):
            return "text", MANY_TEXTS
        return "text", f"{len(words):,} different texts"
    return "category", PERSONAL if is_personal(column) else ""


def is_local(column: Column) -> bool:
    """Whether only the own model of its device can read it."""
    return _kind(column, is_time=True, is_stray=False)[1] in LOCAL


def is_fixed_position(column: Column) -> bool:
    """Whether it moves so little that even its rounded mean would show where the device is."""
    numbers = column.numbers()[~column.missing] if is_coordinate(column.name) else np.empty(0)
    moves = numbers.size and numbers.min() < numbers.max()
    return bool(moves and is_constant(*sound_moments(numbers), is_coordinate=True))


def _counts(column: Column) -> bool:
    """Whether numbers only count rows: whole, monotonic, and with a name that says so."""
    values = column.values
    if not names_row_number(column.name):
        return False
    if len(values) < 3 or np.isnan(values).any():
        return False
    steps = np.diff(values.astype(np.float64))
    one_way = (steps > 0).mean() > 0.9 or (steps < 0).mean() > 0.9
    return bool(one_way and (values == np.floor(values)).all())


def _enumerates(column: Column) -> bool:
    """Whether whole numbers begin with 0 or 1 and rise by 1 per row. No sensor does this."""
    values = column.values
    if column.kind != "numbers" or len(values) < ENUMERATED_MIN or values[0] not in (0, 1):
        return False
    return bool((np.diff(values) == 1).all())


def used_words(column: Column) -> tuple[str, ...]:
    """The words that occur in rows, in the order of their first use."""
    return tuple(column.words[code] for code in column.used_codes().tolist())


def is_flag(words: Sequence[str]) -> bool:
    """Whether the words are the two states of a switch."""
    if len(words) > 8:  # four spellings of each state
        return False
    found = {name_key(word) for word in words}
    return any(found <= set(pair) for pair in FLAG_PAIRS)
