"""Spreads and stores the summaries from which nodes rehearse.

They travel in the three messages of the input statistics, inside a `JobFrame`. A node without
entries sends nothing, and a neighbour that never answers gets only one announcement.

The frame's job is the 4-byte BLAKE2b hash of `summaries TASK`. `KnownMoments` announces 8 bytes for
each entry, `MomentsWanted` requests unknown ones, and `MomentsUpdate` carries one.
"""

import math
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

import trio
from attrs import Factory, define

from gossipfl.errors import RemoteProtocolError
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.sharing import CHECK_INTERVAL_S, COLLECTING_S, REPEATED_MAX
from gossipfl.protocol.gossip.room import grade_of, novelty_topic
from gossipfl.protocol.gossip.spreading import Contact, Spreading, SpreadMessage
from gossipfl.protocol.gossip.summaries import (
    KIND,
    TOPICS_MAX,
    VERSION_MAX,
    Entry,
    Statement,
    SummarySet,
    job_of_summaries,
)
from gossipfl.protocol.wire.definitions import JobFrame
from gossipfl.protocol.wire.messages import (
    KnownMoments,
    MomentsUpdate,
    MomentsWanted,
    decode,
    encode,
)
from gossipfl.runtime.context import Context
from gossipfl.runtime.service import wait_for_any
from gossipfl.runtime.state.summary_slots import SummarySlots

if TYPE_CHECKING:
    from gossipfl.learning.rehearsal.encoding import SummaryCodec
    from gossipfl.learning.rehearsal.novelty import Novelty

# Seconds after which an entry that the daily limit did not allow may be announced again.
POSTPONED_S: Final = 600.0
# Beside only a few entries, ordinary rows reach the grades below this one.
CLEAR_GRADE: Final = 3
# What follows the name of a task in its job.
FORMS: Final = {"plain": "", "summed": "\0summed", "noised": "\0noised"}


@define(eq=False)
class _Link:
    """announces_s: trio time from which all entries are to be announced.

    requested: signed entries that wait to be sent.
    postponed_bytes: length of an entry that the daily limit did not allow, or 0.
    """

    contact: Contact = Factory(Contact)
    announces_s: float = -math.inf
    requested: list[bytes] = Factory(list)
    postponed_bytes: int = 0


