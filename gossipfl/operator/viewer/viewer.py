"""A running viewer: it links to all members, and shows the state of each."""

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Final

import attrs
import trio

from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.cluster.manifest import Manifest
from gossipfl.errors import ConfigError
from gossipfl.fleet.delivery.orders import Order, parse_payload
from gossipfl.fleet.notes.notes import Note
from gossipfl.fleet.report import TASK_BYTES
from gossipfl.fleet.roster import Roster
from gossipfl.fleet.shown_predictions import explain_unshown
from gossipfl.fleet.view import FleetView
from gossipfl.gossip.links.discovery import run_discovery
from gossipfl.gossip.links.peers import MEMBERS
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.definitions import Definitions
from gossipfl.operator.viewer.alarms import FleetAlarms
from gossipfl.operator.viewer.delivery import Delivery
from gossipfl.operator.viewer.fleet_history import History
from gossipfl.operator.viewer.links import DIALS_MAX, Links
from gossipfl.operator.viewer.offers import Standing
from gossipfl.protocol.membership.records import Id, id_of
from gossipfl.protocol.security.revocations import split_lists
from gossipfl.protocol.wire.definitions import TARGETS_MAX
from gossipfl.runtime.service import running
from gossipfl.runtime.state.saved import Kept
from gossipfl.runtime.status_socket import TIMEOUT_S, Answer, Query
from gossipfl.tasks.live.registry import live_task
from gossipfl.tasks.registry import task_of

FLEET: Final = "fleet"
TIMELINE: Final = "timeline"
LOOK_S: Final = 1.0
KEEP_S: Final = 600.0
# Bytes a second with which the timeline wears the flash: 4.3 MB a day.
TIMELINE_RATE: Final = 50.0
# After the start, and after this computer was suspended, devices get this time to be linked.
START_S: Final = 15.0
SETTLED_S: Final = 3.0
# Seconds beyond its interval after which a device is probed.
GRACE_S: Final = 5.0
# If one device fails without a report from its neighbours, others that were quiet for this long are
# probed too, because failures often come in groups.
GROUP_S: Final = 20.0


