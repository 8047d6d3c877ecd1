"""Finds what the names in a row mean to a model, once for each set of names."""

import math
import re
from collections.abc import Callable, Sequence
from operator import itemgetter
from typing import Any, Final, NamedTuple

import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.common.vocabulary.names import name_key
from gossipfl.data.cells.numbers import NumberParser, find_decimal
from gossipfl.data.cells.times import read_clock
from gossipfl.data.cells.units import scale_between, stated_unit
from gossipfl.data.cells.words import FLAGS, Names, is_missing
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.conversion import NUMBER_MAX, Conversion, find_slots
from gossipfl.data.preprocessing.labels import label_text
from gossipfl.data.preprocessing.named_rows import (
    conversion_of,
    find_bare_unit,
    find_change,
    own_inputs,
)
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.records.documents.layouts import time_key
from gossipfl.data.results.matching import Cell
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import DataError
from gossipfl.jobs.calls.limits import TEXT_MAX, UNFIT, Refusal

# Spellings of the inputs that are remembered.
SPELLINGS_MAX: Final = 16
# The same for sets of names, by their size: each name counts with its characters and NAME_SIZE.
# Programs that leave out missing readings have many sets.
PLANNED_MAX: Final = 500_000
NAME_SIZE: Final = 32
# The values of one category whose slots are remembered.
SLOTS_MAX: Final = 1024
_GROUP_OR_DECIMALS: Final = re.compile(r"\d,\d{3}")


class _Lane(NamedTuple):
    """One input column.  key: its name in rows.  unit: of its bare numbers, if it is known."""

    key: str
    rule: ColumnRule
    unit: str = ""


def read_cell(value: object, lane: _Lane) -> Cell:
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


def refuse_cell(lane: _Lane, advice: str = "") -> Refusal:
    wanted = {"category": "a short text", "flag": "true or false"}.get(lane.rule.kind, "a number")
    if lane.unit == "s":
        wanted = "a time as H:MM, a number of seconds"
    reason = f"must be {wanted}, or null if it is missing"
    return Refusal(f"readings.{lane.key}", f"{reason}. {advice}" if advice else reason, UNFIT)


def _number_in(text: str, lane: _Lane) -> float | str:
    try:
        return float(text)
    except ValueError:
        if lane.rule.kind == "flag":
            return FLAGS.get(name_key(text), text)
        clock = read_clock(text, lane.unit)
        return _read_written(text, lane) if clock is None else clock


def _read_written(text: str, lane: _Lane) -> float:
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


class _Slots(dict[object, float]):
    """The cell of a category for each value; see `find_slots`. A lookup can raise Refusal."""

    def __init__(self, lane: _Lane) -> None:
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


class Spelling:
    """The key that rows have for each column of a schema, if they have that column.

    texts: (column, its slots) for each category.
    """

    def __init__(self, keys: tuple[str, ...], schema: Schema, given: FileFormat) -> None:
        self.lanes = [
            _Lane(key, rule, find_bare_unit(key, name, rule, given))
            for key, (name, rule) in zip(keys, schema.named_rules.items(), strict=True)
        ]
        self.texts = [(place, _Slots(x)) for place, x in enumerate(self.lanes) if x.rule.values]
        self._schema = schema
        self._given = given
        self._latest: tuple[Scale | None, Conversion] | None = None

    def conversion(self, scale: Scale | None) -> Conversion:
        """Any thread can ask. Raises Refusal."""
        latest = self._latest
        if latest is None or latest[0] is not scale:
            keys = [lane.key for lane in self.lanes]
            try:
                latest = scale, conversion_of(keys, self._schema, self._given, scale)
            except DataError as error:
                raise Refusal("readings", str(error), UNFIT) from None
            self._latest = latest
        return latest[1]


class Plan(NamedTuple):
    """lanes: those that the rows have.

    pick: takes a row's values and a None. Returns the cell of each column, and that None.
    ignored: the keys that are no inputs.  time_key: the one of a time, if the model takes any.
    """

    lanes: list[_Lane]
    pick: Callable[[tuple[Any, ...]], tuple[Any, ...]]
    ignored: list[str]
    spelling: Spelling
    time_key: str | None


class Plans:
    """All threads can use it.  known: the plans that it remembers."""

    def __init__(self, schema: Schema, given: FileFormat) -> None:
        self.known: dict[tuple[str, ...], Plan] = {}
        has_clock = any(rule.kind == "clock" for rule in schema.rules)
        self.needs_times = has_clock or bool(given.known.steps)
        self._schema = schema
        self._given = given
        self._rules = schema.named_rules
        self._inputs = own_inputs(schema, given)
        self._own_names = given.own_names(schema)
        self._spellings: dict[tuple[str, ...], Spelling] = {}
        self._checked: dict[str, str] = {}  # the last key of each column whose unit suits
        self._size = 0

    def find(self, keys: tuple[str, ...]) -> Plan:
        """Raises Refusal."""
        if (plan := self.known.get(keys)) is not None:
            return plan
        plan = self._make(keys)
        size = sum(map(len, keys)) + NAME_SIZE * (len(keys) + len(self._rules))
        if self._size + size > PLANNED_MAX:
            self.known = {}
            self._size = 0
        self._size += size
        self.known[keys] = plan
        return plan

    def _make(self, keys: tuple[str, ...]) -> Plan:
        written = Names(key for key in keys if len(key) <= TEXT_MAX or key in self._inputs)
        found: list[str | None] = []
        spelled = []
        for name in self._rules:
            own = self._own_names.get(name, name)
            key = written.find(own) if own in self._inputs else None
            if key is not None and (key == own or key not in self._inputs):
                if self._checked.get(name) != key:
                    self.change_of(key, name)
                    self._checked[name] = key
            else:
                key = None
            found.append(key)
            spelled.append(key or own)
        used = {*found}
        takes_times = self.needs_times or self._schema.history_s
        clock = time_key(dict.fromkeys(keys)) if takes_times else None
        ignored = [key for key in keys if key not in used and key != clock]
        spelling = self._find_spelling(tuple(spelled))
        lanes = [lane for lane, key in zip(spelling.lanes, found, strict=True) if key is not None]
        places = {key: place for place, key in enumerate([*keys, None])}
        pick = itemgetter(*(places[key] for key in found), -1)
        return Plan(lanes, pick, ignored, spelling, None if clock in used else clock)

    def _find_spelling(self, keys: tuple[str, ...]) -> Spelling:
        if (spelling := self._spellings.get(keys)) is None:
            if len(self._spellings) >= SPELLINGS_MAX:
                self._spellings = {}
                self.known = {}  # they would keep the spellings
                self._size = 0
            spelling = self._spellings[keys] = Spelling(keys, self._schema, self._given)
        return spelling

    def change_of(self, key: str, name: str) -> tuple[float, float]:
        """Factor and shift from a reading with this key to the cluster's column. Raises Refusal."""
        try:
            return find_change(key, name, self._rules[name], self._given)
        except DataError as error:
            raise Refusal(f"readings.{key}", str(error), UNFIT) from None
