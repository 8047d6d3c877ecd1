"""The membership logic of one node: failure detection, news about members, and shuffles.

New records are announced to all other neighbours by id and incarnation. A neighbour that lacks one
requests it. So news reaches the whole cluster, and known records are not forwarded again. Shuffles
repair what was lost. If the member table is full, only shuffles bring new records.

Nodes that start together would announce each of them over each link. So a starting node names other
members only later, and all at once, to neighbours that find them by mDNS anyway.
"""

import math
from collections.abc import Callable, Iterable, Iterator
from typing import Final

import numpy as np
from attrs import define, evolve

from gossipfl.errors import RemoteProtocolError
from gossipfl.protocol.membership.book import AddressBook
from gossipfl.protocol.membership.detector import Detector
from gossipfl.protocol.membership.effects import Dead, Effect, End, LogEvent, Send
from gossipfl.protocol.membership.member_table import MemberTable
from gossipfl.protocol.membership.news import NewsHandler, age_of
from gossipfl.protocol.membership.own_record import OwnRecord
from gossipfl.protocol.membership.records import LIFETIME_S, Id, Record
from gossipfl.protocol.membership.settings import Settings
from gossipfl.protocol.membership.token_bucket import TokenBucket
from gossipfl.protocol.wire.messages import (
    MEMBERS_MAX,
    RECORDS_MAX,
    Members,
    PingRequest,
    PingResult,
)

SHUFFLE_SAMPLE: Final = 16
# Seconds between the shuffles of a quiet node.
SHUFFLE_QUIET_S: Final = 3600.0
# Entries of a full member table that one message may replace. New entries are no better than old
# ones.
REPLACED_MAX: Final = 4
# Records that one neighbour may request per shuffle interval.
SERVED_MAX: Final = 512
# Records that each save writes, with about 250 bytes each. A start fetches the others again.
STORED_MAX: Final = 256
# Seconds between the times at which stored records become due for a dial.
ORDER_S: Final = 1e-6
# A node with more links than HUB_LINKS, such as a seed, forwards news to FORWARDED_MAX random
# links. Forwarding to all would cost O(n²) messages. Shuffles repair what is missed.
HUB_LINKS: Final = 64
FORWARDED_MAX: Final = 16
# Records that this node requests per shuffle interval.
REQUESTED_MAX: Final = 4096
# False or expired items that one neighbour may send before its link ends.
REFUSED_MAX: Final = 16
# Seconds after the start in which announcements are held back, at most a shuffle interval.
QUIET_S: Final = 20.0

MembershipMessage = PingRequest | PingResult | Members


@define
class _LinkState:
    """The limits of one neighbour: records that it may still request, and its refused items.

    is_held: announcements of other members wait for the end of the start.
    """

    served: TokenBucket
    refused: int = 0
    is_held: bool = False


