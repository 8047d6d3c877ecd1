"""Passes the messages about one model to the services of its job."""

from typing import Protocol

from attrs import frozen

from gossipfl.errors import RemoteProtocolError
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.sharing import Sharing
from gossipfl.protocol.gossip.exchange import ExchangeMessage
from gossipfl.protocol.wire.groups import GroupMessage
from gossipfl.protocol.wire.messages import (
    KnownMoments,
    Message,
    Mismatch,
    MomentsUpdate,
    MomentsWanted,
    Reply,
    Request,
    Resync,
    UsualErrors,
)
from gossipfl.protocol.wire.releases import (
    KnownRelease,
    PartsWanted,
    ReleaseMessage,
    ReleasePart,
    ReleaseUpdate,
)


class Exchanges(Protocol):
    """The service that runs exchanges: `Mixer`, or `SeedService` in front of it."""

    def warmth(self, peer: bytes) -> int:
        """The number of exchanges that were ever made with the peer of this key."""

    def is_unused(self, neighbour: Neighbour) -> bool:
        """Nothing was ever exchanged with it, and this node should begin."""

    async def offer_to(self, neighbour: Neighbour) -> None:
        """Open an exchange."""

    async def handle(self, neighbour: Neighbour, message: ExchangeMessage) -> None:
        """Process one message."""

    def unlinked(self, neighbour: Neighbour) -> None:
        """The link has ended."""


class Spreader[M](Protocol):
    """A service outside the engine that sends messages of its own over the links."""

    async def greet(self, neighbour: Neighbour) -> None:
        """The link is ready."""

    async def handle(self, neighbour: Neighbour, message: M) -> None:
        """Process one message."""


class Rollouts(Protocol):
    """The service that spreads and tries the operator's releases."""

    @property
    def moves(self) -> bool:
        """Whether a release is about to replace the model."""

    async def attend(self) -> None:
        """Try, adopt or undo releases, between two rounds."""

    def keeps_from(self, neighbour: Neighbour) -> bool:
        """Whether a release rules out exchanges with this neighbour for now."""

    def linked(self, neighbour: Neighbour) -> None:
        """The link is ready."""

    def unlinked(self, neighbour: Neighbour) -> None:
        """The link has ended, and no other one has replaced it."""

    def passes_over(self, neighbour: Neighbour) -> bool:
        """Whether to ignore requests of this neighbour for now."""

    async def handle(self, neighbour: Neighbour, message: ReleaseMessage) -> None:
        """Process one message."""


class GroupMessages(Protocol):
    """The service of secure aggregation."""

    def take(self, neighbour: Neighbour, message: GroupMessage) -> None:
        """Process one message."""


@frozen(eq=False)
class JobMessages:
    """The services of one job that use links."""

    exchanges: Exchanges
    sharing: Sharing
    releases: Rollouts
    task: Spreader[UsualErrors]
    group: GroupMessages | None = None

    async def greet(self, neighbour: Neighbour) -> None:
        """Send the first messages to a neighbour with the same model."""
        await self.sharing.greet(neighbour)
        await self.task.greet(neighbour)
        if self.group is None and neighbour.dialled and self.exchanges.is_unused(neighbour):
            # A new node gets its neighbours' model at once, not after its first round.
            await self.exchanges.offer_to(neighbour)

    async def handle(self, neighbour: Neighbour, message: Message) -> None:
        """Process one message. Raises PeerError, also if it is not about a model."""
        match message:
            case Request() if self.releases.passes_over(neighbour):
                pass  # as if it were lost: the peer repeats it
            case Request() | Reply() | Mismatch() | Resync():
                await self.exchanges.handle(neighbour, message)
            case KnownMoments():
                self.sharing.take_known_moments(neighbour, message)
            case MomentsWanted():
                await self.sharing.send_moments(neighbour, message)
            case MomentsUpdate():
                self.sharing.take_moments(neighbour, message)
            case UsualErrors():
                await self.task.handle(neighbour, message)
            case KnownRelease() | ReleaseUpdate() | PartsWanted() | ReleasePart():
                await self.releases.handle(neighbour, message)
            case _ if self.group is not None and isinstance(message, GroupMessage):
                self.group.take(neighbour, message)
            case _:
                raise RemoteProtocolError(f"a {type(message).__name__} in the middle of a link")
