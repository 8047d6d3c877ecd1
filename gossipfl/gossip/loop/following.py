"""What differs in the rounds of a node without labelled rows, which learns from the others.

Such a node has no rows to weigh by, so it claims half of the mean of what its neighbours claim.
This falls with each step away from the labelled nodes, so together they never weigh more than
these. Nodes that train prefer each other for exchanges, and the least used links are replaced
first. So labelled nodes also find each other in large clusters.
"""

from typing import Final, Literal

from gossipfl.gossip.links.mesh import Mesh
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.learning.quality import USEFUL_ROUNDS
from gossipfl.protocol.coordinator.links import HUGE
from gossipfl.protocol.gossip.choice import weight_between
from gossipfl.runtime.context import Context

# Samples that a client without labels claims at a seed. They only matter when it joins, but seeds
# refuse clients with more than HUGE times the median. Nodes train on 100,000 rows by default.
CLAIM: Final = 100_000 // HUGE


class Following:
    """The weight of a node's model in merges, and whether the node trains."""

    def __init__(self, context: Context, mesh: Mesh, model: NodeModel) -> None:
        self._learner = model.training.learner
        self._inputs = model.training.inputs
        self._mixer = model.mixer
        self._model = model
        self._mesh = mesh
        self._progress = context.progress
        self._is_private = context.agreement.promises_privacy
        self.only_acts = context.config.environment is not None and not context.config.explore
        self._initial = context.agreement.initial
        self._is_trained = context.agreement.start is not None
        if context.agreement.protection.is_plain("row count"):
            self.weigh()
        if not self.trains:
            self._mixer.replica.rested()  # also before the first round

    @property
    def activity(self) -> Literal["training", "following", "waiting"]:
        """What the node does in its rounds."""
        # A program's questions stand for rows: the model that answers them changes in rounds.
        if self._inputs.seen == 0 and not (self._progress.is_asked and self._model.has_fetched):
            return "waiting"
        return "training" if self._inputs.teaches and not self.only_acts else "following"

    @property
    def trains(self) -> bool:
        """Whether the node has local steps. Private ones also add noise, which others need."""
        return self._inputs.teaches or self._is_private

    def weigh(self) -> None:
        """Update the weight of this node's model, and whether others have trained it."""
        samples = self._learner.samples if self.trains else 0
        self._mixer.central.claim = None if samples else CLAIM
        claims = (neighbour.samples for neighbour in self._mesh)
        replica = self._mixer.replica
        replica.samples = samples or weight_between(claims)
        has_learnt = samples or self._is_private or self._is_trained or self._has_moved()
        is_late = replica.rounds >= USEFUL_ROUNDS and self._mixer.applied > 0
        self._progress.is_untaught = is_late and not has_learnt

    def _has_moved(self) -> bool:
        return bool((self._mixer.replica.parameters != self._initial()).any())
