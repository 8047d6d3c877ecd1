"""One device in the gateway process: its agent, its service, and the operator's requests for it."""

from abc import ABC, abstractmethod
from functools import partial
from typing import Final

import attrs
import trio

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import Draft
from gossipfl.cluster.manifest import Manifest
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, StateError
from gossipfl.jobs.defined import PASS_ON_S, RETRY_S
from gossipfl.jobs.definitions import Definitions
from gossipfl.jobs.job import Job
from gossipfl.jobs.undefined import NoLearner
from gossipfl.microcontrollers.gateway.copies import is_copy, note_power_cut, stamp
from gossipfl.microcontrollers.gateway.learner import DeviceLearner, Proxy
from gossipfl.microcontrollers.gateway.register import ONE_SEAT, DeviceFolder
from gossipfl.microcontrollers.gateway.service import (
    DEVICE,
    DeviceService,
    LinkEnd,
    end_at,
    kept_keyring,
    restore_samples,
)
from gossipfl.microcontrollers.gateway.suitability import plan_for, served_plan
from gossipfl.microcontrollers.room import check_size
from gossipfl.node.agent import Agent
from gossipfl.node.device import Device
from gossipfl.protocol.gossip.scheme import Scheme
from gossipfl.runtime.environment import RunBlocking
from gossipfl.runtime.observer import Event, Observer, Sink
from gossipfl.runtime.service import running, wait_for_any
from gossipfl.runtime.state.saved import Saved
from gossipfl.runtime.state.store import Store
from gossipfl.transports.address import format_address, parse_address

POLL_S: Final = 2.0
# Of the device's public key; they seed the order of batches.
SEED_BYTES: Final = 4
AFTER_RESTORING: Final = (
    "the folder of this device was restored from a copy. Firmware without run ids gets replies "
    "again after a few minutes. If the device gets none then, give it a new code: gossipfl "
    "gateway enrol NAME"
)
AFTER_POWER_CUT: Final = (
    "the gateway has lost the last minutes, for example by a power cut. Firmware without run ids "
    "gets replies again after a few minutes"
)
NO_MODEL: Final = "the cluster has no model yet, or no member has sent it"


class Hosted(ABC):
    """Created in a worker thread, since it reads files.

    Then `service`, `run` and `close` are called once each, in the event loop.
    """

    def __init__(
        self,
        folder: DeviceFolder,
        store: Store,
        saved: Saved,
        observer: Observer,
        run_blocking: RunBlocking,
    ) -> None:
        self._folder = folder
        self._saved = saved
        self._observer = observer
        self._run_blocking = run_blocking
        self._service: DeviceService | None = None
        self._rotating = self._stamped = False
        # A power cut resets the counter, so two replies could be encrypted with one nonce. So the
        # disk has to know, before the first reply, that the gateway runs.
        self._had_power_cut = note_power_cut(folder.home, saved)
        store.outlast_power_cuts()

    @property
    def obstacle(self) -> str:
        """Why there is no service, or ""."""
        return ""

    @abstractmethod
    def service(self) -> DeviceService | None:
        """Creates the service, unless there is an `obstacle`. Raises StateError."""

    @abstractmethod
    async def run(self) -> str | None:
        """Runs until cancelled, the device is handed over, or the cluster has another model.

        Returns the address on which its node has listened, if it has one.
        """

    def close(self) -> None:
        """Releases what `run` has not, also if that was never called."""
        return

    def _make_service(self, end: LinkEnd, learner: DeviceLearner) -> DeviceService:
        self._journal = end.journal
        restore_samples(self._saved, learner, end.journal)
        keyring = kept_keyring(self._saved, self._folder.enrolment())
        restored = is_copy(self._folder.home, self._saved)
        if restored:
            advice = AFTER_POWER_CUT if self._had_power_cut else AFTER_RESTORING
            self._observer.emit("device.restored", advice=advice)
        self._service = DeviceService(end, learner, keyring, restored=restored)
        return self._service

    async def _watch_folder(self) -> None:
        """Carries out what `gossipfl gateway` commands request; returns when the device leaves."""
        is_admitted = self._folder.is_ready
        while self._folder.is_served:
            if self._folder.is_ready != is_admitted:  # it moves behind the gateway's seat
                return
            try:
                if self._service is not None:
                    await self._stamp(self._service)
                    self._take_enrolment(self._service)
                    self._rotate(self._service)
            except StateError as error:
                self._observer.emit("device.failed", reason=str(error))
            await trio.sleep(POLL_S)
        self._observer.emit("device.leaves")

    async def _stamp(self, service: DeviceService) -> None:
        """Stamps the folder once the counter is right.

        A stamp on an older copy would make it pass for the original after a crash.
        """
        if not self._stamped and not service.session.settling:
            self._journal.put(await self._run_blocking(stamp, self._folder.home))
            self._stamped = True

    def _take_enrolment(self, service: DeviceService) -> None:
        enrolled = self._folder.enrolment()
        if enrolled.identity.id != service.session.keyring.identity.id:
            service.enrol(enrolled)
            self._observer.emit("device.enrolled")

    def _rotate(self, service: DeviceService) -> None:
        if not self._folder.rotation_requested:
            return
        if not self._rotating:
            service.session.rotate()
            self._rotating = True
        elif not service.session.rotating:
            self._folder.clear_rotation()
            self._rotating = False
            key = service.session.keyring.identity.epoch
            self._observer.emit("device.rotated", key=key)


