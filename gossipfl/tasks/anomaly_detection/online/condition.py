"""Says whether the newest rows of a device are anomalous, for `AnomalyPredictor`."""

import math
from collections.abc import Mapping, Sequence
from contextlib import suppress
from copy import copy
from functools import partial
from typing import Any, Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.cluster.trained import UsableModel
from gossipfl.common.arrays import Exact
from gossipfl.data.cells.counts import DAY_S
from gossipfl.data.format import FileFormat
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.schema import Schema
from gossipfl.data.store.recent import Recent
from gossipfl.tasks.anomaly_detection.calibration import (
    CALIBRATED_S,
    YOUNG_FACTOR,
    Calibration,
    Peaks,
    calibrate,
    own_factors,
    with_changes,
)
from gossipfl.tasks.anomaly_detection.dated import DatedRows
from gossipfl.tasks.anomaly_detection.detectors.detector import Scores
from gossipfl.tasks.anomaly_detection.detectors.forecasts import forecast_errors
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.peers import Difference, find_difference
from gossipfl.tasks.anomaly_detection.detectors.scorer import (
    Scorer,
    context_rows,
)
from gossipfl.tasks.anomaly_detection.detectors.scores import SPAN
from gossipfl.tasks.anomaly_detection.fitting import Examples, with_windows
from gossipfl.tasks.anomaly_detection.online import changes
from gossipfl.tasks.anomaly_detection.online.description import Description, Newest
from gossipfl.tasks.anomaly_detection.online.events import (
    Event,
    Events,
)
from gossipfl.tasks.anomaly_detection.online.normal_rows import (
    Forecasts,
    choose_normal,
)
from gossipfl.tasks.anomaly_detection.online.repeats import RunningRepeats
from gossipfl.tasks.anomaly_detection.online.stored import Stored, decode_stored
from gossipfl.tasks.anomaly_detection.online.stretch import LASTS, NewRows, ScoredStretch
from gossipfl.tasks.anomaly_detection.online.together import Together, discounted
from gossipfl.tasks.anomaly_detection.readings import Measured, lasts, scored_names, scores_readings
from gossipfl.tasks.anomaly_detection.roles import named_roles
from gossipfl.tasks.anomaly_detection.siblings.guidance import GUIDED_S, only_guided
from gossipfl.tasks.anomaly_detection.siblings.tally import Tally
from gossipfl.tasks.live.predictions import Prediction, Stretch
from gossipfl.tasks.sensitivity import Sensitivity

# Name under which the store keeps what is normal, and the newest events.
KEPT: Final = "anomalies"
# With fewer rows, a device does not score, also if it knows the profiles of others.
ROWS_MIN: Final = 30
# If fewer rows are left without anomalous ones, the earlier rows remain those that are normal.
LEFT_MIN: Final = 0.5
# Without dates, or with too many rows for the history, what is normal for the readings is measured
# again when the rows have grown by this factor.
REVIEW_GROWTH: Final = 2
# Rows of the history that are judged at a time, to save memory.
HISTORY_ROWS: Final = 2048
# A guided machine ends its learning phase at a renewal, and shows at most this share until then.
GUIDED_SHARE_MAX: Final = 0.99


