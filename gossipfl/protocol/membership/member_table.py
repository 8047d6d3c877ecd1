"""The table of known members, with the newest record of each."""

from collections import Counter
from collections.abc import Callable, Iterator
from enum import Enum, auto
from typing import Final

import numpy as np
from attrs import Factory, define

from gossipfl.errors import Untrusted
from gossipfl.protocol.membership.records import (
    LIFETIME_MAX_S,
    Id,
    Obituary,
    Record,
    is_by,
)
from gossipfl.protocol.membership.settings import Settings
from gossipfl.protocol.membership.token_bucket import TokenBucket

# Limits per shuffle interval: new records of one member, and obituaries signed by one member.
NEWS_MAX: Final = 8
ACCUSATIONS_MAX: Final = 16


class Verdict(Enum):
    """How an obituary was handled.

    IGNORED: it is outdated, invalid or above the limit.
    REFUTED: the accused member is linked to this node, so it is alive.
    ACCEPTED: the member now counts as dead.
    """

    IGNORED = auto()
    REFUTED = auto()
    ACCEPTED = auto()


@define
class Member:
    """One entry of the table.

    signed_s: when the owner signed the record, in this node's clock. It is computed from the age
        that messages state.
    obituary: the signed obituary if the member counts as dead, otherwise None.
    """

    record: Record
    signed_s: float
    obituary: bytes | None = None

    @property
    def until_s(self) -> float:
        """When the record expires."""
        return self.signed_s + min(self.record.presence.lifetime_s, LIFETIME_MAX_S)


