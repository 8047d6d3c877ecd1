"""Applies the limits of columns to every new row of a node, and notices when rows stop coming."""

import math
from collections.abc import Iterable
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.store.readings import Tailing
from gossipfl.data.streaming.signals import SensorReadings, Signals
from gossipfl.fleet.alarm_rules.board import Board, Change
from gossipfl.fleet.alarm_rules.held import LogClock
from gossipfl.fleet.alarm_rules.language import UNKNOWN, Rule, parse_silence
from gossipfl.fleet.alarm_rules.lapse import Lapse, Watch
from gossipfl.fleet.alarm_rules.rhythm import LEAST_S
from gossipfl.fleet.alarm_rules.rows import Judged, Verdicts
from gossipfl.fleet.alarm_rules.silence import SilenceWatch
from gossipfl.fleet.view import Silence, Silent
from gossipfl.jobs.context import JobContext
from gossipfl.monitoring.alarms.senses import Doubts
from gossipfl.runtime.state.saved import Kept
from gossipfl.sources.source import Source
from gossipfl.tasks.live.predictions import AHEAD_S

# Name under which the store keeps how far the files were read, and what is usual.
KEPT: Final = "silence"
# Columns whose silence is noticed. A model can have thousands, such as the pixels of a picture.
SENSORS_MAX: Final = 256
# Lessons that only show silences are read after this share of the shortest silence.
LESSONS_REST: Final = 0.25
_NO_READINGS: Final = SensorReadings(np.zeros(0), np.zeros(0))


