"""The curves of a correction, and the hidden units that have their sum."""

from collections.abc import Iterator, Sequence
from typing import Self

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.kernels import engine
from gossipfl.kernels.reference import curves as reference
from gossipfl.learning.quick.clocks import with_phases
from gossipfl.learning.quick.grid import KNOTS, NUMBERS, Grid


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
