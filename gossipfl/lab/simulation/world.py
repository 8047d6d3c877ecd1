"""What an algorithm gets in an experiment: time, links, neighbours, data and an initial model."""

from collections.abc import Sequence
from functools import partial
from typing import Protocol

from attrs import evolve, frozen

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
from gossipfl.lab.simulation.views import Views
from gossipfl.learning.learner import Learner
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.own.training import Moment
from gossipfl.learning.trainer.offsets import with_offsets
from gossipfl.learning.trainer.rate_control import RateControl
from gossipfl.learning.trainer.training import Trainer, TrainingDiverged
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.gossip.robust_mixing import RobustMixing
from gossipfl.tasks.registry import task_of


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
        twin = None if own.twin is None else partial(twin_outputs, own.twin, shared)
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
