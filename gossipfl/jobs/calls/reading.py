"""Makes a model's inputs from readings by name, as the device's own files are read."""

import math
from http import HTTPStatus
from typing import Final, NamedTuple

import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.common.listing import first_names
from gossipfl.data.cells.words import FLAGS, Names, is_missing, name_key
from gossipfl.data.cleaning.measures import with_units
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.named_rows import (
    MOMENT,
    NUMBER_MAX,
    Row,
    own_inputs,
    rows_needed,
    table_of,
)
from gossipfl.data.preprocessing.plain_rows import Lane, PlainRows, make_lane
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.records.documents.layouts import time_key
from gossipfl.data.results.matching import Cell
from gossipfl.data.schema import Schema
from gossipfl.data.table import number_column
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import DataError
from gossipfl.jobs.calls.limits import READINGS_MAX, TEXT_MAX, Document, Refusal
from gossipfl.jobs.calls.requests import Question, read_time
from gossipfl.sources.lessons.calls.spelling import write_spelling
from gossipfl.tasks.registry import task_of

# Sets of names whose meaning is remembered, and further names that a row can have.
PLANS_MAX: Final = 16
IGNORED_MAX: Final = 256
# With more further names, only its JSON shows whether a row is within the size of a call.
PLAIN_IGNORED_MAX: Final = 64
# The cells that JSON leaves as they are.
_PLAIN: Final = frozenset({float, int, bool, str, type(None), np.float64})
# JSON has the same number for these cells of NumPy and pandas.
_SCALARS: Final = frozenset(
    {np.float32, np.int64, np.int32, np.int16, np.uint16, np.uint8, np.bool_}
)
UNFIT: Final = HTTPStatus.UNPROCESSABLE_ENTITY
RENAMED: Final = (
    "If they have new names, set `columns` for the node. For other readings, give it a new `state`"
)


class Example(NamedTuple):
    """rows: the checked readings.  inputs: f32[inputs].

    gaps: the cluster's names of the columns without a reading.
    ignored: the keys that are no inputs.
    is_plain: whether it is one complete row of ordinary readings.
    """

    rows: list[Row]
    inputs: Float32Array
    gaps: list[str]
    ignored: list[str]
    is_plain: bool = False


class _Plan(NamedTuple):
    lanes: list[Lane]
    ignored: list[str]
    plain: PlainRows
    is_small: bool


