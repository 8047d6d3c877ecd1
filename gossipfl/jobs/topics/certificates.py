"""Keeps the archives of certificates and lineages equal at both ends of each link."""

import math
from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from typing import Final
from weakref import WeakKeyDictionary

import trio
from attrs import Factory, define, evolve

from gossipfl.cluster.disputes import Dispute
from gossipfl.cluster.lineage import digest_of
from gossipfl.fleet.viewers import is_viewer
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.spreading import Topic
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.topics.definitions import DefinitionTopic
from gossipfl.jobs.topics.revocations import RevocationTopic
from gossipfl.protocol.membership.overlay import QUIET_S
from gossipfl.protocol.membership.records import Record, certificate_in
from gossipfl.protocol.security.fields import pack
from gossipfl.protocol.wire.archive import (
    ARCHIVE_JOB,
    Inventory,
    Items,
    Summary,
    batch,
    unwrap,
    wrap,
)
from gossipfl.protocol.wire.definitions import JobFrame
from gossipfl.protocol.wire.messages import Message

# Seconds from the start of a link until both ends have the same member records.
SETTLE_S: Final = QUIET_S + 3.0
# The end that was dialled waits longer by this, so that one summary usually serves both ends.
TURN_S: Final = 2.0
# Archives are compared at the start of a link, and when it has settled.
COMPARISONS_MAX: Final = 2


@define(eq=False)
class _Peer:
    """summary, told: its newest one, and ours.  fresh: digests of the items that it has, and that
    are not passed on yet.  summaries, inventories: how many it has sent.
    settles_s: trio time until which certificates travel only in member records, or infinite.
    """

    summary: Summary | None = None
    told: Summary | None = None
    settles_s: float = math.inf
    summaries: int = 0
    inventories: int = 0
    fresh: set[bytes] = Factory(set)


