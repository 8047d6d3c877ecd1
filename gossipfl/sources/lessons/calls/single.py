"""The example of one ordinary lesson. A table would take ten times as long, and give the same."""

import math
from collections.abc import Sequence
from contextlib import suppress
from itertools import repeat
from typing import NamedTuple

import numpy as np

from gossipfl.common.arrays import Mask
from gossipfl.data.cells.numbers import OFFSET_MIN
from gossipfl.data.cells.words import Names
from gossipfl.data.dataset import Dataset, Targets
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.conversion import Conversion, find_gaps, find_slots
from gossipfl.data.preprocessing.examples import WHOLE_ROWS
from gossipfl.data.preprocessing.labels import label_text
from gossipfl.data.preprocessing.named_rows import (
    MOMENT,
    SOURCE,
    Row,
    conversion_of,
    find_change,
    local_seconds,
    rows_needed,
)
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.results.matching import Cell, Result
from gossipfl.data.row_keys import row_keys
from gossipfl.data.sampling.origin import Arrival, Origin
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, Table
from gossipfl.errors import DataError
from gossipfl.kernels import engine
from gossipfl.kernels.reference.cells import UNKNOWN
from gossipfl.sources.lessons.calls.spelling import format_of_readings, format_of_values
from gossipfl.tasks.registry import has_plain_outputs


class _Target(NamedTuple):
    """key: its name in lessons.  factor, shift: to the model's unit."""

    key: str
    factor: float = 1.0
    shift: float = 0.0


class SingleLessons:
    """Those with one set of names and spellings."""

    def __init__(
        self, schema: Schema, today: FileFormat, targets: Sequence[str], like: Result
    ) -> None:
        """targets: as the device writes them today.  like: has the names and the spellings."""
        given = format_of_readings(like, today)
        own = given.own_names(schema)
        find = Names(like.readings[-1]).find
        self._keys = [find(own.get(name, name)) for name in schema.row_columns]
        self._rules = schema.rules
        self._zone = given.zone
        self._has_clock = any(rule.kind == "clock" for rule in schema.rules)
        self._names = schema.names
        self._columns = schema.row_columns
        self._history_width = schema.history_width
        self._classes = {word: place for place, word in enumerate(schema.classes)}
        self._targets: Sequence[_Target] = ()
        self._conversion: Conversion | None = None
        if rows_needed(schema) == 1 and schema.has_readings_as_inputs:
            with suppress(DataError):  # a table reports the unit, if it has a reading
                self._targets = _find_targets(schema, *format_of_values(like, today, targets))
                keys = [key or "" for key in self._keys]
                self._conversion = conversion_of(keys, schema, given, None)

    def make_example(
        self, lesson: Result, readings_needed: float
    ) -> tuple[Arrival, dict[str, Mask]] | None:
        """With `Inputs.gaps`. None if a table has to judge it, as for a new text."""
        if self._conversion is None or not self._targets or any(lesson.units):
            return None
        row = lesson.readings[-1]
        if sum(key is not None and row[key] is not None for key in self._keys) < readings_needed:
            return None
        time_s = float(row.get(MOMENT) or (lesson.since_s if self._has_clock else -math.inf))
        cells = [*map(self._read_cell, self._keys, self._rules, repeat(row), repeat(time_s))]
        if any(isinstance(cell, str) for cell in cells):
            return None
        block = np.array([cells], np.float64)
        converted = self._conversion.convert_rows(block, np.array([time_s]), engine.cells())
        features, states, unfit = converted
        if unfit or UNKNOWN in states.tobytes():
            return None
        read = self._read_class if self._classes else self._read_values
        if (labelled := read(lesson.values)) is None:
            return None
        targets, columns = labelled
        dataset = Dataset(
            features=features,
            targets=targets,
            columns=self._names,
            source=SOURCE,
            history_width=self._history_width,
        )
        places = np.zeros(1, np.int64)
        times = np.array([lesson.since_s])
        origin = Origin(
            ends=places,
            windowing=WHOLE_ROWS,
            lines=places,
            keys=row_keys(Table(source=SOURCE, columns=columns, lines=places), times),
            fresh=np.ones(1, np.bool_),
            times=times,
            utc=True,
        )
        return Arrival(dataset, origin), find_gaps(states, self._columns)

    def _read_cell(self, key: str | None, rule: ColumnRule, row: Row, time_s: float) -> Cell:
        """A text remains only where a number belongs."""
        if rule.kind == "clock":
            return local_seconds(time_s, self._zone)
        cell = None if key is None else row[key]
        if cell is None or not rule.values:
            return cell
        text = cell if isinstance(cell, str) else label_text(cell)
        return find_slots([text], rule)[0] if text else None

    def _read_class(self, cells: Sequence[Cell]) -> tuple[Targets, tuple[Column, ...]] | None:
        word = cells[0]
        if not (isinstance(word, str) and word in self._classes):
            return None
        name = self._targets[0].key
        column = Column(name=name, kind="words", values=np.zeros(1, np.int32), words=(word,))
        return np.array([self._classes[word]], np.int64), (column,)

    def _read_values(self, cells: Sequence[Cell]) -> tuple[Targets, tuple[Column, ...]] | None:
        values = []
        columns = []
        for lane, cell in zip(self._targets, cells, strict=True):
            if not (isinstance(cell, float) and abs(cell) <= OFFSET_MIN):
                return None
            rounded = np.array([cell], np.float32)
            values.append(float(rounded[0]) * lane.factor + lane.shift)
            columns.append(Column(name=lane.key, kind="numbers", values=rounded))
        return np.array([values], np.float32), tuple(columns)


def _find_targets(schema: Schema, given: FileFormat, written: Sequence[str]) -> list[_Target]:
    """All of them, or none if they need a table. Raises DataError for a unit."""
    found = [*map(Names(written).find, given.own(schema.target, schema))]
    is_plain = has_plain_outputs(schema) and not (schema.plugin or given.labels)
    if not is_plain or found != [*written]:
        return []
    if schema.classes:
        return [_Target(written[0])]
    units = schema.target_units or ("",) * len(written)
    lanes = zip(written, schema.target, units, strict=True)
    changes = (find_change(key, name, ColumnRule(unit=unit), given) for key, name, unit in lanes)
    return [_Target(key, *change) for key, change in zip(written, changes, strict=True)]
