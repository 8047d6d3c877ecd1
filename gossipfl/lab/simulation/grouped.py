"""Secure aggregation in virtual time, with the rounds, seats and masks of real nodes.

Nodes know at once which others are in reach, which of them host, and the input statistics of all
groups.
"""

from collections.abc import Sequence
from functools import partial
from typing import Final

from attrs import evolve, field, frozen

from gossipfl.cluster.groups import neighbours_of, step_size_of, terms_of
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.learner import PrivateLearner
from gossipfl.errors import TrainingFailed
from gossipfl.lab.simulation.caching_codec import CachingCodec
from gossipfl.lab.simulation.chance import stream
from gossipfl.lab.simulation.coordinated import Client, Seed
from gossipfl.lab.simulation.gossip import SimulatedNode
from gossipfl.lab.simulation.world import World
from gossipfl.protocol.gossip.allowance import Allowance, Limits
from gossipfl.protocol.gossip.exchange import ExchangeMessage
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.gossip.scheme import Scheme
from gossipfl.protocol.groups.census import Census, Summary
from gossipfl.protocol.groups.host import Host
from gossipfl.protocol.groups.masks import group_id
from gossipfl.protocol.groups.pace import TAKEOVER
from gossipfl.protocol.groups.round import GroupRound
from gossipfl.protocol.groups.seat import Seat, pledge_of
from gossipfl.protocol.groups.session import Terms
from gossipfl.protocol.security.identity import KEY_BYTES, DeviceKey, pair_secret
from gossipfl.protocol.wire.groups import Answer, Call, GroupBegin, GroupJoin, GroupShare, GroupSum
from gossipfl.transports.fault_scripts.events import Kill, Restart
from gossipfl.transports.fault_scripts.script import FaultScript

# All nodes have the same input statistics.
STATISTICS: Final = bytes(8)


@frozen(kw_only=True, eq=False)
class Grouped:
    """The algorithm of a cluster with secure aggregation.

    groups: the nodes of each, in the order of their seats.
    summaries: of each node.
    quorum: that of a seed whose clients the hosts are. None: they gossip.
    """

    manifest: Manifest
    groups: Sequence[range]
    summaries: Sequence[Summary]
    resend_s: float
    faults: FaultScript
    quorum: float | None
    nodes: list[GroupedNode] = field(factory=list)

    def start(self, world: World) -> None:
        manifest = self.manifest
        terms = terms_of(manifest)
        scheme = manifest.make_scheme(CachingCodec(manifest.make_codec()))
        seed = None if self.quorum is None else Seed(manifest, self.quorum, world)
        for place, group in enumerate(self.groups):
            keys = [DeviceKey(stream(world.seed, "key", node).bytes(KEY_BYTES)) for node in group]
            near = [
                node for at in neighbours_of(place, len(self.groups)) for node in self.groups[at]
            ]
            known = Group(terms, group, keys, near)
            self.nodes.extend(GroupedNode(node, world, scheme, self, known, seed) for node in group)
        for node in self.nodes:
            node.start()
        if seed is not None:
            seed.watch()
        for event in (*self.faults.of_kind(Kill), *self.faults.of_kind(Restart)):
            for number in event.nodes:
                world.engine.schedule(event.at_s, self.nodes[number].lose_session)

    @property
    def merged_messages(self) -> int:
        return sum(node.applied + node.round.sums for node in self.nodes)

    @property
    def group_sums(self) -> tuple[int, ...]:
        return tuple(max(self.nodes[node].round.sums for node in group) for group in self.groups)

    def replicas(self) -> Sequence[Replica]:
        return [node.member.replica for node in self.nodes]


@frozen(eq=False)
class Group:
    """near: the nodes of the groups whose hosts link to that of this one."""

    terms: Terms
    nodes: range
    keys: Sequence[DeviceKey]
    near: Sequence[int]


