"""A network in memory for tests, with delays, loss, reordering, duplicates and partitions.

It uses trio's clock, so with a MockClock a run takes no time. The same random seed gives exactly
the same run. For this, no code here iterates over a set or starts a background task.
"""

from contextlib import suppress

import numpy as np
import trio

from gossipfl.errors import ConfigError, Unreachable
from gossipfl.transports.base import (
    LINKS_MAX,
    Handler,
    Link,
    Reception,
    ReceptionStatistics,
    Transport,
)
from gossipfl.transports.faults import Conditions, Faults
from gossipfl.transports.memory_link import MemoryLink, memory_link_pair

_BACKLOG = 64


class MemoryNetwork(Conditions):
    """The participants by name, and the state of the paths between them."""

    def __init__(self, rng: np.random.Generator, faults: Faults | None = None) -> None:
        super().__init__(rng, faults)
        self._served: dict[str, trio.MemorySendChannel[MemoryLink]] = {}

    def transport(self, name: str, *, links_max: int = LINKS_MAX) -> MemoryTransport:
        """The transport of the participant `name`, which is also its address."""
        return MemoryTransport(self, name, links_max)

    def open_name(self, name: str) -> trio.MemoryReceiveChannel[MemoryLink]:
        """Accept links under this name. Raises ConfigError if it is in use."""
        if name in self._served:
            raise ConfigError(f"{name} is served already: use a different name for each node")
        self._served[name], incoming = trio.open_memory_channel[MemoryLink](_BACKLOG)
        return incoming

    def close_name(self, name: str) -> None:
        self._served.pop(name).close()

    async def connect(self, dialler: str, address: str) -> MemoryLink:
        """Open a link. It takes one round trip, like TCP. Raises Unreachable."""
        faults = self.faults_of(dialler, address), self.faults_of(address, dialler)
        await trio.sleep(sum(each.delay_s for each in faults))
        if self.is_cut(dialler, address) or address not in self._served:
            raise Unreachable(f"{address} does not answer: not served, or behind a partition")
        ours, theirs = memory_link_pair(self, dialler, address)
        try:
            self._served[address].send_nowait(theirs)
        except trio.WouldBlock:
            raise Unreachable(f"{address} does not answer: too many connections") from None
        return ours


class MemoryTransport(Transport):
    """The transport of one participant, created by `MemoryNetwork.transport`."""

    def __init__(self, network: MemoryNetwork, name: str, links_max: int) -> None:
        self._network = network
        self._name = name
        self._reception = Reception(links_max)

    def statistics(self) -> ReceptionStatistics:
        return self._reception.statistics()

    async def dial(self, address: str) -> Link:
        return await self._network.connect(self._name, address)

    async def serve(
        self, on_link: Handler, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED
    ) -> None:
        incoming = self._network.open_name(self._name)
        try:
            async with trio.open_nursery() as nursery:
                task_status.started(self._name)
                async for link in incoming:
                    nursery.start_soon(self._reception.host, link, on_link)
        finally:
            self._network.close_name(self._name)
            with suppress(trio.WouldBlock, trio.EndOfChannel):
                while True:  # links that were opened but not accepted
                    incoming.receive_nowait().close()
            incoming.close()
