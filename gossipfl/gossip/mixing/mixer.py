"""Runs the exchanges of one node: the core decides, this file remembers and sends."""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final

import numpy as np
import trio
from attrs import evolve

from gossipfl.common.arrays import Vector
from gossipfl.gossip.links.mesh import LINKS_MAX, Neighbour
from gossipfl.learning.models.sizes import BYTES_PER_PARAMETER
from gossipfl.protocol.coordinator.links import CentralLinks, Purpose, is_central, peer_of
from gossipfl.protocol.gossip.choice import only_follows, only_rests
from gossipfl.protocol.gossip.exchange import Exchange, ExchangeMessage
from gossipfl.protocol.gossip.health import Health
from gossipfl.protocol.gossip.link import Applied, LinkState, Record, Side
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.gossip.scheme import Scheme
from gossipfl.protocol.gossip.selection import Peer
from gossipfl.protocol.wire.messages import Request
from gossipfl.runtime.context import Context
from gossipfl.runtime.durations import Durations
from gossipfl.runtime.state.saved import LinksCheckpoint, Saved

if TYPE_CHECKING:
    from gossipfl.protocol.gossip.peer_rule import Merge

LATENCIES_MAX: Final = 1000
# A request is not repeated before a link of this speed could have carried it.
SLOW_BYTES_PER_S: Final = 50_000
# Memory for the anchors of ended links, which are re-synced if they return without one.
ANCHORS_BYTES_MAX: Final = 64_000_000


