"""What `Readings` does for files, for addresses: limits, silence, and the problems of both."""

from collections.abc import Callable, Iterator
from typing import Final

import trio

from gossipfl.common.listing import join_names
from gossipfl.fleet.alarm_rules.board import Board, Change
from gossipfl.fleet.alarm_rules.language import Rule, parse_silence
from gossipfl.fleet.alarm_rules.lapse import Lapse, Turn, Watch
from gossipfl.fleet.alarm_rules.message import SILENT
from gossipfl.fleet.states import State
from gossipfl.fleet.succession import word_question
from gossipfl.fleet.view import Condition, Silence
from gossipfl.jobs.context import JobContext
from gossipfl.monitoring.alarms.limits import Limits
from gossipfl.monitoring.alarms.outages import Outages
from gossipfl.monitoring.alarms.readings import KEPT
from gossipfl.monitoring.alarms.watching import Watching
from gossipfl.runtime.state.migrations.addresses import migrate_outages
from gossipfl.runtime.state.saved import Kept
from gossipfl.sources.live.overview import notes

# Seconds between two looks without a reading, and at least with many.
TICK_S = 1.0
PAUSE_S = 0.05
# Seconds between two looks for replaced sensors.
ASK_S: Final = 2.0
# Seconds for which a connection may bring no reading at all.
MUTE_S: Final = 120.0
# Seconds for which it may bring only sensors that `--machine` or `only=` leave out.
SELECTED_S: Final = 10.0
# Seconds between two writes of how long sensors have been silent.
KEEP_COUNTS_S: Final = 30.0
# Rules that watch nothing and are explained in the status.
UNBOUND_MAX: Final = 2


