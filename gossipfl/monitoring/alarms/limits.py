"""Applies the limits to each reading of the addresses, as soon as it arrives."""

import math
from collections import deque
from collections.abc import Collection, Iterable
from typing import Final

import numpy as np
import trio
from attrs import evolve

from gossipfl.common.listing import first_names
from gossipfl.common.suggestion import is_misspelt
from gossipfl.common.vocabulary.names import name_words
from gossipfl.data.format import factor_in
from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.board import Board, Change, Step
from gossipfl.fleet.alarm_rules.language import UNKNOWN, Rule
from gossipfl.fleet.alarm_rules.lapse import Watch
from gossipfl.fleet.alarm_rules.rows import Judged
from gossipfl.jobs.context import JobContext
from gossipfl.monitoring.alarms.binding import NAMED_MAX, Binding, NoSensor, bind
from gossipfl.monitoring.alarms.inbox import WAITING_MAX, Inbox, Reading
from gossipfl.monitoring.alarms.senses import Doubts
from gossipfl.monitoring.alarms.sensor_watch import watch_of_fault, watch_of_sensor
from gossipfl.monitoring.alarms.watching import FormerColumn
from gossipfl.sources.live.feed import GRACE_S, Feed
from gossipfl.sources.live.names import find_sensor
from gossipfl.sources.live.tracks import Track

# While new names keep arriving, the search for sensors may take this share of the time.
BINDING_SHARE: Final = 0.2
# Seconds after the start in which a sensor may be absent without a word.
PATIENCE_S: Final = 10.0
# Seconds for which new readings wait for the history before them.
HISTORY_S: Final = 15.0
_DROPPED: Final = "Its readings have come faster than the node could judge them"