class Viewer:
    """A `Program` of a device, and the `Fleet` that pages and metrics show.

    page: the address of its page, or empty.  notice: see `FleetView`.
    queries: further ones for the status socket, of a viewer that has the key.
    """

    def __init__(self, context: JobContext, history: History) -> None:
        self.context = context
        self._history = history
        self._wall_clock = context.environment.wall_clock
        agreement = context.agreement
        self._is_viewer = context.credentials.certificate.is_viewer
        self.roster = Roster(
            agreement.cluster,
            context.observer,
            context.job.task.targets,
            explain_unshown(agreement, is_viewer=self._is_viewer),
            hides_alarms=not (self._is_viewer and agreement.protection.is_plain("alarms")),
            adds_noise_alone=agreement.adds_noise_alone,
        )
        self.timeline = self.roster.timeline
        self.timeline.settled_s = self._wall_clock() + START_S
        self.timeline.has_target = isinstance(agreement, ForeignManifest)
        self.timeline.hidden_by = agreement.protection.hiding("scores")
        self.timeline.restore(context.saved.kept.get(TIMELINE, b""))
        if context.manifests:
            self._note_tasks(context.manifests)
        self.roster.restore(context.saved.kept.get(FLEET, b""))
        self.delivery = Delivery(context)
        self.links = Links(context, self.roster, self.delivery)
        self.page = self.notice = ""
        self.queries: dict[str, Query] = {}
        self._offers: dict[str, bytes] = {}
        self._alarms = FleetAlarms(context, self.roster)
        self._changed = trio.Event()
        self._checking: set[Id] = set()
        self._started_s = self._wall_clock() + START_S
        self._settled_s = trio.current_time() + START_S

    def view(self) -> FleetView:
        """The devices at this moment."""
        view = self._alarms.add_to(self.roster.view(self._wall_clock()))
        return attrs.evolve(view, notice=f"{self._alarms.problem} {self.notice}".strip())

    async def changed(self) -> None:
        """Returns after the next change of the view, at most once a second."""
        await self._changed.wait()

    async def settle(self) -> None:
        """Wait until all known devices were dialled, and no new ones were found for a moment."""
        revision = -1
        most_links = DIALS_MAX
        until_s = trio.current_time() + START_S
        while revision != self.roster.revision and trio.current_time() < until_s:
            revision = self.roster.revision
            await trio.sleep(SETTLED_S)
            links = len([*self.links.mesh])
            if links > most_links:  # a large fleet is dialled in turns
                most_links = links
                until_s = trio.current_time() + START_S
        self._note_unreached()

    async def try_all(self) -> None:
        """Like `settle`, and wait for slow dials too: one to a device without power times out."""
        await self.settle()
        pending = set(self.roster.awaited())
        with trio.move_on_after(START_S):
            while pending := {each for each in pending if not self.links.is_unreached(each)}:
                await self.links.mesh.changed.wait()
                self._note_unreached()
                pending &= set(self.roster.awaited())

    def notes(self, name: str) -> list[Note]:
        """What has happened to the machine of this name and to its device, the newest last."""
        with suppress(ConfigError):
            return self._history.notes(name, self.roster.locate(name)[1])
        return self._history.notes(name)

    def answers(self) -> dict[str, Query]:
        """Functions that answer the queries of the status socket, by name."""
        return {
            **self.queries,
            FLEET: self.view,
            "page": lambda: {"address": self.page},
            "unlabelled": lambda: {"members": [id.hex() for id in self.roster.unlabelled()]},
            "offers": self._answer_offers,
            "standings": lambda: {"standings": self.standings()},
            "alarms": lambda: {"machines": self._alarms.deliveries()},
            "order": self._answer_order,
        }

    async def take_revocations(self, signed: bytes) -> None:
        """Spread the lists in a file. Raises Untrusted."""
        for each in split_lists(signed):
            await self.links.revocations.take(each)

    async def take_release(self, file: bytes) -> None:
        """Spread a release. Raises Untrusted."""
        await self.delivery.publish(file, list(self.links.mesh))

    async def offers(self, targets: bytes = b"") -> dict[str, bytes]:
        """Ask the linked members for their columns; by their names. See `Offers.collect`."""
        self._offers = await self.links.offers.collect(self.delivery.groups(), targets)
        return self._offers

    async def obey(self, order: Order) -> str:
        """See `FleetAlarms.acknowledge`."""
        return ". ".join(await self._alarms.acknowledge(order))

    async def _answer_order(self, payload: str = "", machine: str = "", zone: str = "") -> Answer:
        try:
            order = parse_payload(str(machine), str(payload).encode(errors="replace"))
            return {"done": await self._alarms.acknowledge(order)}
        except ConfigError as error:
            return {"error": str(error)}

    async def _answer_offers(self, targets: str = "") -> Answer:
        """If a device is too slow for the socket, the offers are those of the last request."""
        try:
            signed = bytes.fromhex(str(targets))
        except ValueError:
            return {"error": "targets are hexadecimal"}
        with trio.move_on_after(TIMEOUT_S - 1):
            await self.offers(signed[:TARGETS_MAX])
        return {"offers": {name: each.hex() for name, each in self._offers.items()}}

    def standings(self) -> list[Standing]:
        """What the members have last said about definitions. A switch ends their links."""
        return list(self.links.reports.values())

    async def renew(self, public_key: bytes, signed: bytes) -> bool:
        """Send a new certificate to the owner of this key. Returns False if that has to wait."""
        certificate = self.context.credentials.verify_peer(signed, public_key)
        member = id_of(public_key)
        neighbour = None if self.roster.is_silent(member) else self.links.mesh.find(member)
        await self.delivery.renew(member, signed, neighbour)
        if neighbour is not None:
            self.roster.note_certificate(member, certificate)
        return neighbour is not None

    async def run(self) -> None:
        """Run until cancelled."""
        context = self.context
        self.links.recall(context.saved.kept.get(MEMBERS, ()))
        definitions = context.definitions
        discovery = context.environment.discovery
        async with running(writers=[context.journal.run]):
            try:
                async with running(
                    self.links,
                    self._keep_regularly,
                    self._alarms,
                    None if definitions is None else partial(self._follow, definitions),
                    None
                    if discovery is None
                    else partial(run_discovery, context, self.links, discovery, ""),
                ) as nursery:
                    nursery.start_soon(self._probe_doubted, nursery)
                    await self._watch(nursery)
            finally:
                self._keep()

    async def _follow(self, definitions: Definitions) -> None:
        """Show and judge the predictions of the newest definition."""
        known = definitions.ordinal
        while True:
            if definitions.ordinal != known:
                known = definitions.ordinal
                self.timeline.mark(self._wall_clock(), "definition", str(known))
            if definitions.newest is not None and (manifests := definitions.manifests()):
                self._note_tasks(manifests)
                self._alarms.note_tasks(manifests)
            await definitions.changed.wait()

    def _note_tasks(self, manifests: Sequence[Manifest]) -> None:
        found = {each.id[:TASK_BYTES]: live_task(each).targets for each in manifests}
        unshown = explain_unshown(manifests[0], is_viewer=self._is_viewer)
        self.timeline.has_target = task_of(manifests[0].schema).is_supervised
        self.timeline.hidden_by = manifests[0].protection.hiding("scores")
        self.roster.note_tasks({task: each for task, each in found.items() if each}, unshown)

    async def _watch(self, nursery: trio.Nursery) -> None:
        """Probe devices from which nothing was received, and announce changes."""
        revision = -1, 0, ""
        while True:
            before_s = trio.current_time()
            await trio.sleep(LOOK_S)
            now_s = trio.current_time()
            if now_s - before_s > LOOK_S + GRACE_S:  # this computer was suspended
                self._settled_s = now_s + START_S
            for neighbour in self.links.mesh:
                if now_s - neighbour.heard_s > self.roster.interval_s(neighbour.id) + GRACE_S:
                    self._check_soon(nursery, neighbour.id, in_group=True)
            if now_s >= self._settled_s:
                self._note_unreached()
            self.roster.note_revoked(
                self.context.credentials.revocations.serials, self._wall_clock()
            )
            self.roster.tell_problems(self._wall_clock())
            newest = self.roster.revision, self._alarms.revision, self.notice
            if revision != newest:
                revision = newest
                self._changed.set()
                self._changed = trio.Event()

    def _note_unreached(self) -> None:
        for member in self.roster.quiet(self._wall_clock(), self._started_s):
            if self.links.mesh.find(member) is None and self.links.is_unreached(member):
                self.roster.note_silent(member)

    async def _probe_doubted(self, nursery: trio.Nursery) -> None:
        async for member, after_s in self.links.doubts:
            self._check_soon(nursery, member, after_s)

    def _check_soon(
        self, nursery: trio.Nursery, member: Id, after_s: float = 0.0, *, in_group: bool = False
    ) -> None:
        if member not in self._checking:
            self._checking.add(member)
            nursery.start_soon(self._check, nursery, member, after_s, in_group)

    async def _check(
        self, nursery: trio.Nursery, member: Id, after_s: float, in_group: bool
    ) -> None:
        try:
            await trio.sleep(after_s)
            if await self._answers(member):
                return
            if trio.current_time() < self._settled_s:  # perhaps this computer has no network yet
                await trio.sleep_until(self._settled_s)
                if await self._answers(member):
                    return
            self.roster.note_silent(member)
        finally:
            self._checking.discard(member)
        now_s = trio.current_time()
        for other in self.links.mesh if in_group else ():
            if now_s - other.heard_s > GROUP_S:
                self._check_soon(nursery, other.id)

    async def _answers(self, member: Id) -> bool:
        if not await self.links.answers(member):
            return False
        self.roster.note_heard(member, self._wall_clock())
        return True

    async def _keep_regularly(self) -> None:
        kept_s = trio.current_time()
        while True:
            await trio.sleep(KEEP_S)
            self._keep_members()
            timeline = self.timeline.encode()
            if len(timeline) <= TIMELINE_RATE * (trio.current_time() - kept_s):
                self.context.journal.put(Kept(TIMELINE, timeline))
                kept_s = trio.current_time()

    def _keep(self) -> None:
        self._keep_members()
        self.context.journal.put(Kept(TIMELINE, self.timeline.encode()))

    def _keep_members(self) -> None:
        self.context.journal.put(Kept(FLEET, self.roster.encode()))
        self.context.journal.put(Kept(MEMBERS, self.links.stored_records()))
