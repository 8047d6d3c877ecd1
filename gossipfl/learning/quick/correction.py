"""What the quick layer adds to a model at one moment."""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Any, Final, Self

import attrs
import msgpack
import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.data.transforms.steps import UNLIMITED
from gossipfl.kernels import engine
from gossipfl.kernels.reference import curves as reference
from gossipfl.learning.quick.clocks import with_phases
from gossipfl.learning.quick.grid import COLUMNS, KNOTS, NUMBERS, Grid

# This share of the lowest and highest answers sets no bound, because the model takes them that far.
EXTREME_SHARE: Final = 0.05
UNBOUNDED: Final = np.array([[-UNLIMITED], [UNLIMITED]], np.float64)


@frozen(eq=False)
class Curve:
    """A function of one column that is straight between its knots, and level beyond them.

    knots: f64[k], ascending.  heights: f64[k, outputs], 0 at the first knot.
    is_clock: whether it is of the phase of this sine instead. It then has all PHASE_KNOTS, and is 0
        at most of them.
    """

    column: int
    knots: Float64Array
    heights: Float64Array
    is_clock: bool = False

    def suits(self, width: int) -> bool:
        """Whether it can be one of rows with this many inputs."""
        least = KNOTS if self.is_clock else 2
        has_column = isinstance(self.column, int) and 0 <= self.column < width - self.is_clock
        return has_column and least <= len(self.knots) == len(self.heights) <= KNOTS


@frozen(eq=False)
class Curves:
    """Several in one table. A line with a single knot is no curve.

    columns, counts: i64[c].  knots: f64[c, KNOTS], filled up with the last one of each line.
    heights: f64[c, KNOTS, outputs].  is_clock: bool[c].
    """

    columns: IndexArray
    counts: IndexArray
    knots: Float64Array
    heights: Float64Array
    is_clock: Mask

    @classmethod
    def of(cls, curves: Sequence[Curve], outputs: int) -> Self:
        knots = np.empty((len(curves), KNOTS))
        heights = np.zeros((len(curves), KNOTS, outputs))
        for number, curve in enumerate(curves):
            knots[number] = curve.knots.take(NUMBERS, mode="clip")
            heights[number, : len(curve.knots)] = curve.heights
        columns = np.array([curve.column for curve in curves], np.int64)
        counts = np.array([len(curve.knots) for curve in curves], np.int64)
        is_clock = np.array([curve.is_clock for curve in curves], np.bool_)
        return cls(columns, counts, knots, heights, is_clock)

    @classmethod
    def simplify(
        cls, grid: Grid, heights: Float64Array, usual: Float64Array
    ) -> tuple[Float64Array, Self]:
        """The level and the curves of f64[knots of all columns, outputs].  usual: see `Outlook`."""
        columns, counts, knots = grid.table
        heights = np.ascontiguousarray(heights).reshape(*knots.shape, -1)
        level = np.empty_like(usual)
        kept = np.empty_like(counts), np.empty_like(knots), np.empty_like(heights)
        is_clock = grid.is_clock.view(np.uint8)
        engine.curves().simplify((counts, knots, heights), is_clock, usual, level, kept)
        return level, cls(columns, *kept, grid.is_clock)

    def __len__(self) -> int:
        return sum(count > 1 for count in self.counts.tolist())

    def __iter__(self) -> Iterator[Curve]:
        for number, count in enumerate(self.counts.tolist()):
            if count > 1:
                points = self.knots[number, :count], self.heights[number, :count]
                yield Curve(int(self.columns[number]), *points, bool(self.is_clock[number]))

    @property
    def clocks(self) -> list[int]:
        """The places of their sines."""
        places: list[int] = self.columns[self.is_clock].tolist()
        return places

    def add_to(self, outputs: Float64Array, readings: Float32Array) -> None:
        """Adds their heights for f32[n, width] to f64[n, outputs]."""
        phased = np.ascontiguousarray(with_phases(readings, self.clocks), np.float32)
        table = self.columns, self.counts, self.knots
        engine.curves().add_curves(phased, table, self.heights, outputs)

    def as_units(
        self, knots: Float32Array, inputs: int, *, is_once: bool = False
    ) -> tuple[Float32Array, Float64Array, Float64Array]:
        """Weights f32[u, inputs], biases f64[u] and heads f64[u, outputs] of ReLUs with their sum.

        It leaves out the clocks.  knots: f32[KNOTS, width], as the inputs of a model.
        is_once: use NumPy, because a command would otherwise compile a kernel for one call.
        """
        most = self.knots.size
        weights = np.empty((most, inputs), np.float32)
        biases = np.empty(most)
        heads = np.empty((most, self.heights.shape[2]))
        curves = self.columns, self.counts, self.heights
        is_clock = self.is_clock.view(np.uint8)
        kernels = reference if is_once else engine.curves()
        count = kernels.make_units(curves, is_clock, knots, (weights, biases, heads))
        return weights[:count], biases[:count], heads[:count]