class Reader:
    """It outlasts the models of one schema.  inputs: see `own_inputs`."""

    def __init__(self, schema: Schema, given: FileFormat) -> None:
        self.schema = schema
        self.given = given
        self.zone = given.zone
        self.spelling = write_spelling(given)
        self.inputs = own_inputs(schema, given)
        self.own_names = {name: own for name, own in given.own_names(schema).items() if own}
        self.written_names = given.written_names(schema)
        self.rows_needed = rows_needed(schema)
        self._builder = task_of(schema).builder
        self._plans: dict[tuple[str, ...], _Plan] = {}
        has_clock = any(rule.kind == "clock" for rule in schema.rules)
        self._needs_times = has_clock or bool(given.known.steps)

    def read(self, question: Question, scale: Scale | None, now_s: float) -> Example:
        """scale: `UsableModel.row_scale`. Raises Refusal."""
        rows, plan = self._check(question, now_s)
        if inputs := plan.plain.convert(rows[0], scale):
            return Example(rows, np.array(inputs, np.float32), [], plan.ignored, True)
        return self._read_as_file(rows, plan, scale)

    def read_plain(
        self, readings: Document, scale: Scale | None, now_s: float
    ) -> tuple[list[float], list[str]] | None:
        """The inputs and the ignored keys of a plain `Example`, from any dict of a program.

        None for all other rows, and for those that `read` refuses.
        """
        keys = tuple(readings)
        if not _PLAIN.issuperset(map(type, readings.values())):
            readings = {key: x.item() if type(x) in _SCALARS else x for key, x in readings.items()}
            if not _PLAIN.issuperset(map(type, readings.values())):
                return None
        try:
            plan = self._plans.get(keys) or self._plan_if_small(keys)
            if plan is None or not plan.is_small:
                return None
            if plan.ignored and not all(_is_short(readings[key]) for key in plan.ignored):
                return None
            row = {lane.key: _cell(readings, lane) for lane in plan.lanes}
            if self._needs_times:
                row[MOMENT] = self._stated_time(readings) or now_s
        except Refusal:
            return None
        inputs = plan.plain.convert(row, scale) if plan.lanes else None
        return (inputs, plan.ignored) if inputs else None

    def _plan_if_small(self, keys: tuple[str, ...]) -> _Plan | None:
        return self._plan(keys) if self._is_small(keys) else None

    def _is_small(self, keys: tuple[str, ...]) -> bool:
        are_few = len(keys) <= len(self.inputs) + PLAIN_IGNORED_MAX
        return are_few and all(type(key) is str and len(key) <= TEXT_MAX for key in keys)

    def check(self, question: Question, now_s: float) -> list[Row]:
        """The readings that the model takes. Raises Refusal."""
        return self._check(question, now_s)[0]

    def find_misnamed(self, row: Document) -> tuple[list[str], list[str]]:
        """The inputs that a row does not name, and its names that are no inputs. Raises Refusal."""
        plan = self._plan(tuple(row))
        if len(plan.lanes) == len(self.inputs):
            return [], plan.ignored
        find = Names(row).find
        return [name for name in self.inputs if find(name) is None], plan.ignored

    def _check(self, question: Question, now_s: float) -> tuple[list[Row], _Plan]:
        if len(question.rows) != self.rows_needed:
            wanted = f"a list of {self.rows_needed} successive rows, the newest last"
            if self.rows_needed == 1:
                wanted = "one row; for more, send a list of requests"
            raise Refusal("readings", f"this model takes {wanted}", UNFIT)
        keys = tuple(dict.fromkeys(key for row in question.rows for key in row))
        if len(keys) > len(self.inputs) + (READINGS_MAX if question.opened else IGNORED_MAX):
            raise Refusal("readings", f"more than {IGNORED_MAX} of them are no inputs", UNFIT)
        plan = self._plan(keys)
        if question.opened:
            self._check_opened(question)
            plan = plan._replace(ignored=question.name_ignored(plan.ignored))
        rows = [{lane.key: _cell(row, lane) for lane in plan.lanes} for row in question.rows]
        if all(cell is None for cell in rows[-1].values()):
            raise self._without_readings()
        if self._needs_times:
            step_s = self.schema.step_s or (self.schema.grid.step_s if self.schema.grid else 1.0)
            time_s = question.time_s or self._stated_time(question.rows[-1]) or now_s
            for age, row in enumerate(reversed(rows)):
                row[MOMENT] = time_s - age * step_s
        return [*rows], plan

    def _check_opened(self, question: Question) -> None:
        """An object can stand for one input only if it is a value with its unit."""
        find = Names(question.rows[-1]).find
        for lane in self._plan(question.opened).lanes:
            if find(lane.key) is None:
                raise _refuse_cell(lane)

    def _stated_time(self, row: Document) -> float | None:
        """A whole row of a log has its time among its readings."""
        key = time_key(row)
        return None if key is None or key in self.inputs else read_time(row, key, self.zone)

    def _read_as_file(self, rows: list[Row], plan: _Plan, scale: Scale | None) -> Example:
        try:
            read = self._builder.inputs(table_of(rows, self.inputs), self.given, scale)
        except DataError as error:
            raise Refusal("readings", str(error), UNFIT) from None
        if not len(read.rows) or (read.empty is not None and read.empty[-1]):
            raise self._without_readings()
        if read.rows[-1] != len(rows) - 1:
            raise Refusal("readings", "the newest row lacks a reading that the model needs", UNFIT)
        gaps = [name for name, flags in read.gaps.items() if flags[-1]]
        return Example(rows, read.values[-1], gaps, plan.ignored)

    def _without_readings(self) -> Refusal:
        pairs = self.written_names.items()
        inputs = [key for name, key in pairs if self.own_names.get(name, name) in self.inputs]
        names = first_names(inputs, 12)
        reason = f"none of the model's inputs has a reading: {names}. {RENAMED}"
        return Refusal("readings", reason, UNFIT)

    def _plan(self, keys: tuple[str, ...]) -> _Plan:
        if (plan := self._plans.get(keys)) is not None:
            return plan
        written = Names(key for key in keys if len(key) <= TEXT_MAX or key in self.inputs)
        lanes = {}
        for name, rule in self.schema.named_rules.items():
            own = self.own_names.get(name, name)
            key = written.find(own) if own in self.inputs else None
            if key is not None and (key == own or key not in self.inputs):
                lanes[name] = Lane(key, rule, *self.change_of(key, name))
        used: set[str | None] = {lane.key for lane in lanes.values()}
        if self._needs_times:
            used.add(time_key(dict.fromkeys(keys)))
        if len(self._plans) >= PLANS_MAX:
            self._plans = {}
        ignored = [key for key in keys if key not in used]
        plain = PlainRows(self.schema, self.given, lanes)
        plan = self._plans[keys] = _Plan([*lanes.values()], ignored, plain, self._is_small(keys))
        return plan

    def unit_of(self, name: str) -> str:
        """The device's unit for a column of the cluster, or "" if it is unknown."""
        rule = self.schema.named_rules[name]
        if rule.kind != "number" or self.given.factor_of(name) != 1:
            return ""
        (column,) = with_units([number_column(self.written_names[name], np.zeros(1))], self.given)
        return column.measured_in or rule.unit

    def change_of(self, key: str, name: str) -> tuple[float, float]:
        """Factor and shift from a reading with this key to the cluster's column. Raises Refusal."""
        try:
            return make_lane(key, name, self.schema.named_rules[name], self.given)[2:]
        except DataError as error:
            raise Refusal(f"readings.{key}", str(error), UNFIT) from None


def _cell(row: Document, lane: Lane) -> Cell:
    """A number, the text of a category, or None. Raises Refusal."""
    value = row.get(lane.key)
    if type(value) is float and abs(value) <= NUMBER_MAX:
        return value
    rule = lane.rule
    if isinstance(value, str) and len(value) <= TEXT_MAX:
        if value not in rule.values and is_missing(value):
            return None
        if rule.kind == "category":
            return value
        value = _number_in(value, rule)
    if value is None or (isinstance(value, float) and math.isnan(value)):
        return None
    if isinstance(value, int | float) and abs(value) <= NUMBER_MAX:
        return float(value)
    raise _refuse_cell(lane)


def _is_short(value: object) -> bool:
    if isinstance(value, str):
        return len(value) <= TEXT_MAX
    return not isinstance(value, int) or abs(value) <= NUMBER_MAX


def _refuse_cell(lane: Lane) -> Refusal:
    wanted = {"category": "a short text", "flag": "true or false"}.get(lane.rule.kind, "a number")
    return Refusal(f"readings.{lane.key}", f"must be {wanted}, or null if it is missing", UNFIT)


def _number_in(text: str, rule: ColumnRule) -> float | str:
    try:
        return float(text)
    except ValueError:
        return FLAGS.get(name_key(text), text) if rule.kind == "flag" else text
