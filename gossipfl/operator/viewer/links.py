"""The links of a viewer: one to each member that can be reached."""

import contextlib
import math
from collections.abc import Iterable
from typing import Final

import trio
from attrs import evolve

from gossipfl.errors import Untrusted
from gossipfl.fleet.report import decode_report
from gossipfl.fleet.roster import Roster
from gossipfl.fleet.vitals import NEIGHBOUR_BYTES
from gossipfl.gossip.links.dialler import Dialler
from gossipfl.gossip.links.direct_links import DirectLinks
from gossipfl.gossip.links.handshake import Handshakes
from gossipfl.gossip.links.mesh import Mesh, Neighbour
from gossipfl.gossip.links.relaying import Relaying
from gossipfl.gossip.links.spreading import Spreading
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.topics.certificates import CertificateTopic
from gossipfl.jobs.topics.definitions import DefinitionTopic
from gossipfl.jobs.topics.revocations import RevocationTopic
from gossipfl.monitoring.alarms.link import is_local, is_plain
from gossipfl.operator.viewer.delivery import Delivery
from gossipfl.operator.viewer.labelling import RemoteLabelling
from gossipfl.operator.viewer.offers import Offers, Standing
from gossipfl.operator.viewer.receipts import Receipts, read_receipt
from gossipfl.protocol.membership.active_view import ActiveView
from gossipfl.protocol.membership.book import AddressBook
from gossipfl.protocol.membership.records import Id, Record
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.wire.definitions import DefinitionUpdate, KnownDefinition, Offer
from gossipfl.protocol.wire.messages import (
    MEMBERS_MAX,
    Hello,
    Members,
    Message,
    Ping,
    PingRequest,
    Pong,
    Refusal,
    Revocations,
    Vitals,
    Wish,
)
from gossipfl.protocol.wire.relay import RelayClose, RelayFrame, RelayOpen
from gossipfl.protocol.wire.releases import KnownRelease, PartsWanted, ReleaseUpdate
from gossipfl.protocol.wire.viewing import LabelAnswer, Report, ReportWanted
from gossipfl.runtime.context import Context
from gossipfl.runtime.service import running
from gossipfl.transports.interfaces import outward_addresses
from gossipfl.transports.secure import SecureLink

DIALS_MAX: Final = 16
DOUBTS_MAX: Final = 1024
# Probe intervals after the end of a link. Until then, a node that restarts is back.
RESTART_INTERVALS: Final = 2
# Seconds between two requests for the members that a neighbour knows.
ASK_S: Final = 600.0
ASK_AGAIN_S: Final = 10.0
# Records to keep, to find the cluster after a restart.
STORED_MAX: Final = 64


class _ViewerHandshakes(Handshakes):
    """Keeps a viewer from opening two links to one member at once.

    A viewer can know one member from --peer, from mDNS and from a record, and dials all three.

    Each end keeps the link that it has seen last. With another order at each end, both would be
    lost. So only the first handshake wishes for a link, and the others are probes.
    """

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        # By the member's key: the hash of the handshake that has wished for a link, and its time.
        self._chosen: dict[bytes, tuple[bytes, float]] = {}

    def is_chosen(self, link: SecureLink[Certificate]) -> bool:
        """Whether the member takes this link for more than a probe."""
        return self._chosen.get(link.remote_static, (b"",))[0] == link.handshake_hash

    def release(self, link: SecureLink[Certificate]) -> None:
        """The link has ended."""
        if self.is_chosen(link):
            del self._chosen[link.remote_static]

    def _wish_for(self, link: SecureLink[Certificate], wish: Wish) -> Wish:
        _, chosen_s = self._chosen.get(link.remote_static, (b"", -math.inf))
        is_recent = trio.current_time() - chosen_s < self._context.config.handshake_timeout_s
        if wish is Wish.PROBE or is_recent:
            return Wish.PROBE
        self._chosen[link.remote_static] = link.handshake_hash, trio.current_time()
        return wish


