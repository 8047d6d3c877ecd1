"""Reads the values of a program's readings as the cells of a model's columns."""

import math
import re
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.data.cells.numbers import NumberParser, find_decimal
from gossipfl.data.cells.units import scale_between, stated_unit
from gossipfl.data.cells.words import FLAGS, is_missing, name_key
from gossipfl.data.preprocessing.conversion import NUMBER_MAX, find_slots
from gossipfl.data.preprocessing.labels import label_text
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.results.matching import Cell
from gossipfl.jobs.calls.limits import TEXT_MAX, UNFIT, Refusal

# The values of one category whose slots are remembered.
SLOTS_MAX: Final = 1024
_GROUP_OR_DECIMALS: Final = re.compile(r"\d,\d{3}")


class Lane(NamedTuple):
    """One input column.  key: its name in rows.  unit: of its bare numbers, if it is known."""

    key: str
    rule: ColumnRule
    unit: str = ""


def read_cell(value: object, lane: Lane) -> Cell:
    """A number, the text of a category, or None. Raises Refusal."""
    if type(value) is float and abs(value) <= NUMBER_MAX:
        return value
    rule = lane.rule
    if isinstance(value, str) and len(value) <= TEXT_MAX:
        if value not in rule.values and is_missing(value):
            return None
        if rule.kind == "category":
            return value
        value = _number_in(value, lane)
    if value is None or (isinstance(value, float) and math.isnan(value)):
        return None
    if isinstance(value, int | float) and abs(value) <= NUMBER_MAX:
        return float(value)
    raise refuse_cell(lane)


def refuse_cell(lane: Lane, advice: str = "") -> Refusal:
    wanted = {"category": "a short text", "flag": "true or false"}.get(lane.rule.kind, "a number")
    reason = f"must be {wanted}, or null if it is missing"
    return Refusal(f"readings.{lane.key}", f"{reason}. {advice}" if advice else reason, UNFIT)


def _number_in(text: str, lane: Lane) -> float | str:
    try:
        return float(text)
    except ValueError:
        if lane.rule.kind == "flag":
            return FLAGS.get(name_key(text), text)
        return _read_written(text, lane)


def _read_written(text: str, lane: Lane) -> float:
    """A number such as "8,2" or "68 °F" in the lane's unit, as in a file. Raises Refusal."""
    decimal = find_decimal([text])
    if decimal is None and _GROUP_OR_DECIMALS.search(text):
        advice = f"The comma in {text!r} can mark decimals or thousands"
        raise refuse_cell(lane, f"{advice}: write a decimal point, or no mark")
    parser = NumberParser(decimal or ".")
    (number,) = parser.parse([text]).tolist()
    if math.isnan(number) or (parser.unit and not stated_unit(parser.unit)):
        raise refuse_cell(lane)
    change = scale_between(parser.unit, lane.unit)
    if change is None:
        raise refuse_cell(lane, f"It is in {parser.unit}, but the model takes {lane.unit}")
    return float(number * change[0] + change[1])


class Slots(dict[object, float]):
    """The cell of a category for each value; see `find_slots`. A lookup can raise Refusal."""

    def __init__(self, lane: Lane) -> None:
        self._lane = lane

    def __missing__(self, value: object) -> float:
        cell = read_cell(value, self._lane)
        if cell is None:
            return math.nan
        text = cell if isinstance(cell, str) else label_text(cell)
        slot = float(find_slots([text], self._lane.rule)[0])
        if len(self) >= SLOTS_MAX:
            self.clear()
        self[value] = slot
        return slot


def as_block(cells: Sequence[Any], columns: int) -> Float64Array:
    """f64[n, columns] from the numbers of all rows, one after the other. None becomes NaN."""
    try:
        block = np.fromiter(cells, np.float64, len(cells))
    except OverflowError:  # a whole number can have any size
        cut = [math.inf if cell and abs(cell) > NUMBER_MAX else cell for cell in cells]
        block = np.array(cut, np.float64)
    return block.reshape(-1, columns)