class CertificateTopic(Topic):
    """Both ends send a summary when a link begins, and repair what differs. Later they send news.

    Member records contain certificates too. A new link leaves these certificates to the records,
    and checks the result with a second summary.

    A viewer speaks first. It then gets a summary after each change, which confirms what it has
    delivered.
    """

    messages = (ARCHIVE_JOB,)
    collect_s = 0.25

    def __init__(
        self,
        context: JobContext,
        revocations: RevocationTopic,
        definitions: DefinitionTopic,
        records: Callable[[], Iterable[Record]] = tuple,
    ) -> None:
        """A summary also covers the other two topics.  records: those that this node announces."""
        self._context = context
        self._credentials = context.credentials
        self._archive = None if context.definitions is None else context.credentials.archive
        self._revocations = revocations
        self._definitions = definitions
        self._records = records
        self._introduced = trio.Event()
        self._peers = WeakKeyDictionary[Neighbour, _Peer]()
        self._disputes: list[Dispute] = []
        self._passed_on = set(self._items)
        self._news: dict[bytes, bytes] = {}
        self._urgent: dict[bytes, bytes] = {}
        self._recorded_s = -math.inf

    @property
    def _items(self) -> dict[bytes, bytes]:
        return {} if self._archive is None else self._archive.items

    def summary(self) -> Summary:
        revocations = self._credentials.revocations
        lists = digest_of(pack(revocations.version, sorted(revocations.serials)))
        archive = digest_of(b"") if self._archive is None else self._archive.digest
        return Summary(lists, *self._definitions.edition, archive)

    def summary_of(self, neighbour: Neighbour) -> Summary | None:
        """What a neighbour has last said that it has."""
        peer = self._peers.get(neighbour)
        return None if peer is None else peer.summary

    async def update(self) -> Iterable[trio.Event]:
        if self._archive is None or self._context.definitions is None:
            return ()
        if self.due_s <= trio.current_time():
            self._recorded_s = trio.current_time()
            await self._take_records()
        self._introduced = trio.Event()
        changes = self._credentials.changed, self._context.definitions.changed, self._introduced
        self._report_disputes()
        await self._credentials.keep_archive(self._context.observer)
        self._news = {key: item for key, item in self._items.items() if key not in self._passed_on}
        self._urgent = self._news and self._outside_records(self._news)
        self._passed_on = set(self._items)
        self.due_s = math.inf
        return changes

    def missing(self, neighbour: Neighbour) -> Iterable[Message]:
        peer = self._peers.get(neighbour)
        if peer is None:
            return ()
        news = self._news if peer.settles_s == math.inf else self._urgent
        items = [item for key, item in news.items() if key not in peer.fresh]
        peer.fresh -= self._passed_on
        tells = is_viewer(neighbour.hello.instance) and peer.told != self.summary()
        if peer.settles_s <= self._recorded_s:  # it can ask for what the records have not brought
            peer.settles_s = math.inf
            is_equal = peer.summary is not None and peer.summary.archive == self.summary().archive
            tells = not is_equal and self._can_afford()
        self.due_s = min(self.due_s, peer.settles_s)
        return chain(self._batches(items), self._tell(peer) if tells else ())

    async def greet(self, neighbour: Neighbour) -> Iterable[Message]:
        if self._archive is not None:
            await self._introduce(neighbour)
        return ()

    async def accept(self, neighbour: Neighbour, message: Message) -> Iterable[Message]:
        assert isinstance(message, JobFrame)
        if self._archive is None:
            return ()
        items = self._items
        peer = self._peers.get(neighbour) or await self._introduce(neighbour)
        match content := unwrap(message.frame):
            case Summary():
                peer.summary = content
                peer.summaries += 1
                if peer.summaries <= COMPARISONS_MAX:
                    await self._take_records()
                    return self._compare(neighbour, content, is_first=peer.summaries == 1)
            case Inventory() if peer.inventories < COMPARISONS_MAX:
                peer.inventories += 1
                theirs = content.split()
                peer.fresh |= (theirs | items.keys()) - self._passed_on
                return self._batches([item for key, item in items.items() if key not in theirs])
            case Items():
                await self._credentials.take_items(content.signed, self._context.observer)
                peer.fresh |= items.keys() & map(digest_of, content.signed)
        return ()

    async def _introduce(self, neighbour: Neighbour) -> _Peer:
        await self._take_records()
        summary = self.summary()
        peer = self._peers[neighbour] = _Peer(told=summary)
        if not is_viewer(self._context.instance) and not is_viewer(neighbour.hello.instance):
            wait_s = SETTLE_S if neighbour.dialled else SETTLE_S + TURN_S
            peer.settles_s = trio.current_time() + wait_s
            self._introduced.set()
            summary = evolve(summary, can_wait=not self._outside_records(self._items))
        await neighbour.send(wrap(summary))
        return peer

    async def _take_records(self) -> None:
        await self._credentials.take_records(self._records(), self._context.observer)

    def _outside_records(self, items: dict[bytes, bytes]) -> dict[bytes, bytes]:
        """The items that no member record contains."""
        recorded = {self._credentials.signed_certificate, *map(certificate_in, self._records())}
        return {key: item for key, item in items.items() if item not in recorded}

    def _compare(self, neighbour: Neighbour, theirs: Summary, *, is_first: bool) -> list[Message]:
        ours = self.summary()
        repairs: list[Message] = []
        if is_first:
            if theirs.revocations != ours.revocations:
                self._revocations.note_difference(neighbour)
            self._definitions.editions[neighbour] = theirs.number, theirs.definition
            repairs += self._definitions.missing(neighbour)
        if not theirs.can_wait and theirs.archive != ours.archive:
            repairs.append(wrap(Inventory(b"".join(self._items))))
        return repairs

    def _tell(self, peer: _Peer) -> Iterator[Message]:
        peer.told = self.summary()
        yield wrap(peer.told)

    def _batches(self, items: list[bytes]) -> Iterator[Message]:
        return (wrap(message) for message in batch(items) if self._can_afford())

    def _can_afford(self) -> bool:
        """Whether the daily limit allows a repair. Otherwise a later link makes it."""
        limit = self._context.daily_limit
        return limit is None or limit.budget.has_low_debt

    def _report_disputes(self) -> None:
        disputes = self._credentials.disputes()
        observer = self._context.observer
        for each in disputes:
            if each not in self._disputes:
                observer.emit("signing.disputed", problem=each.problem, advice=each.advice)
        if self._disputes and not disputes:
            observer.emit("signing.settled")
        self._disputes = disputes
