"""Combines the mDNS sightings of all interfaces to a list of peers."""

from collections.abc import Hashable, Iterator
from itertools import chain
from typing import Final

import attrs
from attrs import define, field

from gossipfl.transports.discovery import ADDRESSES_MAX, Announcement, Sighting
from gossipfl.transports.mdns_records import POINTER_TTL_S

PEERS_MAX: Final = 1024
# A query names the peers whose records have half of their lifetime left (RFC 6762, section 7.1).
KNOWN_S: Final = POINTER_TTL_S / 2
# A peer without packets for this time counts as gone. It is KNOWN_S and two hourly queries.
LIFE_S: Final = 9600.0
# If a peer is seen again after more than this time, one of the two nodes was disconnected. So it is
# reported again, to be dialled.
SILENCE_S: Final = 12.0
# Known peers in a query, so that it fits into one packet. Further ones only answer unnecessarily.
_NAMED_MAX: Final = 40


@define
class _Peer:
    """addresses: those that each of our ports has received last."""

    sighting: Sighting
    heard_s: float
    addresses: dict[Hashable, tuple[str, ...]] = field(factory=dict)


class MdnsPeers:
    """The peers of our cluster.

    others: whether nodes of another cluster or protocol version were seen.
    """

    def __init__(self, ours: Announcement) -> None:
        self._ours = ours
        self._peers: dict[str, _Peer] = {}
        self.others = False

    def __len__(self) -> int:
        return len(self._peers)

    def take(self, sighting: Sighting, port: Hashable, now_s: float) -> Iterator[Sighting]:
        """The sighting with the peer's addresses on all ports, if it is news."""
        ours = self._ours
        if not sighting.present:
            yield from self._forget(sighting.instance)
        elif (sighting.cluster_tag, sighting.version) != (ours.cluster_tag, ours.version):
            self.others = True
        elif sighting.instance in self._peers or len(self._peers) < PEERS_MAX:
            yield from self._note(sighting, port, now_s)

    def known(self, now_s: float, within_s: float) -> dict[str, int]:
        """The peers seen within `within_s` seconds, for a query."""
        found = [
            (instance, POINTER_TTL_S - int(now_s - peer.heard_s))
            for instance, peer in self._peers.items()
            if now_s - peer.heard_s < within_s
        ]
        return dict(found[-_NAMED_MAX:])

    def is_our_turn(self, turn: int) -> bool:
        """Whether this numbered turn is ours, if this node and its peers take them in order."""
        rank = sum(instance < self._ours.instance for instance in self._peers)
        return turn % (len(self._peers) + 1) == rank

    def expire(self, now_s: float) -> Iterator[Sighting]:
        """Remove peers that have left without a goodbye."""
        for instance, peer in list(self._peers.items()):
            if now_s - peer.heard_s > LIFE_S:
                for sighting in self._forget(instance):
                    yield attrs.evolve(sighting, has_expired=True)

    def _note(self, sighting: Sighting, port: Hashable, now_s: float) -> Iterator[Sighting]:
        peer = self._peers.pop(sighting.instance, None)
        was_silent = peer is None or now_s - peer.heard_s > SILENCE_S
        if peer is None:
            peer = _Peer(sighting, now_s)
        self._peers[sighting.instance] = peer  # keeps the dictionary in order of the last packet
        peer.heard_s = now_s
        peer.addresses[port] = sighting.addresses
        # Those of this port are valid now, so they come first.
        united = chain(sighting.addresses, *peer.addresses.values())
        addresses = [*dict.fromkeys(united)][:ADDRESSES_MAX]
        if was_silent or set(addresses) != set(peer.sighting.addresses):
            peer.sighting = attrs.evolve(sighting, addresses=tuple(addresses))
            yield peer.sighting

    def _forget(self, instance: str) -> Iterator[Sighting]:
        peer = self._peers.pop(instance, None)
        if peer is not None:
            yield attrs.evolve(peer.sighting, addresses=(), present=False)
