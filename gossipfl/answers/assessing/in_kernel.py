"""Assesses rows in a single kernel. The results are those of `assess`, within rounding.

For one row, the calls of NumPy in `assess` take a hundred times as long as their arithmetic.
"""

import copy
import math
import struct
from functools import lru_cache
from typing import Final, NamedTuple, Self

import numpy as np

from gossipfl.answers.assessing.assessment import RowAssessment, columns_of
from gossipfl.answers.assessing.columns import Columns
from gossipfl.answers.measured.intervals import LEVELS, Intervals, level_weights, normal_width
from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.preprocessing.conversion import States
from gossipfl.data.transforms.basis import SCALED_MAX, Basis, ExampleScale, Identity
from gossipfl.data.transforms.imputation import NO_TABLES
from gossipfl.data.transforms.pieces import Pieces
from gossipfl.data.transforms.statistics import REACH
from gossipfl.kernels import engine
from gossipfl.kernels.reference import answers
from gossipfl.kernels.reference.answers import BEYOND, REPLACED, TOO_LARGE, WORK_ROOMS, Tables
from gossipfl.kernels.reference.cells import GAP, UNKNOWN
from gossipfl.learning.models.layers import Dense, ReLU

_UNLIMITED: Final = np.array([[-math.inf], [math.inf]])
_NO_PIECES: Final = Pieces(())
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
    """For a model that `suits`. It never changes, so all threads can use it."""

    def __init__(self, model: TrainedModel) -> None:
        columns = columns_of(model)
        self._check = columns.check
        self._names = columns.names
        self._tables = _tables_of(model, columns)
        self._has_classes = bool(model.manifest.schema.classes)
        self._has_intervals = bool(len(self._tables.errors))
        self._outputs = model.manifest.model().outputs
        # Unlike lists, tuples of numbers do not make the garbage collector run more often.
        self._unpack = struct.Struct(f"{3 * self._outputs + 1}d").iter_unpack
        self._room = WORK_ROOMS * int(self._tables.sizes.max())
        self._answer_rows = engine.answers().answer_rows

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
        by_readings = np.ascontiguousarray(units.weights.T), *units[1:]
        other._tables = Tables._make(self._tables[: -len(units)] + by_readings)
        largest = max(len(units.biases), *self._tables.sizes.tolist())
        other._room = WORK_ROOMS * largest
        return other

    def outputs(self, rows: Float32Array) -> Float32Array | None:
        """`UsableModel.outputs`, or None if the numbers are too large.

        It is quickest if each row differs from the one before in few readings.
        """
        out = np.empty((len(rows), self._outputs))
        work = np.empty(self._room)
        rows = np.ascontiguousarray(rows, np.float32)
        level = _level(LEVELS[0])
        has_failed = self._answer_rows(
            self._tables, level, rows, _NO_STATES, work, _NO_EXCESSES, out
        )
        return None if has_failed else out.astype(np.float32)

    def assess(
        self, rows: Float32Array, states: States, level: float
    ) -> list[RowAssessment | None]:
        """None for each row whose numbers are too large.

        rows, states: from a `Conversion`, at least one.  level: from 50 to 99.
        """
        count = self._outputs
        tables = self._tables
        excesses = np.empty((len(rows), len(tables.places)))
        out = np.empty((len(rows), 3 * count + 1))
        self._answer_rows(tables, _level(level), rows, states, np.empty(self._room), excesses, out)
        found: list[RowAssessment | None] = []
        for row, numbers in enumerate(self._unpack(out.data)):
            flags = int(numbers[-1])
            if flags == TOO_LARGE:
                found.append(None)
                continue
            missing = outside = _NO_NAMES
            if flags & REPLACED:
                missing, outside = self._name_replaced(states[row].tobytes())
            if flags & BEYOND:
                outside = self._check.named_in_row(excesses[row].tolist()) + outside
            if self._has_classes:
                own = RowAssessment((), (), (), int(numbers[0]), numbers[1], outside, missing)
            elif self._has_intervals:
                low = numbers[count : 2 * count]
                high = numbers[2 * count : 3 * count]
                own = RowAssessment(numbers[:count], low, high, 0, None, outside, missing)
            else:
                own = RowAssessment(numbers[:count], (), (), 0, None, outside, missing)
            found.append(own)
        return found

    def _name_replaced(self, states: bytes) -> tuple[tuple[str, ...], tuple[str, ...]]:
        """The columns without a reading, and those with an unknown text."""
        return _find_names(self._names, states, GAP), _find_names(self._names, states, UNKNOWN)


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
    pieces = basis if isinstance(basis, Pieces) else _NO_PIECES
    layers = spec.layer_tensors(np.asarray(model.parameters))[::2]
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
        piece_starts=np.searchsorted(pieces.columns, np.arange(width + 1)).astype(np.int64),
        pieces=np.array(pieces.table),
        sizes=np.array([spec.inputs, *(len(biases) for _, biases in layers)], np.int64),
        weights=np.concatenate([part.T.ravel() for layer in layers for part in layer]),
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
        unit_heads=np.zeros((0, spec.outputs), np.float32),
        offsets=np.zeros(spec.outputs, np.float32),
    )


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
