"""Delays the first exchanges of a node that was away, until it has the revocations that it missed.

Its first peer can be a revoked device that keeps silent about the list. So a second member has to
state its version of the list. The wait is bounded, because that peer can be the only one left.
"""

import math
from typing import Final

import trio

from gossipfl.gossip.links.mesh import LINKS_MAX, Neighbour
from gossipfl.gossip.links.peers import Peers
from gossipfl.protocol.membership.records import Id, Record
from gossipfl.runtime.context import Context

# Seconds without any link after which a running node has been away.
AWAY_S: Final = 30.0
# Seconds from the first link on. The least wait lets mDNS find members, and lets them dial.
HOLD_MIN_S: Final = 3.0
HOLD_MAX_S: Final = 15.0


class Hold:
    """Decides whether a new link has to wait."""

    def __init__(self, context: Context, peers: Peers) -> None:
        self._credentials = context.credentials
        self._peers = peers
        self._began_s = -math.inf
        self._versions: dict[Id, int] = {}
        self._known = self._records()

    def note_hello(self, neighbour: Neighbour) -> None:
        """A member has answered, whether or not its link is accepted."""
        now_s = trio.current_time()
        touch_s = max(self._credentials.linked_s, self._began_s)
        if not len(self._peers.mesh) and now_s - touch_s > AWAY_S:
            self._began_s = now_s
            self._versions.clear()
        if len(self._versions) < LINKS_MAX:
            self._versions[neighbour.id] = neighbour.hello.revocations

    def unlinked(self, neighbour: Neighbour) -> None:
        if not neighbour.is_held:
            self._credentials.linked_s = trio.current_time()
        if not len(self._peers.mesh):  # records expire while a node is away
            self._known = self._records() or self._known

    def applies_to(self, neighbour: Neighbour) -> bool:
        """Whether nothing about models or labels may pass between this node and the neighbour."""
        held_s = trio.current_time() - self._began_s
        if held_s >= HOLD_MAX_S:
            return False
        revocations = self._credentials.revocations
        stated = [version for id, version in self._versions.items() if id != neighbour.id]
        if stated:
            return max(stated) > revocations.version
        others = [
            record
            for record in self._known
            if record.id != neighbour.id and record.certificate.serial not in revocations.serials
        ]
        return bool(others) and (held_s < HOLD_MIN_S or any(map(self._may_answer, others)))

    def _may_answer(self, record: Record) -> bool:
        book = self._peers.book
        return bool(book.addresses(record.instance)) and not book.is_lost(record.instance)

    def _records(self) -> list[Record]:
        return [member.record for member in self._peers.overlay.members]
