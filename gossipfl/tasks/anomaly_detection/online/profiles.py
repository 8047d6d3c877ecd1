"""Measures and calibrates the profiles by which a machine's rows are scored, for each model."""

import math
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

import attrs
import numpy as np

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array
from gossipfl.tasks.anomaly_detection.calibration import (
    YOUNG_FACTOR,
    Calibration,
    Peaks,
    calibrate,
    own_factors,
    with_changes,
)
from gossipfl.tasks.anomaly_detection.detectors.detector import FORECASTS, SILENT, Scores
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.scorer import (
    Scorer,
    context_rows,
)
from gossipfl.tasks.anomaly_detection.detectors.scores import SPAN
from gossipfl.tasks.anomaly_detection.online import changes
from gossipfl.tasks.anomaly_detection.online.normal_rows import (
    Forecasts,
    NormalRows,
)
from gossipfl.tasks.anomaly_detection.online.phase import (
    ANY_GUIDED,
    ANY_LEARNING,
    ANY_YOUNG,
    Phase,
)
from gossipfl.tasks.anomaly_detection.online.stored import Stored
from gossipfl.tasks.anomaly_detection.online.stretch import LASTS
from gossipfl.tasks.anomaly_detection.readings import scored_names, scores_readings
from gossipfl.tasks.anomaly_detection.siblings.guidance import only_guided
from gossipfl.tasks.anomaly_detection.slow_logs import forecasts_count

# With fewer rows, a device does not score, also if it knows the profiles of others.
ROWS_MIN: Final = 30


