"""The live links of a node."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Final

import trio
from attrs import Factory, define, field

from gossipfl.errors import PeerError, Unreachable
from gossipfl.protocol.coordinator.links import link_to
from gossipfl.protocol.gossip.history import History
from gossipfl.protocol.gossip.spreading import Contact
from gossipfl.protocol.membership.active_view import ActiveView
from gossipfl.protocol.membership.records import Id, id_of
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.wire.fragments import Assembler, split
from gossipfl.protocol.wire.groups import GroupState
from gossipfl.protocol.wire.messages import Hello, Message, Wish
from gossipfl.runtime.flags import Flag
from gossipfl.transports.secure import SecureLink

if TYPE_CHECKING:
    from gossipfl.runtime.budget.neighbour_account import NeighbourAccount

# Links to remember or to have at most, with any topology.
LINKS_MAX: Final = 64
# Links of a node with a model to members that run another definition, or none.
APART_MAX: Final = 16
SEND_TIMEOUT_S: Final = 10.0
# Two dials cross when their links come up within this.
CROSSING_S: Final = 3.0
# Messages about members that wait for one neighbour. More are dropped: shuffles repair that.
WAITING_MAX: Final = 32
OWN_KEY: Final = "this is our own key: another device has a copy of our state directory"


@define(eq=False)
class Neighbour:
    """One live, authenticated link.

    since_s: trio time when the link came up.
    heard_s: trio time of the last frame from the peer.
    offered_s: when our open request was last sent; opened_s: when it was first sent on this link.
    requested_s: when the peer last opened an exchange.
    warmth: number of exchanges that were ever made with this peer.
    exchanges, samples: exchanges on this link, and the peer's weight in the newest one.
    history: what a selection and a rule need to know of these exchanges.
    contact: which input statistics the peer knows.
    waiting: posted messages that have not left yet.
    busy_s: when the fragments of long messages should have left.
    is_central: exactly one of the two ends is a seed.
    is_apart: this node has a model, and the peer has another one or none.
    is_held: it gets nothing about models yet, see `Hold`.
    definition: number of the newest one that the peer holds; None until it has said so.
    is_switching: it has received a newer one, so it will end this link and soon accept another.
    follows: it seems to have no labels, so exchanges with it teach little.
    rests: it has labels, and does not train at the moment.
    group: its role in secure aggregation; None until it has said so.
    is_doubted: its model is worse than none, so it does not change ours.
    is_broken: the network lost the link; the peer is not at fault.
    answered: set when the peer has answered our newest request, and when the link ends.
    account: pays for the messages, if this node has a daily limit.
    id: the peer's short name in messages about members.
    exchange: key of the exchange state; it differs between gossip and a seed's service.
    """

    link: SecureLink[Certificate]
    hello: Hello
    dialled: bool
    address: str
    heard_s: float
    offered_s: float | None = None
    opened_s: float | None = None
    requested_s: float | None = None
    warmth: int = 0
    exchanges: int = 0
    samples: int = 0
    history: History = Factory(History)
    contact: Contact = Factory(Contact)
    waiting: int = 0
    busy_s: float = 0.0
    is_central: bool = False
    is_apart: bool = False
    is_held: bool = False
    definition: int | None = None
    is_switching: bool = False
    follows: bool = False
    rests: bool = False
    group: GroupState | None = None
    is_doubted: bool = False
    is_broken: bool = False
    answered: trio.Event = Factory(trio.Event)
    scope: trio.CancelScope = Factory(trio.CancelScope)
    ended: str | None = None
    assembler: Assembler = Factory(Assembler)
    account: "NeighbourAccount | None" = None
    since_s: float = field(init=False)
    id: Id = field(init=False)
    exchange: bytes = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.since_s, self.id = self.heard_s, id_of(self.key)
        self.exchange = link_to(self.key) if self.is_central else self.key

    @property
    def key(self) -> bytes:
        return self.link.remote_static

    @property
    def is_alike(self) -> bool:
        """Whether it can exchange this node's model now."""
        return not (self.is_apart or self.is_held)

    @property
    def name(self) -> str:
        """The name that the operator gave to the peer."""
        return self.link.identity.name

    def end(self, reason: str, *, is_broken: bool = False) -> None:
        """Close the link for this reason. Any task may call it."""
        self.ended = self.ended or reason
        self.is_broken |= is_broken
        self.scope.cancel()

    @contextmanager
    def ended_by_errors(self) -> Iterator[None]:
        """Inside, a PeerError ends the link, and is not raised."""
        try:
            yield
        except PeerError as error:
            self.end(str(error))

    def paid_frames(self, message: Message) -> Sequence[bytes]:
        """The frames to send. Ends the link and raises Unreachable if it is too expensive."""
        if self.account is None:
            return split(message)
        shortened = self.account.shorten(message)
        if shortened is None:
            return ()
        frames = split(shortened)
        try:
            self.account.pay(shortened, sum(map(len, frames)))
        except Unreachable as error:
            self.end(str(error), is_broken=True)
            raise
        return frames

    def put(self, message: Message) -> bool:
        """Queue one message; its fragments stay together.

        Returns whether all of it has left. Otherwise await `drain`. Raises Unreachable when the
        link is gone.
        """
        frames = self.paid_frames(message)
        has_left = True
        for frame in frames:
            has_left = self.link.put(frame)  # the last one leaves after all others
        if len(frames) > 1 and not has_left:
            self.busy_s = max(self.busy_s, trio.current_time() + SEND_TIMEOUT_S * len(frames))
        return has_left

    def post(self, message: Message, nursery: trio.Nursery, waiting_max: int) -> None:
        """Send in the background, or drop the message if `waiting_max` others have not left yet."""
        with self.ended_by_errors():
            if self.waiting < waiting_max and not self.put(message):
                self.waiting += 1
                nursery.start_soon(self._drain_posted)

    async def _drain_posted(self) -> None:
        try:
            with self.ended_by_errors():
                await self.drain()
        finally:
            self.waiting -= 1

    async def drain(self) -> None:
        """Wait until all queued messages have left.

        Raises Unreachable when the link is gone or the peer does not read what we send.
        """
        with trio.move_on_at(max(self.busy_s, trio.current_time() + SEND_TIMEOUT_S)):
            await self.link.drain()
            return
        raise Unreachable(f"{self.name} has read nothing for {SEND_TIMEOUT_S:g} s")

    async def send(self, message: Message) -> None:
        """Put one message, and wait until it has left. Raises Unreachable as `drain` does."""
        if not self.put(message):
            await self.drain()

    async def try_send(self, message: Message) -> None:
        """Like `send`, but without an error. If the link is gone, its own session notices that."""
        with suppress(PeerError):
            await self.send(message)

    async def receive(self, note_fragment: Callable[[Neighbour], None] | None = None) -> Message:
        """Wait for the next whole message. A long one can take minutes on a slow link."""
        while True:
            message = self.assembler.add(await self.link.receive())
            self.heard_s = trio.current_time()
            if message is not None:
                return message
            if note_fragment is not None:
                note_fragment(self)


