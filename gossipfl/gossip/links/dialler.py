"""Dials entries of the address book, and notes in it how each attempt has ended."""

from collections.abc import Awaitable, Callable

import trio
from attrs import define

from gossipfl.errors import ConfigError, PeerError, Untrusted
from gossipfl.gossip.links.discovery import Finder
from gossipfl.gossip.links.handshake import reason_of
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.wire.messages import Hello, Wish
from gossipfl.runtime.context import Context
from gossipfl.transports.base import Link, Transport
from gossipfl.transports.dialling import dial_any
from gossipfl.transports.secure import SecureLink


@define(eq=False)
class Dialler:
    """Nodes and viewers choose the peers to dial, and serve the links that result.

    wish: returns what to ask of the peer behind an entry.
    serve: gets a link after its handshake, with the entry and the wish.
    pending: the number of dials whose handshake has not ended.
    """

    _context: Context
    _peers: Finder
    _transport: Transport
    _wish: Callable[[str], Wish]
    _serve: Callable[[SecureLink[Certificate], Hello, str, Wish], Awaitable[None]]
    pending: int = 0

    def start(self, nursery: trio.Nursery, name: str, addresses: tuple[str, ...]) -> None:
        """Dial the entry of this name in the background, at these of its addresses."""
        self._peers.book.note_tried(name, trio.current_time())
        self.pending += 1
        if addresses:
            nursery.start_soon(self._dial, name, addresses)
        else:
            self._note_over(name)

    async def _dial(self, name: str, addresses: tuple[str, ...]) -> None:
        link = None
        timeout_s = self._context.config.handshake_timeout_s
        try:
            with trio.fail_after(timeout_s):
                link = await dial_any(self._transport, addresses)
        except (PeerError, ConfigError, trio.TooSlowError) as error:
            silence = f"{addresses[0]} does not answer within {timeout_s:g} s"
            reason = str(error) or f"{silence}: it is off, or a firewall drops what we send"
            self._peers.book.note_fault(name, reason)
            if not self._context.job.is_viewer:  # it dials absent members all the time
                self._context.observer.emit("dial.failed", address=addresses[0], reason=reason)
        finally:
            if link is None:
                self._note_over(name)
        if link is not None:
            async with self._peers.handshakes.contain(link, dialled=True):
                await self._shake(link, name)

    async def _shake(self, link: Link, name: str) -> None:
        book = self._peers.book
        wish = self._wish(name)
        try:
            secure, theirs = await self._peers.handshakes.shake(link, wish)
            if theirs.instance == self._context.instance:
                book.note_ourselves(link.peer)
                return
            book.note_reached(name, theirs.instance, link.peer)
        except (PeerError, trio.TooSlowError) as error:
            if isinstance(error, Untrusted):
                book.note_untrusted(name, trio.current_time())
            book.note_fault(name, f"{link.peer}: {reason_of(error)}")
            raise
        finally:
            self._note_over(name)
        await self._serve(secure, theirs, name, wish)

    def _note_over(self, name: str) -> None:
        self.pending -= 1
        self._peers.book.note_dialled(name)