class Condition:
    """What is normal here, the events so far, and the state of the newest row.

    columns: those that are scored.
    learnt: how much of the learning phase is over, from 0 to 1.
    others: the profiles of other devices. It serves new devices until they know their own,
        and shows how a machine has always differed from them.
    profile: None until rows can be scored.
    news: events that have begun or ended, and have not been reported.
    widened: a sentence if too many events have raised the thresholds, or "".
    faulty: the predictor keeps it up to date.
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
        self._is_early = is_early
        self._so_far: NormalProfile | None = None  # while there is no `profile`
        self._plain: NormalProfile | None = None  # `profile` before its calibration
        self._alone: NormalProfile | None = None  # `profile` without the siblings' thresholds
        self._schema = schema
        self.columns = scored_names(schema)
        former = decode_stored(stored, schema)
        self.upkeep = former.upkeep
        self.normal = former.upkeep.normal
        self.events = former.upkeep.events
        self.faulty = former.faulty
        self._false_events = former.false_events
        self.learnt = former.learnt
        self.others = former.others
        self.tally = former.tally
        self.together = Together()
        self.profile: NormalProfile | None = None
        self.news: list[Event] = []
        self.widened = ""
        self._newest = Newest()
        self._scoring: tuple[UsableModel, NormalProfile] | None = None
        self._repeats = RunningRepeats()
        self._compared: object = None
        self._difference: Difference | None = None
        if sensitivity is not None:
            named = named_roles(schema, sensitivity)
            self.upkeep.is_stale = self.normal.readings is not None and named != self.normal.named
            self._false_events = sensitivity.false_events
            self.normal.named = named
            if self.upkeep.is_stale and not self.upkeep.is_measuring:
                self.normal.reviewed = 0

    @property
    def is_learning(self) -> bool:
        """Whether the learning phase lasts."""
        return self.learnt < 1

    @property
    def can_score(self) -> bool:
        """Whether rows get a score, at least a provisional one."""
        return self.profile is not None or self._so_far is not None

    @property
    def exported(self) -> NormalProfile | None:
        """The profile for a model file.

        A guided machine gives only its forecasts, because its silent detectors would stay silent.
        """
        if not self.upkeep.is_guided or self._scoring is None:
            return self.profile
        model, _ = self._scoring
        forecasts = attrs.evolve(self.normal, readings=None)
        factors = calibrate(Peaks(), len(self.columns), self._false_events).factors
        try:
            profile = forecasts.measure(model, self.others, is_new=True)
        except ValueError:  # all readings are missing
            return None
        return profile.scaled(YOUNG_FACTOR * factors)

    @property
    def context_rows(self) -> int:
        """The number of earlier rows on which the answer for a row depends."""
        return 0 if self.profile is None else context_rows(self.profile) + LASTS

    def choose(self, readings: Readings) -> Forecasts | None:
        """The rows from which to learn what is normal. A failure that was noticed is not normal."""
        rows = choose_normal(readings)
        if rows is None or self._scoring is None:
            return rows
        left = ~self.find_anomalies(rows)
        return rows.take(left) if left.mean() > LEFT_MIN else self.normal.rows

    def learn(self, rows: Forecasts | None, share: float) -> bool:
        """Use these rows during the learning phase. Returns whether it ends with them.

        share: see `learnt`.
        """
        if not self.is_learning or rows is None:
            return False
        upkeep = self.upkeep
        if share >= 1 and upkeep.done_s - upkeep.first_s >= GUIDED_S:
            upkeep.is_guided = False  # its rows are so rare that the history never holds enough
        if upkeep.is_guided:
            self.learnt = min(share, GUIDED_SHARE_MAX)
            return False
        self.normal.rows, self.learnt = rows, share
        return not self.is_learning

    @property
    def awaits_guidance(self) -> bool:
        """Whether only rows are missing for `begin_guided`."""
        has_siblings = bool(self.upkeep.guidance.siblings) and scores_readings(self._schema)
        return self.is_learning and has_siblings and not self.upkeep.is_guided

    def begin_guided(self, model: UsableModel, history: DatedRows, start_s: float) -> None:
        """Watch the rows from a Unix time on, unless too few earlier ones are sound."""
        rows = history.before(start_s)
        first_s = float(rows.times[0])
        upkeep = attrs.evolve(self.upkeep, is_guided=True, first_s=first_s, done_s=start_s)
        upkeep.guide(rows, model, self.faulty)
        if self.normal.readings is not None:
            self.upkeep = upkeep
            self.learnt = self.learnt if upkeep.is_guided else 1.0
            self.events.note_scored(float(rows.times[-1]))
            self.events.reviews = 1
            self.begin(model)

    def describe_guidance(self) -> str:
        """A sentence about the relations that the machine has only from its siblings, or ""."""
        upkeep = self.upkeep
        has_own = not upkeep.is_guided and upkeep.done_s - upkeep.first_s >= CALIBRATED_S
        return "" if has_own else upkeep.guidance.describe()

    def needs_review(self, seen: int) -> bool:
        """Whether `review` is due for a device with this number of rows."""
        is_due = seen >= max(1, REVIEW_GROWTH * self.normal.reviewed)
        is_quiet = self.events.present is None or not self.normal.reviewed
        is_due &= not self.upkeep.is_measuring
        return scores_readings(self._schema) and not self.is_learning and is_due and is_quiet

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
        before = self.profile
        siblings = [other.statistics for other in self.others if other.statistics]
        self.upkeep.guidance.offer(siblings, DAY_S * (self.upkeep.days or 0))
        self._plain = self._measure_plain(model)
        self._calibrate(model)
        rows = self.normal.rows
        self._so_far = None
        if self._is_early and self.profile is None and rows and len(rows.targets) >= ROWS_MIN:
            with suppress(ValueError):  # all readings are missing
                self._so_far = self.normal.measure(model, (), is_new=True)
        return before is None and self.profile is not None

    def _calibrate(self, model: UsableModel) -> None:
        if self._plain is None:
            self.profile = self._scoring = None
            return
        own = self._calibration(()).factors
        calibration = self._calibration(self.others)
        self.widened = calibration.describe(self.columns)
        self.profile = self._with_accepted(self._plain.scaled(calibration.factors), model)
        self._scoring = model, self.profile
        self._alone = None
        if not np.array_equal(own, calibration.factors):
            self._alone = self._with_accepted(self._plain.scaled(own), model)

    def _with_accepted(self, profile: NormalProfile, model: UsableModel) -> NormalProfile:
        named = {event.since_s for event in changes.named(self.events, self.faulty) if event.way}
        brief = {event.since_s for event in changes.brief(self.events, SPAN * self._schema.step_s)}
        return self.normal.with_accepted(profile, model, named, brief)

    def _calibration(self, others: Sequence[NormalProfile]) -> Calibration:
        upkeep = self.upkeep
        if upkeep.is_guided:
            calibration = calibrate(Peaks(), len(self.columns), self._false_events)
            return attrs.evolve(calibration, factors=only_guided(calibration.factors))
        alike = () if upkeep.guidance.differs else others
        theirs = [x.factors for x in alike if x.factors is not None]
        peaks = upkeep.sound_peaks(self.faulty)
        calibration = calibrate(peaks, len(self.columns), self._false_events, upkeep.days, theirs)
        changed = (x.cause for x in changes.moving(self.events, self.faulty, upkeep.done_s))
        factors = with_changes(calibration.factors, [*changed])
        factors *= YOUNG_FACTOR if self.is_learning else 1
        return attrs.evolve(calibration, factors=factors)

    def shared(self) -> NormalProfile | None:
        """What other machines get, after the learning phase."""
        if self._plain is None or self.is_learning:
            return None
        if self._plain.readings is None:
            return self._plain.shared()
        factors = own_factors(self.upkeep.peaks, len(self.columns)).astype(np.float32)
        own = None if self.upkeep.is_young else factors
        return attrs.evolve(
            self._plain.shared(),
            factors=own,
            restless=self.together.own,
            statistics=self.upkeep.guidance.own,
        )

    @property
    def due_s(self) -> float:
        """Unix time of the first row before which `renew` has to be called."""
        return self.upkeep.due_s(self.faulty) if self.reviews_due else math.inf

    def renew(
        self, model: UsableModel, history: DatedRows, now_s: float, *, is_whole: bool
    ) -> bool:
        """Learn from the rows before a Unix time. Returns whether all detectors were measured.

        is_whole: whether the history has enough rows to replace the profile.
        """
        assert self._plain is not None
        rows = history.before(now_s)
        upkeep = self.upkeep
        if now_s // DAY_S > upkeep.done_s // DAY_S:
            self.tally.end_day()
        if now_s > upkeep.done_s:
            factors = self._calibration(self.others).factors
            self.news += upkeep.close(rows, model, self._plain, factors, self.faulty, now_s)
        if is_new := upkeep.is_guided:
            self._guide(model, rows, is_whole=is_whole)
        elif is_new := is_whole and upkeep.measure(rows, model, self.faulty):
            self._plain = self._measure_plain(model)
        elif self._plain.readings is not None and self.normal.readings is not None:
            related = attrs.evolve(self._plain.readings, relations=self.normal.readings.relations)
            self._plain = attrs.evolve(self._plain, readings=related)
        self._calibrate(model)
        return is_new

    def _guide(self, model: UsableModel, rows: DatedRows, *, is_whole: bool) -> None:
        upkeep = self.upkeep
        upkeep.guide(rows, model, self.faulty)
        if not upkeep.is_guided:
            self.learnt = 1.0
            self.normal.reviewed = len(rows) if is_whole else 0
        if not is_whole:  # `review` has the rows that the history lacks
            upkeep.measured_s = -math.inf
        self._plain = self._measure_plain(model) or self._plain

    def _measure_plain(self, model: UsableModel) -> NormalProfile | None:
        """None as long as rows cannot be scored."""
        rows = 0 if self.normal.rows is None else len(self.normal.rows.targets)
        can_forecast = bool(self.others) and rows >= ROWS_MIN and not self.awaits_guidance
        if self.is_learning and not (self.upkeep.is_guided or can_forecast):
            return None
        try:
            return self.normal.measure(model, self.others, is_new=self.is_learning)
        except ValueError:  # no rows, or all readings are missing
            return None

    def read(
        self,
        model: UsableModel,
        recent: Recent,
        new: NDArray[np.int64],
        times: Exact,
        given: FileFormat,
    ) -> Exact:
        """f64[n, 1]: for each new row 1 if it is an anomaly, 0 if not, and NaN if that is unknown.

        new: places of their examples, successive ones.  times: Unix time of each.
        given: the format of the file.
        """
        if self.profile is None or not isinstance(recent.observed, Measured):
            return self._read_early(model, recent, new)
        first = max(0, int(new[0]) - self.context_rows)
        part = slice(first, int(new[-1]) + 1)
        has_readings = self.profile.readings is not None
        measured = recent.observed.take(part)
        dates = None
        newest = enumerate(measured.lanes[-1].tolist())
        self.events.readings = {at: each for at, each in newest if not math.isnan(each)}
        if recent.times is not None and has_readings:
            dates = recent.times[part]
            window = self._schema.windowing.length
            measured = changes.without_frozen(measured, dates, self.events, self.faulty, window)
        theirs = [each.restless for each in self.others if each.restless is not None]
        # A young machine reports only what is gross, and that is no weather.
        excusing = [] if self.upkeep.is_young else theirs
        normal = self.profile.readings

        def lowered(scores: Scores) -> Scores:
            if dates is None or normal is None:
                return scores
            scores = self.upkeep.guidance.excused(scores, measured.lanes, normal)
            return discounted(dates, scores, excusing)

        found = ScoredStretch(
            model,
            self.profile,
            NewRows(recent, part, measured, new - first, times, given),
            self._repeats.before(self.profile, recent, first),
            lowered,
        )
        if recent.times is not None:
            self._repeats.keep(float(recent.times[new[-1]]), found.counter)
        if dates is not None:
            self.together.add(dates, found.scores, theirs)
        if has_readings and not first and self.events.present is not None:
            found.is_anomaly[:SPAN] = True  # the first rows of a new file cannot show its end
        if math.isinf(self.events.newest_s):  # what was before the first look is no news
            self.events.newest_s = float(times[-1])
        offsets, suspects = found.newest_offsets()
        self._newest = Newest(
            score=float(found.scores.score[-1]),
            rows=found.before(int(new[-1]) - first).copy(),
            offsets=offsets,
            suspects=suspects,
        )
        judged_s = self.events.newest_s
        self.news += self.events.add(
            found.telling(),
            found.explain,
            partial(found.trace, self.normal.rows),
            lambda: math.inf if dates is None else self.due_s,
        )
        is_blind = self.upkeep.is_guided and self.upkeep.guidance.relations is None
        # Rows after a renewal that has become due are read again.
        is_final = (times <= self.events.newest_s) | (times < self.due_s)
        fresh = (new - first)[(judged_s < times) & is_final]
        if len(fresh) and recent.times is not None and not is_blind:
            is_spared = found.anomalous_alone(self._alone) & ~found.is_anomaly
            self.tally.add(is_spared[fresh], is_learning=self.is_learning)
        return np.where(found.is_anomaly[new - first, None], 1.0, np.nan if is_blind else 0.0)

    @property
    def reviews_due(self) -> int:
        """History is read once, when its readings can be scored."""
        has_readings = self.profile is not None and self.profile.readings is not None
        return int(has_readings and (self.upkeep.is_guided or not self.is_learning))

    def difference(self) -> Difference | None:
        """The column in which this machine has always differed from the others."""
        if self.normal.readings is None or self.is_learning:
            return None
        theirs = [each.typical for each in self.others if each.typical is not None]
        states = self.normal.readings.states
        compared = states, [typical.tobytes() for typical in theirs]
        if compared != self._compared:  # it takes longer than to score a day
            self._compared = compared
            self._difference = find_difference(states, theirs)
        return self._difference

    def read_history(
        self, model: UsableModel, history: Recent, now_s: float, given: FileFormat
    ) -> tuple[Exact, Exact]:
        """Find the events in the rows from before the first look. Only one that lasts is news.

        Returns the times of these rows, and what `read` does for them.
        """
        if history.times is None or not (new := np.flatnonzero(history.times <= now_s)).size:
            return np.zeros(0), np.zeros((0, 1))
        past = copy(self)
        past.events = Events()
        past.news = []
        past.tally = Tally()
        past._repeats = RunningRepeats()
        past.together = Together()
        before = self.events.present
        past.events.newest_s = 0.0
        parts = np.array_split(new, -(-len(new) // HISTORY_ROWS))
        codes = np.vstack([past.read(model, history, x, history.times[x], given) for x in parts])
        self.events.add_history(past.events)
        if (present := self.events.present) is not None and present is not before:
            self.news.append(present)
        return history.times[new], codes

    def _read_early(self, model: UsableModel, recent: Recent, new: NDArray[np.int64]) -> Exact:
        """Like `read`, but a row that is unlike the earlier ones is unknown, and is learnt.

        Before a whole day has passed, nothing tells a fault from the first defrost or night.
        """
        if self._so_far is None or not isinstance(recent.observed, Measured):
            return np.full((len(new), 1), np.nan)
        first = max(0, int(new[0]) - context_rows(self._so_far) - LASTS)
        part = slice(first, int(new[-1]) + 1)
        measured = recent.observed.take(part)
        outputs = model.outputs(recent.values[part])
        errors = forecast_errors(outputs, measured.forecast, recent.rows[part])
        scores = Scorer(self._so_far).scores(errors, measured.lanes, measured.whole)
        is_unknown = lasts(scores.is_anomaly, LASTS) | np.isnan(errors).all(axis=1)
        return np.where(is_unknown, np.nan, 0.0)[new - first, None]

    def find_anomalies(self, rows: Forecasts) -> NDArray[np.bool_]:
        """bool[n]: which of these successive rows are anomalous, or follow from anomalous inputs.

        Can be called during another call.
        """
        scores = self.score(rows)
        if scores is None:
            return np.zeros(len(rows.targets), np.bool_)
        return with_windows(scores.is_anomaly, self._schema)

    def score(self, rows: Forecasts) -> Scores | None:
        """The scores of successive rows, which make no event. None without a profile."""
        if self._scoring is None:
            return None
        model, profile = self._scoring
        return Scorer(profile).scores(rows.errors(model), rows.lanes(self._schema))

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
        found += [(self._newest.rows, each) for each in lasting if each in events]
        if self.upkeep.drift is not None and any(each.way for each in events):
            self.upkeep.drift.accept()
        self.normal.accept(
            [attrs.evolve(rows, cause=of.cause, event_s=of.since_s) for rows, of in found if rows]
        )
        if events and self._scoring is not None:
            self.begin(self._scoring[0])
        return events

    def take_back(self, from_s: float, until_s: float) -> bool:
        """Undo `accept` for the events between two Unix times. Returns whether there were any."""
        starts = {each.since_s for each in self.events.take_back(from_s, until_s)}
        kept = (each for each in self.normal.accepted if each.event_s not in starts)
        self.normal.accepted = tuple(kept)
        if starts and self._scoring is not None:
            self.begin(self._scoring[0])
        return bool(starts)

    def describe(self, found: Prediction, readings: Mapping[str, float]) -> Prediction:
        """The prediction for the newest row with what is known about its condition.

        readings: of this row, by column.
        """
        is_young = self.upkeep.is_young and not self.is_learning
        found = attrs.evolve(found, share=None, learnt=self.learnt, is_young=is_young)
        description = Description(
            schema=self._schema,
            events=self.events,
            newest=self._newest,
            readings=readings,
            shared=self.together.shared,
            has_readings=self.normal.readings is not None,
        )
        return description.added_to(found)

    def encode(self) -> tuple[Any, ...]:
        """Plain values, for the next start."""
        stored = Stored(
            upkeep=self.upkeep,
            learnt=self.learnt,
            others=self.others,
            faulty=self.faulty,
            false_events=self._false_events,
            tally=self.tally,
        )
        return stored.encode()