class _Links:
    """At most one link for each key, with an index for every kind of lookup.

    A seed has a thousand links and looks one up for every message, so only changes may cost a pass
    over all of them.
    """

    def __init__(self) -> None:
        self.by_key: dict[bytes, Neighbour] = {}
        self.by_id: dict[Id, Neighbour] = {}
        self._places: Counter[str] = Counter()
        self._ordered: dict[bool | None, list[Neighbour]] = {}

    def is_at(self, place: str) -> bool:
        """Whether a link leads to this instance, or to this address."""
        return self._places[place] > 0

    def ordered(self, central: bool | None = None) -> list[Neighbour]:
        """Links by key, so that the order is reproducible.

        central: select by `Neighbour.is_central`, only those that are alike; None for all links.
        """
        if central not in self._ordered:
            links = [self.by_key[key] for key in sorted(self.by_key)]
            if central is not None:
                links = [link for link in links if link.is_central == central and link.is_alike]
            self._ordered[central] = links
        return self._ordered[central].copy()

    def put(self, neighbour: Neighbour) -> None:
        """Add a link, in the place of one to the same peer."""
        self.remove(neighbour.key)
        self.by_key[neighbour.key] = self.by_id[neighbour.id] = neighbour
        self._places.update((neighbour.hello.instance, neighbour.address))
        self._ordered = {}

    def remove(self, key: bytes) -> None:
        """Forget the link to the peer with this key, if there is one."""
        neighbour = self.by_key.pop(key, None)
        if neighbour is None:
            return
        del self.by_id[neighbour.id]
        for place in (neighbour.hello.instance, neighbour.address):
            self._places[place] -= 1
            if not self._places[place]:
                del self._places[place]
        self._ordered = {}


