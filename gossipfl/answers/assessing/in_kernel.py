"""Assesses rows in a single kernel. The results are those of `assess`, within rounding.

For one row, the calls of NumPy in `assess` take a hundred times as long as their arithmetic.
"""

import copy
import math
import struct
from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import Final, NamedTuple, Self

import numpy as np

from gossipfl.answers.assessing.assessment import RowAssessment, columns_of
from gossipfl.answers.assessing.columns import Columns
from gossipfl.answers.measured.intervals import LEVELS, Intervals, level_weights, normal_width
from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.data.preprocessing.conversion import States
from gossipfl.data.transforms.basis import SCALED_MAX, Basis, ExampleScale, Identity
from gossipfl.data.transforms.imputation import NO_TABLES
from gossipfl.data.transforms.pieces import Pieces
from gossipfl.data.transforms.statistics import REACH
from gossipfl.kernels import engine
from gossipfl.kernels.reference import answers
from gossipfl.kernels.reference.answers import BEYOND, REPLACED, WORK_ROOMS, Tables
from gossipfl.kernels.reference.cells import GAP, UNKNOWN
from gossipfl.learning.models.layers import Dense, ReLU

# The kernel skips all but one piece of a reading. With fewer inputs for each reading, a product of
# matrices is quicker. With fewer rows, the kernel's tables take longer than they save.
TABLE_INPUTS_MIN: Final = 8
TABLE_ROWS_MIN: Final = 1000
_UNLIMITED: Final = np.array([[-math.inf], [math.inf]])
_NO_NAMES: Final[tuple[str, ...]] = ()
_NO_STATES: Final = np.zeros((0, 0), np.uint8)
_NO_EXCESSES: Final = np.zeros((0, 0))


class Units(NamedTuple):
    """Further ReLUs of the scaled readings, whose sum a model's last layer adds.

    weights: f32[u, width].  biases: f64[u].  heads: f32[u, outputs].  offsets: f32[outputs].
    """

    weights: Float32Array
    biases: Float64Array
    heads: Float32Array
    offsets: Float32Array


class RowAssessor:
    """For a model that `of` accepts. It never changes, so all threads can use it."""

    def __init__(self, model: TrainedModel) -> None:
        columns = columns_of(model)
        self._check = columns.check
        self._names = columns.names
        self._tables = _tables_of(model, columns)
        self._has_classes = bool(model.manifest.schema.classes)
        self._outputs = model.manifest.model().outputs
        self._unpack = struct.Struct(f"{3 * self._outputs + 1}d").iter_unpack
        self._room = max(model.manifest.schema.width, *self._tables.sizes.tolist())
        self._answer_rows: Callable[..., int] = engine.answers().answer_rows

    @classmethod
    def of(cls, model: UsableModel) -> Self | None:
        """None unless it is a perceptron with ReLUs and float weights, for single rows."""
        schema = model.manifest.schema
        layers = model.manifest.model().layers
        basis = _inner(model.manifest.input_basis())
        is_plain = schema.has_readings_as_inputs and schema.inputs == schema.width
        is_plain &= isinstance(basis, Identity | Pieces)
        is_plain &= all(type(layer) is Dense and not layer.each for layer in layers[::2])
        is_plain &= all(type(layer) is ReLU for layer in layers[1::2])
        return cls(model) if is_plain and isinstance(model, TrainedModel) else None

    def with_units(self, units: Units) -> Self:
        """That of the same model with these further units. It shares all other tables."""
        other = copy.copy(self)
        turned = tuple(np.ascontiguousarray(part.T) for part in units)
        other._tables = Tables._make(self._tables[: -len(units)] + turned)
        other._room = max(self._room, len(units.biases))
        return other

    def outputs(self, rows: Float32Array, *, is_chain: bool = False) -> Float32Array | None:
        """`UsableModel.outputs`, or None if the numbers are too large.

        is_chain: each row differs from the one before in few readings, so it is computed from that.
        """
        out = np.empty((len(rows), self._outputs))
        asked = np.ascontiguousarray(rows, np.float32), _NO_STATES, is_chain
        has_failed = self._run(LEVELS[0], asked, _NO_EXCESSES, out)
        return None if has_failed else out.astype(np.float32)

    def assess(
        self, rows: Float32Array, states: States, level: float
    ) -> Iterator[RowAssessment] | None:
        """None if the numbers of any row are too large.

        rows, states: from a `Conversion`, at least one.  level: from 50 to 99.
        """
        excesses = np.empty((len(rows), len(self._tables.places)))
        out = np.empty((len(rows), 3 * self._outputs + 1))
        has_failed = self._run(level, (rows, states, False), excesses, out)
        return None if has_failed else self._read(out, states, excesses)

    def _read(
        self, out: Float64Array, states: States, excesses: Float64Array
    ) -> Iterator[RowAssessment]:
        """One at a time, because a list of them would keep the garbage collector busy."""
        count = self._outputs
        intervals = len(self._tables.errors)
        for row, numbers in enumerate(self._unpack(out.data)):
            flags = int(numbers[-1])
            missing = outside = _NO_NAMES
            if flags & REPLACED:
                cells = states[row].tobytes()
                missing = _find_names(self._names, cells, GAP)
                outside = _find_names(self._names, cells, UNKNOWN)
            if flags & BEYOND:
                outside = self._check.named_in_row(excesses[row].tolist()) + outside
            if self._has_classes:
                yield RowAssessment((), (), (), int(numbers[0]), numbers[1], outside, missing)
            else:
                low = numbers[count : count + intervals]
                high = numbers[2 * count : 2 * count + intervals]
                yield RowAssessment(numbers[:count], low, high, 0, None, outside, missing)

    def _run(self, level: float, asked: object, excesses: Float64Array, out: Float64Array) -> int:
        work = np.empty((WORK_ROOMS + len(self._tables.background), self._room))
        rooms = work, np.empty((3, self._room), np.float32)
        return self._answer_rows(self._tables, _level(level), asked, rooms, excesses, out)


