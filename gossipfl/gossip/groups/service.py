"""The group of one node: the core decides, this file stores, sends and repeats."""

from collections.abc import Sequence
from functools import partial
from typing import Any, Final, Protocol

import attrs
import trio

from gossipfl.cluster.groups import Groups, keys_of, step_size_of, terms_of
from gossipfl.common.arrays import Vector
from gossipfl.errors import Untrusted
from gossipfl.fleet.groups import GroupStatus, explain_group, explain_status
from gossipfl.gossip.groups.roles import Delay, Roles
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.peers import Peers
from gossipfl.protocol.gossip.health import YOUNG_ROUNDS
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.groups.census import Census, Substitute, restore_census
from gossipfl.protocol.groups.epochs import EpochSeat
from gossipfl.protocol.groups.pace import DOUBLINGS_MAX
from gossipfl.protocol.groups.round import GroupRound
from gossipfl.protocol.groups.seat import Seat
from gossipfl.protocol.wire.groups import (
    ROUNDS_MAX,
    Answer,
    Call,
    GroupBegin,
    GroupJoin,
    GroupMessage,
    GroupState,
    GroupSum,
)
from gossipfl.protocol.wire.messages import Message
from gossipfl.runtime.context import Context
from gossipfl.runtime.flags import Flag
from gossipfl.runtime.state.saved import Kept

# Name under which the store keeps the seat's `Census`.
CENSUS: Final = "census"
# Messages that wait on a blocked link: a state and a call. Further ones count as lost.
WAITING_MAX: Final = 2
# The `waits` of a node's state for other groups, if it has too few labelled rows.
UNLABELLED: Final = bytes([Delay.NO_ROWS])
REGROUPED: Final = (
    "it has trained in another group, and the operator has not consented to the change: "
    "run `gossipfl release groups --regroup` there"
)


class ReleasedGroups(Protocol):
    """The newest groups that the operator has released."""

    @property
    def number(self) -> int:
        """The number of the release, or 0 without one."""

    def read(self) -> Groups | None: ...

    def own_keys(self) -> list[bytes]:
        """The keys of the device's group; empty if any of its tasks rules that group out."""

    async def note_share(self, keys: Sequence[bytes]) -> bool:
        """Store this group before it gets a share. Returns False if the disk refuses that."""


