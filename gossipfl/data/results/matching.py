"""Finds the rows that a result is for, and writes it into their cells."""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

import numpy as np
from attrs import evolve

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.data.cells.units import conversion
from gossipfl.data.preprocessing.labels import label_text, labels_of
from gossipfl.data.table import Column, Table, number_column
from gossipfl.errors import DataError

# Two rows have a pause between them if they are more than this number of usual steps apart.
PAUSE_STEPS: Final = 1.5
Cell = float | str | None
Key = tuple[float, float, str]


class Result(NamedTuple):
    """The truth for a moment, for a stretch, or for readings that a program has asked about.

    since_s, until_s: Unix times, which are equal for a moment.
    values: one for each target, as the device's log would have it. None leaves the log's cell.
    given_s: of two results for one row, the later one counts.
    units: of the values, if they are stated.
    id, readings: of the request. Its time is then `since_s`.
    spellings: the names and units of its readings, and of its values; see `write_spelling`.
    time_s: the Unix time that the caller has stated for the readings. None if it has stated none.
    as_given: the fields of `AsGiven`. Empty for the lessons of release 0.10 and earlier.
    date_s: see `lesson_time.py`. None for the lessons of release 0.12 and earlier, whose stored
        readings are searched instead.
    was_asked: whether its readings came with a question. False for release 0.13 and earlier.
    """

    since_s: float
    until_s: float
    values: tuple[Cell, ...]
    given_s: float = 0.0
    units: tuple[str, ...] = ()
    id: str = ""
    readings: Sequence[Mapping[str, Cell]] = ()
    spellings: tuple[str, ...] = ()
    time_s: float | None = None
    as_given: tuple[int, ...] = ()
    date_s: float | None = None
    was_asked: bool = False

    @property
    def key(self) -> Key:
        """A result replaces the one with the same key."""
        return self.since_s, self.until_s, self.id

    @property
    def size(self) -> int:
        return sum(map(len, self.readings))

    @property
    def withdrawal(self) -> Result:
        """What removes it from a store."""
        return Result(self.since_s, self.until_s, (), id=self.id)

    @property
    def lot_s(self) -> float:
        """Requests that share an id and a result have the time of the first one as `until_s`."""
        return self.until_s


def step_of(times: Float64Array) -> float:
    """The usual seconds between ascending times, or 0 if there is only one."""
    steps = np.diff(times)
    return float(np.median(steps[steps > 0])) if steps.any() else 0.0


def find_rows(times: Float64Array, results: Sequence[Result]) -> tuple[IndexArray, IndexArray]:
    """The first row of each result among ascending times, and the row after its last.

    A moment has the nearest row. In a pause, and beyond both ends, that reaches half a step.
    """
    since = np.array([result.since_s for result in results], np.float64)
    until = np.array([result.until_s for result in results], np.float64)
    step_s = step_of(times)
    padded = np.concatenate([[-np.inf], times, [np.inf]])
    places = np.searchsorted(padded, since)
    before = padded[places - 1]
    after = padded[places]
    nearest = np.where(since - before < after - since, before, after)
    is_near = (np.abs(nearest - since) <= step_s / 2) | (after - before <= PAUSE_STEPS * step_s)
    is_moved = is_near & (since == until)
    firsts = np.searchsorted(times, np.where(is_moved, nearest, since))
    ends = np.searchsorted(times, np.where(is_moved, nearest, until), "right")
    return firsts.astype(np.int64), ends.astype(np.int64)


def find_owners(times: Float64Array, results: Sequence[Result]) -> IndexArray:
    """i64[n]: the place of the last result that is for each row, or -1."""
    owners = np.full(len(times), -1, np.int64)
    firsts, ends = find_rows(times, results)
    for place in np.flatnonzero(ends > firsts):
        owners[firsts[place] : ends[place]] = place
    return owners


def with_results(
    table: Table, targets: Sequence[str], results: Sequence[Result], owners: IndexArray
) -> Table:
    """The table with the values of each row's owner. Raises DataError for an unfit unit."""
    for place, name in enumerate(targets):
        cells = [result.values[place] for result in results]
        units = [result.units[place] if result.units else "" for result in results]
        former = table.find(name)
        column = former or number_column(name, np.full(len(table), np.nan))
        if any(isinstance(cell, str) for cell in cells):
            column = _with_words(column, cells, owners)
        else:
            column = _with_numbers(column, cells, units, owners)
        table = table.replaced([*(each for each in table.columns if each is not former), column])
    return table


def _with_words(column: Column, cells: Sequence[Cell], owners: IndexArray) -> Column:
    labels, codes = labels_of(column)
    texts = [label_text(cell) if isinstance(cell, float) else cell for cell in cells]
    words = tuple(dict.fromkeys([*labels, *filter(None, texts)]))
    code_of = {word: code for code, word in enumerate(words)}
    own = np.array([*(code_of[text] if text else -1 for text in texts), -1])[owners]
    former = np.array([*map(code_of.get, labels), -1])[codes]
    values = np.where(own >= 0, own, former).astype(np.int32)
    return Column(name=column.name, kind="words", values=values, words=words).trimmed()


def _with_numbers(
    column: Column, cells: Sequence[Cell], units: Sequence[str], owners: IndexArray
) -> Column:
    unit = column.measured_in
    if not unit and column.missing.all() and len(set(units)) == 1:
        unit = units[0]
    numbers = np.array([*cells, None], np.float64)
    for stated in set(units) - {"", unit}:
        change = conversion(stated, unit)
        if change is None:
            raise DataError(f"results for {column.name} are in {stated}; convert them to {unit}")
        has_unit = np.array([*units, ""]) == stated
        numbers[has_unit] = numbers[has_unit] * change[0] + change[1]
    own = numbers[owners]
    filled = number_column(column.name, np.where(np.isnan(own), column.numbers(), own))
    return evolve(filled, unit=unit)
