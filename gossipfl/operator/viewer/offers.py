"""What members say about definitions: which one they hold, and which columns they offer."""

from collections.abc import Mapping, Sequence
from typing import Final

import trio
from attrs import frozen

from gossipfl.cluster.groups import Group
from gossipfl.cluster.offer import decode_offer, hidden_columns
from gossipfl.errors import RemoteProtocolError
from gossipfl.gossip.links.mesh import Mesh, Neighbour
from gossipfl.operator.definitions.summed_ranges import states_of
from gossipfl.protocol.groups.ranges import next_call
from gossipfl.protocol.wire.definitions import ClassesWanted, Offer, OfferWanted
from gossipfl.protocol.wire.messages import Message

# Seconds that a member can take to read its rows.
ANSWER_S: Final = 20.0


@frozen
class Standing:
    """number: of the newest definition that a member holds, or 0.

    is_used: whether it runs that model. False also while it switches.
    """

    name: str
    number: int
    is_used: bool


class Offers:
    """Requests the offers of linked members."""

    def __init__(self, mesh: Mesh) -> None:
        self._mesh = mesh
        self._waiting: dict[Neighbour, trio.Event] = {}
        self._found: dict[str, bytes] = {}
        self._lock = trio.Lock()

    async def collect(self, groups: Sequence[Group] = (), targets: bytes = b"") -> dict[str, bytes]:
        """The offers by the name of their device, without those that are empty or late.

        groups: those of secure aggregation. Each that has new readings adds up its ranges.
        targets: from `sign_targets`, or empty.
        """
        async with self._lock:
            self._found = {}
            await self._ask_all({each.name: OfferWanted() for each in self._mesh})
            calls: dict[str, Message] = {}
            for group in groups:
                if (states := states_of(group, self._found)) and (call := next_call(states)):
                    calls |= {name: call for _, _, name in group}
            if targets:
                hiding = (name for name, offer in self._found.items() if _hides_texts(offer))
                calls |= dict.fromkeys(hiding, ClassesWanted(targets))
            await self._ask_all(calls)
            return dict(sorted(self._found.items()))

    async def _ask_all(self, requests: Mapping[str, Message]) -> None:
        with trio.move_on_after(ANSWER_S):
            async with trio.open_nursery() as nursery:
                for neighbour in self._mesh:
                    if neighbour.name in requests:
                        nursery.start_soon(self._ask, neighbour, requests[neighbour.name])

    def take(self, neighbour: Neighbour, message: Offer) -> None:
        """Note an answer."""
        if message.body and neighbour in self._waiting:
            self._found[neighbour.name] = message.body
        self.unlinked(neighbour)

    def unlinked(self, neighbour: Neighbour) -> None:
        """No further answer will come."""
        if neighbour in self._waiting:
            self._waiting[neighbour].set()

    async def _ask(self, neighbour: Neighbour, request: Message) -> None:
        answered = self._waiting[neighbour] = trio.Event()
        try:
            with neighbour.ended_by_errors():
                await neighbour.send(request)
                await answered.wait()
        finally:
            del self._waiting[neighbour]


def _hides_texts(offer: bytes) -> bool:
    try:
        return bool(hidden_columns(decode_offer(offer)))
    except RemoteProtocolError:  # `read_offers` counts the device as absent
        return False
