"""What the engine needs of local training: a learner, and the state of its rows."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Final, Protocol, runtime_checkable

import numpy as np
from attrs import frozen

from gossipfl.cluster.protection import Protection
from gossipfl.common.arrays import IndexArray, Vector
from gossipfl.data.dataset import Dataset
from gossipfl.data.transforms.statistics import MomentSet
from gossipfl.learning.learner import Learner, RateLimited
from gossipfl.learning.trainer.best import BestWatch

if TYPE_CHECKING:
    from gossipfl.cluster.privacy.learner import PrivateLearner

# A model longer than this many times the initial one counts as ruined, where no loss is at hand.
LENGTH_MAX: Final = 20.0


class Inputs:
    """The rows of an app, which reads them itself; `TrainingData` overrides all of this.

    train: the labelled rows that the learner reads, if the node holds them.
    summed: number of training rows that the node's own statistics stand for.
    weight: what a group counts for the node, if not the rows of its learner.
    readings: in a group, `count_readings` of the summed rows.
    """

    train: Dataset | None = None
    summed = weight = 0
    readings: IndexArray | None = None

    @property
    def seen(self) -> int | None:
        """The number of rows read so far, kept or not. None if only the app knows it."""
        return None

    @property
    def shared(self) -> bool:
        """Whether the cluster agrees on input statistics."""
        return False

    @property
    def edition(self) -> bytes:
        """A value that changes whenever the validation rows or their scale change."""
        return b""

    @property
    def has_labels(self) -> bool:
        """Whether there is any row to train on."""
        return True

    @property
    def teaches(self) -> bool:
        """Whether the node trains the shared model. It does not while its labels are broken."""
        return self.has_labels

    @property
    def defers_rows(self) -> bool:
        """Whether `refresh` would leave new rows for a later call."""
        return False

    def is_settled(self, settle_s: float) -> bool:
        """Whether training may start."""
        return True

    async def refresh(self) -> None:
        """Update what the learner reads, between two fits."""

    async def review(self, complete: Callable[[], Vector], rounds: int) -> None:
        """Gets the whole shared model f32[d] before each round, to judge it or the rows by it."""


@runtime_checkable
class Gathering(Learner, Protocol):
    """A learner whose `fit` returns what other processors have learnt, at their own pace."""

    @property
    def is_awake(self) -> bool:
        """Whether any of them trains."""

    async def gather(self) -> bool:
        """Waits for them, for a limited time. Returns whether `fit` has something new."""


@frozen(eq=False, kw_only=True)
class LocalTraining:
    """What a node learns with.

    private: the same as `learner` if it trains with differential privacy.
    moments: input statistics of the cluster, by which inputs are standardised.
    best: the best model so far, judged by this node's held-back readings.
    must_beat_constant, has_units, tolerated_loss: how its task judges a model, see `LiveTask`.
    """

    learner: Learner
    inputs: Inputs
    private: "PrivateLearner | None"
    moments: MomentSet
    best: BestWatch
    must_beat_constant: bool
    has_units: bool
    tolerated_loss: float


def relative_loss(
    learner: Learner, initial: Vector, tolerated: float, protection: Protection
) -> Callable[[Vector], float]:
    """The function by which `Health` tells a ruined model f32[d] from others.

    A node without labels has no loss, so its model is judged by its length. So are those of
    groups: exchanges would show a loss.
    tolerated: see `LiveTask.tolerated_loss`.
    """
    longest = LENGTH_MAX * (1 + np.linalg.norm(initial))

    def relative_length(model: Vector) -> float:
        return float(np.linalg.norm(model) / longest)

    if isinstance(learner, RateLimited) and protection.is_plain("scores"):
        loss = learner.relative_loss
        return lambda model: loss(model) / tolerated if learner.samples else relative_length(model)
    return relative_length
