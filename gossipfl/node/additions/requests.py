"""Makes this device's request for additions, and passes those of all members on."""

import math
from collections import Counter
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final
from weakref import WeakKeyDictionary

import trio
from attrs import field, frozen

from gossipfl.cluster.additions import SEALED_MAX, Additions, seal_additions
from gossipfl.common.machine_names import ONLY
from gossipfl.data.schema_inference.outline import Outline
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.peers import Peers
from gossipfl.jobs.context import JobContext
from gossipfl.node.additions.finding import CLASS_ROWS_MIN, Finder, takes_optional
from gossipfl.protocol.membership.records import open_statement
from gossipfl.protocol.security.authority import box_key_of
from gossipfl.protocol.security.fields import sized, unpack, whole
from gossipfl.protocol.wire.definitions import ADDITIONS_JOB, JobFrame
from gossipfl.protocol.wire.generation import is_tagged
from gossipfl.runtime.service import running

if TYPE_CHECKING:
    from gossipfl.jobs.context import Columns

KIND: Final = "additions"
BODY_MAX: Final = SEALED_MAX + 100
# Further members get their turn with the next definition.
REQUESTS_MAX: Final = 64
# Least seconds between two requests of one member on a link.
PASS_ON_S: Final = 1.0
# Seconds between two looks for new labels among the training rows.
LOOK_S: Final = 10.0
# Seconds after which the rows are read again. They double up to the maximum.
READ_MIN_S: Final = 30.0
READ_MAX_S: Final = 1800.0


@frozen
class Request:
    """What a device signs.

    definition: the number of the one that lacks the additions.  edition: the higher one counts.
    """

    definition: int = field(validator=whole(0, 2**32 - 1))
    edition: int = field(validator=whole(0, 2**62))
    sealed: bytes = field(validator=sized(1, SEALED_MAX))


