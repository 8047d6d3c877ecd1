"""The inputs of one complete row of ordinary readings, without a table.

A table of one row takes a hundred times as long. `make_features` gives the same inputs.
"""

import math
from collections.abc import Mapping, Sequence
from ctypes import c_float
from typing import Final, NamedTuple

import numpy as np

from gossipfl.common.local_time import local_time
from gossipfl.data.cells.numbers import OFFSET_MIN
from gossipfl.data.cells.opaque_texts import find_text
from gossipfl.data.cleaning.codes import CODES
from gossipfl.data.cleaning.gaps import lone_codes
from gossipfl.data.cleaning.measures import change_to, with_units
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.features import clock_angle
from gossipfl.data.preprocessing.named_rows import MOMENT, SOURCE, Row, rows_needed
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.table import number_column
from gossipfl.data.transforms.statistics import Scale

_CODES: Final = frozenset(CODES)


class Lane(NamedTuple):
    """One input column.  key: its name in rows.  factor, shift: to the model's unit."""

    key: str
    rule: ColumnRule
    factor: float = 1.0
    shift: float = 0.0


def make_lane(key: str, name: str, rule: ColumnRule, given: FileFormat) -> Lane:
    """name: the cluster's. Raises DataError if the key has a unit of another quantity."""
    if rule.kind != "number":
        return Lane(key, rule)
    (column,) = with_units([number_column(key, np.zeros(1))], given)
    return Lane(key, rule, *change_to(column, name, rule.unit, given, SOURCE)[0])


class PlainRows:
    """Converts the rows that have one set of keys."""

    def __init__(self, schema: Schema, given: FileFormat, lanes: Mapping[str, Lane]) -> None:
        """lanes: those that the rows have, by the cluster's names."""
        self._zone = given.zone
        self._known_codes = {c_float(code).value for _, code in given.known.codes}
        self._lanes: Sequence[Lane] = ()
        rules = schema.named_rules
        clocks = {name: Lane(MOMENT, rule) for name, rule in rules.items() if rule.kind == "clock"}
        found = {**lanes, **clocks}
        is_plain = rows_needed(schema) == 1 and not (given.known.steps or given.missing)
        if is_plain and schema.has_readings_as_inputs and found.keys() == rules.keys():
            self._lanes = [found[name] for name in rules]

    def convert(self, row: Row, scale: Scale | None = None) -> list[float] | None:
        """None for a row that needs a table, such as one with a gap, a code or a new text.

        scale: shows that a number such as 85 is a reading. Without one, it can be a code.
        """
        inputs: list[float] = []
        codes = None if scale is None else scale.codes
        for key, rule, factor, shift in self._lanes:
            cell = row[key]
            if rule.values:
                found = find_text(cell, rule.values) if isinstance(cell, str) else -1
                if found < 0:
                    return None
                inputs += [place == found for place in range(len(rule.values))]
            elif not isinstance(cell, float):
                return None
            elif rule.kind == "clock":
                inputs += self._read_clock(cell, rule.unit)
            elif codes is not None and np.float32(cell - rule.offset) in codes[:, len(inputs)]:
                return None
            elif rule.kind == "flag":
                if cell in _CODES:
                    return None
                inputs.append(c_float(cell).value != 0)
            else:  # rounded as in a table, since private clusters recognise a row by its bits
                number = c_float(cell).value if abs(cell) <= OFFSET_MIN else cell
                if self._known_codes and c_float(cell).value in self._known_codes:
                    return None
                inputs.append(number * factor + shift - rule.offset)
                if cell in _CODES and not self._is_reading(cell, inputs, scale):
                    return None
            if rule.marked:
                inputs.append(0.0)
        return inputs or None

    def _is_reading(self, code: float, inputs: list[float], scale: Scale | None) -> bool:
        """inputs: the last one is that of the code."""
        if scale is None:
            return False
        distances = scale.distances(np.array(inputs[-1:], np.float32), len(inputs) - 1)
        return not lone_codes(np.array([code]), 0.0, distances)[0]

    def _read_clock(self, time_s: float, period: str) -> tuple[float, float]:
        offset = local_time(time_s, self._zone).utcoffset()
        angle = clock_angle(time_s + (offset.total_seconds() if offset else 0.0), period)
        return math.sin(angle), math.cos(angle)
