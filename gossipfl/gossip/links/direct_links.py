"""Replaces relayed links by direct ones, as soon as the network allows it.

The relayed link stays until the direct one has proved the same key. Then both ends keep the newer
link, as all releases do. An exchange that was open is repeated on it, and applied once.
"""

import math
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final

import trio
from attrs import Factory, define

from gossipfl.errors import ConfigError, PeerError, Untrusted
from gossipfl.gossip.links.discovery import Finder
from gossipfl.gossip.links.mesh import Mesh, Neighbour
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.wire.messages import Hello, Wish
from gossipfl.runtime.context import Context
from gossipfl.transports.base import Link, Transport
from gossipfl.transports.dialling import dial_any
from gossipfl.transports.relay import parse_relay_address
from gossipfl.transports.secure import SecureLink

# The pause between two attempts is this share of the link's age, so a short outage heals soon.
AGE_SHARE: Final = 0.25
# It lasts at least these seconds and probe intervals. They exceed `CROSSING_S`, before which an
# end could keep the older link.
PAUSE_MIN_S: Final = 10.0
PAUSE_MIN_PROBES: Final = 2
# It grows to these seconds, or to these probe intervals at the node's pace if that is longer.
PAUSE_MAX_S: Final = 600.0
PAUSE_MAX_PROBES: Final = 60
ATTEMPTS_MAX: Final = 4  # at a time


@define
class _Attempts:
    """Those for one relayed link.

    due_s: inf during an attempt.  foreign: addresses at which another device has answered.
    """

    due_s: float
    count: int = 0
    foreign: set[str] = Factory(set)


@define(eq=False)
class DirectLinks:
    """Both ends try, because a firewall can pass one direction only. Failures are not reported.

    serve: gets a link after its handshake, like that of a `Dialler`.
    may_dial: whether this node may be the one that has dialled the link to this neighbour.
    """

    _context: Context
    _peers: Finder
    _mesh: Mesh
    _transport: Transport
    _serve: Callable[[SecureLink[Certificate], Hello, str, Wish], Awaitable[None]]
    _may_dial: Callable[[Neighbour], bool] = lambda _: True
    _relayed: dict[Neighbour, _Attempts] = Factory(dict)
    _pending: int = 0

    async def run(self) -> None:
        """Run until cancelled."""
        async with trio.open_nursery() as nursery:
            while True:
                self._relayed = {
                    neighbour: self._relayed.get(neighbour) or _Attempts(self._next_s(neighbour))
                    for neighbour in self._mesh
                    if parse_relay_address(neighbour.link.peer) is not None
                }
                with trio.move_on_at(self._start_due(nursery)):
                    await self._mesh.changed.wait()

    def _start_due(self, nursery: trio.Nursery) -> float:
        """Start the attempts that are due. Returns the time of the next one."""
        for neighbour, attempts in sorted(self._relayed.items(), key=lambda item: item[1].due_s):
            if self._pending >= ATTEMPTS_MAX:
                break
            if attempts.due_s > trio.current_time():
                return attempts.due_s
            attempts.due_s = math.inf
            self._pending += 1
            nursery.start_soon(self._replace, neighbour, attempts)
        return math.inf

    def _next_s(self, neighbour: Neighbour) -> float:
        context = self._context
        probe_s = context.config.membership.probe_interval_s
        shortest_s = max(PAUSE_MIN_S, PAUSE_MIN_PROBES * probe_s)
        longest_s = max(PAUSE_MAX_S, PAUSE_MAX_PROBES * probe_s * context.progress.pace)
        now_s = trio.current_time()
        pause_s = min(max(AGE_SHARE * (now_s - neighbour.since_s), shortest_s), longest_s)
        return now_s + pause_s * float(context.rng.uniform(0.75, 1.25))

    async def _replace(self, neighbour: Neighbour, attempts: _Attempts) -> None:
        link = await self._dial(neighbour, attempts)
        if link is None:
            self._note_over(neighbour, attempts)
            return
        async with self._peers.handshakes.contain(link, dialled=True):
            shaken = await self._shake(link, neighbour, attempts)
            self._note_over(neighbour, attempts)
            if shaken is not None:
                secure, hello = shaken
                # After a loss, this address is dialled before the relay.
                self._peers.book.note_reached(hello.instance, hello.instance, link.peer)
                await self._serve(secure, hello, hello.instance, Wish.LINK)

    async def _dial(self, neighbour: Neighbour, attempts: _Attempts) -> Link | None:
        addresses = [
            address
            for address in self._peers.book.addresses_of(neighbour.hello.instance)
            if parse_relay_address(address) is None and address not in attempts.foreign
        ]
        if not addresses or not self._may_dial(neighbour):
            return None
        # An address that accepts connections and then fails must not hide the others.
        turn = attempts.count % len(addresses)
        attempts.count += 1
        timeout_s = self._context.config.handshake_timeout_s
        with suppress(PeerError, ConfigError), trio.move_on_after(timeout_s):
            return await dial_any(self._transport, addresses[turn:] + addresses[:turn])
        return None

    async def _shake(
        self, link: Link, neighbour: Neighbour, attempts: _Attempts
    ) -> tuple[SecureLink[Certificate], Hello] | None:
        """None unless this neighbour answers. Two sites can use the same private addresses."""
        try:
            secure, hello = await self._peers.handshakes.shake(link, Wish.LINK, key=neighbour.key)
        except Untrusted:
            attempts.foreign.add(link.peer)
            return None
        except PeerError, trio.TooSlowError:
            return None
        if secure.remote_static != neighbour.key:
            attempts.foreign.add(link.peer)
            return None
        return secure, hello

    def _note_over(self, neighbour: Neighbour, attempts: _Attempts) -> None:
        self._pending -= 1
        attempts.due_s = self._next_s(neighbour)
        self._mesh.announce_change()