class Readings:
    """Needs no model.  reported: the silences at the end of the former run."""

    def __init__(
        self, context: JobContext, board: Board, source: Source | None, rules: Iterable[Rule]
    ) -> None:
        """board: restored.  rules: those of its parts that can be judged."""
        self._context = context
        self._board = board
        self._rules = [rule for rule in rules if not rule.is_predicted]
        config = context.config
        places, known = context.saved.kept.get(KEPT) or (None, None)
        after_s = parse_silence(config.silence)
        self._is_off = after_s == math.inf
        self._watch = SilenceWatch(
            after_s,
            expects_rows=_expects_rows(context),
            has_log=not config.has_only_calls,
            stored=known,
        )
        self.reported = self._watch.present
        self._source = source
        self._after_s = after_s or LEAST_S
        self._tail: Tailing | None = None
        self._is_history = False
        self._clock = LogClock()
        self._doubts = Doubts(context)
        self._switches: dict[Rule, float] = {}  # the newest reading of each rule's switch
        if source is not None and (self._rules or not self._is_off):
            columns = source.schema.named_rules.items()
            sensors = [name for name, rule in columns if rule.kind != "clock"][:SENSORS_MAX]
            limited = dict.fromkeys(rule.subject for rule in self._rules)
            names = dict.fromkeys([*sensors, *limited])
            own_names = source.format.own_names(source.schema)  # "" for one that is left out
            self._watch.restrict({name for name in names if own_names.get(name, name)})
            if any(board.state(context.name, rule) is None for rule in self._rules):
                places = None  # a new rule needs the history
            self._is_history = places is None
            texts = {rule.subject for rule in self._rules if rule.is_text}
            self._tail = source.tail(names, places, limited=limited, texts=texts)

    @property
    def silences(self) -> tuple[Silence, ...]:
        return () if self._is_off or self._tail is None else self._watch.present

    @property
    def reads(self) -> bool:
        """Whether any rule or silence depends on rows."""
        return self._tail is not None

    def calm_s(self, now_s: float, wall_s: float) -> float:
        """Seconds after a `look` in which no silence can begin unless a file changes."""
        return math.inf if self._is_off else self._watch.calm_s(now_s, wall_s)

    def rest_s(self, now_s: float, wall_s: float) -> float:
        """Seconds after a `look` in which only rules need another one, even if rows arrive."""
        has_log = self._source is None or self._source.has_log
        if has_log or self.silences:
            return 0.0
        return min(self.calm_s(now_s, wall_s), self._after_s * LESSONS_REST)

    @property
    def limits(self) -> dict[str, Rule]:
        """See `Crossings.note`."""
        return {rule.text: rule for rule in self._rules}

    def watches(self) -> dict[str, Watch]:
        """Rows wait in their file, and a column that lacks readings is a silence."""
        return {rule.text: Watch(column=without_unit(rule.subject)) for rule in self._rules}

    def take_questions(self) -> list[Lapse]:
        """See `LiveReadings`. A file has no sensors."""
        return []

    async def look(self, now_s: float, wall_s: float) -> list[Change]:
        """Judge all new rows. The board must not be used meanwhile.

        now_s: time on a clock that is never set.  wall_s: Unix time.
        """
        if self._tail is None:
            return []
        changes: list[Change] = await self._context.run_blocking(self._look, now_s, wall_s)
        for rule, value in self._switches.items():
            self._doubts.tell(rule, rule.subject, value)
        return changes

    def _look(self, now_s: float, wall_s: float) -> list[Change]:
        assert self._tail is not None
        assert self._source is not None
        name = self._context.name
        board = self._board
        changes = list[Change]()
        for signals in self._tail.read(wall_s):
            self._watch.see(signals, wall_s)
            self._clock.see(signals, now_s, wall_s, is_history=self._is_history)
            for rule in self._rules:
                rows = _judge(rule, signals, wall_s, is_history=self._is_history)
                rows = evolve(rows, pauses=self._watch.pauses_of(rule.subject))
                changes += board.see(name, rule, rows, now_s, wall_s)
                signal = signals.columns.get(rule.subject, _NO_READINGS)
                if rule.is_switch and len(known := signal.values[~np.isnan(signal.values)]):
                    self._switches[rule] = float(known[-1])
        self._is_history = False
        before = self._watch.present
        # Rules see no lessons beside a log, so its end has to stay an alarm.
        if not (self._source.has_log and self._context.config.alarm):
            self._watch.note_call(self._source.taught.called_s)
        self._watch.look(now_s, wall_s, self._tail.written)
        since_s = wall_s - self._after_s
        self._watch.present = self._source.silences(self._watch.present, before, since_s)
        is_silent = any(each.source is Silent.ROWS for each in self.silences)
        for rule in self._rules:
            changes += board.prime(name, rule, now_s)
            if not is_silent and (passed := self._clock.passed(board.state(name, rule), now_s)):
                changes += board.see(name, rule, passed, now_s, wall_s)
        return changes

    def keep(self, *, can_wait: bool) -> None:
        known = None if self._is_off else self._watch.encode()
        stored = None if self._tail is None else (self._tail.encode(), known)
        self._context.journal.put(Kept(KEPT, stored, can_wait=can_wait))


def _verdicts(rule: Rule, signal: SensorReadings) -> Verdicts:
    return rule.judge(signal.values if signal.states is None else signal.states)


def _judge(rule: Rule, signals: Signals, wall_s: float, *, is_history: bool) -> Judged:
    signal = signals.columns.get(rule.subject, _NO_READINGS)
    verdicts = _verdicts(rule, signal)
    kept = np.flatnonzero((verdicts != UNKNOWN) | signals.holds)
    if not signals.is_dated and is_history:
        kept = kept[-1:]  # nothing shows how old the others are
    present = signals.times[signals.times <= wall_s + AHEAD_S]
    rows = present if len(present) else signals.times
    return Judged(
        times=signal.times[kept],
        verdicts=verdicts[kept],
        values=signal.values[kept],
        holds=signals.holds,
        is_appended=signals.is_appended,
        until_s=float(rows[-1]) if signals.holds and len(rows) else None,
    )


def _expects_rows(context: JobContext) -> bool:
    """Whether the present state of the machine matters, and not only training on its past."""
    config = context.config
    outlets = (
        config.alarm,
        config.alarm_url,
        config.alarm_receiver,
        config.alarm_command,
        config.mqtt,
    )
    return any((context.job.task.is_continuous, context.shares_predictions, *outlets))
