"""A whole cluster of nodes in one process: the real code with virtual time and a network in memory.

The same seed gives the same run, event for event: keys, schedules, faults and choices follow from
it, no code runs in a thread, and no loop iterates over a set.
"""

import hashlib
import json
import os
import shutil
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, Final, NoReturn

import numpy as np
import trio
import trio.testing
from attrs import evolve, frozen
from numpy.typing import NDArray

from gossipfl.cluster.groups import Groups
from gossipfl.cluster.manifest import KIND, Manifest
from gossipfl.cluster.privacy.course import SALT_BYTES as COURSE_SALT_BYTES
from gossipfl.cluster.privacy.course import plan_course
from gossipfl.cluster.privacy.ledger import Account, Book, decode_account
from gossipfl.cluster.privacy.terms import STEPS
from gossipfl.cluster.privacy.used_rows import PrivacyRecords, UsedRows, decode_courses
from gossipfl.cluster.releases.envelope import encode_file
from gossipfl.cluster.releases.groups import compose_groups
from gossipfl.cluster.releases.publishing import Plan, compose, compose_course, compose_settings
from gossipfl.cluster.releases.release import SALT_BYTES, Release, sign_release
from gossipfl.cluster.releases.settings import change_settings, encode_settings
from gossipfl.common.arrays import decode_vector
from gossipfl.config import NodeConfig
from gossipfl.data.dataset import Dataset
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.schema import Schema
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.job import Job
from gossipfl.jobs.opening import seed_of_rows
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer.execution import predict
from gossipfl.microcontrollers.gateway.learner import DeviceLearner
from gossipfl.microcontrollers.gateway.service import DEVICE
from gossipfl.node.agent import Agent
from gossipfl.operator.viewer.fleet_history import History
from gossipfl.operator.viewer.viewer import Viewer
from gossipfl.protocol.coordinator.coordinator import Coordinator
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.protocol.gossip.link import LinkState
from gossipfl.protocol.membership.records import id_of
from gossipfl.protocol.security.admission import Admission
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.security.revocations import RevocationList, open_revocations
from gossipfl.protocol.wire.releases import MODEL, SETTINGS
from gossipfl.runtime.environment import Environment
from gossipfl.runtime.observer import Event, Observer, Sink
from gossipfl.runtime.state.opening import open_store
from gossipfl.runtime.state.saved import Saved
from gossipfl.runtime.state.store import Store
from gossipfl.sources.folder import Folder
from gossipfl.sources.registry import open_sources
from gossipfl.sources.training_rows import TrainingRows
from gossipfl.tasks.registry import task_of
from tests.simulation.device import START_S, Device, NodeInput
from tests.simulation.multicast import Multicast, MulticastDiscovery
from tests.simulation.pausing import PausingTransport
from tests.transports.memory import Faults, MemoryNetwork

Vector = NDArray[np.float32]
SEED: Final = int(os.environ.get("GOSSIPFL_TEST_SEED", "0"))
VALID_DAYS: Final = 10
# Six parameters of which two are sent; at half of them the control variate overshoots.
MANIFEST: Final = Manifest(
    cluster="simulated",
    schema=Schema(columns=("x", "y"), target="side", classes=("left", "right")),
    standardise="none",
    layers=(),
    training=TrainingSettings(learning_rate=0.2, local_steps=3, batch_size=8),
    keep_ratio=0.34,
)


