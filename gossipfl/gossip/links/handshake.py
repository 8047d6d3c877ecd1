"""Opens links: encrypts them, verifies the peer, and exchanges hello messages."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from typing import Final, NoReturn

import trio
from attrs import evolve

from gossipfl.errors import (
    ConfigError,
    GossipFLError,
    PeerError,
    RemoteProtocolError,
    Unreachable,
    Untrusted,
)
from gossipfl.protocol.invitations.knock import is_knock
from gossipfl.protocol.membership.records import Id, id_of
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.wire.fragments import Assembler, split
from gossipfl.protocol.wire.messages import (
    Hello,
    Message,
    Refusal,
    Renewal,
    Revocations,
    Wish,
    decode,
)
from gossipfl.runtime.context import Context
from gossipfl.transports.base import Link, Transport
from gossipfl.transports.secure import (
    TOO_SLOW,
    SecureLink,
    await_message,
    secure_accept,
    secure_dial,
)

# Seconds to wait for the signed reasons of the peer. A link that closes earlier can lose ours.
LINGER_S: Final = 1.0
FRAMES_MAX: Final = 16


class Handshakes:
    """What happens on a link before its first message.

    port: where peers can dial this node; 0 before it listens, and on transports without ports.
    """

    def __init__(
        self, context: Context, on_knock: Callable[[Link, bytes], Awaitable[None]] | None = None
    ) -> None:
        """on_knock: serves the link of an invited device, after its first frame."""
        self.port = 0
        self._on_knock = on_knock
        self._context = context

    async def probe(self, transport: Transport, member: Id, address: str) -> bool:
        """Whether this member answers at this address in time."""
        answered = False
        with trio.move_on_after(self._context.config.probe_timeout_s):
            try:
                link = await transport.dial(address)
            except PeerError, ConfigError:
                return False
            async with self.contain(link, dialled=True):
                secure, _ = await self.shake(link, Wish.PROBE)
                answered = id_of(secure.remote_static) == member
        return answered

    @asynccontextmanager
    async def contain(self, link: Link, *, dialled: bool) -> AsyncIterator[None]:
        """Count the link's bytes, close it at the end, and report a peer's fault as an event."""
        self._context.traffic.note_opened(link)
        try:
            async with link:
                yield
        except (PeerError, trio.TooSlowError) as error:
            # A peer dials several of our addresses at once and hangs up on all but one.
            is_silent = isinstance(error, Unreachable) and not link.traffic.received_frames
            if dialled or not is_silent:
                kind = "peer.untrusted" if isinstance(error, Untrusted) else "link.failed"
                self._context.observer.emit(kind, address=link.peer, reason=reason_of(error))
        finally:
            self._context.traffic.note_closed(link)

    async def accept(self, link: Link) -> tuple[SecureLink[Certificate], Hello] | None:
        """`shake` for a link that a peer dialled. None if that was an invited device."""
        with trio.fail_after(self._context.config.handshake_timeout_s):
            first = await await_message(link)
            if not is_knock(first):
                return await self.shake(link, None, first)
        if self._on_knock is not None:
            await self._on_knock(link, first)
        return None

    async def shake(
        self, link: Link, wish: Wish | None, first: bytes = b"", *, key: bytes | None = None
    ) -> tuple[SecureLink[Certificate], Hello]:
        """Encrypt the link and exchange hello messages. Raises PeerError, or TooSlowError.

        wish: what this node asks of the peer; None when the peer dialled, and sent `first`.
        key: of the only peer that is meant. Another one is only probed, so its links stay.
        """
        credentials = self._context.credentials
        # Expiry and revocation are checked once the link is encrypted, so the peer can be told.
        proof = evolve(credentials.for_handshake(), verify=credentials.read_certificate)
        with trio.fail_after(self._context.config.handshake_timeout_s):
            async with link.collecting():
                if wish is None:
                    secure = await secure_accept(link, proof, first)
                else:
                    secure = await secure_dial(link, proof)
                    if key not in (None, secure.remote_static):
                        wish = Wish.PROBE
                refusal = _find_refusal(self._context, secure.identity)
                if refusal is None:
                    await send(secure, self._hello(secure, wish))
            if refusal is not None:
                await _refuse(self._context, secure, refusal)
            theirs = await self._receive_hello(secure)
        credentials.check_current(secure.identity)
        return secure, theirs

    def _wish_for(self, link: SecureLink[Certificate], wish: Wish) -> Wish:
        """What to ask of a dialled peer, now that its key is known."""
        return wish

    def _hello(self, link: SecureLink[Certificate], wish: Wish | None) -> Hello:
        context = self._context
        wish = Wish.LINK if wish is None else self._wish_for(link, wish)  # PROBE is 0
        revocations = context.credentials.revocations.version
        return Hello(context.agreement.id, context.instance, self.port, revocations, wish.value)

    async def _receive_hello(self, link: SecureLink[Certificate]) -> Hello:
        """Members with different manifests link too, so that the newer definition can spread."""
        theirs = decode(await link.receive())
        if isinstance(theirs, Refusal):
            error = Untrusted(f"{link.identity.name} refused us: {theirs.reason}")
            await _end_refused(self._context, link, error)
        if not isinstance(theirs, Hello):
            raise RemoteProtocolError(f"{link.identity.name} did not say hello first")
        return theirs


def reason_of(error: GossipFLError | trio.TooSlowError) -> str:
    """What to report of a handshake that failed."""
    return TOO_SLOW if isinstance(error, trio.TooSlowError) else str(error)


async def send(link: SecureLink[Certificate], message: Message) -> None:
    """Send one message on a link that has no `Neighbour` yet."""
    for frame in split(message):
        await link.send(frame)


def _find_refusal(context: Context, peer: Certificate) -> Untrusted | None:
    """None if both ends are members now."""
    credentials = context.credentials
    try:
        credentials.check_current(peer)
    except Untrusted as error:
        return error
    if credentials.is_revoked:
        return Untrusted(f"certificate of {credentials.certificate.name} is revoked")
    return None


async def _refuse(context: Context, link: SecureLink[Certificate], error: PeerError) -> NoReturn:
    """Send the reason and any signed proof of it, and raise a PeerError."""
    with suppress(PeerError):
        for message in (Refusal(str(error)), *_proof(context, link.identity)):
            for frame in split(message):
                await link.send(frame)
    await _end_refused(context, link, error)


def _proof(context: Context, peer: Certificate) -> list[Message]:
    credentials = context.credentials
    if credentials.is_revoked or peer.serial in credentials.revocations.serials:
        return [*map(Revocations, credentials.revocation_lists)]
    renewal = credentials.renewal_of(peer)
    return [] if renewal is None else [Renewal(renewal)]


async def _end_refused(
    context: Context, link: SecureLink[Certificate], error: PeerError
) -> NoReturn:
    """Adopt the proof that follows a refusal, and raise a PeerError."""
    credentials = context.credentials
    before = credentials.certificate
    with suppress(PeerError):
        for message in await _read_rest(link):
            if isinstance(message, Revocations):
                await credentials.take_revocations(message.signed, context.observer)
            elif isinstance(message, Renewal):
                await credentials.take_renewal(message.certificate, context.observer)
    if not isinstance(error, Untrusted):
        raise error
    is_revoked = link.identity.serial in credentials.revocations.serials
    is_renewable = not is_revoked and credentials.renewal_of(link.identity) is not None
    if credentials.certificate != before or is_renewable:
        # An untrusted peer is not dialled again for a long time.
        raise Unreachable("a certificate had expired, and is now renewed")
    raise error


async def _read_rest(link: SecureLink[Certificate]) -> list[Message]:
    assembler = Assembler()
    messages = []
    with suppress(PeerError), trio.move_on_after(LINGER_S):
        for _ in range(FRAMES_MAX):
            if (message := assembler.add(await link.receive())) is not None:
                messages.append(message)
    return messages
