"""Spreads input statistics or summaries, so that each node receives each entry once.

Neighbours announce digests. A node requests each unknown entry from one neighbour that has it.
An answer can be the difference to an entry that both have, if this is shorter.
"""

from collections.abc import Container, Iterable, Iterator, Sequence
from itertools import chain
from typing import Any, Final, Protocol, Self

from attrs import Factory, define

from gossipfl.protocol.wire.messages import (
    MOMENTS_MAX,
    KnownMoments,
    MomentsUpdate,
    MomentsWanted,
)

UPDATE_BYTES_MAX: Final = 256 * 1024
# Digests to remember of one neighbour, and of all entries that this node has received.
KNOWN_MAX: Final = 4 * MOMENTS_MAX
SEEN_MAX: Final = 64 * MOMENTS_MAX
# After this, a request is repeated, if possible to another neighbour. Relays can lose frames.
ANSWER_MAX_S: Final = 10.0
# Number of times that one neighbour is asked for an entry.
TRIES_MAX: Final = 3
# Number of times that a dropped entry is fetched again. One link serves it only TRIES_MAX times.
RETURNS_MAX: Final = 16

SpreadMessage = KnownMoments | MomentsUpdate | MomentsWanted
# A message, with the place of its receiver among all present neighbours.
Addressed = tuple[int, SpreadMessage]


class Spreadable(Protocol):
    """An entry. `pack` can encode it as a difference to one that the receiver has."""

    def digest(self) -> bytes: ...
    def encode(self) -> bytes: ...
    def pack(self, reference: Self | None, /) -> bytes: ...


class EntrySet[E: Spreadable](Protocol):
    """The entries of a node: a `MomentSet` or a `SummarySet`."""

    def entries(self) -> Sequence[E]: ...
    def digests(self) -> tuple[bytes, ...]: ...
    def missing_from(self, digests: Container[bytes], /) -> Sequence[E]: ...
    def decode(self, content: bytes, reference: E | None, /) -> E: ...
    def add(self, entry: E, /) -> bool: ...

    def missed(self) -> Sequence[bytes]:
        """The digests of dropped entries that would now be kept."""


@define(eq=False)
class Contact:
    """What a neighbour knows. The dictionaries have digests of entries as keys, in order.

    has_announced: whether an announcement of it has arrived.
    known: entries that it has or that have been announced to it.
    offered: how often it may still request each entry that has been announced to it.
    wanted: how often this node still requests each entry that it has had from no neighbour.
    asked: number of its entries that are requested at present.
    reference: an entry that both have. The neighbour can send others as differences to it.
    """

    has_announced: bool = False
    known: dict[bytes, None] = Factory(dict)
    offered: dict[bytes, int] = Factory(dict)
    wanted: dict[bytes, int] = Factory(dict)
    asked: int = 0
    reference: Any = None