class Cluster:
    """An authority, the devices that it admitted, and the network between them.

    near: another cluster on the same network, with an authority and a key of its own.
    round_s: processor seconds of a round. With 0.1, the default pace allows one round a second.
    settings: fields of NodeConfig for every node. All others have the defaults of the product.
    """

    def __init__(
        self,
        directory: Path,
        readings: list[NodeInput],
        *,
        seed: int = SEED,
        manifest: Manifest = MANIFEST,
        faults: Faults | None = None,
        near: Cluster | None = None,
        name: str = "node",
        round_s: float = 0.0,
        **settings: Any,
    ) -> None:
        # pytest shows this line on failure; all random numbers of a test follow from the variable.
        print(f"cluster of {len(readings)}: replay with GOSSIPFL_TEST_SEED={SEED}")
        self.rng = np.random.default_rng([seed, *name.encode()])
        self.manifest = manifest
        self.network = near.network if near else MemoryNetwork(self.rng.spawn(1)[0], faults)
        self.multicast = near.multicast if near else Multicast()
        self.trace: list[tuple[str, Event]] = []
        self._directory = directory
        self._settings = settings
        self._round_s = round_s
        self._authority = Authority.from_seed(self.rng.bytes(32))
        self._cluster_key = self.rng.bytes(32)
        self._signed_manifest = self._authority.sign(KIND, manifest.body)
        self.revocations = self._authority.revoke(RevocationList())
        self.devices = [self.admit(f"{name}-{i}", each) for i, each in enumerate(readings)]
        self._nursery: trio.Nursery | None = None

    def admit(
        self, name: str, readings: NodeInput, *, clock_s: float = 0.0, is_viewer: bool = False
    ) -> Device:
        """Create a device with a new certificate, valid from `clock_s` on; it is not started."""
        key = DeviceKey(self.rng.bytes(32))
        serial = 1 + int(self.rng.integers(2**31))
        roles = ("seed",) if isinstance(readings, CoordinatorSettings) else ("peer",)
        now_s = START_S + clock_s
        signed = self._authority.admit(
            name, key.public, roles, serial, now_s, VALID_DAYS, marks_viewer=is_viewer
        )
        admission = Admission(
            authority=self._authority.public,
            cluster_key=self._cluster_key,
            certificate=signed,
            manifest=self._signed_manifest,
            revocations=self.revocations,
        )
        home = self._directory / name / "0"
        home.mkdir(parents=True)
        config = NodeConfig(state=home, **self._settings)
        device = Device(name, key, admission, readings, home, config, self.manifest)
        if self._round_s:
            device.processor_clock = lambda: self._round_s * device.running.model.rounds
        return device

    @asynccontextmanager
    async def open(self) -> AsyncIterator[Cluster]:
        """Allow nodes to run inside this block; its end stops all that still run."""
        async with trio.open_nursery() as nursery:
            self._nursery = nursery
            try:
                yield self
            finally:
                nursery.cancel_scope.cancel()
                for device in self.devices:
                    device.gate.open()

    async def start(self, *devices: Device) -> None:
        """Start these devices, or all of them, and wait until each one listens."""
        assert self._nursery is not None
        for device in devices or tuple(self.devices):
            await self._nursery.start(self._live, device)

    async def _live(
        self, device: Device, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED
    ) -> None:
        device.powered, device.stopped = True, trio.Event()
        device.store, saved, _ = open_store(device.directory / "state.db", device.manifest.id)
        try:
            with trio.CancelScope() as device.scope:
                device.agent = Agent(self._context(device, device.store, saved))
                await device.agent.run(task_status=task_status)
        finally:
            device.agent = None
            device.store.close()
            device.stopped.set()

    def _context(self, device: Device, store: Store, saved: Saved, *sinks: Sink) -> JobContext:
        starts = [count] if (count := device.count("node.ready")) else []  # no nonce returns
        environment = Environment(
            transport=PausingTransport(self.network.transport(device.address), device.gate),
            discovery=MulticastDiscovery(self.multicast, device.address, lambda: device.powered)
            if device.config.mdns
            else None,
            run_blocking=device.run_blocking,
            observer=Observer(
                device.events.append,
                *sinks,
                lambda event: self.trace.append((device.name, event)),
                wall_clock=trio.current_time,
            ),
            rng=np.random.default_rng([int(self.rng.integers(2**32)), *device.key.public]),
            wall_clock=trio.current_time,
            processor_clock=device.processor_clock,
            interfaces=lambda: (),
            read_device=lambda _, unix_s: device.values(unix_s),
            random_bytes=np.random.default_rng([1, *device.key.public, *starts]).bytes,
        )
        job = self._job(device)
        is_proxy = isinstance(job.learner, DeviceLearner)
        return JobContext(
            config=device.config,
            credentials=device.credentials(),
            job=job,
            store=store,
            saved=saved,
            environment=environment,
            own_data=_OwnRows(device) if isinstance(device.readings, Dataset) else None,
            extra_links={DEVICE: job.learner.plan.replayed()} if is_proxy else {},
        )

    @asynccontextmanager
    async def watch(
        self, *peers: Device, clock_off_s: float = 0.0, **settings: Any
    ) -> AsyncIterator[Viewer]:
        """Run a viewer that first dials these peers."""
        addresses = tuple(peer.address for peer in peers)
        device = self.admit(f"viewer-{len(self.trace)}", Job(self.manifest), is_viewer=True)
        device.config = evolve(device.config, peer=addresses, mdns=False, **settings)
        device.clock_off_s += clock_off_s
        device.store, saved, _ = open_store(device.directory / "state.db", device.manifest.id)
        history = History(device.directory / "events.jsonl")
        async with trio.open_nursery() as nursery:
            viewer = Viewer(self._context(device, device.store, saved, history), history)
            nursery.start_soon(viewer.run)
            try:
                yield viewer
            finally:
                nursery.cancel_scope.cancel()
        device.store.close()

    def _job(self, device: Device) -> Job:
        """The learner of a test as it is, the coordinator of a seed, or readings with their
        folder.
        """
        if isinstance(device.readings, CoordinatorSettings):
            rng = self.rng.spawn(1)[0]
            coordinator = Coordinator(device.readings, device.manifest.parameters, rng)
            return Job(device.manifest, coordinator=coordinator)
        if isinstance(device.readings, Job):
            return device.readings
        if not isinstance(device.readings, Dataset):
            return Job(device.manifest, learner=device.readings)
        return self.job_with_rows(device, device.manifest)

    @staticmethod
    def job_with_rows(device: Device, manifest: Manifest) -> Job:
        records = open_records(device) if manifest.privacy else None
        seed = seed_of_rows(manifest, device.key.public)
        readings = Readings(
            *(device.config.validation, device.config.rows_max, seed),
            blind=records is not None,
            is_supervised=task_of(manifest.schema).is_supervised,
        )
        readings.add(device.readings, "", newest_share=device.config.validation)
        folder = Folder(device.folder, manifest.schema) if device.folder else None
        sources = open_sources(device.config, manifest.schema) if device.config.data else {}
        return Job(manifest, sources, {"": TrainingRows(readings, folder, privacy=records)})

    async def stop(self, *devices: Device) -> None:
        """Stop these devices, or all of them, at the same moment, as SIGTERM does."""
        chosen = [each for each in devices or tuple(self.devices) if each.agent is not None]
        for device in chosen:
            assert device.scope is not None
            device.scope.cancel()
            device.gate.open()
        for device in chosen:
            await device.stopped.wait()

    async def kill(self, device: Device) -> None:
        """Stop a device as `kill -9` does: the disk keeps its present state and no goodbye is
        sent.
        """
        image = device.directory.with_name(str(int(device.directory.name) + 1))
        device.powered = False
        shutil.copytree(device.directory, image, ignore=shutil.ignore_patterns("*-shm"))
        await self.stop(device)
        device.directory = image

    async def cut_power(self, *devices: Device) -> None:
        """Kill these devices, or all of them, at the same moment. Their memory is lost."""
        chosen = devices or tuple(self.devices)
        images = [each.directory.with_name(str(int(each.directory.name) + 1)) for each in chosen]
        for device, image in zip(chosen, images, strict=True):
            device.powered = False
            lost = shutil.ignore_patterns("*-shm", "working")
            shutil.copytree(device.directory, image, ignore=lost)
        await self.stop(*chosen)
        for device, image in zip(chosen, images, strict=True):
            device.directory = image

    def digest(self) -> str:
        """The hash of all events that the nodes have reported, in order."""
        return hashlib.sha256(json.dumps(self.trace).encode()).hexdigest()

    def wipe(self, device: Device) -> None:
        """Delete the stored state of a device; its key remains."""
        for file in device.directory.iterdir():
            file.unlink()

    def revoke(self, device: Device) -> bytes:
        """Add the device to the revocation list and return the signed list."""
        current = open_revocations(self.revocations, authority=self._authority.public)
        serial = device.credentials().certificate.serial
        self.revocations = self._authority.revoke(current, serial)
        return self.revocations

    def renew(self, device: Device) -> bytes:
        """A signed certificate of the device that is valid for a day longer."""
        known = device.credentials().certificate
        return self._authority.admit(
            known.name,
            known.public_key,
            known.roles,
            known.serial,
            known.not_before_s,
            VALID_DAYS + 1,
        )

    def release(self, number: int, model: Vector, plan: Plan) -> bytes:
        """The file of a release for all devices, as the operator's command writes it."""
        members = [id_of(device.key.public) for device in self.devices]
        salt = self.rng.bytes(SALT_BYTES)
        release, content = compose(number, self.manifest.id, model, members, salt, plan)
        return encode_file(sign_release(self._authority, release), content)

    def settings_release(
        self, number: int, plan: Plan, former: dict[str, Any] | None = None, **changes: Any
    ) -> bytes:
        """The file of a settings release; former: the changes of the settings in force before."""
        members = [id_of(device.key.public) for device in self.devices]
        both = self._changed(changes), self._changed(former or {})
        salt = self.rng.bytes(SALT_BYTES)
        release, _ = compose_settings(number, self.manifest.id, *both, members, salt, plan)
        return encode_file(sign_release(self._authority, release), b"")

    def course(
        self, number: int, *left_out: Device, steps: int = STEPS, salt: bytes = bytes(SALT_BYTES)
    ) -> bytes:
        """The file that starts a course with all devices but these and the seeds."""
        chosen = [device.credentials().certificate for device in self.devices]
        out = {device.key.public for device in left_out}
        members = [
            (each.serial, each.public_key)
            for each in chosen
            if not each.is_seed and each.public_key not in out
        ]
        course = plan_course(
            self.manifest.privacy, members, self.rng.bytes(COURSE_SALT_BYTES), steps
        )
        release = compose_course(number, self.manifest.id, course.body, salt)
        return encode_file(sign_release(self._authority, release), b"")

    def grouping(self, number: int, *groups: Sequence[Device], consent=()) -> bytes:
        """The file that forms these groups for secure aggregation."""

        def member(device):
            return device.credentials().certificate.serial, device.key.public, device.name

        members = tuple(tuple(map(member, group)) for group in groups)
        signed = Groups(members, tuple(member(each)[0] for each in consent))
        release = compose_groups(number, self.manifest.id, signed)
        return encode_file(sign_release(self._authority, release), b"")

    def _changed(self, changes: dict[str, Any]) -> bytes:
        return encode_settings(change_settings(self.manifest.training, changes))

    def withdrawal(self, number: int, withdraws: int, subject: int = MODEL) -> bytes:
        """The file that withdraws a release; a settings release returns to the settings of the
        manifest.
        """
        settings = self._changed({}) if subject == SETTINGS else b""
        release = Release(
            number=number,
            manifest_id=self.manifest.id,
            withdraws=withdraws,
            salt=bytes(SALT_BYTES),
            subject=subject,
            settings=settings,
            former=settings,
        )
        return encode_file(sign_release(self._authority, release), b"")

    def live_pairs(self) -> Iterator[tuple[Device, Device]]:
        """Pairs of running devices that both report a link between them."""
        running = [each for each in self.devices if each.agent is not None]
        near = {each.name: each.neighbours() for each in running}
        for i, one in enumerate(running):
            for other in running[i + 1 :]:
                if other.name in near[one.name] and one.name in near[other.name]:
                    yield one, other

    def groups(self) -> list[list[str]]:
        """The names of running devices, grouped by connection, direct or through others."""
        found: dict[str, list[str]] = {}
        for device in self.devices:
            if device.agent is not None:
                found[device.name] = [device.name]
        for one, other in self.live_pairs():
            if found[one.name] is not found[other.name]:
                found[one.name] += found[other.name]
                for name in found[other.name]:
                    found[name] = found[one.name]
        return [sorted(group) for name, group in found.items() if group[0] == name]

    def links(self, device: Device) -> dict[bytes, LinkState]:
        """The stored links of a cleanly stopped device, by the peer's key."""
        store, saved, _ = open_store(device.directory / "state.db", device.manifest.id)
        store.close()
        assert saved.rows == []
        return {peer: link for peer, (_, link) in saved.links.items()}

    def accuracy(self, device: Device, test: Dataset) -> float:
        """The accuracy of the device's averaged model on these readings."""
        answer = device.running.report_model()
        features = test.features
        if answer["mean"] is not None:
            mean, inverse = map(decode_vector, (answer["mean"], answer["inverse_deviation"]))
            features = (features - mean) * inverse
        scores = predict(device.manifest.model(), decode_vector(answer["average"]), features)
        return float((scores.argmax(1) == test.targets).mean())


