"""The life of a link after its handshake: messages until it ends."""

import math
from collections.abc import Awaitable, Callable
from typing import Final

import trio
from attrs import frozen

from gossipfl.errors import PeerError, RemoteProtocolError, Untrusted
from gossipfl.fleet.viewers import is_viewer
from gossipfl.gossip.links.handshake import send
from gossipfl.gossip.links.job_links import JobLinks
from gossipfl.gossip.links.job_messages import JobMessages
from gossipfl.gossip.links.mesh import LINKS_MAX, Neighbour
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.links.spreading import Spreading
from gossipfl.gossip.links.twins import Twins
from gossipfl.protocol.membership.records import Id, Record
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.wire.definitions import JobFrame
from gossipfl.protocol.wire.fragments import Assembler
from gossipfl.protocol.wire.messages import (
    Hello,
    Members,
    Message,
    Ping,
    PingRequest,
    PingResult,
    Pong,
    Refusal,
    Renewal,
    Wish,
    frame_max,
)
from gossipfl.protocol.wire.relay import RelayClose, RelayFrame, RelayOpen
from gossipfl.protocol.wire.releases import KnownRelease, PartsWanted, ReleasePart, ReleaseUpdate
from gossipfl.runtime.context import Context
from gossipfl.transports.address import format_address
from gossipfl.transports.base import Link
from gossipfl.transports.secure import SecureLink

_RELAYED: Final = (RelayOpen, RelayFrame, RelayClose)
_ABOUT_MEMBERS: Final = (Members, PingRequest, PingResult, Ping, Pong, *_RELAYED)
# Besides topics, the only messages between members with different first models, or without one.
_WITHOUT_MODEL: Final = (*_ABOUT_MEMBERS, JobFrame)
# Messages that wait while a link is held, and the seconds between two checks of that.
DEFERRED_MAX: Final = 64
HOLD_LOOK_S: Final = 0.1

Handle = Callable[[Neighbour, Message], Awaitable[None]]
# Seconds without any link after which a running node has been away.
AWAY_S: Final = 30.0
# Seconds from the first link on. The least wait lets mDNS find members, and lets them dial.
HOLD_MIN_S: Final = 3.0
HOLD_MAX_S: Final = 15.0


class _Hold:
    """Decides whether a new link has to wait.

    Its first peer can be a revoked device that keeps silent about the list. So a second member has
    to state its version of the list. The wait is bounded, because that peer can be the only one
    left.
    """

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


@frozen(eq=False)
class Handlers:
    """Services that take the messages of links, besides those of `Peers`."""

    first: JobMessages
    further: JobLinks
    spreading: Spreading
    serve_viewer: Callable[[Neighbour, Handle], Awaitable[None]]