class Limits:
    """The board has each rule as it is written, and a `Binding` has its meaning.

    problems: rule -> why it watches nothing.
    """

    def __init__(self, context: JobContext, board: Board, former: FormerColumn) -> None:
        """board: restored."""
        assert context.job.recorder is not None
        self._context = context
        self._board = board
        self._recorder = context.job.recorder
        self._rules = [rule for rule in board.parts if not rule.is_predicted]
        self._words = {rule.text for rule in board.parts if rule.is_word}
        predicted = (rule for rule in board.parts if rule.is_predicted and not rule.within_s)
        self._predicted = {rule.text for rule in predicted} - self._words
        self._bound: dict[Rule, Binding] = {}
        self._faults: dict[Rule, ConfigError] = {}
        self._said: dict[Rule, type[ConfigError]] = {}
        self._former = former
        self._had_sensor = set[Rule]()
        self._inbox = Inbox.of(self._recorder.listener) if self._rules else Inbox()
        self._bind_s = -math.inf
        # Readings of a history, by the name of their sensor, and the new ones that wait for it.
        self._past: dict[str, deque[Reading]] = {}
        self._held: dict[Rule, list[Reading]] = {}
        self._sensors: object = None
        self._doubts = Doubts(context)
        self._started_s = trio.current_time()
        self._await(self._rules)
        self.problems: dict[str, str] = {}

    @property
    def is_waiting(self) -> bool:
        """Whether a history or the readings after it have not been judged yet."""
        return bool(self._held or self._past)

    @property
    def news(self) -> trio.Event:
        """Set by a reading that may matter. `look` replaces it."""
        return self._inbox.news

    def take_past(self, twin: Track) -> None:
        """Note a reading of a history."""
        live = self._recorder.listener.table.tracks.get(twin.name)
        if self._rules and live not in self._inbox.idle and twin.at_s is not None:
            if twin.name not in self._past:
                self._past[twin.name] = deque(maxlen=WAITING_MAX)
            self._past[twin.name].append((twin.at_s, twin.value))

    def describe(self) -> dict[str, str]:
        """Rule -> the name of its sensor, or "" if it has none."""
        others = self._predicted | self._words
        if not self._context.job.has_model:  # a word can be a class of the coming model
            others |= {rule.text for rule in self._rules if rule.is_switch}
        rules = (rule for rule in self._rules if rule in self._bound or rule.text not in others)
        return {
            rule.text: self._bound[rule].track.name if rule in self._bound else "" for rule in rules
        }

    def bound(self) -> dict[str, Rule]:
        """The rules that have a sensor, with the cluster's name for it. See `Crossings.note`."""
        source = self._context.job.source
        names = {} if source is None else {own: name for name, own in source.own_names.items()}
        return {
            rule.text: evolve(each.rule, subject=names.get(each.track.name, each.track.name))
            for rule, each in self._bound.items()
        }

    def watches(
        self, silent: Collection[str], after_s: float | None, wall_s: float
    ) -> dict[str, Watch]:
        """What each rule does now. See `watch_of_sensor`."""
        found = {
            rule.text: watch_of_fault(fault, was_bound=rule in self._had_sensor, after_s=after_s)
            for rule, fault in self._faults.items()
        }
        for rule, each in self._bound.items():
            doubts = {"dropped": _DROPPED} if each.track.name in self._inbox.has_dropped else {}
            if each.rivals:
                rivals = first_names(each.rivals, NAMED_MAX)
                doubts["rivals"] = f"Its name also fits {rivals}. Write one rule for each sensor"
            found[rule.text] = watch_of_sensor(
                each.track,
                self._recorder.listener,
                doubts,
                silent=silent,
                after_s=after_s,
                wall_s=wall_s,
            )
        return found

    def look(self, now_s: float, wall_s: float) -> list[Change]:
        """Judge the new readings, and the time that has passed.

        now_s: time on a clock that is never set.  wall_s: Unix time of the readings.
        """
        if not self._rules:
            return []
        waiting = self._inbox.take()
        may_bind = now_s >= self._bind_s
        changes = self._bind(now_s, wall_s, waiting) if may_bind else []
        if may_bind:
            self._bind_s = now_s + (trio.current_time() - now_s) / BINDING_SHARE
        feeds = self._recorder.listener.feeds
        name = self._context.name
        for rule, binding in self._bound.items():
            readings = [*self._held.pop(rule, ()), *waiting.get(binding.track, ())]
            feed = feeds[binding.track.origin[0]]
            state = self._board.state(name, rule)
            self._tell_sense(binding, now_s, wall_s)
            # At the first start, only a duration depends on the past.
            row_s = None if state is None else state.row_s
            is_behind = rule.for_s if row_s is None else row_s < (feed.connected_s or 0.0)
            if is_behind and feed.awaits_history(HISTORY_S):
                self._held[rule] = readings[-WAITING_MAX:]
                continue
            if past := self._missed(rule, binding.track, feed):
                changes += self._judge(rule, binding, past, now_s, past[-1][0], wall_s)
            changes += self._refute(rule, binding, readings)
            changes += self._explained(rule, self._board.prime(name, rule, now_s))
            changes += self._judge(rule, binding, readings, now_s, wall_s, wall_s)
        if not any(each.awaits_history(HISTORY_S) for each in feeds):
            self._past.clear()
        watched = {each.track for each in self._bound.values()}
        others = {track: own for track, own in waiting.items() if track not in watched}
        if may_bind:
            self._inbox.idle |= {each for each in others if each.value is not None}
        else:  # one of them can be the sensor that a rule waits for
            self._inbox.waiting |= others
        self._inbox.idle -= watched
        self._note_problems(now_s)
        return changes

    def _bind(
        self, now_s: float, wall_s: float, waiting: dict[Track, deque[Reading]]
    ) -> list[Change]:
        listener = self._recorder.listener
        name = self._context.name
        source = self._context.job.source
        aliases = dict(self._recorder.renamed) if source is None else source.own_names
        continued = self._recorder.replacements.continued
        aliases = continued | {key: continued.get(own, own) for key, own in aliases.items()}
        kinds = [
            (
                each,
                each.name,
                each.unit,
                each.is_number,
                each.is_switch,
                len(each.words),
                each.sense,
                each.topics,
            )
            for each in listener.table
        ]
        if (kinds, aliases) == self._sensors:
            return []
        self._sensors = (kinds, aliases)
        changes = list[Change]()
        self._inbox.idle &= {*listener.table}
        units = {each.name: each.unit for each in self._recorder.columns}
        for key, text in self._context.config.unit:
            own = find_sensor(aliases.get(key, key), listener.table.tracks, [listener.machine])
            if own is not None and not units.get(own) and not factor_in(text):
                units[own] = listener.table.tracks[own].unit or text.partition(":")[0]
        for rule in self._rules:
            before = self._bound.pop(rule, None)
            self._faults.pop(rule, None)
            former, is_settled = self._former(rule.text)
            try:
                found = bind(
                    rule.text,
                    listener.table.tracks,
                    machine=listener.machine,
                    aliases=aliases,
                    units=units,
                    kept=former * is_settled,
                )
            except ConfigError as error:
                self._faults[rule] = error
                changes += self._board.reset(name, rule) if before else []
                continue
            self._bound[rule] = found
            track = found.track
            self._had_sensor.add(rule)
            former = before.track.name if before else former
            if before is None or former != track.name:
                self._said.pop(rule, None)
                self._tell_bound(rule.text, track.name)
                changes += self._board.reset(name, rule) if former not in ("", track.name) else []
                self._held.pop(rule, None)
                self._note_absence(rule, listener.feeds[track.origin[0]], now_s, wall_s)
            is_other = before is None or (before.track, before.rule) != (track, found.rule)
            if is_other and track not in waiting and track.value_at(wall_s) is not None:
                waiting[track] = deque([(wall_s, track.value)])
        self._await(rule for rule, fault in self._faults.items() if isinstance(fault, NoSensor))
        return changes

    def _await(self, rules: Iterable[Rule]) -> None:
        """Keep room for the sensors of these rules."""
        self._recorder.listener.table.awaited = tuple(name_words(x.subject) for x in rules)

    def _tell_bound(self, rule: str, column: str) -> None:
        """Unless the limits before these have just said so, as at a start or a new definition."""
        observer = self._context.observer
        told = [each for each in observer.recent if each.get("rule") == rule]
        told = [each for each in told if each.get("machine", "") == self._context.machine]
        told = [each for each in told if each["event"] in ("alarm.bound", "alarm.unbound")]
        if not told or told[-1].get("column") != column:
            observer.emit("alarm.bound", rule=rule, column=column)

    def _tell_sense(self, binding: Binding, now_s: float, wall_s: float) -> None:
        """A value of the former run waits, because its sensor may not be described yet."""
        track = binding.track
        if track.readings or now_s - self._started_s >= PATIENCE_S:
            value = binding.number(track.value_at(wall_s))
            self._doubts.tell(binding.rule, track.name, value, track.sense)

    def _missed(self, rule: Rule, track: Track, feed: Feed) -> list[Reading]:
        """The readings of a complete history from the time up to which a rule has judged."""
        past = self._past.get(track.name)
        if not past or feed.connected_s is None or feed.awaits_history(math.inf):
            return []
        state = self._board.state(self._context.name, rule)
        if state is None or state.row_s is None:
            return [*past]
        if (from_s := state.row_s) >= feed.connected_s:
            return []
        first = [(from_s, value) for time_s, value in past if time_s <= from_s][-1:]
        return first + [each for each in past if each[0] > from_s]

    def _refute(self, rule: Rule, binding: Binding, readings: list[Reading]) -> list[Change]:
        """Ends an alarm at once if it rests on a retained value that the first new one contradicts.

        Otherwise a real event would fall into it without a message. Removes that value's readings.
        """
        old = binding.track.retained
        name = self._context.name
        new = [value for time_s, value in readings if old and time_s == old.until_s]
        if not (old and new) or binding.rule.judge(np.array([binding.number(new[0])]))[0] != 0:
            return []
        readings[:] = [each for each in readings if not old.covers(each[0])]
        state = self._board.state(name, rule)
        is_refuted = state and state.since_s is not None and old.covers(state.since_s)
        return self._board.reset(name, rule) if is_refuted else []

    def _note_absence(self, rule: Rule, feed: Feed, now_s: float, wall_s: float) -> None:
        """The time in which the node was off is a gap in the record.

        If it is longer than GRACE_S, it counts neither for an alarm nor against it.
        """
        state = self._board.state(self._context.name, rule)
        if state is None or state.row_s is None:
            return
        # The limits also start anew when a model is loaded, while the address stays connected.
        if feed.connected_s is None or feed.connected_s > state.row_s:
            self._board.note_unread(self._context.name, rule, state.row_s)
        if wall_s - state.row_s > GRACE_S:
            unknown = Judged(
                times=np.array([state.row_s]),
                verdicts=np.full(1, UNKNOWN, np.int8),
                values=np.full(1, math.nan),
            )
            self._board.see(self._context.name, rule, unknown, now_s, wall_s)

    def _judge(
        self,
        rule: Rule,
        binding: Binding,
        readings: list[Reading],
        now_s: float,
        until_s: float,
        wall_s: float,
    ) -> list[Change]:
        """until_s: Unix time up to which the last reading lasts."""
        name = self._context.name
        state = self._board.state(name, rule)
        if not readings and state and state.is_known and binding.track.value_at(wall_s) is None:
            readings = [(_last_known_s(binding.track, wall_s), None)]
        times = np.maximum.accumulate(np.array([time_s for time_s, _ in readings], np.float64))
        if state and state.own_s is not None and state.own_s <= wall_s:
            times = np.maximum(times, state.own_s)  # a history ends after the first new reading
        values = np.array([binding.number(value) for _, value in readings], np.float64)
        verdicts = binding.rule.judge(values)
        rows = Judged(times=times, verdicts=verdicts, holds=True, is_appended=True, until_s=until_s)
        rows = evolve(rows, values=values)
        changes = self._board.see(name, rule, rows, now_s, wall_s, binding.rule)
        return self._explained(rule, changes)

    def _explained(self, rule: Rule, changes: list[Change]) -> list[Change]:
        old = self._bound[rule].track.retained

        def explain(began: Change) -> Change:
            if old and old.covers(began.since_s):
                began = evolve(began, column="", unit="", measured=None)
                return evolve(began, is_retained=True, stated_s=old.stated_s)
            return began

        return [explain(each) if each.step is Step.BEGAN else each for each in changes]

    def _note_problems(self, now_s: float) -> None:
        self.problems = {}
        is_connected = any(feed.connected_s for feed in self._recorder.listener.feeds)
        if not is_connected:
            self._started_s = now_s
        for rule, fault in self._faults.items():
            is_absent = isinstance(fault, NoSensor)
            if is_absent and (rule.text in self._predicted or now_s - self._started_s < PATIENCE_S):
                continue
            # A word without a limit, such as `unusual`, can be a class of the coming model.
            awaits_model = is_absent and rule.is_switch and not self._context.job.has_model
            sensors = self._recorder.listener.table.tracks
            is_word = is_absent and rule.text in self._words
            is_word = is_word and not is_misspelt(rule.subject, sensors)
            if not (awaits_model or is_word):
                self.problems[rule.text] = str(fault)
            if self._said.get(rule) is not type(fault):
                self._said[rule] = type(fault)
                if awaits_model:
                    self._context.observer.emit("alarm.waiting", rule=rule.text)
                elif is_word:
                    self._context.observer.emit("alarm.untaught", rule=rule.text)
                else:
                    self._context.observer.emit("alarm.unbound", rule=rule.text, reason=str(fault))


def _last_known_s(track: Track, wall_s: float) -> float:
    """Unix time from which a sensor counts as unread, now that its last reading has expired."""
    reports_changes = track.holds or not track.is_number
    if reports_changes and track.until_s < wall_s:  # it was known until its address went down
        return track.until_s - GRACE_S
    return min(track.at_s or wall_s, wall_s)
