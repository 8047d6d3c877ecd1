"""A simulated member. It runs the state machines of a node, without trio and sockets."""

import math
from collections import deque
from typing import TYPE_CHECKING

import numpy as np

from gossipfl.protocol.membership.active_view import ActiveView
from gossipfl.protocol.membership.book import AddressBook
from gossipfl.protocol.membership.effects import Effect, End, LogEvent, ProbeConnection, Send
from gossipfl.protocol.membership.overlay import Overlay
from gossipfl.protocol.membership.own_record import OwnRecord
from gossipfl.protocol.membership.records import Record, id_of
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.wire.messages import Message, Ping, Pong

if TYPE_CHECKING:
    from overlays.world import World

DIAL_TIMEOUT_S = 5.0
# The time that a member without enough CPU time needs to read one message.
SLOW_S = 0.01


class Member:
    """A member with the numbers of its neighbours in `links`.

    powered: False after a power failure.
    awake_s: it has no CPU time before this time.
    """

    def __init__(
        self,
        world: World,
        number: int,
        key: DeviceKey,
        certificate: bytes,
        rng: np.random.Generator,
    ) -> None:
        self.number = number
        self.powered = True
        self.awake_s = 0.0
        self.links: set[int] = set()
        self._linked: set[str] = set()
        self.id = id_of(key.public)
        self._world = world
        self._inbox: deque[tuple[int, Message]] = deque()
        self._dialling: set[int] = set()
        self._scheduled_s = self._dial_s = math.inf
        self.book = AddressBook(
            rng,
            world.settings.members_max + 64,
            self._has_link,
            lambda name: True,
            self._dial_soon,
        )
        self.overlay = Overlay(
            OwnRecord(key, certificate, rng.bytes(8)),
            world.settings,
            world.read,
            self.book,
            rng,
            world.now_s,
        )
        self.view = ActiveView(
            world.settings.view,
            world.settings.view_max,
            exchanges=lambda peer: 0,
            is_suspect=self.overlay.detector.is_suspect,
        )
        self._perform(self.overlay.announce((address_of(number),), world.now_s))
        self._run_timers()

    def add_peer(self, other: int) -> None:
        """Adds a peer, as if its operator had configured the address."""
        self.book.note(
            f"static-{other}", (address_of(other),), now_s=self._world.now_s, wait_s=0, fixed=True
        )
        self.act([])

    def add_record(self, record: Record) -> None:
        """Adds a member's record, as if it had been received long ago."""
        now_s = self._world.now_s
        said = record.presence
        self.overlay.members.take(record, 0.0, now_s)
        wait_s = float(self._world.rng.uniform(0, 20))
        self.book.note(record.instance, said.addresses, now_s=now_s, wait_s=wait_s)

    def receive_frame(self, sender: int, message: Message) -> None:
        """Receives a frame. It is lost without power or link, and waits while the member sleeps."""
        if not self.powered:
            return
        if self._world.now_s < self.awake_s or self._inbox:
            self._inbox.append((sender, message))
        else:
            self._read(sender, message)

    def sleep(self, seconds: float) -> None:
        """Takes the CPU time away for `seconds`. Afterwards due timers run first, then messages."""
        self.awake_s = self._world.now_s + seconds
        self._world.engine.schedule(seconds, self._wake)

    def _wake(self) -> None:
        if self.powered and self._world.now_s >= self.awake_s:
            self._run_timers()
            self._world.engine.schedule(SLOW_S, self._read_next)

    def _read_next(self) -> None:
        if not self._inbox or self._world.now_s < self.awake_s:
            return
        self._read(*self._inbox.popleft())
        if self._inbox:
            self._world.engine.schedule(SLOW_S, self._read_next)

    def _read(self, sender: int, message: Message) -> None:
        if sender not in self.links:
            return
        peer = self._world.members[sender].id
        now_s = self._world.now_s
        self._perform(self.overlay.detector.handle_frame(peer, now_s))
        if isinstance(message, Ping):
            self._world.send(self.number, sender, Pong())
        elif not isinstance(message, Pong):
            self._perform(self.overlay.receive(peer, message, now_s))
        self._run_timers()

    def _run_timers(self) -> None:
        """Runs due timers, dials peers, and schedules the next call."""
        now_s = self._world.now_s
        if not self.powered or now_s < self.awake_s:
            return
        if now_s >= self.overlay.wake_s:
            self._perform(self.overlay.tick(now_s))
        if now_s >= self._dial_s:
            self._dial_s = self._dial_due(now_s)
        due_s = min(self.overlay.wake_s, self._dial_s)
        if due_s < self._scheduled_s - 1e-9 or self._scheduled_s <= now_s:
            self._scheduled_s = max(due_s, now_s + 1e-3)
            self._world.engine.schedule(self._scheduled_s - now_s, self._run_timers)

    def _dial_due(self, now_s: float) -> float:
        """Dials peers that are due. Returns the time of the next dial."""
        while self._may_dial() and (found := self.book.due(now_s)) is not None:
            self._dial(*found)
        return self.book.due_s() if self._may_dial() else math.inf

    def _dial_soon(self) -> None:
        """Dials again, because there may be a new peer or a free place."""
        self._dial_s = self._world.now_s

    def _may_dial(self) -> bool:
        linked = [self._world.members[number].id for number in self.links]
        wants_more = self.view.living(linked) < self.view.view
        return wants_more and len(self._dialling) < self.view.dials_max(linked)

    def _dial(self, name: str, address: str) -> None:
        self.book.note_tried(name, self._world.now_s)
        target = number_at(address)
        self._dialling.add(target)

        def done(answered: bool) -> None:
            self._dialling.discard(target)
            self.book.note_dialled(name)
            if answered and self.powered:
                instance = self._world.members[target].overlay.own_record.instance.hex()
                self.book.note_reached(name, instance)
                self._world.members[target].accept_link(self)
            self._run_timers()

        self._world.round_trip(target, done, DIAL_TIMEOUT_S)

    def accept_link(self, dialler: Member) -> None:
        """Handles the connection of a member that has completed the handshake."""
        mine = [self._world.members[number].id for number in self.links]
        if dialler.number in self.links or self.number in dialler.links:
            return
        admission = self.view.admit(mine, urgent=dialler.is_urgent)
        if not admission.accepted:
            instance = self.overlay.own_record.instance.hex()
            dialler.book.note_lost(instance, 0.0, self._world.now_s)
            return
        if admission.replaces is not None:
            self.close_link(self._world.numbers[admission.replaces], notify=True)
        for one, other in ((self, dialler), (dialler, self)):
            one.links.add(other.number)
            one._linked.add(address_of(other.number))
            one.act(
                one.overlay.linked(other.id, other.overlay.own_record.instance, self._world.now_s)
            )

    @property
    def is_urgent(self) -> bool:
        """Whether it knows that it has hardly any link to a living member."""
        return self.view.is_urgent([self._world.members[number].id for number in self.links])

    def close_link(self, other: int, *, notify: bool) -> None:
        """Closes a link. With `notify`, the other end is informed if it has power."""
        if other not in self.links:
            return
        self.links.discard(other)
        self._linked.discard(address_of(other))
        peer = self._world.members[other]
        self.overlay.unlinked(peer.id)
        self._dial_soon()
        if notify and peer.powered:
            self._world.engine.schedule(
                self._world.latency(), lambda: peer.close_link(self.number, notify=False)
            )
        self.act([])

    def act(self, effects: list[Effect]) -> None:
        """Performs effects, then runs due timers."""
        self._perform(effects)
        self._run_timers()

    def _perform(self, effects: list[Effect]) -> None:
        world = self._world
        for effect in effects:
            match effect:
                case Send(to, message):
                    if world.numbers[to] in self.links:
                        world.send(self.number, world.numbers[to], message)
                case ProbeConnection(peer):
                    self._probe(peer)
                case End(peer, _):
                    self.close_link(world.numbers[peer], notify=True)
                case LogEvent():
                    self._dial_soon()  # a suspect's place is free
                    world.note(self.number, effect)

    def _probe(self, peer: bytes) -> None:
        def done(answered: bool) -> None:
            if self.powered:
                self.act(self.overlay.detector.handle_probe_connection(peer, answered))

        self._world.probe(self._world.numbers[peer], done, self._world.settings.probe_timeout_s)

    def _has_link(self, instance: str | None, addresses: tuple[str, ...]) -> bool:
        return any(each in self._linked for each in addresses)


def address_of(number: int) -> str:
    return f"m{number}:1"


def number_at(address: str) -> int:
    return int(address[1:-2])
