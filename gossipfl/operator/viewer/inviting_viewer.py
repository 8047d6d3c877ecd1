"""Lets a viewer answer invitations, on a computer that has the signing key but no node.

A viewer accepts no links. The members to which it links pass the invited devices on.
"""

from pathlib import Path
from typing import Final

import trio

from gossipfl.gossip.links.network import addresses_of
from gossipfl.node.device import Device
from gossipfl.operator.directory import Operator
from gossipfl.operator.invitations.hook import InvitationHook
from gossipfl.operator.viewer.viewer import Viewer
from gossipfl.protocol.invitations.passing import PERMIT_KIND
from gossipfl.runtime.status_socket import Answer
from gossipfl.transports.base import Link

# Seconds after its start in which a viewer finds the members, and between two looks.
SEARCH_S: Final = 15.0
LOOK_S: Final = 0.25
NO_MEMBER: Final = "no member answers"


class ViewerInviter:
    """The `KeyCustody` of a viewer's device.

    viewer: the one that runs there, or None before it does.
    answering: the number of invited devices that are served at the moment.
    """

    def __init__(self, operator: Operator, device: Device) -> None:
        self.viewer: Viewer | None = None
        self.answering = 0
        self._directory = operator.path.absolute()
        self._hook = InvitationHook(device, lambda: self._directory)
        self._has_searched = trio.Event()
        device.own_knocks.permit = operator.authority.sign(PERMIT_KIND, device.key.public)

    async def run(self) -> None:
        """Run until cancelled."""
        with trio.move_on_after(SEARCH_S):
            while self.viewer is None or not self.addresses():  # noqa: ASYNC110
                await trio.sleep(LOOK_S)
            await self.viewer.settle()  # the first member names the seeds
        self._has_searched.set()
        await trio.sleep_forever()

    async def find_addresses(self) -> list[str]:
        """`addresses`, after the search."""
        await self._has_searched.wait()
        return self.addresses()

    def addresses(self) -> list[str]:
        """Those of linked members that pass invited devices on: of a seed, of a node, and so on."""
        if self.viewer is None:
            return []
        links = self.viewer.links
        seeds: list[str] = []
        nodes: list[str] = []
        for member in links.mesh:
            kind = seeds if member.link.identity.is_seed else nodes
            kind += addresses_of(member, links.records.get(member.id))
        return [*dict.fromkeys((*seeds[:2], *nodes, *seeds))]

    async def answer(self, link: Link, knock: bytes) -> None:
        """Serve a link that began with this knock. Never raises for the peer's faults."""
        self.answering += 1
        try:
            await self._hook.answer(link, knock)
        finally:
            self.answering -= 1

    async def appoint(self, directory: str = "") -> Answer:
        """The `addresses` for an invitation, or an `error`. Empty while the viewer searches."""
        await trio.lowlevel.checkpoint()
        if Path(str(directory)) != self._directory:
            return {"error": "it shows another cluster"}
        if not self._has_searched.is_set():
            return {}
        addresses = self.addresses()
        return {"addresses": addresses} if addresses else {"error": NO_MEMBER}
