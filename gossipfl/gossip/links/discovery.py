"""Feeds the address book from mDNS."""

from typing import Final, Protocol

import trio

from gossipfl.gossip.links.handshake import Handshakes
from gossipfl.protocol.membership.book import AddressBook
from gossipfl.runtime.context import Context
from gossipfl.transports.discovery import (
    Announcement,
    Discovery,
    DiscoveryUnavailable,
    Sighting,
)

RETRY_S: Final = 5.0
# A viewer accepts no links. Its port is not announced.
SEARCHES_ONLY: Final = 1


class Finder(Protocol):
    """What takes the addresses: `Peers`, or those of a viewer."""

    book: AddressBook

    @property
    def handshakes(self) -> Handshakes: ...


async def run_discovery(context: Context, peers: Finder, discovery: Discovery, host: str) -> None:
    """Announce this node and note others, until cancelled.

    host: the address to announce; empty for all addresses of both IP versions.
    """
    seen: dict[str, tuple[str, ...]] = {}

    def note(sighting: Sighting) -> None:
        if not sighting.present:
            seen.pop(sighting.instance, None)
            # A silent member can be behind a partition, and must be dialled when that ends.
            if not (sighting.has_expired and peers.book.is_reported(sighting.instance)):
                peers.book.note_goodbye(sighting.instance)
            return
        # Two nodes that start together would dial each other: the one with the higher id waits.
        is_first = context.instance < sighting.instance
        wait_s = 0.0 if is_first else float(context.rng.uniform(0.3, 0.8))
        now_s = trio.current_time()
        peers.book.note(sighting.instance, sighting.addresses, now_s=now_s, wait_s=wait_s)
        if seen.get(sighting.instance) != sighting.addresses:
            seen[sighting.instance] = sighting.addresses
            context.observer.emit("peer.sighted", addresses=list(sighting.addresses))

    ours = Announcement(
        port=peers.handshakes.port or SEARCHES_ONLY,
        host=host,
        cluster_tag=context.credentials.cluster_tag,
        instance=context.instance,
    )
    reported = ""
    while True:
        try:
            await discovery.run(ours, note)
        except DiscoveryUnavailable as error:
            if str(error) != reported:
                reported = str(error)
                context.observer.emit("discovery.unavailable", error=reported)
            await trio.sleep(RETRY_S)