class Requests:
    """A link carries each request once, and the next definition ends all of them.

    A device whose rows suit the definition sends nothing.
    """

    def __init__(self, context: JobContext, peers: Peers, definer: bytes) -> None:
        """definer: the public key of the device that made the cluster."""
        assert context.definitions is not None
        self._context = context
        self._definitions = context.definitions
        self._mesh = peers.mesh
        self._members = peers.overlay.members
        self._definer = definer
        self._own: tuple[int, Additions, bytes] | None = None  # with its definition and its reader
        self._by_author: dict[bytes, tuple[Request, bytes]] = {}
        self._known: WeakKeyDictionary[Neighbour, dict[bytes, Request]] = WeakKeyDictionary()
        self._unsent = trio.Event()

    async def run(self) -> None:
        """Run until cancelled."""
        async with running(self._watch_rows) as nursery:
            while True:
                await self._unsent.wait()
                self._unsent = trio.Event()
                for neighbour in self._mesh:
                    nursery.start_soon(self._send_new, neighbour)
                await trio.sleep(PASS_ON_S)

    async def greet(self, neighbour: Neighbour) -> None:
        """The requests follow in a task: both ends can have more of them than the link holds."""
        if self._by_author:
            self._unsent.set()

    async def handle(self, neighbour: Neighbour, message: JobFrame) -> None:
        """Raises Untrusted unless a member has signed the request."""
        self._take(message.frame, neighbour)

    async def _send_new(self, neighbour: Neighbour) -> None:
        self._drop_outdated()
        self._follow_reader()
        known = self._known.setdefault(neighbour, {})
        with neighbour.ended_by_errors():
            for author, (request, signed) in [*self._by_author.items()]:
                if known.get(author) != request:
                    known[author] = request
                    await neighbour.send(JobFrame(ADDITIONS_JOB, signed))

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
        if is_revoked or not self._is_news(key, request):
            return
        self._by_author[key] = request, signed
        if sender is not None:
            self._known.setdefault(sender, {})[key] = request
        self._definitions.note_request(key, request.sealed)
        self._unsent.set()

    def _is_news(self, author: bytes, request: Request) -> bool:
        self._drop_outdated()
        if request.definition < self._definitions.number:
            return False
        if author not in self._by_author:
            return len(self._by_author) < REQUESTS_MAX
        return self._by_author[author][0].edition < request.edition

    async def _watch_rows(self) -> None:
        columns = self._context.open_columns()
        if columns is None:
            return
        seen = written = None
        asked = frozenset[str]()
        number = self._definitions.number
        pause_s = READ_MIN_S
        due_s = -math.inf
        while True:
            if number != self._definitions.number:
                number = self._definitions.number
                asked = frozenset()
            unknown = self._unknown_labels()
            frequent = {x for own in unknown.values() for x in own if own[x] >= CLASS_ROWS_MIN}
            is_due = trio.current_time() >= due_s and written != self._written()
            if is_due or seen != (number, frequent):
                seen = number, frequent
                written = self._written()
                additions = await self._find(columns, unknown)
                if additions.names != asked:
                    asked = additions.names
                    self._publish(number, additions)
                due_s = trio.current_time() + pause_s
                pause_s = min(2 * pause_s, READ_MAX_S)
            await trio.sleep(LOOK_S)
            self._follow_reader()

    def _written(self) -> object:
        """A value that stays equal while the rows certainly do."""
        sources = self._context.job.sources.values()
        if sources and all(each.single for each in sources):
            return [each.written_s() for each in sources]
        return trio.current_time()

    def _unknown_labels(self) -> dict[str, Counter[str]]:
        """The training rows that are left out, by target. Recordings and pictures have them too."""
        unknown: dict[str, Counter[str]] = {}
        for job in (self._context.job, *(each.job for each in self._context.further)):
            if job.manifest is not None and job.manifest.schema.classes:
                counts = (Counter(each.unknown) for each in job.rows.values())
                unknown[job.manifest.schema.target[0]] = sum(counts, Counter())
        return unknown

    async def _find(self, columns: "Columns", unknown: Mapping[str, Counter[str]]) -> Additions:
        context = self._context
        draft = self._definitions.draft
        assert draft is not None
        manifests = self._definitions.manifests()
        # The device's own protection outlasts a definition that its owner has not accepted.
        protections = [self._definitions.without_model.protection]
        protections += [each.protection for each in manifests]
        if not all(each.is_plain("profiles") for each in protections):
            return Additions()
        schemas = [each.schema for each in manifests]
        may_get_classes = not self._definitions.number and "ahead" not in draft.options
        targets = draft.options.get("target", ()) if may_get_classes else ()
        finder = Finder(schemas, targets)
        for target, counts in unknown.items():
            finder.add_labels(target, counts)

        def add_machine(name: str, outline: Outline) -> None:
            if (table := columns.read_table(name)) is not None:
                finder.add_machine(table, outline, context.config.machines[name].format)

        has_rows = any(each.readings.seen for each in context.job.rows.values())
        lacks_classes = not has_rows and any(each.classes for each in schemas)
        if targets or lacks_classes or any(map(takes_optional, schemas)):
            async with context.bulk:
                outline = await columns.outline(context.run_blocking, anew=True)
                for name, own in (outline.machines or {ONLY: outline}).items():
                    await context.run_blocking(add_machine, name, own)
        return finder.additions()

    def _reader(self) -> bytes:
        """The key of all holders of the authority key. Release 0.6 reads only with its own."""
        instances = [each.hello.instance for each in self._mesh if each.key == self._definer]
        records = (each.record for each in self._members)
        instances += [x.instance for x in records if x.certificate.public_key == self._definer]
        if instances and not is_tagged(instances[0], self._definer):
            return self._definer
        return box_key_of(self._context.credentials.authority)

    def _follow_reader(self) -> None:
        if self._own is not None:
            number, additions, reader = self._own
            if number == self._definitions.number and reader != self._reader():
                self._publish(number, additions)

    def _publish(self, number: int, additions: Additions) -> None:
        reader = self._reader()
        self._own = number, additions, reader
        edition = int(1000 * self._context.environment.wall_clock())
        if former := self._by_author.get(self._context.own_key):
            edition = max(edition, former[0].edition + 1)
        request = Request(number, edition, seal_additions(additions, reader))
        self._take(self._context.credentials.sign_statement(KIND, request))
