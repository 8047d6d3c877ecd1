"""Whole devices of a cluster that begins without a file, in virtual time."""

import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import trio
import trio.lowlevel
from attrs import Factory, define, evolve

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import Draft, sign_definition
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.addresses import Addresses
from gossipfl.common.json_records import to_json
from gossipfl.config import NodeConfig, build_config
from gossipfl.data.cursors.files import is_still
from gossipfl.data.schema import Schema
from gossipfl.jobs.job import Job
from gossipfl.jobs.running import RunningJob
from gossipfl.node import device as device_module
from gossipfl.node import listeners, opened_device
from gossipfl.node.agent import Agent
from gossipfl.node.device import Device
from gossipfl.node.seeding import coordinator_opener
from gossipfl.operator.custody import Custody
from gossipfl.operator.directory import Operator
from gossipfl.operator.first_node import alone
from gossipfl.operator.first_node.founding import open_alone
from gossipfl.operator.viewer.fleet_history import History
from gossipfl.operator.viewer.viewer import Viewer
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.protocol.security.authority import Authority
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.observer import Event, Observer
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import take_admission
from gossipfl.sources.live.recorder import Recorder, make_recorders
from tests.simulation.cluster import MANIFEST, SEED
from tests.transports.memory import MemoryNetwork

# The system's clock stands at noon in UTC. Certificates and the rows of many tests follow from it.
NOW_S = 1_767_355_200


def manifest_of(*columns: str, **more: Any) -> Manifest:
    schema = Schema(columns=columns, target="side", classes=("left", "right"))
    return evolve(MANIFEST, **{"schema": schema, "standardise": "feature"} | more)


def _open_recorders(config: NodeConfig, name: str, observer: Observer, *_) -> dict[str, Recorder]:
    if not isinstance(config.data, Addresses):
        return {}
    start_s = time.time() // 60 * 60 - trio.current_time()

    def clock() -> float:
        return start_s + trio.current_time()

    return make_recorders(config, name, observer, clock=clock, run_blocking=run_inline)


def _is_still(changed_ns: int, now_s: float) -> bool:
    """The system dates files by the real clock. They count as written at NOW_S."""
    return is_still(min(changed_ns, NOW_S * 10**9), now_s)


async def _without_socket(*_: object) -> None:
    await trio.lowlevel.checkpoint()


@define(eq=False)
class Machine:
    name: str
    config: NodeConfig
    role: str
    events: list[Event] = Factory(list)
    device: Device | None = None
    is_first: bool = False
    has_custody: bool = False
    scope: trio.CancelScope = Factory(trio.CancelScope)
    stopped: trio.Event = Factory(trio.Event)

    @property
    def home(self) -> Home:
        return Home(self.config.state)

    @property
    def agent(self) -> Agent:
        assert self.device is not None
        assert self.device.agent is not None
        return self.device.agent

    def status(self) -> dict[str, Any]:
        return to_json(self.agent.report_status())

    def neighbours(self) -> set[str]:
        return {each.name for each in self.agent.peers.mesh}

    def runs(self, manifest: Manifest) -> bool:
        """Whether it has exchanged this model with another device."""
        job = self.job_of(manifest)
        if job is None:
            return False
        return job.model.mixer.applied > 0 and (self.role == "seed" or job.model.rounds > 0)

    def job_of(self, manifest: Manifest) -> RunningJob | None:
        return next((job for job in self.agent.jobs if job.context.agreement == manifest), None)

    def found(self, name: str) -> list[Event]:
        return [each for each in self.events if each["event"] == name]

    def write_rows(self, *columns: str) -> None:
        rows = np.random.default_rng([SEED, *self.name.encode()]).normal(size=(60, len(columns)))
        lines = [f"{','.join(map(str, row))},{'left' if row[0] < 0 else 'right'}" for row in rows]
        assert isinstance(self.config.data, Path)
        self.config.data.write_text("\n".join([",".join([*columns, "side"]), *lines, ""]))


