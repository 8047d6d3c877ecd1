"""Encrypted links to authenticated peers: a Noise handshake over any link, then encrypted frames.

The handshake is XXpsk0. Message 1 proves the cluster key. Message 2 contains the responder's
certificate, and message 3 the initiator's. Each side verifies the other's certificate before it
continues. Encrypted frames contain a counter, so they can be lost, reordered or duplicated.
"""

from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import Final

import attrs
import trio

from gossipfl.errors import (
    PeerError,
    RemoteProtocolError,
    Unreachable,
    Untrusted,
)
from gossipfl.protocol.security.noise import LINK_PROTOCOL, Handshake
from gossipfl.protocol.security.noise_session import Session
from gossipfl.transports.base import Link, Traffic, check_frame

# A peer refuses a wrong cluster key within one round trip. Its timeout is 5 s by default.
REFUSAL_WITHIN_S: Final = 3.0
TOO_SLOW: Final = (
    "the handshake took too long; on a slow network, raise --handshake-timeout-s on both devices"
)

# Networks duplicate single frames. More invalid frames in a row than this end the link.
REFUSED_IN_A_ROW_MAX = 16


@attrs.frozen(kw_only=True)
class Credentials[T]:
    """What this node shows to peers, and how it verifies theirs.

    static: our X25519 secret key, 32 bytes.
    certificate: our certificate.
    cluster_key: 32 bytes that all members of the cluster have.
    prologue: data that must be the same at both ends, such as protocol version and cluster id.
    verify: returns the peer's identity for (certificate, static public key), or raises Untrusted.
    """

    static: bytes = attrs.field(repr=False)
    certificate: bytes
    cluster_key: bytes = attrs.field(repr=False)
    prologue: bytes
    verify: Callable[[bytes, bytes], T]


class SecureLink[T](Link):
    """An encrypted link to an authenticated peer, created by secure_dial and secure_accept.

    identity: the result of `verify`.
    remote_static: the peer's static public key, 32 bytes.
    handshake_hash: unique to this session, and the same at both ends.
    refused_frames: number of frames that could not be decrypted: duplicates or forgeries.
    """

    protocol = LINK_PROTOCOL

    def __init__(self, link: Link, session: Session, identity: T) -> None:
        self.peer = link.peer
        self.local = link.local
        self.traffic: Traffic = link.traffic
        self.identity = identity
        self.remote_static = session.remote_static
        self.handshake_hash = session.handshake_hash
        self.refused_frames = 0
        self._refused_in_a_row = 0
        self._link = link
        self._session = session

    @property
    def frame_max(self) -> int:
        """The maximum length of a frame, so that it fits into one frame of the transport after
        encryption.
        """
        return self._session.PLAINTEXT_MAX

    def put(self, frame: bytes) -> bool:
        check_frame(frame, self.frame_max)
        return self._link.put(self._session.seal(frame))

    async def drain(self) -> None:
        await self._link.drain()

    def collecting(self) -> AbstractAsyncContextManager[None]:
        return self._link.collecting()

    async def receive(self) -> bytes:
        while True:
            sealed = await self._link.receive()
            try:
                frame = self._session.open(sealed)
            except RemoteProtocolError as error:
                self._refuse(error)
            else:
                self._refused_in_a_row = 0
                return frame

    def _refuse(self, error: RemoteProtocolError) -> None:
        """Count an invalid frame, and end the link if there are too many in a row."""
        self.refused_frames += 1
        self._refused_in_a_row += 1
        if self._refused_in_a_row > REFUSED_IN_A_ROW_MAX:
            raise RemoteProtocolError(
                f"{self.peer} sent {self._refused_in_a_row} frames in a row that cannot be "
                "decrypted"
            ) from error

    async def aclose(self) -> None:
        await self._link.aclose()


async def secure_dial[T](link: Link, credentials: Credentials[T]) -> SecureLink[T]:
    """Do the handshake as the side that opened the link. The link is closed on failure.

    Raises Untrusted if the peer cannot prove its membership. Raises Unreachable if it ends the
    link, which it does without a reason if it does not trust us.
    """
    async with _closed_on_failure(link):
        handshake = _handshake(credentials, initiator=True)
        second = await _request_second(link, handshake.write())
        certificate = _read(handshake, second, link.peer)
        identity = _verify_peer(handshake, certificate, credentials)
        await link.send(handshake.write(credentials.certificate))
        return SecureLink(link, handshake.into_session(), identity)


async def secure_accept[T](
    link: Link, credentials: Credentials[T], first: bytes = b""
) -> SecureLink[T]:
    """Do the handshake as the side that accepted the link. Errors are those of secure_dial.

    A client without the cluster key gets no reply at all.
    first: the first message, if the caller has received it.
    """
    async with _closed_on_failure(link):
        handshake = _handshake(credentials, initiator=False)
        first = first or await await_message(link)
        _read(handshake, first, link.peer)
        await link.send(handshake.write(credentials.certificate))
        certificate = _read_third(handshake, await await_message(link, repeated=first), link.peer)
        identity = _verify_peer(handshake, certificate, credentials)
        return SecureLink(link, handshake.into_session(), identity)


def _handshake[T](credentials: Credentials[T], *, initiator: bool) -> Handshake:
    return Handshake(
        initiator=initiator,
        static=credentials.static,
        prologue=credentials.prologue,
        psk=credentials.cluster_key,
    )


async def await_message(link: Link, repeated: bytes = b"") -> bytes:
    """The next handshake message. Copies of the previous one, `repeated`, are skipped."""
    try:
        while (message := await link.receive()) == repeated:
            pass
    except Unreachable as error:
        cause = ": it has timed out or refused our certificate, see its log" if repeated else ""
        raise Unreachable(f"{error} during the handshake{cause}") from error
    return message


async def _request_second(link: Link, first: bytes) -> bytes:
    """Send message 1, and return message 2. Only here can a closed link mean a wrong key."""
    began_s = trio.current_time()
    await link.send(first)
    try:
        return await await_message(link)
    except Unreachable as error:
        if trio.current_time() - began_s < REFUSAL_WITHIN_S:
            advice = "check that both have the same cluster key and protocol version"
        else:
            advice = TOO_SLOW
        raise Unreachable(f"{error}: {advice}") from error


def _read(handshake: Handshake, message: bytes, peer: str) -> bytes:
    try:
        return handshake.read(message)
    except PeerError as error:
        raise Untrusted(
            f"{peer} has another cluster key or uses another protocol: {error}"
        ) from error


def _read_third(handshake: Handshake, message: bytes, peer: str) -> bytes:
    """Read message 3. The peer has proved the cluster key already, so an error means that a
    later frame overtook the message. A new attempt can succeed.
    """
    try:
        return handshake.read(message)
    except PeerError as error:
        raise Unreachable(f"the handshake with {peer} was damaged in transit: {error}") from error


def _verify_peer[T](handshake: Handshake, certificate: bytes, credentials: Credentials[T]) -> T:
    remote_static = handshake.remote_static
    assert remote_static is not None  # both messages with a certificate also contain the static key
    return credentials.verify(certificate, remote_static)


@asynccontextmanager
async def _closed_on_failure(link: Link) -> AsyncIterator[None]:
    try:
        yield
    except BaseException:
        await trio.aclose_forcefully(link)
        raise