def outputs_of_table(model: UsableModel, rows: Float32Array) -> Float32Array:
    """`UsableModel.outputs`, within rounding."""
    has_many_pieces = model.manifest.model().inputs >= TABLE_INPUTS_MIN * rows.shape[1]
    assessor = RowAssessor.of(model) if has_many_pieces and len(rows) >= TABLE_ROWS_MIN else None
    outputs = None if assessor is None else assessor.outputs(rows)
    return model.outputs(rows) if outputs is None else outputs


def _find_names(names: tuple[str, ...], states: bytes, state: int) -> tuple[str, ...]:
    found = _NO_NAMES
    column = states.find(state)
    while column >= 0:
        found += (names[column],)
        column = states.find(state, column + 1)
    return found


@lru_cache(16)
def _level(level: float) -> tuple[Float64Array, float]:
    return level_weights(level), normal_width(level)


def _inner(basis: Basis) -> Basis:
    return basis.basis if isinstance(basis, ExampleScale) else basis


def _tables_of(model: TrainedModel, columns: Columns) -> Tables:
    spec = model.manifest.model()
    width = model.manifest.schema.width
    basis = _inner(model.manifest.input_basis())
    pieces = basis if isinstance(basis, Pieces) else Pieces(())
    layers = spec.layer_tensors(np.asarray(model.parameters))[::2]
    first = layers[0][0].T
    starts, borders, heights = _curves(pieces, first)
    weights = np.array(model.parameters[first.size :])
    _, _, least, _, mean = pieces.table
    weights[: first.shape[1]] += (least - mean) @ first[width:]
    slopes = np.zeros((2, width, spec.outputs)) if model.lines is None else model.lines.slopes
    places, limits = columns.check.table(width)
    imputer = model.experience.imputer if model.experience else None
    vectors, precision = NO_TABLES if imputer is None else imputer.tables
    effects = model.experience.history_effects if model.experience else None
    errors, edges, factors = _intervals(model.experience.intervals if model.experience else None)
    return Tables(
        scales=_scales(model),
        mirror=math.inf if model.scale is None else REACH,
        slopes=np.array(slopes, np.float32, order="C"),
        starts=starts,
        borders=borders,
        heights=heights,
        sizes=np.array([len(biases) for _, biases in layers], np.int64),
        weights=weights,
        targets=_targets(model),
        temperature=float(np.float32(model.temperature)),
        kind=_kind(model),
        places=places,
        limits=limits,
        reach=REACH,
        errors=errors,
        edges=edges,
        factors=factors,
        owners=np.array(columns.owners[: model.manifest.schema.present_width], np.int64),
        history_effects=np.zeros(spec.outputs) if effects is None else effects.astype(np.float64),
        background=np.array(columns.background, np.float32, order="C"),
        vectors=vectors,
        precision=precision,
        unit_weights=np.zeros((width, 0), np.float32),
        unit_biases=np.zeros(0),
        unit_heads=np.zeros((spec.outputs, 0), np.float32),
        offsets=np.zeros(spec.outputs, np.float32),
    )


