"""Starts the services that find peers, connect to them and serve their links."""

from collections.abc import Callable
from functools import partial

import trio

from gossipfl.gossip.links.address_watch import AddressWatch
from gossipfl.gossip.links.connector import Connector
from gossipfl.gossip.links.discovery import run_discovery
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.peers import MEMBERS, Peers
from gossipfl.gossip.links.search import Search
from gossipfl.gossip.links.session import Handlers, Sessions
from gossipfl.protocol.membership.records import Record
from gossipfl.runtime.context import Context
from gossipfl.runtime.service import run_together, running
from gossipfl.transports.address import parse_address
from gossipfl.transports.interfaces import ANY_HOST
from gossipfl.transports.relay import parse_relay_address


def addresses_of(member: Neighbour, record: Record | None) -> list[str]:
    """That of the link, and the member's own first choice, which may suit another site better."""
    announced = () if record is None else record.presence.addresses[:1]
    addresses = dict.fromkeys(filter(None, (member.address, *announced)))
    return [address for address in addresses if parse_relay_address(address) is None]


class Network:
    """The running part of a node's links; `Peers` holds what the node knows."""

    def __init__(
        self, context: Context, peers: Peers, handlers: Handlers, is_alone: Callable[[], bool]
    ) -> None:
        self.address_watch = AddressWatch(context, peers)
        self._context = context
        self._peers = peers
        self._sessions = Sessions(context, peers, handlers)
        self._connector = Connector(context, peers, self._sessions)
        self._search = Search(context, peers, is_alone)

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Run until cancelled. Peers can dial this node once this has started."""
        context = self._context
        peers = self._peers
        async with running(peers.membership, peers.relaying) as nursery:
            transport = peers.relaying.transport
            discovery = context.environment.discovery
            peers.address = await nursery.start(transport.serve, self._sessions.accept)
            host, port = self._bound()
            peers.handshakes.port = port
            now_s = trio.current_time()
            for number, peer in enumerate(self._named_peers()):
                peers.book.note(f"static-{number}", (peer,), now_s=now_s, wait_s=0.0, fixed=True)
            discover = None
            if discovery is not None:
                discover = partial(run_discovery, context, peers, discovery, host)
            await run_together(
                partial(self.address_watch.run, host, port),
                self._connector,
                self._search,
                discover,
                task_status=task_status,
            )

    def addresses(self) -> tuple[str, ...]:
        """Where an invited device reaches this node, once it listens: directly or by a seed.

        The most useful ones come first, because an invitation holds only three.
        """
        host, port = self._bound()
        direct = self.address_watch.direct(host, port, self._context.environment.interfaces())
        # Addresses of IPv6 would double the length of the line.
        own = [address for address in direct if not address.startswith("[")] or direct[:1]
        passing: list[str] = []
        for member in self._peers.mesh:
            if member.link.identity.is_seed:
                entry = self._peers.overlay.members.get(member.id)
                passing += addresses_of(member, None if entry is None else entry.record)
        return tuple(dict.fromkeys((*own[:1], *passing, *own[1:])))

    def _named_peers(self) -> tuple[str, ...]:
        """Those of the settings, and the inviting node until this one remembers a member."""
        named = self._context.config.peer
        inviter = self._context.environment.inviter_address
        if inviter is None or self._context.saved.kept.get(MEMBERS):
            return named
        return tuple(dict.fromkeys((*named, *inviter.split())))

    def _bound(self) -> tuple[str, int]:
        """The host and port at which this node listens.

        An empty host stands for all addresses of both IP versions. The port is 0 on transports
        without ports.
        """
        address = self._peers.address
        host, port = parse_address(address) if ":" in address else (address, 0)
        if host in ANY_HOST:
            host, _ = parse_address(self._context.config.listen)
        return host, port
