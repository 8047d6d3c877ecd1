"""The signed summaries of one task that a node holds: at most one entry for each device.

1. An entry contains its owner's certificate, so any member can pass it on, also after its expiry.
2. A higher version replaces a lower one, unless a revoked key has signed it.
3. An empty entry withdraws. It stays, so that a node that was away cannot bring back the former.
4. Entries from a former cluster are used, but never passed on.
5. If not all fit, `Room` chooses. A dropped entry is requested again if it would get a place.
"""

import hashlib
from collections.abc import Container, Iterable
from typing import Final, Protocol

from attrs import evolve, field, frozen

from gossipfl.errors import ConfigError, Untrusted
from gossipfl.protocol.gossip.room import Candidate, Room
from gossipfl.protocol.membership.records import open_statement
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.security.fields import check_whole, sized, unpack, whole
from gossipfl.protocol.security.revocations import RevocationList
from gossipfl.protocol.wire.definitions import JOB_BYTES

KIND: Final = "summaries"
CONTENT_MAX: Final = 32_000
TOPICS_MAX: Final = 64
VERSION_MAX: Final = 2**62
BYTES_MAX: Final = 256_000
# Entries with content (see `Room` for more), empty ones, and those that are only passed on.
ENTRIES_MAX: Final = 32
EMPTY_MAX: Final = 28
PASSING_MAX: Final = 8
PASSING_BYTES_MAX: Final = 66_000
# Dropped entries that a node remembers, without their content.
DROPPED_MAX: Final = 256
_BODY_MAX: Final = CONTENT_MAX + 512
_DIGEST_BYTES: Final = 8


def job_of_summaries(task: str) -> bytes:
    """The job of the `JobFrame`s with a task's summaries."""
    return hashlib.blake2b(f"{KIND} {task}".encode(), digest_size=JOB_BYTES).digest()


def _check_topics(_: object, __: object, topics: tuple[int, ...]) -> None:
    if type(topics) is not tuple or len(topics) > TOPICS_MAX:
        raise ConfigError(f"at most {TOPICS_MAX} topics are allowed")
    for topic in topics:
        check_whole("a topic", topic, 0, 2**32 - 1)
    if list(topics) != sorted(set(topics)):
        raise ConfigError("topics must be in ascending order")


@frozen
class Statement:
    """What a device signs.  topics: hashes of the classes or ranges that the content covers."""

    job: bytes = field(validator=sized(JOB_BYTES, JOB_BYTES))
    version: int = field(validator=whole(0, VERSION_MAX))
    topics: tuple[int, ...] = field(validator=_check_topics)
    content: bytes = field(validator=sized(0, CONTENT_MAX))


@frozen
class Entry:
    """A verified statement. Nodes store its fields in this order.

    owner: public key.  signed: empty once the operator has had it forgotten.
    start, stop: where the content is in `signed`.
    """

    cluster_id: bytes
    owner: bytes
    serial: int
    version: int
    topics: tuple[int, ...]
    start: int
    stop: int
    signed: bytes = field(repr=False)
    checksum: bytes

    @property
    def content(self) -> bytes:
        return self.signed[self.start : self.stop]

    @property
    def is_empty(self) -> bool:
        return self.start == self.stop

    def digest(self) -> bytes:
        return self.checksum

    def encode(self) -> bytes:
        return self.signed

    def pack(self, reference: Entry | None, /) -> bytes:
        """A signed entry has no shorter form."""
        return self.signed


@frozen
class _Dropped:
    """What is remembered of an entry with content that got no place.

    had_place: it had one before, so other nodes may still hold it.
    """

    candidate: Candidate
    had_place: bool
    serial: int
    version: int
    checksum: bytes


class Membership(Protocol):
    """What the set needs of a device's credentials."""

    certificate: Certificate

    @property
    def revocations(self) -> RevocationList: ...
    def is_forgotten(self, serial: int) -> bool: ...
    def read_certificate(self, certificate: bytes, public_key: bytes) -> Certificate: ...