class GroupService:
    """Takes messages at any time. All work on them is done by `GroupRounds`.

    calls: for each seat, its newest call that this node has not processed yet.
    handed: rounds and model f32[d] of a member that is far ahead of this host.
    delay: why this node does not answer.
    lacks_labels: whether it has too few labelled rows for a sum.
    news: set when there can be work.
    problem: why the node refuses its group.
    """

    def __init__(
        self,
        context: Context,
        peers: Peers,
        track: ReleasedGroups,
        replica: Replica,
        substitute: Substitute,
    ) -> None:
        manifest = context.agreement
        config = context.config
        self._context = context
        self._mesh = peers.mesh
        self._track = track
        self._replica = replica
        self.terms = terms_of(manifest)
        self.roles = Roles(context, peers)
        self._stored: Any = context.saved.kept.get(CENSUS)
        step_size = partial(step_size_of, manifest)
        self.round = GroupRound(
            replica, step_size, config.usual_interval_s, config.resend_s, substitute
        )
        self._number = 0
        self._is_new = True
        # For each link the state that it got, when to repeat it, and how often that was done.
        self._told: dict[Neighbour, tuple[GroupState, float, int]] = {}
        self._reported: tuple[str | None, str] = None, ""
        self._quiet_s = 0.0
        self._facts: object = None
        # The seats whose links carried the last sum, and since when each owes this host an answer.
        self._needed: list[int | None] = []
        self._asked_s: dict[int, float] = {}
        self._nursery: trio.Nursery | None = None
        self.calls: dict[int | None, Call] = {}
        self.handed: tuple[int, Vector] | None = None
        self.delay = Delay.NONE
        self.lacks_labels = False
        self.news = Flag()
        self.problem: str | None = None
        self.review()

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Keep the roles recent until cancelled, also during long rounds."""
        async with trio.open_nursery() as self._nursery:
            task_status.started()
            while True:
                self.review()
                self.news.set()
                with trio.move_on_after(self._repeat_s):
                    await self._mesh.changed.wait()

    @property
    def _repeat_s(self) -> float:
        return self._context.config.resend_s * self._context.progress.pace

    @property
    def is_forming(self) -> bool:
        """Whether the node expects a group, which has not trained yet."""
        if not self.round.seat:
            return not self._number
        return self._is_new and not self.round.sums

    def note_sum(self) -> None:
        """Note which seats' links have carried this sum."""
        if self.round.host:
            self._needed = list(range(len(self.roles.group)))
        else:
            self._needed = [self.roles.host]

    def review(self) -> None:
        """Follow new groups and changed links, and send the node's state where it is due."""
        roles = self.roles
        if self._track.number != self._number:
            self._number = self._track.number
            groups = self._track.read()
            self._assign(groups)
            if groups is not None and self.round.seat is not None:
                self.round.seat.has_consent = self._has_consent(groups)
        host = None if roles.host is None else roles.mates.get(roles.host)
        self.round.review(trio.current_time(), host_trains=host is not None and host.trains)
        roles.review(waits=self.round.waits)
        if roles.hosts != (self.round.host is not None):
            self.round.set_role(hosts=roles.hosts)
            self._asked_s.clear()
        self._send_states()
        self._report()
        self._announce_changes()

    def _announce_changes(self) -> None:
        """Wake the rounds. The whole group knows each of these facts."""
        seat = self.round.seat
        session = seat and seat.session
        grown = self.round.host.grown if self.round.host else 0
        facts = self.roles.id, self.roles.host, self.delays(), session, grown
        if facts != self._facts:
            self._facts = facts
            self._context.progress.announce_public("its group has news")

    def _send_states(self) -> None:
        """Send the node's state where it is due. Only mates get the reasons for delays."""
        roles = self.roles
        waits = UNLABELLED if self.lacks_labels and self.terms.allows_idle else b""
        for_others = GroupState(roles.id, roles.hosts, waits, self.round.trains)
        for_mates = self._state()
        neighbours = self._mesh.peers if self._nursery else []
        told = {}
        for neighbour in neighbours:
            is_mate = roles.seat_of(neighbour) is not None
            told[neighbour] = self._tell(neighbour, for_mates if is_mate else for_others)
        self._told = told

    def _assign(self, groups: Groups | None) -> None:
        context = self._context
        roles = self.roles
        former = self.roles.group
        roles.assign(groups)
        self.problem = None
        if roles.group and keys_of(roles.group) == keys_of(former):
            return
        self.round.join(None, trio.current_time())
        self.calls.clear()
        self._needed = []
        if groups is None or not roles.group:
            text, advice = explain_group("other")
            context.observer.emit("group.missed", release=self._number, problem=text, advice=advice)
            return
        try:
            seat = self._open_seat(groups)
        except Untrusted as error:
            self.problem = str(error)
            roles.assign(None)
            context.observer.emit("group.refused", reason=self.problem)
        else:
            self.round.join(seat, trio.current_time())
            self._is_new = not seat.census.totals
            context.observer.emit("group.joined", members=self._names())

    def _has_consent(self, groups: Groups) -> bool:
        serial, _, _ = self.roles.group[self.roles.seat]
        return serial in groups.consent

    def _open_seat(self, groups: Groups) -> Seat:
        context = self._context
        roles = self.roles
        has_changed = self._stored and Census(*self._stored).group != roles.id
        if (has_changed and not self._has_consent(groups)) or not self._track.own_keys():
            raise Untrusted(REGROUPED)
        kind = EpochSeat if self.terms.has_epochs else Seat
        return kind(
            self.terms,
            keys_of(roles.group),
            context.own_key,
            context.credentials.agree,
            restore_census(self._stored, roles.id),
            context.environment.random_bytes,
        )

    async def store(self, census: Census) -> bool:
        """Store the census so that it survives a power cut. Returns False if the disk refuses."""
        stored = attrs.astuple(census)
        journal = self._context.journal
        if not census.edition:
            return True
        if not await self._track.note_share(keys_of(self.roles.group)):
            return False
        if stored != self._stored:
            journal.put(Kept(CENSUS, stored))
            if not await journal.save():
                return False
            self._stored = stored
        return True

    def take(self, neighbour: Neighbour, message: GroupMessage) -> None:
        """Process one message, unless it does not fit the roles. Raises PeerError."""
        seat = self.roles.seat_of(neighbour)
        replica = self._replica
        if isinstance(message, GroupState):
            neighbour.group = message
            self._mesh.announce_change()
        elif seat is None:
            return
        elif isinstance(message, GroupBegin | GroupSum):
            self.calls[seat] = message
        elif self.round.host is not None:
            if isinstance(message, GroupJoin) and message.rounds > replica.rounds + YOUNG_ROUNDS:
                self.handed = message.rounds, self.terms.decode_model(message.model)
            self._asked_s.pop(seat, None)
            self.round.host.take(seat, message)
        self.news.set()

    def send(self, seat: int, call: Call) -> None:
        if seat == self.roles.seat:
            self.calls[seat] = call
        elif mate := self.roles.mate(seat):
            if isinstance(call, GroupBegin):  # the seat compares the rounds with its own
                self.post(mate, attrs.evolve(self._state(), rounds=self._rounds))
            self.post(mate, call)
            self._asked_s.setdefault(seat, trio.current_time())
        else:
            self._asked_s.pop(seat, None)

    def answer(self, answer: Answer) -> None:
        """Send an answer to the host.

        A session begins with the host's model. So a host that is far behind gets this node's.
        """
        roles = self.roles
        if self.round.host is not None:
            self.round.host.take(roles.seat, answer)
            return
        host = None if roles.host is None else roles.mate(roles.host)
        if host is None or host.group is None:
            return
        is_far_ahead = self._rounds > host.group.rounds + YOUNG_ROUNDS
        if isinstance(answer, GroupJoin) and is_far_ahead:
            model = self.terms.encode_model(self._replica.parameters)
            answer = attrs.evolve(answer, rounds=self._rounds, model=model)
        self.post(host, answer)

    def post(self, neighbour: Neighbour, message: Message) -> None:
        assert self._nursery is not None
        neighbour.post(message, self._nursery, WAITING_MAX)

    @property
    def _rounds(self) -> int:
        return min(self._replica.rounds, ROUNDS_MAX)

    def _state(self) -> GroupState:
        roles = self.roles
        delays = bytes(self.delays())
        return GroupState(roles.id, roles.hosts, delays, self.round.trains, roles.reaches_all)

    def _tell(self, neighbour: Neighbour, state: GroupState) -> tuple[GroupState, float, int]:
        """Send a state that has changed, and repeat an unchanged one at doubling intervals.

        Returns the link's new entry of `_told`.
        """
        now_s = trio.current_time()
        last_state, due_s, repeats = self._told.get(neighbour, (None, now_s, 0))
        is_repeat = state == last_state
        if not is_repeat or now_s >= due_s:
            repeats = min(repeats + 1, DOUBLINGS_MAX) if is_repeat else 0
            due_s = now_s + self._repeat_s * 2**repeats
            rounds = self._rounds if state.waits not in (b"", UNLABELLED) else 0
            self.post(neighbour, attrs.evolve(state, rounds=rounds))
        return state, due_s, repeats

    def delays(self) -> list[Delay]:
        """For each seat, why the group waits for it, as far as this node knows."""
        delays = [self._delay_of(seat) for seat in range(len(self.roles.group))]
        if self.round.seat:
            for seat in self.round.seat.spent:
                delays[seat] = delays[seat] or Delay.NO_BUDGET
        return delays

    def _delay_of(self, seat: int) -> Delay:
        roles = self.roles
        if seat == roles.seat:
            return self.delay
        has_other_host = roles.host is not None and not roles.hosts
        # Only a host has links to all seats.
        source = seat if roles.host is None or roles.hosts else roles.host
        if not self.round.waits:
            if seat in self._needed and roles.link_to(seat) not in self._mesh.living:
                return Delay.UNREACHABLE
            if not (self.round.sums and has_other_host):
                # Other links may still be on their way. An app's long patience is for silence.
                state = roles.mates.get(source)
                is_app = self.terms.has_epochs
                return _announced_delay(state, seat) if state and is_app else Delay.NONE
        if roles.host is None and seat > roles.seat:
            return Delay.NONE
        mate = roles.mate(source)
        if mate is not None and mate not in self._mesh.living:
            return Delay.UNREACHABLE
        if mate is None or mate.group is None:
            link = roles.link_to(source)  # a new one has not named its group yet
            return Delay.OTHER_GROUP if link and link.group else Delay.UNREACHABLE
        announced = _announced_delay(mate.group, seat)
        if not announced and self._is_silent(seat):
            return Delay.SILENT
        return announced

    def _is_silent(self, seat: int) -> bool:
        """Whether this node hosts, and the seat's answer is overdue."""
        now_s = trio.current_time()
        waited_s = now_s - self._asked_s.get(seat, now_s)
        is_late = waited_s >= self._context.config.resend_s
        return is_late and self.round.host is not None and seat in self.round.host.missing

    def _names(self) -> list[str]:
        return [name for _, _, name in self.roles.group]

    def _idle_names(self) -> list[str]:
        seat = self.round.seat
        pledges = seat.pledges if seat and self.terms.allows_idle else []
        return [name for name, x in zip(self._names(), pledges, strict=False) if x.is_idle]

    def _unlabelled_names(self) -> list[str]:
        names = [x.name for x in self._mesh.peers if x.group and x.group.waits == UNLABELLED]
        if self.lacks_labels:
            names.append(self._context.credentials.certificate.name)
        return sorted(names)

    def status(self) -> GroupStatus:
        """The status of the group. It is "waiting" as soon as a cause of a delay is known."""
        roles = self.roles
        names = self._names()
        revoked = self._context.credentials.revocations.serials
        waits_for = {}
        for (serial, _, name), delay in zip(roles.group, self.delays(), strict=True):
            if serial in revoked:
                waits_for[name] = "revoked"
            elif delay:
                waits_for[name] = delay.name.lower()
        if self.round.seat is None and self.problem:
            state = "refused"
        elif self.round.seat is None:
            state = "other" if self._number else "none"
        elif self.delay is Delay.FINISHED:
            state = "finished"
        elif self.round.waits or (waits_for and (self.round.sums or self.terms.has_epochs)):
            state = "waiting"
        else:
            state = "training" if self.round.sums else "forming"
        return GroupStatus(
            number=self._number,
            state=state,
            problem=self.problem,
            members=names,
            host=None if roles.host is None else names[roles.host],
            waits_for=waits_for,
            sums=self.round.sums,
            is_only=roles.is_only,
            adds_noise_alone=self._context.agreement.adds_noise_alone,
            is_app=self.terms.has_epochs,
            idle=self._idle_names(),
            unlabelled=self._unlabelled_names(),
        )

    def _report(self) -> None:
        """Update the status, and emit an event for what has changed since the last call."""
        status = self._context.progress.group = self.status()
        has_steps = self.round.seat is not None and self.round.seat.has_steps
        self._context.progress.awaits_group = status.state != "training" or not has_steps
        observer = self._context.observer
        state = status.state
        last_host, last_problem = self._reported
        problem, advice = explain_status(status)
        if state == "waiting" and not self.round.waits:
            state = "training"  # a short gap is no event
        if state == "waiting" and last_problem and trio.current_time() < self._quiet_s:
            problem = last_problem  # reasons change often while links come and go
        has_problem = state in ("none", "waiting")
        self._reported = (status.host, problem if has_problem else "")
        if status.host not in (None, last_host):
            observer.emit("group.hosted", host=status.host)
        is_news = problem != last_problem
        if state == "none" and is_news:
            observer.emit("group.awaited", problem=problem, advice=advice)
        # A device that has just returned is not missing any more, but the next sum takes a moment.
        elif state == "waiting" and is_news and (status.waits_for or not last_problem):
            self._quiet_s = trio.current_time() + self.round.patience_s
            devices = list(status.waits_for)
            observer.emit("group.waits", devices=devices, problem=problem, advice=advice)
        elif state == "training" and last_problem:
            observer.emit("group.resumed")


def _announced_delay(state: GroupState, seat: int) -> Delay:
    """The delay that a mate's state names for a seat. An unknown code counts as none."""
    if seat >= len(state.waits) or state.waits[seat] > max(Delay):
        return Delay.NONE
    return Delay(state.waits[seat])