class SummarySharing:
    """The summaries of one task.

    travels: whether they are sent and accepted.
    edition: changes with the result of `others`.
    job: of its frames. It is the same in all definitions whose summaries have the same form.
        Entries of another form stay in use, and do not travel.
    """

    def __init__(self, context: Context, device: Context) -> None:
        """device: the context of the first job, whose database outlasts all definitions."""
        agreement = context.agreement
        self._is_used = agreement.trust != "open"
        self.travels = agreement.shares_summaries
        self.edition = 0
        form = next(iter(agreement.protection.rules("summaries")))
        jobs = {each: job_of_summaries(agreement.task_name + end) for each, end in FORMS.items()}
        self.job = jobs.pop("plain" if form == "never" else form)
        stores = (SummarySlots(job, device.saved, device.journal) for job in jobs.values())
        self._former = [
            (slots, SummarySet(self.job, context.credentials, slots.stored.values()))
            for slots in stores
            if slots.stored
        ]
        self._context = context
        self._slots = SummarySlots(self.job, device.saved, device.journal)
        self._set = SummarySet(self.job, context.credentials, self._slots.stored.values())
        self._spreading = Spreading(self._set)
        self._others = self._find_others()
        self._published: tuple[tuple[int, ...], bytes] | None = None
        self._novelty: Novelty | None = None
        self._repeated = 0
        self._waits_for_budget = False
        self._links: dict[Neighbour, _Link] = {}
        self._news = trio.Event()

    def others(self) -> Mapping[bytes, bytes]:
        """The content of other devices; empty if withdrawn or forgotten.

        The keys are their public keys. For another form, one byte follows.
        """
        return {owner: entry.content for owner, entry in self._others.items()}

    def travelling(self) -> Mapping[bytes, bytes]:
        """The part of `others` that members may get."""
        offered = {entry.owner for entry in self._set.entries()}
        return {owner: content for owner, content in self.others().items() if owner in offered}

    def former(self) -> Mapping[bytes, bytes]:
        """The part of `others` from another form or cluster, which no member can change."""
        return {
            owner: entry.content
            for owner, entry in self._others.items()
            if owner != entry.owner or self._set.is_foreign(entry)
        }

    def left_out(self) -> tuple[int, int]:
        """The number of known entries without a place, and of those among them that add a topic."""
        dropped = self._set.left_out()
        placed = (entry for entry in self._set.held.values() if entry.owner not in dropped)
        kept = {topic for entry in placed for topic in entry.topics}
        return len(dropped), sum(not kept.issuperset(topics) for topics in dropped.values())

    def publish(
        self, content: bytes, topics: frozenset[int], codec: "SummaryCodec | None" = None
    ) -> None:
        """Spread this device's summaries, if they have changed. Empty content withdraws them.

        topics: see `Statement`. Raises ConfigError beyond its limits.
        codec: reads the content. Without it, the entry names no novelty.
        """
        if not self.travels:
            return
        published = tuple(sorted(topics)) if content else (), content
        if published != self._published:
            from gossipfl.learning.rehearsal.novelty import Novelty

            self._novelty = Novelty(codec, content) if codec else None
        self._published = published
        if self._sign():
            self._note_change()

    async def run(self) -> None:
        """Announce, request and send entries, and drop forgotten ones, until cancelled."""
        async with trio.open_nursery() as nursery:
            while True:
                signed = self._context.credentials.changed
                self._set.drop_forgotten()
                for slots, former in self._former:
                    former.drop_forgotten()
                    slots.write(former.held)
                self._raise_novelty()
                self._note_change()
                self._news = trio.Event()
                for neighbour, messages in self._plan().items():
                    if messages:  # both ends can have more to send than the link holds
                        nursery.start_soon(self._send, neighbour, messages)
                with trio.move_on_at(self._wakes_s()):
                    await wait_for_any(self._news.wait, signed.wait)
                    await trio.sleep(COLLECTING_S)

    def linked(self, neighbour: Neighbour) -> None:
        """The link is ready, whichever definition the neighbour runs."""
        if self.travels and not neighbour.link.identity.is_viewer:
            self._links[neighbour] = _Link()
            if self._set.held:
                self._news.set()

    def unlinked(self, neighbour: Neighbour) -> None:
        self._links.pop(neighbour, None)

    def take(self, neighbour: Neighbour, frame: bytes) -> None:
        """Process the content of one `JobFrame`. Raises PeerError."""
        link = self._links.get(neighbour)
        if link is None:
            return
        match message := decode(frame):
            case KnownMoments():
                self._spreading.note_announced(link.contact, message.digests)
            case MomentsWanted():
                for update in self._spreading.serve(link.contact, message):
                    link.requested += update.entries
            case MomentsUpdate():
                self._spreading.add(link.contact, message.entries)
                # After a loss of state, neighbours can hold a higher version of the own entry.
                if self._repeated < REPEATED_MAX and self._sign():
                    self._repeated += 1
            case _:
                raise RemoteProtocolError(f"a {type(message).__name__} among summaries")
        self._news.set()

    def _sign(self) -> bool:
        """Make the own entry equal to what was published. Returns whether it has changed."""
        if self._published is None or self._current_entry() is not None:
            return False
        _, content = self._published
        if not content and self._context.own_key not in self._set.held:
            return False
        return self._sign_version(self._find_novelty())

    def _current_entry(self) -> Entry | None:
        """The own entry, if it has the published content and is of the present admission."""
        own = self._set.held.get(self._context.own_key)
        if own is None or self._published is None or self._set.is_foreign(own):
            return None
        novelty = max(filter(grade_of, own.topics), default=0)
        topics, content = self._published
        is_same = own.content == content and own.topics == _with_novelty(topics, novelty)
        return (
            own if is_same and own.serial == self._context.credentials.certificate.serial else None
        )

    def _raise_novelty(self) -> None:
        """Only new content lowers the grade, so devices cannot displace each other for ever."""
        if not self._set.is_half_full or (own := self._current_entry()) is None:
            return
        novelty = self._find_novelty()
        if grade_of(novelty) > max(map(grade_of, own.topics), default=0):
            self._sign_version(novelty)

    def _find_novelty(self) -> int:
        """Its topic, or 0. Only earlier devices count, or two alike would rely on each other."""
        if self._novelty is None:
            return 0
        serial = self._context.credentials.certificate.serial
        earlier = {
            entry.checksum: entry.content
            for entry in self._set.entries()
            if entry.serial < serial
            and entry.owner in self._set.held
            and entry.owner != self._context.own_key
        }
        gap = self._novelty.widest_gap(earlier)
        grade_min = 1 if self._set.is_half_full else CLEAR_GRADE
        return novelty_topic(gap.grade, gap.kind) if gap.grade >= grade_min else 0

    def _sign_version(self, novelty: int) -> bool:
        credentials = self._context.credentials
        if self._published is None or credentials.is_revoked or credentials.certificate.is_viewer:
            return False
        topics, content = self._published
        version = int(self._context.environment.wall_clock())
        if own := self._set.held.get(self._context.own_key):
            version = min(max(version, own.version + 1), VERSION_MAX)
        statement = Statement(self.job, version, _with_novelty(topics, novelty), content)
        return self._set.add(self._set.decode(credentials.sign_statement(KIND, statement)))

    def _find_others(self) -> dict[bytes, Entry]:
        if not self._is_used:
            return {}
        held = dict(self._set.held)
        for place, (_, former) in enumerate(self._former):
            held |= {owner + bytes([place]): entry for owner, entry in former.held.items()}
        return {key: held[key] for key in sorted(held) if held[key].owner != self._context.own_key}

    def _note_change(self) -> None:
        self._slots.write(self._set.held)
        self._news.set()
        others = self._find_others()
        if others == self._others:
            return
        # Other changes wait for the next round, or each device's new rows would hurry all nodes.
        if _topics_of(others) != _topics_of(self._others):
            self._context.progress.announce_public("other devices have new summaries")
        self._others = others
        self.edition += 1

    @property
    def _is_indebted(self) -> bool:
        """A linked node dials only without a debt. Summaries must not keep it from that."""
        limit = self._context.daily_limit
        return limit is not None and not limit.budget.has_repaid

    def _plan(self) -> dict[Neighbour, list[SpreadMessage]]:
        self._waits_for_budget = bool(self._links) and self._is_indebted
        if self._waits_for_budget:
            return {}
        has_entries = bool(self._set.entries())
        due: dict[Neighbour, list[SpreadMessage]] = {}
        for neighbour, link in self._links.items():
            if has_entries or link.contact.has_announced:
                due[neighbour] = [*self._announce_all(link), *self._answer(link)]
        neighbours = list(due)
        contacts = [self._links[neighbour].contact for neighbour in neighbours]
        for place, message in self._spreading.plan(contacts, trio.current_time()):
            due[neighbours[place]].append(message)
        return due

    def _announce_all(self, link: _Link) -> list[KnownMoments]:
        now_s = trio.current_time()
        if now_s < link.announces_s:
            return []
        limit = self._context.daily_limit
        if limit and link.postponed_bytes and not limit.budget.has_spare(link.postponed_bytes):
            link.announces_s = now_s + POSTPONED_S
            return []
        if link.postponed_bytes:  # `plan` then announces what does not fit into the greeting
            link.contact.known.clear()
        link.announces_s = math.inf
        link.postponed_bytes = 0
        return [self._spreading.greet(link.contact)]

    def _answer(self, link: _Link) -> list[MomentsUpdate]:
        """One message for each entry, so that each fits into a frame."""
        limit = self._context.daily_limit
        updates = []
        for signed in link.requested:
            if limit is None or limit.budget.affords_extra(len(signed)):
                updates.append(MomentsUpdate((signed,)))
            else:  # meanwhile the neighbour asks others
                link.postponed_bytes = min(len(signed), link.postponed_bytes or len(signed))
                link.announces_s = trio.current_time() + POSTPONED_S
        link.requested = []
        return updates

    def _wakes_s(self) -> float:
        now_s = trio.current_time()
        if self._waits_for_budget:
            return now_s + POSTPONED_S
        if self._spreading.waits:
            return now_s + CHECK_INTERVAL_S
        times = (link.announces_s for link in self._links.values())
        return min((time_s for time_s in times if time_s > now_s), default=math.inf)

    async def _send(self, neighbour: Neighbour, messages: list[SpreadMessage]) -> None:
        with neighbour.ended_by_errors():
            for message in messages:
                await neighbour.send(JobFrame(self.job, encode(message)))


def _topics_of(entries: Mapping[bytes, Entry]) -> set[int]:
    """Their classes and ranges."""
    return {topic for entry in entries.values() for topic in entry.topics if not grade_of(topic)}


def _with_novelty(topics: tuple[int, ...], novelty: int) -> tuple[int, ...]:
    return tuple(sorted({*topics[: TOPICS_MAX - 1], novelty})) if novelty else topics
