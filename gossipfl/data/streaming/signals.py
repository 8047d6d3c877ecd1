"""The readings of each sensor as they were written, without grid, windows or replaced values."""

import zlib
from collections.abc import Collection, Iterator, Mapping
from itertools import combinations
from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.vocabulary.names import name_key
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cells.numbers import SwitchParser, find_decimal
from gossipfl.data.cells.words import FLAGS, Names, find_name
from gossipfl.data.cleaning.codes import MEASURED, sudden_codes
from gossipfl.data.cleaning.timeline import order
from gossipfl.data.cleaning.wide import lengthen
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.examples import without_sentinels
from gossipfl.data.preprocessing.features import numbers_of
from gossipfl.data.readers.selection import Selection
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.resampling.changes import Roles, find_roles, sensor_names
from gossipfl.data.resampling.scattered import is_scattered
from gossipfl.data.table import Column, Table
from gossipfl.errors import DataError

Numbers = NDArray[np.float64]
Rows = NDArray[np.int64]
# Columns of a log of changes that can belong to the name of a sensor, such as its room.
TAGS_MAX: Final = 4


@attrs.frozen(eq=False)
class SensorReadings:
    """The readings of one sensor.

    times: f64[n], ascending Unix times.
    values: f64[n] in the cluster's unit, NaN where the sensor has no reading. Texts count as 0.
    states: f64[n], the `state_code` of each text or NaN, if an alarm compares them.
    """

    times: Numbers
    values: Numbers
    states: Numbers | None = None


def state_code(text: str) -> float:
    """A number for a state such as `unlocked`, whatever its case."""
    return float(zlib.crc32(name_key(text).encode(errors="replace")))


@attrs.frozen(eq=False, kw_only=True)
class Signals:
    """Rows of one file.

    times: f64[n], ascending Unix times of the rows that have any reading.
    columns: by the cluster's name.
    holds: the file records changes, so a reading is valid until the next one.
    is_dated: whether the rows have dates. Otherwise they all have the time at which they were read.
    is_appended: the rows are new in their file. Otherwise they may have been read before.
    """

    times: Numbers
    columns: Mapping[str, SensorReadings]
    holds: bool = False
    is_dated: bool = True
    is_appended: bool = False


@attrs.frozen
class Measure:
    """A column that can have an alarm.  unit: or "".  states: its texts so far."""

    unit: str = ""
    is_switch: bool = False
    is_text: bool = False
    states: tuple[str, ...] = attrs.field(default=(), eq=False)


def measures_of(table: Table, builder: ExampleBuilder, given: FileFormat) -> dict[str, Measure]:
    """The columns that are no times, also those that no model reads. Raises DataError."""
    schema = builder.schema
    selection = builder.input_selection(given)
    roles = find_roles(table.header, selection.target, selection.names)
    table = lengthen(table, selection.target, selection.names)
    columns = list(table.columns)
    if roles is not None:
        columns = [column for _, column, _ in _of_log(table, roles, sensor_names(table, roles))]
    renamed = {own: name for name, own in given.own_names(schema).items() if own}
    found = {}
    for column in map(_parsed, columns):
        name = renamed.get(find_name(column.name, renamed) or "", column.name)
        if name and column.kind == "numbers":
            is_switch = bool(np.isin(column.numbers()[~column.missing], (0, 1)).all())
            found[name] = Measure(column.measured_in, is_switch)
        elif name and column.kind == "words":
            is_switch = all(name_key(word) in FLAGS for word in column.words)
            found[name] = Measure("", is_switch, not is_switch, tuple(column.words))
    return found