class Links:
    """Dials all members and receives what they send.

    records: the newest record of each member.
    reports: what each member that was linked has last said about definitions.
    doubts: members that may have failed, with the seconds to wait before they are probed.
    """

    def __init__(self, context: JobContext, roster: Roster, delivery: Delivery) -> None:
        config = context.config
        self._context = context
        self._config = config
        self._roster = roster
        self._delivery = delivery
        self._wall_clock = context.environment.wall_clock
        none_kept = ActiveView(1, 1, lambda _: 0, lambda _: False)
        # A new link always replaces the old one, as on the members' side.
        self.mesh = Mesh(context.own_key, none_kept, 0.0, config.members_max)
        self.book = AddressBook(
            context.rng,
            2 * config.members_max,
            self.mesh.is_live,
            lambda _: True,
            self.mesh.announce_change,
        )
        self.handshakes = _ViewerHandshakes(context)
        self.relaying = Relaying(context, self.mesh)
        self.records: dict[Id, Record] = {}
        self.reports: dict[Id, Standing] = {}
        self.offers = Offers(self.mesh)
        self.labelling = RemoteLabelling(roster, self.mesh)
        self.revocations = RevocationTopic(context, self.mesh, None)  # the roster reports the names
        definitions = DefinitionTopic(context)
        self._certificates = CertificateTopic(context, self.revocations, definitions)
        self._spreading = Spreading(self.mesh, self.revocations, definitions, self._certificates)
        self._doubt, self.doubts = trio.open_memory_channel[tuple[Id, float]](DOUBTS_MAX)
        self._starts: set[bytes] = set()  # as vitals name neighbours
        transport = self.relaying.transport
        self._dialler = Dialler(context, self, transport, lambda _: Wish.LINK, self._serve)
        self._asked: dict[Id, float] = {}

    async def run(self) -> None:
        """Run until cancelled."""
        now_s = trio.current_time()
        for number, peer in enumerate(self._config.peer):
            self.book.note(f"static-{number}", (peer,), now_s=now_s, wait_s=0.0, fixed=True)
        transport = self.relaying.transport
        direct_links = DirectLinks(self._context, self, self.mesh, transport, self._serve)
        async with running(self.relaying, self._spreading, direct_links) as nursery:
            while True:
                may_dial = self._dialler.pending < DIALS_MAX
                if may_dial and (found := self.book.due(trio.current_time())):
                    self._dialler.start(nursery, found[0], self.book.addresses(found[0]))
                else:
                    await self._wait_for_change()

    def receipts(self) -> Receipts:
        """What the linked members have confirmed."""
        members = [
            read_receipt(self._certificates, self._delivery, each, self._roster.held_model(each.id))
            for each in self.mesh
        ]
        is_due = self.book.due(trio.current_time()) is not None
        return Receipts(members, is_dialling=bool(self._dialler.pending) or is_due)

    def recall(self, records: Iterable[bytes]) -> None:
        """Dial the members whose records were stored."""
        for signed in records:
            self._take_record(signed)

    def stored_records(self) -> tuple[bytes, ...]:
        """What `recall` needs after a restart."""
        linked = [each for member, each in self.records.items() if self.mesh.find(member)]
        others = [each for each in self.records.values() if each not in linked]
        return tuple(each.signed for each in [*linked, *others][:STORED_MAX])

    async def answers(self, member: Id) -> bool:
        """Whether the member answers on its link, or on a new connection."""
        neighbour = self.mesh.find(member)
        if neighbour is None:
            return await self._answers_dial(member)
        heard_s = neighbour.heard_s
        neighbour.answered = trio.Event()
        with neighbour.ended_by_errors(), trio.move_on_after(self._config.probe_timeout_s):
            await neighbour.send(Ping())
            await neighbour.answered.wait()  # also set when the link ends
            if neighbour.heard_s > heard_s:
                return True
        if await self._answers_dial(member):
            neighbour.end("it answers new connections, but not on this link")
            return True
        return False

    async def _answers_dial(self, member: Id) -> bool:
        """Whether the member answers a new connection. Then it is linked again soon."""
        record = self.records.get(member)
        if record is None:
            return False
        for address in record.presence.addresses:
            if await self.handshakes.probe(self.relaying.transport, member, address):
                self.book.note(record.instance, (address,), now_s=trio.current_time(), wait_s=0.0)
                return True
        return False

    def is_unreached(self, member: Id) -> bool:
        """Whether the last dial to the member failed, or it has no address to dial."""
        record = self.records.get(member)
        if record is None or not self.book.addresses(record.instance):
            return True
        return self.book.is_lost(record.instance)

    async def _wait_for_change(self) -> None:
        due_s = self.book.due_s() if self._dialler.pending < DIALS_MAX else float("inf")
        with trio.move_on_at(min(due_s, trio.current_time() + self._config.probe_interval_s)):
            await self.mesh.changed.wait()

    async def _serve(self, link: SecureLink[Certificate], hello: Hello, *_: object) -> None:
        neighbour = Neighbour(link, hello, True, link.peer, trio.current_time(), is_central=True)
        self._note_heard(neighbour)
        if not self.handshakes.is_chosen(link) or self.mesh.admit(neighbour) is not None:
            return
        since_s = trio.current_time()
        try:
            with neighbour.ended_by_errors(), neighbour.scope:
                await self._converse(neighbour)
        finally:
            self.mesh.drop(neighbour)
            self.handshakes.release(link)
            self.relaying.unlinked(neighbour)
            now_s = trio.current_time()
            lived_s = math.inf if neighbour.is_switching else now_s - since_s
            self.book.note_lost(neighbour.hello.instance, lived_s, now_s)
            self._delivery.unlinked(neighbour)
            self.offers.unlinked(neighbour)
            self.doubt(neighbour.id, RESTART_INTERVALS * self._config.probe_interval_s)

    async def _converse(self, neighbour: Neighbour) -> None:
        self._spreading.post(neighbour)  # the revocations
        message = await neighbour.receive()
        while isinstance(message, Revocations | PingRequest):  # news can overtake the first vitals
            await self._handle(neighbour, message)
            message = await neighbour.receive()
        if not isinstance(message, Vitals):  # a refusal
            return
        await self._spreading.greet(neighbour, from_key=True)
        await neighbour.send(ReportWanted())
        while True:
            self._context.credentials.check_current(neighbour.link.identity)
            self._note_heard(neighbour)
            await self._handle(neighbour, message)
            if isinstance(message, Vitals):
                await self._delivery.send_renewal(neighbour)
            if isinstance(message, Vitals | KnownDefinition | DefinitionUpdate | KnownRelease):
                await self._delivery.offer_releases(neighbour)
            if isinstance(message, Refusal):
                return
            message = await neighbour.receive()

    def doubt(self, member: Id, after_s: float) -> None:
        """Have a member probed after some seconds."""
        with contextlib.suppress(trio.WouldBlock):
            self._doubt.send_nowait((member, after_s))

    async def _handle(self, neighbour: Neighbour, message: Message) -> None:
        match message:
            case Vitals():
                now_s = self._wall_clock()
                near = self._roster.note_vitals(neighbour.id, message.body, now_s)
                for member in self._roster.silent_among(near):  # it may be back
                    self.doubt(member, 0.0)
                is_complete = self._starts.issuperset(near)
                await self._ask_for_members(neighbour, ASK_S if is_complete else ASK_AGAIN_S)
            case Members():
                await self._take_members(neighbour, message)
            case PingRequest():
                self.doubt(message.target, 0.0)
            case KnownDefinition():
                await self._spreading.handle(neighbour, message)
                standing = Standing(neighbour.name, message.number, message.is_used)
                self.reports[neighbour.id] = standing
            case Offer():
                self.offers.take(neighbour, message)
            case Report():
                report = decode_report(message.body)
                page = report.page if can_open(report.page, neighbour.address) else ""
                self._roster.note_report(
                    neighbour.id, evolve(report, page=page), self._wall_clock()
                )
            case LabelAnswer():
                self.labelling.take(neighbour, message)
            case KnownRelease() | ReleaseUpdate():
                await self._delivery.take(neighbour, message)
            case PartsWanted():
                await self._delivery.send_parts(neighbour, message)
            case RelayOpen() | RelayFrame() | RelayClose():
                await self.relaying.handle(neighbour, message)
            case Ping():
                await neighbour.send(Pong())
            case _:
                await self._spreading.handle(neighbour, message)

    async def _ask_for_members(self, neighbour: Neighbour, after_s: float) -> None:
        """Ask one member from time to time, and one with unknown neighbours soon."""
        asked_s = max(self._asked.values(), default=-ASK_S)
        if after_s < ASK_S:
            asked_s = self._asked.get(neighbour.id, -ASK_S)
        if trio.current_time() - asked_s >= after_s:
            self._asked[neighbour.id] = trio.current_time()
            await neighbour.send(Members(asks=True))

    async def _take_members(self, neighbour: Neighbour, message: Members) -> None:
        for signed, age_s in message.records:
            record = self._take_record(signed)
            if record is not None:
                self._roster.note_signed(record.id, self._wall_clock() - age_s)
        wanted = tuple(id for id, incarnation in message.known if self._lacks(id, incarnation))
        if wanted:
            await neighbour.send(Members(wanted=wanted[:MEMBERS_MAX]))

    def _lacks(self, member: Id, incarnation: int) -> bool:
        record = self.records.get(member)
        return record is None or record.presence.incarnation < incarnation

    def _take_record(self, signed: bytes) -> Record | None:
        """Note a member's record. Returns None if it is not valid or not new."""
        try:
            record = self._context.credentials.read_record(signed)
        except Untrusted:
            return None
        known = self.records.get(record.id)
        if known is None and len(self.records) >= self._config.members_max:
            return None
        if not self._lacks(record.id, record.presence.incarnation):
            return None
        if known is not None and known.instance != record.instance:
            self.book.forget(known.instance)
        self.records[record.id] = record
        self._starts.add(record.id[:NEIGHBOUR_BYTES])
        self._roster.note_certificate(record.id, record.certificate)
        addresses = record.presence.addresses
        now_s = trio.current_time()
        if addresses:
            self.book.note(record.instance, addresses, now_s=now_s, wait_s=0.0, reported=True)
        return record

    def _note_heard(self, neighbour: Neighbour) -> None:
        neighbour.answered.set()
        self._roster.note_certificate(neighbour.id, neighbour.link.identity)
        self._roster.note_heard(neighbour.id, self._wall_clock())


def can_open(page: str, address: str) -> bool:
    """Whether to link to a device's page.  address: that of the link to the device."""
    if not is_plain(page) or not is_local(page):
        return is_plain(page)
    host = address.rpartition(":")[0].strip("[]")
    return is_local(f"http://{address}") or host in outward_addresses()