class Mixer:
    """The replica of this node, and one exchange state for each peer, live or not.

    applied, planted: exchanges, and links whose first model arrived, since the node started.
    requests: exchanges that neighbours have opened since then.
    latencies: seconds from request to reply.
    """

    def __init__(
        self,
        context: Context,
        replica: Replica,
        scheme: Scheme,
        central: CentralLinks,
        health: Health | None,
        rule: "Merge | None" = None,
    ) -> None:
        """Restore the saved links, and repeat on the replica what it missed.

        replica: as of the latest checkpoint of the model.
        scheme: of exchanges between ordinary nodes, and between seeds.
        central: of exchanges between a seed and its clients.
        health: protects the model from ruined neighbours; None where robust mixing, a rule or
            a seed does.
        rule: merges the models of neighbours, if the scheme does not.
        """
        seat = context.job.coordinator
        self.replica = replica
        self.central = central
        self.health = health
        self._scheme = scheme
        self._rule = rule
        self._shifts = replica.shifts
        self._extra_links = context.extra_links
        self._links_max = _links_to_keep(context) + (0 if seat is None else seat.clients_max)
        self._allowance = context.allowance
        self._own_key = context.own_key
        self._journal = context.journal
        # Links of a long vector are not stored, so exchanges need not wait for a slow save.
        self._is_journaled = not context.agreement.has_long_vector
        self._observer = context.observer
        self._progress = context.progress
        self._resend_s = context.config.resend_s
        self._exchanges: dict[bytes, Exchange] = {}
        self.applied = 0
        self.planted = 0
        self.requests = 0
        self.latencies = Durations(LATENCIES_MAX)
        self._restore(context.saved)

    def _restore(self, saved: Saved) -> None:
        model_position = saved.model.position if saved.model else 0
        for link, (_, state) in saved.links.items():
            self._exchanges[link] = self._new_exchange(link, state)
        for row in saved.rows:
            position, _ = saved.links.get(row.peer, (0, None))
            exchange = self._exchange(row.peer)
            if row.position > position:
                exchange.replay_on_link(row.record)
            if row.position > model_position:
                exchange.replay_on_replica(self.replica, row.record)

    def granted(self, link: bytes) -> float:
        """The share of its usual pull that this link gets, 0 to 1."""
        is_doubted = self.health is not None and self.health.doubts(link)
        return 0.0 if is_doubted else self.replica.granted(link)

    def begin_from(self, model: Vector) -> None:
        """Replace a ruined model by this one f32[d]; exchanges then add what neighbours know."""
        self.replica.restore(model)
        if self.health is not None:
            self.health.follow(self.replica)

    def describe(self, neighbour: Neighbour) -> Peer:
        """What a selection may know of it."""
        return Peer.of(neighbour.name, neighbour.history, self._scheme, trio.current_time())

    def apply_rule(
        self, neighbours: Sequence[Neighbour], keeps_from: Callable[[Neighbour], bool]
    ) -> None:
        """Merge their newest models, if the node has a rule. Raises ConfigError if that fails.

        keeps_from: whether a release rules out a neighbour's model for now.
        """
        if self._rule is None:
            return
        from gossipfl.protocol.gossip.peer_rule import merge_newest

        has_shifted = self._shifts != self.replica.shifts  # earlier models would undo a release
        self._shifts = self.replica.shifts
        for neighbour in neighbours:
            if has_shifted or keeps_from(neighbour):
                neighbour.history.forget()
        histories = [each.history for each in neighbours]
        merge_newest(self._rule, self.replica, self._scheme, histories)

    def extra_link_state(self, peer: bytes) -> LinkState:
        """Our end of a link outside the mesh. A caller that changes it writes to the journal."""
        return self._exchange(peer).state

    def is_ready(self, neighbour: Neighbour) -> bool:
        """Whether to open an exchange with it, or to repeat one that was not answered in time."""
        exchange = self._exchanges.get(neighbour.exchange)
        open_side = None if exchange is None else exchange.state.pending
        if open_side is None or neighbour.offered_s is None:
            return True
        # The first message of a large model takes seconds on a slow link.
        patience_s = max(self._resend_s, len(open_side.payload) / SLOW_BYTES_PER_S)
        return trio.current_time() - neighbour.offered_s >= patience_s

    def awaits(self, neighbour: Neighbour) -> bool:
        """Whether the neighbour may have applied an exchange that this node has not applied."""
        return self._exchange(neighbour.key).state.pending is not None

    def is_unused(self, neighbour: Neighbour) -> bool:
        """Whether nothing was ever exchanged with the neighbour, and this node should begin."""
        if neighbour.is_central and not self.central.merges and self.replica.rounds:
            return False
        state = self._exchange(neighbour.exchange).state
        return state.last is None and state.pending is None

    def owes_answer(self, neighbour: Neighbour) -> bool:
        """Whether the neighbour has not answered our latest request."""
        exchange = self._exchanges.get(neighbour.exchange)
        return exchange is not None and exchange.state.pending is not None

    def warmth(self, peer: bytes) -> int:
        """The number of exchanges that were ever made with the peer of this key."""
        exchange = self._exchanges.get(peer)
        return 0 if exchange is None else exchange.state.sequence

    async def offer_to(self, neighbour: Neighbour) -> None:
        """Open an exchange, or repeat an open request, unless the byte limit is reached.

        Raises Unreachable when the link is gone; the request stays open.
        """
        request = await self.open(neighbour, Purpose.VISIT)
        if request is not None:
            await neighbour.send(request)

    async def open(self, neighbour: Neighbour, purpose: Purpose) -> Request | None:
        """Prepare and write the request that `offer_to` sends; None when bytes are short."""
        self._allowance.refresh()
        if not self._allowance.affords_exchange:
            return None
        # Before the wait for the disk: otherwise the next round would repeat the request.
        neighbour.offered_s = trio.current_time()
        exchange = self._exchange(neighbour.exchange)
        request = exchange.repeat()
        if neighbour.answered.is_set():
            neighbour.answered = trio.Event()
        if request is None:
            neighbour.opened_s = neighbour.offered_s
            self.central.purpose = purpose
            request, record = exchange.offer(self.replica)
            self._append(neighbour, record)
            neighbour.warmth = exchange.state.sequence
        # Also for a repeated request: it may not be on the disk yet.
        await self._wait_written()
        return request

    async def handle(self, neighbour: Neighbour, message: ExchangeMessage) -> None:
        """Apply one message. What must survive a crash is written before the answer leaves.

        When the byte limit allows no answer, a request is ignored; the peer repeats it. Raises
        RemoteProtocolError for a payload that is no delta of this model.
        """
        self._allowance.refresh()
        if isinstance(message, Request) and not self._allowance.affords_reply:
            return
        await self.send(neighbour, self.apply(neighbour, message))

    def apply(self, neighbour: Neighbour, message: ExchangeMessage) -> ExchangeMessage | None:
        """Apply one message, as the first half of `handle`. Returns the answer for `send`."""
        exchange = self._exchange(neighbour.exchange)
        was_open = exchange.state.pending is not None
        outcome = exchange.receive(self.replica, message)
        neighbour.warmth = exchange.state.sequence
        if was_open and exchange.state.pending is None:
            neighbour.answered.set()
            if neighbour.opened_s is not None:
                self.latencies.note(trio.current_time() - neighbour.opened_s)
        for record in outcome.records:
            self._append(neighbour, record)
            self._count(neighbour, record)
        if outcome.records and isinstance(message, Request):
            self.requests += 1
            neighbour.requested_s = trio.current_time()
            self._progress.prompt()
        return outcome.answer

    async def send(self, neighbour: Neighbour, answer: ExchangeMessage | None) -> None:
        """Send an answer, if there is one, once everything that it depends on is written.

        Without an answer nothing need be written: after a crash the peer repeats its request.
        """
        if answer is not None:
            await self._wait_written()
            await neighbour.send(answer)

    def _append(self, neighbour: Neighbour, record: Record) -> None:
        if self._is_journaled:
            self._journal.append(neighbour.exchange, record)

    async def _wait_written(self) -> None:
        if self._is_journaled:
            await self._journal.wait_written(self._journal.position)

    def next_side(self, neighbour: Neighbour, request: Request) -> Side | None:
        """The peer's side of a request; None unless it is the next one of its link.

        Raises RemoteProtocolError for a payload that is no delta of this model.
        """
        return self._exchange(neighbour.exchange).next_side(request)

    def unlinked(self, neighbour: Neighbour) -> None:
        """Note that a link has ended. The state of its exchange stays for the next connection."""
        exchange = self._exchanges.get(neighbour.exchange)
        if exchange is not None:
            exchange.reconnected()

    def checkpoint_links(self) -> None:
        """Write all links, so that older journal rows can be deleted."""
        links = {link: _copy(exchange.state) for link, exchange in self._exchanges.items()}
        self._journal.put(LinksCheckpoint(self._journal.position, links))

    def affords(self, size: int) -> bool:
        """Whether the byte limit allows `size` bytes besides exchanges."""
        return self._allowance.affords_extra(size)

    def _count(self, neighbour: Neighbour, record: Record) -> None:
        if isinstance(record, Applied):
            neighbour.exchanges += 1
            neighbour.history.note(record, trio.current_time())
            neighbour.samples = record.theirs.samples
            neighbour.follows = only_follows(record)
            neighbour.rests = only_rests(record)
            self.applied += 1
            self._note_doubt(neighbour)
            if self.applied == 1:
                self._observer.emit("exchange.first", peer=neighbour.name)
        else:
            self.planted += 1
            self._observer.emit("link.seeded", peer=neighbour.name)

    def _note_doubt(self, neighbour: Neighbour) -> None:
        """Report when a neighbour's model begins or ceases to count as ruined."""
        is_doubted = self.health is not None and self.health.doubts(neighbour.exchange)
        if is_doubted and not neighbour.is_doubted:
            reason = "it predicts worse here than no model, so that device takes over ours"
            self._observer.emit("exchange.refused", peer=neighbour.name, reason=reason)
        elif neighbour.is_doubted and not is_doubted:
            self._observer.emit("exchange.recovered", peer=neighbour.name)
        neighbour.is_doubted = is_doubted

    @property
    def links(self) -> int:
        """The number of links whose state is kept."""
        return len(self._exchanges)

    def _exchange(self, link: bytes) -> Exchange:
        # Inserting again keeps the dictionary in order of use: the first link is the oldest.
        exchange = self._exchanges.pop(link, None)
        if exchange is None:
            exchange = self._new_exchange(link, LinkState(self._scheme_of(link).new_anchor()))
        self._exchanges[link] = exchange
        if len(self._exchanges) > self._links_max:
            oldest = next(other for other in self._exchanges if other not in self._extra_links)
            del self._exchanges[oldest]
        return exchange

    def _new_exchange(self, link: bytes, state: LinkState) -> Exchange:
        ours_first = link in self._extra_links or self._own_key < peer_of(link)
        scheme = self._scheme_of(link)
        health = self.health if scheme is self._scheme else None
        exchange = Exchange(state, scheme, link=link, ours_first=ours_first, health=health)
        exchange.reconnected()
        return exchange

    def _scheme_of(self, link: bytes) -> Scheme:
        if is_central(link):
            return self.central
        return self._extra_links.get(link, self._scheme)


def _links_to_keep(context: Context) -> int:
    """The number of links whose anchors are kept after they end, and at least all open ones."""
    config = context.config
    size = BYTES_PER_PARAMETER * context.agreement.parameters
    open_max = LINKS_MAX if config.topology else config.view_max
    return max(open_max, min(LINKS_MAX, ANCHORS_BYTES_MAX // size))


def _copy(state: LinkState) -> LinkState:
    """Copy a link's state, because the journal writes it later and must write the present one."""
    return evolve(state, anchor=np.copy(state.anchor))