class SummarySet:
    """Decides which entries stay, and offers them to `Spreading`.

    held: by owner. It has this device's entry also if that is not among the chosen ones.
    """

    def __init__(self, job: bytes, membership: Membership, stored: Iterable[Entry] = ()) -> None:
        self.held = {entry.owner: entry for entry in stored}
        self._job = job
        self._membership = membership
        self._own_key = membership.certificate.public_key
        self._chosen: dict[bytes, Entry] = {}
        # New versions without a place. Neighbours need them to drop the versions before.
        self._passing: dict[bytes, Entry] = {}
        # Owners of chosen entries that have replaced a version which neighbours may still hold.
        self._renewed: set[bytes] = set()
        self._dropped: dict[bytes, _Dropped] = {}
        self._missed: list[bytes] | None = None
        self._choose()
        self.drop_forgotten()

    @property
    def is_half_full(self) -> bool:
        return self._room.is_half_full

    def left_out(self) -> dict[bytes, tuple[int, ...]]:
        """The topics of the entries that got no place, by owner."""
        return {owner: dropped.candidate.topics for owner, dropped in self._dropped.items()}

    def missed(self) -> list[bytes]:
        """See `EntrySet`."""
        if self._missed is None:
            fits = self._room.would_keep
            self._missed = [x.checksum for x in self._dropped.values() if fits(x.candidate)]
        return self._missed

    def is_foreign(self, entry: Entry) -> bool:
        """Whether it is from a former cluster."""
        return entry.cluster_id != self._membership.certificate.cluster_id

    def entries(self) -> list[Entry]:
        """The entries that neighbours may get."""
        offered = (self._passing | self._chosen).values()
        return [entry for entry in offered if entry.signed and not self.is_foreign(entry)]

    def digests(self) -> tuple[bytes, ...]:
        return tuple(entry.digest() for entry in self.entries())

    def missing_from(self, digests: Container[bytes]) -> list[Entry]:
        return [entry for entry in self.entries() if entry.digest() not in digests]

    def decode(self, signed: bytes, reference: Entry | None = None) -> Entry:
        """Raises Untrusted unless a device of this cluster has signed it for this task."""
        author, body = open_statement(KIND, signed, self._membership.read_certificate, _BODY_MAX)
        statement = unpack(KIND, body, Statement, ("job", "version", "topics", "content"))
        if author.is_viewer:
            raise Untrusted(f"summaries of {author.name}, which is a viewer")
        if statement.job != self._job:
            raise Untrusted(f"summaries of {author.name} for another task")
        start = signed.index(statement.content)
        return Entry(
            cluster_id=author.cluster_id,
            owner=author.public_key,
            serial=author.serial,
            version=statement.version,
            topics=statement.topics,
            start=start,
            stop=start + len(statement.content),
            signed=signed,
            checksum=hashlib.blake2b(signed, digest_size=_DIGEST_BYTES).digest(),
        )

    def add(self, entry: Entry) -> bool:
        """Returns whether the set has changed."""
        owner = entry.owner
        known = self.held.get(owner) or self._passing.get(owner)
        if self._is_forgotten(entry) or (known is not None and not self._replaces(entry, known)):
            return False
        if owner in self._dropped and not self._may_return(entry, self._dropped[owner]):
            return False
        dropped = self._dropped.pop(owner, None)
        had_place = owner in self._chosen or (dropped is not None and dropped.had_place)
        was_offered = had_place or owner in self._passing
        self._chosen.pop(owner, None)
        self._passing.pop(owner, None)
        self.held[owner] = entry
        if was_offered:
            self._renewed.add(owner)
        self._choose()
        return was_offered or owner in self.held

    def _pass_on(self, entry: Entry) -> None:
        passing = [*self._passing.values(), entry][-PASSING_MAX:]
        while sum(len(kept.signed) for kept in passing) > PASSING_BYTES_MAX:
            del passing[0]
        self._passing = {kept.owner: kept for kept in passing}

    def drop_forgotten(self) -> None:
        """Empty the entries of the devices that the operator has had forgotten."""
        for owner, dropped in tuple(self._dropped.items()):
            if self._membership.is_forgotten(dropped.serial):
                del self._dropped[owner]
                self._missed = None
        has_changed = False
        for entries in (self.held, self._passing):
            for owner, entry in entries.items():
                if entry.signed and self._is_forgotten(entry):
                    entries[owner] = evolve(entry, topics=(), start=0, stop=0, signed=b"")
                    has_changed = True
        if has_changed:
            self._choose()

    def _is_forgotten(self, entry: Entry) -> bool:
        return not self.is_foreign(entry) and self._membership.is_forgotten(entry.serial)

    def _replaces(self, fresh: Entry, known: Entry) -> bool:
        return self.is_foreign(known) or self._is_valid_update(fresh, known)

    def _may_return(self, fresh: Entry, dropped: _Dropped) -> bool:
        return fresh.checksum == dropped.checksum or self._is_valid_update(fresh, dropped)

    def _is_valid_update(self, fresh: Entry, known: Entry | _Dropped) -> bool:
        if fresh.serial in self._membership.revocations.serials:
            return False
        return _recency(fresh) > _recency(known)

    def _candidate(self, entry: Entry) -> Candidate:
        seniority = self.is_foreign(entry), entry.serial, entry.owner
        return Candidate(seniority, entry.topics, len(entry.signed))

    def _choose(self) -> None:
        entries = self._passing | self.held
        empty = [entry for entry in entries.values() if entry.is_empty]
        empty.sort(key=lambda entry: (-entry.version, self._candidate(entry).seniority))
        chosen = {entry.owner: entry for entry in empty[:EMPTY_MAX]}
        free_bytes = BYTES_MAX - sum(len(entry.signed) for entry in chosen.values())
        filled = [entry for entry in entries.values() if not entry.is_empty]
        self._room = Room(map(self._candidate, filled), ENTRIES_MAX, free_bytes)
        before = self._chosen
        self._chosen = chosen | {owner: entries[owner] for owner in self._room.kept}
        self._missed = None
        for owner, entry in entries.items():
            if owner in self._chosen:
                self.held[owner] = entry
                if self._passing.pop(owner, None):
                    self._renewed.add(owner)
                self._dropped.pop(owner, None)
            else:
                self._drop(entry, had_place=owner in before)

    def _drop(self, entry: Entry, *, had_place: bool) -> None:
        if entry.owner in self._renewed:
            self._renewed.remove(entry.owner)
            self._pass_on(entry)
        if entry.owner != self._own_key:
            self.held.pop(entry.owner, None)
        if entry.is_empty or self.is_foreign(entry) or entry.owner in self._dropped:
            return
        self._dropped[entry.owner] = _Dropped(self._candidate(entry), had_place, *_recency(entry))
        if len(self._dropped) > DROPPED_MAX:
            del self._dropped[next(iter(self._dropped))]


def _recency(entry: Entry | _Dropped) -> tuple[int, int, bytes]:
    """A device that is admitted again has a higher serial number."""
    return entry.serial, entry.version, entry.checksum
