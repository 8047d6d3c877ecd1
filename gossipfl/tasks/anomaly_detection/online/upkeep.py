"""Keeps what is normal up to date, from the dated rows of the last weeks.

It goes by the times of the rows. So a node that catches up reports what it would have reported
had it been running.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Any, Final

import attrs
import numpy as np

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.common.time_units import DAY_S
from gossipfl.data.schema import Schema
from gossipfl.tasks.anomaly_detection.calibration import (
    CALIBRATED_S,
    YOUNG_DAYS,
    Peaks,
    find_peaks,
    first_peaks,
    with_relations,
)
from gossipfl.tasks.anomaly_detection.dated import MEMORY_DAYS, DatedRows
from gossipfl.tasks.anomaly_detection.detectors.detector import FORECASTS
from gossipfl.tasks.anomaly_detection.detectors.earlier_fault import ONSET_S
from gossipfl.tasks.anomaly_detection.detectors.normal import (
    ROWS_MIN,
    ReadingsLayout,
    fields_of,
    measure_readings,
    of_fields,
)
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.relations import LASTING
from gossipfl.tasks.anomaly_detection.detectors.scorer import context_rows
from gossipfl.tasks.anomaly_detection.detectors.scores import quantiles
from gossipfl.tasks.anomaly_detection.expectations import possible, possible_ends
from gossipfl.tasks.anomaly_detection.features import changing
from gossipfl.tasks.anomaly_detection.fitting import find_faults, layout_of, with_windows
from gossipfl.tasks.anomaly_detection.online import changes
from gossipfl.tasks.anomaly_detection.online.drift import Drift, Drifted, decode_drift
from gossipfl.tasks.anomaly_detection.online.events import Event, Events
from gossipfl.tasks.anomaly_detection.online.normal_rows import Forecasts, NormalRows, recent_normal
from gossipfl.tasks.anomaly_detection.online.phase import (
    ANY_GUIDED,
    ANY_SAMPLED,
    ANY_YOUNG,
    GUIDED_ROWS,
    ROUNDS,
    TRANSITIONS,
    Cause,
    Phase,
    learnt_share,
    next_age_s,
)
from gossipfl.tasks.anomaly_detection.online.together import GROSS
from gossipfl.tasks.anomaly_detection.readings import scored_names, scores_readings
from gossipfl.tasks.anomaly_detection.siblings.guidance import GUIDED_S, Guidance
from gossipfl.tasks.anomaly_detection.slow_logs import lasting_s
from gossipfl.tasks.live.predictions import Faulty, Stretch

# Relations are measured each day. The other detectors take longer, and are measured when the
# machine's age has grown by this share, at the latest after this time.
GROWTH: Final = 0.2
MEASURED_S: Final = 7 * DAY_S
# They are also measured after a day on which a cause has left its range by this share.
NOVELTY: Final = 0.1
# If fewer rows are sound, the earlier profile stays.
SOUND_MIN: Final = 0.25
# A change gets states of its own while it has less than this share of the rows.
APART_MAX: Final = 0.25
# A drift within this time after the alarm of a change is that change.
SAME_S: Final = 3 * DAY_S
# A day says nothing about drift if events cover this share of it.
COVERED: Final = 0.25


@attrs.define(eq=False)
class Upkeep:
    """first_s: Unix time of the machine's first row.

    done_s: Unix time before which all rows are in `peaks`, or -inf before the first renewal.
    measured_s: when all detectors were measured last.  is_stale: whether that is due at once.
    phase: only `advance` changes it.  unguided_s: Unix time at which the guidance ended, or -inf.
    """

    schema: Schema
    normal: NormalRows
    events: Events
    peaks: Peaks = attrs.Factory(Peaks)
    drift: Drift | None = None
    first_s: float = math.inf
    done_s: float = -math.inf
    measured_s: float = -math.inf
    is_stale: bool = False
    phase: Phase = Phase.LEARNING
    unguided_s: float = -math.inf
    guidance: Guidance = attrs.Factory(
        lambda self: Guidance(len(self.schema.target)), takes_self=True
    )

    @property
    def days(self) -> float | None:
        """The age of the machine, or None as long as it is unknown."""
        return (self.done_s - self.first_s) / DAY_S if math.isfinite(self.done_s) else None

    def advance(self, *causes: Cause) -> None:
        """Change the phase by these causes, and then by those that the times give."""
        for cause in (*causes, *self._causes_of_times()):
            self.phase = TRANSITIONS[self.phase].get(cause, self.phase)

    def _causes_of_times(self) -> tuple[Cause, ...]:
        days = self.days
        if days is None:
            return ()
        is_new = days < YOUNG_DAYS - 0.25  # a week can lack some hours
        is_measured = self.done_s - self.measured_s <= 2 * MEASURED_S
        return (
            Cause.NEW if is_new else Cause.WEEK_OLD,
            Cause.MEASURED if is_measured else Cause.UNMEASURED,
        )

    def offer(self, siblings: Sequence[bytes]) -> None:
        """Take the statistics of the other machines, see `Guidance.offer`."""
        self.guidance.offer(siblings, DAY_S * (self.days or 0))
        if self.guidance.siblings and scores_readings(self.schema):
            self.advance(Cause.SIBLINGS)

    def guided_from(
        self, start_s: float, rows: DatedRows, model: UsableModel, faulty: Faulty
    ) -> Upkeep | None:
        """A copy that is guided from a Unix time on. None if too few earlier rows are sound."""
        guided = attrs.evolve(self, first_s=float(rows.times[0]), done_s=start_s)
        guided.advance(Cause.FIRST_ROWS)
        guided.guide(rows, model, faulty)
        return None if self.normal.readings is None else guided

    def leave_to_sample(self) -> None:
        """The history lacks rows that a sample of all rows has."""
        self.measured_s = -math.inf
        self.advance()

    def name_roles(self, named: Mapping[str, str]) -> None:
        """Use the roles that the owner has given to columns. Other ones need a new profile."""
        self.is_stale = self.normal.readings is not None and named != self.normal.named
        self.normal.named = named
        if self.is_stale and self.phase in ANY_SAMPLED:
            self.normal.reviewed = 0

    def due_s(self, faulty: Faulty) -> float:
        """Unix time of the first row that needs a renewal: after midnight or an alarm."""
        if math.isinf(self.done_s):
            return -math.inf
        midnight_s = DAY_S * (self.done_s // DAY_S + 1)
        found = min(midnight_s, changes.next_end(self.events, faulty, self.schema.step_s))
        if self.phase in ANY_GUIDED:
            age_s = next_age_s(self.done_s - self.first_s, self.schema.step_s)
            found = min(found, self.first_s + age_s)
        found = min(found, self._next_habit_s(faulty))
        return max(found, math.nextafter(self.done_s, math.inf))

    def _habits(self, faulty: Faulty) -> list[Event]:
        """The ended events of the learning phase, whose rows are learnt as they would be alone.

        Siblings cannot tell a fault from a habit that only this machine has. After two weeks, a
        habit has come again, so these rows are left out like those of any event.
        """
        if self.done_s - self.first_s >= GUIDED_S:
            return []
        end_s = math.inf if self.phase in ANY_GUIDED else self.unguided_s
        ended = [event for event in self.events.known if event.until_s and event.told_s < end_s]
        named = changes.named(self.events, faulty) if ended else []
        return [event for event in ended if event not in named]

    def _next_habit_s(self, faulty: Faulty) -> float:
        """Unix time from which `guide` can learn all rows of a further one of the `_habits`."""
        wait_s = (LASTING + 1) * self.schema.step_s
        times = (max(event.newest_s, event.held_s) + wait_s for event in self._habits(faulty))
        return min((time_s for time_s in times if time_s > self.done_s), default=math.inf)

    def sound_peaks(self, faulty: Faulty) -> Peaks:
        """The peaks that set the thresholds: without the days of faults and of learnt alarms."""
        alarms = changes.alarms(self.events.without(self._habits(faulty)))
        return self.peaks.without([*changes.faults(self.events, faulty), *alarms])

    def rewind(self, time_s: float) -> None:
        """Continue at this Unix time, after the clock was ahead."""
        if math.isfinite(self.first_s):
            self.first_s = min(self.first_s, time_s)
        self.done_s = min(self.done_s, time_s)
        self.measured_s = min(self.measured_s, time_s)
        self.unguided_s = min(self.unguided_s, time_s)
        self.advance()
        is_past = self.peaks.days <= time_s // DAY_S
        self.peaks = Peaks(self.peaks.days[is_past], self.peaks.scores[is_past])
        if self.drift is not None:
            self.drift.rewind(time_s)
        self.normal.accepted = tuple(
            attrs.evolve(rows, event_s=rows.event_s and min(rows.event_s, time_s))
            for rows in self.normal.accepted
        )

    def close(
        self,
        rows: DatedRows,
        model: UsableModel,
        plain: NormalProfile,
        factors: Float64Array,
        faulty: Faulty,
        now_s: float,
    ) -> list[Event]:
        """Take the rows since the last call. Returns the events that begin, end or change now.

        rows: those before `now_s`.  plain, factors: the profile and its calibration so far.
        """
        self.is_stale |= self._next_habit_s(faulty) <= now_s
        before_s = self.done_s
        self.done_s = now_s
        self._note_first(rows.times)
        self.advance()
        start = int(np.searchsorted(rows.times, before_s))
        if math.isinf(before_s) or start == len(rows) or plain.readings is None:
            return self._end_too_long(faulty, now_s)
        whole = rows
        rows = self._without_frozen(rows, faulty)
        # Runs can be longer than a day.
        own = rows.take(slice(max(0, 2 * start - len(rows) - context_rows(plain)), None))
        is_new = own.times >= before_s
        is_fault = own.within(changes.faults(self.events, faulty))
        peaks = find_peaks(plain, model, own, is_new)
        levels = peaks.scores.max(axis=0) / factors
        is_new_load = is_new & self.guidance.explained(own.lanes, plain.readings).any(axis=1)
        is_new_load &= levels.max() >= 1
        if (is_new & is_fault).any() or is_new_load.any():
            peaks = find_peaks(plain, model, own, is_new & ~is_fault & ~is_new_load)
        if self.phase not in ANY_GUIDED:
            self.peaks = self.peaks.joined(peaks)
            self.guidance.expire(now_s - self.first_s)
        is_novel = bool(plain.readings.novelty(own.lanes)[is_new].max() > NOVELTY)
        self.is_stale |= is_novel or bool(is_new_load.any())
        news = self._settle(levels, faulty, now_s)
        if now_s // DAY_S > before_s // DAY_S:
            day = rows.take(np.flatnonzero(rows.times >= now_s - DAY_S))
            news += self._follow_drift(day, now_s, is_explained=is_novel)
        self._note_shown(whole, start, levels, faulty, now_s)
        for each in changes.repaired(self.events, now_s):
            each.is_repaired = self.is_stale = True
        self._forget_learnt(faulty)
        return news

    def _note_first(self, times: Float64Array) -> None:
        """Rows that turn up long before the known first one have a wrong date."""
        if math.isfinite(self.first_s):
            times = times[times >= self.first_s - MEMORY_DAYS * DAY_S]
        self.first_s = min([self.first_s, *times[:1].tolist(), self.done_s])

    def _without_frozen(self, rows: DatedRows, faulty: Faulty) -> DatedRows:
        window = self.schema.windowing.length
        events = self.events.without(self._habits(faulty))
        found = changes.without_frozen(rows.measured, rows.times, events, faulty, window)
        return attrs.evolve(rows, measured=found)

    def _note_shown(
        self, rows: DatedRows, start: int, levels: Float64Array, faulty: Faulty, now_s: float
    ) -> None:
        """Find the changes that the rows from `start` on still show."""
        has_medians = self.schema.step_s <= DAY_S / 2  # `_follow_drift` skips a day of one row
        for each in (x for x in self._open(faulty) if now_s - x.shown_s <= changes.LEARNT_S):
            own = rows.lanes[start:, each.cause]
            own = own[~np.isnan(own)]
            if each.way == changes.FROZEN:
                is_off = (own[-1:] == each.stuck).all() and now_s - each.shown_s <= 1.1 * DAY_S
            elif levels[:FORECASTS, each.cause].max() >= 1:
                is_off = True
            elif self.drift is not None and self.drift.follows(each.cause) and has_medians:
                is_off = self.drift.is_off(each.cause, now_s)
            else:
                is_off = _is_like_alarm(own, each, rows)
            if is_off:
                each.shown_s = now_s

    def _open(self, faulty: Faulty) -> list[Event]:
        """The changes that can still show."""
        found = *changes.learnt(self.events, faulty), *changes.named(self.events, faulty)
        return [each for each in found if each.way]

    def _forget_learnt(self, faulty: Faulty) -> None:
        """Drop the rows of changes that the profile has learnt, or that have been repaired."""
        open_ = self._open(faulty)
        gone = {x.since_s for x in self.events.known if x.way and not (x.is_accepted or x in open_)}
        self.normal.accepted = tuple(x for x in self.normal.accepted if x.event_s not in gone)

    def _settle(self, levels: Float64Array, faulty: Faulty, now_s: float) -> list[Event]:
        """Make changes of events.  levels: f64[DETECTORS, k], the peaks of the last rows."""
        news = self._end_too_long(faulty, now_s)
        for own in changes.returning(self.events, faulty, now_s):
            if any(_is_part(own[0], each) for each in self.events.known if each.way):
                continue
            # The weeks between weekly events are no part of their change.
            starts = (x.since_s for x in own if now_s - x.newest_s <= changes.RETURNS_S)
            own[-1].way, own[-1].begun_s = changes.way_of(own), min(starts)
            # The worst one can be a fault that has only shown in the same column.
            self._learn(own[-1], [x.peak for x in sorted(own, key=lambda x: x.score)[:-1]])
            news.append(own[-1])
        return news

    def _end_too_long(self, faulty: Faulty, now_s: float) -> list[Event]:
        return [*map(self._end, changes.too_long(self.events, faulty, now_s, self.schema.step_s))]

    def _end(self, event: Event) -> Event:
        event.until_s = min(event.newest_s, self.done_s)
        event.way = changes.way_of([event]) if event.stuck is None else changes.FROZEN
        self._learn(event, [event.peak, event.latest] if event.stuck is None else [])
        return event

    def _learn(self, event: Event, rows: Sequence[Forecasts | None]) -> None:
        event.shown_s = self.done_s
        self.is_stale = True
        own = (each for each in rows if each is not None)
        self.normal.accept([attrs.evolve(x, cause=event.cause, event_s=event.since_s) for x in own])

    def _follow_drift(self, day: DatedRows, now_s: float, *, is_explained: bool) -> list[Event]:
        """is_explained: the day had new causes, so a drift is learnt without an event."""
        if self.drift is None or day.span_s < DAY_S / 2:
            return []
        known = self.events.known
        # An event of many hours moves the median of its day, too.
        if day.within((each.since_s, each.until_s or math.inf) for each in known).mean() >= COVERED:
            return []
        found = self.drift.add(day.lanes, now_s)
        since_s = now_s - SAME_S - lasting_s(self.schema.step_s)
        if found is None or is_explained or any(_is_same(found, each, since_s) for each in known):
            return []
        reading = None
        if not changing(self.schema)[found.column]:
            reading = float(np.nanmedian(day.measured.readings[:, found.column]))
        event = changes.drift_event(found, reading, now_s, self.schema.step_s)
        if reading is not None:
            ends = possible_ends(self.schema, self.normal.readings)[:, found.column]
            event.expected = float(possible(np.array(event.expected), np.array(reading), ends))
        self.events.known = [*known, event]
        return [event]

    def guide(self, rows: DatedRows, model: UsableModel, faulty: Faulty) -> None:
        """`measure` for a machine that is guided. With enough rows, it no longer is."""
        age_s = self.done_s - self.first_s
        if learnt_share(len(rows), age_s, ROUNDS) >= 1:
            if self.measure(rows, model, faulty):
                self.advance(Cause.LEARNT)
            self.unguided_s = self.done_s
        if self.phase not in ANY_GUIDED or len(rows) < GUIDED_ROWS:
            return
        rows = self._without_frozen(rows, faulty)
        layout = layout_of(self.schema, rows.lanes, self.normal.named)
        sound = self._sound(rows, layout, faulty, is_unjudged=False)[0]
        # The newest rows can be the start of a fault that has not lasted long enough to show.
        sound[max(GUIDED_ROWS, len(rows) - LASTING) :] = False
        if sound.sum() < GUIDED_ROWS / 2:
            return
        lanes = rows.lanes[sound]
        self._renew_guidance(rows, sound, layout, faulty)
        self.normal.readings = self.guidance.completed(measure_readings(lanes, layout))
        self.normal.rows = recent_normal(rows, sound, 1) or self.normal.rows
        self.is_stale = False

    def _renew_guidance(
        self,
        rows: DatedRows,
        sound: Mask,
        layout: ReadingsLayout,
        faulty: Faulty,
        age_s: float = 0.0,
    ) -> None:
        lanes = rows.lanes[sound]
        self.guidance.renew(lanes, layout, _days_of(rows, sound), age_s)
        is_habit = rows.within(event.stretch for event in self._habits(faulty))
        self.guidance.allow(lanes, is_habit[sound])

    def measure(self, rows: DatedRows, model: UsableModel, faulty: Faulty) -> bool:
        """Measure what is normal in the rows before `done_s`. It can block.

        Returns whether all detectors were measured, and not only the relations.
        """
        normal = self.normal
        before = self.normal.readings
        if before is None or len(rows) < ROWS_MIN:
            return False
        rows = self._without_frozen(rows, faulty)
        layout = layout_of(self.schema, rows.lanes, normal.named)
        # A counter can rest for weeks, and the wind can stay on one side of north.
        kept = (x for x in before.ignored if scored_names(self.schema)[x] not in normal.named)
        if self.phase not in ANY_GUIDED:  # in a few hours, much looks like a counter
            layout = attrs.evolve(layout, ignored=(*sorted({*layout.ignored, *kept}),))
        is_unjudged = math.isinf(self.measured_s)
        sound, related, apart = self._sound(rows, layout, faulty, is_unjudged=is_unjudged)
        if sound.sum() < max(ROWS_MIN, SOUND_MIN * len(rows)):
            return False
        lanes = rows.lanes[sound]
        has_days = rows.span_s >= CALIBRATED_S
        self._renew_guidance(rows, sound, layout, faulty, self.done_s - self.first_s)
        if has_days:
            self.guidance.share(lanes, layout, _days_of(rows, sound), self.done_s)
        has_roles = (layout.causes, layout.ignored) == (before.causes, before.ignored)
        is_first = has_days and (before.relations is None or self.drift is None or not has_roles)
        due_s = self.measured_s + min(GROWTH * (self.done_s - self.first_s), MEASURED_S)
        if is_whole := is_first or self.is_stale or not has_roles or self.done_s >= due_s:
            before = measure_readings(lanes, layout, changes=apart)
            normal.rows = recent_normal(rows, sound) or normal.rows
            self.measured_s = self.done_s
            self.advance()
            self.is_stale = False
        normal.readings = found = (
            with_relations(before, lanes, layout, rows.lanes[related & ~sound])
            if has_days
            else attrs.evolve(before, relations=self.guidance.relations or before.relations)
        )
        if is_first:
            plain = normal.measure(model, (), is_new=False)
            self.peaks = first_peaks(plain, model, rows, sound, layout)
        if is_first and found.relations is not None and self.phase not in ANY_YOUNG:
            self.drift = Drift.measure(found.relations, rows.take(np.flatnonzero(sound)))
        return is_whole

    def _sound(
        self, rows: DatedRows, layout: ReadingsLayout, faulty: Faulty, *, is_unjudged: bool
    ) -> tuple[Mask, Mask, list[IndexArray]]:
        """bool[n]: the rows to learn from, and those for the relations. And the places among the
        former of each new way of working.

        Relations are robust, and their limits are quantiles. So they also get the small events
        that have ended, and learn those that are frequent.
        """
        known = self.events.without(self._habits(faulty)).known
        named = changes.named(self.events, faulty)
        changed = [x for x in known if x.is_accepted or (x.way and not x.is_repaired)]
        changed = [each for each in changed if each not in named]
        events = [x for x in known if x.told_s and not any(_is_part(x, one) for one in changed)]
        # A fault shows in the siblings' relations only when it has lasted.
        lead_s = LASTING * self.schema.step_s if self.phase in ANY_GUIDED else 0.0
        stretches = {each: _unsound(each, lead_s) for each in events}
        lasting = (
            stretches[x] for x in events if x.until_s is None or x.score >= GROSS or x.is_repaired
        )
        related = ~rows.within([*lasting, *changes.faults(self.events, faulty)])
        related &= ~np.isnan(rows.measured.inputs).all(axis=1)
        is_fault = np.zeros(len(rows), np.bool_)
        if is_unjudged:  # no event tells of the faults in these rows yet
            kept, is_fault, _ = find_faults(self.schema, rows.lanes, layout, self.schema.step_s)
            related &= kept
        sound = related & ~with_windows(is_fault | rows.within(stretches.values()), self.schema)
        long = (each.stretch for each in changed if each.way and each.begun_s is None)
        apart = (np.flatnonzero(rows.within([each])[sound]) for each in long)
        return (
            sound,
            related,
            [x for x in apart if ROWS_MIN / 2 <= len(x) < APART_MAX * sound.sum()],
        )

    def encode(self) -> dict[str, Any]:
        """Plain values for `restore`."""
        times = self.first_s, self.done_s, self.measured_s
        siblings = self.phase in ANY_GUIDED, self.guidance.encode(), self.unguided_s
        return {"peaks": fields_of(self.peaks), "times": times, "guidance": siblings} | (
            {} if self.drift is None else {"drift": self.drift.encode()}
        )

    def restore(self, stored: Any) -> None:
        """Continue with what `encode` returned. Raises ValueError, TypeError or KeyError."""
        self.peaks = of_fields(Peaks, stored["peaks"])
        if len(self.peaks) and self.peaks.scores.shape[2] != len(scored_names(self.schema)):
            raise ValueError("peaks of other columns")
        self.drift = decode_drift(stored["drift"]) if "drift" in stored else None
        self.first_s, self.done_s, self.measured_s = map(float, stored["times"])
        if "guidance" in stored:
            is_guided, guidance, self.unguided_s = stored["guidance"]
            self.guidance.restore(guidance)
            if is_guided:
                self.advance(Cause.SIBLINGS, Cause.FIRST_ROWS)
        self.advance()


def _days_of(rows: DatedRows, chosen: Mask) -> float:
    """The days that the chosen rows bool[n] would cover without their pauses."""
    steps = np.diff(rows.times)
    return float(chosen.sum() * (np.median(steps) or steps.mean())) / DAY_S


def _is_like_alarm(readings: Float32Array, change: Event, rows: DatedRows) -> bool:
    """Whether new readings of a change's column are nearer to its alarm than to the rows before."""
    own = rows.lanes[:, change.cause]
    is_alarm = rows.within([(change.since_s, change.newest_s)])
    parts = readings, own[is_alarm], own[rows.times < change.stretch[0]]
    now, alarm, before = (float(quantiles(each[:, None].astype(np.float64))[0]) for each in parts)
    return all(map(len, parts)) and abs(now - alarm) < abs(now - before)


def _unsound(event: Event, lead_s: float) -> Stretch:
    """The time around an event from which nothing is learnt."""
    since_s, until_s = event.stretch
    # A change shows in the median of a day, so it can have lasted for a part of the next one.
    return since_s - lead_s - ONSET_S * bool(event.pause_s), until_s + DAY_S * event.is_repaired


def _is_part(event: Event, change: Event) -> bool:
    """Whether an event is a change, or one of the returns that have made it."""
    is_drift = change.peak is None
    if is_drift and event is not change and event.score >= GROSS:  # a fault during the drift
        return False
    return event.cause == change.cause and change.stretch[0] <= event.since_s <= change.since_s


def _is_same(drifted: Drifted, event: Event, since_s: float) -> bool:
    """Whether a drift has been reported as another change, which began since this Unix time."""
    is_alike = drifted.column == event.cause or abs(drifted.since_s - event.since_s) <= 1.5 * DAY_S
    return bool(event.way) and event.since_s >= since_s and is_alike
