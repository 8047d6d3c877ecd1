"""Checks and applies records and obituaries that neighbours send."""

import math
from collections.abc import Callable, Iterator
from typing import Final

from attrs import Factory, define, field

from gossipfl.errors import Untrusted
from gossipfl.protocol.membership.book import AddressBook
from gossipfl.protocol.membership.detector import LocalHealth
from gossipfl.protocol.membership.effects import Effect, LogEvent, Send
from gossipfl.protocol.membership.member_table import MemberTable, Verdict
from gossipfl.protocol.membership.own_record import OwnRecord
from gossipfl.protocol.membership.records import Id, Record, read_obituary
from gossipfl.protocol.membership.twins import Sightings
from gossipfl.protocol.wire.messages import AGE_MAX_S, Members

# Seconds before a new address from another member's record is dialled.
REPORTED_WAIT_S: Final = 2.0
# Seconds before a doubled name is reported. The revocation of a replaced device usually arrives
# just after the record of its successor.
NAMESAKE_S: Final = 3.0


@define
class News:
    """The new facts in one message, to be forwarded and executed.

    known: new records, as member ids and incarnations. obituaries: accepted obituaries.
    own_record_changed: this node signed a new record of itself.
    refused: number of false or expired items.
    """

    known: list[tuple[Id, int]] = field(factory=list)
    obituaries: list[bytes] = field(factory=list)
    own_record_changed: bool = False
    refused: int = 0
    effects: list[Effect] = field(factory=list)


@define(eq=False)
class NewsHandler:
    """Updates this node's record, the member table and the address book with received news.

    book: None if reported addresses are not to be dialled.
    may_dial: returns whether the addresses of a record's owner are to be dialled.
    """

    _own_record: OwnRecord
    _members: MemberTable
    _book: AddressBook | None
    _health: LocalHealth
    _may_dial: Callable[[Record], bool]
    # New members whose name another member has, and when to report them.
    _namesakes: dict[Id, float] = Factory(dict)
    _sightings: Sightings = Factory(Sightings)

    @property
    def wake_s(self) -> float:
        """When `report_namesakes` is due."""
        return min(self._namesakes.values(), default=math.inf)

    def report_namesakes(self, now_s: float) -> Iterator[LogEvent]:
        """Report new members whose name another member still has."""
        for member in [each for each, due_s in self._namesakes.items() if due_s <= now_s]:
            del self._namesakes[member]
            if self._members.shares_name(member):
                yield LogEvent("member.same_name", member)

    def receive(self, message: Members, now_s: float) -> News:
        news = News()
        for blob, age_s in message.records:
            try:
                self._apply_record(blob, age_s, now_s, news)
            except Untrusted:
                news.refused += 1
        for blob in message.obituaries:
            try:
                self._apply_obituary(blob, now_s, news)
            except Untrusted:
                news.refused += 1
        return news

    def declare_dead(self, dead: Id) -> bytes | None:
        """A new obituary for a dead neighbour, or None if one exists already."""
        member = self._members.get(dead)
        if member is None or member.obituary is not None:
            return None
        # Its address stays in the book, because after a network split both sides declare each other
        # dead.
        obituary = self._own_record.declare_dead(dead, member.record.presence.incarnation)
        self._members.set_obituary(member, obituary)
        return member.obituary

    def expire(self, now_s: float) -> None:
        """Remove members whose records have expired."""
        for record in self._members.expire(now_s):
            self._forget_address(record)

    def _apply_record(self, blob: bytes, age_s: int, now_s: float, news: News) -> None:
        record = self._members.open(blob)
        if record is None:
            return
        if record.id == self._own_record.id:
            self._apply_own_record(record, now_s, news)
            return
        known = self._members.get(record.id)
        before = known.record if known else None
        # A full table holds only a sample of the members. An entry that is new to this table is not
        # new to the cluster, so it is not forwarded.
        floods = before is not None or not self._members.is_full
        left = self._members.take(record, age_s, now_s)
        if floods:
            news.known.append((record.id, record.presence.incarnation))
        self._move_addresses(record, [each for each in (before, left) if each], now_s)
        if before is None:
            news.effects.append(LogEvent("member.joined", record.id))
            if self._members.shares_name(record.id):
                self._namesakes[record.id] = now_s + NAMESAKE_S
        elif before.presence.addresses not in ((), record.presence.addresses):
            news.effects.append(LogEvent("member.moved", record.id))
        if before is not None and before.instance != record.instance:
            self._sightings.note(record.id, record.instance, now_s)
            if self._sightings.alternates(record.id):
                news.effects.append(LogEvent("member.doubled", record.id))

    def _apply_own_record(self, record: Record, now_s: float, news: News) -> None:
        """Replace a record from before the last start, which would hide the present one."""
        if not self._own_record.is_superseded_by(record):
            return
        is_corrected = self._own_record.supersede(record.presence.incarnation, now_s)
        news.own_record_changed |= is_corrected
        self._sightings.note(record.id, record.instance, now_s)
        self._sightings.note(record.id, self._own_record.instance.hex(), now_s)
        # A record from before the last start is superseded at once, and does not return.
        if not is_corrected or self._sightings.alternates(record.id):
            news.effects.append(LogEvent("member.copied", record.id))

    def _apply_obituary(self, blob: bytes, now_s: float, news: News) -> None:
        obituary = read_obituary(blob)
        if obituary.accused == self._own_record.id:
            if obituary.incarnation >= self._own_record.incarnation:
                self._health.note(1)
                news.own_record_changed |= self._own_record.supersede(obituary.incarnation, now_s)
                news.effects.append(
                    LogEvent("member.accused_us", obituary.accused, obituary.accuser)
                )
            return
        match self._members.apply_obituary(blob, obituary, now_s):
            case Verdict.ACCEPTED:
                news.obituaries.append(blob)
                news.effects.append(LogEvent("member.died", obituary.accused, obituary.accuser))
            case Verdict.REFUTED:
                # Other members may believe it, and only the accused member can refute it.
                news.effects.append(Send(obituary.accused, Members(obituaries=(blob,))))

    def _move_addresses(self, record: Record, before: list[Record], now_s: float) -> None:
        for each in before:
            if each.instance != record.instance:
                self._forget_address(each)
        presence = record.presence
        if self._book is not None and presence.addresses and self._may_dial(record):
            name = record.instance
            self._book.note(
                name, presence.addresses, now_s=now_s, wait_s=REPORTED_WAIT_S, reported=True
            )

    def _forget_address(self, record: Record) -> None:
        if self._book is not None:
            self._book.forget(record.instance)


def age_of(signed_s: float, now_s: float) -> int:
    """Whole seconds since a record was signed, limited to the range of messages."""
    return min(AGE_MAX_S, max(0, int(now_s - signed_s)))
