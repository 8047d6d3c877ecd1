"""What an algorithm gets in an experiment: time, links, neighbours, data and an initial model."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Protocol

from attrs import define, evolve, field, frozen

from gossipfl.answers.local.training import Knowledge
from gossipfl.answers.own_models import Rehearses, open_own_training, twin_outputs
from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Vector
from gossipfl.data.dataset import Dataset
from gossipfl.data.transforms.statistics import Scale
from gossipfl.lab.simulation.churn import Presence
from gossipfl.lab.simulation.engine import Engine
from gossipfl.lab.simulation.network import Network
from gossipfl.lab.simulation.own_fit import UNDIVIDED, Answering, Division, fit_locally, fit_once
from gossipfl.lab.simulation.threat import NO_THREAT, Threat
from gossipfl.learning.learner import Learner
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.own.training import Moment
from gossipfl.learning.trainer.offsets import with_offsets
from gossipfl.learning.trainer.rate_control import RateControl
from gossipfl.learning.trainer.training import Trainer, TrainingDiverged
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.gossip.robust_mixing import RobustMixing
from gossipfl.tasks.registry import task_of
from gossipfl.topologies.base import Topology
from gossipfl.topologies.links import Adjacency, listeners
from gossipfl.topologies.members import members_for
from gossipfl.topologies.weights import Rows, weigh


@define(slots=False, eq=False)
class Views:
    """A topology with node numbers instead of ids.

    renew_s: virtual seconds between two epochs; 0 keeps the first one.
    repair_s: seconds between updates of the set of live nodes that the graph covers; 0: it always
        covers all nodes.
    mixing, samples: see `weigh` in topologies/weights.py.
    """

    _topology: Topology
    _nodes: int
    _engine: Engine
    _renew_s: float = 0
    _repair_s: float = field(default=0, kw_only=True)
    _is_live: Callable[[int], bool] = field(default=lambda node: True, kw_only=True)
    _mixing: str = field(default="own", kw_only=True)
    _samples: Sequence[float] = field(default=(), kw_only=True)

    def __attrs_post_init__(self) -> None:
        """Raises ConfigError if the topology was defined for another number of nodes."""
        self._ids = self._members = members_for(self._topology, self._nodes)
        self._epoch = self._look = -1
        self._live: Sequence[int] = range(self._nodes)
        self._is_settled = False
        self._round_s: float | None = None
        self._links: Adjacency = ()
        self._listeners: Adjacency = ()
        self._rows: Rows = ()

    def neighbours(self, node: int) -> Sequence[int]:
        """The nodes whose models `node` takes now, in ascending order."""
        if not self._is_settled:
            self._refresh()
        return self._links[node]

    def listeners(self, node: int) -> Sequence[int]:
        """The nodes that take the model of `node` now, in ascending order."""
        self._refresh()
        self._listeners = self._listeners or listeners(self._links)
        return self._listeners[node]

    def weights(self, node: int) -> dict[int, float]:
        """The node's row of the mixing matrix, including its own weight."""
        self._refresh()
        self._rows = self._rows or self._weighted_rows()
        row = self._rows[node]
        return {**row, node: 1 - sum(row.values())}

    def begin_round(self) -> None:
        """Keep the present graph until the next call, so that a round mixes as it has sent."""
        self._round_s = self._engine.now_s

    def _refresh(self) -> None:
        now_s = self._engine.now_s if self._round_s is None else self._round_s
        epoch = int(now_s / self._renew_s) if self._renew_s else 0
        look = int(now_s / self._repair_s) if self._repair_s else 0
        if (epoch, look) == (self._epoch, self._look):
            return
        if self._repair_s and look != self._look:
            self._live = [node for node in range(len(self._ids)) if self._is_live(node)]
            self._members = tuple(self._ids[node] for node in self._live)
        self._epoch, self._look = epoch, look
        self._links = self._linked()
        self._listeners = ()
        self._rows = ()
        self._is_settled = not (self._renew_s or self._repair_s)

    def _linked(self) -> Adjacency:
        # Compute all rows at once. One call per row would need O(n²) time.
        found = self._topology.adjacency(self._members, self._epoch)
        if len(self._live) == len(self._ids):
            return found
        links: list[list[int]] = [[] for _ in self._ids]
        for node, row in zip(self._live, found, strict=True):
            links[node] = [self._live[j] for j in row]
        return links

    def _weighted_rows(self) -> Rows:
        found = self._topology.rows(self._members, self._epoch)
        samples = [self._samples[node] for node in self._live] if self._samples else ()
        rows: list[dict[int, float]] = [{} for _ in self._ids]
        for node, row in zip(self._live, weigh(self._mixing, found, samples), strict=True):
            rows[node] = {self._live[j]: weight for j, weight in row.items()}
        return rows


