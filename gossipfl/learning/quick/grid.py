"""The columns that the quick layer reads, and the knots between which its curves are straight."""

from functools import cached_property
from typing import Final, Self

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.data.transforms.outliers import extent_of
from gossipfl.kernels import engine
from gossipfl.learning.explained import explained_shares
from gossipfl.learning.quick.clocks import PHASE_KNOTS, with_phases

COLUMNS: Final = 8
# These are chosen by the model's errors alone, because a habit can be in any column.
COLUMNS_FOR_ERRORS: Final = 3
# A column has this many quantiles as knots. A clock has more, and so can a column of hours.
QUANTILES: Final = 16
KNOTS: Final = len(PHASE_KNOTS)
NUMBERS: Final = np.arange(KNOTS)
# The outer knots lie this share of a column's span beyond its readings, so that a trend goes on.
# Fewer rows than these leave more unknown, and get up to a whole span.
MARGIN: Final = 0.25
MARGIN_ROWS: Final = 64
# A reading that lies this many spans of the deciles beyond them is taken for a fault.
REACH: Final = 3.0
# The least distance of two knots, as a share of the span. A steeper ramp would round badly.
GAP_MIN: Final = 1e-3


@frozen(eq=False, slots=False, getstate_setstate=True)
class Grid:
    """A curve has a height at each knot, and is level beyond the outer ones.

    columns: i64[c], places in a row.  knots: of each column, f64[1 to KNOTS], ascending.
    relevance: f64[c], with a sum of 1.  clocks: the places of all sines, see clocks.py.
    resolutions: f64[c]. Readings that differ by no more than that count as equal.
    """

    columns: IndexArray
    knots: tuple[Float64Array, ...]
    relevance: Float64Array
    clocks: tuple[int, ...]
    resolutions: Float64Array

    @classmethod
    def measure(
        cls,
        readings: Float32Array,
        targets: Float64Array,
        errors: Float64Array,
        clocks: tuple[int, ...] = (),
        resolutions: Float64Array | float = 0.0,
    ) -> Self:
        """For the columns of f32[n, width] that tell most about these two f64[n, outputs]."""
        readings = with_phases(readings, clocks)
        order = np.argsort(readings, axis=0, kind="stable")
        ascending = np.take_along_axis(readings, order, 0).astype(np.float64)
        resolutions = np.broadcast_to(resolutions, readings.shape[1])
        varies = ascending[-1] - ascending[0] > resolutions
        of_errors = explained_shares(ascending, order, errors)
        relevance = 0.5 / len(readings) + explained_shares(ascending, order, targets) + of_errors
        relevance = relevance * varies + 1e-12
        ranking = (1 + of_errors) * varies
        ranking[np.argsort(-relevance, kind="stable")[: COLUMNS - COLUMNS_FOR_ERRORS]] = np.inf
        columns = np.sort(np.argsort(-ranking, kind="stable")[:COLUMNS])
        knots = tuple(
            PHASE_KNOTS if x in clocks else _knots_of(ascending[:, x], resolutions[x])
            for x in columns
        )
        shares = relevance[columns] / relevance[columns].sum()
        return cls(columns, knots, shares, clocks, resolutions[columns])

    @cached_property
    def counts(self) -> IndexArray:
        return np.array([len(knots) for knots in self.knots], np.int64)

    @cached_property
    def table(self) -> tuple[IndexArray, IndexArray, Float64Array]:
        """The columns, their counts, and the knots as f64[c, KNOTS]."""
        knots = np.array([own.take(NUMBERS, mode="clip") for own in self.knots])
        return self.columns.astype(np.int64), self.counts, knots

    @cached_property
    def is_clock(self) -> Mask:
        return np.isin(self.columns, self.clocks)

    def locate(self, readings: Float32Array) -> tuple[Float64Array, Float64Array]:
        """The places f64[n, c] of f32[n, width], and their tents f64[n, c x KNOTS].

        The place 2.5 is halfway between the knots 2 and 3. A tent is the share of a knot's height
        in the sum of the curves.
        """
        phased = np.ascontiguousarray(with_phases(readings, self.clocks), np.float32)
        places = np.empty((len(readings), len(self.columns)))
        tents = np.empty((len(readings), len(self.columns) * KNOTS))
        engine.curves().locate(phased, self.table, places, tents)
        return places, tents

    def covers(self, readings: Float32Array) -> bool:
        """Whether none of f32[n, width] lies beyond the outer knots."""
        own = with_phases(readings, self.clocks)[:, self.columns]
        beyond = np.maximum(self._ends[0] - own, own - self._ends[-1])
        return bool((beyond <= self.resolutions).all())

    def extent(self, readings: Float32Array) -> Float64Array:
        """f64[2, width]: the ends of the sound ones of f32[n, width], or NaN for other columns."""
        extent = np.full((2, readings.shape[1]), np.nan)
        sound = extent_of(readings[:, self.columns])
        extent[:, self.columns] = sound.clip(*self._ends[1:3])
        for sine in self.clocks:
            extent[:, sine : sine + 2] = np.nan
        return extent

    @cached_property
    def _ends(self) -> Float64Array:
        return np.array([knots.take([0, 1, -2, -1], mode="wrap") for knots in self.knots]).T


def _knots_of(ascending: Float64Array, resolution: float) -> Float64Array:
    """Each reading if there are few different ones, or else quantiles."""
    low, high = ascending[[len(ascending) // 10, -1 - len(ascending) // 10]]
    if high - low > resolution:
        ascending = ascending.clip(low - REACH * (high - low), high + REACH * (high - low))
    span = ascending[-1] - ascending[0]
    if span <= resolution:
        return ascending[:1]
    readings = ascending[np.diff(ascending, prepend=-np.inf) > 0]
    if len(readings) > max(QUANTILES, min(KNOTS - 2, len(ascending) // 2)):
        readings = ascending[np.arange(QUANTILES) * (len(ascending) - 1) // (QUANTILES - 1)]
    gap = max(GAP_MIN * span, resolution)
    knots = [readings[0]]
    for reading in readings.tolist():
        if reading - knots[-1] > gap:
            knots.append(reading)
    margin = span * min(1, MARGIN * max(1, MARGIN_ROWS / len(ascending)))
    margin = max(margin, gap)
    return np.array([knots[0] - margin, *knots, knots[-1] + margin])