class Spreading[E: Spreadable]:
    """Decides what to send to which neighbour."""

    def __init__(self, entries: EntrySet[E]) -> None:
        self._set = entries
        # Entries that this node has had: their owners can have published newer ones since.
        self._seen: dict[bytes, None] = {}
        self._asked: dict[bytes, tuple[Contact, float]] = {}
        self._offered: set[bytes] = set()
        self._returns: dict[bytes, int] = {}

    @property
    def waits(self) -> bool:
        """Whether requests are unanswered."""
        return bool(self._asked)

    def greet(self, contact: Contact) -> KnownMoments:
        """The first message to a neighbour."""
        digests = self._set.digests()[: MOMENTS_MAX - 1]
        contact.offered.update(dict.fromkeys(digests, TRIES_MAX))
        if contact.has_announced:
            self._note_known(contact, digests)
        return KnownMoments(digests)

    def note_announced(self, contact: Contact, digests: tuple[bytes, ...]) -> bool:
        """Note an announcement. Returns whether it has entries to request."""
        if not contact.has_announced:
            contact.has_announced = True
            contact.known.update(dict.fromkeys(contact.offered))
        self._note_known(contact, digests)
        self._note_seen(self._set.digests())
        unknown = [digest for digest in digests if digest not in self._seen]
        # It can drop an entry and ask for it later, also one that it had from another node.
        contact.offered = dict.fromkeys(digests, 1) | contact.offered
        _forget_oldest(contact.offered, KNOWN_MAX)
        contact.wanted.update(dict.fromkeys(unknown, TRIES_MAX))
        _forget_oldest(contact.wanted, KNOWN_MAX)
        return bool(unknown)

    def add(self, contact: Contact, contents: Iterable[bytes]) -> bool:
        """Add received entries to the set. Returns whether it has changed.

        Raises PeerError for invalid content.
        """
        entries = [self._set.decode(content, contact.reference) for content in contents]
        digests = tuple(entry.digest() for entry in entries)
        self._note_known(contact, digests)
        self._note_seen(digests)
        for digest in digests:
            self._forget_request(digest)
        changes = [self._set.add(entry) for entry in entries]
        return any(changes)

    def serve(self, contact: Contact, request: MomentsWanted) -> Iterator[MomentsUpdate]:
        """Answer a request with the entries that the neighbour may still ask for."""
        held = self._held()
        granted = [
            digest for digest in request.digests if digest in held and contact.offered.get(digest)
        ]
        for digest in granted:
            contact.offered[digest] -= 1
        reference = held.get(request.reference)
        return _updates(held[digest].pack(reference) for digest in granted)

    def plan(self, contacts: Sequence[Contact], now_s: float) -> Iterator[Addressed]:
        """Yield the messages that are due. `contacts` are all present neighbours."""
        self._want_missed(contacts)
        self._forget_dropped(contacts)
        for place, contact in enumerate(contacts):
            for message in self._pass_on(contact):
                yield place, message
        self._give_up(contacts, now_s)
        for place, digests in enumerate(self._assign_requests(contacts, now_s)):
            if digests:
                reference = self._refer(contacts[place])
                yield place, MomentsWanted(tuple(digests), reference)

    def _want_missed(self, contacts: Sequence[Contact]) -> None:
        """Without this, the order of arrival would decide which entries a node ends with."""
        for digest in self._set.missed():
            returns = self._returns.get(digest, 0)
            if digest not in self._seen or returns == RETURNS_MAX:
                continue
            self._returns[digest] = returns + 1
            _forget_oldest(self._returns, SEEN_MAX)
            del self._seen[digest]
            for contact in contacts:
                contact.known.pop(digest, None)
                if contact.has_announced:
                    contact.wanted[digest] = 1

    def _forget_dropped(self, contacts: Sequence[Contact]) -> None:
        """An entry that returns is announced anew, because neighbours may have dropped it too."""
        offered = set(self._set.digests())
        for digest in self._offered - offered:
            for contact in contacts:
                contact.known.pop(digest, None)
        self._offered = offered

    def _pass_on(self, contact: Contact) -> Iterator[KnownMoments]:
        """Announce the entries that a neighbour lacks."""
        lacking = self._set.missing_from(contact.known)
        if not contact.has_announced or not lacking:
            return
        digests = tuple(entry.digest() for entry in lacking)
        self._note_known(contact, digests)
        contact.offered.update(dict.fromkeys(digests, TRIES_MAX))
        _forget_oldest(contact.offered, KNOWN_MAX)
        for start in range(0, len(digests), MOMENTS_MAX):
            yield KnownMoments(digests[start : start + MOMENTS_MAX])

    def _held(self) -> dict[bytes, E]:
        """The present entries by their digests."""
        return dict(zip(self._set.digests(), self._set.entries(), strict=True))

    def _refer(self, contact: Contact) -> bytes:
        """The digest of an entry that the neighbour has too, or empty.

        It stays the same, because answers to earlier requests can still be on their way.
        """
        if contact.reference is None:
            held = self._held()
            # The neighbour has had most time to get what was announced first.
            first = next((digest for digest in contact.known if digest in held), b"")
            contact.reference = held.get(first)
        return b"" if contact.reference is None else contact.reference.digest()

    def _assign_requests(self, contacts: Sequence[Contact], now_s: float) -> list[list[bytes]]:
        """Choose one neighbour for each wanted entry. Returns the digests for each neighbour."""
        for contact in contacts:
            contact.wanted = {
                digest: tries
                for digest, tries in contact.wanted.items()
                if tries and digest not in self._seen
            }
        wanted = dict.fromkeys(chain.from_iterable(contact.wanted for contact in contacts))
        requests: list[list[bytes]] = [[] for _ in contacts]
        for digest in wanted:
            if digest in self._asked:
                continue
            place = _choose_sender(digest, contacts)
            if place is None:
                continue
            sender = contacts[place]
            sender.wanted[digest] -= 1
            sender.asked += 1
            requests[place].append(digest)
            self._asked[digest] = sender, now_s
        return requests

    def _give_up(self, contacts: Sequence[Contact], now_s: float) -> None:
        """Forget requests to neighbours that are gone or do not answer."""
        live = set(map(id, contacts))
        for digest, (contact, since_s) in tuple(self._asked.items()):
            if id(contact) not in live or now_s - since_s >= ANSWER_MAX_S:
                self._forget_request(digest)

    def _forget_request(self, digest: bytes) -> None:
        if digest in self._asked:
            contact, _ = self._asked.pop(digest)
            contact.asked -= 1

    def _note_seen(self, digests: Iterable[bytes]) -> None:
        self._seen.update(dict.fromkeys(digests))
        _forget_oldest(self._seen, SEEN_MAX)

    def _note_known(self, contact: Contact, digests: Iterable[bytes]) -> None:
        contact.known.update(dict.fromkeys(digests))
        if len(contact.known) > KNOWN_MAX:  # entries that this node lacks are never sent
            held = self._set.digests()
            contact.known = {digest: None for digest in held if digest in contact.known}


def _choose_sender(digest: bytes, contacts: Sequence[Contact]) -> int | None:
    """The place of the neighbour to ask for an entry, or None if no neighbour can be asked.

    It is the one with the most tries left, and among those the one with the fewest open requests.
    """
    ranks = [
        (-contact.wanted[digest], contact.asked, place)
        for place, contact in enumerate(contacts)
        if digest in contact.wanted and contact.asked < MOMENTS_MAX
    ]
    if not ranks:
        return None
    _, _, place = min(ranks)
    return place


def _forget_oldest(digests: dict[bytes, Any], most: int) -> None:
    excess = max(0, len(digests) - most)
    for digest in tuple(digests)[:excess]:
        del digests[digest]


def _updates(entries: Iterable[bytes]) -> Iterator[MomentsUpdate]:
    """Pack encoded entries into as many messages as their size needs."""
    batch: list[bytes] = []
    for entry in entries:
        is_too_long = sum(map(len, batch)) + len(entry) > UPDATE_BYTES_MAX
        if batch and (is_too_long or len(batch) == MOMENTS_MAX):
            yield MomentsUpdate(tuple(batch))
            batch = []
        batch.append(entry)
    if batch:
        yield MomentsUpdate(tuple(batch))
