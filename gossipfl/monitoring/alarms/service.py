"""The alarms of one machine, and the silence of its rows and sensors."""

import math
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final

import trio
from attrs import evolve

from gossipfl.common.vocabulary.names import key_of
from gossipfl.fleet.alarm_rules.board import Board, Change, Step, without_flood
from gossipfl.fleet.alarm_rules.language import Rule
from gossipfl.fleet.alarm_rules.lapse import Lapse
from gossipfl.fleet.alarm_rules.message import compare
from gossipfl.fleet.delivery.notices import Notice
from gossipfl.fleet.view import Alarm, Limit
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.predictions import Predictions
from gossipfl.monitoring.alarms.before_model import find_limits, source_for
from gossipfl.monitoring.alarms.crossings import Beyond, Crossings
from gossipfl.monitoring.alarms.desk import Desk
from gossipfl.monitoring.alarms.foresight import Foresight
from gossipfl.monitoring.alarms.outlets import Outlets
from gossipfl.monitoring.alarms.own_units import OwnUnits
from gossipfl.monitoring.alarms.predicted import Predicted
from gossipfl.monitoring.alarms.readings import Readings
from gossipfl.monitoring.alarms.reporter import Reporter
from gossipfl.monitoring.alarms.watching import Watching
from gossipfl.runtime.file_watch import FileWatch
from gossipfl.runtime.service import Run
from gossipfl.tasks.teaching.labels import Fault

if TYPE_CHECKING:
    from gossipfl.monitoring.alarms.live import LiveReadings

# Seconds between two looks at new rows, or less if the node looks for new files more often.
INTERVAL_S: Final = 5.0
# Reading may take this share of the time, with pauses of at most these seconds.
READING_SHARE: Final = 0.2
PAUSE_MAX_S: Final = 30.0
# Seconds between two writes to the store without a change. Rows after the last one are read again.
KEEP_S: Final = 300.0
# The same for addresses while a duration runs or an alarm is on, because their readings do not come
# again.
KEEP_LIVE_S: Final = 30.0
# An alarm that begins and ends in rows that arrive together is shown for this time, so that
# programs that poll the state notice it.
BRIEF_S: Final = 90.0
# Seconds between two writes of a record that changes, such as by each reading of a rising value.
RECORD_S: Final = 1.0


def _open_readings(
    context: JobContext, board: Board, early: Mapping[str, Rule], watching: Watching
) -> "Readings | LiveReadings":
    """early: see `find_limits`."""
    job = context.job
    if job.recorder is None and job.has_model:
        return Readings(context, board, job.source, board.parts)
    if job.recorder is None:
        for text in (text for text in board.texts if text not in early):
            context.observer.emit("alarm.waiting", rule=text)
        return Readings(context, board, source_for(context.config, early.values()), early.values())
    from gossipfl.monitoring.alarms.live import LiveReadings  # files need no such code

    return LiveReadings(context, board, watching)


