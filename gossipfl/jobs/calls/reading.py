"""Makes a model's inputs from readings by name, as the device's own files are read."""

from collections.abc import Sequence
from typing import Any, Final

import numpy as np
from attrs import define

from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.common.listing import first_names
from gossipfl.common.vocabulary.names import split_unit
from gossipfl.data.cells.units import stated_unit, unit_of_name
from gossipfl.data.cells.words import Names
from gossipfl.data.cleaning.measures import with_units
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.conversion import NO_TIMES, States, find_gaps
from gossipfl.data.preprocessing.named_rows import (
    MOMENT,
    Row,
    local_seconds,
    own_inputs,
    rows_needed,
    table_of,
)
from gossipfl.data.preprocessing.running_means import RunningMeans
from gossipfl.data.records.documents.layouts import time_key
from gossipfl.data.results.lesson_time import find_date
from gossipfl.data.schema import Schema
from gossipfl.data.table import number_column
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import DataError
from gossipfl.jobs.calls.history import QuestionHistory, Timed
from gossipfl.jobs.calls.limits import READINGS_MAX, UNFIT, Document, Refusal
from gossipfl.jobs.calls.nested import FOR_SEVERAL_ROWS
from gossipfl.jobs.calls.plans import Plan, Plans, Spelling, as_block, read_cell, refuse_cell
from gossipfl.jobs.calls.requests import Question, read_readings, read_time
from gossipfl.jobs.calls.values import SCALARS, as_json
from gossipfl.kernels import engine
from gossipfl.kernels.reference.cells import GAP, TOO_LARGE
from gossipfl.sources.lessons.calls.spelling import write_spelling
from gossipfl.tasks.registry import task_of

# Further names that a row can have.
IGNORED_MAX: Final = 256
RENAMED: Final = (
    "If they have new names, set `columns` for the node. For other readings, give it a new `state`"
)


@define(eq=False)
class Examples:
    """inputs: f32[n, inputs].  states: u8[n, columns], of the cells in each newest row.

    ignored: the keys of each that are no inputs.
    refusals: by their places. Their inputs and states are 0.
    """

    inputs: Float32Array
    states: States
    ignored: list[list[str]]
    refusals: dict[int, Refusal]

    def take(self, places: list[int]) -> Examples:
        ignored = [self.ignored[place] for place in places]
        refused = ((new, old) for new, old in enumerate(places) if old in self.refusals)
        refusals = {new: self.refusals[old] for new, old in refused}
        return Examples(self.inputs[places], self.states[places], ignored, refusals)


# The rows of one spelling: their places, their cells one after the other, and their times.
_Block = tuple[list[int], list[Any], list[float]]