class GroupedNode(SimulatedNode):
    """A seat. It can host its group.  first: the first node of its group."""

    def __init__(
        self,
        number: int,
        world: World,
        scheme: Scheme,
        cluster: Grouped,
        group: Group,
        seed: Seed | None,
    ) -> None:
        super().__init__(number, world, scheme, Allowance(Limits()), cluster.resend_s)
        self._cluster = cluster
        self._group = group
        self._rows = cluster.summaries[number]
        self._place, self._public = number - group.nodes[0], [key.public for key in group.keys]
        self._mean_s = max(world.intervals_s[node] for node in group.nodes)  # all wait for it
        self._random_bytes = stream(world.seed, "nonces", number).bytes
        self._client = seed and Client(number, world, seed, self._plan_round)
        self._second_s = 0.0
        # Stands for the present wait for answers, so that the timeout of an earlier one is ignored.
        self._wait: object | None = None
        self._trained: dict[int, int] = {}
        self.first = group.nodes[0]
        step_size = partial(step_size_of, cluster.manifest)
        self.round = GroupRound(self._replica, step_size, self._mean_s, cluster.resend_s)
        self.round.join(self._open_seat(Census(group_id(group.terms.manifest_id, self._public))), 0)
        self._replica.samples = 1
        self._replica.rested()

    def _open_seat(self, census: Census) -> Seat:
        key = self._group.keys[self._place]
        agree = partial(pair_secret, key.secret)
        return Seat(self._group.terms, self._public, key.public, agree, census, self._random_bytes)

    def lose_session(self) -> None:
        """As after a restart, the node keeps only what real ones store."""
        assert self.round.seat is not None
        self.round.seat = self._open_seat(self.round.seat.census)
        self.round.set_role(hosts=self.round.host is not None)

    def trains(self) -> bool:
        self.round.review(self._engine.now_s, host_trains=False)
        return self.round.trains

    def receive(self, sender: int, message: ExchangeMessage | Call | Answer) -> None:
        if isinstance(message, GroupBegin | GroupSum):
            self._review()
            if not self.round.host and sender == next(iter(self._hosts(self._group.nodes)), None):
                if answer := self._answer(message):
                    self._network.send(self._number, sender, answer)
                if self.round.follow():
                    self._count(has_sum=True)
        elif isinstance(message, GroupJoin | GroupShare):
            if self.round.host is not None:
                self.round.host.take(sender - self.first, message)
                if self._wait and not self.round.lacks_answers:
                    self._finish(self._wait)
        elif self._client and sender == len(self._world.members):
            self._client.receive(sender, message)
        else:
            super().receive(sender, message)

    def _in_reach(self, nodes: Sequence[int]) -> list[int]:
        is_partner = self._world.is_partner
        return [each for each in nodes if each != self._number and is_partner(self._number, each)]

    def _hosts(self, nodes: Sequence[int]) -> list[int]:
        return [each for each in self._in_reach(nodes) if self._cluster.nodes[each].round.host]

    def rank(self) -> tuple[bool, int]:
        """The lowest in reach hosts: a seat that reaches all others, and else the first."""
        return len(self._in_reach(self._group.nodes)) + 1 < len(self._public), self._place

    def _review(self) -> None:
        now_s = self._engine.now_s
        own = self.rank()
        mates = self._in_reach(self._group.nodes)
        is_second = any(self._cluster.nodes[each].rank() < own for each in mates)
        if is_second or self._number in self._away:
            self._second_s = now_s
        is_due = not self._place or now_s - self._second_s >= TAKEOVER * self._resend_s
        hosts = is_due and not is_second
        if hosts != (self.round.host is not None):
            self.round.set_role(hosts=hosts)
            if self._client:
                self._client.join() if hosts else self._client.leave()

    def _round(self) -> None:
        self._review()
        if self._number in self._away:
            self._plan_round()
        elif self.round.host is None:
            self._end_round(has_sum=False)
        else:
            self.round.begin()
            self._collect(self.round.host)

    def _plan_round(self) -> None:
        if self._client and self.round.host:  # regular, because a seed waits for all
            due_s = self.round.called_s + self._mean_s - self._engine.now_s
            self._engine.schedule(due_s if due_s > 0 else self._mean_s, self._round)
        else:
            usual_s = self._mean_s * self._rng.standard_exponential()
            self._engine.schedule(self.round.pause_s(usual_s, self._engine.now_s), self._round)

    def _collect(self, host: Host) -> None:
        """Send or repeat the call, and wait for the answers."""
        nodes = self._group.nodes
        near = self._in_reach(self._group.nodes)
        now_s = self._engine.now_s
        links = [self._cluster.nodes[each] if each in near else None for each in nodes]
        call, seats, until_s = self.round.call(links, now_s)
        for seat in seats:
            if links[seat] is not None:
                self._network.send(self._number, nodes[seat], call)
            elif seat == self._place and (answer := self._answer(call)):
                host.take(seat, answer)
        self._wait = object()
        if self.round.lacks_answers and until_s > now_s:
            self._engine.schedule(until_s - now_s, self._finish, self._wait)
        else:
            self._finish(self._wait)

    def _finish(self, wait: object) -> None:
        """All answers have arrived, or the time for them is over."""
        if wait is not self._wait:
            return
        self._wait = None
        if self._number in self._away:
            self._plan_round()
        elif (outcome := self.round.conclude(self._engine.now_s)) != "call again":
            self._end_round(has_sum=outcome == "sum")
        elif self.round.host is not None:
            self._collect(self.round.host)

    def _answer(self, call: Call) -> Answer | None:
        seat = self.round.seat
        rows = self._rows
        learner = self.member.learner
        if seat is None:
            return None
        private = learner if isinstance(learner, PrivateLearner) else None
        rows = evolve(rows, pledge=pledge_of(learner, private))
        if (answer := self.round.receive(call, rows)) is not None or seat.due is None:
            return answer
        if seat.due == "statistics":
            return seat.share_statistics(rows)
        statistics = STATISTICS if self._group.terms.inputs else b""
        if seat.census.is_idle:
            return seat.share_masks(statistics)
        try:
            update, _ = seat.train(learner, self.member.rates, private)
        except TrainingFailed:
            return None
        return seat.share_update(update, statistics, rows.seen)

    def _count(self, *, has_sum: bool) -> None:
        """Short waits are no rounds."""
        replica = self._replica
        members = self._world.members
        self.round.end(self._engine.now_s, has_sum=has_sum)
        self.round.review(self._engine.now_s, host_trains=False)
        self.round.weigh(members[each].replica.samples for each in self._hosts(self._group.near))
        if has_sum or self.round.waits:
            replica.fade(max(len(self._away) / len(members), self._share_lost()))
            replica.end_round()

    def _share_lost(self) -> float:
        """Neighbouring groups that have stopped, or have another host, count as one absent node."""
        if self.round.host is None:
            return 0.0
        nodes = self._cluster.nodes
        near = self._group.near
        found = {nodes[x].first: x for x in self._hosts(near) if nodes[x].trains()}
        lost = sum(found.get(first) != host for first, host in self._trained.items())
        self._trained |= found
        return lost / (len(self._public) + len(near))

    def _end_round(self, *, has_sum: bool) -> None:
        self._count(has_sum=has_sum)
        if self._client and self.round.host:
            self._client.offer(is_idle=not has_sum)
            return
        others = self._hosts(self._group.near) if self.round.host else []
        if not others and self.round.waits:
            mates = self._in_reach(self._group.nodes)
            others = [each for each in mates if self._cluster.nodes[each].trains()] or mates
        self._exchange(others)
        self._plan_round()