class Sessions:
    """Turns links into neighbours, and serves each until it ends."""

    def __init__(self, context: Context, peers: Peers, handlers: Handlers) -> None:
        self._context = context
        self._peers = peers
        self._mesh = peers.mesh
        self._book = peers.book
        self._handshakes = peers.handshakes
        self._exchanges = handlers.first.exchanges
        self._releases = handlers.first.releases
        self._handlers = handlers
        self._spreading = handlers.spreading
        self._twins = Twins(context, peers.mesh)
        self._hold = _Hold(context, peers)

    async def accept(self, link: Link) -> None:
        """Serve a link that a peer dialled; never raises for the peer's faults."""
        async with self._handshakes.contain(link, dialled=False):
            shaken = await self._handshakes.accept(link)
            if shaken is None:
                return
            secure, theirs = shaken
            if theirs.instance == self._context.instance or theirs.wish == Wish.PROBE:
                return
            neighbour = self._neighbour(secure, theirs, dialled=False)
            if is_viewer(theirs.instance):
                await self._serve_viewer(neighbour)
            else:
                await self._serve(neighbour)

    async def dialled(self, link: SecureLink[Certificate], theirs: Hello, *_: object) -> None:
        """Serve a link that we dialled."""
        await self._serve(self._neighbour(link, theirs, dialled=True))

    def _neighbour(
        self, link: SecureLink[Certificate], hello: Hello, *, dialled: bool
    ) -> Neighbour:
        job = self._context.job
        limit = self._context.daily_limit
        return Neighbour(
            link,
            hello,
            dialled,
            link.peer if dialled else _listening_address(link.peer, hello.port),
            heard_s=trio.current_time(),
            is_central=link.identity.is_seed != self._context.is_seed,
            is_apart=job.has_model and hello.manifest_id != job.agreement.id,
            warmth=self._exchanges.warmth(link.remote_static),
            assembler=Assembler(frame_max(self._context.agreement.parameters)),
            account=None if limit is None else limit.open_account(),
        )

    async def _serve_viewer(self, viewer: Neighbour) -> None:
        """Serve a viewer: a program that watches, and brings what the operator has signed."""
        brings_releases = False

        async def handle(_: Neighbour, message: Message) -> None:
            nonlocal brings_releases
            match message:
                case _ if isinstance(message, _RELAYED) or self._spreading.is_from_key(message):
                    await self._dispatch(viewer, message)
                case Renewal():
                    context = self._context
                    await context.credentials.take_renewal(message.certificate, context.observer)
                case KnownRelease() | ReleaseUpdate() | PartsWanted() | ReleasePart():
                    if not brings_releases:
                        brings_releases = True
                        self._releases.linked(viewer)
                    await self._releases.handle(viewer, message)
                case _:
                    raise RemoteProtocolError(f"a {type(message).__name__} from a viewer")

        try:
            await self._handlers.serve_viewer(viewer, handle)
        finally:
            self._peers.relaying.unlinked(viewer)
            if brings_releases:
                self._releases.unlinked(viewer)

    async def _serve(self, neighbour: Neighbour) -> None:
        if neighbour.link.identity.only_watches:  # whatever its hello says
            reason = f"{neighbour.name} is a viewer, and exchanges no models"
            await send(neighbour.link, Refusal(reason))
            raise Untrusted(reason)
        self._hold.note_hello(neighbour)
        neighbour.is_held = self._hold.applies_to(neighbour)
        refusal = await self._twins.refuse(neighbour) or self._mesh.admit(neighbour)
        if refusal is not None:
            await send(neighbour.link, Refusal(refusal))
            self._context.observer.emit("link.declined", peer=neighbour.name, reason=refusal)
            return
        self._context.observer.emit(
            "link.up",
            peer=neighbour.name,
            address=neighbour.address,
            dialled=neighbour.dialled,
            cipher=neighbour.link.protocol,
        )
        reason = "this node stops"
        since_s = trio.current_time()
        try:
            with neighbour.scope:
                reason = await self._converse(neighbour)
            reason = neighbour.ended or reason
        finally:
            self._mesh.drop(neighbour)
            self._hold.unlinked(neighbour)
            self._peers.relaying.unlinked(neighbour)
            self._exchanges.unlinked(neighbour)
            self._handlers.further.unlinked(neighbour)
            if self._mesh.find(neighbour.id) is None:
                self._peers.membership.unlinked(neighbour)
                self._releases.unlinked(neighbour)
            now_s = trio.current_time()
            # Short links usually mean that the peer refuses us. One with a seed that has served us
            # means that the seed restarts.
            was_served = neighbour.is_central and neighbour.exchanges > 0
            lived_s = math.inf if neighbour.is_broken or was_served else now_s - since_s
            self._book.note_lost(neighbour.hello.instance, lived_s, now_s)
            self._context.observer.emit("link.down", peer=neighbour.name, reason=reason)

    async def _converse(self, neighbour: Neighbour) -> str:
        """Serve until the link ends. Returns the reason."""
        try:
            async with neighbour.link.collecting():
                await self._greet_member(neighbour)
                if not neighbour.is_held:
                    await self._greet_learner(neighbour)
            deferred = await self._await_release(neighbour) if neighbour.is_held else []
            shares_model = self._shares_model(neighbour)
            while True:
                message = deferred.pop(0) if deferred else await self._receive(neighbour)
                if isinstance(message, Refusal):
                    self._twins.note_refusal(message.reason)
                    return f"refused by peer: {message.reason}"
                is_allowed = shares_model or isinstance(message, _WITHOUT_MODEL)
                if not is_allowed and not self._spreading.topic_of(message):
                    raise RemoteProtocolError(f"a {type(message).__name__} for another model")
                await self._dispatch(neighbour, message)
                if neighbour.account is not None:
                    await self._tell_spacing(neighbour)
        except PeerError as error:
            return str(error)

    def _shares_model(self, neighbour: Neighbour) -> bool:
        return self._context.job.has_model and not neighbour.is_apart

    async def _receive(self, neighbour: Neighbour) -> Message:
        message = await neighbour.receive(self._peers.membership.heard_fragment)
        self._context.credentials.check_current(neighbour.link.identity)
        self._peers.membership.heard(neighbour)
        return message

    async def _await_release(self, neighbour: Neighbour) -> list[Message]:
        """Serve only the messages about members while the link is held. Returns the others."""
        deferred: list[Message] = []
        while self._hold.applies_to(neighbour):
            message = None
            with trio.move_on_after(HOLD_LOOK_S):
                message = await self._receive(neighbour)
            if isinstance(message, Refusal):
                return [message]
            if message is None:
                continue
            if self._spreading.is_from_key(message) or isinstance(message, _ABOUT_MEMBERS):
                await self._dispatch(neighbour, message)
            elif len(deferred) < DEFERRED_MAX:
                deferred.append(message)
        await trio.lowlevel.checkpoint_if_cancelled()  # a newer link may have replaced it
        self._context.credentials.check_current(neighbour.link.identity)
        neighbour.is_held = False
        self._mesh.add(neighbour)
        await self._greet_learner(neighbour)
        return deferred

    async def _greet_member(self, neighbour: Neighbour) -> None:
        if self._context.daily_limit is not None:
            self._context.daily_limit.budget.note_neighbour()
            await self._tell_spacing(neighbour)
        self._peers.membership.linked(neighbour)
        await self._spreading.greet(neighbour, from_key=True)

    async def _tell_spacing(self, neighbour: Neighbour) -> None:
        """A request to probe the sender itself means: ask at most once in this many seconds."""
        assert neighbour.account is not None
        spacing_s = neighbour.account.take_spacing_s()
        if spacing_s is not None:
            await send(neighbour.link, PingRequest(spacing_s, self._peers.overlay.own_record.id))

    async def _greet_learner(self, neighbour: Neighbour) -> None:
        shares_model = self._shares_model(neighbour)
        if shares_model:
            self._releases.linked(neighbour)
        else:  # its former link may have shared it
            self._releases.unlinked(neighbour)
        await self._spreading.greet(neighbour, from_key=False)
        if shares_model:
            await self._handlers.first.greet(neighbour)
        await self._handlers.further.greet(neighbour)

    async def _dispatch(self, neighbour: Neighbour, message: Message) -> None:
        match message:
            case _ if self._spreading.topic_of(message):
                await self._spreading.handle(neighbour, message)
            case PingRequest() if message.target == neighbour.id and neighbour.account is not None:
                neighbour.account.note_limit()
                await self._peers.membership.handle(neighbour, message)
            case Members() | PingRequest() | PingResult():
                await self._peers.membership.handle(neighbour, message)
            case RelayOpen() | RelayFrame() | RelayClose():
                await self._peers.relaying.handle(neighbour, message)
            case JobFrame():
                await self._handlers.further.handle(neighbour, message)
            case Ping():
                await self._peers.membership.answer_probe(neighbour)
            case Pong():
                pass
            case _:
                await self._handlers.first.handle(neighbour, message)


def _listening_address(peer: str, port: int) -> str:
    """Where a peer that dialled us can be dialled itself; empty when it cannot."""
    host, _, _ = peer.rpartition(":")
    host = host.strip("[]")
    return format_address(host, port) if host and port else ""
