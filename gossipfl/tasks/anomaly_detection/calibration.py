"""Sets the thresholds of a machine by the highest score of each of its last days.

Successive rows are much alike, and no two days of a real machine are. So thresholds that few rows
exceed are still exceeded on most days. Each day here was scored by a profile that had not seen it.
"""

from collections.abc import Iterable, Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.common.listing import first_names
from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.tasks.anomaly_detection.dated import MEMORY_DAYS, DatedRows
from gossipfl.tasks.anomaly_detection.detectors.detector import (
    DETECTORS,
    FORECASTS,
    FROZEN,
    LIMITS,
    RELATIONS,
    SCHEDULE,
    SILENT,
    STATES,
    STAYS,
    vector,
)
from gossipfl.tasks.anomaly_detection.detectors.normal import (
    ROWS_MIN,
    NormalReadings,
    ReadingsLayout,
    measure_readings,
)
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.relations import LASTING_TESTS
from gossipfl.tasks.anomaly_detection.detectors.scorer import Scorer
from gossipfl.tasks.anomaly_detection.detectors.weather import watch_steady
from gossipfl.tasks.live.predictions import Stretch
from gossipfl.tasks.sensitivity import FALSE_EVENTS

# Fewer seconds of rows cannot be calibrated.
CALIBRATED_S: Final = 2.5 * DAY_S
# The first days are scored in this number of parts, each by the profile of the others.
FOLDS: Final = 3
# A detector's threshold in a column is this multiple of a quantile of its daily peaks. Relations
# take the median, so that frequent faults do not hide each other. The peaks of the other detectors
# vary too much for that. They take the peak that this share of the days exceeds, and never the
# highest one.
MARGIN: Final = 2.0
HIGHER_SHARE: Final = 0.1
# The limit of a frozen run is already several times the usual runs.
FROZEN_MARGIN: Final = 1.25
# States and averages are omitted if they would be in alarm on more than this share of the days.
# They then describe details that do not last.
UNSTEADY_SHARE: Final = 0.5
# If too many days have an event, the thresholds for brief deviations rise to this multiple of the
# second highest peak of their column. So one small fault raises none.
RECURRING_MARGIN: Final = 1.2
# A day with this multiple of a threshold has probably had a fault, and counts for neither of these
# two rules. No threshold rises by more, so that such faults are still reported.
WIDENED_MAX: Final = 3.0
# All thresholds then rise together, until no more of the days have an event than is acceptable.
# They end at this multiple of the median day's peak, because the events can be real faults.
TOGETHER_MAX: Final = 1.25
# False events are taken to fall with this power of the threshold. It is a rough estimate.
STEEPNESS: Final = 2.4
# A machine is young for this number of days.
YOUNG_DAYS: Final = 7
# Thresholds are at least this much higher on its first day. That falls to 1 after MEMORY_DAYS.
YOUNG_FACTOR: Final = 2.0
# For this number of days, a machine also allows what other machines need, up to this factor.
GUIDED_DAYS: Final = 16
GUIDED_MAX: Final = 8.0
# A column that has changed is often still on its way, so its thresholds are this much higher.
CHANGED_FACTOR: Final = 2.0
# Runs are counted and not estimated, so they are as sure on a young or restless machine.
_IS_ESTIMATE: Final = ~np.isin(np.arange(DETECTORS), (FROZEN, STAYS))
# What lasts, or what the causes do not explain, is seldom noise: it can be a fault that recurs.
_BRIEF: Final = [LIMITS, STATES, SCHEDULE, RELATIONS.start, FORECASTS]
# A smaller rise of a threshold is not worth a sentence.
TOLD_MIN: Final = 1.15


