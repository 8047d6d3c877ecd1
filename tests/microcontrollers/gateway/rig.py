"""Simulated devices that run the C library, and their agents, in virtual time.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import attrs
import trio

from gossipfl.cluster.manifest import Manifest
from gossipfl.config import NodeConfig
from gossipfl.data.dataset import Dataset
from gossipfl.learning.trainer.execution import predict
from gossipfl.microcontrollers.gateway.learner import DeviceLearner, Proxy
from gossipfl.microcontrollers.gateway.service import (
    DeviceService,
    end_at,
    kept_keyring,
    restore_samples,
)
from gossipfl.microcontrollers.gateway.suitability import plan_for
from gossipfl.microcontrollers.gateway.wires import ReceivedFrame
from gossipfl.protocol.devices.frames import FRAME_MAX
from gossipfl.protocol.devices.framing import Deframer, enframe
from gossipfl.protocol.devices.keyring import Keyring, keyring_of
from gossipfl.protocol.devices.keys import print_code
from gossipfl.runtime.state.opening import open_store
from gossipfl.runtime.state.saved import Saved
from tests.firmware.device import NEVER, Device
from tests.firmware.library import Firmware
from tests.simulation.cluster import MANIFEST, SteadyCluster
from tests.simulation.device import Device as Machine


@attrs.define(eq=False)
class SimulatedDevice:
    """A microcontroller whose frames go to `connected`, or are lost if that is None.

    sent_frames: every frame that it has sent.
    """

    chip: Device
    connected: Callable[[ReceivedFrame], None] | None = None
    sent_frames: list[bytes] = attrs.Factory(list)
    _incoming: bytes = b""
    _woken: trio.Event = attrs.Factory(trio.Event)
    _deframer: Deframer = attrs.Factory(lambda: Deframer(FRAME_MAX))

    async def run(self) -> None:
        elapsed_ms = 0
        while True:
            self._woken, incoming, self._incoming = trio.Event(), self._incoming, b""
            due_ms, content = self.chip.poll(elapsed_ms, incoming)
            for frame in self._deframer.feed(content):
                self.sent_frames.append(frame)
                if self.connected is not None:
                    self.connected(ReceivedFrame(frame, "air", self._reply))
            before_s = trio.current_time()
            with trio.move_on_after(float("inf") if due_ms == NEVER else due_ms / 1000):
                await self._woken.wait()
            await trio.lowlevel.checkpoint()
            elapsed_ms = round(1000 * (trio.current_time() - before_s))

    async def _reply(self, frame: bytes) -> None:
        self._incoming += enframe(frame)
        self.wake()

    def wake(self) -> None:
        """Polls the device at once."""
        self._woken.set()


class GatewayRig:
    """A cluster whose first nodes are the agents of devices, each given as readings or a chip."""

    def __init__(
        self,
        directory: Path,
        firmware: Firmware,
        devices: Sequence[Dataset | Device],
        nodes: list[Dataset],
        manifest: Manifest = MANIFEST,
        takes_samples: bool = False,
        **settings: Any,
    ) -> None:
        self.devices = [
            SimulatedDevice(
                Device(firmware, each.features, each.targets, chance=number)
                if isinstance(each, Dataset)
                else each
            )
            for number, each in enumerate(devices)
        ]
        self._codes = [bytes([number + 1] * 16) for number in range(len(devices))]
        self._firmware = firmware
        self._config = NodeConfig(**{"interval_s": 1.0, **settings})
        self.takes_samples = takes_samples
        learners = [self._learner(manifest) for _ in devices]
        self.cluster = SteadyCluster(directory, [*learners, *nodes], manifest=manifest, **settings)
        self.services: list[DeviceService] = []
        self._scopes: dict[int, trio.CancelScope] = {}

    def _learner(self, manifest: Manifest) -> DeviceLearner:
        plan = plan_for(manifest, self._config)
        return DeviceLearner(plan, Proxy(plan, 1) if self.takes_samples else None)

    def machine(self, number: int) -> Machine:
        """The simulated machine on which a device's agent runs."""
        return self.cluster.devices[number]

    async def start(self, nursery: trio.Nursery, nodes: Sequence[Machine] = ()) -> None:
        """Starts these nodes or all, and enrols and starts the devices."""
        nodes = nodes or self.cluster.devices[len(self.devices) :]
        if nodes:
            await self.cluster.start(*nodes)
        for number, device in enumerate(self.devices):
            await self.start_agent(nursery, number)
            assert device.chip.enrol(print_code(self._codes[number]))
            nursery.start_soon(device.run)

    async def start_agent(
        self, nursery: trio.Nursery, number: int, *, restored: bool = False
    ) -> DeviceService:
        """Starts a device's agent and service from the stored state."""
        machine = self.machine(number)
        keyring, saved = self.stored_keyring(number), self._saved(number)
        machine.readings = learner = self._learner(machine.manifest)
        await self.cluster.start(machine)
        restore_samples(saved, learner, machine.running.journal)
        service = DeviceService(end_at(machine.running), learner, keyring, restored=restored)
        self.services[number : number + 1] = [service]
        self.devices[number].connected = service.take
        nursery.start_soon(self._serve, number, service)
        return service

    def stored_keyring(self, number: int) -> Keyring:
        """The keyring that an agent would use if it started now."""
        return kept_keyring(self._saved(number), keyring_of(self._codes[number]))

    def _saved(self, number: int) -> Saved:
        machine = self.machine(number)
        store, saved, _ = open_store(machine.directory / "state.db", machine.manifest.id)
        store.close()
        return saved

    async def _serve(self, number: int, service: DeviceService) -> None:
        with trio.CancelScope() as self._scopes[number]:
            await service.run()

    async def kill_agent(self, number: int) -> None:
        """Ends an agent in the way `kill -9` does."""
        self.devices[number].connected = None
        self._scopes[number].cancel()
        await self.cluster.kill(self.machine(number))

    def accuracy(self, number: int, test: Dataset) -> float:
        """Accuracy of the anchor, with which the device itself classifies."""
        manifest = self.cluster.manifest
        anchor = self.devices[number].chip.vector("R", manifest.parameters)
        scores = predict(manifest.model(), anchor, test.features)
        return float((scores.argmax(1) == test.targets).mean())

    def exchanges(self, number: int) -> int:
        """Number of the device's exchanges in the gateway's status."""
        return int(self.services[number].status().exchanges)

    def events(self, number: int, event: str) -> list[dict[str, Any]]:
        """Events of one kind that were logged about a device."""
        return [each for each in self.machine(number).events if each["event"] == event]
