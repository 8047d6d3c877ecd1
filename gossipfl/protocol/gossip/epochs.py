"""The model of a node whose rounds are whole epochs of an app.

A few steps estimate a gradient, which can be added again and again. An epoch goes much of the way
to the optimum of the node's rows. So, as with FedAvg, it has to be averaged before the next one:

1. An epoch starts at the node's own model. The anchors lack a part of the last epoch, and training
   from them would repeat it.
2. After an epoch, the node exchanges with several neighbours, and waits briefly for their epochs.
   See `gossip/loop/epochs.py`.
3. A message has more entries the further the model is from the link's anchor, measured in epochs.

Payloads state their number of entries, so neighbours of any version can take part.
"""

import math
from collections.abc import Sequence
from typing import Final

import numpy as np

from gossipfl.common.arrays import IndexArray, Vector
from gossipfl.protocol.compression.scales import encode_activity
from gossipfl.protocol.gossip.anchored import RESYNC_RATIO
from gossipfl.protocol.gossip.health import CLAIM_ALL
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.gossip.robust_mixing import RobustMixing

# Exchanges that a node opens after an epoch, each with another neighbour.
EXCHANGES_MAX: Final = 4
# Up to a residual of this share of an epoch's length, a message has the cluster's keep ratio.
# Beyond it, the ratio grows with the square of the residual.
CLOSE: Final = 0.5
# So many entries take about as many bytes as the headers of their packet.
ENTRIES_MIN: Final = 64
# Gain of the control variate. It averages about ten epochs, because a single one is mostly noise.
GAIN: Final = 0.1
# The part of it that fades in each epoch of the cluster. Its sum over all nodes has to be zero, or
# the models drift. A node that fails or loses its state breaks that.
FADE: Final = 0.01
PIECE: Final = 1 << 16


class EpochReplica(Replica):
    """A `Replica` that is trained by epochs.

    keep_ratio: that of the cluster.  statistics: places that do not count in an epoch's length.
    """

    # Two rounds of dense exchanges bring a new node the model. More would waste its epochs.
    following_rounds = 2

    def __init__(
        self,
        initial: Vector,
        *,
        samples: int,
        step_size: float,
        activity: float,
        robust: RobustMixing | None = None,
        keep_ratio: float,
        statistics: IndexArray | None = None,
    ) -> None:
        super().__init__(
            initial, samples=samples, step_size=step_size, activity=activity, robust=robust
        )
        self._keep_ratio = keep_ratio
        self._statistics = statistics
        self._epoch_length = 0.0
        self._has_adopted = False
        # The sum of the samples in the requests that arrive while each neighbour makes one epoch.
        self._requested_samples = math.inf
        # Epochs of the neighbours, weighted by rows: in all, and at the end of our latest one.
        self._their_epochs = 0.0
        self._their_epochs_before = 0.0

    def note_neighbours(self, claims: Sequence[int]) -> None:
        """Adapt to the present links.  claims: the samples that each neighbour last claimed."""
        exchanges = min(len(claims), EXCHANGES_MAX)
        # The model for predictions averages the anchors of about half a round.
        self._anchors_memory = exchanges / (exchanges + 1)
        self._average_memory = self._anchors_memory
        rows = [claim if 1 < claim < CLAIM_ALL else self.samples for claim in claims]
        self._requested_samples = max(self.samples, exchanges * sum(rows) / max(len(rows), 1))

    def start(self) -> Vector:
        """The node's own model, or the one that a seed has just sent (not a copy)."""
        return self.anchored if self._has_adopted else self.parameters

    def adopt(self, model: Vector) -> None:
        super().adopt(model)
        self._has_adopted = True

    def trained(self, start: Vector, end: Vector, step_size: float) -> None:
        weights = end
        if self._statistics is not None and len(self._statistics):
            weights = end.copy()
            weights[self._statistics] = start[self._statistics]
        self._epoch_length = _distance(start, weights)
        # All nodes fade at one pace. Otherwise the quick ones would count more than their rows.
        theirs = self._their_epochs - self._their_epochs_before
        own_share = self.samples / (self.samples + self._requested_samples)
        self.control *= np.float32((1 - FADE) ** (own_share + (1 - own_share) * theirs))
        self._their_epochs_before = self._their_epochs
        self._has_adopted = False
        super().trained(start, end, step_size)

    def denser_ratio(self, residual: float) -> float | None:
        """See `Replica`. A node that has not trained sends as on a cold link."""
        ratio = RESYNC_RATIO
        if self._epoch_length > 0:
            excess = residual / (CLOSE * self._epoch_length)
            ratio = min(ratio, self._keep_ratio * excess * excess)
        ratio = max(ratio, min(1.0, ENTRIES_MIN / len(self.parameters)))
        return ratio if ratio > self._keep_ratio else None

    def largest_unsent(self) -> float:
        """The largest difference between the model and its anchors. A large one gives a sample."""
        stride = 1 + len(self.parameters) // PIECE
        return float(np.abs(self.parameters[::stride] - self.anchored[::stride]).max())

    def count_request(self, samples: int) -> bool:
        """See `Replica`. Neighbours count by rows, because one with few rows has quick epochs."""
        before = self._their_epochs
        self._their_epochs += min(1.0, samples / self._requested_samples)
        return int(self._their_epochs) > int(before)

    def activity_code(self) -> int:
        """See `Replica`. The gain falls during a slow epoch, or h would hold the others back."""
        if self.step_size <= 0:
            return 0
        lag = max(1.0, self._their_epochs - self._their_epochs_before)
        return max(1, encode_activity(self.guard.gain * GAIN / lag))

    def predict_with(self, model: Vector | None) -> None:
        """Hold this model f32[d] for predictions while training goes on. None ends that."""
        self._is_held = model is not None
        self.average = self.anchored if model is None else model.copy()

    def _steady(self) -> None:
        if not self._is_held:
            super()._steady()


def _distance(first: Vector, second: Vector) -> float:
    """The Euclidean distance. It is computed in pieces, because models can be large."""
    squares = 0.0
    with np.errstate(over="ignore"):
        for begin in range(0, len(first), PIECE):
            difference = first[begin : begin + PIECE] - second[begin : begin + PIECE]
            squares += float(difference @ difference)
    return math.sqrt(squares)