class Profiles:
    """All of them follow from what is stored and from the model. Each is None until it is known.

    plain: before any calibration.  calibrated: the one that finds events.
    alone: `calibrated` without the siblings' thresholds, if these change it.
    provisional: of the rows so far, while there is no other one.
    widened: a sentence if too many events have raised the thresholds, or "".
    """

    def __init__(self, stored: Stored, *, is_early: bool) -> None:
        """is_early: see `Setup`."""
        self._stored = stored
        self._schema = stored.upkeep.schema
        self._columns = scored_names(self._schema)
        self._is_early = is_early
        self.plain: NormalProfile | None = None
        self.alone: NormalProfile | None = None
        self.provisional: NormalProfile | None = None
        self.widened = ""
        # One attribute, because other threads score with it.
        self._scoring: tuple[UsableModel, NormalProfile] | None = None

    @property
    def model(self) -> UsableModel | None:
        """The one for which `calibrated` holds."""
        return None if self._scoring is None else self._scoring[0]

    @property
    def calibrated(self) -> NormalProfile | None:
        return None if self._scoring is None else self._scoring[1]

    @property
    def is_renewable(self) -> bool:
        """Whether the readings themselves are scored, so that the history can renew the profile."""
        has_readings = self.calibrated is not None and self.calibrated.readings is not None
        return has_readings and self._stored.upkeep.phase not in ANY_LEARNING - ANY_GUIDED

    @property
    def due_s(self) -> float:
        """Unix time of the first row before which the profile has to be renewed."""
        return self._stored.upkeep.due_s(self._stored.faulty) if self.is_renewable else math.inf

    @property
    def context_rows(self) -> int:
        """The number of earlier rows on which the answer for a row depends."""
        return 0 if self.calibrated is None else context_rows(self.calibrated) + LASTS

    def begin(self, model: UsableModel) -> None:
        """Measure all profiles for this model."""
        self.plain = self.measure(model)
        self.calibrate(model)
        normal = self._stored.upkeep.normal
        self.provisional = None
        if self._is_early and self.plain is None and _has_rows(normal):
            with suppress(ValueError):  # all readings are missing
                self.provisional = normal.measure(model, (), is_new=True)

    def measure(self, model: UsableModel) -> NormalProfile | None:
        """A new value for `plain`. None as long as rows cannot be scored."""
        upkeep = self._stored.upkeep
        others = self._stored.others
        if upkeep.phase is Phase.AWAITING:
            return None
        # Before its readings are measured, a machine can be scored only by its forecasts.
        can_forecast = others and _has_rows(upkeep.normal) and self._forecasts_count
        if upkeep.phase is Phase.LEARNING and not can_forecast:
            return None
        try:
            return upkeep.normal.measure(model, others, is_new=upkeep.phase in ANY_LEARNING)
        except ValueError:  # no rows, or all readings are missing
            return None

    @property
    def _forecasts_count(self) -> bool:
        """Schemas of release 0.3.0 have no other detector."""
        has_rows = forecasts_count(self._schema.step_s, self._stored.upkeep.days)
        return has_rows or not scores_readings(self._schema)

    def take_relations(self) -> None:
        """Give `plain` the relations of the last renewal."""
        renewed = self._stored.upkeep.normal.readings
        if self.plain is not None and self.plain.readings is not None and renewed is not None:
            related = attrs.evolve(self.plain.readings, relations=renewed.relations)
            self.plain = attrs.evolve(self.plain, readings=related)

    def calibrate(self, model: UsableModel) -> None:
        """Derive the other profiles from `plain`."""
        if self.plain is None:
            self._scoring = None
            return
        own = self.calibration(()).factors
        calibration = self.calibration(self._stored.others)
        self.widened = calibration.describe(self._columns)
        self._scoring = model, self._with_accepted(self.plain.scaled(calibration.factors), model)
        self.alone = None
        if not np.array_equal(own, calibration.factors):
            self.alone = self._with_accepted(self.plain.scaled(own), model)

    def calibration(self, others: Sequence[NormalProfile]) -> Calibration:
        """The thresholds beside these other machines."""
        upkeep = self._stored.upkeep
        faulty = self._stored.faulty
        if upkeep.phase in ANY_GUIDED:
            calibration = self._without_peaks()
            return attrs.evolve(calibration, factors=only_guided(calibration.factors))
        alike = () if upkeep.guidance.differs else others
        calibration = calibrate(
            upkeep.sound_peaks(faulty),
            len(self._columns),
            self._stored.false_events,
            upkeep.days,
            [other.factors for other in alike if other.factors is not None],
        )
        changed = [drift.cause for drift in changes.moving(upkeep.events, faulty, upkeep.done_s)]
        factors = with_changes(calibration.factors, changed)
        if upkeep.phase in ANY_LEARNING:
            factors *= YOUNG_FACTOR
        if upkeep.normal.readings is not None and not self._forecasts_count:
            factors[FORECASTS] = SILENT
        return attrs.evolve(calibration, factors=factors)

    def _without_peaks(self) -> Calibration:
        return calibrate(Peaks(), len(self._columns), self._stored.false_events)

    def _with_accepted(self, profile: NormalProfile, model: UsableModel) -> NormalProfile:
        upkeep = self._stored.upkeep
        faults = changes.named(upkeep.events, self._stored.faulty)
        named = {event.since_s for event in faults if event.way}
        peaks = changes.brief(upkeep.events, SPAN * self._schema.step_s)
        brief = {event.since_s for event in peaks}
        return upkeep.normal.with_accepted(profile, model, named, brief)

    def exported(self) -> NormalProfile | None:
        """The profile for a model file.

        A guided machine gives only its forecasts, because its silent detectors would stay silent.
        """
        upkeep = self._stored.upkeep
        if upkeep.phase not in ANY_GUIDED or self.model is None:
            return self.calibrated
        forecasts = attrs.evolve(upkeep.normal, readings=None)
        try:
            profile = forecasts.measure(self.model, self._stored.others, is_new=True)
        except ValueError:  # all readings are missing
            return None
        return profile.scaled(YOUNG_FACTOR * self._without_peaks().factors)

    def shared(self, restless: Float32Array) -> NormalProfile | None:
        """What other machines get, after the learning phase.  restless: see `Together.own`."""
        upkeep = self._stored.upkeep
        if self.plain is None or upkeep.phase in ANY_LEARNING:
            return None
        if self.plain.readings is None:
            return self.plain.shared()
        factors = own_factors(upkeep.peaks, len(self._columns)).astype(np.float32)
        return attrs.evolve(
            self.plain.shared(),
            factors=None if upkeep.phase in ANY_YOUNG else factors,
            restless=restless,
            statistics=upkeep.guidance.own,
        )

    def score(self, rows: Forecasts) -> Scores | None:
        """The scores of successive rows, which make no event. Can be called during another call."""
        scoring = self._scoring
        if scoring is None:
            return None
        model, profile = scoring
        return Scorer(profile).scores(rows.errors(model), rows.lanes(self._schema))


def _has_rows(normal: NormalRows) -> bool:
    return normal.rows is not None and len(normal.rows.targets) >= ROWS_MIN