class Mesh:
    """The live links of one node: at most one to each peer.

    Links between a seed and its clients have their own limit and replace no neighbour. So do links
    that are apart: they carry all messages except those about the model.
    viewers: links to programs that only watch. No other property or method counts them, except
        `reach`.
    kept: members whose links are always accepted, and never make room for others.
    """

    def __init__(self, own_key: bytes, view: ActiveView, stale_s: float, central_max: int) -> None:
        """stale_s: after this silence a new link to the same peer replaces the old one.

        central_max: maximum number of links between a seed and clients.
        """
        self._central_max = central_max
        self._own_key = own_key
        self._stale_s = stale_s
        self._view = view
        self._live = _Links()
        self.changed = Flag()
        self.lost = trio.Event()
        self.viewers: dict[Id, Neighbour] = {}
        self.kept: frozenset[Id] = frozenset()

    def __iter__(self) -> Iterator[Neighbour]:
        """Neighbours by key, so that the order is reproducible."""
        return iter(self._live.ordered())

    def __len__(self) -> int:
        return len(self._live.by_key)

    @property
    def peers(self) -> list[Neighbour]:
        """Neighbours that this node gossips with."""
        return self._live.ordered(central=False)

    @property
    def living(self) -> list[Neighbour]:
        """Peers without those that are suspected to be dead."""
        return [peer for peer in self.peers if not self._view.is_suspect(peer.id)]

    @property
    def central(self) -> list[Neighbour]:
        """The seeds of this node; in a seed, its clients."""
        return self._live.ordered(central=True)

    @property
    def alike(self) -> list[Neighbour]:
        """Peers, seeds and clients with the same model."""
        return [neighbour for neighbour in self if neighbour.is_alike]

    @property
    def apart(self) -> list[Neighbour]:
        return [neighbour for neighbour in self if neighbour.is_apart]

    @property
    def missing(self) -> int:
        """Number of links to live peers that are lacking; negative when there are too many."""
        return self._view.view - self._view.living(self._ids())

    @property
    def is_urgent(self) -> bool:
        """This node has hardly any link to a live peer."""
        return self._view.is_urgent(self._ids())

    @property
    def dials_max(self) -> int:
        """Maximum number of dials at a time."""
        return self._view.dials_max(self._ids())

    def find(self, peer: Id) -> Neighbour | None:
        return self._live.by_id.get(peer)

    def reach(self, peer: Id) -> Neighbour | None:
        """The neighbour or viewer with this id."""
        return self._live.by_id.get(peer) or self.viewers.get(peer)

    def least_used(self) -> Neighbour | None:
        """The neighbour with the fewest exchanges so far."""
        ids = self._loose()
        return self.find(self._view.least_used(ids)) if ids else None

    def _loose(self) -> list[Id]:
        """The peers whose links can make room for others."""
        return [peer for peer in self._ids() if peer not in self.kept]

    def _ids(self) -> list[Id]:
        return [neighbour.id for neighbour in self.peers]

    def is_live(self, instance: str | None, addresses: tuple[str, ...]) -> bool:
        """Whether there is a link to this instance, or to one of these addresses."""
        places = addresses if instance is None else (instance, *addresses)
        return any(map(self._live.is_at, places))

    def admit(self, fresh: Neighbour) -> str | None:
        """Add a link. Returns the reason, in one line, when it is refused."""
        if fresh.key == self._own_key:
            return OWN_KEY
        known = self._live.by_key.get(fresh.key)
        if known is None:
            refusal = self._make_room(fresh)
            if refusal is not None:
                return refusal
        elif self._gives_way(known, fresh):
            known.end("replaced by a newer link")
        else:
            return "we have a link already"
        self.add(fresh)
        return None

    def _make_room(self, fresh: Neighbour) -> str | None:
        """Find a place for a link to a new peer. Returns the reason if there is none."""
        if fresh.is_apart:
            if len(self.apart) >= max(APART_MAX, self._central_max):
                return "all our links to members with another definition are in use"
            return None
        if fresh.is_central:
            if len(self.central) >= self._central_max:
                return "all our links between seeds and clients are in use"
            return None
        is_urgent = not fresh.dialled and fresh.hello.wish == Wish.URGENT_LINK
        rivals = [] if fresh.id in self.kept else self._loose()
        admission = self._view.admit(rivals, urgent=is_urgent)
        if not admission.accepted:
            return "all our links are in use"
        leaving = None if admission.replaces is None else self.find(admission.replaces)
        if leaving is not None:
            leaving.end("made room for one that has hardly any other link")
        return None

    def part(self) -> Mesh:
        """An empty mesh, to which a further job adds those neighbours of this one that run it."""
        return Mesh(self._own_key, self._view, self._stale_s, 0)

    def add(self, neighbour: Neighbour) -> None:
        """Add a link that has been admitted."""
        self._live.put(neighbour)
        self.announce_change()

    def drop(self, neighbour: Neighbour) -> None:
        """Forget a link that has ended."""
        if self._live.by_key.get(neighbour.key) is neighbour:
            self._live.remove(neighbour.key)
            neighbour.answered.set()
            self.announce_loss()

    def _gives_way(self, known: Neighbour, fresh: Neighbour) -> bool:
        """Decide between two links to one peer; both ends come to the same result.

        When two peers dial each other at the same time, the link that the lower key dialled stays.
        A later dial shows that the peer has lost the old link, for example with its address.
        """
        if trio.current_time() - known.heard_s > self._stale_s:
            return True
        if fresh.since_s - known.since_s > CROSSING_S:
            return True
        return fresh.dialled == (self._own_key < fresh.key)

    def announce_loss(self) -> None:
        """Wake the tasks that wait for a lost neighbour, and those that wait for a change."""
        self.lost.set()
        self.lost = trio.Event()
        self.announce_change()

    def announce_change(self) -> None:
        """Wake the tasks that wait for something to dial."""
        self.changed.set()
        self.changed = Flag()
