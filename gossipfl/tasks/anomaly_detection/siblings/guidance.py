"""What one machine gives to its siblings, and what it takes from them in its first two weeks."""

import math
from collections.abc import Sequence
from typing import Any, Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.common.time_units import DAY_S
from gossipfl.tasks.anomaly_detection.detectors.averages import LONG
from gossipfl.tasks.anomaly_detection.detectors.detector import (
    ACCEPTED_SCORE,
    FROZEN,
    RELATIONS,
    SILENT,
    UNLIMITED,
    Scores,
    vector,
)
from gossipfl.tasks.anomaly_detection.detectors.normal import (
    NormalReadings,
    ReadingsLayout,
    fields_of,
    of_fields,
)
from gossipfl.tasks.anomaly_detection.detectors.relations import Relations
from gossipfl.tasks.anomaly_detection.detectors.state_search import COLUMNS_MAX
from gossipfl.tasks.anomaly_detection.readings import lasts
from gossipfl.tasks.anomaly_detection.siblings.prior import Prior, find_prior
from gossipfl.tasks.anomaly_detection.siblings.statistics import (
    decode_statistics,
    measure_statistics,
    regressions,
    spread,
)

# From this age on, a machine takes nothing from its siblings. Two weeks can lack some hours.
GUIDED_S: Final = 13.75 * DAY_S
# Seconds after which a machine has new statistics for its siblings.
SHARED_S: Final = 7 * DAY_S
# Statistics are of the newest rows with this number of readings, to save memory.
READINGS_MAX: Final = 2**17
# After a restart, the stored siblings count until as many are back, or this number.
BACK_MIN: Final = 3
# A machine differs from its siblings from this `Prior.misfit` on.
MISFIT_MAX: Final = 2.0