class HostedDevice(Hosted):
    """A device with its own certificate and node."""

    def __init__(
        self,
        folder: DeviceFolder,
        config: NodeConfig,
        *sinks: Sink,
        run_blocking: RunBlocking,
        takes_samples: bool,
    ) -> None:
        """takes_samples: the gateway accepts the device's samples and trains on them.

        Raises ConfigError, StateError or Untrusted if the device cannot be served.
        """
        self._device = device = Device(
            attrs.evolve(config, state=folder.home.path),
            *(partial(emit_named, folder.name, sink) for sink in sinks),
            run_blocking=run_blocking,
            opener=partial(_open_learner, takes_samples),
            may_move=False,  # without its database, the device's counters would begin again
        )
        super().__init__(folder, device.store, device.saved, device.observer, run_blocking)

    @property
    def obstacle(self) -> str:
        return obstacle_of(self._device)

    def service(self) -> DeviceService | None:
        device = self._device
        self._manifest_id = device.definitions.manifest_id
        self._agent = make_agent(device)
        learner = device.job.learner
        if not isinstance(learner, DeviceLearner):
            return None
        learner.plan = served_plan(learner.plan, device.definitions.joined)
        return self._make_service(end_at(self._agent), learner)

    async def run(self) -> str:
        changed = partial(wait_for_other_model, self._device.definitions, self._manifest_id)
        async with running(partial(self._device.live, self._agent), self._service):
            await wait_for_any(self._watch_folder, changed)
        return bound_address(self._agent)


def _open_learner(
    takes_samples: bool,
    config: NodeConfig,
    manifest: Agreement,
    own_key: bytes,
    observer: Observer,
) -> Job:
    if isinstance(manifest, Draft):
        return Job(manifest, learner=NoLearner())
    if manifest.has_groups:
        raise ConfigError(ONE_SEAT)
    plan = plan_for(manifest, config)
    assert isinstance(manifest, Manifest)
    if not takes_samples:
        check_size(manifest)
    seed = int.from_bytes(own_key[:SEED_BYTES], "big")
    return Job(manifest, learner=DeviceLearner(plan, Proxy(plan, seed) if takes_samples else None))


def emit_named(name: str, sink: Sink, event: Event) -> None:
    sink({**event, "device": name})


def make_agent(device: Device) -> Agent:
    """Lets the nodes of a gateway follow the definitions of their cluster.

    A node is opened again for each new first task. While no chip can train that task, the node runs
    without a model, so that it gets the next definition.

    It has a link for a chip also without one, because that tells others what it serves.
    """
    learner = device.job.learner
    scheme: Scheme = device.manifest.make_scheme()
    if isinstance(learner, DeviceLearner):
        scheme = learner.plan.replayed()
    return device.make_agent({DEVICE: scheme})


def bound_address(agent: Agent) -> str:
    """Where the next node should listen. Peers know this port, also if the system has chosen it."""
    host, _ = parse_address(agent.context.config.listen)
    return format_address(host, agent.peers.handshakes.port)


def obstacle_of(device: Device) -> str:
    """Why the node has no model for chips, or ""."""
    return "" if device.job.has_model else device.definitions.obstacle or NO_MODEL


async def wait_for_other_model(definitions: Definitions, present: bytes) -> None:
    """Returns when the first task is no longer the one with this id."""
    while definitions.manifest_id == present:
        with trio.move_on_after(RETRY_S):
            await definitions.changed.wait()
        await definitions.store_again()
    await trio.sleep(PASS_ON_S)
