"""What the status of a node says about its machines."""

from typing import TYPE_CHECKING

from gossipfl.fleet.groups import explain_status
from gossipfl.fleet.states import (
    GROUP,
    NO_READINGS,
    NO_ROWS,
    REVOKED,
    State,
    detailed,
    doubled,
    judge_certificate,
    problems_of,
)
from gossipfl.fleet.status import (
    Entry,
    LiveStatus,
    MachinesStatus,
    MachineStatus,
    Problem,
    RecordingStatus,
    SourceStatus,
)
from gossipfl.fleet.view import Condition
from gossipfl.jobs.context import JobContext
from gossipfl.monitoring.machines.machine import Machine
from gossipfl.monitoring.machines.machines import Machines
from gossipfl.monitoring.machines.troubles import find_troubles
from gossipfl.sources.lessons.store_problems import store_problems

if TYPE_CHECKING:
    from gossipfl.sources.live.recorder import Recorder


def report_machines(context: JobContext, machines: Machines, rounds: int) -> MachinesStatus:
    """rounds: of the first model."""
    is_only = len(machines) == 1
    common = _problems(context, rounds)
    if context.definitions is not None:
        common += context.definitions.problems
    common += [State(Condition.TROUBLED, *each) for each in context.observer.outages.values()]
    common += [State(Condition.TROUBLED, *each) for each in store_problems(context.config.state)]
    named = [(None if is_only else name, machine) for name, machine in machines.items()]
    problems = [(None, each) for each in common] + [
        (name, each)
        for name, machine in named
        for each in _problems(machine.context, rounds)
        if each not in common
    ]
    progresses = [each.context.progress for each in machines.values()]
    drifted = max(progresses, key=lambda each: each.drift or 0)
    label_drifts = [each.label_drift for each in progresses if each.label_drift is not None]
    return MachinesStatus(
        predictions=[
            Entry(each, name, job.latest.row_s)
            for name, machine in named
            for job in machine.predictions
            if job.latest is not None
            for each in job.latest.predictions
        ],
        alarms=[Entry(each, name) for name, x in named if x.alarms for each in x.alarms.present],
        silences=[Entry(each, name) for name, x in named for each in x.context.progress.silences],
        problems=[Entry(Problem(each.problem, each.advice), name) for name, each in problems],
        files_refused=[name for each in progresses for name in each.refused_files],
        drift=drifted.drift,
        drift_feature=drifted.drift_feature,
        label_drift=max(label_drifts, default=None),
        machines=[
            _own(x, machines.is_titled, None if is_only else _live(x)) for x in machines.values()
        ],
        words=list(machines.words),
        live=_live(machines.first) if is_only else None,
    )


def _own(machine: Machine, is_titled: bool, live: LiveStatus | None) -> MachineStatus:
    rows = machine.context.job.rows.get(machine.context.machine)
    return MachineStatus(
        name=machine.title if is_titled else machine.name,
        title=machine.title,
        fault=machine.fault,
        untaught_alarms=list(machine.alarms.waiting) if machine.alarms else [],
        early_alarms=machine.alarms.early if machine.alarms else [],
        rules=machine.alarms.watched if machine.alarms else {},
        ended_alarms=machine.alarms.ended.of() if machine.alarms else (),
        limit_units=machine.alarms.units if machine.alarms else {},
        readings=None if rows is None else rows.readings.seen,
        live=live,
    )


def _live(machine: Machine) -> LiveStatus | None:
    recorder = machine.context.job.recorder
    return None if recorder is None else live_status(recorder, machine.context.progress.limits)


def live_status(recorder: "Recorder", limits: dict[str, str]) -> LiveStatus:
    from gossipfl.sources.live.report import address_views, sensor_views  # files need no such code

    feeds = zip(address_views(recorder), recorder.listener.feeds, strict=True)
    return LiveStatus(
        sources=[SourceStatus(view=view, readings=feed.messages) for view, feed in feeds],
        sensors=list(sensor_views(recorder)),
        recording=RecordingStatus(
            folder=str(recorder.card),
            rows=recorder.rows,
            row_s=recorder.row_s,
            model_row_s=recorder.model_step_s or None,
            first_s=recorder.first_s,
            last_s=recorder.last_s,
            machine=recorder.listener.machine,
        ),
        limits=limits,
        successions=[*recorder.replacements.questions],
    )


def _problems(context: JobContext, rounds: int) -> list[State]:
    """What `gossipfl watch` shows of a device or a machine, and whether it is revoked."""
    progress = context.progress
    states = problems_of(find_troubles(context, rounds))
    explained = {each.problem.partition(": ")[0] for each in progress.source_problems}
    starts = tuple(f"{each} " for each in explained)
    if all(f"{each.column} ".startswith(starts) for each in progress.silences):
        # An address that is down has a sentence of its own.
        states = [each for each in states if each not in (NO_ROWS, NO_READINGS)]
    if group := progress.group:
        states = [State(e.condition, *explain_status(group)) if e is GROUP else e for e in states]
    credentials = context.credentials
    until_s = credentials.certificate.not_after_s
    if credentials.is_revoked:
        states = [REVOKED, *states]
    elif ending := judge_certificate(until_s, context.environment.wall_clock()):
        states.append(ending)
    states += [State(Condition.TROUBLED, e.problem, e.advice) for e in credentials.disputes()]
    if context.joining is not None and context.joining.problem is not None:
        states.append(context.joining.problem)
    states += [doubled(name) for name in progress.present_twins() if name]
    details = context.unknown_classes, context.column_problems, progress.silences
    states = [
        detailed(
            each,
            *details,
            progress.source_problems,
            progress.growth,
            class_command=context.class_command,
        )
        for each in states
    ]
    return [*map(context.definitions.explain, states)] if context.definitions else states
