"""The lines of `gossipfl status` about the machines of a device."""

import time
from typing import Final

from attrs import evolve

from gossipfl.cli.output.live_status import brief_live_lines, live_lines, missing_sensors
from gossipfl.cli.output.moments import describe_moment
from gossipfl.data.cells.words import clean_text
from gossipfl.fleet.status import MachinesStatus, MachineStatus
from gossipfl.fleet.view import unseen
from gossipfl.fleet.words import describe_ended, describe_record
from gossipfl.learning.quality import USEFUL_ROUNDS
from gossipfl.tasks.live.deviations import describe_change
from gossipfl.tasks.live.live_task import LiveTask
from gossipfl.tasks.live.predictions import Prediction
from gossipfl.tasks.live.registry import maker_of
from gossipfl.tasks.teaching.labels import NORMAL

# A label and a text.
Lines = list[tuple[str, str]]
# A model can predict hundreds of values. `--json` has all of them.
PREDICTIONS_MAX: Final = 10
# The prediction for an older row is shown with that row's date.
RECENT_S: Final = 86_400
# Labels of lines that machines often share. They are shown once.
_COMMON: Final = ("source", "waits")
_CHANGE_ADVICE: Final = (
    "this is not an alarm; accept or name it on the page or with `gossipfl label`"
)


def split_machines(
    watched: MachinesStatus, *, is_brief: bool = False
) -> tuple[Lines, MachinesStatus]:
    """The lines of several machines, and the status without them. A single one stays in it."""
    if len(watched.machines) < 2:
        return [], watched
    lines = Lines()
    for machine in watched.machines:
        own = evolve(_of_machine(watched, machine.name), machines=[machine], live=machine.live)
        first, *rest = prediction_lines(machine.name, own) or [(machine.name, _count_rows(machine))]
        lines += [first, *silence_lines(own), *rest, *alarm_lines(own), *problem_lines(own)]
        lines += brief_live_lines(own) if is_brief else [*live_lines(own), ("", "")]
    common = dict.fromkeys(each for each in lines if each[0] in _COMMON)
    lines = [*(each for each in lines if each not in common), *common]
    return lines, _of_machine(watched, None)


def _of_machine(watched: MachinesStatus, name: str | None) -> MachinesStatus:
    return evolve(
        watched,
        predictions=[each for each in watched.predictions if each.machine == name],
        alarms=[each for each in watched.alarms if each.machine == name],
        silences=[each for each in watched.silences if each.machine == name],
        problems=[each for each in watched.problems if each.machine == name],
        machines=[],
    )


def _count_rows(machine: MachineStatus) -> str:
    rows = machine.readings
    return "no prediction yet" + ("" if rows is None else f"; {rows:,} rows read")


def silence_lines(watched: MachinesStatus) -> Lines:
    """The rows or sensors that have stopped coming."""
    found = (each.value for each in watched.silences)
    texts = (
        (f"no readings of {x.column}" if x.column else "no new rows", x.since_s) for x in found
    )
    return [("silent", f"{text} since {describe_moment(since_s)}") for text, since_s in texts]


def prediction_lines(name: str, watched: MachinesStatus) -> Lines:
    """The fault, and what the models say about the newest row."""
    found = shown_predictions(watched)
    faults = [each.fault for each in watched.machines if each.fault]
    texts = [
        f"{'' if each.is_sure else 'looks like '}{each.word} since {describe_moment(each.since_s)}"
        for each in faults
    ]
    for task, each in found:
        if faults and each.learnt is not None and not each.column:
            continue  # only the word has made it unusual, or is about to
        heading = task.heading(each, is_alone=len(found) == 1)
        text = task.describe(each, describe_moment)
        if watched.alarms and each.learnt is not None and each.label == NORMAL:
            text = f"{NORMAL} in the newest row, but an alarm is on"
        texts.append(f"{heading}: {text}" if heading else text)
    if watched.silences:
        texts = [f"unknown; last prediction: {text}" for text in texts]
    elif watched.live and (missing := missing_sensors(watched.live))[1]:
        texts = [f"{missing[0]} missing; based on the rest: {text}" for text in texts]
    rows = [(name, "\n".join(map(clean_text, texts)))] if texts else []
    if unusual := next((each.unusual for _, each in found if each.unusual), ""):
        rows.append(
            ("unusual", f"{clean_text(unusual)}: this reading is far from all training data")
        )
    if gaps := dict.fromkeys(name for _, each in found for name in each.missing):
        rows.append(("estimated", f"{clean_text(', '.join(gaps))}: missing in the newest row"))
    changes = [
        clean_text(f"{describe_change(x.column, x.way)} since {describe_moment(x.since_s)}")
        for _, each in found
        for x in each.changes
    ]
    if changes:
        rows.append(("changed", "\n".join([*changes, _CHANGE_ADVICE])))
    row_s = max((each.row_s or 0 for each in watched.predictions), default=0)
    if 0 < row_s < time.time() - RECENT_S:
        rows.append(("as of", f"{describe_moment(row_s)}, the date of the newest row"))
    return rows + [("note", clean_text(each.note)) for _, each in found if each.note]


def shown_predictions(watched: MachinesStatus) -> list[tuple[type[LiveTask], Prediction]]:
    """Each with the task that has the words for it."""
    return [(maker_of(x.value), x.value) for x in watched.predictions[:PREDICTIONS_MAX]]


def alarm_lines(watched: MachinesStatus) -> Lines:
    """The alarms that hold now, and those that wait for a word."""
    rows = []
    for alarm in (each.value for each in watched.alarms):
        text = f"{clean_text(alarm.rule)}, since {describe_moment(alarm.since_s)}"
        if course := describe_record(alarm.record, time.time()):
            text += f"; {clean_text(course)}"
        if alarm.quiet_since_s is not None and not (alarm.record and alarm.record.unread_s):
            text += f"; no new rows since {describe_moment(alarm.quiet_since_s)}"
        rows.append(("alarm", text))
    for machine in watched.machines:
        for rule, ended in unseen(machine.ended_alarms).items():
            text = f"{clean_text(rule)} {describe_ended(ended, time.time())}"
            rows.append(("ended", f"{text}; `gossipfl alarm acknowledge` removes this line"))
        for rule, kinds in machine.rules.items():
            if kinds:
                subjects = " and ".join(f"the {kind}" for kind in kinds)
                if unit := machine.limit_units.get(rule):
                    subjects += f", with the limit in {clean_text(unit)}"
                rows.append(("rule", f"“{clean_text(rule)}” watches {subjects}"))
    early = (rule for each in watched.machines for rule in each.early_alarms)
    note = f"it cannot begin until the model has trained for {USEFUL_ROUNDS} rounds"
    rows += [("waits", f"the alarm “{clean_text(rule)}”: {note}") for rule in early]
    waiting = (rule for each in watched.machines for rule in each.untaught_alarms)
    note = "no class, column or named fault matches it yet"
    return rows + [("waits", f"the alarm “{clean_text(rule)}”: {note}") for rule in waiting]


def problem_lines(watched: MachinesStatus) -> Lines:
    """What needs attention."""
    found = (each.value for each in watched.problems)
    return [("problem", f"{each.problem} {each.advice}".strip()) for each in found]