class SteadyCluster(Cluster):
    """A round each second, on all rows: without the default pace, and without own models.

    The docstring of each file that uses it says why; see test_defaults.py.
    """

    def __init__(self, directory: Path, readings: list[NodeInput], **options: Any) -> None:
        steady = {"interval_s": 1.0, "resend_s": 3.0, "validation": 0.0}
        super().__init__(directory, readings, **steady | options)


def open_records(device: Device) -> PrivacyRecords:
    """What the device's disk has about its private steps."""
    path, rows = device.directory / "privacy.ledger", device.directory / "privacy.rows"
    account = decode_account(path.read_bytes(), path.name) if path.exists() else Account()
    courses = decode_courses(rows.read_bytes(), rows.name) if rows.exists() else {}
    return PrivacyRecords(Book(account, path.write_bytes), UsedRows(rows.write_bytes, courses))


async def settle() -> None:
    """Run all tasks that can run now, without advancing the virtual clock."""
    await trio.testing.wait_all_tasks_blocked()


@frozen
class _OwnRows:
    """The `OwnData` of a device whose rows are an array, and so have only the cluster's columns."""

    device: Device

    def read_changes(self) -> object:
        return None

    def read_tables(self) -> tuple[()]:
        return ()

    def results_path(self, *_: object) -> NoReturn:
        raise AssertionError("an array has no times")

    read_times = results_path

    def open_job(self, manifest: Manifest, _of_task: bytes | None) -> Job:
        return Cluster.job_with_rows(self.device, manifest)


async def until(condition: Callable[[], bool], *, within_s: float, every_s: float = 0.1) -> None:
    """Advance the virtual clock until the condition holds. Test an expensive one less often."""
    for _ in range(round(within_s / every_s)):
        if condition():
            return
        await trio.sleep(every_s)
    raise AssertionError(f"not within {within_s:g} virtual seconds")
