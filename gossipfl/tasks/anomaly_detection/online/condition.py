"""Takes one machine through its phases, for `AnomalyPredictor`: it learns, renews and accepts."""

import math
from collections.abc import Mapping, Sequence
from typing import Any, Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.trained import UsableModel
from gossipfl.common.time_units import DAY_S
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.schema import Schema
from gossipfl.tasks.anomaly_detection.calibration import (
    CALIBRATED_S,
)
from gossipfl.tasks.anomaly_detection.dated import DatedRows
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.peers import Difference, find_difference
from gossipfl.tasks.anomaly_detection.fitting import Examples, with_windows
from gossipfl.tasks.anomaly_detection.online.description import Description
from gossipfl.tasks.anomaly_detection.online.events import (
    Event,
)
from gossipfl.tasks.anomaly_detection.online.judge import Judge
from gossipfl.tasks.anomaly_detection.online.normal_rows import (
    Forecasts,
    choose_normal,
)
from gossipfl.tasks.anomaly_detection.online.phase import (
    ANY_GUIDED,
    ANY_LEARNING,
    ANY_SAMPLED,
    ANY_YOUNG,
    Cause,
    Phase,
)
from gossipfl.tasks.anomaly_detection.online.profiles import Profiles
from gossipfl.tasks.anomaly_detection.online.stored import decode_stored
from gossipfl.tasks.anomaly_detection.online.upkeep import Upkeep
from gossipfl.tasks.anomaly_detection.readings import scored_names, scores_readings
from gossipfl.tasks.anomaly_detection.roles import named_roles
from gossipfl.tasks.anomaly_detection.siblings.guidance import GUIDED_S
from gossipfl.tasks.anomaly_detection.slow_logs import memory_days
from gossipfl.tasks.live.predictions import Prediction, Stretch
from gossipfl.tasks.sensitivity import Sensitivity

# Name under which the store keeps what is normal, and the newest events.
KEPT: Final = "anomalies"
# If fewer rows are left without anomalous ones, the earlier rows remain those that are normal.
LEFT_MIN: Final = 0.5
# Without dates, or with too many rows for the history, what is normal for the readings is measured
# again when the rows have grown by this factor.
REVIEW_GROWTH: Final = 2
# A guided machine ends its learning phase at a renewal, and shows at most this share until then.
GUIDED_SHARE_MAX: Final = 0.99


