"""Scores rows by the errors of a model that forecasts each from those before."""

from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.tasks.anomaly_detection.detectors.detector import (
    ACCEPTED_SCORE,
    SPOILS,
    Observed,
    Scores,
)
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.scores import faded, limited, smooth
from gossipfl.tasks.anomaly_detection.readings import lasts

# Errors are limited, so that accepting a large one needs several steps.
STEPS_MAX: Final = 20
# One column is the cause of an event if its errors reach this multiple of SPOILS.
CLEARLY: Final = 2
# Errors count this much after a reading outside of the normal range: models extrapolate badly.
BEYOND: Final = 0.5
# A factor that marks a column as accepted, and hardly widens it.
MARK: Final = 1.001


@attrs.frozen(eq=False)
class ForecastErrors:
    """The score of a row is the root mean square of the scores of its columns.

    A forecast does not count if its inputs are unlike those from which the model has learnt,
    because its error would blame a healthy column.
    """

    profile: NormalProfile

    def scores(self, rows: Observed) -> Scores:
        profile = self.profile
        relative = self._counting(rows)
        mean = smooth if profile.readings is None else faded
        smoothed = mean(limited(relative)) / profile.threshold
        if profile.readings is not None:
            smoothed[np.isnan(rows.errors)] = 0
        return Scores(
            score=np.sqrt(np.square(smoothed).mean(axis=1)).astype(np.float32),
            column=np.abs(smoothed).argmax(axis=1),
            columns=np.abs(smoothed).astype(np.float32),
        )

    def including(self, rows: Observed, cause: int, window: int) -> NormalProfile:
        """With larger errors in those columns that make these rows anomalous.

        See `scorer.accept` for the arguments.
        """
        if not len(rows):
            return self.profile
        profile = attrs.evolve(self.profile, window=window)
        causes = self._causes(rows, cause)
        if causes.any():
            # The errors of other columns only follow from these, and will not count.
            profile = _widened(profile, np.where(causes, MARK, 1))
            rows = attrs.evolve(rows, errors=np.where(causes, rows.errors, np.nan))
        for _ in range(STEPS_MAX):
            scores = ForecastErrors(attrs.evolve(profile, accepted=None)).scores(rows)
            if scores.score.max() <= ACCEPTED_SCORE:
                break
            profile = _widened(profile, scores.columns[scores.score.argmax()] / ACCEPTED_SCORE)
        return profile

    def _counting(self, rows: Observed) -> Float64Array:
        """`_relative`, without the errors that follow from an accepted deviation."""
        profile = self.profile
        relative = self._relative(rows)
        if profile.accepted is not None:
            spoilt = lasts(self._excused(rows), profile.window)
            relative[np.ix_(spoilt, profile.accepted == 1)] = np.nan
        return relative

    def _causes(self, rows: Observed, cause: int) -> Mask:
        """bool[c]: the columns that are clearly off in these rows, and spoil other forecasts."""
        profile = self.profile
        places = np.arange(len(profile.size))
        if profile.readings is not None and rows.excused.any():
            return np.isin(places, [place for place, _ in profile.readings.states.accepted])
        apart = self._apart(rows)
        is_cause = places == (cause if cause >= 0 else np.square(apart).sum(axis=0).argmax())
        return np.asarray(is_cause & (apart.max(axis=0) > CLEARLY * SPOILS))

    def _apart(self, rows: Observed) -> Float64Array:
        """f64[n, c]: the size of the errors, in what was usual before any was accepted."""
        factors = 1 if self.profile.accepted is None else self.profile.accepted
        found: Float64Array = np.abs(np.nan_to_num(self._relative(rows))) * factors
        return found

    def _relative(self, rows: Observed) -> Float64Array:
        """f64[n, c]: the errors in usual ones, with NaN for those that do not count."""
        profile = self.profile
        relative = (rows.errors.astype(np.float64) - profile.centre) / profile.size
        relative[~rows.whole] = np.nan
        if profile.readings is not None:
            # A forecast is from the readings of the rows before, and the switches of its own.
            (low, high) = profile.readings.seen
            count = len(profile.size)
            own = rows.readings[:, : len(low)]
            is_new = (own < low) | (own > high)
            relative[1:][is_new[:-1, :count].any(axis=1)] = np.nan
            relative[is_new[:, count:].any(axis=1)] = np.nan
            is_beyond = np.abs(profile.readings.limits.beyond(own)[:-1, :count]) > 0
            relative[1:][is_beyond.any(axis=1)] *= BEYOND
        return relative

    def _excused(self, rows: Observed) -> Mask:
        """bool[n]: whether a row is off in an accepted column."""
        factors = self.profile.accepted
        assert factors is not None
        apart = self._apart(rows)
        is_accepted = (factors > 1)[apart.argmax(axis=1)] & (apart.max(axis=1) > SPOILS)
        # In the first such row, another column can still show that it is the one that jumped.
        return np.asarray(is_accepted | np.append(False, rows.excused)[:-1])


def forecast_errors(
    outputs: Float32Array, measured: Float32Array, rows: IndexArray
) -> Float32Array:
    """f32[n, c]: measured minus expected readings, in the unit of each column.

    outputs: f32[n, c], a model's forecasts from the examples that end with each of these rows. Each
        is for the row after it.
    measured: f32[n, c], the readings in the same rows. NaN stands for missing ones.
    rows: i64[n], the rows' places in their table, ascending.
    NaN stands for a missing reading, and for a row without a forecast from the row before it.
    """
    errors = np.full(measured.shape, np.nan, np.float32)
    follows = np.flatnonzero(np.diff(rows) == 1)
    errors[follows + 1] = measured[follows + 1] - outputs[follows]
    return errors


def _widened(profile: NormalProfile, by: NDArray[np.floating]) -> NormalProfile:
    factors = np.maximum(by, 1).astype(np.float32)
    accepted = factors if profile.accepted is None else profile.accepted * factors
    return attrs.evolve(profile, size=profile.size * factors, accepted=accepted)
