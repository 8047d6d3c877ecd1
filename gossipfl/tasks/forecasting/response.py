"""How readings have followed what is known in advance, such as the weather.

It is a ridge regression on the device's own last weeks. Unlike a neural network, it continues in
a straight line beyond the values that it has seen, as on the first cold day.
"""

from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.tasks.forecasting.components import DAYS, TINY
from gossipfl.tasks.forecasting.series import Series

RESPONSE_DAYS: Final = 56
# Older readings count where a feature was outside its range of these days: only last winter shows
# what the first frost does. One in OLD_EVERY is used, which shares no factor with a day's slots.
OLD_DAYS: Final = 400
OLD_EVERY: Final = 5
# Quantiles of a feature at which its effect can bend, as at the limit of heating.
BENDS: Final = (0.25, 0.5, 0.75)
# Days of readings without any effect that are added to the measured ones, for each of the terms.
# They count less the better the regression fits.
PENALTY_DAYS: Final = (1.0, 2.0, *(4.0 for _ in BENDS))
# Limit of `Response.novelty`. A rare value such as snow is many deviations from all others.
NOVELTY_MAX: Final = 4.0


@frozen(eq=False)
class Response:
    """The effect of k features.

    middle, deviation, lowest, highest: f64[k], of the features in the last RESPONSE_DAYS.
    bends: f64[len(BENDS), k].
    shape: f64[slots], the relative size of the readings at each time of the day, from midnight.
    slopes: of the terms.
    """

    middle: Float64Array
    deviation: Float64Array
    lowest: Float64Array
    highest: Float64Array
    bends: Float64Array
    shape: Float64Array
    slopes: Float64Array

    def effect(self, known: Float64Array, slots: IndexArray) -> Float64Array:
        """f64[n], in the unit of the readings.  known: f64[n, k].  slots: i64[n], since 1970."""
        shape = self.shape[slots % len(self.shape)]
        return np.asarray(_terms(known, self.middle, self.bends, shape) @ self.slopes)

    def novelty(self, known: Float64Array) -> Float64Array:
        """f64[n]: by how many deviations a feature lies outside all values of these weeks."""
        beyond = np.maximum(self.lowest - known, known - self.highest)
        found = (beyond / (self.deviation + TINY)).max(1, initial=0)
        return np.asarray(np.minimum(found, NOVELTY_MAX))


def fit_response(series: Series, end: int) -> Response:
    """From the slots before `end`, of which there is at least one."""
    slots = series.per_day
    width = series.known.shape[1]
    places = np.arange(max(0, end - RESPONSE_DAYS * slots), end)
    known = series.filled_known[places]
    values = series.filled[places]
    times = (series.first + places) % slots
    shape = np.bincount(times, np.abs(values), slots) / np.bincount(times, minlength=slots).clip(1)
    shape /= shape.mean() + TINY
    middle = known.mean(0)
    ranges = (known.std(0), known.min(0), known.max(0))
    old = np.arange(max(0, end - OLD_DAYS * slots), places[0])
    old = old[(series.first + old) % OLD_EVERY == 0]
    is_outside = (series.known[old] < ranges[1]) | (series.known[old] > ranges[2])
    places = np.concatenate([old[is_outside.any(1)], places])
    known = series.filled_known[places]
    values = series.filled[places]
    times = (series.first + places) % slots
    bends = np.quantile(known, BENDS, axis=0)
    there = np.isfinite(series.values[places]) & np.isfinite(series.known[places]).all(1)
    rows = np.column_stack([_terms(known, middle, bends, shape[times]), values])[there]
    # Only readings at the same time of day in the same fortnight are compared. So neither the
    # daily rhythm nor the season is taken for an effect.
    groups = ((end - 1 - places) // (2 * DAYS * slots) * slots + times)[there]
    slopes = np.zeros(len(PENALTY_DAYS) * width)
    if len(rows) >= 3 * slots:
        slopes = _ridge(_centred(rows, groups), np.repeat(PENALTY_DAYS, width) * slots / len(rows))
    return Response(middle, *ranges, bends, shape, slopes)


def _terms(
    known: Float64Array, middle: Float64Array, bends: Float64Array, shape: Float64Array
) -> Float64Array:
    """Blocks of f64[n, k] side by side: a slope, a factor as of clouds, and the bends."""
    apart = known - middle
    bent = (np.abs(known - bend) for bend in bends)
    return np.concatenate([apart, apart * (shape[:, None] - 1), *bent], 1)


def _centred(rows: Float64Array, groups: IndexArray) -> Float64Array:
    sums = np.stack([np.bincount(groups, column) for column in rows.T], 1)
    found = rows - sums[groups] / np.bincount(groups)[groups, None]
    # What rounding leaves of a constant column is no variation.
    return np.asarray(found * (np.abs(found).max(0) > 1e-9 * (np.abs(rows).max(0) + 1)))


def _ridge(rows: Float64Array, penalties: Float64Array) -> Float64Array:
    """The slopes for the last column.  penalties: relative to the columns' sums of squares."""
    sizes = np.sqrt(np.square(rows).sum(0))
    sizes[sizes == 0] = np.inf
    scaled = rows / sizes
    products = scaled.T @ scaled
    unexplained = 1.0
    for _ in range(3):
        ridge = np.diag(penalties * max(unexplained, 0.01))
        slopes = np.linalg.solve(products[:-1, :-1] + ridge, products[:-1, -1])
        unexplained = float(np.square(scaled[:, -1] - scaled[:, :-1] @ slopes).sum())
    return np.asarray(slopes * np.linalg.norm(rows[:, -1]) / sizes[:-1])
