"""Reads JSON lines into blocks of columns, in which numbers stay numbers."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import compress
from types import NoneType
from typing import Any, Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.cells.numbers import FLOAT32_MAX, Decimal
from gossipfl.data.cells.plain_numbers import plain_numbers
from gossipfl.data.cells.text_array import Offsets, TextArray
from gossipfl.data.cells.words import clean_text
from gossipfl.data.readers.text.layout import Cells
from gossipfl.data.records.cells import json_cell, leaves, object_values

Values = dict[str, Any]
# The number of a line, its values, and the line.
Entry = tuple[int, Values, str]

# orjson turns integers beyond 64 bits into floats.
_INTEGER_MAX: Final = 2.0**63


def read_objects(lines: Iterable[str], first: int) -> Iterator[Entry]:
    """Like `read_json_lines`, but values keep their types."""
    from orjson import JSONDecodeError, loads  # only this format needs it

    for number, line in enumerate(lines, first):
        try:
            values = loads(line)
        except JSONDecodeError:
            values = None
        if not isinstance(values, dict):  # for example after a prefix, or with NaN
            values = object_values(line)
        elif "[" in line or line.rfind("{") > 0:
            values = dict(leaves(values))
        if values or "{" in line:
            yield number, values, line


@frozen
class ObjectGrid:
    """A `Grid` of successive objects, without their dictionaries.

    values: of all objects in turn, one for each name.  lines: from which they were read.
    """

    names: Sequence[str]
    values: list[Any]
    lines: Sequence[str]

    def texts(self, place: int, rows: slice | Offsets = slice(None)) -> list[str]:
        column = self._column(place)
        kinds = set(map(type, column))
        if isinstance(rows, slice) and kinds <= {str, NoneType}:
            return [value or "" for value in column[rows]] if NoneType in kinds else column[rows]
        return [self._text(row, place) for row in np.arange(len(column))[rows].tolist()]

    def _column(self, place: int) -> list[Any]:
        return self.values[place :: len(self.names)]

    def _text(self, row: int, place: int) -> str:
        value = self.values[row * len(self.names) + place]
        if isinstance(value, float) and abs(value) >= _INTEGER_MAX:  # an id needs all its digits
            value = object_values(self.lines[row]).get(self.names[place])
        return json_cell(value)

    def numbers(self, places: Sequence[int], decimal: Decimal) -> tuple[Float64Array, Mask]:
        values = np.empty((len(places), len(self.lines)))
        is_odd = np.zeros(values.shape, np.bool_)
        for lane, place in enumerate(places):
            numbers = _as_numbers(self._column(place))
            if numbers is None:
                cells = TextArray.of(self.texts(place))
                values[lane], is_odd[lane] = plain_numbers(cells, decimal)
            else:
                values[lane] = numbers
        return values, is_odd

    def take(self, is_kept: Mask) -> ObjectGrid:
        values = [*compress(self.values, np.repeat(is_kept, len(self.names)).tolist())]
        return ObjectGrid(self.names, values, [*compress(self.lines, is_kept.tolist())])

    def suspects(self) -> tuple[Mask, list[Cells]]:
        """Which objects can be blank or repeat the names, and their cells."""
        places = range(len(self.names))
        rows: Sequence[int] = range(len(self.lines))
        for place in places[1:] or places:  # see `is_row`
            column = self._column(place)
            rows = [row for row in rows if _is_no_reading(column[row], self.names[place])]
            if not rows:
                break
        is_suspect = np.zeros(len(self.lines), np.bool_)
        is_suspect[rows] = True
        return is_suspect, [[self._text(row, place) for place in places] for row in rows]


def _as_numbers(column: Sequence[Any]) -> Float64Array | None:
    """f64[n], or None unless all values are numbers or null."""
    if not set(map(type, column)) <= {float, int, NoneType}:
        return None
    try:
        numbers = np.fromiter(column, np.float64, len(column))
    except OverflowError:
        return None
    numbers[np.abs(numbers) > FLOAT32_MAX] = np.nan
    return numbers


def _is_no_reading(value: Any, name: str) -> bool:
    return clean_text(value) in ("", name) if isinstance(value, str) else value is None
