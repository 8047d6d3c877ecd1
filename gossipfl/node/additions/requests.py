"""Makes this device's request for additions, and passes those of all members on."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final
from weakref import WeakKeyDictionary

import trio
from attrs import evolve, field, frozen

from gossipfl.cluster.additions import SEALED_MAX, Additions, Ratios, seal_additions
from gossipfl.common.listing import first_names
from gossipfl.data.cells.opaque_texts import spelled_out
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.links.spreading import Topic
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.running import RunningJob
from gossipfl.node.additions.watching import RowWatch
from gossipfl.protocol.membership.records import open_statement
from gossipfl.protocol.security.authority import box_key_of
from gossipfl.protocol.security.fields import sized, unpack, whole
from gossipfl.protocol.wire.definitions import ADDITIONS_JOB, JobFrame
from gossipfl.protocol.wire.messages import Message
from gossipfl.runtime.service import wait_for_any

KIND: Final = "additions"
BODY_MAX: Final = SEALED_MAX + 100
# Further members get their turn with the next definition.
REQUESTS_MAX: Final = 64
NAMED_MAX: Final = 8
# Reports on history can stay without a definition, so larger clusters would fill all places.
REPORTERS_MAX: Final = REQUESTS_MAX // 2
# Seconds for which a report waits. By then, a definition has ended most other requests.
REPORT_S: Final = 5.0


@frozen
class Request:
    """What a device signs.

    definition: the number of the one that lacks the additions.  edition: the higher one counts.
    """

    definition: int = field(validator=whole(0, 2**32 - 1))
    edition: int = field(validator=whole(0, 2**62))
    sealed: bytes = field(validator=sized(1, SEALED_MAX))


class Requests(Topic):
    """A link carries each request once, and the next definition ends all of them.

    A device whose rows suit the definition sends nothing, until a member has a lasting request.
    That can be a gain by history, so the device then reports what it has found itself.
    """

    messages = (ADDITIONS_JOB,)
    is_from_key = False
    pause_s = 1.0

    def __init__(self, context: JobContext, jobs: Sequence[RunningJob], peers: Peers) -> None:
        assert context.definitions is not None
        self._context = context
        self._definitions = context.definitions
        self._jobs = jobs
        self._peers = peers
        self._own = self._definitions.number, Additions()
        self._by_author: dict[bytes, tuple[Request, bytes]] = {}
        self._known: WeakKeyDictionary[Neighbour, dict[bytes, Request]] = WeakKeyDictionary()

    async def update(self) -> Iterable[trio.Event]:
        return [self._definitions.requested]

    def missing(self, neighbour: Neighbour) -> Iterator[Message]:
        self._drop_outdated()
        known = self._known.setdefault(neighbour, {})
        for author, (request, signed) in [*self._by_author.items()]:
            if known.get(author) != request:
                known[author] = request
                yield JobFrame(ADDITIONS_JOB, signed)

    async def accept(self, neighbour: Neighbour, message: Message) -> Iterable[Message]:
        assert isinstance(message, JobFrame)
        self._take(message.frame, neighbour)
        return ()

    def _drop_outdated(self) -> None:
        for author, (request, _) in [*self._by_author.items()]:
            if request.definition < self._definitions.number:
                del self._by_author[author]

    def _take(self, signed: bytes, sender: Neighbour | None = None) -> None:
        credentials = self._context.credentials
        author, body = open_statement(KIND, signed, credentials.read_certificate, BODY_MAX)
        request = unpack("a request", body, Request, ("definition", "edition", "sealed"))
        is_revoked = author.serial in credentials.revocations.serials
        key = author.public_key
        if is_revoked or author.only_watches or not self._is_news(key, request):
            return
        self._by_author[key] = request, signed
        if sender is not None:
            self._known.setdefault(sender, {})[key] = request
        self._definitions.note_request(key, request.sealed)

    def _is_news(self, author: bytes, request: Request) -> bool:
        self._drop_outdated()
        if request.definition < self._definitions.number:
            return False
        if author not in self._by_author:
            return len(self._by_author) < REQUESTS_MAX
        return self._by_author[author][0].edition < request.edition

    async def run(self) -> None:
        """Watch the rows of this device until cancelled."""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._report_history)
            await self._ask_for_additions()

    async def _report_history(self) -> None:
        definitions = self._definitions
        while True:
            news = definitions.requested.wait, definitions.changed.wait
            ratios = self._find_ratios()
            if ratios not in (None, self._published.history):
                self._publish(definitions.number, evolve(self._published, history=ratios))
            await wait_for_any(*news)
            await trio.sleep(REPORT_S)

    def _find_ratios(self) -> Ratios | None:
        """None while the device has nothing to report."""
        manifests = self._definitions.manifests()
        agreements = self._definitions.without_model, *manifests
        if any(each.protection.measures for each in agreements):
            return None
        is_small = len(self._peers.overlay.members) < REPORTERS_MAX
        if not (is_small and any(each.schema.lacks_history for each in manifests)):
            return None
        jobs = {job.context.agreement.task_name: job.context.progress for job in self._jobs}
        if any(each.tests_history for each in jobs.values()):
            return None
        gains = {name: each.history for name, each in jobs.items() if each.history}
        self._drop_outdated()
        if not (self._by_author or any(each.is_clear for each in gains.values())):
            return None
        return {name: (x.half_life_s, round(x.ratio, 2)) for name, x in gains.items()}

    @property
    def _published(self) -> Additions:
        """This device's request for the newest definition."""
        number, additions = self._own
        return additions if number == self._definitions.number else Additions()

    async def _ask_for_additions(self) -> None:
        columns = self._context.open_columns()
        if columns is None:
            return
        watch = RowWatch(self._context, self._jobs, columns)
        asked = frozenset[str]()
        number = self._definitions.number
        with watch.watch_files() as files:
            while True:
                if number != self._definitions.number:
                    number = self._definitions.number
                    asked = frozenset()
                additions = await watch.look()
                if additions is not None and additions.names != asked:
                    asked = additions.names
                    self._definitions.own_texts = additions.own_texts
                    self._publish(number, evolve(additions, history=self._published.history))
                    self._report(additions)
                await watch.wait(files, is_asking=bool(asked))

    def _report(self, additions: Additions) -> None:
        """The owner is told which classes, columns and texts the shared model is going to get."""
        listed = {**additions.classes, **additions.texts}
        listed |= {each.name: each.words for each in additions.columns}
        listed = {name: spelled_out(own, additions.own_texts) for name, own in listed.items()}
        names = [f"{x} ({first_names(own, NAMED_MAX)})" if own else x for x, own in listed.items()]
        if names:
            self._context.observer.emit("definition.requested", names=first_names(names, NAMED_MAX))

    def _publish(self, number: int, additions: Additions) -> None:
        self._own = number, additions
        reader = box_key_of(self._context.credentials.authority)
        edition = int(1000 * self._context.environment.wall_clock())
        if former := self._by_author.get(self._context.own_key):
            edition = max(edition, former[0].edition + 1)
        request = Request(number, edition, seal_additions(additions, reader))
        self._take(self._context.credentials.sign_statement(KIND, request))