class Overlay:
    """All membership decisions of a node. Call `tick` at `wake_s`."""

    def __init__(
        self,
        own_record: OwnRecord,
        settings: Settings,
        read: Callable[[bytes], Record],
        book: AddressBook | None,
        rng: np.random.Generator,
        now_s: float,
        dials: Callable[[Record], bool] = lambda record: True,
        can_wait: Callable[[str], bool] = lambda instance: False,
    ) -> None:
        """read: verifies a record, or raises Untrusted.
        book: receives the addresses of members, if given.
        dials: returns whether the addresses of a record's owner are to be dialled.
        can_wait: returns whether a neighbour finds its links without announcements.
        """
        self.own_record = own_record
        self._settings = settings
        self._rng = rng
        self._can_wait = can_wait
        self._quiet_until_s = now_s + min(QUIET_S, settings.shuffle_interval_s)
        self._release_s = math.inf
        self._links: dict[Id, _LinkState] = {}
        self._requested: dict[tuple[Id, int], float] = {}
        is_lost = (lambda instance: False) if book is None else book.is_lost
        self.members = MemberTable(settings, read, rng, self._links.__contains__, is_lost)
        self.detector = Detector(settings, rng, lambda: 1 + len(self.members.living()), now_s)
        self._news = NewsHandler(own_record, self.members, book, self.detector.health, dials)
        own_record.announce((), now_s)
        self._shuffle_s = now_s + settings.shuffle_interval_s * float(rng.uniform())

    @property
    def wake_s(self) -> float:
        """When `tick` is due."""
        return min(self._shuffle_s, self._release_s, self.detector.wake_s, self._news.wake_s)

    def announce(self, addresses: tuple[str, ...], now_s: float) -> list[Effect]:
        """Announce new addresses of this node."""
        self.own_record.announce(addresses, now_s)
        return self._forward(Members(((self.own_record.id, self.own_record.incarnation),)))

    def remember(self, exchanges: Callable[[bytes], int] = lambda key: 0) -> tuple[bytes, ...]:
        """The records to store for the next start, those of the most used links first.

        exchanges: returns the number of all exchanges with the owner of a public key.
        """
        drawn = {entry.record.id for entry in self.members.sample(STORED_MAX)}

        def rank(record: Record) -> tuple[int, bool, bool]:
            count = exchanges(record.certificate.public_key)
            return count, record.id in self._links, record.id in drawn

        # Each start prolongs the stored records, so those of retired devices would never expire.
        present = (
            entry.record
            for entry in self.members
            if entry.record.id in self._links or not self.members.is_gone(entry)
        )
        records = sorted(present, key=rank, reverse=True)[:STORED_MAX]
        return tuple(record.signed for record in records)

    def recall(self, records: tuple[bytes, ...], now_s: float) -> None:
        """Load stored records.

        Their age is unknown, so they are valid for half a lifetime. They are dialled in their
        order, so the node returns to its former neighbours, with which it has anchors.
        """
        for place, record in enumerate(records):
            message = Members(records=((record, LIFETIME_S // 2),))
            self._news.receive(message, now_s + place * ORDER_S)

    def linked(self, peer: Id, instance: bytes, now_s: float) -> list[Effect]:
        """A new link is ready. The reply has this node's record, the known members and the peer's
        obituary, if any.

        instance: the peer's present instance id.
        """
        ration = TokenBucket(SERVED_MAX, self._settings.shuffle_interval_s, now_s)
        is_held = now_s < self._quiet_until_s and self._can_wait(instance.hex())
        if is_held:
            self._release_s = self._quiet_until_s
        self._links[peer] = _LinkState(ration, is_held=is_held)
        self.detector.watch(peer, now_s)
        records = self._record_entry(self.own_record.id, now_s)
        held = self.members.get(peer)
        is_same_instance = held is not None and held.record.presence.instance == instance
        if held is not None and not is_same_instance:
            # The record from before the peer's last start. The peer has to supersede it.
            records += self._record_entry(peer, now_s)
        obituary = self.members.note_alive(peer)
        said = (obituary,) if obituary else ()
        revived = [LogEvent("member.revived", peer)] if obituary else []
        # In a quiet fleet, a member that has run on has presumably had the same news.
        is_informed = is_same_instance and not obituary and self.detector.pace > 1
        known = self._sample(SHUFFLE_SAMPLE if self._is_hub or is_informed else MEMBERS_MAX)
        greeting = Members(known, records=records, obituaries=said)
        return [*revived, Send(peer, self._without_held(peer, greeting))]

    def unlinked(self, peer: Id) -> None:
        self._links.pop(peer, None)
        self.detector.unwatch(peer)

    def receive(self, peer: Id, message: MembershipMessage, now_s: float) -> list[Effect]:
        """Handle one message.

        Raises RemoteProtocolError if the neighbour has sent more than REFUSED_MAX false or expired
        items.
        """
        if peer not in self._links:  # the link has just ended
            return []
        match message:
            case PingRequest():
                return self.detector.handle_ping_request(peer, message, now_s)
            case PingResult():
                return self.detector.handle_ping_result(peer, message)
            case Members():
                return [*self._apply(peer, message, now_s), *self._reply(peer, message, now_s)]

    def answer_viewer(
        self, message: Members, served: TokenBucket, now_s: float
    ) -> Iterator[Members]:
        """The members and records that a viewer requests. It has no record of its own.

        served: limits the records, with SERVED_MAX tokens.
        """
        if message.asks and served.take(SHUFFLE_SAMPLE, now_s):
            known = [(self.own_record.id, self.own_record.incarnation)]
            others = [(each.record.id, each.record.presence.incarnation) for each in self.members]
            places = self._rng.permutation(len(others))[: MEMBERS_MAX - 1].tolist()
            yield Members(tuple(known + [others[place] for place in places]))
        if served.take(len(message.wanted), now_s):
            yield from self._records(message.wanted, now_s)

    def tick(self, now_s: float) -> list[Effect]:
        """Execute all steps that are due."""
        effects: list[Effect] = []
        for effect in self.detector.tick(now_s):
            effects += self._declare_dead(effect.peer) if isinstance(effect, Dead) else [effect]
        effects += self._news.report_namesakes(now_s)
        if now_s >= self._release_s:
            effects += self._release_held()
        if now_s >= self._shuffle_s:
            self._shuffle_s = now_s + self._shuffle_pause_s() * float(self._rng.uniform(0.9, 1.1))
            effects += self._shuffle(now_s)
        return effects

    def set_pace(self, pace: float, now_s: float) -> None:
        """Probe and shuffle less often by this factor. A quicker pace applies at once."""
        is_quicker = pace < self.detector.pace
        self.detector.set_pace(pace, now_s)
        if is_quicker:
            self._shuffle_s = min(self._shuffle_s, now_s + self._shuffle_pause_s())

    def _shuffle_pause_s(self) -> float:
        """Shuffles only repair lost news, unless the table is full. So they slow down further."""
        pace = self.detector.pace
        pause_s = pace * self._settings.shuffle_interval_s
        if self.members.is_full:
            return pause_s
        return max(pause_s, min(pace * pause_s, SHUFFLE_QUIET_S))

    def _release_held(self) -> Iterator[Effect]:
        self._release_s = math.inf
        for peer, link in self._links.items():
            if link.is_held:
                link.is_held = False
                yield Send(peer, Members(self._sample(MEMBERS_MAX)))

    def _without_held(self, peer: Id, message: Members) -> Members:
        """Announcements of this node and of seeds never wait."""
        if not self._links[peer].is_held:
            return message
        urgent = {self.own_record.id, *(seed.id for seed in self.members.seeds())}
        return evolve(message, known=tuple(news for news in message.known if news[0] in urgent))

    def _declare_dead(self, dead: Id) -> Iterator[Effect]:
        """End the link to a neighbour whose suspicion timed out, and announce its death."""
        yield End(dead, "it is silent, and other members cannot reach it either")
        obituary = self._news.declare_dead(dead)
        if obituary is not None:
            yield LogEvent("member.died", dead, self.own_record.id)
            yield from self._forward(Members(obituaries=(obituary,)), excluded=dead)

    def _shuffle(self, now_s: float) -> Iterator[Effect]:
        self._news.expire(now_s)
        self._requested.clear()
        self.own_record.renew(now_s)
        # Neighbours with a lower limit on bytes shuffle at their own pace.
        peers = [peer for peer in self._links if not self.detector.spacing_s(peer)]
        if peers and self._release_s == math.inf:
            partner = peers[int(self._rng.integers(len(peers)))]
            yield Send(partner, Members(self._sample(SHUFFLE_SAMPLE), asks=True))

    def _sample(self, count: int) -> tuple[tuple[Id, int], ...]:
        """Ids and incarnations of this node and of random members that are presumably reachable."""
        found = self.members.sample(count - 1)
        others = ((each.record.id, each.record.presence.incarnation) for each in found)
        return ((self.own_record.id, self.own_record.incarnation), *others)

    def _apply(self, peer: Id, message: Members, now_s: float) -> list[Effect]:
        """Apply the news in a message and forward it."""
        news = self._news.receive(message, now_s)
        self._links[peer].refused += news.refused
        if self._links[peer].refused > REFUSED_MAX:
            raise RemoteProtocolError(
                "sent false or expired statements about members again and again"
            )
        ours = (
            [(self.own_record.id, self.own_record.incarnation)] if news.own_record_changed else []
        )
        known = tuple(ours + news.known)
        obituaries = tuple(news.obituaries)
        effects = self._forward(Members(known, obituaries=obituaries), excluded=peer)
        if news.own_record_changed:
            effects.append(
                Send(peer, Members(records=self._record_entry(self.own_record.id, now_s)))
            )
        return [*news.effects, *effects]

    def _forward(self, message: Members, excluded: Id | None = None) -> list[Effect]:
        if message == Members():
            return []
        receivers = [peer for peer in self._links if peer != excluded]
        if self._is_hub:
            places = self._rng.choice(len(receivers), FORWARDED_MAX, replace=False)
            receivers = [receivers[place] for place in places]
        sends = (Send(peer, self._without_held(peer, message)) for peer in receivers)
        return [send for send in sends if send.message != Members()]

    @property
    def _is_hub(self) -> bool:
        """Whether this node has too many links to forward news to all of them."""
        return len(self._links) > HUB_LINKS

    def _reply(self, peer: Id, message: Members, now_s: float) -> Iterator[Effect]:
        """Send the records that the neighbour lacks, and request those that this node lacks."""
        held = {member: self._incarnation(member) for member, _ in message.known}
        newer = [news for news in message.known if news[1] > held[news[0]]]
        most = REPLACED_MAX if newer and self.members.is_full else MEMBERS_MAX
        wanted = tuple(news[0] for news in newer[:most] if self._may_request(news, now_s))
        older = [member for member, incarnation in message.known if incarnation < held[member]]
        known = self._sample(SHUFFLE_SAMPLE) if message.asks else ()
        if known or wanted:
            yield Send(peer, Members(known, wanted=wanted))
        if self._links[peer].served.take(len(older) + len(message.wanted), now_s):
            for records in self._records([*older, *message.wanted], now_s):
                yield Send(peer, records)

    def _may_request(self, news: tuple[Id, int], now_s: float) -> bool:
        """Whether to request this record now.

        Many neighbours announce the same record at the same time. Only one of them is asked for it.
        """
        again_s = self._requested.get(news, -np.inf) + self._settings.probe_timeout_s
        if now_s < again_s or len(self._requested) >= REQUESTED_MAX:
            return False
        self._requested[news] = now_s
        return True

    def _incarnation(self, member: Id) -> int:
        if member == self.own_record.id:
            return self.own_record.incarnation
        entry = self.members.get(member)
        return -1 if entry is None else entry.record.presence.incarnation

    def _records(self, members: Iterable[Id], now_s: float) -> Iterator[Members]:
        found = [blob for member in members for blob in self._record_entry(member, now_s)]
        for start in range(0, len(found), RECORDS_MAX):
            yield Members(records=tuple(found[start : start + RECORDS_MAX]))

    def _record_entry(self, member: Id, now_s: float) -> tuple[tuple[bytes, int], ...]:
        if member == self.own_record.id:
            return ((self.own_record.record, age_of(self.own_record.signed_s, now_s)),)
        entry = self.members.get(member)
        return ((entry.record.signed, age_of(entry.signed_s, now_s)),) if entry else ()
