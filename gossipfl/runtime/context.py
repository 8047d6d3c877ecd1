"""What all services of one node share, whatever the node learns from."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import TYPE_CHECKING, Final, Protocol

import numpy as np
import trio
from attrs import Factory, field, frozen

from gossipfl.cluster.agreement import Agreement
from gossipfl.config import NodeConfig
from gossipfl.fleet.viewers import viewer_instance
from gossipfl.protocol.gossip.allowance import Allowance
from gossipfl.protocol.gossip.scheme import Scheme
from gossipfl.protocol.membership.records import INSTANCE_BYTES
from gossipfl.protocol.wire.generation import marked_instance
from gossipfl.runtime.credentials import DeviceCredentials
from gossipfl.runtime.environment import Environment, RunBlocking
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.progress import Progress
from gossipfl.runtime.state.journal import Journal
from gossipfl.runtime.state.saved import Saved
from gossipfl.runtime.state.store import Store

if TYPE_CHECKING:
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.protocol.coordinator.coordinator import Coordinator
    from gossipfl.runtime.budget.daily_limit import DailyLimit


from gossipfl.common.conditions.language import Conditions, Pause
from gossipfl.common.conditions.values import DeviceValues
from gossipfl.transports.base import Link, Traffic

NO_LINKS: Final[Mapping[bytes, Scheme]] = MappingProxyType({})
# Seconds between two measurements. The node trains or pauses in between as before.
MEASURE_S: Final = 10.0


class _TrafficMeter:
    """Sums the traffic of open and closed links, as the transports count it."""

    def __init__(self) -> None:
        self._open: list[Link] = []
        self._closed = Traffic()

    def note_opened(self, link: Link) -> None:
        self._open.append(link)

    def note_closed(self, link: Link) -> None:
        """Keeps the final counts of a link."""
        self._open.remove(link)
        _add(self._closed, link.traffic)

    def total(self) -> Traffic:
        """All traffic since the node started."""
        total = Traffic()
        for part in (self._closed, *(link.traffic for link in self._open)):
            _add(total, part)
        return total


def _add(total: Traffic, part: Traffic) -> None:
    total.sent_bytes += part.sent_bytes
    total.received_bytes += part.received_bytes
    total.sent_frames += part.sent_frames
    total.received_frames += part.received_frames


class _DeviceGate:
    """Measures whether the conditions of `--train-when` apply, for all jobs of a node.

    Without conditions it measures nothing, and never pauses.
    """

    def __init__(self, conditions: Conditions | None, environment: Environment) -> None:
        self._conditions = conditions
        self._environment = environment
        self._gate = None
        if conditions is not None:
            from gossipfl.common.conditions.gate import Gate  # few devices need it

            self._gate = Gate(conditions)
        self._measured_s: float | None = None
        self._lock = trio.Lock()

    @property
    def pause(self) -> Pause | None:
        """Why the node does not train now; None if it may."""
        return None if self._gate is None else self._gate.pause

    async def measure(self) -> None:
        """Judge the device again, if that is due."""
        if self._gate is None or self._conditions is None:
            return
        environment = self._environment
        async with self._lock:
            now_s = trio.current_time()
            if self._measured_s is not None and now_s - self._measured_s < MEASURE_S:
                return
            sources = self._conditions.sources
            unix_s = environment.wall_clock()
            read = environment.read_device
            values: DeviceValues = await environment.run_blocking(read, sources, unix_s)
            unmeasured = self._conditions.unmeasured(values) if self._measured_s is None else ()
            for condition, reason in unmeasured:
                environment.observer.emit("training.unmeasured", condition=condition, reason=reason)
            self._measured_s = now_s
            self._gate.update(values, now_s)


class Role(Protocol):
    """The part of a `Job` that does not depend on its sources or its task."""

    @property
    def agreement(self) -> Agreement: ...
    @property
    def manifest(self) -> "Manifest | None": ...
    @property
    def coordinator(self) -> "Coordinator | None": ...
    @property
    def has_model(self) -> bool: ...
    @property
    def is_viewer(self) -> bool: ...


@frozen(eq=False, kw_only=True)
class Context:
    """Settings, identity, storage and I/O of a node. `JobContext` adds its sources and tasks.

    saved: what the store held when the node started.
    extra_links: exchange schemes of links outside the mesh, such as a gateway's devices, by name.
    is_drafted: whether the first model is from a definition, or awaits one.
    task: the name of a further job. Empty for the first job, whose context is that of the device.
    machine: the name of one of several machines. Empty in the context of the device.
    instance: random id of this run of the node, hexadecimal, as peers and topologies see it.
    daily_limit: enforces --bytes-per-day; None without it.
    allowance: bytes that exchanges may still send.
    """

    config: NodeConfig
    job: Role
    credentials: DeviceCredentials
    store: Store
    saved: Saved
    environment: Environment
    extra_links: Mapping[bytes, Scheme] = NO_LINKS
    is_drafted: bool = False
    task: str = ""
    machine: str = ""
    instance: str = field()
    journal: Journal = field()
    progress: Progress = Factory(Progress)
    traffic: _TrafficMeter = Factory(_TrafficMeter)
    daily_limit: "DailyLimit | None" = field()
    allowance: Allowance = field()
    gate: _DeviceGate = field()

    @instance.default
    def _draw_instance(self) -> str:
        if self.job.is_viewer:
            return viewer_instance(self.rng)
        random = self.rng.bytes(INSTANCE_BYTES)
        return marked_instance(random, self.own_key, is_chip=bool(self.extra_links))

    @journal.default
    def _open_journal(self) -> Journal:
        row_bytes = self.agreement.exchange_bytes
        position = self.saved.position
        run_blocking = self.run_blocking
        return Journal(self.store, position, run_blocking, self.observer, row_bytes)

    @daily_limit.default
    def _open_daily_limit(self) -> "DailyLimit | None":
        if self.config.bytes_per_day is None:
            return None
        from gossipfl.runtime.budget.daily_limit import DailyLimit

        return DailyLimit(self.config, self.environment, self.agreement.exchange_bytes)

    @allowance.default
    def _open_allowance(self) -> Allowance:
        if self.daily_limit is not None:
            return self.daily_limit.budget
        return Allowance(self.config.limits, trio.current_time())

    @gate.default
    def _open_gate(self) -> _DeviceGate:
        return _DeviceGate(self.config.conditions, self.environment)

    @property
    def own_key(self) -> bytes:
        """The device's public key."""
        return self.credentials.certificate.public_key

    @property
    def name(self) -> str:
        """The name of the machine, or else the device's name in its certificate."""
        return self.machine or self.credentials.certificate.name

    @property
    def is_seed(self) -> bool:
        """Whether the certificate grants the seed role."""
        return self.credentials.certificate.is_seed

    @property
    def agreement(self) -> Agreement:
        """What all members of the cluster have in common."""
        return self.job.agreement

    @property
    def observer(self) -> Observer:
        return self.environment.observer

    @property
    def rng(self) -> np.random.Generator:
        """The node's only source of chance."""
        return self.environment.rng

    @property
    def run_blocking(self) -> RunBlocking:
        """Runs a function off the event loop."""
        return self.environment.run_blocking
