"""Runs the membership protocol: the core decides, this file waits, sends and dials."""

import math
from collections.abc import Awaitable, Callable
from typing import Final

import trio
from attrs import Factory, define

from gossipfl.gossip.links.mesh import WAITING_MAX, Mesh, Neighbour
from gossipfl.gossip.links.twins import report_twin
from gossipfl.protocol.membership.bundle import Bundle
from gossipfl.protocol.membership.effects import Effect, End, LogEvent, ProbeConnection, Send
from gossipfl.protocol.membership.overlay import MembershipMessage, Overlay
from gossipfl.protocol.membership.records import Id
from gossipfl.protocol.wire.messages import Message, PingRequest, Pong
from gossipfl.runtime.context import Context

PROBE_CONNECTIONS_MAX: Final = 8
# Minimum time between two bundles of news: when many nodes start, all have news of all others.
NEWS_S: Final = 0.1
# With more members, some device is always going or returning. A quiet node then holds its news.
LARGE_FLEET: Final = 32
# Held news travel in the answer to the next probe, as in SWIM, or alone after these seconds.
HELD_S: Final = 600.0


@define(eq=False)
class MembershipService:
    """Passes events to the core's `Overlay`, and performs the effects that it returns."""

    _context: Context
    _mesh: Mesh
    overlay: Overlay
    _answers: Callable[[Id, str], Awaitable[bool]]  # whether a member answers at an address
    _probe_connections: int = 0
    _nursery: trio.Nursery | None = None
    _poked: trio.Event = Factory(trio.Event)
    _wake_s: float = 0.0
    _news: Bundle = Factory(Bundle)
    _sent_s: float = -math.inf

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Run until cancelled. Links may come up once this has started."""
        async with trio.open_nursery() as nursery:
            self._nursery = nursery
            task_status.started()
            while True:
                self._wake_s = self._due_s
                with trio.move_on_at(self._wake_s):
                    await self._poked.wait()
                self._poked = trio.Event()
                if trio.current_time() >= self.overlay.wake_s:
                    self._perform(self.overlay.tick(trio.current_time()))
                self._send_news()

    @property
    def _due_s(self) -> float:
        return min(self.overlay.wake_s, self._news_s)

    @property
    def _news_s(self) -> float:
        if not self._news:
            return math.inf
        return max(self._sent_s + NEWS_S, self._news.since_s + self._held_s)

    @property
    def _held_s(self) -> float:
        """Topologies, groups, seeds and viewers need to know the members soon."""
        context = self._context
        if context.config.topology or context.agreement.has_groups or context.is_seed:
            return 0.0
        is_quiet = self.overlay.detector.pace > 1
        is_large = len(self.overlay.members) > LARGE_FLEET
        return HELD_S if is_quiet and is_large and not self._mesh.viewers else 0.0

    def linked(self, neighbour: Neighbour) -> None:
        instance = bytes.fromhex(neighbour.hello.instance)
        self._perform(self.overlay.linked(neighbour.id, instance, trio.current_time()))

    def unlinked(self, neighbour: Neighbour) -> None:
        """A link has ended, and no other has taken its place."""
        self.overlay.unlinked(neighbour.id)
        self._mesh.announce_change()

    def heard(self, neighbour: Neighbour) -> None:
        """Note a sign of life: any message of the neighbour is one."""
        effects = self.overlay.detector.handle_frame(neighbour.id, trio.current_time())
        if effects:
            self._perform(effects)

    def heard_fragment(self, neighbour: Neighbour) -> None:
        """Probes of both ends wait behind a long message, so its fragments stand in for them."""
        self.heard(neighbour)
        self._send_soon(neighbour.id, Pong())

    async def answer_probe(self, neighbour: Neighbour) -> None:
        """Any message is a sign of life, so waiting news take the place of the `Pong`."""
        news = self._news.take_for(neighbour.id)
        if not news or neighbour.account is not None:  # a daily limit can drop news
            await neighbour.send(Pong())
        for message in news:
            await neighbour.send(message)

    def set_pace(self, pace: float) -> None:
        """Probe and shuffle less often by this factor."""
        self.overlay.set_pace(pace, trio.current_time())
        self._wake_earlier()

    def asked(self, neighbour: Neighbour) -> None:
        """A request was sent to the neighbour, which answers it at once."""
        self.overlay.detector.handle_request(neighbour.id, trio.current_time())
        self._wake_earlier()

    async def handle(self, neighbour: Neighbour, message: MembershipMessage) -> None:
        """Process one message; its answer is sent before the next one is read.

        Raises RemoteProtocolError when the neighbour repeatedly sends false records.
        """
        self._news.note_received(neighbour.id, message)
        effects = self.overlay.receive(neighbour.id, message, trio.current_time())
        answers = [
            effect for effect in effects if isinstance(effect, Send) and effect.to == neighbour.id
        ]
        self._perform([effect for effect in effects if effect not in answers])
        for answer in answers:
            await neighbour.send(answer.message)

    def announce(self, addresses: tuple[str, ...]) -> None:
        """Publish these addresses as those where this node can be dialled."""
        self._perform(self.overlay.announce(addresses, trio.current_time()))

    def show_certificate(self, certificate: bytes) -> None:
        """Publish a new certificate of this node."""
        own = self.overlay.own_record
        own.show_certificate(certificate, trio.current_time())
        self.announce(own.addresses)

    def _perform(self, effects: list[Effect]) -> None:
        """Start each effect in the background, so that one slow peer delays nothing else."""
        assert self._nursery is not None
        if self._mesh.viewers:
            self._alert_viewers(effects)
        for effect in effects:
            match effect:
                case Send(to, message):
                    is_bundled = self._news.add(to, message, trio.current_time())
                    if not is_bundled:
                        self._send_soon(to, message)
                case ProbeConnection(member):
                    if self._probe_connections < PROBE_CONNECTIONS_MAX:
                        self._probe_connections += 1
                        self._nursery.start_soon(self._probe, member)
                case End(peer, reason):
                    neighbour = self._mesh.find(peer)
                    if neighbour is not None:
                        neighbour.end(reason, is_broken=True)
                case LogEvent():
                    self._report(effect)
        self._send_news()
        self._wake_earlier()

    def _wake_earlier(self) -> None:
        if self._due_s < self._wake_s:
            self._poked.set()

    def _alert_viewers(self, effects: list[Effect]) -> None:
        """Ask viewers to probe the members that other nodes are to probe.

        They do not report the result, but show it. So a viewer notices a failure as soon as a
        neighbour of the failed node does.
        """
        silent = [probe.peer for probe in effects if isinstance(probe, ProbeConnection)]
        for effect in effects:
            if isinstance(effect, Send) and isinstance(effect.message, PingRequest):
                silent.append(effect.message.target)
        for member in dict.fromkeys(silent):
            for viewer in self._mesh.viewers:
                self._send_soon(viewer, PingRequest(1, member))

    def _send_news(self) -> None:
        now_s = trio.current_time()
        if now_s < self._news_s:
            return
        self._sent_s = now_s
        for send in self._news.take(now_s, self._held_s):
            self._send_soon(send.to, send.message)

    def _send_soon(self, to: Id, message: Message) -> None:
        assert self._nursery is not None
        neighbour = self._mesh.reach(to)
        if neighbour is not None:
            neighbour.post(message, self._nursery, WAITING_MAX)

    async def _probe(self, member: Id) -> None:
        entry = self.overlay.members.get(member)
        addresses = entry.record.presence.addresses if entry else ()
        answered = False

        async def try_address(address: str) -> None:
            nonlocal answered
            if await self._answers(member, address):
                answered = True
                nursery.cancel_scope.cancel()

        try:
            async with trio.open_nursery() as nursery:
                for address in addresses:
                    nursery.start_soon(try_address, address)
        finally:
            self._probe_connections -= 1
        self._perform(self.overlay.detector.handle_probe_connection(member, answered))

    def _report(self, noted: LogEvent) -> None:
        if noted.event == "member.copied":
            report_twin(self._context)
            return
        if noted.event == "member.doubled":
            if self._mesh.find(noted.member) is not None:  # the whole cluster gets these records
                report_twin(self._context, self.name_of(noted.member))
            return
        by = None if noted.by is None else self.name_of(noted.by)
        self._context.observer.emit(noted.event, peer=self.name_of(noted.member), by=by)
        if noted.event == "member.suspected":
            self._mesh.announce_loss()  # another peer may take its place
        elif noted.event == "member.cleared":
            self._context.progress.prompt()  # a quiet node exchanges with it at once

    def name_of(self, member: Id) -> str:
        """The name that the operator gave to a member; its id when that is unknown."""
        if member == self.overlay.own_record.id:
            return "ourselves"
        known = self.overlay.members.get(member)
        return known.record.certificate.name if known else member.hex()
