"""The fleet's page for a swarm.

It shows the statuses that the swarm reads anyway. A viewer would get a report only every 90
seconds, and would add to the traffic that the swarm measures.
"""

import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import trio
from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.errors import ConfigError
from gossipfl.fleet.notes.notes import Note
from gossipfl.fleet.roster import Device, show_device
from gossipfl.fleet.states import SILENT, State, judge
from gossipfl.fleet.status import NodeStatus
from gossipfl.fleet.timeline import Timeline
from gossipfl.fleet.view import Condition, DeviceView, FleetView, sort_devices
from gossipfl.fleet.vitals import Exchanges, Vitals
from gossipfl.lab.swarm.swarm import Swarm
from gossipfl.monitoring.own_fleet import LogHistory
from gossipfl.monitoring.page.fleet_routes import FleetRoutes
from gossipfl.monitoring.page.server import PageServer
from gossipfl.monitoring.vitals_report import ACTIVITIES
from gossipfl.tasks.registry import task_of
from gossipfl.transports.address import is_loopback, parse_address

STARTING: Final = "The nodes are starting."


class SwarmPage:
    """A `Fleet`. Any thread can call `show`, `conclude` and `end`.

    tested_on: see `Timeline`. The curves then have the swarm's accuracies, not the nodes' own.
    """

    def __init__(self, tested_on: str = "") -> None:
        self.address = ""
        self._timeline = Timeline(has_target=True, tested_on=tested_on)
        self._view = FleetView(cluster="swarm", now_s=time.time(), devices=(), notice=STARTING)
        self._logs: dict[str, Path] = {}
        self._changed = trio.lowlevel.ParkingLot()
        self._loop = Future[trio.lowlevel.TrioToken]()
        self._serving = trio.CancelScope()

    @contextmanager
    def served(self, address: str) -> Iterator[None]:
        """Serve in a thread, because the page outlasts the swarm's loop. Raises ConfigError."""
        if address.isdecimal():
            address = f"127.0.0.1:{address}"
        host, port = parse_address(address)
        if not is_loopback(host):
            raise ConfigError(f"the page of a swarm is only for this computer: use --page {port}")
        with ThreadPoolExecutor(1) as pool:
            server = pool.submit(trio.run, self._serve, PageServer(address))
            try:
                wait([server, self._loop], return_when=FIRST_COMPLETED)  # type: ignore[arg-type]
                if server.done():
                    server.result()
                yield
            finally:
                if not server.done():
                    self._loop.result().run_sync_soon(self._serving.cancel)

    async def _serve(self, server: PageServer) -> None:
        routes = FleetRoutes(self, server.token, timeline=self._timeline).routes()
        with self._serving:
            async with trio.open_nursery() as nursery:
                self.address = await nursery.start(server.serve, routes)
                self._loop.set_result(trio.lowlevel.current_trio_token())

    def view(self) -> FleetView:
        return evolve(self._view, now_s=time.time())

    async def changed(self) -> None:
        await self._changed.park()

    def notes(self, name: str) -> list[Note]:
        return LogHistory(self._logs[name]).read() if name in self._logs else []

    def show(
        self, swarm: Swarm, statuses: Sequence[NodeStatus], scores: Mapping[str, float | None]
    ) -> None:
        """statuses: of all nodes that respond.  scores: the swarm's, by the names of nodes."""
        self._loop.result().run_sync_soon(self._update, swarm, statuses, scores)

    def conclude(self, sentence: str, errors: Mapping[str, tuple[float, float]]) -> None:
        """errors: each node's final share of wrong answers, with the cluster and alone."""

        def apply() -> None:
            self._timeline.conclusion = sentence
            for name, curve in self._timeline.curves.items():
                together, alone = errors[name]
                curve.points[-1] = curve.points[-1]._replace(together=together)
                curve.points = [point._replace(alone=alone) for point in curve.points]
            self._changed.unpark_all()

        self._loop.result().run_sync_soon(apply)

    def end(self) -> None:
        """The nodes have stopped."""

        def apply() -> None:
            self._timeline.has_ended = True
            self._changed.unpark_all()

        self._loop.result().run_sync_soon(apply)

    def _update(
        self, swarm: Swarm, statuses: Sequence[NodeStatus], scores: Mapping[str, float | None]
    ) -> None:
        now_s = time.time()
        manifest = swarm.manifest
        timeline = self._timeline
        timeline.hidden_by = manifest.protection.hiding("scores")
        if isinstance(manifest, Manifest):
            timeline.has_target = task_of(manifest.schema).is_supervised
        devices = {}
        for status in statuses:
            vitals = _vitals_of(status)
            if timeline.hidden_by:
                vitals = vitals.without_rows()
            drawn = vitals
            if timeline.tested_on:
                drawn = Vitals(accuracy=scores[status.name])
                # A second gain, on other rows, would seem to contradict the chart.
                vitals = evolve(vitals, gain=None)
            timeline.note(status.name, drawn, now_s)
            devices[status.name] = _show(status, vitals, now_s)
        if swarm.seed and any(swarm.seed.name in each.neighbours for each in devices.values()):
            seed = Device(swarm.seed.name, roles=("seed",), heard_s=now_s)
            devices[seed.name] = show_device(seed, State(Condition.SERVING), ())
        for before in self._view.devices:
            answers = before.name in devices
            if answers != before.is_current:
                timeline.mark(now_s, "back" if answers else "silent", before.name)
            if not answers:
                devices[before.name] = _as_silent(before)
        self._logs = {member.name: member.events for member in swarm.members}
        ordered = sort_devices(devices.values())
        self._view = FleetView(cluster=manifest.cluster, now_s=now_s, devices=ordered)
        self._changed.unpark_all()


def _vitals_of(status: NodeStatus) -> Vitals:
    job = status.job
    return Vitals(
        version=status.version,
        activity=ACTIVITIES.get(job.state),
        exchanging=Exchanges[status.mode.upper()],
        rounds=job.rounds,
        exchanges=job.exchanges + (job.group.sums if job.group else 0),
        sent_bytes=status.traffic.sent_bytes,
        received_bytes=status.traffic.received_bytes,
        accuracy=job.accuracy,
        error=job.error,
        loss=job.validation_loss,
        validation_rows=job.validation_rows,
        gain=job.gain,
        group=job.group.state if job.group else None,
        neighbours=tuple(each.name.encode() for each in status.neighbours),
    )


def _show(status: NodeStatus, vitals: Vitals, now_s: float) -> DeviceView:
    state = judge(vitals, is_seed=False, has_others=True)
    if status.watched.problems:
        first = status.watched.problems[0].value
        state = State(Condition.TROUBLED, first.problem, first.advice)
    device = Device(status.name, heard_s=now_s, vitals=vitals)
    return show_device(device, state, (each.name for each in status.neighbours))


def _as_silent(device: DeviceView) -> DeviceView:
    return evolve(
        device, condition=Condition.SILENT, problem=SILENT.problem, advice="", neighbours=()
    )
