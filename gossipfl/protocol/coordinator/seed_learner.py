"""Learners without training data, such as that of a seed."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import frozen

from gossipfl.common.arrays import Vector
from gossipfl.learning.learner import NOT_JUDGED, Evaluation, Fit

if TYPE_CHECKING:  # all nodes import `IdleLearner`
    from gossipfl.protocol.coordinator.coordinator import Coordinator


class IdleLearner:
    """The part of a `Learner` that has no rows, and no private layers."""

    @property
    def step_size(self) -> float:
        return 0.0

    def fit(self, parameters: Vector, correction: Vector) -> Fit:
        return Fit(parameters=parameters.copy(), loss=float("nan"), steps=0)

    def evaluate(self, parameters: Vector) -> Evaluation:
        return NOT_JUDGED

    def complete(self, parameters: Vector) -> Vector:
        return parameters

    def snapshot(self) -> bytes:
        return b""

    def restore(self, snapshot: bytes) -> None:
        pass


@frozen(eq=False)
class SeedLearner(IdleLearner):
    """A `Learner` that does not train. It stores the coordinator's state with the model.

    size: length of the vector that is gossiped. whole: adds the private layers to such a vector.
    """

    coordinator: "Coordinator"
    size: int
    whole: Callable[[Vector], Vector]

    @property
    def samples(self) -> int:
        """The samples of all coordinated clients."""
        return self.coordinator.weight

    def complete(self, parameters: Vector) -> Vector:
        """The whole model. Its private layers have their initial values."""
        return self.whole(parameters)

    def snapshot(self) -> bytes:
        return self.coordinator.snapshot()

    def restore(self, snapshot: bytes) -> None:
        """Load the coordinator's state. Raises StateError, without any change, if it is damaged."""
        self.coordinator.restore(snapshot)
