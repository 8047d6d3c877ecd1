"""A node as a fleet of its machines, for its own page."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final, Protocol

import attrs
import trio

from gossipfl.errors import StateError
from gossipfl.fleet.fleet import Labelling
from gossipfl.fleet.notes.notes import Note, Summary
from gossipfl.fleet.notes.sentences import ROUND
from gossipfl.fleet.releases import HeldRelease
from gossipfl.fleet.report import DeviceReport
from gossipfl.fleet.roster import Device, show_device
from gossipfl.fleet.states import REVOKED, State, detailed, judge, judge_certificate
from gossipfl.fleet.trend import Trend
from gossipfl.fleet.view import (
    PROBLEMS,
    Alarm,
    Condition,
    Delivery,
    DeviceView,
    FleetView,
    sort_devices,
)
from gossipfl.fleet.vitals import Vitals
from gossipfl.gossip.links.peers import Peers
from gossipfl.jobs.answering.quick_report import report_quick_layer
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.privacy_report import report_privacy
from gossipfl.jobs.running import RunningJob
from gossipfl.monitoring.machines.machine import Machine
from gossipfl.monitoring.machines.machines import Machines
from gossipfl.monitoring.teaching.service import Teaching
from gossipfl.runtime.event_reader import EventReader, day_of
from gossipfl.sources.lessons.store_problems import store_problems
from gossipfl.tasks.live.predictions import Prediction
from gossipfl.tasks.teaching.labels import Fault

# Seconds between two looks for new readings.
READINGS_S: Final = 0.4
# Seconds between two looks at the node's state and its event log.
LOOK_S: Final = 2.0
# Seconds between two points of the trend at first.
FIRST_S: Final = 5.0


class _Vital(Protocol):
    async def read(self, machine: Machine) -> Vitals: ...

    def releases(self) -> tuple[HeldRelease, ...]: ...


class _Taught(Labelling, Protocol):
    def recognised(self, name: str, /) -> Any: ...


class ShownNode(Protocol):
    """The parts of a node that its page shows, also while it starts."""

    context: JobContext
    peers: Peers
    machines: Machines

    @property
    def jobs(self) -> Sequence[RunningJob]: ...

    @property
    def teaching(self) -> _Taught: ...

    @property
    def vitals_report(self) -> _Vital: ...

    async def call(self, name: str, body: bytes) -> object: ...


class MonitoredNode(ShownNode, Protocol):
    """A running node, whose MQTT entities need all of its teaching."""

    @property
    def teaching(self) -> Teaching: ...


@attrs.frozen
class _Seen:
    """What the last look has found for a machine."""

    vitals: Vitals = attrs.Factory(Vitals)
    predictions: tuple[Prediction, ...] = ()
    alarms: tuple[Alarm, ...] = ()
    fault: Fault | None = None
    delivery: Delivery | None = None
    quick_layer: str = ""


class OwnFleet:
    """See `Fleet`. Its times are those of the device's clock."""

    def __init__(self, agent: ShownNode, log: Path, *, shows_readings: bool = False) -> None:
        """log: the node's event log.  shows_readings: the present ones of its addresses."""
        self._context = agent.context
        self._machines = agent.machines
        self._shows_readings = shows_readings
        self._peers = agent.peers
        self._jobs = agent.jobs
        self._read = agent.vitals_report.read
        self._releases = agent.vitals_report.releases
        self._history = LogHistory(log)
        self._seen = dict.fromkeys(self._machines, _Seen())
        self._notes: list[Note] = []
        self._words: tuple[str, ...] = ()
        self._store_problem: tuple[str, str] | None = None
        self._changed = trio.lowlevel.ParkingLot()

    async def run(self) -> None:
        """Follow the node until cancelled."""
        async with trio.open_nursery() as nursery:
            for machine in self._machines.values():
                nursery.start_soon(self._follow, machine, machine.fault_changed)
                if machine.alarms is not None:
                    nursery.start_soon(self._follow, machine, machine.alarms.changed)
                    nursery.start_soon(self._follow, machine, machine.alarms.desk.changed)
            if self._shows_readings and self._context.job.recorders:
                nursery.start_soon(self._follow_readings)
            await self._look_regularly()

    async def _follow(self, machine: Machine, changed: Callable[[], Awaitable[None]]) -> None:
        """Alarms and faults do not wait for the next look, which can take long."""
        while True:
            await changed()
            self._update(machine)

    def _update(self, machine: Machine, **found: Any) -> None:
        before = self._seen[machine.name]
        alarms = machine.alarms.shown if machine.alarms else ()
        delivery = machine.alarms.desk.delivery if machine.alarms else None
        self._seen[machine.name] = attrs.evolve(
            before, alarms=alarms, fault=machine.fault, delivery=delivery, **found
        )
        if not found or self._seen[machine.name] != before:  # without any, it can be a silence
            self._changed.unpark_all()

    async def _follow_readings(self) -> None:
        before = None
        recorders = self._context.job.recorders.values()
        while True:
            feeds = (feed for each in recorders for feed in each.listener.feeds)
            now: list[object] = [(each.messages, each.connected_s) for each in feeds]
            now += [each.replacements.questions for each in recorders]
            if now != before:
                self._changed.unpark_all()
            before = now
            await trio.sleep(READINGS_S)

    async def _look_regularly(self) -> None:
        while True:
            await self._look_at_stores()
            notes = await self._context.run_blocking(self._history.read)
            layers = (report_quick_layer(job.answering) for job in self._jobs)
            layer_note = next((layer.note for layer in layers if layer), "")
            for machine in self._machines.values():
                vitals = await self._read(machine)
                newest = await machine.newest()
                predictions = newest.predictions if newest else ()
                self._update(
                    machine, vitals=vitals, predictions=predictions, quick_layer=layer_note
                )
            if (notes, self._machines.words) != (self._notes, self._words):
                self._words = self._machines.words
                self._notes = notes
                self._changed.unpark_all()
            await trio.sleep(LOOK_S)

    async def _look_at_stores(self) -> None:
        problems = store_problems(self._context.config.state)
        problem = await self._context.run_blocking(lambda: next(problems, None))
        if problem != self._store_problem:
            self._store_problem = problem
            self._changed.unpark_all()

    def view(self) -> FleetView:
        now_s = self._context.environment.wall_clock()
        targets = (each.task.targets for each in self._machines.first.predictions)
        spent = report_privacy(self._jobs)
        return FleetView(
            cluster=self._context.agreement.cluster,
            now_s=now_s,
            devices=sort_devices(self._show(each, now_s) for each in self._machines.values()),
            classes=tuple(dict.fromkeys(x for each in targets if each for x in each.classes)),
            words=self._machines.words,
            privacy=f"Differential privacy: at most {spent.spending()}." if spent else "",
        )

    def _show(self, machine: Machine, now_s: float) -> DeviceView:
        context = machine.context
        seen = self._seen[machine.name]
        certificate = context.credentials.certificate
        progress = context.progress
        device = Device(
            certificate.name,
            certificate.serial,
            certificate.roles,
            certificate.not_after_s,
            heard_s=now_s,
            vitals=seen.vitals,
            trend=self._history.trend,
            predictions=seen.predictions,
            report=DeviceReport(releases=self._releases()),
        )
        has_others = any(self._peers.counts().values())
        state = judge(seen.vitals, is_seed=certificate.is_seed, has_others=has_others)
        if context.credentials.is_revoked:
            state = REVOKED
        elif state.condition not in PROBLEMS:
            state = judge_certificate(certificate.not_after_s, now_s) or state
            for outage in context.observer.outages.values():
                state = State(Condition.TROUBLED, *outage)
        details = context.unknown_classes, context.column_problems, progress.silences
        state = detailed(
            state,
            *details,
            progress.source_problems,
            self._context.progress.growth,
            class_command=context.class_command,
        )
        if context.definitions is not None:
            state = context.definitions.explain(state)
        if context.joining is not None:
            state = context.joining.explain(state)
        if self._store_problem and not state.problem:
            # The condition stays, so /healthz does not fail for a node that works.
            state = State(state.condition, *self._store_problem)
        mesh = self._peers.mesh
        living = {each.name for each in mesh.living + mesh.central + mesh.apart}
        shown = attrs.evolve(
            show_device(device, state, living),
            name=machine.title,
            device=certificate.name if context.machine or machine.title != machine.name else "",
            fault=seen.fault,
            alarms=seen.alarms,
            alarm_rules=machine.alarms.rules if machine.alarms else (),
            ended_alarms=machine.alarms.ended.of() if machine.alarms else (),
            silences=progress.silences,
            quick_layer=seen.quick_layer,
            delivery=machine.alarms.desk.delivery if machine.alarms else None,
        )
        if not self._shows_readings or (recorder := context.job.recorder) is None:
            return shown
        from gossipfl.sources.live.report import address_views, sensor_views

        return attrs.evolve(
            shown,
            sources=address_views(recorder),
            sensors=sensor_views(recorder),
            successions=recorder.replacements.questions,
        )

    async def changed(self) -> None:
        """Returns after the next change."""
        await self._changed.park()

    def notes(self, name: str) -> list[Note]:
        """The notes about this machine and its device."""
        is_known = self._machines.titled(name) is not None or name == self._context.name
        return [each for each in self._notes if is_known and each.machine in ("", name)]


class LogHistory:
    """The notes and the quality in an event log that grows."""

    def __init__(self, log: Path) -> None:
        self._reader = EventReader(log)
        self._summary = Summary(day_of)
        self.trend = Trend(distance_s=FIRST_S)

    def read(self) -> list[Note]:
        """Read new events. Returns all notes. It can block."""
        try:
            for event in self._reader.read():
                self._summary.add(event)
                if event["event"] == ROUND:
                    self._note_quality(event)
        except StateError:  # nothing has been written yet
            return []
        return self._summary.notes()

    def _note_quality(self, event: Mapping[str, Any]) -> None:
        for name in ("accuracy", "validation_loss"):
            if isinstance(value := event.get(name), float):
                self.trend.add(value, event["time_s"])
                return
