"""What the quick layer adds to a model at one moment, and how that becomes hidden units."""

from collections.abc import Sequence
from functools import cached_property
from typing import Final, Self

import attrs
import msgpack
import numpy as np

from gossipfl.common.arrays import Exact, Floats, Indices
from gossipfl.common.records import frozen
from gossipfl.data.transforms.steps import UNLIMITED
from gossipfl.learning.quick.clocks import with_phases
from gossipfl.learning.quick.grid import COLUMNS, KNOTS, Grid

# A column is left out if its curve stays within this share of the usual error.
FLAT: Final = 0.02
# The same for a knot at which the curve is nearly straight. Each knot takes a hidden unit.
STRAIGHT: Final = 0.002
# This share of the lowest and highest answers sets no bound, because the model takes them that far.
EXTREME_SHARE: Final = 0.05
UNBOUNDED: Final = np.array([[-UNLIMITED], [UNLIMITED]], np.float64)


@frozen(eq=False, slots=False)
class AnsweredRows:
    """Readings f32[n, width] of a sample of all rows, and the model's answers f64[n, outputs]."""

    readings: Floats
    answers: Exact

    @cached_property
    def orders(self) -> list[Indices]:
        """For each output, the places of the rows by their ascending answers."""
        return [answers.argsort() for answers in self.answers.T]


@frozen(eq=False)
class Curve:
    """A function of one column that is straight between its knots, and level beyond them.

    knots: f64[k], ascending.  heights: f64[k, outputs], 0 at the first knot.
    is_clock: whether it is of the phase of this sine instead. It then has all PHASE_KNOTS, and is 0
        at most of them.
    """

    column: int
    knots: Exact
    heights: Exact
    is_clock: bool = False

    def suits(self, width: int) -> bool:
        """Whether it can be one of rows with this many inputs."""
        least = KNOTS if self.is_clock else 2
        has_column = isinstance(self.column, int) and 0 <= self.column < width - self.is_clock
        return has_column and least <= len(self.knots) == len(self.heights) <= KNOTS


@frozen(eq=False, kw_only=True)
class Correction:
    """A level and a sum of curves, in the units of the values or in logits.

    level: f64[outputs].
    readings: f64[2, width], the lowest and the highest of the lessons, or NaN.
    values: f64[2, outputs], the same for their targets.
    bounds: f64[2, outputs] for the corrected values, UNBOUNDED where they need none. Only
        corrections of release 0.10 have None.
    """

    level: Exact
    curves: tuple[Curve, ...]
    readings: Exact
    values: Exact
    bounds: Exact | None

    def outputs(self, readings: Floats) -> Exact:
        """f64[n, outputs] for f32[n, width]."""
        outputs = np.zeros((len(readings), 1)) + self.level
        for curve in self.curves:
            phased = with_phases(readings, [curve.column]) if curve.is_clock else readings
            column = phased[:, curve.column]
            for output, heights in enumerate(curve.heights.T):
                outputs[:, output] += np.interp(column, curve.knots, heights)
        return outputs

    def within(self, ends: Exact, rows: AnsweredRows, usual: Exact) -> Self:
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
        return bytes(msgpack.packb(parts))

    @classmethod
    def decode(cls, packed: bytes, width: int, outputs: int) -> Self:
        """The reverse of `encode`. Raises ValueError or TypeError."""
        level, readings, values, parts, *rest = msgpack.unpackb(packed)
        curves = tuple(
            Curve(column, _unpack(knots, -1), _unpack(heights, -1, outputs), bool(is_clock))
            for column, knots, heights, is_clock in parts
        )
        if len(curves) > COLUMNS or not all(curve.suits(width) for curve in curves):
            raise ValueError("these curves are out of range")
        return cls(
            level=_unpack(level, outputs),
            curves=curves,
            readings=np.frombuffer(readings, "<f8").reshape(2, width),
            values=_unpack(values, 2, outputs),
            bounds=_unpack(rest[0], 2, outputs) if rest else None,
        )


def simplified(grid: Grid, heights: Exact, usual: Exact) -> tuple[Exact, tuple[Curve, ...]]:
    """The level and the curves of f64[knots of all columns, outputs].  usual: see `Outlook`."""
    heights = heights.reshape(len(grid.columns), KNOTS, -1)
    is_knot, steps = grid.steps
    middles = heights[np.arange(len(heights)), grid.counts // 2]
    is_off = (np.abs(heights - middles[:, None]) > FLAT * usual).any(2)
    is_curved = np.asarray((is_off & is_knot).any(1))

    slopes = (heights[:, 1:] - heights[:, :-1]) / steps[:, :, None]
    reaches = (steps[:, 1:] + steps[:, :-1])[:, :, None] / 4
    bends = np.abs(slopes[:, 1:] - slopes[:, :-1]) * reaches
    is_kept = is_knot.copy()
    is_kept[:, 1:-1] &= (bends > STRAIGHT * usual).any(2) | ~is_knot[:, 2:]

    levels = np.where(is_curved[:, None], heights[:, 0], middles)
    curves = []
    for number in np.flatnonzero(is_curved).tolist():
        column = int(grid.columns[number])
        if column in grid.clocks:
            levels[number] = np.sort(heights[number], axis=0)[KNOTS // 2]
            own = heights[number] - levels[number]
            own[np.abs(own) <= FLAT * usual] = 0
            curves.append(Curve(column, grid.knots[number], own, is_clock=True))
        else:
            places = np.flatnonzero(is_kept[number])
            own = heights[number, places]
            curves.append(Curve(column, grid.knots[number][places], own - own[0]))
    return levels.sum(0), tuple(curves)


def as_units(curves: Sequence[Curve], inputs: int, outputs: int) -> tuple[Floats, Exact, Exact]:
    """Weights f32[u, inputs], biases f64[u] and heads f64[u, outputs] of ReLUs with their sum.

    The knots are those of a model's inputs, and can coincide.
    """
    counts = [len(curve.knots) for curve in curves]
    columns = np.repeat(np.array([curve.column for curve in curves], np.int64), counts)
    knots = np.concatenate([np.zeros(0), *(curve.knots for curve in curves)])
    heights = np.concatenate([np.zeros((0, outputs)), *(curve.heights for curve in curves)])
    steps = ((knots[1:] - knots[:-1]) * (columns[1:] == columns[:-1]))[:, None]
    slopes = np.zeros((len(knots) + 1, outputs))
    np.divide(heights[1:] - heights[:-1], steps, slopes[1:-1], where=steps > 0)
    weights = np.zeros((len(knots), inputs), np.float32)
    weights[np.arange(len(knots)), columns] = 1
    return weights, -knots, slopes[1:] - slopes[:-1]


def _pack(array: Exact) -> bytes:
    return array.astype("<f8").tobytes()


def _unpack(packed: bytes, *shape: int) -> Exact:
    array = np.frombuffer(packed, "<f8").reshape(shape)
    if not np.isfinite(array).all():
        raise ValueError("all numbers are finite")
    return array