class Drafted:
    """An operator with a draft. Each machine dials the one that was admitted before it."""

    def __init__(
        self, folder: Path, monkeypatch: pytest.MonkeyPatch, joined: Agreement | None = None
    ) -> None:
        """joined: what the join files have instead of a draft."""
        monkeypatch.setattr(time, "time", lambda: float(NOW_S))
        monkeypatch.setattr("gossipfl.sources.folder.is_still", _is_still)
        # Virtual time would not wait for a thread.
        monkeypatch.setattr(alone, "run_in_thread", run_inline)
        noise = np.random.default_rng(0).bytes
        monkeypatch.setattr("gossipfl.operator.first_node.hidden_scales.urandom", noise)
        monkeypatch.setattr("gossipfl.operator.first_node.private.mechanisms.urandom", noise)
        self.folder, self.machines = folder, list[Machine]()
        self.operator = Operator.create(
            folder / "operator", joined or Draft.of(MANIFEST.cluster, {})
        )
        self.authority = Authority.from_seed((folder / "operator" / "authority.key").read_bytes())
        self.network = network = MemoryNetwork(np.random.default_rng(SEED))
        monkeypatch.setattr(opened_device, "refuse_used_port", lambda _: None)
        monkeypatch.setattr(device_module, "TcpTransport", lambda at, **_: network.transport(at))
        monkeypatch.setattr(device_module, "WebTransport", lambda inner, *_: inner)
        monkeypatch.setattr(opened_device, "open_recorders", _open_recorders)
        monkeypatch.setattr(device_module, "interfaces", tuple)
        monkeypatch.setattr(device_module, "wait_for_change", trio.sleep)
        monkeypatch.setattr(listeners, "start_status", _without_socket)

    def admit(self, name: str, *columns: str, role: str = "peer", **settings: Any) -> Machine:
        given = {"state": str(self.folder / name), "listen": f"{name}:7411", "mdns": False}
        given |= {"peer": [f"{each.name}:7411" for each in self.machines[-1:]], "seed": SEED}
        if columns:
            given["data"] = str(self.folder / f"{name}.csv")
        machine = Machine(name, build_config(given | {"interval_s": 1.0} | settings, "test"), role)
        if columns:
            machine.write_rows(*columns)
        key = machine.home.device_key().public
        take_admission(machine.home, self.operator.admit(name, key, (role,)))
        self.machines += [] if role == "viewer" else [machine]
        return machine

    def found_by(self, name: str, **settings: Any) -> Machine:
        """A device that makes the cluster itself, in the place of the operator's."""
        given = {"state": str(self.folder / name), "listen": f"{name}:7411", "mdns": False}
        config = build_config(given | {"interval_s": 1.0, "seed": SEED} | settings, "test")
        open_alone(config)
        self.operator = Operator(Path(Home(config.state).own_cluster.read_text()))
        self.authority = Authority.from_seed((self.operator.path / "authority.key").read_bytes())
        self.machines.append(Machine(name, config, "peer", is_first=True))
        return self.machines[-1]

    def sign(self, number: int, *manifests: Manifest) -> bytes:
        return sign_definition(self.authority, number, *manifests)

    @asynccontextmanager
    async def open(self) -> AsyncIterator[None]:
        """Start all machines. The end of the block stops them."""
        async with trio.open_nursery() as self._nursery:
            self.start(*self.machines)
            try:
                yield
            finally:
                self._nursery.cancel_scope.cancel()

    def start(self, *machines: Machine) -> None:
        for machine in machines:
            seed = {"opener": coordinator_opener(CoordinatorSettings())}
            more: Any = seed if machine.role == "seed" else {}
            if machine.is_first:
                open_alone(machine.config)
            if machine.is_first or machine.has_custody:
                more["open_custody"] = Custody
            device = Device(machine.config, machine.events.append, run_blocking=run_inline, **more)
            machine.device = device
            device.agent = None if device.is_pending else device.make_agent()
            machine.scope, machine.stopped = trio.CancelScope(), trio.Event()
            self._nursery.start_soon(self._live, machine, device)

    async def _live(self, machine: Machine, device: Device) -> None:
        with machine.scope:
            await device.serve(device.agent)
        machine.stopped.set()

    async def stop(self, machine: Machine) -> None:
        machine.scope.cancel()
        await machine.stopped.wait()

    def watch(self, name: str = "laptop", role: str = "viewer", **settings: Any) -> Viewer:
        """A viewer that runs until the end of `open`."""
        config = self.admit(name, role=role, **settings).config
        device = Device(config, run_blocking=run_inline, opener=lambda _, found, *__: Job(found))
        viewer = Viewer(device.make_context(), History(device.home.events))
        self._nursery.start_soon(device.live, viewer)
        self.viewing_device = device
        return viewer
