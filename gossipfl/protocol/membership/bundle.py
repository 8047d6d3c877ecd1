"""Bundles announcements, so that a neighbour receives one message instead of many.

When many members start together, each has news about all others. Single messages would then cost
more than everything else that the nodes send.
"""

import math
from typing import Final

from attrs import field

from gossipfl.common.records import define
from gossipfl.errors import Untrusted
from gossipfl.protocol.membership.effects import Send
from gossipfl.protocol.membership.records import Id, read_obituary
from gossipfl.protocol.wire.messages import MEMBERS_MAX, RECORDS_MAX, Members, Message

# The most seconds for which announcements are held. Each node waits a random time, so most
# announcements cross a link only once. Obituaries can wait until they share a message.
RECORDS_HELD_S: Final = 40.0
OBITUARIES_HELD_S: Final = 300.0


@define
class _Waiting:
    """Announcements for one neighbour: ids with their newest incarnations, and obituaries."""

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
    """The announcements that wait for each neighbour.

    held_until_s: when they are due after a `hold`. Otherwise it is infinite.
    """

    def __init__(self) -> None:
        self.held_until_s = math.inf
        self._longest_s = math.inf
        self._waiting: dict[Id, _Waiting] = {}

    def __len__(self) -> int:
        return len(self._waiting)

    def add(self, to: Id, message: Message) -> bool:
        """Keep a message that contains only announcements. Returns False for others, which are
        sent directly.
        """
        if not isinstance(message, Members):
            return False
        if message.asks or message.wanted or message.records:
            return False
        if any(accused == to for accused, _ in map(_death_in, message.obituaries)):
            return False  # the accused member has to refute it soon
        self._waiting.setdefault(to, _Waiting()).add(message)
        return True

    def hold(self, now_s: float, share: float) -> None:
        """Set `held_until_s` after an `add`.  share: a random number from 0 to 1."""
        has_records = any(waiting.known for waiting in self._waiting.values())
        longest_s = RECORDS_HELD_S if has_records else OBITUARIES_HELD_S
        if longest_s < self._longest_s:
            self._longest_s = longest_s
            self.held_until_s = min(self.held_until_s, now_s + share * longest_s)

    def note_received(self, peer: Id, message: Message) -> None:
        """A neighbour does not need the announcements that it has sent itself."""
        if isinstance(message, Members) and peer in self._waiting:
            self._waiting[peer].discard(message)

    def take(self) -> list[Send]:
        """Remove and return all waiting messages."""
        waiting = self._waiting
        self._waiting = {}
        self.held_until_s = math.inf
        self._longest_s = math.inf
        return [Send(to, message) for to, each in waiting.items() for message in each.messages()]


def _death_in(blob: bytes) -> tuple[bytes, int]:
    """Several neighbours of a member can sign an obituary for the same death."""
    try:
        obituary = read_obituary(blob)
    except Untrusted:
        return blob, -1
    return obituary.accused, obituary.incarnation