@attrs.frozen(eq=False, slots=False, getstate_setstate=True)
class AnsweredRows:
    """Readings f32[n, width] of a sample of all rows, and the model's answers f64[n, outputs]."""

    readings: Float32Array
    answers: Float64Array

    @cached_property
    def orders(self) -> list[IndexArray]:
        """For each output, the places of the rows by their ascending answers."""
        return [answers.argsort() for answers in self.answers.T]


@attrs.frozen(eq=False, kw_only=True)
class Correction:
    """A level and a sum of curves, in the units of the values or in logits.

    level: f64[outputs].
    readings: f64[2, width], the lowest and the highest of the lessons, or NaN.
    values: f64[2, outputs], the same for their targets.
    bounds: f64[2, outputs] for the corrected values, UNBOUNDED where they need none. Only
        corrections of release 0.10 have None.
    lasting: what will remain of it when it has faded. None if nothing does, or if that is unknown.
    """

    level: Float64Array
    curves: Curves
    readings: Float64Array
    values: Float64Array
    bounds: Float64Array | None
    lasting: Correction | None = None

    def outputs(self, readings: Float32Array) -> Float64Array:
        """f64[n, outputs] for f32[n, width]."""
        outputs = self.level[None].repeat(len(readings), 0)
        self.curves.add_to(outputs, readings)
        return outputs

    def within(self, ends: Float64Array, rows: AnsweredRows, usual: Float64Array) -> Self:
        """With a bound at each of these ends, if it takes one of these answers beyond it.

        A bound also holds a line that the model continues, so it is not set without need.
        """
        corrected = rows.answers + self.outputs(rows.readings)
        bounds = UNBOUNDED.repeat(len(usual), 1)
        for lane, order in enumerate(rows.orders):
            floor = min(ends[0, lane], rows.answers[order[0], lane])
            ceiling = max(ends[1, lane], rows.answers[order[-1], lane])
            values = corrected[:, lane][order]
            extreme = int(EXTREME_SHARE * len(values))
            if floor - values[extreme:].min() > usual[lane]:
                bounds[0, lane] = floor
            if values[: len(values) - extreme].max() - ceiling > usual[lane]:
                bounds[1, lane] = ceiling
        return attrs.evolve(self, bounds=bounds)

    def encode(self) -> bytes:
        curves = [[x.column, _pack(x.knots), _pack(x.heights), x.is_clock] for x in self.curves]
        parts = [*map(_pack, (self.level, self.readings, self.values)), curves]
        if self.bounds is not None:
            parts.append(_pack(self.bounds))
            if self.lasting is not None:
                parts.append(self.lasting.encode())
        return bytes(msgpack.packb(parts))

    @classmethod
    def decode(cls, packed: bytes, width: int, outputs: int) -> Self:
        """The reverse of `encode`. Raises ValueError or TypeError."""
        parts = [*msgpack.unpackb(packed)]
        correction = cls._read(parts[:5], width, outputs)
        if len(parts) <= 5:
            return correction
        return attrs.evolve(
            correction, lasting=cls._read(msgpack.unpackb(parts[5]), width, outputs)
        )

    @classmethod
    def _read(cls, fields: Any, width: int, outputs: int) -> Self:
        level, readings, values, parts, *rest = fields
        curves = tuple(
            Curve(column, _unpack(knots, -1), _unpack(heights, -1, outputs), bool(is_clock))
            for column, knots, heights, is_clock in parts
        )
        if len(curves) > COLUMNS or not all(curve.suits(width) for curve in curves):
            raise ValueError("these curves are out of range")
        return cls(
            level=_unpack(level, outputs),
            curves=Curves.of(curves, outputs),
            readings=np.frombuffer(readings, "<f8").reshape(2, width),
            values=_unpack(values, 2, outputs),
            bounds=_unpack(rest[0], 2, outputs) if rest else None,
        )


def _pack(array: Float64Array) -> bytes:
    return array.astype("<f8").tobytes()


def _unpack(packed: bytes, *shape: int) -> Float64Array:
    array = np.frombuffer(packed, "<f8").reshape(shape)
    if not np.isfinite(array).all():
        raise ValueError("all numbers are finite")
    return array
