"""Writes the start and the end of the alarms that a device reports into the viewer's log."""

from functools import partial
from itertools import chain

from gossipfl.fleet.alarm_rules.board import Board
from gossipfl.fleet.report import MachineReport
from gossipfl.fleet.view import Alarm, EndedAlarm, unseen
from gossipfl.monitoring.alarms.ended import EndedAlarms
from gossipfl.runtime.context import Context


def log_alarms(
    context: Context,
    board: Board,
    known: EndedAlarms,
    name: str,
    before: MachineReport,
    after: MachineReport,
) -> None:
    """before, after: two successive reports about the machine of this name."""
    own = {each.rule for each in board.of(name)}  # the viewer has these rules too, and logs them

    def is_open(rule: str, since_s: float) -> bool:
        ends = (max(x.until_s, x.since_s + 1) for x in known.of(name) if x.rule == rule)
        return rule not in own and round(since_s) >= max(ends, default=0)

    begun = {each.rule for each in before.alarms if is_open(each.rule, each.since_s)}
    ends: list[Alarm | EndedAlarm] = [*after.ended]
    # A device reports no end for a rule whose hours are over.
    for gone in (x for x in before.alarms if all(x.rule != each.rule for each in after.alarms)):
        until_s = (gone.record and gone.record.until_s) or context.environment.wall_clock()
        is_seen = gone.rule in before.acknowledged
        ends.append(EndedAlarm(gone.rule, round(gone.since_s), round(until_s), is_seen))
    for alarm in chain(ends, after.alarms):
        if not is_open(alarm.rule, alarm.since_s):
            continue
        emit = partial(context.observer.emit, peer=name, rule=alarm.rule)
        if alarm.rule not in begun:
            emit("alarm.began", since_s=round(alarm.since_s))
        if isinstance(alarm, EndedAlarm):
            begun.discard(alarm.rule)
            known.add(name, alarm)
            emit("alarm.ended", since_s=alarm.since_s, until_s=alarm.until_s)
    for alarm in after.ended:
        if alarm.rule not in unseen(after.ended):
            known.see(name, alarm.rule, alarm.until_s)