# For `_Loads`.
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
class _Loads:
    """Finds the rows of a load or a season that is new to a machine, and usual for its siblings.

    low, high: f32[c], what most siblings have met. It is empty where the machine differs.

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


def _find_loads(prior: Prior) -> _Loads:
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
    return _Loads(
        low=prior.widened(np.sort(lows, axis=0)[majority], UNLIMITED),
        high=prior.widened(np.sort(highs, axis=0)[-1 - majority], -UNLIMITED),
        tolerance=prior.widened(np.median(tolerances, axis=0), UNLIMITED),
        weights=to_all_columns.T @ np.mean(slopes, axis=0) @ to_all_columns,
        intercepts=prior.widened(np.mean(intercepts, axis=0), 0),
    )


class Guidance:
    """own: the machine's encoded `Statistics`, or b"".  siblings: those of other machines.

    relations: what the last `renew` has made of them, or None.
    differs: whether the machine's rows have shown that it is unlike all of them.
    """

    def __init__(self, columns: int) -> None:
        """columns: the number of those that are forecast."""
        self.own = b""
        self.siblings: Sequence[bytes] = ()
        self.relations: Relations | None = None
        self.differs = False
        self._columns = min(columns, COLUMNS_MAX)
        self._loads: _Loads | None = None
        self._fitting = 0
        self._shared_s = -math.inf

    def offer(self, siblings: Sequence[bytes], age_s: float) -> None:
        """Take valid statistics of the other machines, for the next `renew`."""
        if age_s < GUIDED_S and len(siblings) >= min(len(self.siblings), BACK_MIN):
            self.siblings = sorted(siblings)

    def share(self, lanes: Float32Array, layout: ReadingsLayout, days: float, now_s: float) -> None:
        """Measure `own` if it is due.  lanes: f32[n, w], the normal rows of this number of days."""
        if abs(now_s - self._shared_s) >= SHARED_S:
            self.own = measure_statistics(*self._related(lanes, layout), days).encode()
            self._shared_s = now_s

    def expire(self, age_s: float) -> None:
        """Excuse no more loads after two weeks. A fast logger's history is too short to `renew`."""
        if age_s >= GUIDED_S:
            self._loads = self.relations = None

    def renew(
        self, lanes: Float32Array, layout: ReadingsLayout, days: float, age_s: float = 0.0
    ) -> None:
        """Compare the siblings with the machine's normal rows, see `share`.

        age_s: that of a machine whose learning phase is over.
        """
        if age_s >= GUIDED_S:
            self.siblings = ()
        siblings = [decode_statistics(packed, self._columns) for packed in self.siblings]
        prior = find_prior(*self._related(lanes, layout), days, siblings) if siblings else None
        self.relations = prior.relations() if prior else None
        self._loads = _find_loads(prior) if prior else None
        self._fitting = len(prior.siblings) if prior else 0
        if siblings:
            self.differs = prior is None or prior.misfit > MISFIT_MAX

    def allow(self, lanes: Float32Array, is_habit: Mask) -> None:
        """Widen `relations` until some of successive rows f32[n, w] are normal.

        Their moments alone do not if they are few.
        """
        if self.relations is not None and is_habit.any():
            peaks = [test.columns[is_habit].max(axis=0) for test in self.relations.tests(lanes)]
            self.relations = self.relations.scaled(np.maximum(1, np.array(peaks) / ACCEPTED_SCORE))

    def _related(self, lanes: Float32Array, layout: ReadingsLayout) -> tuple[Float32Array, Mask]:
        """The readings that can have relations, and which of them are causes."""
        newest = lanes[-(READINGS_MAX // self._columns) :]
        readings = layout.without_cameras(layout.without_ignored(newest))
        return readings[:, : self._columns], np.isin(np.arange(self._columns), layout.causes)

    def completed(self, normal: NormalReadings) -> NormalReadings:
        """The detectors of the learning phase, with the siblings' relations, runs and seasons."""
        count = self._columns
        repeats = np.full(normal.columns, UNLIMITED)
        theirs = [decode_statistics(packed, count).repeats for packed in self.siblings]
        if theirs:
            repeats[:count] = np.median(theirs, axis=0)
        rests = normal.frozen.rests.copy()
        rests[:, 0] = 0  # the machine may not have stood still yet
        rows = np.maximum(normal.frozen.rows, repeats[:, None])
        low = normal.limits.low.copy()
        high = normal.limits.high.copy()
        if self._loads is not None:
            low[:count] = np.minimum(low[:count], self._loads.low)
            high[:count] = np.maximum(high[:count], self._loads.high)
        return attrs.evolve(
            normal,
            frozen=attrs.evolve(normal.frozen, rows=rows, rests=rests),
            limits=attrs.evolve(normal.limits, low=low, high=high),
            relations=self.relations,
        )

    def explained(self, lanes: Float32Array, normal: NormalReadings) -> Mask:
        """bool[n, w]: the readings f32[n, w] of a load that only the siblings have met."""
        explained = np.zeros(lanes.shape, np.bool_)
        if self._loads is not None and self.relations is not None:
            own = self._loads.explained(lanes, self.relations, normal)
            explained[:, : self._columns] = own
        return explained

    def excused(self, scores: Scores, lanes: Float32Array, normal: NormalReadings) -> Scores:
        """The scores of rows f32[n, w], without the anomalies that are `explained`."""
        if self._loads is None or not scores.is_anomaly.any():
            return scores
        is_blamed = scores.columns >= 1
        is_blamed[np.arange(len(lanes)), scores.column] = True
        explained = self.explained(lanes, normal)[:, : is_blamed.shape[1]]
        is_excused = scores.is_anomaly & (explained | ~is_blamed).all(axis=1)
        return scores.divided(np.where(is_excused, scores.score / ACCEPTED_SCORE, 1))

    def describe(self) -> str:
        """A sentence for a machine whose only relations are `relations`, or "" without any."""
        if self.relations is None:
            return ""
        watched = np.count_nonzero(self.relations.limits[0] < SILENT)
        columns = "1 column" if watched == 1 else f"{watched} columns"
        others = "1 other machine" if self._fitting == 1 else f"{self._fitting} other machines"
        return f"uses the relations of {others} until it has its own: for gross faults in {columns}"

    def encode(self) -> tuple[Any, ...]:
        """Plain values for `restore`."""
        prior = [fields_of(part) for part in (self.relations, self._loads) if part is not None]
        return self.own, self._shared_s, self.siblings, self._fitting, self.differs, prior

    def restore(self, stored: Any) -> None:
        """Continue with what `encode` returned. Raises ValueError or TypeError."""
        self.own, self._shared_s, self.siblings, self._fitting, self.differs, prior = stored
        for packed in filter(None, (self.own, *self.siblings)):
            decode_statistics(packed, self._columns)
        if prior:
            relations, loads = prior
            self.relations = of_fields(Relations, relations)
            self._loads = of_fields(_Loads, loads)


def only_guided(factors: Float64Array) -> Float64Array:
    """The factors f64[DETECTORS, k] that silence all detectors of which siblings say nothing."""
    guided = np.full_like(factors, SILENT)
    guided[FROZEN] = factors[FROZEN]
    guided[RELATIONS] = factors[RELATIONS]
    return guided