@attrs.frozen(eq=False)
class Peaks:
    """days: f32[d], their numbers since 1970, ascending.

    scores: f32[d, DETECTORS, k], the highest of each day before any calibration.
    """

    days: Float32Array = attrs.field(converter=vector, default=())
    scores: Float32Array = attrs.field(converter=vector, default=np.zeros((0, DETECTORS, 0)))

    def __attrs_post_init__(self) -> None:
        if self.scores.ndim != 3 or self.scores.shape[:2] != (len(self.days), DETECTORS):
            raise ValueError("the peaks of each day and detector")

    def __len__(self) -> int:
        return len(self.days)

    def joined(self, later: Peaks) -> Peaks:
        """The last MEMORY_DAYS of both. A day can be in both."""
        if not (len(self) and len(later)):
            return later if len(later) else self
        days, places = np.unique(np.append(self.days, later.days), return_inverse=True)
        scores = np.zeros((len(days), *later.scores.shape[1:]), np.float32)
        np.maximum.at(scores, places, np.concatenate([self.scores, later.scores]))
        return Peaks(days[-MEMORY_DAYS:], scores[-MEMORY_DAYS:])

    def without(self, faults: Iterable[Stretch]) -> Peaks:
        """Without the days of these faults, unless too few would be left."""
        kept = np.ones(len(self), np.bool_)
        days = self.days.astype(np.float64)
        for since_s, until_s in faults:
            kept &= (DAY_S * (days + 1) <= since_s) | (DAY_S * days > until_s)
        return Peaks(self.days[kept], self.scores[kept]) if kept.sum() >= FOLDS else self


