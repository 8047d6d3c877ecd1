"""The one way from cells to a model's inputs, for one row and for a million.

A `Conversion` turns the rules of the columns into flat arrays, once. One routine applies these to
a block of cells: see `kernels/reference/cells.py`. It treats each row by itself. What needs
successive rows, such as the increase of a meter or a held reading, comes before or after it.
"""

import math
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.data.cells.numbers import OFFSET_MIN, NumberParser, find_decimal
from gossipfl.data.cells.opaque_texts import find_text
from gossipfl.data.cleaning.codes import CODES
from gossipfl.data.cleaning.gaps import CODE_DISTANCES
from gossipfl.data.cleaning.measures import SAME
from gossipfl.data.dataset import PIECE_CELLS
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.filling import replacement
from gossipfl.data.preprocessing.labels import label_text
from gossipfl.data.preprocessing.switches import state_of
from gossipfl.data.recipe import KINDS, PERIODS, ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.imputation import NO_TABLES
from gossipfl.data.transforms.statistics import REACH, Scale
from gossipfl.kernels.reference import cells as reference
from gossipfl.kernels.reference.cells import WORK_WIDTHS, Lane, Plan

# Larger readings of a program would overflow in float32 when they are converted and scaled.
NUMBER_MAX: Final = 1e30
# Weeks begin on Monday. 1 January 1970 was a Thursday.
WEEK_BEGINS_S: Final = 3 * 86_400.0
# A block of a table has at least these rows, because each of its columns is copied by itself.
BLOCK_ROWS_MIN: Final = 512
NO_TIMES: Final = np.zeros(0)
_CODES: Final = np.array(CODES)
States = NDArray[np.uint8]


class Origin(NamedTuple):
    """What a table or a request says about the cells of one column.

    change: factor and shift to the model's unit.  base: what the cells lack of the readings.
    is_single: whether the cells are float32.
    settled: cells that stand for a missing reading.
    stated: the same, as readings minus the rule's offset.
    has_suspects: whether a cell such as -999 is missing if it is far from the model's mean.
    steps: (time, size) by which the inputs are too high since a sensor was replaced.
    """

    rule: ColumnRule
    change: tuple[float, float] = SAME
    base: float = 0.0
    is_single: bool = False
    settled: tuple[float, ...] = ()
    stated: tuple[float, ...] = ()
    has_suspects: bool = False
    steps: tuple[tuple[float, float], ...] = ()


