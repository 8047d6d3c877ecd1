"""What an algorithm gets in an experiment: time, links, neighbours, data and an initial model."""

from collections.abc import Sequence
from typing import Protocol

from attrs import evolve, frozen

from gossipfl.answers.local.training import Knowledge
from gossipfl.answers.own_models import Rehearses, open_own_training
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Vector
from gossipfl.data.dataset import Dataset
from gossipfl.data.transforms.statistics import Scale
from gossipfl.lab.simulation.churn import Presence
from gossipfl.lab.simulation.engine import Engine
from gossipfl.lab.simulation.local import fit_locally
from gossipfl.lab.simulation.network import Network
from gossipfl.lab.simulation.threat import NO_THREAT, Threat
from gossipfl.lab.simulation.views import Views
from gossipfl.learning.learner import Learner
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.own.own_model import OwnModel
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
    ) -> None:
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

    def own_model(self, shared: TrainedModel, rounds: int) -> TrainedModel:
        """The model with which a real node would answer after these rounds."""
        manifest = shared.manifest
        if not (task_of(manifest.schema).is_supervised and manifest.is_shared_whole):
            return shared
        if (local := self._fit_locally(shared, rounds)) is not None:
            return local[0]
        adapted = self.adapt(shared.parameters)
        if (own := self._fit_own(manifest, adapted, rounds)) is not None:
            return shared.with_own(own.parameters())
        return shared.with_own(adapted) if self.has_offsets else shared

    def uses_shared(self, shared: TrainedModel, rounds: int) -> bool:
        """Whether `own_model` does; see `OwnModel`."""
        if not task_of(shared.manifest.schema).is_supervised:
            return True
        if (local := self._fit_locally(shared, rounds)) is not None:
            return local[1]
        own = self._fit_own(shared.manifest, self.adapt(shared.parameters), rounds)
        return own is None or own.uses_shared

    def _fit_locally(self, shared: TrainedModel, rounds: int) -> tuple[TrainedModel, bool] | None:
        if self._local_rows is None:
            return None
        adapted = evolve(shared, parameters=self.adapt(shared.parameters))
        learner = self.learner
        drawn = learner.drawn_rows() if isinstance(learner, Rehearses) else None
        found = fit_locally(shared.manifest, Knowledge(adapted, drawn), *self._local_rows, rounds)
        return found and (evolve(found[0], stands_for=shared), found[1])

    def _fit_own(self, manifest: Manifest, adapted: Vector, rounds: int) -> OwnModel | None:
        own = open_own_training(manifest, self.learner, adapts=True, holds_out=self._holds_out)
        if own is None:
            return None
        has_gaps = bool(manifest.protection.measures) or not manifest.can_rehearse
        now = Moment(
            rounds=rounds, judges_held=False, has_company=self._has_company, has_gaps=has_gaps
        )
        own.finish(adapted, now)
        return own.model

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
