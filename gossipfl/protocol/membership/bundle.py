"""Bundles announcements, so that a neighbour receives one message instead of many.

When many members start together, each has news about all others. Single messages would then cost
more than everything else that the nodes send.
"""

import math

from attrs import define, field

from gossipfl.errors import Untrusted
from gossipfl.protocol.membership.effects import Send
from gossipfl.protocol.membership.records import Id, read_obituary
from gossipfl.protocol.wire.messages import MEMBERS_MAX, RECORDS_MAX, Members, Message


@define
class _Waiting:
    """Announcements for one neighbour: ids with their newest incarnations, and obituaries."""

    since_s: float
    known: dict[Id, int] = field(factory=dict)
    obituaries: dict[bytes, None] = field(factory=dict)  # an ordered set

    def add(self, message: Members) -> None:
        for member, incarnation in message.known:
            self.known[member] = max(incarnation, self.known.get(member, 0))
        self.obituaries |= dict.fromkeys(message.obituaries)

    def discard(self, message: Members) -> None:
        for member, incarnation in message.known:
            if self.known.get(member) == incarnation:
                del self.known[member]
        if self.obituaries and message.obituaries:
            deaths = set(map(_death_in, message.obituaries))
            others = (blob for blob in self.obituaries if _death_in(blob) not in deaths)
            self.obituaries = dict.fromkeys(others)

    def messages(self) -> list[Members]:
        """The announcements in as few messages as possible."""
        known = list(self.known.items())
        obituaries = list(self.obituaries)
        places = range(max(-(-len(known) // MEMBERS_MAX), -(-len(obituaries) // RECORDS_MAX)))
        return [
            Members(
                known=tuple(known[MEMBERS_MAX * i : MEMBERS_MAX * (i + 1)]),
                obituaries=tuple(obituaries[RECORDS_MAX * i : RECORDS_MAX * (i + 1)]),
            )
            for i in places
        ]


class Bundle:
    """The announcements that wait for each neighbour."""

    def __init__(self) -> None:
        self._waiting: dict[Id, _Waiting] = {}

    def __len__(self) -> int:
        return len(self._waiting)

    @property
    def since_s(self) -> float:
        """When the longest wait began. Infinite if nothing waits."""
        return min((waiting.since_s for waiting in self._waiting.values()), default=math.inf)

    def add(self, to: Id, message: Message, now_s: float = 0.0) -> bool:
        """Keep a message that contains only announcements. Returns False for others, which are
        sent directly.
        """
        if not isinstance(message, Members):
            return False
        if message.asks or message.wanted or message.records:
            return False
        if any(accused == to for accused, _ in map(_death_in, message.obituaries)):
            return False  # the accused member has to refute it soon
        self._waiting.setdefault(to, _Waiting(now_s)).add(message)
        return True

    def note_received(self, peer: Id, message: Message) -> None:
        """A neighbour does not need the announcements that it has sent itself."""
        waiting = self._waiting.get(peer)
        if waiting is None or not isinstance(message, Members):
            return
        waiting.discard(message)
        if not waiting.known and not waiting.obituaries:
            del self._waiting[peer]

    def take_for(self, peer: Id) -> list[Members]:
        """Remove and return the messages for one neighbour."""
        waiting = self._waiting.pop(peer, None)
        return [] if waiting is None else waiting.messages()

    def take(self, now_s: float = math.inf, held_s: float = 0.0) -> list[Send]:
        """Remove and return the messages of all neighbours that have waited for `held_s`."""
        due = [to for to, waiting in self._waiting.items() if waiting.since_s + held_s <= now_s]
        return [Send(to, message) for to in due for message in self.take_for(to)]


def _death_in(blob: bytes) -> tuple[bytes, int]:
    """Several neighbours of a member can sign an obituary for the same death."""
    try:
        obituary = read_obituary(blob)
    except Untrusted:
        return blob, -1
    return obituary.accused, obituary.incarnation
