"""Predicts each reading from the other columns of its row, in the machine's nearest usual state.

What is left, the residual, depends little on load, mode or season. A compressor that draws 720 W
instead of 900 W shows in it, whether it runs for half of the time or for all of it.
"""

import warnings
from typing import Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.time_units import DAY_S
from gossipfl.tasks.teaching.windows import CELLS_MAX, Flags, Floats

STATES_MAX: Final = 16
ROWS_PER_STATE: Final = 100
SAMPLE_MAX: Final = 4000
# A state is usual if it lasts or returns over this time, or over this share of the history.
# Any other one can be an unmarked fault.
USUAL_S: Final = 1.5 * DAY_S
USUAL_SHARE: Final = 0.25
# No column is predicted more exactly than this share of its variance.
RIDGE: Final = 0.003
# A column helps to predict others only up to this number of its deviations within a state.
# Otherwise a fault in one column would show in all, with weights that differ between machines.
REACH: Final = 10.0
# Residuals are logarithmic beyond this, so a few rows between two states do not decide a window.
SOFT: Final = 3.0
# Rounds of k-means.
ITERATIONS: Final = 10


@frozen(eq=False)
class States:
    """A mixture of Gaussians with one covariance, fitted by k-means.

    middle, unit: f64[columns], which standardise the rows.  centres: f64[states, columns].
    spread: f64[columns], the deviations within a state.
    weights: f64[columns, columns], from a row's offset to its residuals, in usual deviations.
    """

    middle: Floats
    unit: Floats
    centres: Floats
    spread: Floats
    weights: Floats

    @classmethod
    def fit(cls, rows: Floats, history_s: float) -> States:
        """Fit the states to an even sample of the history, in order.

        history_s: the length of the history without pauses.
        """
        rows = np.where(np.isfinite(rows), rows.astype(np.float64), np.nan)
        with warnings.catch_warnings(action="ignore", category=RuntimeWarning):  # empty columns
            low, high = np.nanquantile(rows, [0.005, 0.995], axis=0)
            rows = rows.clip(low, high)
            middle = np.nanmean(rows, axis=0)
            # The small terms give a unit to a column that never changes.
            unit = np.nanstd(rows, axis=0) + 1e-4 * np.abs(middle) + 1e-9
        rows = np.nan_to_num((rows - middle) / unit)
        count = int(np.clip(len(rows) // ROWS_PER_STATE, 1, STATES_MAX))
        centres = _cluster(rows, count)
        states = _nearest(rows, centres)
        is_usual = _are_usual(states, count, history_s)
        offsets = (rows - centres[states])[is_usual[states]]
        covariance = offsets.T @ offsets / len(offsets) + RIDGE * np.eye(len(unit))
        spread = np.sqrt(covariance.diagonal())
        precision = np.linalg.inv(covariance)
        weights = precision / np.sqrt(precision.diagonal())
        return cls(middle, unit, centres[is_usual], spread, weights)

    def residuals(self, rows: Floats, is_stuck: Flags | None = None) -> Floats:
        """The residual of each reading, f32[n, columns].

        It is 0 without the reading, or without those that predict it. A stuck reading counts as
        missing.
        """
        residuals = np.empty(rows.shape, np.float32)
        count = CELLS_MAX // max(self.centres.shape)
        reach = REACH * self.spread
        # How much variance each residual gains if a column is missing.
        dependence = (self.spread[:, None] * self.weights) ** 2
        for first in range(0, len(rows), count):
            part = slice(first, first + count)
            standardised = (rows[part] - self.middle) / self.unit
            is_read = np.isfinite(standardised)
            if is_stuck is not None:
                is_read &= ~is_stuck[part]
            standardised = np.where(is_read, standardised.clip(-1e3, 1e3), 0)
            states = _nearest(standardised, self.centres, is_read)
            offsets = is_read * (standardised - self.centres[states])
            # What is beyond the reach counts only for the column's own residual.
            within = offsets.clip(-reach, reach)
            beyond = offsets - within
            linear = within @ self.weights + beyond * self.weights.diagonal()
            softened = SOFT * np.arcsinh(linear / SOFT)
            is_predicted = ~is_read @ dependence < 1
            residuals[part] = softened * (is_read & is_predicted)
        return residuals


def _are_usual(states: NDArray[np.intp], count: int, history_s: float) -> Flags:
    """Which of `count` states are usual, from each row's state. They hold most of the rows."""
    shares = np.zeros(count)
    for state in np.unique(states):
        # From the middle half of its rows, so that a few strays do not count.
        first, last = np.quantile(np.flatnonzero(states == state), [0.25, 0.75])
        shares[state] = 2 * (last - first) / len(states)
    share_min = min(USUAL_SHARE, USUAL_S / history_s, np.median(shares[states]))
    return np.asarray(shares >= share_min)


def _nearest(
    rows: Floats, centres: Floats, is_read: NDArray[np.bool_] | None = None
) -> NDArray[np.intp]:
    """The nearest centre of each row, by the columns that were read. The others must be 0."""
    squares = (centres**2).sum(axis=1) if is_read is None else is_read @ centres.T**2
    closeness = rows @ centres.T - squares / 2
    return np.asarray(closeness.argmax(axis=1))


def _cluster(rows: Floats, count: int) -> Floats:
    """Find `count` centres by k-means.

    Each next centre begins at a row that is far from the others, but not at an outlier.
    """
    centres = np.zeros((count, rows.shape[1]))
    outliers = len(rows) // 50
    nearest_squares = np.full(len(rows), np.inf)
    for number in range(1, count):
        squares = ((rows - centres[number - 1]) ** 2).sum(axis=1)
        nearest_squares = np.minimum(nearest_squares, squares)
        far_row = np.argsort(nearest_squares)[-1 - outliers]
        centres[number] = rows[far_row]
    for _ in range(ITERATIONS):
        members = np.eye(count)[_nearest(rows, centres)]
        sizes = np.maximum(members.sum(axis=0), 1)
        centres = members.T @ rows / sizes[:, None]
    return centres
