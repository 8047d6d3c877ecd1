"""Scores rows with all detectors, in the order in which the rows arrive."""

from collections.abc import Iterator
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.tasks.anomaly_detection.detectors.averages import LONG
from gossipfl.tasks.anomaly_detection.detectors.detector import (
    FORECASTS,
    SILENT,
    Observed,
    Scores,
    highest,
)
from gossipfl.tasks.anomaly_detection.detectors.forecasts import ForecastErrors
from gossipfl.tasks.anomaly_detection.detectors.frozen import Repeats
from gossipfl.tasks.anomaly_detection.detectors.normal import BLOCK_ROWS, NOVEL
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import THRESHOLD_MIN, NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.scores import SPAN
from gossipfl.tasks.anomaly_detection.detectors.states import PATIENCE
from gossipfl.tasks.anomaly_detection.readings import lasts

# Readings that are scored at a time, because each needs some hundred bytes meanwhile.
BLOCK: Final = 65_536
# Score from which readings are surely faulty.
FAULTY: Final = 2.0
# A column has jumped if its forecast errors have this score, and this multiple of the other one's.
JUMP_MIN: Final = 0.5
JUMP_RATIO: Final = 1.5
# Hysteresis: an alarm goes on at score 1 while the score is at least this, for this number of rows.
HOLD: Final = 0.8
HOLD_ROWS: Final = 20