class LiveReadings:
    """It works on the event loop, so it never waits for a model or a disk.

    reported: the silences at the end of the former run.
    """

    def __init__(self, context: JobContext, board: Board, watching: Watching) -> None:
        """board: restored."""
        assert context.job.recorder is not None
        self._context = context
        self._recorder = context.job.recorder
        self._listener = self._recorder.listener
        self._limits = Limits(context, board, watching.column_of)
        self._watching = watching
        self._after_s = parse_silence(context.config.silence)
        self._asked: list[Lapse] = []
        _, known = context.saved.kept.get(KEPT) or (None, None)
        known = migrate_outages(known, {feed.name: feed.address for feed in self._listener.feeds})
        self._outages = Outages(self._listener, self._after_s, known)
        self.reported = self._outages.present
        self._obstacle = ""
        self._has_warned = False

    @property
    def silences(self) -> tuple[Silence, ...]:
        return self._outages.present

    @property
    def limits(self) -> dict[str, Rule]:
        return self._limits.bound()

    def watches(self) -> dict[str, Watch]:
        silent = {each.column for each in self.silences}
        return self._limits.watches(silent, self._after_s, self._listener.now_s())

    def take_questions(self) -> list[Lapse]:
        """Those about replaced sensors that have come up since the last call."""
        asked = self._asked
        self._asked = []
        return asked

    async def ask(self) -> None:
        """Look for replaced sensors until cancelled. It can wait for the disk."""
        replacements = self._recorder.replacements
        context = self._context
        while True:
            await trio.sleep(ASK_S)
            replacements.look(wall_s := self._listener.now_s())
            # The message has the likeliest successor of a column, and the page has all.
            for each in {x.column: x for x in reversed(await replacements.take_unasked())}.values():
                reason = " ".join(word_question(each, context.machine))
                about = {"device": context.name, "rule": SILENT, "column": each.column}
                self._asked.append(Lapse(**about, turn=Turn.ASKED, since_s=wall_s, reason=reason))

    async def run(self, announce: Callable[[list[Change]], None]) -> None:
        """Until cancelled.  announce: is called after each look."""
        self._listener.past_subscribers.append(self._limits.take_past)
        try:
            tick_s = kept_s = trio.current_time()
            was_counting = self._outages.is_counting
            while True:
                now_s = trio.current_time()
                wall_s = self._listener.now_s()
                changes = self._limits.look(now_s, wall_s)
                if now_s >= tick_s:
                    tick_s = now_s + TICK_S
                    self._outages.look(now_s, wall_s)
                    was_counting |= self._outages.is_counting
                    if was_counting and now_s - kept_s >= KEEP_COUNTS_S:
                        self.keep(can_wait=True)
                        kept_s = now_s
                        was_counting = self._outages.is_counting
                    self._context.progress.source_problems = tuple(self._problems(wall_s))
                    self._context.progress.limits = self._limits.describe()
                announce(changes)
                await trio.sleep(PAUSE_S)
                with trio.move_on_at(tick_s):
                    await self._limits.news.wait()
        finally:
            self._listener.past_subscribers.remove(self._limits.take_past)

    async def wait_for_history(self) -> None:
        """Returns when no limit waits for a history, which the next ones would not get again."""
        while self._limits.is_waiting:  # noqa: ASYNC110
            await trio.sleep(PAUSE_S)

    def _unselected(self, wall_s: float) -> list[str]:
        """Why the options leave no sensor, if that is so. The log gets it once."""
        listener = self._listener
        has_waited = any(wall_s - (x.connected_s or wall_s) > SELECTED_S for x in listener.feeds)
        if not has_waited or not any(listener.table.left_out.values()) or listener.own_columns:
            return []
        found = [each for each in notes(listener) if each != listener.clock_problem]
        if found and not self._has_warned:
            self._has_warned = True
            self._context.observer.emit("source.warning", source="this device", warning=found[0])
        return found

    def _problems(self, wall_s: float) -> Iterator[State]:
        unselected = self._unselected(wall_s)
        for each in unselected:
            yield _problem(
                f"Nothing is recorded: {each}", "`gossipfl data show ADDRESS` lists all sensors."
            )
        for feed in self._listener.feeds:
            place = feed.name
            if feed.problem is not None:
                yield _problem(f"{place}: {feed.problem}", "The node keeps trying.")
            elif feed.has_ended:
                yield _problem(f"{place}: the input has ended", "Start the node again.")
            elif (
                not unselected
                and wall_s - (feed.connected_s or wall_s) > MUTE_S
                and all(each.at_s is None for each in feed.tracks)
            ):
                yield _problem(
                    f"{place} is connected, but no reading has arrived",
                    "`gossipfl data show ADDRESS` says what it leaves out, and why.",
                )
        if self._listener.clock_problem:
            yield _problem(f"On this device, {self._listener.clock_problem}")
        if self._recorder.failure:
            yield _problem(f"New rows are only in memory: {self._recorder.failure}")
        questions = self._recorder.replacements.questions
        for question in questions[:1]:
            yield _problem(*word_question(question, self._context.machine))
        if further := [*dict.fromkeys(each.column for each in questions[1:])]:
            yield _problem(
                f"There are more questions about successors, for {join_names(further)}",
                "`gossipfl sensor` on the device lists them.",
            )
        unbound = [*(self._watching.lost | self._limits.problems).items()]
        for rule, reason in unbound[:UNBOUND_MAX]:
            yield _problem(f"The alarm “{rule}” watches nothing: {reason}")
        if others := [f"“{rule}”" for rule, _ in unbound[UNBOUND_MAX:]]:
            yield _problem(
                f"The same holds for {join_names(others)}", "`gossipfl journal` says why."
            )
        source = self._context.job.source
        obstacle = "" if source is None else source.obstacle()
        if obstacle:
            yield _problem(obstacle)
            if not self._obstacle:
                self._context.observer.emit("data.waiting", reason=obstacle)
        self._obstacle = obstacle

    def keep(self, *, can_wait: bool) -> None:
        self._context.journal.put(Kept(KEPT, (None, self._outages.encode()), can_wait=can_wait))


def _problem(text: str, advice: str = "") -> State:
    return State(Condition.TROUBLED, text if text.endswith((".", "?")) else f"{text}.", advice)