@define(eq=False)
class MemberTable:
    """The newest records of at most `members_max` other members. In larger clusters they are a
    random sample.

    read: verifies a record like `open_record`, and raises Untrusted.
    is_linked: returns whether this node has a link to the member. Such entries stay in the table.
    is_lost: returns whether the last dial to an instance was not answered.
    edition: grows with each change of an entry.
    """

    _settings: Settings
    _read: Callable[[bytes], Record]
    _rng: np.random.Generator
    _is_linked: Callable[[Id], bool]
    _is_lost: Callable[[str], bool]
    _members: dict[Id, Member] = Factory(dict)
    _names: Counter[str] = Factory(Counter)
    _seeds: set[Id] = Factory(set)
    _news: dict[Id, TokenBucket] = Factory(dict)
    _accusations: dict[Id, TokenBucket] = Factory(dict)
    edition: int = 0

    def __len__(self) -> int:
        return len(self._members)

    def __iter__(self) -> Iterator[Member]:
        return iter(self._members.values())

    def get(self, member: Id) -> Member | None:
        return self._members.get(member)

    def shares_name(self, member: Id) -> bool:
        """Whether another member has the same name, without those that are revoked."""
        entry = self._members.get(member)
        if entry is None or self._names[entry.record.certificate.name] < 2:
            return False
        name = entry.record.certificate.name
        namesakes = [each for each in self if each.record.certificate.name == name]
        return sum(map(self._is_admitted, namesakes)) > 1

    def _is_admitted(self, member: Member) -> bool:
        """Records of revoked members stay in the table until they expire."""
        try:
            self._read(member.record.signed)
        except Untrusted:
            return False
        return True

    @property
    def is_full(self) -> bool:
        """Whether a new member would replace one that is presumably alive."""
        excess = len(self._members) - self._settings.members_max
        return excess >= 0 and not any(map(self.is_gone, self))

    def is_gone(self, member: Member) -> bool:
        return member.obituary is not None or self._is_lost(member.record.instance)

    def living(self) -> list[Id]:
        """The ids of all members that do not count as dead."""
        return [member for member, entry in self._members.items() if entry.obituary is None]

    def seeds(self) -> list[Record]:
        """The records of all seed nodes, dead or alive."""
        return [self._members[member].record for member in sorted(self._seeds)]

    def open(self, blob: bytes) -> Record | None:
        """Verify a record. Returns None if it is not newer than the known one.

        Raises Untrusted.
        """
        record = self._read(blob)
        known = self._members.get(record.id)
        if known is None or record.presence.incarnation > known.record.presence.incarnation:
            return record
        return None

    def take(self, record: Record, age_s: float, now_s: float) -> Record | None:
        """Store a new record. If the table is full, another entry is removed and its record
        returned.

        age_s: seconds since the owner signed it.
        Raises Untrusted if the record has expired, or if its owner sent more than NEWS_MAX in this
        interval.
        """
        known = self._members.get(record.id)
        signed_s = now_s - age_s
        if signed_s + record.presence.lifetime_s <= now_s:
            raise Untrusted(f"a record of {record.certificate.name} has expired")
        if known is not None and not self._is_within(self._news, record.id, NEWS_MAX, now_s):
            raise Untrusted(f"{record.certificate.name} announces new records too often")
        full = len(self._members) >= self._settings.members_max
        left = self._make_room() if known is None and full else None
        self._names[record.certificate.name] += known is None
        self._members[record.id] = Member(record, signed_s)
        self.edition += 1
        if record.certificate.is_seed:
            self._seeds.add(record.id)
        return left

    def apply_obituary(self, blob: bytes, obituary: Obituary, now_s: float) -> Verdict:
        """Check an obituary and mark the member as dead, unless this node has a link to it.

        Raises Untrusted if its author did not sign it.
        """
        accused = self._members.get(obituary.accused)
        accuser = self._members.get(obituary.accuser)
        if accused is None or accuser is None or accused.obituary is not None:
            return Verdict.IGNORED
        if obituary.incarnation < accused.record.presence.incarnation:
            return Verdict.IGNORED
        if not is_by(blob, accuser.record.certificate.public_key):
            raise Untrusted("an obituary has a wrong signature")
        if not self._is_within(self._accusations, obituary.accuser, ACCUSATIONS_MAX, now_s):
            return Verdict.IGNORED
        if self._is_linked(obituary.accused):
            return Verdict.REFUTED
        self.set_obituary(accused, blob)
        return Verdict.ACCEPTED

    def set_obituary(self, member: Member, obituary: bytes | None) -> None:
        member.obituary = obituary
        self.edition += 1

    def note_alive(self, member: Id) -> bytes | None:
        """The member has connected to this node. Returns its obituary, so that the member can
        refute it.
        """
        entry = self._members.get(member)
        if entry is None or entry.obituary is None:
            return None
        obituary = entry.obituary
        self.set_obituary(entry, None)
        return obituary

    def sample(self, count: int) -> list[Member]:
        """Up to `count` random members that are presumably alive and reachable."""
        found = [each for each in self if not self.is_gone(each)]
        if len(found) <= count:
            return found
        return [found[place] for place in self._rng.choice(len(found), count, replace=False)]

    def draw_dead(self, pace: float = 1.0) -> Record | None:
        """A random dead member to dial again, or None.

        If all living members call this once, each dead member is drawn about once, or up to
        `pace` times less often if few are dead. Most of those are only switched off.
        """
        dead = [each for each in self if each.obituary is not None]
        dead_per_living = len(dead) / (1 + len(self) - len(dead))
        chance = dead_per_living * max(dead_per_living, 1 / pace)
        if not dead or self._rng.uniform() >= chance:
            return None
        return dead[int(self._rng.integers(len(dead)))].record

    def expire(self, now_s: float) -> list[Record]:
        """Remove members whose record has expired, and return their records.

        It must be called once per shuffle interval, because it also resets the limits per interval.
        """
        self._news.clear()
        self._accusations.clear()
        gone = [m for m, each in self._members.items() if each.until_s <= now_s]
        return [self._drop(member) for member in gone if not self._is_linked(member)]

    def _make_room(self) -> Record | None:
        """Remove a random entry: a dead or unreachable member if there is one, otherwise any
        without a link.
        """
        loose = [each for m, each in self._members.items() if not self._is_linked(m)]
        chosen = [each for each in loose if self.is_gone(each)] or loose
        if not chosen:
            return None
        return self._drop(chosen[int(self._rng.integers(len(chosen)))].record.id)

    def _drop(self, member: Id) -> Record:
        record = self._members.pop(member).record
        self.edition += 1
        self._names[record.certificate.name] -= 1
        self._seeds.discard(member)
        return record

    def _is_within(
        self, limits: dict[Id, TokenBucket], member: Id, most: int, now_s: float
    ) -> bool:
        """Whether the member's limit per shuffle interval permits one more statement."""
        fresh = TokenBucket(most, self._settings.shuffle_interval_s, now_s)
        return limits.setdefault(member, fresh).take(1, now_s)
