"""What own models and lone twins need to know about their cluster's agreement."""

import attrs
import numpy as np

from gossipfl.common.arrays import IndexArray, Vector
from gossipfl.data.transforms.pieces import Pieces
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.own.own_model import can_join, is_linear
from gossipfl.learning.settings import TrainingSettings


@attrs.frozen(kw_only=True)
class Recipe:
    """How the cluster encodes rows and trains.

    pieces: the column of each piece. Pieces are the last inputs, after the columns themselves.
    table: computes them. None unless the inputs are standardised columns of one row.
    channels: number of inputs in each row of a standardised window of a log. 0 for other models.
    groups: number of scales that the inputs owe to the cluster, see `groups_of`. 0 without any.
    has_prior: whether the shared model has the weight decay of `prior_decay`.
    first_scale: see `Sequential.initial`.
    is_private: whether the shared model learns with the noise of differential privacy.
    has_noised_summaries: whether the rehearsed rows are drawn from such.
    newest: number of rows at the end to prefer, as the `Trainer` does.
    history: number of the last columns that are no readings; see `Schema.history_width`.
    start: f32[d], the trained model with which the cluster began, if any. A device alone would have
        it too, so it takes the place of the random weights.
    """

    settings: TrainingSettings
    pieces: tuple[int, ...] = ()
    table: Pieces | None = None
    channels: int = 0
    groups: int = 0
    has_prior: bool = False
    first_scale: float = 1.0
    is_private: bool = False
    has_noised_summaries: bool = False
    newest: int = 0
    history: int = 0
    start: Vector | None = attrs.field(default=None, eq=False)

    @property
    def size(self) -> float:
        """The deviation of a reading in the whole cluster, and the rise of a piece."""
        return 1.0 if self.table is None else self.table.size

    def has_base(self, spec: Sequential) -> bool:
        """Whether the own model of this one begins with a lone model, as those of tables do."""
        return self.table is not None and can_join(spec) and not is_linear(spec)

    def readings(self, inputs: int) -> int:
        """Number of the first inputs that are no pieces."""
        return inputs - len(self.pieces)

    def columns(self, inputs: int) -> IndexArray:
        """i64[inputs]: the column from which each input is computed."""
        return np.array([*range(self.readings(inputs)), *self.pieces], np.int64)
