"""Kalman filters that follow a slow drift of a model's errors.

Each is a Bayesian regression on a level, the columns and their pieces, whose weights drift (Obst,
de Vilmarest and Goude, arXiv:2009.06527). They differ in their memory and in the noise they expect.
"""

import math
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.kernels import engine
from gossipfl.learning.quick.grid import KNOTS, Grid

PIECES: Final = 6
# Of each filter: the lessons after which a weight has drifted away, the variance of the noise, and
# whether it has the pieces.
FILTERS: Final = (
    (8, 0.03, False),
    (200, 0.03, False),
    (200, 1.0, False),
    (1000, 0.003, False),
    (200, 0.03, True),
    (200, 1.0, True),
)


class Filters:
    """functions: f64[knots of all columns, d], the heights of the curves that they weigh."""

    def __init__(
        self, grid: Grid, tents: Float64Array, peaks: Float64Array, *, has_classes: bool, count: int
    ) -> None:
        """tents: of the rows so far.  peaks: f64[outputs], large but usual errors.

        count: how many of FILTERS to run.
        """
        self.functions = _functions(grid, tents)
        size = self.functions.shape[1]
        lines = 1 + len(grid.columns)
        settings = [
            (math.exp(-1 / span), noise, size if has_pieces else lines)
            for span, noise, has_pieces in FILTERS[:count]
        ]
        priors = np.array([np.arange(size) < used for *_, used in settings], np.float64)
        priors = priors.reshape(count, size)
        self._filters = np.array(settings).reshape(count, 3), priors
        self._has_classes = has_classes
        self._state = (
            np.zeros((count, len(peaks), size)),
            priors[:, None] * np.eye(size),
            np.tile(peaks, (count, 1)),
        )

    def learn(
        self, values: Float64Array, answers: Float64Array, targets: Float64Array
    ) -> Float64Array:
        """The weights f64[n, filters, outputs, d] after each row.  values: f64[n, d]."""
        weights = np.empty((len(values), *self._state[0].shape))
        lessons = values, answers, targets
        engine.quick().run_filters(lessons, self._has_classes, self._filters, self._state, weights)
        return weights


def _functions(grid: Grid, tents: Float64Array) -> Float64Array:
    """The level, a line for each column, and then the pieces."""
    columns = len(grid.columns)
    shares = tents.mean(0).reshape(columns, KNOTS)
    level = np.zeros((columns, KNOTS, 1))
    level[0] = 1
    lines = np.zeros((columns, KNOTS, columns))
    pieces = np.zeros((columns, KNOTS, columns, PIECES))
    for column, knots in enumerate(grid.knots):
        count = len(knots)
        if count == 1:
            continue
        size = np.sqrt(grid.relevance[column])
        centred = knots - shares[column, :count] @ knots
        deviation = np.sqrt(shares[column, :count] @ np.square(centred))
        if grid.columns[column] not in grid.clocks:  # a phase has no trend
            lines[column, :count, column] = size * centred / deviation
        inner = count - 2
        used = min(PIECES, inner)
        centres = 1 + (2 * np.arange(used) + 1) * inner // (2 * used)
        places = np.interp(knots, knots[centres], np.arange(used))
        curves = np.maximum(0, 1 - np.abs(places[:, None] - np.arange(used)))
        pieces[column, :count, column, :used] = size * curves
    parts = [part.reshape(columns * KNOTS, -1) for part in (level, lines, pieces)]
    return np.hstack([parts[0], parts[1], parts[2][:, parts[2].any(0)]])
