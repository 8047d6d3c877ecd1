"""The address book: where peers can be reached, and when to dial them next."""

from collections.abc import Callable, Container, Iterable
from typing import Final

import numpy as np
from attrs import Factory, define

from gossipfl.protocol.membership.peer_addresses import PeerAddresses

# Seconds after the first failed dial, and the factor for each further one.
BACKOFF: Final = (1.0, 2.0)
# The same for peers that the user named and that have not answered yet. Often they are about to
# start, like this node.
BACKOFF_EXPECTED: Final = (0.25, 1.4)
BACKOFF_MAX_S: Final = 120.0
# With jitter. Only peers that failed authentication or said goodbye wait longer.
LONGEST_S: Final = 1.25 * BACKOFF_MAX_S
# A link that lasted this long counts as good, so its peer is dialled again at once.
STEADY_S: Final = 10.0
# Most peers refuse a link because all of theirs are in use. This does not change soon.
REFUSED_S: Final = 20.0
UNTRUSTED_RETRY_S: Final = 600.0
# A peer counts as gone after this many unanswered dials.
GONE_AFTER: Final = 3
# Entries to dial at once while the node has no link.
RETRIED_MAX: Final = 4

IsLinked = Callable[[str | None, tuple[str, ...]], bool]


@define(eq=False)
class AddressBook:
    """At most `longest` entries. Their names are instance ids, or `static-N` for addresses that
    the user gave.
    is_linked: returns whether there is a link to this instance id, or to one of these addresses.
    wants: returns whether a link to this instance id is wanted. Unknown peers are dialled.
    changed: called when there may be a new entry to dial.
    """

    _rng: np.random.Generator
    _longest: int
    _is_linked: IsLinked
    _wants: Callable[[str], bool]
    _changed: Callable[[], None]
    _entries: dict[str, PeerAddresses] = Factory(dict)
    _own: frozenset[str] = frozenset()

    def __len__(self) -> int:
        return len(self._entries)

    @property
    def named(self) -> list[str]:
        """The entries of addresses that the user gave."""
        return [name for name, entry in self._entries.items() if entry.fixed]

    def strangers(self, members: Container[str]) -> list[str]:
        """The entries that lead to none of these instances, and are still worth a dial."""
        return [
            name
            for name, entry in self._entries.items()
            if entry.instance is None
            or (entry.instance not in members and entry.failures < GONE_AFTER)
        ]

    def note(
        self,
        name: str,
        addresses: tuple[str, ...],
        *,
        now_s: float,
        wait_s: float,
        fixed: bool = False,
        reported: bool = False,
    ) -> None:
        """Add or update the addresses of a peer.

        wait_s: seconds until the first dial.
        fixed: the user gave the address, so the entry is never removed.
        reported: only another member's record contains it. If the book is full, such entries are
            removed first.
        """
        known = self._entries.get(name)
        if known is not None:
            # The peer moved, came back or was seen again, so earlier failures no longer count. A
            # peer that failed authentication keeps its long wait.
            is_back = not reported and not now_s + LONGEST_S < known.due_s < np.inf
            if known.replace_addresses(addresses, reported=reported) or is_back:
                known.due_s = now_s + wait_s
                known.failures = known.unanswered = 0
                known.foreign = frozenset()
                self._changed()
            return
        if len(self._entries) >= self._longest and not self._forget_worst(reported_only=reported):
            return
        own, others = ((), addresses) if reported else (addresses, ())
        instance = None if fixed else name
        self._entries[name] = PeerAddresses(instance, own, others, fixed, now_s + wait_s)
        self._changed()

    def forget(self, name: str) -> None:
        """Remove a peer's entry, unless the user gave it."""
        if name in self._entries and not self._entries[name].fixed:
            del self._entries[name]

    def note_goodbye(self, name: str) -> None:
        """The peer has left. It is not dialled until it is seen again."""
        entry = self._entries.get(name)
        if entry is not None and not entry.fixed:
            entry.due_s, entry.unanswered = np.inf, GONE_AFTER

    def is_sighted(self, name: str) -> bool:
        """Whether this node has found the peer by mDNS."""
        entry = self._entries.get(name)
        return entry is not None and not entry.fixed and not entry.is_only_reported

    def is_reported(self, name: str) -> bool:
        """Whether a member's record has addresses of the peer."""
        entry = self._entries.get(name)
        return entry is not None and bool(entry.reported)

    def is_lost(self, name: str) -> bool:
        """Whether the peer did not answer the last dial, and no further one has begun."""
        return self.is_unanswered(name) and not self._entries[name].busy

    def is_unanswered(self, name: str) -> bool:
        """Whether the peer said goodbye, or did not answer the last dial that has ended."""
        entry = self._entries.get(name)
        return entry is not None and entry.unanswered > 0

    def due(self, now_s: float, among: Iterable[str] | None = None) -> tuple[str, str] | None:
        """The name and the address of the peer to dial now, or None. The one due first comes first.

        among: the names to consider; all by default.
        """
        found = self._soonest(now_s, among)
        if found is None:
            return None
        return found, self.addresses(found)[0]

    def addresses(self, name: str) -> tuple[str, ...]:
        """The addresses to dial for an entry, in the order of this attempt.

        Addresses of this node, and those where another peer answered, are skipped.
        """
        entry = self._entries.get(name)
        if entry is None:
            return ()
        turn = entry.turn % len(entry.addresses)
        ordered = entry.addresses[turn:] + entry.addresses[:turn]
        return tuple(each for each in ordered if self._may_be_at(entry, each))

    def addresses_of(self, instance: str) -> list[str]:
        """The same from all entries that lead to this instance, also while it is linked."""
        entries = (entry for entry in self._entries.values() if entry.instance == instance)
        found = (x for entry in entries for x in entry.addresses if self._may_be_at(entry, x))
        return list(dict.fromkeys(found))

    def _may_be_at(self, entry: PeerAddresses, address: str) -> bool:
        """Whether the peer of this entry can be at the address.

        Two devices can have the same address. With Docker, for example, all have 172.17.0.1. So an
        address is skipped if it is this node's own, or if another peer answered there. The entry's
        other addresses stay valid.
        """
        if address in self._own or address in entry.foreign:
            return False
        return not self._is_linked(None, (address,))

    def due_s(self) -> float:
        """When the next entry is due; inf if only a change can make one due."""
        found = self._soonest(np.inf)
        return np.inf if found is None else self._entries[found].due_s

    def _soonest(self, until_s: float, among: Iterable[str] | None = None) -> str | None:
        """The name of the open entry that is due first, if it is due by `until_s`.

        Between equal times, the lower name decides.
        """
        best = (until_s, "")
        found = None
        names = self._entries if among is None else [n for n in among if n in self._entries]
        for name in names:
            entry = self._entries[name]
            if (entry.due_s <= until_s if found is None else (entry.due_s, name) < best) and (
                self._is_open(entry)
            ):
                best = (entry.due_s, name)
                found = name
        return found

    def _is_open(self, entry: PeerAddresses) -> bool:
        """Whether the entry can be dialled: a wanted peer without a link and without a running
        dial.
        """
        if entry.busy or self._is_linked(entry.instance, ()):
            return False
        if not any(self._may_be_at(entry, each) for each in entry.addresses):
            return False
        instance = entry.instance or self._instance_at(entry.addresses)
        return instance is None or self._wants(instance)

    def _instance_at(self, addresses: tuple[str, ...]) -> str | None:
        """The instance id that another entry has for the same addresses."""
        found = (e.instance for e in self._entries.values() if e.addresses == addresses)
        return next((instance for instance in found if instance), None)

    def note_tried(self, name: str, now_s: float) -> None:
        """A dial starts. The wait until the next one grows exponentially, with jitter."""
        entry = self._entries.get(name)
        if entry is None:
            return
        first_s, growth = BACKOFF if entry.instance else BACKOFF_EXPECTED
        backoff_s = min(BACKOFF_MAX_S, first_s * growth**entry.failures)
        entry.due_s = now_s + backoff_s * float(self._rng.uniform(0.75, 1.25))
        entry.failures = min(entry.failures + 1, 20)
        entry.unanswered += 1
        entry.turn += 1
        entry.busy = True

    def note_dialled(self, name: str) -> None:
        """The dial has ended, with or without a link."""
        if name in self._entries:
            self._entries[name].busy = False
        self._changed()

    def note_reached(self, name: str, instance: str, address: str = "") -> None:
        """A peer answered at this address of the entry. The next dial tries this address first."""
        entry = self._entries.get(name)
        if entry is None:
            return
        # If the instance has an entry of its own, the address belongs to that peer and not to this
        # entry.
        is_known = instance in self._entries and instance not in (name, entry.instance)
        if is_known and not entry.fixed:
            entry.foreign |= {address}
            return
        entry.instance = instance
        entry.unanswered = 0
        entry.fault = ""
        entry.has_lost_link = False
        if address in entry.addresses:
            entry.turn = entry.addresses.index(address)

    def note_untrusted(self, name: str, now_s: float) -> None:
        """The peer failed authentication. Only the operator can correct this, so the next dial
        waits UNTRUSTED_RETRY_S.
        """
        if name in self._entries:
            self._entries[name].due_s = now_s + UNTRUSTED_RETRY_S

    def note_own(self, addresses: Iterable[str]) -> None:
        """Replace the set of this node's own addresses."""
        self._own = frozenset(addresses)
        self._changed()

    def note_ourselves(self, address: str) -> None:
        """This node itself answered at the address, for example because the user named this
        device too.
        """
        self._own |= {address}

    def note_fault(self, name: str, reason: str) -> None:
        """Store why a dial gave no link."""
        if name in self._entries:
            self._entries[name].fault = reason

    def faults(self) -> list[str]:
        """Why the node has no link to the peers it knows, each reason once.

        Peers that the user named come first.
        """
        entries = sorted(
            self._entries.values(), key=lambda each: (not each.fixed, each.is_only_reported)
        )
        found = []
        for entry in entries:
            if entry.fixed and self._own.issuperset(entry.addresses):
                found.append(f"{entry.addresses[0]} is this device itself")
            elif entry.fault:
                found.append(entry.fault)
        return list(dict.fromkeys(found))

    def retry(self, now_s: float) -> None:
        """Make some unanswered entries due now, because the node has no link at all."""
        until_s = now_s + LONGEST_S
        waiting = [
            entry
            for entry in self._entries.values()
            if entry.unanswered and not entry.busy and now_s < entry.due_s <= until_s
        ]
        for entry in sorted(waiting, key=lambda each: (not each.fixed, each.due_s))[:RETRIED_MAX]:
            entry.due_s = now_s
        self._changed()

    def hasten(self, name: str, now_s: float) -> None:
        """The peer is needed from now on, so earlier failures no longer delay its dial."""
        entry = self._entries.get(name)
        if entry is not None and entry.due_s <= now_s + LONGEST_S:
            entry.due_s, entry.failures = now_s, 0

    def is_gone(self, name: str) -> bool:
        """Whether the peer said goodbye, or did not answer GONE_AFTER successive dials."""
        entry = self._entries.get(name)
        return entry is not None and entry.unanswered >= GONE_AFTER

    def is_in_doubt(self, name: str) -> bool:
        """Whether the last contact with the peer was a lost link or an unanswered dial."""
        entry = self._entries.get(name)
        return entry is not None and (entry.has_lost_link or entry.unanswered > 0)

    def note_lost(self, instance: str, lived_s: float, now_s: float) -> None:
        """A link has ended after `lived_s` seconds.

        If it was a good link, its peer is dialled again within a second. Peers that refuse links,
        or break the protocol, are dialled at growing intervals.
        """
        for entry in self._entries.values():
            if entry.instance == instance:
                entry.has_lost_link = True
                if lived_s >= STEADY_S:
                    entry.failures = entry.unanswered = 0
                    entry.due_s = now_s + float(self._rng.uniform(0.2, 1.0))
                else:
                    refused_s = now_s + REFUSED_S * float(self._rng.uniform(0.75, 1.25))
                    entry.due_s = max(entry.due_s, refused_s)
        self._changed()

    def _forget_worst(self, *, reported_only: bool) -> bool:
        loose = [
            (entry.is_only_reported, entry.failures, name)
            for name, entry in self._entries.items()
            if not entry.fixed and (entry.is_only_reported or not reported_only)
        ]
        if loose:
            del self._entries[max(loose)[2]]
        return bool(loose)
