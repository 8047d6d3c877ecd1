"""Learns what is normal on this device, and reports anomalous events."""

import math
from collections.abc import Sequence
from contextlib import suppress
from typing import Final, cast

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.trained import TaskState, TrainedModel
from gossipfl.common.arrays import Float64Array
from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cells.units import unit_of_name
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.store.recent import Recent
from gossipfl.errors import ConfigError, DataError
from gossipfl.learning.verdicts import Gain
from gossipfl.tasks.anomaly_detection.calibration import CALIBRATED_S
from gossipfl.tasks.anomaly_detection.dated import DatedRows
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.peers import OTHERS_MIN
from gossipfl.tasks.anomaly_detection.online import clock
from gossipfl.tasks.anomaly_detection.online.changes import FROZEN
from gossipfl.tasks.anomaly_detection.online.condition import KEPT, Condition
from gossipfl.tasks.anomaly_detection.online.events import KEPT_S, Event
from gossipfl.tasks.anomaly_detection.online.normal_rows import Forecasts
from gossipfl.tasks.anomaly_detection.online.phase import (
    ANY_GUIDED,
    ANY_LEARNING,
    GUIDED_AFTER_S,
    GUIDED_ROWS,
    ROUNDS,
    Phase,
    describe_wait,
    learnt_share,
)
from gossipfl.tasks.anomaly_detection.online.thresholds import Thresholds
from gossipfl.tasks.anomaly_detection.readings import SLOW
from gossipfl.tasks.anomaly_detection.roles import roles_sentence
from gossipfl.tasks.anomaly_detection.slow_logs import memory_days
from gossipfl.tasks.live.deviations import finding_of
from gossipfl.tasks.live.entities import whole
from gossipfl.tasks.live.predictions import Episode, Prediction, Stretch, reading
from gossipfl.tasks.live.predictor import Setup
from gossipfl.tasks.live.rows import RowPredictor
from gossipfl.tasks.live.targets import Targets

# Rounds after which a new node has the model of its cluster.
JOINED_ROUNDS: Final = 10
# A history with a smaller share of the rows is only the end of a fast logger's file.
WHOLE_SHARE: Final = 0.8