class Member:
    """The data and the model of one node.

    rows: its training rows, prepared for the model.
    scale: standardises its inputs; None if they are not standardised.
    held: its own validation rows, prepared for the model, if it has any.
    rates: lowers the learning rate if training diverges, as on a real node.
    has_offsets: whether it adapts the model to its own rows, see learning/trainer/offsets.py.
    holds_out: for its own model, see `Terms`.  has_company: see `Moment`.
    local_rows: its raw training and validation rows, if a real node has a local learner for them.
    """

    def __init__(
        self,
        learner: Learner,
        rows: Dataset,
        initial: Vector,
        activity: float,
        scale: Scale | None = None,
        held: Dataset | None = None,
        caution: RobustMixing | None = None,
        has_offsets: bool = False,
        holds_out: bool = False,
        has_company: bool = True,
        local_rows: tuple[Dataset, Dataset | None] | None = None,
        division: Division = UNDIVIDED,
    ) -> None:
        self._division = division
        self._has_company = has_company
        self._local_rows = local_rows
        self.has_offsets = has_offsets
        self._holds_out = holds_out
        self.learner = learner
        self.rows = rows
        self.scale = scale
        self.held = held
        self.replica = Replica(
            initial,
            samples=learner.samples,
            step_size=learner.step_size,
            activity=activity,
            robust=caution,
        )
        self.rates = RateControl(learner, lambda: initial)

    @property
    def diverged(self) -> int:
        """Number of training rounds that diverged and were discarded."""
        return self.rates.dropped

    def train(self) -> None:
        """Run the local training steps of one round."""
        # Training takes no virtual time, so no merge can happen meanwhile and no copy is needed.
        replica = self.replica
        start = self.replica.start()
        try:
            fit = self.rates.fit(start, replica.correction())
        except TrainingDiverged:
            return
        if self.rates.restored is not None:
            start = self.rates.restored
            replica.restore(start)
        replica.trained(start, fit.parameters, self.learner.step_size)

    def complete(self, parameters: Vector) -> Vector:
        """The model with which this node predicts, from the part that is gossiped."""
        # this also fine-tunes the model, if the manifest requires it
        self.learner.evaluate(parameters)
        return self.learner.complete(parameters)

    def adapt(self, parameters: Vector) -> Vector:
        """Like `complete`, for the node's own rows."""
        if self.has_offsets and isinstance(self.learner, Trainer):
            parameters = with_offsets(parameters, self.learner.own_offsets(parameters))
        return self.complete(parameters)

    def answering(self, shared: TrainedModel, rounds: int) -> Answering:
        """How a real node would answer after these rounds."""
        manifest = shared.manifest
        if not task_of(manifest.schema).is_supervised:
            return Answering(shared)
        is_whole = manifest.is_shared_whole
        adapted = self.adapt(shared.parameters) if is_whole else shared.parameters
        if (local := self._fit_locally(shared, adapted, rounds)) is not None:
            return local
        without_own = shared.with_own(adapted) if is_whole and self.has_offsets else shared
        own = open_own_training(manifest, self.learner, adapts=True, holds_out=self._holds_out)
        if own is None:
            return Answering(without_own)
        has_gaps = bool(manifest.protection.measures) or not manifest.can_rehearse
        now = Moment(rounds=rounds, has_company=self._has_company, has_gaps=has_gaps)
        fit_once(own, adapted, now, self._division)
        twin = None
        if own.twin is not None:
            twin = partial(twin_outputs, own.twin, shared.manifest, shared.scale)
        if own.model is None:
            return Answering(without_own, twin=twin)
        return Answering(shared.with_own(own.model.parameters()), own.model.uses_shared, twin)

    def _fit_locally(self, shared: TrainedModel, adapted: Vector, rounds: int) -> Answering | None:
        if self._local_rows is None:
            return None
        learner = self.learner
        drawn = learner.drawn_rows() if isinstance(learner, Rehearses) else None
        knowledge = Knowledge(evolve(shared, parameters=adapted), drawn)
        found = fit_locally(shared.manifest, knowledge, *self._local_rows, rounds, self._division)
        return found and evolve(found, model=evolve(found.model, stands_for=shared))

    def end_round(self) -> None:
        """End a round: count it and update the averaged model."""
        self.replica.end_round()


@frozen(kw_only=True)
class World:
    """The parts of a simulation that an algorithm uses.

    members: one per node.
    intervals_s: mean virtual seconds between two rounds, per node.
    seed: random seed of all generators of the algorithm.
    threat: which members are malicious.
    """

    engine: Engine
    network: Network
    presence: Presence
    views: Views
    spec: Sequential
    initial: Vector
    members: Sequence[Member]
    intervals_s: Sequence[float]
    seed: int
    threat: Threat = NO_THREAT

    def is_partner(self, node: int, other: int) -> bool:
        """Whether `other` is online and reachable. Real nodes detect dead links soon, so
        simulated ones know them at once.
        """
        if other in self.presence.away:
            return False
        paths = self.network.paths
        return paths.are_clear or not paths.between(node, other).cut

    def partners(self, node: int) -> list[int]:
        """The neighbours that are reachable now."""
        return [other for other in self.views.neighbours(node) if self.is_partner(node, other)]

    @property
    def honest(self) -> list[int]:
        """The numbers of all honest nodes, in ascending order."""
        return [node for node in range(len(self.members)) if node not in self.threat.attackers]


class Algorithm(Protocol):
    """One way in which many nodes learn one model."""

    def start(self, world: World) -> None:
        """Attach the nodes to the network and schedule the first events."""

    def replicas(self) -> Sequence[Replica]:
        """The models to evaluate: one per node, or one for all."""