class Alarms:
    """Judges all new rows of a machine, and reports what changes.

    desk: takes the orders of people.
    words: see `Machines`, which sets them.
    """

    def __init__(
        self,
        context: JobContext,
        outlets: Outlets,
        rules: Sequence[Rule],
        predictions: Sequence[Predictions] = (),
        unsuited: Mapping[str, str] = {},
    ) -> None:
        """context: of the machine.  predictions: of each job.  unsuited: see `Watching`."""
        self._context = context
        self._fault: Fault | None = None
        self._is_fault_new = trio.Event()
        self.words: Sequence[str] = ()
        early = {} if context.job.has_model else find_limits(context.config, rules)
        convert = OwnUnits(context).convert
        self._rules = [early.get(rule.text) or convert(rule) for rule in rules]
        self._board = Board(self._rules)
        for rule in self._board.parts:
            if rule.doubt:
                context.observer.emit("data.warning", warning=f"alarm {rule.text!r}: {rule.doubt}")
        # It can add parts to the board.
        self._predicted = Predicted(context.name, self._board, predictions, convert)
        self._reporter = Reporter(context, self._board, outlets, title=context.title)
        self._watching = Watching(context, self._board.texts, unsuited)
        self._readings = _open_readings(context, self._board, early, self._watching)
        self._crossings = Crossings(context, self._board.texts, self._reporter.unruled)
        self.ended = self._reporter.ended
        self._dispatcher = outlets.dispatcher
        self.desk = Desk(context, self._dispatcher, self._board.texts, self.ended)
        timed = [text for text in self._board.texts if self._has_hours(text)]
        self._beyond = Beyond(context, self._board, timed)
        self._jobs = predictions
        self._beyond.look(self.desk.windows)
        self._note_beyond()
        self._changed = trio.Event()
        self._foresight = Foresight(context, self._board, predictions)
        self._interval_s = min(INTERVAL_S, context.config.folder_interval_s)
        self._brief: dict[str, tuple[float, Alarm]] = {}
        self._kept_alarms = self._board.of(context.name)
        self._record_s = -math.inf
        context.progress.silences = self._readings.silences
        self._reporter.report(
            compare(context.name, self._readings.reported, self._readings.silences)
        )
        if self._readings.reported != self._readings.silences:
            self._readings.keep(can_wait=False)

    @property
    def rules(self) -> tuple[str, ...]:
        return self._board.texts

    @property
    def units(self) -> dict[str, str]:
        """Maps the text of each limit without a unit to the one in which it is meant."""
        rules = (*self._rules, *self._predicted.lone, *self._readings.limits.values())
        return {rule.text: rule.bare_unit for rule in rules if rule.bare_unit}

    @property
    def watched(self) -> dict[str, list[str]]:
        """Maps the text of each rule to its `Rule.watched`, without sensors that do not exist.

        A rule that watches anything else lacks the predictions of an untrained model.
        """
        untrained = self._predicted.early
        sensors = self._context.progress.limits
        has_sensors = self._context.job.recorder is not None
        watched = {}
        for rule in self._rules:
            kinds: list[str] = [*rule.watched]
            if has_sensors and "reading" in kinds and not sensors.get(rule.text):
                kinds.remove("reading")
            if any(part.text == rule.text for part in self._predicted.lone):
                kinds = [*(kind for kind in kinds if kind == "reading"), "prediction"]
            if rule.text in untrained and "prediction" in kinds and len(kinds) > 1:
                kinds.remove("prediction")
            watched[rule.text] = kinds
        return watched

    @property
    def present(self) -> tuple[Alarm, ...]:
        """The alarms that hold now, without those outside the hours of their rule."""
        resting = self._dispatcher.resting(self._context.title)
        return tuple(x for x in self._board.of(self._context.name) if x.rule not in resting)

    @property
    def lasting(self) -> list[Notice]:
        """The beginnings of all that has not ended."""
        title = self._context.title
        alarms = (
            Change(device=title, rule=x.rule, step=Step.BEGAN, since_s=x.since_s, row_s=x.since_s)
            for x in self._board.of(self._context.name)
        )
        lapses = (evolve(each, device=title) for each in self._watching.lasting)
        return [*compare(title, (), self._context.progress.silences), *alarms, *lapses]

    @property
    def fading(self) -> list[tuple[str, str]]:
        """See `Now.fading`."""
        return [(self._context.title, text) for text in self._board.fading(self._context.name)]

    @property
    def shown(self) -> tuple[Alarm, ...]:
        """The present alarms, and brief ones that have just been found."""
        now_s = trio.current_time()
        brief = {text: alarm for text, (until_s, alarm) in self._brief.items() if now_s < until_s}
        return tuple((brief | {alarm.rule: alarm for alarm in self.present}).values())

    @property
    def limits(self) -> tuple[Limit, ...]:
        """The rules for readings, with their past and present alarms."""
        return self._crossings.describe(self._readings.limits, self.present)

    @property
    def beyond(self) -> tuple[tuple[float, float], ...]:
        """See `Faulty.beyond`."""
        return self._beyond.stretches

    @property
    def early(self) -> list[str]:
        """The texts of the rules that watch nothing until their model is trained."""
        watched = self.watched
        return [text for text in self._predicted.early if watched.get(text) == ["prediction"]]

    @property
    def waiting(self) -> tuple[str, ...]:
        """The texts of the rules whose word has not been taught, and is no sensor."""
        known = {*map(key_of, self.words)}
        limits = self._context.progress.limits
        words = (rule for rule in self._board.parts if rule.is_word and not limits.get(rule.text))
        known |= {key_of(rule.label) for rule in self._predicted.lone}
        return tuple(rule.text for rule in words if key_of(rule.label) not in known)

    def note_fault(self, fault: Fault | None) -> None:
        """See `Machine.fault`."""
        self._fault = fault
        self._is_fault_new.set()

    async def changed(self) -> None:
        """Returns when an alarm or a silence has begun or ended, or a record has changed."""
        await self._changed.wait()

    async def run(self) -> None:
        """Watch until cancelled."""
        async with trio.open_nursery() as nursery:
            # With addresses, `Limits` reports them, because a sensor can have the name.
            if self._context.job.has_model and isinstance(self._readings, Readings):
                for text in self.waiting:
                    self._context.observer.emit("alarm.untaught", rule=text)
            if not isinstance(self._readings, Readings):
                nursery.start_soon(self._readings.run, self._announce_live)
                nursery.start_soon(self._readings.ask)
                nursery.start_soon(self._keep_durations)
            paths = self._context.watched_paths
            with FileWatch(paths, self._interval_s, is_urgent=bool(self._rules)) as watch:
                await self._keep_looking(watch)

    async def _keep_looking(self, watch: FileWatch) -> None:
        kept_s = -math.inf
        while True:
            start_s = trio.current_time()
            known = self._board.count_primed()
            changed = await self._look()
            # Large files that are rewritten take long. The first look reads the history.
            spent_s = trio.current_time() - start_s if math.isfinite(kept_s) else 0.0
            # After a restart, new rows must not be taken for history.
            changed |= known != self._board.count_primed() or not math.isfinite(kept_s)
            if changed or trio.current_time() - kept_s >= KEEP_S:
                self.keep(can_wait=not changed)
                kept_s = trio.current_time()
            rest_s = max(spent_s / READING_SHARE, self._needless_s())
            rested_s = trio.current_time() + min(rest_s, PAUSE_MAX_S)
            await self._wait(watch)
            if rested_s > trio.current_time():
                await trio.sleep_until(rested_s)

    def _needless_s(self) -> float:
        if self._rules or not isinstance(self._readings, Readings):
            return 0.0
        return self._readings.rest_s(trio.current_time(), self._context.environment.wall_clock())

    async def _wait(self, watch: FileWatch) -> None:
        """Wait until a look can find anything: after a change of a file, or at a known time."""
        readings = self._readings
        if not isinstance(readings, Readings) or self._is_timed():
            await watch.wait(is_busy=True)
            return
        if not (readings.reads or self._rules):  # only maintenance is left to follow
            with trio.move_on_after(KEEP_S):
                await self.desk.changed()
            return
        calm_s = readings.calm_s(trio.current_time(), self._context.environment.wall_clock())
        wakers: list[Run] = [self._is_fault_new.wait, self.desk.changed]
        if math.isfinite(self._predicted.calm_s):  # the rounds can become quick
            wakers.append(self._context.progress.stirred.wait)
        await watch.wait(*wakers, within_s=min(calm_s, self._predicted.calm_s, KEEP_S))

    def _is_timed(self) -> bool:
        """Whether an alarm is on or about to begin, so that time alone can change it."""
        return bool(self._board.of(self._context.name) or self._board.count_downs())

    async def wait_for_history(self) -> None:
        """Returns when no limit waits for the history of an address."""
        if not isinstance(self._readings, Readings):
            await self._readings.wait_for_history()

    def keep(self, *, can_wait: bool) -> None:
        """Store the state.  can_wait: see `Kept`."""
        self._readings.keep(can_wait=can_wait)
        self._foresight.keep()
        self._watching.keep(can_wait=can_wait)
        self._reporter.store(can_wait=can_wait)

    async def _keep_durations(self) -> None:
        """Stores the time for which conditions have held, so that a restart or crash keeps it."""
        kept = self._board.count_downs()
        kept_s = trio.current_time()
        try:
            while True:
                await trio.sleep(INTERVAL_S)
                running = self._board.count_downs()
                now_s = trio.current_time()
                if running != kept or (self._is_timed() and now_s - kept_s >= KEEP_LIVE_S):
                    self._reporter.store(can_wait=True)
                    kept = running
                    kept_s = now_s
        finally:
            self.keep(can_wait=False)

    async def _look(self) -> bool:
        """Returns whether anything has changed."""
        context = self._context
        changes = await self._predicted.read()
        now_s = trio.current_time()
        wall_s = context.environment.wall_clock()
        if isinstance(self._readings, Readings):
            changes += await self._readings.look(now_s, wall_s)
        self._is_fault_new = trio.Event()
        changes += self._predicted.look(self._fault, now_s, wall_s)
        changes += self._board.look(context.name, None, now_s)  # notices that no rows come
        has_changed = self._announce(without_flood(changes))
        await self._foresight.read(self._readings.limits)
        foreseen = self._foresight.look(self._readings.limits, trio.current_time(), wall_s)
        return (bool(foreseen) and self._announce(foreseen)) or has_changed

    def _has_hours(self, text: str) -> bool:
        return all(x.during for x in self._dispatcher.policy.routes_for(self._context.title, text))

    def _applies(self, change: Change) -> bool:
        routes = self._dispatcher.policy.routes_for(self._context.title, change.rule)
        return any(each.applies(change.row_s) for each in routes)

    def _note_beyond(self) -> None:
        for job in self._jobs:
            job.note_beyond(self._beyond.stretches)

    def _announce_live(self, changes: list[Change]) -> None:
        before = self._context.progress.silences
        self._announce(without_flood(changes))
        if before != self._context.progress.silences:
            self._readings.keep(can_wait=False)

    def _find_lapses(self) -> list[Lapse]:
        found = self._readings.take_questions()
        if self._watching.is_due:
            found += self._watching.look(self._readings.watches(), self._predicted.served)
        return found

    def _keep_records(self, now_s: float) -> bool:
        """Store the present alarms if they have changed. Returns whether it did."""
        alarms = self._board.of(self._context.name)
        if alarms == self._kept_alarms or now_s - self._record_s < RECORD_S:
            return False
        self._kept_alarms = alarms
        self._record_s = now_s
        self._reporter.store(can_wait=True)
        return True

    def _announce(self, changes: list[Change]) -> bool:
        """Returns whether anything has changed."""
        context = self._context
        now_s = trio.current_time()
        holding = {alarm.rule for alarm in self._board.of(context.name)}
        for change in changes:
            if change.step is Step.BEGAN and change.rule not in holding and self._applies(change):
                alarm = Alarm(rule=change.rule, since_s=change.since_s)
                self._brief[change.rule] = now_s + BRIEF_S, alarm
            elif change.step is Step.ENDED and change.rule in self._brief:
                until_s, alarm = self._brief[change.rule]
                if alarm.since_s == change.since_s:
                    self._brief[change.rule] = until_s, evolve(alarm, record=change.record)
        silences = compare(context.name, context.progress.silences, self._readings.silences)
        context.progress.silences = self._readings.silences
        if changes:  # the report then stores both safely
            self._crossings.note(changes, self._readings.limits)
        self._reporter.report([*silences, *self._find_lapses(), *changes])
        has_news = self._keep_records(now_s)
        if self._beyond.look(self.desk.windows):
            self._note_beyond()
        if context.job.recorder and any(each.step is Step.BEGAN for each in changes):
            context.job.recorder.save_soon()
        if silences or changes or has_news:
            self._changed.set()
            self._changed = trio.Event()
        return bool(silences or changes)
