"""A simulation in progress: what an experiment needs of it, whatever it consists of."""

from collections.abc import Sequence
from typing import Protocol

from attrs import frozen

from gossipfl.lab.simulation.baselines.fedavg import FedAvg
from gossipfl.lab.simulation.measurement import Candidate, Vectors
from gossipfl.lab.simulation.world import Algorithm, World
from gossipfl.protocol.gossip.replica import Replica


@frozen(kw_only=True)
class Totals:
    """What a run has counted so far.

    sent_bytes: of each node, with its share of those of a server.
    agreement_bytes: those with which a node agrees on input statistics, before its first exchange.
    diverged: number of rounds whose training diverged.
    merged_messages: number of messages that nodes have merged into their models; None if the
        algorithm does not count them.
    late_messages: number of messages that arrived too late, or are still on their way.
    group_sums: number of the sums of each group, with secure aggregation.
    """

    sent_bytes: tuple[float, ...]
    agreement_bytes: int
    frames: int
    events: int
    diverged: int
    merged_messages: int | None
    late_messages: int
    group_sums: tuple[int, ...] = ()


class Run(Protocol):
    """A simulation that has started."""

    @property
    def now_s(self) -> float: ...

    @property
    def rounds(self) -> Sequence[int]:
        """Of each honest node, or of a server whose model all nodes always have."""

    @property
    def all_bytes(self) -> int: ...

    @property
    def candidates(self) -> Sequence[Candidate]:
        """The models of the honest nodes, or that of their server."""

    @property
    def scored(self) -> Sequence[Candidate]:
        """The same, except that an offline node has the last model that its server sent it."""

    def totals(self) -> Totals: ...

    def advance(self, time_s: float) -> None:
        """Run all events up to and including the virtual time `time_s`."""


class ObjectRun:
    """Any algorithm, with an object for each node, link and message.  See `Run`."""

    def __init__(
        self,
        world: World,
        algorithm: Algorithm,
        agreement_bytes: int = 0,
        *,
        are_alike: bool,
        has_absences: bool = False,
    ) -> None:
        """are_alike: whether nodes that share a model also predict alike.

        has_absences: whether churn or faults can separate a node from the others.
        """
        world.network.owed_bytes[:-1] = [agreement_bytes] * len(world.members)
        algorithm.start(world)
        self._world = world
        self._algorithm = algorithm
        self._agreement_bytes = agreement_bytes
        self._are_alike = are_alike
        self._sent_models: Sequence[Vectors] | None = None
        if has_absences and isinstance(algorithm, FedAvg):
            self._sent_models = algorithm.sent_models

    def advance(self, time_s: float) -> None:
        self._world.engine.run_until(time_s)

    @property
    def now_s(self) -> float:
        return self._world.engine.now_s

    @property
    def rounds(self) -> Sequence[int]:
        if self._sent_models is not None:
            return [self._world.members[node].replica.rounds for node in self._world.honest]
        return [replica.rounds for replica in self._replicas()]

    @property
    def all_bytes(self) -> int:
        return sum(self._world.network.sent_bytes)

    def totals(self) -> Totals:
        world = self._world
        network = self._world.network
        *own, central = network.sent_bytes
        return Totals(
            sent_bytes=tuple(each + central / len(own) for each in own),
            agreement_bytes=self._agreement_bytes,
            frames=sum(network.sent_frames),
            events=world.engine.events,
            diverged=sum(member.diverged for member in world.members),
            # Algorithms of other programs need not have these.
            merged_messages=getattr(self._algorithm, "merged_messages", None),
            late_messages=getattr(self._algorithm, "late_messages", 0) + network.underway,
            group_sums=getattr(self._algorithm, "group_sums", ()),
        )

    @property
    def candidates(self) -> Sequence[Candidate]:
        """The models, each with a member that completes it.

        If all nodes share one model, each member still adds its own private layers and scaling.
        """
        replicas = self._replicas()
        world = self._world
        members = [world.members[node] for node in world.honest]
        if len(replicas) == len(members):
            return list(map(Candidate, replicas, members, strict=False))
        chosen = members[:1] if self._are_alike else members
        return [Candidate(replicas[0], member) for member in chosen]

    @property
    def scored(self) -> Sequence[Candidate]:
        models = self._sent_models
        if models is None:
            return self.candidates
        return [Candidate(models[node], self._world.members[node]) for node in self._world.honest]

    def _replicas(self) -> Sequence[Replica]:
        """The models of the honest nodes."""
        replicas = self._algorithm.replicas()
        if len(replicas) == 1 or not self._world.threat.attackers:
            return replicas
        return [replicas[node] for node in self._world.honest]
