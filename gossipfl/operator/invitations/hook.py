"""What each node has of invitations. It imports the operator's code only when it has to answer."""

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

import trio

from gossipfl.errors import GossipFLError
from gossipfl.transports.base import Link

if TYPE_CHECKING:
    from gossipfl.node.device import Device
    from gossipfl.operator.invitations.service import InvitationService


class InvitationHook:
    """Answers invited devices while the node has the cluster's signing key."""

    def __init__(self, device: "Device", directory: Callable[[], Path | None]) -> None:
        self._device = device
        self._directory = directory
        self._service: InvitationService | None = None
        self._opened: Path | None = None
        self._opening = trio.Lock()

    async def answer(self, link: Link, knock: bytes) -> None:
        async with self._opening:
            directory = self._directory()
            if directory != self._opened:
                self._opened = directory
                self._service = None
                if directory is not None:
                    with suppress(GossipFLError, OSError):  # the cluster is gone
                        self._service = await self._device.run_blocking(self._open, directory)
        if self._service is not None:
            await self._service.answer(link, knock)

    def _open(self, directory: Path) -> "InvitationService":
        from gossipfl.operator.directory import Operator
        from gossipfl.operator.invitations.book import Book
        from gossipfl.operator.invitations.service import InvitationService

        device = self._device
        return InvitationService(
            Book(Operator(directory)),
            observer=device.observer,
            run_blocking=device.run_blocking,
            flush_log=device.log.sync,
        )
