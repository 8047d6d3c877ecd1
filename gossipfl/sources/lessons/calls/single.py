"""The example of one ordinary lesson. A table would take ten times as long, and give the same."""

from collections.abc import Sequence
from contextlib import suppress

import numpy as np

from gossipfl.data.cells.numbers import OFFSET_MIN
from gossipfl.data.cells.words import Names
from gossipfl.data.cleaning.timeline import row_keys
from gossipfl.data.dataset import Dataset, Targets
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.examples import WHOLE_ROWS
from gossipfl.data.preprocessing.named_rows import MOMENT, SOURCE
from gossipfl.data.preprocessing.plain_rows import Lane, PlainRows, make_lane
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.results.matching import Cell, Result
from gossipfl.data.sampling.origin import Arrival, Origin
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, Table
from gossipfl.errors import DataError
from gossipfl.sources.lessons.calls.spelling import format_of_readings, format_of_values
from gossipfl.tasks.registry import has_plain_outputs


class SingleLessons:
    """Those with one set of names and spellings."""

    def __init__(
        self, schema: Schema, today: FileFormat, targets: Sequence[str], like: Result
    ) -> None:
        """targets: as the device writes them today.  like: has the names and the spellings."""
        given = format_of_readings(like, today)
        own = given.own_names(schema)
        find = Names(like.readings[-1]).find
        lanes = {}
        for name, rule in schema.named_rules.items():
            if key := find(own.get(name, name)):
                with suppress(DataError):  # a table reports its unit, if it has a reading
                    lanes[name] = make_lane(key, name, rule, given)
        self._rows = PlainRows(schema, given, lanes)
        self._names = schema.names
        self._classes = {word: place for place, word in enumerate(schema.classes)}
        self._targets: Sequence[Lane] = ()
        with suppress(DataError):
            self._targets = _find_targets(schema, *format_of_values(like, today, targets))

    def make_example(self, lesson: Result) -> Arrival | None:
        """None if it needs a table."""
        inputs = self._rows.convert({MOMENT: lesson.since_s, **lesson.readings[-1]})
        if not (inputs and self._targets) or any(lesson.units):
            return None
        read = self._read_class if self._classes else self._read_values
        if (labelled := read(lesson.values)) is None:
            return None
        targets, columns = labelled
        features = np.array([inputs], np.float32)
        dataset = Dataset(features=features, targets=targets, columns=self._names, source=SOURCE)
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
        return Arrival(dataset, origin)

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


def _find_targets(schema: Schema, given: FileFormat, written: Sequence[str]) -> list[Lane]:
    """A lane for each target, or none if they need a table. Raises DataError for a unit."""
    found = [*map(Names(written).find, given.own(schema.target, schema))]
    is_plain = has_plain_outputs(schema) and not (schema.plugin or given.labels)
    if not is_plain or found != [*written]:
        return []
    if schema.classes:
        return [Lane(written[0], ColumnRule())]
    units = schema.target_units or ("",) * len(written)
    lanes = zip(written, schema.target, units, strict=True)
    return [make_lane(key, name, ColumnRule(unit=unit), given) for key, name, unit in lanes]
