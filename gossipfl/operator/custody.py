"""Gives a node the cluster's signing key, if that is on its computer.

Any node can have the key beside it, or get and lose it while it runs. Only then does it import the
operator's code.
"""

from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

import trio

from gossipfl.common.files import write_private
from gossipfl.errors import ConfigError, GossipFLError
from gossipfl.operator.invitations.hook import InvitationHook
from gossipfl.operator.places import INVITING, NODES, find_directory, is_directory_of, read_path
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.status_socket import Answer
from gossipfl.transports.base import Link

if TYPE_CHECKING:
    from gossipfl.node.device import Device


class Custody:
    """directory: the operator's directory of the device's cluster, or None."""

    def __init__(self, device: "Device") -> None:
        self._device = device
        self._appointed = trio.Event()
        self._invitations = InvitationHook(device, lambda: self.directory)
        self.directory = find_directory(device.home, device.credentials.authority)
        if self.directory is not None:
            with suppress(GossipFLError, OSError):  # it can be read-only
                self._register_in(self.directory)
            device.take_weights(self.directory)

    async def run(self) -> None:
        """Do the duties of a node with the key for as long as it is here. Runs until cancelled."""
        while True:
            appointed = self._appointed
            if self.directory is None:
                await appointed.wait()
                continue
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._serve, self.directory)
                await appointed.wait()
                nursery.cancel_scope.cancel()

    async def _serve(self, directory: Path) -> None:
        from gossipfl.operator.duties import run_duties

        await run_duties(directory, self._device)
        if not is_directory_of(directory, self._device.credentials.authority):
            self.directory = None

    async def answer(self, link: Link, knock: bytes) -> None:
        """Serve a link that began with this knock. Never raises for the peer's faults."""
        await self._invitations.answer(link, knock)

    async def appoint(self, directory: str = "") -> Answer:
        """Use this operator's directory from now on, also after a restart.

        The answer has the node's `addresses` and the `Terms`, or an `error`.
        It is empty until the node listens.
        """
        path = Path(str(directory))
        agent = self._device.agent
        if agent is None or not agent.peers.handshakes.port:
            return {}
        try:
            await self._device.run_blocking(self._note, path)
            terms = await self._device.run_blocking(_read_terms, path)
        except (GossipFLError, OSError) as error:
            return {"error": str(error)}
        if path != self.directory:
            self.directory = path
            self._appointed.set()
            self._appointed = trio.Event()
        return {"addresses": list(agent.network.addresses()), "terms": terms}

    def _note(self, directory: Path) -> None:
        if not is_directory_of(directory, self._device.credentials.authority):
            raise ConfigError("it is in another cluster")
        self._register_in(directory)
        write_private(self._device.home.path / INVITING, bytes(directory))

    def _register_in(self, directory: Path) -> None:
        """Let the operator's commands find this node."""
        entry = Home(directory / NODES).path / str(self._device.credentials.certificate.serial)
        state = self._device.home.path.absolute()
        if read_path(entry) != state:
            write_private(entry, bytes(state))


def _read_terms(directory: Path) -> object:
    """So that the command that invites need not load the model."""
    from gossipfl.operator.directory import Operator
    from gossipfl.operator.invitations.terms import read_terms

    return read_terms(Operator(directory))