def find_peaks(profile: NormalProfile, model: UsableModel, rows: DatedRows, counts: Mask) -> Peaks:
    """The peaks of successive rows.  counts: bool[n], without faults and earlier rows."""
    assert profile.readings is not None
    found = Peaks()
    start = 0
    blocks = Scorer(profile).by_detector(rows.errors(model), rows.lanes, rows.measured.whole)
    for each in blocks:
        size = len(each[FORECASTS].score)
        scores = np.zeros((size, DETECTORS, len(profile.readings.limits)), np.float32)
        for number, own in each.items():
            scores[:, number, : own.columns.shape[1]] = own.columns
        scores[:, FORECASTS] = each[FORECASTS].score[:, None]  # it has one threshold
        kept = np.flatnonzero(counts[start : start + size])
        days, firsts = np.unique(rows.times[start + kept] // DAY_S, return_index=True)
        if len(kept):
            found = found.joined(Peaks(days, np.maximum.reduceat(scores[kept], firsts)))
        start += size
    return found


def first_peaks(
    profile: NormalProfile, model: UsableModel, rows: DatedRows, sound: Mask, layout: ReadingsLayout
) -> Peaks:
    """The peaks of rows from which the profile was measured, by cross-validation.

    sound: bool[n], the rows without faults.
    """
    found = Peaks()
    for part in np.array_split(np.arange(len(rows)), FOLDS):
        others = rows.lanes[np.setdiff1d(np.flatnonzero(sound), part)]
        if len(others) >= ROWS_MIN and len(part):
            readings = with_relations(measure_readings(others, layout), others, layout)
            own = attrs.evolve(profile, readings=readings)
            found = found.joined(find_peaks(own, model, rows.take(part), sound[part]))
    return found


def with_relations(
    readings: NormalReadings,
    sound: Float32Array,
    layout: ReadingsLayout,
    more: Float32Array | None = None,
) -> NormalReadings:
    """With the relations in sound rows f32[n, w], or in these and `more`.

    Only sound rows can be a rare state. They cover days, so they also show what is no weather.
    """
    rare = [sound[each.rows] for each in layout.rare_readings(sound) if each.is_state]
    rows = sound if more is None else np.concatenate([sound, more])
    symptoms = [x for x in range(layout.scored) if x not in (*layout.causes, *layout.ignored)]
    limits = watch_steady(readings.limits, sound, layout.weather, symptoms)
    readings = attrs.evolve(readings, limits=limits)
    return readings.related(layout.without_cameras(rows), [*map(layout.without_cameras, rare)])


def own_factors(peaks: Peaks, columns: int) -> Float64Array:
    """f64[DETECTORS, k]: by which the threshold of each detector and column has to rise."""
    if len(peaks) < FOLDS:
        return np.ones((DETECTORS, columns))
    ordered = np.sort(peaks.scores.astype(np.float64), axis=0)
    usual = ordered[-1 - max(1, int(HIGHER_SHARE * len(peaks)))].copy()
    usual[RELATIONS] = np.median(ordered[:, RELATIONS], axis=0)
    usual *= np.where(np.arange(DETECTORS) == FROZEN, FROZEN_MARGIN, MARGIN)[:, None]
    # Otherwise, two gross faults would hide the third.
    bound = WIDENED_MAX * np.maximum(1, MARGIN * np.median(ordered, axis=0))
    found: Float64Array = np.clip(usual, 1, np.where(_IS_ESTIMATE[:, None], bound, np.inf))
    return found


@attrs.frozen(eq=False)
class Calibration:
    """factors: f64[DETECTORS, k], by which all thresholds rise.

    widened: f64[k], the largest part of these in each column that is due to too many events.
    """

    factors: Float64Array
    widened: Float64Array

    def describe(self, columns: Sequence[str]) -> str:
        """A sentence for the owner of a restless machine, or ""."""
        places = np.flatnonzero(self.widened >= TOLD_MIN)
        if not len(places):
            return ""
        widest_first = places[np.argsort(-self.widened[places], kind="stable")]
        names = first_names([without_unit(columns[place]) for place in widest_first], 3)
        return (
            f"restless: its last days had more peaks than --false-events allows, so the "
            f"thresholds of {names} are up to {self.widened.max():.1f} times as wide"
        )


def calibrate(
    peaks: Peaks,
    columns: int,
    false_events: float | None,
    days: float | None = None,
    others: Sequence[Float32Array] = (),
) -> Calibration:
    """The thresholds for this number of false events a week.

    days: the age of the machine, or None if it is unknown.
    others: `own_factors` of other machines.
    """
    factors = own_factors(peaks, columns)
    acceptable = false_events or FALSE_EVENTS
    age = np.inf if days is None else max(days, 1.0)
    if age < GUIDED_DAYS and (theirs := [x for x in others if x.shape == factors.shape]):
        factors = np.maximum(factors, np.median(theirs, axis=0).clip(1, GUIDED_MAX))
    young = YOUNG_FACTOR ** (1 - np.log(min(age, MEMORY_DAYS)) / np.log(MEMORY_DAYS))
    factors[_IS_ESTIMATE] = np.maximum(factors[_IS_ESTIMATE], young)
    if age < YOUNG_DAYS:  # the model has seen few transitions, so its errors have a long tail
        factors[FORECASTS] = np.maximum(factors[FORECASTS], young**2)
    scale = (FALSE_EVENTS / acceptable) ** (1 / STEEPNESS)
    factors *= np.where(_IS_ESTIMATE, scale, max(scale, 1))[:, None]
    factors[RELATIONS][LASTING_TESTS] /= max(scale, 1) ** 0.5  # these raise few false events
    if len(peaks) < FOLDS:
        return Calibration(factors, np.ones(columns))
    is_gross = _highest(peaks.scores / factors) >= WIDENED_MAX
    ordinary = np.where(is_gross[:, None, None], 0, peaks.scores)
    unsteady_share = (ordinary[:, STATES] >= 1).any(axis=1).mean()
    if len(peaks) >= YOUNG_DAYS and unsteady_share > UNSTEADY_SHARE:
        factors[STATES] = SILENT
    allowed_days = min(int(acceptable * len(peaks) / 7), len(peaks) - 1)
    widening = _for_recurring(ordinary / factors, allowed_days)
    levels = np.sort(_highest(peaks.scores / factors / widening))[::-1]
    together = min(levels[allowed_days], TOGETHER_MAX * scale * float(np.median(levels)))
    widening[_IS_ESTIMATE] *= max(1, together)
    return Calibration(factors * widening, widening.max(axis=0))


def _for_recurring(levels: Float64Array, allowed_days: int) -> Float64Array:
    """f64[DETECTORS, k]: by which thresholds rise, if more days have had a brief event.

    levels: f64[d, DETECTORS, k], the peaks as multiples of the thresholds so far.
    """
    widening = np.ones(levels.shape[1:])
    brief = levels[:, _BRIEF]
    if (brief >= 1).any(axis=(1, 2)).sum() > allowed_days:
        recurring = np.sort(brief, axis=0)[-2]
        widening[_BRIEF] = (RECURRING_MARGIN * recurring).clip(1, WIDENED_MAX)
    return widening


def _highest(levels: Float64Array) -> Float64Array:
    """f64[d]: the highest level of each day."""
    return np.asarray(levels[:, _IS_ESTIMATE].max(axis=(1, 2)))


def with_changes(factors: Float64Array, columns: Sequence[int]) -> Float64Array:
    """The factors f64[DETECTORS, k] while these columns have lasting changes."""
    is_changed = np.isin(np.arange(factors.shape[1]), columns)
    is_own = _IS_ESTIMATE & (np.arange(DETECTORS) != FORECASTS)  # they have one threshold for all
    return np.where(is_own[:, None] & is_changed, CHANGED_FACTOR * factors, factors)
