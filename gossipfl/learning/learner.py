"""The interface between a node and the model that it trains."""

from typing import Final, Protocol, runtime_checkable

import attrs
import numpy as np

from gossipfl.common.arrays import Vector
from gossipfl.learning.calibration import Claims, find_temperature
from gossipfl.learning.settings import TrainingSettings

# A model that is not adapted to its device, see trainer/offsets.py.
NO_OFFSETS: Final[Vector] = np.zeros(0, np.float32)


@attrs.define(kw_only=True, eq=False)
class Fit:
    """Result of local training.

    parameters: f32[d], a new array.
    loss: mean training loss of the steps, each computed before its update.
    steps: number of local steps.
    """

    parameters: Vector
    loss: float
    steps: int


@attrs.frozen
class Metric:
    """A number that an app has measured.  rows: its weight in a mean over the cluster."""

    value: float
    rows: int


@attrs.frozen(kw_only=True)
class Evaluation:
    """Result of parameters on the validation rows.

    loss: mean loss, or 0 without rows.
    accuracy: share of correct classes, or of correct labels if an example has several. None for a
        regression or without rows.
    error: root mean squared error in the unit of the values. Only for regressions with rows.
    errors: the same for each value of a regression, because their units can differ.
    naive_error: that of "the same as now", if a microcontroller has measured it.
    samples: number of rows, the weight of this evaluation in a mean over the cluster.
    hits: for each class, the number of its rows with a correct prediction, and of all its rows.
        Empty unless each row has one class.
    claims: the probability of each answer, and whether it was right. None for a regression or
        without rows.
    metrics: those of an app by name. They can be there although `samples` is 0.
    metrics_left_out: the names of an app's other results, such as texts.
    """

    loss: float
    accuracy: float | None
    error: float | None
    samples: int
    errors: tuple[float, ...] = ()
    naive_error: float | None = None
    hits: tuple[tuple[int, int], ...] = ()
    claims: Claims | None = attrs.field(default=None, eq=False, repr=False)
    metrics: dict[str, Metric] = attrs.field(factory=dict, eq=False)
    metrics_left_out: tuple[str, ...] = attrs.field(default=(), eq=False)

    @property
    def temperature(self) -> float:
        """What corrects the probabilities of the model; see calibration.py."""
        return find_temperature(self.claims)


# The evaluation without rows.
NOT_JUDGED: Final = Evaluation(loss=0.0, accuracy=None, error=None, samples=0)


class Learner(Protocol):
    """The model and the private data of one node. One call at a time, from any thread."""

    @property
    def samples(self) -> int:
        """Number of training rows, weighted by class: this node's weight in the cluster's mean."""

    @property
    def size(self) -> int:
        """Length d of the parameter vector."""

    @property
    def step_size(self) -> float:
        """Sum of the learning rates of the latest `fit`: the factor that a constant correction got.

        Before the first `fit`, the value for the next one.
        """

    def fit(self, parameters: Vector, correction: Vector) -> Fit:
        """Train from `parameters`. Each step also adds learning rate times `correction`.

        Both are f32[d] and are not changed.
        """

    def evaluate(self, parameters: Vector) -> Evaluation:
        """Evaluate `parameters` f32[d] on the validation rows."""

    def complete(self, parameters: Vector) -> Vector:
        """The whole model for predictions, from `parameters` f32[d] and the private layers.

        Can be called during another call, and returns immediately.
        """

    def snapshot(self) -> bytes:
        """The state that the next `fit` depends on, except for parameters and data."""

    def restore(self, snapshot: bytes) -> None:
        """Continue exactly from a snapshot. Raises StateError."""


@attrs.define
class Trainings:
    """Counts the trainings of an app across restarts, because each can spend privacy budget.

    planned: None for no end.  stored: the results of further ones must not leave the device.
    """

    planned: int | None = None
    made: int = 0
    stored: int = 0

    @property
    def are_over(self) -> bool:
        return self.planned is not None and self.made >= self.planned


@runtime_checkable
class CountsRounds(Protocol):
    """A learner whose code expects numbered rounds, and an evaluation after each."""

    trainings: Trainings

    def note_rounds(self, rounds: int) -> None:
        """Gets the number of complete rounds before each `fit` and `evaluate`."""

    def try_out(self, parameters: Vector) -> None:
        """Train, only to count the rows. Raises TrainingFailed."""


@runtime_checkable
class Adjustable(Learner, Protocol):
    """A learner whose training settings can change."""

    @property
    def settings(self) -> TrainingSettings:
        """The current settings."""

    def adjust(self, settings: TrainingSettings) -> None:
        """Use these settings from the next `fit` on."""

    def fork(self, settings: TrainingSettings) -> Adjustable:
        """A copy of this learner with other settings."""


@runtime_checkable
class RateLimited(Learner, Protocol):
    """A learner whose learning rate can be limited on one node.

    rate_limit: largest learning rate. Infinite unless training has diverged.
    """

    rate_limit: float

    @property
    def settings(self) -> TrainingSettings:
        """The settings of the cluster."""

    @property
    def constant_loss(self) -> float:
        """Training loss of the best constant output."""

    def is_sound(self, parameters: Vector) -> bool:
        """Whether training can continue from `parameters` f32[d]."""

    def relative_loss(self, parameters: Vector) -> float:
        """Loss of `parameters` f32[d] on a few training rows, relative to that of outputs of 0.

        Can be called during another call.
        """

    def step_back(self) -> None:
        """Discard the changes of the latest `fit` to the learner's state."""