class Scorer:
    """Successive calls continue each other."""

    def __init__(self, profile: NormalProfile, repeats: Repeats | None = None) -> None:
        """repeats: has counted the rows before the first one."""
        self.profile = profile
        self._repeats = repeats or Repeats(count_width(profile))
        self._before: Observed | None = None
        self._blamed: int | None = None
        self._held = 0

    def scores(
        self, errors: Float32Array, readings: Float32Array | None = None, whole: Mask | None = None
    ) -> Scores:
        """The scores of successive rows. See `Observed` for the arguments.

        readings: needed if `profile` has readings.
        """
        found = []
        for each in self.by_detector(errors, readings, whole):
            found.append(highest([*each.values()]))
            self._settle(found[-1], each[FORECASTS])
        return Scores.joined(found)

    def by_detector(
        self, errors: Float32Array, readings: Float32Array | None = None, whole: Mask | None = None
    ) -> Iterator[dict[int, Scores]]:
        """The scores of each detector by its number, for successive blocks of these rows."""
        size = min(max(1, BLOCK // errors.shape[1]), BLOCK_ROWS)
        for start in range(0, max(1, len(errors)), size):
            part = slice(start, start + size)
            own = errors[part] if readings is None else readings[part]
            repeats = self._repeats.count(counted(self.profile, own))
            is_whole = None if whole is None else whole[part]
            yield self._continue(observe(self.profile, errors[part], own, repeats, is_whole))

    def _continue(self, new: Observed) -> dict[int, Scores]:
        rows = new if self._before is None else Observed.joined([self._before, new])
        self._before = rows.take(np.arange(len(rows))[-context_rows(self.profile) :])
        each: dict[int, Scores] = {}
        if (normal := self.profile.readings) is not None:
            placed = normal.states.place(rows.readings)
            each = normal.each(rows, placed)
            # Forecasts from a fault would blame healthy columns, also after it has ended.
            is_faulty = np.max([one.score for one in each.values()], axis=0) >= FAULTY
            spoilt = np.append(False, lasts(is_faulty, self.profile.window - 1))[:-1]
            spoilt |= normal.states.spoils(rows.readings, self.profile.window, placed)
            rows = attrs.evolve(rows, whole=rows.whole & ~spoilt)
        each[FORECASTS] = ForecastErrors(self.profile).scores(rows)
        if normal is not None and normal.causes:
            each[FORECASTS] = each[FORECASTS].divided(1 + NOVEL * normal.novelty(rows.readings))
        return {at: one.take(slice(len(rows) - len(new), None)) for at, one in each.items()}

    def _settle(self, found: Scores, forecasts: Scores) -> None:
        """Hold alarms. Of several suspects, the one that has jumped is blamed while it is one."""
        column = found.column
        score = found.score
        for row in np.flatnonzero(score >= (1 if self.profile.readings is None else HOLD)).tolist():
            before = (column[row - 1] if score[row - 1] >= 1 else None) if row else self._blamed
            self._held = self._held + 1 if score[row] < 1 else 0
            jumped = forecasts.column[row]
            if self._held:
                if before is not None and self._held <= HOLD_ROWS:
                    score[row] = 1
                    column[row] = before
            elif before is not None and found.suspects[row, before]:
                column[row] = before
            elif found.suspects[row, jumped]:
                jumps = forecasts.columns[row, [jumped, column[row]]]
                if jumps[0] >= max(JUMP_MIN, JUMP_RATIO * jumps[1]):
                    column[row] = jumped
        if len(column):
            self._blamed = int(column[-1]) if score[-1] >= 1 else None


def context_rows(profile: NormalProfile) -> int:
    """Number of earlier rows on which the score of a row depends, apart from repeats."""
    return (
        2 * SPAN + profile.window + PATIENCE + (0 if profile.readings is None else LONG + HOLD_ROWS)
    )


def counted(profile: NormalProfile, readings: Float32Array) -> Float32Array:
    """The values of rows f32[n, w] whose repeats are counted, see `Observed`."""
    if profile.readings is None:
        return readings[:, : len(profile.centre)]
    return profile.readings.counted(readings)


def count_width(profile: NormalProfile) -> int:
    """Number of columns of `counted`."""
    return len(profile.centre) + (0 if profile.readings is None else len(profile.readings.limits))


def observe(
    profile: NormalProfile,
    errors: Float32Array,
    readings: Float32Array,
    repeats: IndexArray,
    whole: Mask | None = None,
) -> Observed:
    """Rows as the detectors take them."""
    excused = np.zeros(len(errors), np.bool_)
    if profile.readings is not None and profile.readings.states.accepted:
        excused = profile.readings.states.place(readings).excused
    whole = np.ones(len(errors), np.bool_) if whole is None else whole
    return Observed(errors, readings, repeats, whole, excused)


def frozen_rows(profile: NormalProfile, readings: Float32Array, repeats: IndexArray) -> IndexArray:
    """i64[n, w]: the repeats of readings that are frozen within their limits, and otherwise 0."""
    found = np.zeros(readings.shape, np.int64)
    count = len(profile.centre)
    if (normal := profile.readings) is not None:
        flags = np.zeros(len(readings), np.bool_)
        rows = Observed(readings[:, :count], readings, repeats, flags, flags)
        is_within = normal.limits.scores(rows).columns[:, :count] < 1
        found[:, :count] = (
            repeats[:, :count] * (normal.frozen.scores(rows).columns >= 1) * is_within
        )
    return found


def accept(
    profile: NormalProfile, rows: Observed, cause: int, window: int, *, is_brief: bool = False
) -> NormalProfile:
    """The profile if rows like these are normal, too. Other columns are scored as before.

    cause: the column that was blamed for them, or -1.
    window: number of rows from which one is forecast.  is_brief: see `Relations.including`.
    """
    if profile.readings is not None:
        readings = profile.readings.including(rows, cause, is_brief=is_brief)
        profile = attrs.evolve(profile, readings=readings)
        rows = observe(profile, rows.errors, rows.readings, rows.repeats)
    return ForecastErrors(profile).including(rows, cause, window)


def expected_of(readings: Float64Array, off: Float64Array) -> Float64Array:
    """Readings minus their `offsets`, or NaN where rounding would decide the result.

    Offsets have the seven digits of float32. That of a reading of 2e8 is a multiple of 16.
    """
    found = readings - off
    rounding = np.abs(off) * 2**-22
    return np.where(rounding > np.maximum(0.05, 0.01 * np.abs(found)), np.nan, found)


def offsets(
    profile: NormalProfile, scores: Scores, errors: Float32Array, readings: Float32Array | None
) -> Float64Array:
    """f64[n, k]: measured minus expected readings, or NaN.

    Forecasts follow a fault that lasts. So a column that is blamed can be further from what is
    normal for its state, and then this counts.
    """
    found = np.full(scores.columns.shape, np.nan)
    found[:, : errors.shape[1]] = errors
    if profile.readings is not None and readings is not None:
        rows = np.flatnonzero(scores.is_anomaly)
        blamed = rows, scores.column[rows]
        other = profile.readings.offsets(readings[rows])[np.arange(len(rows)), blamed[1]]
        forecasts_count = profile.threshold < THRESHOLD_MIN * SILENT
        is_further = forecasts_count & (np.abs(found[blamed]) > np.abs(other))
        found[blamed] = np.where(is_further, found[blamed], other)
    return found