class AnomalyPredictor(RowPredictor):
    """The class of a row is whether it is anomalous. Anomalies are not trained on."""

    takes_late_rows = False  # rows are scored only in their order

    def __init__(self, setup: Setup, targets: Targets, thresholds: Thresholds) -> None:
        super().__init__(setup, targets)
        self._thresholds, self._place, self._note = thresholds, setup.place, ""
        self.condition = Condition(
            self._schema,
            setup.kept.get(KEPT),
            is_early=setup.is_early,
            sensitivity=setup.sensitivity,
        )
        thresholds.shares_hours = setup.shares_predictions
        self._is_restartable = setup.is_restartable
        self._history = cast("Recent | None", None)  # the history of this look
        self._memory_s = (memory_days(self._schema.step_s) + 1) * DAY_S
        self._seen = 0
        self._wait = ""  # see `describe_wait`
        self._has_dates = self.condition.stored.tally.rows > 0  # only dated rows are counted
        self._is_new = False  # it has dated rows, but too few to end the learning phase
        self._starts: list[float] = []  # of the stretches with which the day was predicted
        # Labels and limits can arrive after the first look, which must not learn their rows.
        self.faulty = self._unlearnt = self.condition.stored.faulty
        self._scored_s = self._newest_s  # by the former run, until the first look
        self.find_excluded = lambda rows: self.condition.find_anomalies(
            Forecasts(rows.features, rows.targets.astype(np.float32))
        )

    def resume(self, model: TrainedModel) -> None:
        """Training must not begin with earlier failures."""
        self.condition.begin(model)

    def wants_rows(self, seen: int) -> bool:
        self._seen = seen
        return self.condition.phase in ANY_LEARNING or self.condition.needs_review(seen)

    def study(self, readings: Readings, span_s: float | None, rounds: int) -> None:
        """Learn what is normal. After the learning phase, compare with the own history."""
        condition = self.condition
        seen = readings.seen
        if condition.phase in ANY_LEARNING:
            unused = readings.unused
            self._is_new = span_s is not None and learnt_share(seen, span_s, ROUNDS, unused) < 1
            self._wait = describe_wait(seen + unused, span_s, self._schema.step_s)
            if rounds >= JOINED_ROUNDS:
                condition.stored.others = (
                    self._thresholds.others(self._place) or condition.stored.others
                )
            share = learnt_share(seen, span_s, rounds, unused)
            if condition.learn(condition.choose(readings), share):
                self.effects.emit("anomaly.ready", rows=seen)
                self._keep(renews_rows=True)
        if condition.needs_review(seen):
            is_first = not condition.normal.reviewed
            condition.review(readings.train, seen)
            if is_first:
                self._tell_roles()
            self._keep(renews_rows=True)

    def _tell_roles(self) -> None:
        normal = self.condition.normal.readings
        if normal and (sentence := roles_sentence(self._schema, normal.causes, normal.ignored)):
            self.effects.emit("anomaly.roles", roles=sentence)

    def look(self, model: TrainedModel, rounds: int, now_s: float) -> None:
        condition = self.condition
        before = self.condition.normal.readings
        condition.stored.faulty = self.faulty
        # The logger's clock can be ahead, and events go by that of the node.
        condition.events.note_scored(min(self._scored_s, now_s))
        self._scored_s = -math.inf
        done_s = condition.upkeep.done_s
        self._take_others()
        self._note = self._compare()
        is_changed = condition.begin(model)
        was_learning = condition.phase in ANY_LEARNING
        try:
            if condition.phase is Phase.AWAITING and self._is_new:
                self._begin_guided(model, now_s)
                is_changed |= condition.phase in ANY_GUIDED
            if has_history := condition.profiles.is_renewable and not condition.events.reviews:
                condition.events.reviews = 1
                self._read_history(model, now_s)
            condition.upkeep.is_stale |= self._has_new_faults()
            is_stale = condition.upkeep.is_stale and condition.profiles.is_renewable
            if is_stale and math.isfinite(done_s):
                self._renew(model, done_s, now_s)
                condition.upkeep.is_stale = False
            starts = self._starts
            self._starts = self._marked()
            is_changed |= has_history or starts != self._starts
            # Until rows are scored, more rounds are no reason to read the day again.
            self._read_new(model, rounds if condition.can_score else 1, now_s, whole_day=is_changed)
        finally:
            self._history = None
        if was_learning and condition.phase not in ANY_LEARNING:
            self.effects.emit("anomaly.ready", rows=self._seen)
            self._tell_roles()
        news = condition.judge.news
        condition.judge.news = []
        for event in dict.fromkeys(news):
            self._report(event)
        if (
            news
            or has_history
            or done_s != condition.upkeep.done_s
            or condition.normal.readings is not before
        ):
            self._keep(renews_rows=False)
        if (shared := condition.shared()) is not None:
            self.effects.message = self._thresholds.update(shared, self._place)

    def _report(self, event: Event) -> None:
        since_s = round(event.since_s)
        columns = self._columns(event)
        until_s = whole(event.until_s)
        level = round(event.score, 2)
        finding = finding_of(self.condition.columns[event.cause], event.measured, event.expected)
        self.effects.emit(
            "anomaly.seen",
            since_s=since_s,
            columns=columns,
            until_s=until_s,
            level=level,
            finding=(event.stuck is None and finding) or None,
        )
        if event.way and event.until_s is not None:
            column = self.condition.columns[event.cause]
            since_s = round(event.stretch[0])
            self.effects.emit("anomaly.changed", since_s=since_s, columns=column, way=event.way)

    def _read_history(self, model: TrainedModel, now_s: float) -> None:
        """Calibrate on the rows from before the first look, and find their events."""
        condition = self.condition
        with suppress(DataError):  # reported by the folder watcher
            span_s = max(KEPT_S, self._memory_s)
            history = self._history = self._rows.history(model.row_scale, span_s)
            if history.times is not None and len(known := history.times[history.times <= now_s]):
                self._renew(model, float(known[-1]), now_s)
            times, codes = condition.judge.read_history(model, history, now_s, self._rows.format)
            if len(times):  # the last day can be in an earlier log, which no other look reads
                self._histories = self._begin()
                self._add(times, self._with_unusual(times, codes))

    def _begin_guided(self, model: TrainedModel, now_s: float) -> None:
        """Begin at the same row however many have arrived. Only an event that lasts is news."""
        condition = self.condition
        history = self._history_from(model, 0)
        rows = history and DatedRows.of(history)
        if not rows:
            return
        times = rows.times[max(GUIDED_ROWS, self._schema.windowing.length + GUIDED_ROWS // 2) :]
        after_s = max(rows.times[0] + GUIDED_AFTER_S, condition.events.newest_s)
        times = times[(after_s < times) & (times <= now_s)]
        for start_s in times[::GUIDED_ROWS].tolist():
            condition.begin_guided(model, rows, start_s)
            if condition.profiles.is_renewable:
                told = condition.events.lasting
                self._catch_up(model, float(times[-1]))
                condition.judge.news = [
                    x for x in condition.judge.news if x.until_s is None or x in told
                ]
                return

    def _has_new_faults(self) -> bool:
        """Whether labels have changed, or learnt rows have crossed a limit or got a word."""
        before = self._unlearnt
        self._unlearnt = self.faulty
        known = {since_s for since_s, _ in before.beyond}
        done_s = self.condition.upkeep.done_s
        crossed = (x < done_s and x not in known for x, _ in self.faulty.beyond)
        # The ends of a word's stretch move a little with each baseline.
        worded = (*before.recognised, *before.labelled, (before.since_s, math.inf))
        named = (
            since_s < done_s and not any(a <= until_s and since_s <= b for a, b in worded)
            for since_s, until_s in self.faulty.recognised
        )
        return before.labelled != self.faulty.labelled or any(crossed) or any(named)

    def _renew(self, model: TrainedModel, row_s: float, newest_s: float) -> None:
        """Learn from the rows before one Unix time.  newest_s: of the newest row, or later."""
        condition = self.condition
        history = self._history_from(model, min(self._newest_s, newest_s) - row_s)
        rows = (history and DatedRows.of(history)) or DatedRows.empty()
        is_whole = rows.span_s >= CALIBRATED_S or len(rows) >= WHOLE_SHARE * self._seen
        self.effects.renews_rows |= condition.renew(model, rows, row_s, is_whole=is_whole)

    def _history_from(self, model: TrainedModel, age_s: float) -> Recent | None:
        """The rows for a renewal that is this long before the newest row, and all later ones."""
        with suppress(DataError):  # reported by the folder watcher
            span_s = self._memory_s + max(0.0, age_s)
            self._history = self._history or self._rows.history(model.row_scale, span_s)
        return self._history

    def _take_others(self) -> None:
        """Compare with other machines, after the learning phase."""
        condition = self.condition
        others = self._thresholds.others(self._place)
        # After a restart, the stored values count until as many neighbours are back.
        now, before = map(_count_typical, (others, condition.stored.others))
        if condition.phase not in ANY_LEARNING and now and now >= min(before, OTHERS_MIN + 1):
            condition.stored.others = others
            if now != before:
                self._keep(renews_rows=False)  # they change no score

    def _is_enough(self, times: Float64Array) -> bool:
        later = times[self.condition.profiles.context_rows :]
        return len(later) > 0 and super()._is_enough(later)

    def _follow_clock(self, recent: Recent, model: TrainedModel, now_s: float) -> None:
        """Go back to the present, if the newest judged rows had a wrong date."""
        events = self.condition.events
        if not clock.is_set_back(events.newest_s, now_s):
            return
        if recent.times is None:  # nothing tells which time was right, so past events keep theirs
            events.newest_s = now_s - 1
            for event in events.lasting:
                event.rewind(events.newest_s)
            return
        written = clock.since_return(recent.times, recent.table.lines[recent.rows])
        written_s = float(written[-1])
        if not clock.agree(written_s, now_s, events.newest_s, self._schema.step_s):
            return
        history = self._history_from(model, 0)
        if history is None or history.times is None:
            return
        if clock.was_ahead(history.times, written_s, events.newest_s):
            returned_s = float(written[0])
            if any(returned_s <= event.newest_s <= written_s for event in events.known):
                returned_s = written_s  # these rows were judged after an earlier leap
            self._newest_s = min(self._newest_s, returned_s - 1)
            time_s = min(returned_s, now_s) - 1
            events.rewind(time_s)
            self.condition.upkeep.rewind(time_s)
            self._keep(renews_rows=False)

    def _read_codes(
        self, recent: Recent, new: NDArray[np.int64], times: Float64Array, model: TrainedModel
    ) -> tuple[Float64Array, Float64Array]:
        self._has_dates = recent.times is not None
        if self._has_missed(recent):
            self._catch_up(model, float(times[-1]))
        codes = self._judge(recent, new, times, model)
        return self._with_unusual(times, codes), np.ones_like(codes)

    def _has_missed(self, recent: Recent) -> bool:
        """Whether there can be rows between the last judged one and these, as after an outage."""
        judged_s = self.condition.events.newest_s
        if recent.times is None or math.isinf(judged_s) or not self.condition.profiles.is_renewable:
            return False
        return bool(recent.times[0] > judged_s + SLOW * self._schema.step_s)

    def _catch_up(self, model: TrainedModel, until_s: float) -> None:
        """Judge the rows up to this Unix time in the history, which has those of all files."""
        judged_s = self.condition.events.newest_s
        history = self._history_from(model, until_s - judged_s)
        if history is not None and history.times is not None:
            missed = np.flatnonzero((judged_s < history.times) & (history.times <= until_s))
            self._judge(history, missed, history.times[missed], model)

    def _judge(
        self, recent: Recent, new: NDArray[np.int64], times: Float64Array, model: TrainedModel
    ) -> Float64Array:
        """`Condition.read`, with each renewal before the row at which it is due."""
        condition = self.condition
        codes = np.empty((len(new), 1))
        start = 0

        def count_before_due() -> int:
            judged = np.searchsorted(times, condition.events.newest_s, side="right")
            due_s = math.inf if recent.times is None else condition.profiles.due_s
            return int(max(judged, np.searchsorted(times, due_s)))

        while start < len(new):
            part = slice(start, count_before_due())
            if part.stop <= start:
                self._renew(model, float(times[start]), float(times[-1]))
                continue
            codes[part] = condition.judge.read(
                model, recent, new[part], times[part], self._rows.format
            )
            start = min(part.stop, count_before_due())  # an alarm in these rows can end early
        return codes

    def _with_unusual(self, times: Float64Array, codes: Float64Array) -> Float64Array:
        for since_s, until_s in self._unusual():
            codes[(since_s <= times) & (times <= until_s)] = 1
        return codes

    def _unusual(self) -> list[Stretch]:
        """The stretches whose rows are unusual, whatever their score is."""
        faulty = self.faulty
        return [*self.condition.events.held(), *faulty.labelled, (faulty.since_s, math.inf)]

    def _marked(self) -> list[float]:
        """The starts of those stretches that can have rows with a low score."""
        held = (x.since_s for x in self._open_events() if x.pause_s)
        return [*held, *(since_s for since_s, _ in self.faulty.labelled), self.faulty.since_s]

    def describe(self, now_s: float) -> tuple[Prediction, ...]:
        assert self.newest is not None
        found = self.condition.describe(super().describe(now_s)[0], self.newest.readings)
        notes = clock.describe(self.condition.events.newest_s, now_s), found.note, *self.notes()
        return (attrs.evolve(found, note="; ".join(filter(None, notes))),)

    def notes(self) -> tuple[str, ...]:
        """Sentences on how this machine is judged. Some can be empty."""
        condition = self.condition
        wait = self._wait if condition.profiles.calibrated is None else ""
        return wait, condition.describe_guidance(), condition.profiles.widened, self._note

    def _compare(self) -> str:
        """A sentence about how this machine has always differed from the others, or ""."""
        if (found := self.condition.difference()) is None:
            return ""
        column = self.condition.columns[found.column]
        amount = f"{reading(abs(found.offset))} {self._unit(column)}".strip()
        return (
            f"compared with {found.machines} other machines, {without_unit(column)} has always "
            f"been about {amount} {'higher' if found.offset > 0 else 'lower'}: another size or "
            "setting, or an old fault"
        )

    def episodes(self) -> tuple[Episode, ...]:
        events = sorted(self._open_events(), key=lambda event: event.stretch[0])
        return tuple(map(self.episode_of, events))

    def episode_of(self, event: Event) -> Episode:
        """One of this machine's events, as its owner sees it."""
        column = self.condition.columns[event.cause]
        return Episode(
            since_s=event.stretch[0],
            until_s=event.until_s,
            column=without_unit(column),
            unit=self._unit(column),
            expected=event.expected,
            measured=event.measured,
            total=event.total,
            way=_way(event),
            is_lasting=self.condition.events.has_changed(event),
        )

    def _open_events(self) -> list[Event]:
        return [each for each in self.condition.events.known if not each.is_accepted]

    def accept(self, from_s: float | None, until_s: float = math.inf) -> str:
        """Raises ConfigError if there is no event."""
        events = self.condition.accept(from_s, until_s, self.faulty.labelled)
        if not events and any(x.overlaps(from_s or 0.0, until_s) for x in self._open_events()):
            raise ConfigError(
                "this event is labelled as a fault: `gossipfl label --list` shows the label, which "
                "you can withdraw"
            )
        if not events:
            raise ConfigError("nothing was unusual, so there is nothing to accept as normal")
        for event in events:
            since_s = round(event.since_s)
            columns = self._columns(event)
            self.effects.emit("anomaly.accepted", since_s=since_s, columns=columns)
        self._keep(renews_rows=True)
        self._starts = [math.nan]  # the next look scores the day again, without new rows too
        what = "event counts" if len(events) == 1 else "events count"
        return f"{len(events)} {what} as normal from now on"

    def take_back(self, from_s: float, until_s: float) -> None:
        if self.condition.take_back(from_s, until_s):
            self._keep(renews_rows=True)

    def gain(self) -> Gain | None:
        """Without dates, new rows cannot be told from those that were counted."""
        return self.condition.stored.tally.gain() if self._has_dates else None

    def state(self, rounds: int) -> TaskState | None:
        return self.condition.profiles.exported()

    def _unit(self, column: str) -> str:
        rule = self._schema.named_rules.get(column)
        return (rule.unit if rule else "") or unit_of_name(column)

    def _columns(self, event: Event) -> str:
        return ", ".join(self.condition.columns[place] for place in event.main_columns())

    def _keep(self, *, renews_rows: bool) -> None:
        if self._is_restartable:
            self.effects.kept[KEPT] = self.condition.encode()
        self.effects.renews_rows |= renews_rows


def _way(event: Event) -> str:
    """That of a change, and of a frozen sensor from the start of its event."""
    if event.until_s is None:
        return "" if event.stuck is None else FROZEN
    return event.way


def _count_typical(others: Sequence[NormalProfile]) -> int:
    return sum(each.typical is not None for each in others)