@attrs.define
class SignalReader:
    """Finds the readings of some columns in successive rows of one device.

    names: of these columns in the cluster.
    limited: those whose numbers count even if the model takes them for categories.
    texts: those whose states are compared as texts.
    """

    builder: ExampleBuilder
    names: Collection[str]
    limited: Collection[str] = ()
    texts: Collection[str] = ()
    # The last readings of each column, by which codes for missing ones are recognised.
    _recent: dict[str, Numbers] = attrs.field(factory=dict, init=False)

    def selection(self, given: FileFormat) -> Selection:
        """The inputs of the model, and these columns."""
        schema = self.builder.schema
        selection = self.builder.input_selection(given)
        # The first rows say nothing about a column that is empty until something happens.
        words = (*selection.words, *given.own(self.texts, schema))
        switches = tuple(given.own(self.limited, schema))
        selection = attrs.evolve(selection, words=words, switches=switches)
        if selection.names is None:
            return selection
        own = given.own(self.names, schema)
        more = [name for name in own if name and name not in selection.names]
        return attrs.evolve(selection, names=(*selection.names, *more))

    def records_changes(self, table: Table, given: FileFormat) -> bool:
        """Whether each row of this file has the new readings of only some sensors."""
        schema = self.builder.schema
        selection = self.builder.input_selection(given)
        roles = find_roles(table.header, selection.target, selection.names)
        return roles is not None or is_scattered(table, selection, schema.grid)

    def read(
        self, table: Table, given: FileFormat, now_s: float, *, holds: bool, first_line: int = 0
    ) -> Signals:
        """The readings in these rows. Raises DataError.

        now_s: Unix time for rows without dates.  holds: see `records_changes`.
        first_line: earlier rows only help to recognise codes for missing readings, such as -127.
        """
        selection = self.builder.input_selection(given)
        roles = find_roles(table.header, selection.target, selection.names)
        timeline = order(lengthen(table, selection.target, selection.names))
        table = timeline.table
        dates = timeline.unix_times(given.zone)
        times = np.full(len(table), now_s) if dates is None else dates
        is_new = table.lines >= first_line
        has_reading = np.zeros(len(table), np.bool_)
        own = dict(zip(given.own(self.names, self.builder.schema), self.names, strict=True))
        own.pop("", None)  # columns that this device does not have
        found = _of_table(table, own) if roles is None else _of_log(table, roles, own)
        columns = {}
        for written, column, rows in found:
            name = own[written]
            states = _states(column) if name in self.texts else None
            if states is not None:
                values = np.where(np.isnan(states), np.nan, 0.0)
            else:
                cells = _parsed(column) if roles is not None or name in self.limited else column
                alone = Table(source=table.source, columns=(cells,), lines=table.lines[rows])
                values = self._numbers(alone, name, given)
                if not given.codes([written]):
                    self._remove_codes(name, values, is_new[rows])
            has_reading[rows[~np.isnan(values)]] = True
            # Where rows have only some sensors, an empty cell does not say that one has failed.
            kept = is_new[rows] & ~(np.isnan(values) & (holds and roles is None))
            if kept.any():
                states = None if states is None else states[kept]
                columns[name] = SensorReadings(times[rows[kept]], values[kept], states)
        times = times[is_new & (has_reading | (not self.names))]
        return Signals(times=times, columns=columns, holds=holds, is_dated=dates is not None)

    def _numbers(self, alone: Table, name: str, given: FileFormat) -> Numbers:
        """The readings of a table with one column, in the cluster's unit."""
        schema = self.builder.schema
        target_unit = dict(zip(schema.target, schema.units, strict=True)).get(name, "")
        rule = schema.named_rules.get(name, ColumnRule(unit=target_unit))
        if rule.kind == "category" and name in self.limited:
            rule = ColumnRule()
        try:
            (column,) = without_sentinels(alone, schema, given).columns
            return numbers_of(column, name, rule, given, alone.source)
        except DataError:  # words in place of numbers, which must not hide the other sensors
            return np.full(len(alone), np.nan)

    def _remove_codes(self, name: str, values: Numbers, is_new: NDArray[np.bool_]) -> None:
        new = np.flatnonzero(is_new)
        earlier = self._recent.get(name, values[~is_new])
        both = np.append(earlier, values[new])
        self._recent[name] = both[~np.isnan(both)][-MEASURED:]
        values[new[sudden_codes(earlier, values[new])]] = np.nan


def _of_table(table: Table, names: Collection[str]) -> Iterator[tuple[str, Column, Rows]]:
    for name in names if len(table) else ():
        if (column := table.find(name)) is not None:
            yield name, column, np.arange(len(table))


def _of_log(
    table: Table, roles: Roles, names: Collection[str]
) -> Iterator[tuple[str, Column, Rows]]:
    """A sensor is named by its name alone, or with one or two tags if several have that name."""
    named = table.find(roles.name)
    values = table.find(roles.value)
    if named is None or values is None or named.kind != "words":
        return
    texts = [each for each in table.columns if each.kind == "words"]
    tags = [each for each in texts if each is not named and each is not values][:TAGS_MAX]
    left = list(names)
    for chosen in (each for count in range(3) for each in combinations(tags, count)):
        if not left:
            return
        parts = (named, *chosen)
        codes = np.stack([part.values for part in parts], 1)
        kinds, places = np.unique(codes, axis=0, return_inverse=True)
        called = {
            " ".join(part.words[at] for part, at in zip(parts, kind, strict=True) if at >= 0): place
            for place, kind in enumerate(kinds.tolist())
        }
        known = Names(called)
        for name, found in [(name, known.find(name)) for name in left]:
            if found is not None:
                left.remove(name)
                rows = np.flatnonzero(places.ravel() == called[found])
                yield name, attrs.evolve(values.take(rows), name=found), rows


def _states(column: Column) -> Numbers:
    if column.kind != "words":
        return np.where(column.missing, np.nan, -1.0)
    column = column.trimmed()
    codes: Numbers = np.array([*map(state_code, column.words), np.nan])[column.values]
    return codes


def _parsed(column: Column) -> Column:
    """The values of one sensor as numbers with their unit, if any is a number."""
    if column.kind != "words":
        return column
    column = column.trimmed()
    parser = SwitchParser(find_decimal(column.words) or ".")
    numbers = np.append(parser.parse(column.words), np.nan)
    is_other = np.array([*(name_key(word) not in FLAGS for word in column.words), False])
    if np.isnan(numbers[is_other]).all():
        return column
    return Column(name=column.name, kind="numbers", values=numbers[column.values], unit=parser.unit)