class Conversion:
    """It never changes, so all threads can use it.

    schema: whose columns these are. Without one, gaps stay NaN. So do those for which
        `replacement` has no number.
    scale: of each input, as the model knows it.
    is_alone: each row is read as if it were a whole table. Its numbers are rounded as that would
        store them, because private clusters recognise a row by its bits. No gap stays NaN.
    """

    def __init__(
        self,
        origins: Sequence[Origin],
        schema: Schema | None = None,
        scale: Scale | None = None,
        *,
        is_alone: bool = False,
    ) -> None:
        lanes = []
        self.width = 0
        for origin in origins:
            lanes.append(_make_lane(origin, self.width, schema, scale))
            self.width += origin.rule.width
        self._history_width = 0 if schema is None else schema.history_width
        rounded_max = OFFSET_MIN if is_alone else 0.0
        sizes = np.array([[math.inf if origin.is_single else rounded_max] for origin in origins])
        table = np.array(lanes, np.float64)
        if is_alone:
            table[:, reference.FILL] = np.nan_to_num(table[:, reference.FILL])
        steps = [(column, *step) for column, origin in enumerate(origins) for step in origin.steps]
        vectors, precision = scale.imputer.tables if scale and scale.imputer else NO_TABLES
        self.plan = Plan(
            lanes=table,
            rounded_max=rounded_max,
            largest=NUMBER_MAX if is_alone else math.inf,
            settled=_rounded(_padded([origin.settled for origin in origins]), sizes),
            stated=_padded([origin.stated for origin in origins]).astype(np.float32),
            suspects=_rounded(_CODES - table[:, reference.BASE, None], sizes),
            limits=CODE_DISTANCES,
            reach=REACH,
            steps=np.array(steps, np.float64).reshape(-1, 3),
            vectors=vectors,
            precision=precision,
        )

    def convert_rows(
        self, cells: Float64Array, times: Float64Array, twin: Any
    ) -> tuple[Float32Array, States, int]:
        """The inputs, the states and the number of unfit rows; see `make_inputs`.

        twin: the module with that routine. The inputs from history are 0.
        """
        inputs = np.empty((len(cells), self.width), np.float32)
        states = np.empty(cells.shape, np.uint8)
        work = np.empty(WORK_WIDTHS * self.width)
        unfit = twin.make_inputs(self.plan, cells, times, work, states, inputs)
        if self._history_width:
            unknown = np.zeros((len(cells), self._history_width), np.float32)
            inputs = np.concatenate((inputs, unknown), axis=1)
        return inputs, states, unfit

    def convert_columns(
        self, columns: Sequence[NDArray[Any]], times: Float64Array, out: Float32Array
    ) -> dict[int, States]:
        """Write the inputs of a table. Returns the states u8[n] of columns that are not all READ.

        It takes the routine in NumPy, so that reading a file compiles nothing.
        """
        found: dict[int, States] = {}
        step = max(BLOCK_ROWS_MIN, PIECE_CELLS // len(columns))
        for first in range(0, len(out), step):
            rows = slice(first, first + step)
            cells = np.array([column[rows] for column in columns], np.float64).T
            states = np.empty_like(cells, np.uint8)
            reference.make_inputs(self.plan, cells, times[rows], None, states, out[rows])
            for column in np.flatnonzero(states.any(0)).tolist():
                if column not in found:
                    found[column] = np.zeros(len(out), np.uint8)
                found[column][rows] = states[:, column]
        return found


def find_gaps(states: States, columns: Sequence[str]) -> dict[str, Mask]:
    """`Inputs.gaps` for the states u8[n, columns] of cells."""
    if reference.GAP not in states.tobytes():
        return {}
    gaps = states == reference.GAP
    return {columns[place]: gaps[:, place] for place in gaps.any(0).nonzero()[0].tolist()}


def _make_lane(origin: Origin, place: int, schema: Schema | None, scale: Scale | None) -> Lane:
    rule = origin.rule
    fill = None if schema is None else replacement(rule, place, schema, scale)
    factor, shift = origin.change
    if rule.kind == "clock":
        factor = PERIODS[rule.unit]
        shift = WEEK_BEGINS_S if rule.unit == "week" else 0.0
    mean = inverse = 0.0
    if origin.has_suspects and scale is not None:
        mean = float(scale.mean[place])
        inverse = float(scale.inverse_deviation[place])
    return Lane(
        kind=KINDS.index(rule.kind),
        place=place,
        size=rule.width - rule.marked,
        marked=rule.marked,
        fill=math.nan if fill is None else fill,
        neutral=1 / len(rule.values) if rule.values and rule.fill else 0.0,
        base=origin.base,
        offset=rule.offset,
        factor=factor,
        shift=shift,
        mean=mean,
        inverse=inverse,
    )


def _padded(lists: Sequence[Sequence[float]]) -> Float64Array:
    table = np.full((len(lists), max(map(len, lists))), np.nan)
    for column, numbers in enumerate(lists):
        if numbers:
            table[column, : len(numbers)] = numbers
    return table


def _rounded(numbers: Float64Array, sizes: Float64Array) -> Float64Array:
    """Those up to these sizes are rounded to float32."""
    with np.errstate(over="ignore"):
        return np.where(np.abs(numbers) <= sizes, numbers.astype(np.float32), numbers)


def find_slots(labels: Sequence[str], rule: ColumnRule) -> list[int]:
    """The cells of a category: the place of each label among the rule's values, or -1."""
    slots = [find_text(label, rule.values) for label in labels]
    if -1 not in slots:
        return slots
    # A number can have another spelling, such as 2.0 for 2.
    numbers = NumberParser(find_decimal(labels) or ".").parse(labels)
    for place in np.flatnonzero(np.isfinite(numbers)):
        if slots[place] < 0:
            slots[place] = find_text(label_text(numbers[place]), rule.values)
    pairs = zip(labels, slots, strict=True)
    return [state_of(label, rule) if slot < 0 else slot for label, slot in pairs]


def with_codes(
    origin: Origin, key: str, name: str, place: int, schema: Schema, given: FileFormat, scale: Scale
) -> Origin:
    """For a column of numbers, with the codes that a model recognises.

    Those that it has found by itself can be real in another file, so its reader has judged them.
    key, name: of the column in the rows and in the cluster.  place: of its input.
    """
    rule = origin.rule
    if rule.kind == "category":
        return origin
    stated = origin.stated
    if scale.codes is not None:
        codes = (code for own, code in given.known.codes if own == key)
        found = {float(np.float32(code - rule.offset)) for code in codes}
        stated += tuple(code for code in scale.codes[:, place].tolist() if code not in found)
    is_measured = rule.kind == "number" and not (schema.extractor or schema.is_signal)
    return origin._replace(stated=stated, has_suspects=is_measured and name not in schema.increases)


def find_steps(name: str, rule: ColumnRule, given: FileFormat) -> tuple[tuple[float, float], ...]:
    """`Origin.steps` for a column of the cluster."""
    steps = given.known.steps if rule.kind == "number" else ()
    return tuple((step.since_s, step.size) for step in steps if step.column == name)