class Reader:
    """It outlasts the models of one schema, and all threads can use it.

    inputs: see `own_inputs`.  history: None unless the model has inputs from it.
    """

    def __init__(
        self, schema: Schema, given: FileFormat, means: RunningMeans | None = None
    ) -> None:
        """means: those of a node's machine."""
        self.history = QuestionHistory(schema, given.zone, means) if schema.history_s else None
        self.schema = schema
        self.given = given
        self.zone = given.zone
        self.spelling = write_spelling(given)
        self.inputs = own_inputs(schema, given)
        self.own_names = {name: own for name, own in given.own_names(schema).items() if own}
        self.written_names = given.written_names(schema)
        self.rows_needed = rows_needed(schema)
        self._builder = task_of(schema).builder
        self._plans = Plans(schema, given)
        self.change_of = self._plans.change_of
        self._clocks = [place for place, rule in enumerate(schema.rules) if rule.kind == "clock"]
        self._switches = [*map(schema.row_columns.index, schema.machine_columns)]
        self._names_max = len(self.inputs) + IGNORED_MAX

    def read(
        self,
        readings: Sequence[Any],
        scale: Scale | None,
        now_s: float,
        times_s: Sequence[float | None] = (),
        *,
        moves: bool = True,
    ) -> Examples:
        """An example for the "readings" of each request. Only history joins it to others.

        scale: `UsableModel.row_scale`.  times_s: the "time" of each request, if any has one.
        moves: whether later questions continue from the history of these.
        Raises DataError for an object without a form in JSON.
        """
        if self.rows_needed > 1:
            return self._read_windows(readings, scale, now_s, times_s)
        blocks: dict[Spelling, _Block] = {}
        ignored: list[list[str]] = []
        refusals = {}
        needs_times = self._plans.needs_times
        timed: dict[int, Timed] = {}
        for place, given in enumerate(readings):
            try:
                row, plan, cells = self._read_row(given)
                time_s = None
                if needs_times:
                    time_s = self._time_of(row, times_s[place] if times_s else None, now_s)
                    for column in self._clocks:
                        cells[column] = local_seconds(time_s, self.zone)
            except Refusal as refusal:
                refusals[place] = refusal
                ignored.append([])
                continue
            ignored.append(plan.ignored)
            if self.history is not None and (times_s or plan.time_key):
                timed[place] = row, plan, times_s[place] if times_s else None
            if (block := blocks.get(plan.spelling)) is None:
                block = blocks[plan.spelling] = [place], cells, []
            else:
                block[0].append(place)
                block[1].extend(cells)
            if time_s is not None:
                block[2].append(time_s)
        examples = self._convert(blocks, scale, ignored, refusals)
        if self.history is not None and timed:
            answered = {place: each for place, each in timed.items() if place not in refusals}
            gaps = self.gaps_of(examples.states)
            self.history.add(examples.inputs, answered, gaps, now_s, moves=moves)
        return examples

    def gaps_of(self, states: States) -> dict[str, Mask]:
        """`Inputs.gaps` for `Examples.states`."""
        return find_gaps(states, self.schema.row_columns)

    def _read_row(self, row: Any) -> tuple[Document, Plan, list[Any]]:
        """The flat row, its plan, and a number or None for each column. Raises Refusal."""
        plan = self._plans.known.get(tuple(row)) if type(row) is dict else None
        kinds: set[type] = {*map(type, row.values())} if plan else {object}
        if not kinds <= SCALARS:
            row = as_json(row)
            kinds = {*map(type, row.values())} if plan else kinds
        if plan is None or not kinds <= SCALARS:
            question = read_readings(row)
            row = question.rows[-1]
            plan = self._plan_for(question)
            kinds = {str}
        elif len(row) > self._names_max:
            raise _refuse_names()
        *cells, _ = plan.pick((*row.values(), None))
        for column, slots in plan.spelling.texts:
            cells[column] = slots[cells[column]]
        if str in kinds and str in map(type, cells):
            pairs = zip(cells, plan.spelling.lanes, strict=True)
            cells = [read_cell(cell, lane) if type(cell) is str else cell for cell, lane in pairs]
        return row, plan, cells

    def _convert(
        self,
        blocks: dict[Spelling, _Block],
        scale: Scale | None,
        ignored: list[list[str]],
        refusals: dict[int, Refusal],
    ) -> Examples:
        parts = []
        for spelling, (places, cells, times_s) in blocks.items():
            try:
                conversion = spelling.conversion(scale)
            except Refusal as refusal:
                refusals.update(dict.fromkeys(places, refusal))
                continue
            block = as_block(cells, len(spelling.lanes))
            times = np.array(times_s) if times_s else NO_TIMES
            inputs, states, unfit = conversion.convert_rows(block, times, engine.cells())
            if unfit:
                refusals.update(self._refuse_unfit(spelling, places, states))
            if self._switches:  # they are no gaps
                states[:, self._switches] = 0
            if len(places) == len(ignored) and not unfit:
                return Examples(inputs, states, ignored, refusals)
            parts.append((places, inputs, states))
        examples = self._make_room(ignored, refusals)
        for places, inputs, states in parts:
            examples.inputs[places] = inputs
            examples.states[places] = states
        examples.inputs[[*refusals]] = 0
        examples.states[[*refusals]] = 0
        return examples

    def _make_room(self, ignored: list[list[str]], refusals: dict[int, Refusal]) -> Examples:
        inputs = np.zeros((len(ignored), self.schema.inputs), np.float32)
        states = np.zeros((len(ignored), len(self.schema.rules)), np.uint8)
        return Examples(inputs, states, ignored, refusals)

    def _refuse_unfit(
        self, spelling: Spelling, places: list[int], states: States
    ) -> dict[int, Refusal]:
        is_empty = (np.delete(states, self._clocks, axis=1) == GAP).all(1)
        empty = (places[row] for row in np.flatnonzero(is_empty))
        refusals = dict.fromkeys(empty, self._without_readings())
        for row, column in np.argwhere(states == TOO_LARGE).tolist():
            refusals.setdefault(places[row], refuse_cell(spelling.lanes[column]))
        return refusals

    def _read_windows(
        self,
        readings: Sequence[Any],
        scale: Scale | None,
        now_s: float,
        times_s: Sequence[float | None],
    ) -> Examples:
        """Each request has successive rows, which are a table of their own."""
        examples = self._make_room([[] for _ in readings], {})
        for place, given in enumerate(readings):
            try:
                question = read_readings(as_json(given), times_s[place] if times_s else None)
                rows, plan = self._check(question, now_s)
                examples.inputs[place], gaps = self._read_window(rows, scale)
            except Refusal as refusal:
                examples.refusals[place] = refusal
            else:
                examples.ignored[place] = plan.ignored
                examples.states[place] = [GAP * (x in gaps) for x in self.schema.row_columns]
        return examples

    def _read_window(self, rows: list[Row], scale: Scale | None) -> tuple[Float32Array, set[str]]:
        """The inputs, and the columns without a reading in the newest row."""
        try:
            read = self._builder.inputs(table_of(rows, self.inputs), self.given, scale)
        except DataError as error:
            raise Refusal("readings", str(error), UNFIT) from None
        if not len(read.rows) or (read.empty is not None and read.empty[-1]):
            raise self._without_readings()
        if read.rows[-1] != len(rows) - 1:
            raise Refusal("readings", "the newest row lacks a reading that the model needs", UNFIT)
        return read.values[-1], {name for name, flags in read.gaps.items() if flags[-1]}

    def check(self, question: Question, now_s: float) -> list[Row]:
        """The readings that the model takes. Raises Refusal."""
        return self._check(question, now_s)[0]

    def find_misnamed(self, row: Document) -> tuple[list[str], list[str]]:
        """The inputs that a row does not name, and its names that are no inputs. Raises Refusal."""
        plan = self._plans.find(tuple(row))
        if len(plan.lanes) == len(self.inputs):
            return [], plan.ignored
        find = Names(row).find
        return [name for name in self.inputs if find(name) is None], plan.ignored

    def _check(self, question: Question, now_s: float) -> tuple[list[Row], Plan]:
        plan = self._plan_for(question)
        lanes = plan.lanes
        rows = [{x.key: read_cell(row.get(x.key), x) for x in lanes} for row in question.rows]
        if all(cell is None for cell in rows[-1].values()):
            raise self._without_readings()
        if self._plans.needs_times:
            step_s = self.schema.step_s or (self.schema.grid.step_s if self.schema.grid else 1.0)
            time_s = self._time_of(question.rows[-1], question.time_s, now_s)
            for age, row in enumerate(reversed(rows)):
                row[MOMENT] = time_s - age * step_s
        return [*rows], plan

    def _plan_for(self, question: Question) -> Plan:
        rows = question.rows
        if len(rows) != self.rows_needed:
            wanted = (
                f"a list of {self.rows_needed} successive rows, the newest last, as one request: "
                'write {"readings": rows}, or in Python ask([rows])'
            )
            if self.rows_needed == 1:
                wanted = "one row; for more, send a list of requests"
            raise Refusal("readings", f"this model takes {wanted}", UNFIT)
        keys = tuple(rows[0] if len(rows) == 1 else {key: None for row in rows for key in row})
        if len(keys) > len(self.inputs) + (READINGS_MAX if question.opened else IGNORED_MAX):
            raise _refuse_names()
        plan = self._plans.find(keys)
        if not question.opened:
            return plan
        self._check_opened(question)
        return plan._replace(ignored=question.name_ignored(plan.ignored))

    def _check_opened(self, question: Question) -> None:
        """An object can stand for one input only if it is a value with its unit."""
        find = Names(question.rows[-1]).find
        for lane in self._plans.find(question.opened).lanes:
            key = find(lane.key)
            if key is None:
                is_list = find(f"{lane.key}.2") or find(f"{lane.key}.last")
                raise refuse_cell(lane, FOR_SEVERAL_ROWS if is_list else "")
            _, unit = split_unit(key)
            if key != lane.key and unit and unit_of_name(lane.key) and not stated_unit(unit):
                reason = f"its unit {unit!r} is unknown: give it in {lane.unit}"
                raise Refusal(f"readings.{lane.key}", reason, UNFIT)

    def _time_of(self, row: Document, time_s: float | None, now_s: float) -> float:
        """A whole row of a log has its time among its readings. Raises Refusal."""
        key = time_key(row)
        if time_s or key in self.inputs:
            return time_s or now_s
        if key is not None:
            return read_time(row, key, self.zone)
        date_s, is_of_sample = find_date(row, now_s, self.zone)
        return date_s if is_of_sample else now_s

    def _without_readings(self) -> Refusal:
        pairs = self.written_names.items()
        inputs = [key for name, key in pairs if self.own_names.get(name, name) in self.inputs]
        names = first_names(inputs, 12)
        reason = f"none of the model's inputs has a reading: {names}. {RENAMED}"
        return Refusal("readings", reason, UNFIT)

    def unit_of(self, name: str) -> str:
        """The device's unit for a column of the cluster, or "" if it is unknown."""
        rule = self.schema.named_rules[name]
        if rule.kind != "number" or self.given.factor_of(name) != 1:
            return ""
        (column,) = with_units([number_column(self.written_names[name], np.zeros(1))], self.given)
        return column.measured_in or rule.unit


def _refuse_names() -> Refusal:
    return Refusal("readings", f"more than {IGNORED_MAX} of them are no inputs", UNFIT)
