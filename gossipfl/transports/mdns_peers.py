"""Combines the mDNS packets from all interfaces to a list of peers."""

from collections.abc import Iterator
from typing import Final

import attrs
from attrs import define, field
from zeroconf import DNSIncoming

from gossipfl.transports.address import format_address
from gossipfl.transports.discovery import ADDRESSES_MAX, Announcement, Sighting
from gossipfl.transports.mdns_assembly import Assembly
from gossipfl.transports.mdns_records import OTHER_TTL_S, goodbyes_in, named_in

PEERS_MAX: Final = 1024
# A query names the peers whose records have half of their lifetime left (RFC 6762, section 7.1).
KNOWN_S: Final = OTHER_TTL_S / 2
# A peer without packets for this time counts as gone. It is KNOWN_S and two hourly queries.
LIFE_S: Final = 9600.0
# If a peer is seen again after more than this time, one of the two nodes was disconnected. So it is
# reported again, to be dialled.
SILENCE_S: Final = 12.0
# RFC 6762, section 10.2: the packets of one announcement on several interfaces arrive within a
# second.
_TOGETHER_S: Final = 1.0
# Known peers in a query, so that it fits into one packet. Further ones only answer unnecessarily.
_NAMED_MAX: Final = 40


@define
class _Peer:
    """addresses: each with the time until which it is valid."""

    sighting: Sighting
    heard_s: float
    addresses: dict[str, float] = field(factory=dict)


class MdnsPeers:
    """The peers of our cluster.

    others: whether nodes of another cluster or protocol version were seen.
    """

    def __init__(self, ours: Announcement) -> None:
        self._ours = ours
        self._peers: dict[str, _Peer] = {}
        self._assembly = Assembly()
        self.others = False

    def __len__(self) -> int:
        return len(self._peers)

    def take(
        self, response: DNSIncoming, source: str, zone: str, now_s: float
    ) -> Iterator[Sighting]:
        """The new sightings in a packet.

        source: the address of its sender. zone: that of the interface on which it arrived.
        """
        for instance in goodbyes_in(response):
            yield from self._forget(instance)
        ours = self._ours
        for sighting in self._assembly.take(response, zone, now_s):
            if sighting.instance == ours.instance:
                continue
            if (sighting.cluster_tag, sighting.version) != (ours.cluster_tag, ours.version):
                self.others = True
            elif sighting.instance in self._peers or len(self._peers) < PEERS_MAX:
                yield from self._note(sighting, source, now_s)

    def questions(self, response: DNSIncoming, now_s: float) -> Iterator[str]:
        """The names to ask for after `take`, because the packet has only parts of new nodes."""
        new = named_in(response) - self._peers.keys() - {self._ours.instance}
        return self._assembly.questions(new, now_s)

    def known(self, now_s: float, within_s: float) -> list[tuple[str, int]]:
        """The peers seen within `within_s` seconds, for a query."""
        found = [
            (instance, OTHER_TTL_S - int(now_s - peer.heard_s))
            for instance, peer in self._peers.items()
            if now_s - peer.heard_s < within_s
        ]
        return found[-_NAMED_MAX:]

    def expire(self, now_s: float) -> Iterator[Sighting]:
        """Remove peers that have left without a goodbye."""
        for instance, peer in list(self._peers.items()):
            if now_s - peer.heard_s > LIFE_S:
                for sighting in self._forget(instance):
                    yield attrs.evolve(sighting, has_expired=True)

    def _note(self, sighting: Sighting, source: str, now_s: float) -> Iterator[Sighting]:
        peer = self._peers.pop(sighting.instance, None)
        was_silent = peer is None or now_s - peer.heard_s > SILENCE_S
        if peer is None:
            peer = _Peer(sighting, now_s)
        self._peers[sighting.instance] = peer  # keeps the dictionary in order of the last packet
        for address, until_s in peer.addresses.items():
            if until_s - LIFE_S < now_s - _TOGETHER_S:
                peer.addresses[address] = min(until_s, now_s + _TOGETHER_S)
        peer.addresses |= dict.fromkeys(sighting.addresses, now_s + LIFE_S)
        peer.addresses = {each: s for each, s in peer.addresses.items() if s > now_s}
        peer.heard_s = now_s
        # The address from which it sends is reachable, so it comes first.
        port = sighting.addresses[0].rpartition(":")[2]
        best = format_address(source, int(port))
        addresses = sorted(peer.addresses, key=lambda each: (each != best, each))[:ADDRESSES_MAX]
        if was_silent or set(addresses) != set(peer.sighting.addresses):
            peer.sighting = attrs.evolve(sighting, addresses=tuple(addresses))
            yield peer.sighting

    def _forget(self, instance: str) -> Iterator[Sighting]:
        peer = self._peers.pop(instance, None)
        if peer is not None:
            yield attrs.evolve(peer.sighting, addresses=(), present=False)
