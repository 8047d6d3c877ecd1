"""Reports the changes of one board of alarms: in the log, and to the outlets."""

from collections.abc import Sequence
from typing import Final

import trio
from attrs import evolve

from gossipfl.fleet.alarm_rules.board import REMOVED, UNRULED, Board, Change, Step
from gossipfl.fleet.alarm_rules.lapse import Lapse, Turn
from gossipfl.fleet.delivery.notices import Notice
from gossipfl.fleet.view import AlarmRecord, EndedAlarm
from gossipfl.jobs.context import ALARMS, JobContext
from gossipfl.monitoring.alarms.ended import EndedAlarms
from gossipfl.monitoring.alarms.outlets import Outlets
from gossipfl.runtime.state.saved import Kept

_NAMES: Final = {"device": "the device", "rows": "the logger", "sensor": "a sensor"}
_REASONS: Final = {each: each.removeprefix("because ") for each in (UNRULED, REMOVED)}


class Reporter:
    """Restores the board, and stores it with each change, so that a restart repeats no report.

    unruled: the ends of the stored alarms for which the board has no rule.
    """

    def __init__(
        self, context: JobContext, board: Board, outlets: Outlets, cause: str = "", title: str = ""
    ) -> None:
        """cause: why the stored alarms end for which the board has no rule, if not UNRULED.

        title: the name of the machine in messages, if all changes are of one.
        """
        self._context = context
        self._journal = context.journal
        self._observer = context.observer
        self._board = board
        self._outlets = outlets
        self._title = title
        self.ended = EndedAlarms(context)
        alarms = context.saved.kept.get(ALARMS) or ()
        if title:  # an admission can give the device another name
            alarms = [(context.name, *state) for _, *state in alarms]
        self.unruled = board.restore(alarms, trio.current_time())
        self.report([evolve(each, cause=cause or each.cause) for each in self.unruled])

    def report(self, changes: Sequence[Notice]) -> None:
        """Announce changes, in their order."""
        if not changes:
            return
        for change in changes:
            self._emit(change)
            if isinstance(change, Change) and change.step is Step.ENDED:
                self._note_end(change)
        self._outlets.announce([evolve(x, device=self._title or x.device) for x in changes])
        self.store()

    def _note_end(self, change: Change) -> None:
        """An alarm outside the hours of its rule is none. One that a person has muted is seen."""
        name = self._title or change.device
        dispatcher = self._outlets.dispatcher
        routes = dispatcher.policy.routes_for(name, change.rule)
        if not any(each.applies(change.since_s, change.until_s) for each in routes):
            return
        delivery = dispatcher.describe(name)
        is_acknowledged = any(
            each.is_acknowledged and each.subject == change.rule and each.since_s >= change.since_s
            for each in delivery.alarms
        )
        is_snoozed = any(subject in ("", change.rule) for subject, _ in delivery.snoozes)
        is_muted = is_snoozed or dispatcher.now().is_maintained(name, change.since_s)
        is_seen = is_acknowledged or is_muted or change.cause == REMOVED
        alarm = EndedAlarm(change.rule, round(change.since_s), round(change.until_s), is_seen)
        self.ended.add("" if self._title else name, alarm, self._context.alarm_audience)

    def _emit(self, change: Notice) -> None:
        if isinstance(change, Change):
            self._emit_change(change)
            return
        if isinstance(change, Lapse):
            self._emit_lapse(change)
            return
        silence = change.silence
        self._observer.emit(
            f"silence.{change.step.value}",
            peer=change.device,
            source=silence.source.value,
            what=silence.column or _NAMES[silence.source],
            since_s=round(silence.since_s),
        )

    def _emit_change(self, change: Change) -> None:
        record = change.record or AlarmRecord()
        self._observer.emit(
            f"alarm.{change.step.value}",
            peer=change.device,
            rule=change.rule,
            since_s=round(change.since_s),
            until_s=round(change.until_s) if change.step is Step.ENDED else None,
            reason=_REASONS.get(change.cause),
            word=change.fault.word if change.fault else None,
            column=record.column or None,
            value=record.value,
            value_s=record.value_s,
            unit=record.unit or None,
            limit_scale=record.limit_scale and list[str | float](record.limit_scale),
            extreme=record.extreme,
            extreme_s=record.extreme_s,
            is_below=record.is_below or None,
            crossings=record.crossings or None,
            gaps=[[*each] for each in record.gaps] or None,
        )

    def _emit_lapse(self, lapse: Lapse) -> None:
        if lapse.turn is Turn.ASKED:
            self._observer.emit(
                "sensor.asked", column=lapse.column, reason=lapse.reason.rstrip(".")
            )
            return
        self._observer.emit(
            f"watch.{lapse.turn.name.lower()}",
            peer=lapse.device,
            rule=lapse.rule,
            column=lapse.column,
            since_s=round(lapse.since_s),
            reason=lapse.reason.rstrip(".") or None,
        )

    def store(self, *, can_wait: bool = False) -> None:
        """Store the board.  can_wait: see `Kept`."""
        self._journal.put(Kept(ALARMS, self._board.encode() or None, can_wait=can_wait))
