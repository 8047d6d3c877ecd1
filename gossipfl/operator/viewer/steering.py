"""What the operator can change from a viewer, where the authority key lies."""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

import trio

from gossipfl.cluster.releases.envelope import FILE_MAX
from gossipfl.cluster.releases.publishing import Plan
from gossipfl.errors import ConfigError, GossipFLError
from gossipfl.exports.model_files import read_model_file
from gossipfl.fleet.roster import Device
from gossipfl.node.dropped_files import DroppedFile
from gossipfl.node.opened_device import OpenedDevice
from gossipfl.operator import ledger
from gossipfl.operator.beside import local_addresses
from gossipfl.operator.directory import RELEASES, Operator
from gossipfl.operator.members.syncing import DirectorySync
from gossipfl.operator.releases.grouping import note_sent
from gossipfl.operator.releases.publishing import release_model, withdraw_release
from gossipfl.operator.viewer.receipts import Receipts
from gossipfl.operator.viewer.viewer import Viewer
from gossipfl.protocol.membership.records import id_of
from gossipfl.protocol.wire.releases import GROUPS

# Seconds between two looks at the cluster's directory, which other commands change.
LOOK_S: Final = 2.0


class OperatorSteering:
    """Signs with the authority key, and sends the result over the viewer's links at once."""

    def __init__(self, operator: Operator, viewer: Viewer, device: OpenedDevice) -> None:
        self._operator = operator
        self._viewer = viewer
        self._run_blocking = viewer.context.run_blocking
        self._sync = DirectorySync(operator, device, viewer.links.records.values)
        self._files = [
            DroppedFile(operator.path / ledger.FILE, ledger.BYTES_MAX, self._take_members)
        ]
        for name in RELEASES.values():
            self._files.append(DroppedFile(operator.path / name, FILE_MAX, viewer.take_release))
        self._lock = trio.Lock()
        viewer.delivery.has_key = True

    async def receipts(self) -> Receipts:
        """Merge the directory, and return what the members have confirmed of it."""
        await self._look()
        return self._viewer.links.receipts()

    async def _look(self) -> None:
        observer = self._viewer.context.observer
        async with self._lock:
            await self._sync.look()
            for each in self._files:
                if reason := await each.look(self._run_blocking):
                    observer.emit("operator.refused", file=each.path.name, reason=reason)
            if len(self._viewer.links.mesh) and (self._operator.path / RELEASES[GROUPS]).exists():
                with suppress(GossipFLError):  # devices check the consent in any case
                    await self._run_blocking(note_sent, self._operator)

    async def revoke(self, name: str) -> str:
        """Exclude a device from the cluster, with all its machines."""
        name = self._device_of(name)
        signed = await self._run_blocking(self._operator.revoke, name)
        await self._viewer.take_revocations(signed)
        return f"{name} is excluded. All devices learn this within seconds."

    async def renew(self, name: str) -> str:
        """Give a device a new certificate. It gets it now, or when it is back."""
        name = self._device_of(name)
        member, certificate = await self._run_blocking(self._operator.renew, name)
        is_sent = await self._viewer.renew(bytes.fromhex(member.public_key), certificate)
        if is_sent:
            return f"{name} has a new certificate."
        return f"{name} gets its new certificate when it is back."

    def _device_of(self, name: str) -> str:
        with suppress(ConfigError):  # the member list explains it better
            return self._viewer.roster.locate(name)[1]
        return name

    async def publish(self, model: str) -> str:
        """Release a model file of this computer, in the usual stages.  model: its path."""
        offers = await self._viewer.offers() if self._operator.manifest.pools_statistics else {}

        def compose() -> bytes:
            plan = Plan(unlabelled=self._viewer.roster.unlabelled())
            return release_model(self._operator, read_model_file(Path(model)), plan, offers)

        return await self._release(compose, "Release {number} is on its way to the first devices.")

    async def roll_back(self, number: str) -> str:
        """Withdraw this release of a model, if it is still that of `to_take_back`."""
        held = [each.held for each in self._viewer.links.receipts().members if each.held]
        compose = partial(withdraw_release, self._operator, held=held, meant=number)
        return await self._release(compose, "Release {withdraws} is withdrawn.")

    async def _release(self, compose: Callable[[], bytes], done: str) -> str:
        await self._viewer.take_release(await self._run_blocking(compose))
        newest = self._operator.newest_release()
        assert newest is not None
        return done.format(number=newest.number, withdraws=newest.withdraws)

    async def run(self) -> None:
        """Follow the cluster's directory, until cancelled.

        So `gossipfl cluster` and `gossipfl release` reach the devices without a copied file.
        """
        viewer = self._viewer
        while True:
            await self._look()
            if not len(viewer.links.mesh):
                await self.dial_local_node()
            await trio.sleep(LOOK_S)

    async def dial_local_node(self) -> None:
        """A node on this computer knows the other members, so neither --peer nor mDNS is needed."""
        if addresses := await local_addresses(self._operator):
            now_s = trio.current_time()
            self._viewer.links.book.note("local", addresses, now_s=now_s, wait_s=0.0, fixed=True)

    async def _take_members(self, _: bytes) -> None:
        for member in await self._run_blocking(lambda: self._operator.devices):
            device = Device(member.name, member.serial, tuple(member.roles))
            self._viewer.roster.note_admitted(id_of(bytes.fromhex(member.public_key)), device)