def _curves(pieces: Pieces, weights: Float32Array) -> tuple[IndexArray, Float64Array, Float32Array]:
    """The starts, borders and heights of `Tables`, with all pieces counted from their least.

    weights: f32[w + p, units] of the first layer.
    """
    start, slope, least, most, _ = pieces.table.astype(np.float64)
    width = len(weights) - len(start)
    # An input also has the end of its last piece, or else 0, and a further border on each side.
    owners = np.sort(np.concatenate([pieces.columns, np.arange(width).repeat(3)]))
    starts = np.searchsorted(owners, np.arange(width + 1)).astype(np.int64)
    places = np.arange(len(start)) + 3 * pieces.columns + 1
    borders = np.zeros(len(owners))
    borders[places + 1] = start + most / slope
    borders[places] = start + least / slope
    borders[starts[:-1]] = borders[starts[:-1] + 1] - 1
    borders[starts[1:] - 1] = borders[starts[1:] - 2] + 1
    rises = np.zeros((len(owners), weights.shape[1]))
    rises[places + 1] = (most - least)[:, None] * weights[width:]
    totals = rises.cumsum(0)
    heights = totals - totals[starts[owners]] + borders[:, None] * weights[owners]
    return starts, borders, np.ascontiguousarray(heights, np.float32)


def _scales(model: TrainedModel) -> Float64Array:
    width = model.manifest.schema.width
    basis = model.manifest.input_basis()
    scales = np.zeros((4, width))
    scales[answers.FACTOR] = 1
    scales[answers.LEAST :] = _UNLIMITED if model.lines is None else model.lines.edges
    if model.scale is not None:
        scales[answers.MEAN] = np.resize(model.scale.mean, width)
        scales[answers.FACTOR] = np.resize(model.scale.inverse_deviation, width)
    elif isinstance(basis, ExampleScale):
        means, deviations = np.array(basis.scale).T
        factor = basis.factor(width)
        scales[answers.MEAN] = means
        scales[answers.FACTOR] = factor / deviations
        scales[answers.LEAST :] = np.sign(_UNLIMITED) * factor * SCALED_MAX
    return scales


def _targets(model: TrainedModel) -> Float64Array:
    spec = model.manifest.model()
    targets = np.empty((4, spec.outputs))
    targets[: answers.LEAST] = np.array(spec.target_scale or [(0, 1)], np.float32).T
    targets[answers.LEAST :] = model.known_range or _UNLIMITED
    return targets


def _kind(model: TrainedModel) -> int:
    if model.manifest.schema.classes:
        return answers.DOUBTED_CLASSES if model.experience else answers.CLASSES
    return answers.LABELS if model.manifest.loss == "binary" else answers.VALUES


def _intervals(intervals: Intervals | None) -> tuple[Float64Array, Float64Array, Float64Array]:
    """The errors, edges and factors of `Tables`."""
    if intervals is None:
        return np.zeros((0, 2, 0)), np.zeros((0, 0)), np.zeros((0, 1, len(LEVELS)))
    errors = np.stack([intervals.centres, intervals.errors], 1, dtype=np.float64)
    edges = intervals.edges
    factors = intervals.range_factors
    if edges is None or factors is None:
        edges = np.zeros((len(errors), 0), np.float32)
        factors = intervals.factors[:, None]
    return errors, np.array(edges, np.float64, order="C"), np.array(factors, np.float64, order="C")
