"""Finds the rows of a load or a season that is new to a machine, and usual for its siblings."""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.tasks.anomaly_detection.detectors.averages import LONG
from gossipfl.tasks.anomaly_detection.detectors.detector import UNLIMITED, vector
from gossipfl.tasks.anomaly_detection.detectors.normal import NormalReadings
from gossipfl.tasks.anomaly_detection.detectors.relations import Relations
from gossipfl.tasks.anomaly_detection.readings import lasts
from gossipfl.tasks.anomaly_detection.siblings.prior import Prior
from gossipfl.tasks.anomaly_detection.siblings.statistics import regressions, spread

# A sibling has met the readings within this number of deviations from its mean.
REACH: Final = 3.0
# A reading is new to a machine beyond its range, or this number of deviations from its mean.
RARE: Final = 2.5
# A machine is like a sibling if its rows keep that one's relations within this number of spreads.
ALIKE: Final = 2.0
# A row keeps the relations within this number of spreads.
FITS: Final = 3.0
# A load moves several columns. One alone is a fault.
MOVED_MIN: Final = 2


@attrs.frozen(kw_only=True, eq=False)
class Loads:
    """low, high: f32[c], what most siblings have met. It is empty where the machine differs.

    tolerance: f32[2, c], for the `Relations.residuals` of such a load, in the columns' units.
    weights, intercepts: f32[2, c, c] and f32[2, c], the mean of the siblings' `regressions`.
    """

    low: Float32Array = attrs.field(converter=vector)
    high: Float32Array = attrs.field(converter=vector)
    tolerance: Float32Array = attrs.field(converter=vector)
    weights: Float32Array = attrs.field(converter=vector)
    intercepts: Float32Array = attrs.field(converter=vector)

    def explained(
        self, readings: Float32Array, relations: Relations, normal: NormalReadings
    ) -> Mask:
        """bool[n, c]: the columns of successive rows f32[n, w] that such a load has moved.

        relations: those of the prior.  normal: the machine's own detectors.
        """
        own = readings[:, : len(self.low)]
        is_new = np.abs(normal.limits.beyond(readings)[:, : len(self.low)]) > 0
        if normal.relations is not None:  # their fit takes the first day of a season for outliers
            is_new |= np.abs(own - normal.relations.mean) > RARE * normal.relations.deviation
        is_met = (self.low <= own) & (own <= self.high)
        is_moved = is_new & is_met
        is_moved &= is_moved.sum(axis=1, keepdims=True) >= MOVED_MIN
        residuals = np.abs(relations.residuals(readings)) * relations.units
        # If a relation is curved, only the siblings' line leads to their season.
        theirs = (np.nan_to_num(own) @ self.weights).swapaxes(0, 1) - self.intercepts
        residuals = np.minimum(residuals, np.abs(theirs))
        fits = np.asarray((residuals <= self.tolerance).all(axis=(1, 2)))
        # Averages and forecasts still show a load when it has ended.
        was_moved = np.stack([lasts(column, LONG) for column in is_moved.T], axis=1)
        return np.asarray(was_moved & is_met & fits[:, None])


def find_loads(prior: Prior) -> Loads:
    """The loads that more than half of the siblings have met, in the columns that are alike."""
    lows = []
    highs = []
    tolerances = []
    slopes = []
    intercepts = []
    for sibling in prior.siblings:
        weights = regressions(sibling.covariance, prior.causes)
        spreads = sibling.spreads(weights)
        own = spread((prior.rows - sibling.mean) @ weights)
        is_alike = (own <= ALIKE * spreads).all(axis=0)
        lows.append(np.where(is_alike, sibling.mean - REACH * sibling.deviation, UNLIMITED))
        highs.append(np.where(is_alike, sibling.mean + REACH * sibling.deviation, -UNLIMITED))
        tolerances.append(FITS * spreads)
        slopes.append(weights)
        intercepts.append(sibling.mean @ weights)
    to_all_columns = prior.widened(np.eye(len(prior.causes)), 0)
    majority = len(prior.siblings) // 2
    return Loads(
        low=prior.widened(np.sort(lows, axis=0)[majority], UNLIMITED),
        high=prior.widened(np.sort(highs, axis=0)[-1 - majority], -UNLIMITED),
        tolerance=prior.widened(np.median(tolerances, axis=0), UNLIMITED),
        weights=to_all_columns.T @ np.mean(slopes, axis=0) @ to_all_columns,
        intercepts=prior.widened(np.mean(intercepts, axis=0), 0),
    )