class Condition:
    """What is normal here, the events so far, and the state of the newest row.

    columns: those that are scored.
    stored: what outlasts a restart. `normal` and `events` are parts of it.
    """

    def __init__(
        self,
        schema: Schema,
        stored: Any = None,
        *,
        is_early: bool = False,
        sensitivity: Sensitivity | None = None,
    ) -> None:
        """stored: what `encode` returned in an earlier run.  is_early: see `Setup`.

        sensitivity: None keeps that of the earlier run. Raises ConfigError if it does not fit.
        """
        self._schema = schema
        self.columns = scored_names(schema)
        self.stored = decode_stored(stored, schema)
        self.normal = self.upkeep.normal
        self.events = self.upkeep.events
        self.profiles = Profiles(self.stored, is_early=is_early)
        self.judge = Judge(self.stored, self.profiles, self.events, self.stored.tally)
        self._compared: object = None
        self._difference: Difference | None = None
        if sensitivity is not None:
            self.upkeep.name_roles(named_roles(schema, sensitivity))
            self.stored.false_events = sensitivity.false_events

    @property
    def upkeep(self) -> Upkeep:
        return self.stored.upkeep

    @property
    def phase(self) -> Phase:
        return self.upkeep.phase

    @property
    def can_score(self) -> bool:
        """Whether rows get a score, at least a provisional one."""
        return self.profiles.calibrated is not None or self.profiles.provisional is not None

    def choose(self, readings: Readings) -> Forecasts | None:
        """The rows from which to learn what is normal. A failure that was noticed is not normal."""
        rows = choose_normal(readings)
        if rows is None or self.profiles.calibrated is None:
            return rows
        left = ~self.find_anomalies(rows)
        return rows.take(left) if left.mean() > LEFT_MIN else self.normal.rows

    def learn(self, rows: Forecasts | None, share: float) -> bool:
        """Use these rows during the learning phase. Returns whether it ends with them.

        share: see `Stored.learnt`.
        """
        if self.phase not in ANY_LEARNING or rows is None:
            return False
        upkeep = self.upkeep
        # Rows can be so rare that the history never holds enough for a renewal.
        is_overdue = share >= 1 and upkeep.done_s - upkeep.first_s >= GUIDED_S
        if self.phase in ANY_GUIDED and not is_overdue:
            self.stored.share = min(share, GUIDED_SHARE_MAX)
            return False
        self.normal.rows = rows
        self.stored.share = share
        if share >= 1:
            upkeep.advance(Cause.LEARNT)
        return share >= 1

    def begin_guided(self, model: UsableModel, history: DatedRows, start_s: float) -> None:
        """Watch the rows from a Unix time on, unless too few earlier ones are sound."""
        rows = history.before(start_s, memory_days(self._schema.step_s))
        guided = self.upkeep.guided_from(start_s, rows, model, self.stored.faulty)
        if guided is not None:
            self.stored.upkeep = guided
            self.events.note_scored(float(rows.times[-1]))
            self.events.reviews = 1
            self.begin(model)

    def describe_guidance(self) -> str:
        """A sentence about the relations that the machine has only from its siblings, or ""."""
        upkeep = self.upkeep
        has_own = self.phase not in ANY_GUIDED and upkeep.done_s - upkeep.first_s >= CALIBRATED_S
        return "" if has_own else upkeep.guidance.describe()

    def needs_review(self, seen: int) -> bool:
        """Whether `review` is due for a device with this number of rows."""
        is_due = seen >= max(1, REVIEW_GROWTH * self.normal.reviewed)
        is_quiet = self.events.present is None or not self.normal.reviewed
        return scores_readings(self._schema) and self.phase in ANY_SAMPLED and is_due and is_quiet

    def review(self, rows: Examples | None, seen: int) -> None:
        """Measure what is normal for the readings, on all rows but anomalies. It can block.

        rows: in the order of time, all or a sample of the `seen` ones.
        """
        self.normal.reviewed = seen
        if rows is None:
            return
        found = Forecasts(rows.features, rows.targets)
        left = ~self.find_anomalies(found)
        spacing = max(1.0, seen / len(found.targets))
        found = found.without_windows(self._schema)
        if left.mean() > LEFT_MIN:
            self.normal.review(self._schema, found if left.all() else found.take(left), spacing)
        elif self.normal.readings is None:
            self.normal.review(self._schema, found, spacing)

    def begin(self, model: UsableModel) -> bool:
        """Score with this model. Returns whether earlier rows can be scored only now."""
        before = self.profiles.calibrated
        self.upkeep.offer([other.statistics for other in self.stored.others if other.statistics])
        self.profiles.begin(model)
        return before is None and self.profiles.calibrated is not None

    def shared(self) -> NormalProfile | None:
        """What other machines get, after the learning phase."""
        return self.profiles.shared(self.judge.together.own)

    def renew(
        self, model: UsableModel, history: DatedRows, now_s: float, *, is_whole: bool
    ) -> bool:
        """Learn from the rows before a Unix time. Returns whether all detectors were measured.

        is_whole: whether the history has enough rows to replace the profile.
        """
        profiles = self.profiles
        assert profiles.plain is not None
        rows = history.before(now_s, memory_days(self._schema.step_s))
        upkeep = self.upkeep
        faulty = self.stored.faulty
        if now_s // DAY_S > upkeep.done_s // DAY_S:
            self.stored.tally.end_day()
        if now_s > upkeep.done_s:
            factors = profiles.calibration(self.stored.others).factors
            self.judge.news += upkeep.close(rows, model, profiles.plain, factors, faulty, now_s)
        if is_new := self.phase in ANY_GUIDED:
            self._guide(model, rows, is_whole=is_whole)
        elif is_new := is_whole and upkeep.measure(rows, model, faulty):
            profiles.plain = profiles.measure(model)
        else:
            profiles.take_relations()
        profiles.calibrate(model)
        return is_new

    def _guide(self, model: UsableModel, rows: DatedRows, *, is_whole: bool) -> None:
        self.upkeep.guide(rows, model, self.stored.faulty)
        if self.phase not in ANY_GUIDED:
            self.normal.reviewed = len(rows) if is_whole else 0
        if not is_whole:
            self.upkeep.leave_to_sample()
        self.profiles.plain = self.profiles.measure(model) or self.profiles.plain

    def difference(self) -> Difference | None:
        """The column in which this machine has always differed from the others."""
        if self.normal.readings is None or self.phase in ANY_LEARNING:
            return None
        theirs = [each.typical for each in self.stored.others if each.typical is not None]
        states = self.normal.readings.states
        compared = states, [typical.tobytes() for typical in theirs]
        if compared != self._compared:  # it takes longer than to score a day
            self._compared = compared
            self._difference = find_difference(states, theirs)
        return self._difference

    def find_anomalies(self, rows: Forecasts) -> NDArray[np.bool_]:
        """bool[n]: which of these successive rows are anomalous, or follow from anomalous inputs.

        Can be called during another call.
        """
        scores = self.profiles.score(rows)
        if scores is None:
            return np.zeros(len(rows.targets), np.bool_)
        return with_windows(scores.is_anomaly, self._schema)

    def accept(
        self, from_s: float | None, until_s: float = math.inf, faults: Sequence[Stretch] = ()
    ) -> list[Event]:
        """Rows like those of these events are normal from now on. It can block.

        See `Events.accept` for the arguments.
        """
        lasting = self.events.lasting
        events = self.events.accept(from_s, until_s, faults)
        # The peak of an event that includes a fault is probably that fault.
        sound = (each for each in events if not each.share_in(faults))
        found = [(rows, each) for each in sound for rows in (each.peak, each.onset)]
        # The owner sees the newest row.
        found += [(self.judge.newest.rows, each) for each in lasting if each in events]
        if self.upkeep.drift is not None and any(each.way for each in events):
            self.upkeep.drift.accept()
        self.normal.accept(
            [attrs.evolve(rows, cause=of.cause, event_s=of.since_s) for rows, of in found if rows]
        )
        if events and self.profiles.model is not None:
            self.begin(self.profiles.model)
        return events

    def take_back(self, from_s: float, until_s: float) -> bool:
        """Undo `accept` for the events between two Unix times. Returns whether there were any."""
        starts = {each.since_s for each in self.events.take_back(from_s, until_s)}
        kept = (each for each in self.normal.accepted if each.event_s not in starts)
        self.normal.accepted = tuple(kept)
        if starts and self.profiles.model is not None:
            self.begin(self.profiles.model)
        return bool(starts)

    def describe(self, found: Prediction, readings: Mapping[str, float]) -> Prediction:
        """The prediction for the newest row with what is known about its condition.

        readings: of this row, by column.
        """
        is_young = self.phase in ANY_YOUNG - ANY_LEARNING
        found = attrs.evolve(found, share=None, learnt=self.stored.learnt, is_young=is_young)
        description = Description(
            schema=self._schema,
            events=self.events,
            newest=self.judge.newest,
            readings=readings,
            shared=self.judge.together.shared,
            normal=self.normal.readings,
        )
        return description.added_to(found)

    def encode(self) -> tuple[Any, ...]:
        """Plain values, for the next start."""
        return self.stored.encode()
