"""Ends a handshake in which one side is revoked, expired or outdated, and lets it know why."""

from contextlib import suppress
from typing import Final, NoReturn

import trio

from gossipfl.errors import PeerError, Unreachable, Untrusted
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.wire.fragments import Assembler, split
from gossipfl.protocol.wire.messages import Message, Refusal, Renewal, Revocations
from gossipfl.runtime.context import Context
from gossipfl.transports.secure import SecureLink

# Seconds to wait for the signed reasons of the peer. A link that closes earlier can lose ours.
LINGER_S: Final = 1.0
FRAMES_MAX: Final = 16


def find_refusal(context: Context, peer: Certificate) -> Untrusted | None:
    """None if both ends are members now."""
    credentials = context.credentials
    try:
        credentials.check_current(peer)
    except Untrusted as error:
        return error
    if credentials.is_revoked:
        return Untrusted(f"certificate of {credentials.certificate.name} is revoked")
    return None


async def refuse(context: Context, link: SecureLink[Certificate], error: PeerError) -> NoReturn:
    """Send the reason and any signed proof of it, and raise a PeerError."""
    with suppress(PeerError):
        for message in (Refusal(str(error)), *_proof(context, link.identity)):
            for frame in split(message):
                await link.send(frame)
    await end_refused(context, link, error)


def _proof(context: Context, peer: Certificate) -> list[Message]:
    credentials = context.credentials
    if credentials.is_revoked or peer.serial in credentials.revocations.serials:
        return [*map(Revocations, credentials.revocation_lists)]
    renewal = credentials.renewal_of(peer)
    return [] if renewal is None else [Renewal(renewal)]


async def end_refused(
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
