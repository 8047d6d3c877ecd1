"""Limits the influence of neighbours that are not trusted. It sends nothing.

Each merge is checked in this order:
1. The requested displacement is added to the link's pull. A link that pulls more than others gets a
   smaller share.
2. A link gets nothing if its model is far from the others, does badly on this node's rows, and the
   link pulls in the same direction as others. Training with class priors (`class_prior.py`)
   makes honest models similar, and the prior leaves out what a neighbour does not know of classes
   that are missing here.
3. Both deltas are shortened to the usual length. Our own delta is limited too, because a malicious
   neighbour can move the anchor away, which makes our delta long.

The anchor always gets both deltas in full, so both ends of a link keep the same one.

The control variate stays shorter than the node's own gradients. Without this limit, a malicious
neighbour that never adapts makes it grow without end.
"""

import math
from collections.abc import Callable
from typing import Final

import msgpack
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Vector
from gossipfl.errors import StateError
from gossipfl.kernels.engine import scatter
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.gossip.pull_sketch import FEW_LINKS, LINKS_MAX, SKETCH, PullSketch, usual_of

MEMORY: Final = 0.9
# Longest delta in a merge, as a multiple of the usual length.
LENGTH_MAX: Final = 1.5
# Longest control variate, as a share of the length of the node's own gradients. Attackers can fill
# it with a push that acts in every step. With less, different data are corrected too little.
CONTROL_MAX: Final = 0.6
# Largest weight of one end in a merge, however many samples it claims.
WEIGHT_MAX: Final = 0.8
SEED_MAX: Final = 2**32 - 1
# Added to the relative loss of a neighbour's model. Differences between small losses are noise.
LOSS_USUAL: Final = 0.05
LOSS_MAX: Final = 100.0
# How much the distance grows with the agreement of pulls. Those of eight independent links agree by
# less than 0.01.
AGREEMENT_WEIGHT: Final = 20.0

RelativeLoss = Callable[[Vector], float]

# For `Distances`.
# Shares of a link's mean distance, and of its neighbour's mean model, that an exchange keeps.
DISTANCE_MEMORY: Final = 0.5
MODEL_MEMORY: Final = np.float32(0.8)
# This node's own model enters its average at every exchange, a neighbour's only at those on its
# link.
OWN_MEMORY: Final = np.float32(0.95)
# Only links that are farther away than this multiple of the usual distance are excluded. With more,
# wrong labels are missed; with less, honest neighbours are excluded.
SLACK: Final = 1.2
# One of this many links is assumed to be malicious, rounded up.
ATTACKERS_ONE_IN: Final = 3
# Number of parameters by which models are compared.
SAMPLE: Final = 1024


class Distances:
    """A running mean of the distance per link, for the LINKS_MAX links used last.

    This is nearest-neighbour mixing (Allouah et al. 2023, arXiv:2302.01772), one exchange at a
    time. A neighbour's model is estimated as the link's anchor plus the delta that it has just
    sent, averaged over exchanges. The average keeps what a neighbour claims permanently, and loses
    its noise. So it detects attackers whose pull is too weak for `pull_sketch.py`, such as small
    reversed steps.

    means: how far the neighbour's model is from the others, by link.
    """

    def __init__(self, size: int, seed: int) -> None:
        """size: number of parameters. seed: random seed of the compared ones. It must stay secret,
        as for `PullSketch`.
        """
        rng = np.random.Generator(np.random.PCG64(seed))
        self._places = np.sort(rng.permutation(size)[:SAMPLE])
        self._own: Vector | None = None
        self._models: dict[bytes, Vector] = {}
        self.means: dict[bytes, float] = {}

    def measure(self, link: bytes, own: Vector, claimed: Vector) -> float:
        """The distance of a neighbour's model from the nearer half of all known models.

        The farthest of that half counts. So attackers that claim equal models are not near.
        own, claimed: this node's model and the neighbour's, f32[d].
        """
        their_mean = claimed[self._places]
        before = self._models.pop(link, None)
        if before is not None:
            their_mean += MODEL_MEMORY * (before - their_mean)
        own_mean = own[self._places]
        if self._own is not None:
            own_mean += OWN_MEMORY * (self._own - own_mean)
        self._own = own_mean
        others = np.stack([own_mean, *self._models.values()], dtype=np.float64)
        self._models[link] = their_mean
        if len(self._models) > LINKS_MAX:
            del self._models[next(iter(self._models))]
        differences = others - their_mean
        squares = np.sort(np.einsum("ij,ij->i", differences, differences))
        return math.sqrt(float(squares[len(squares) // 2]))

    def note(self, link: bytes, distance: float) -> None:
        """Add the distance before an exchange."""
        # Removing and inserting the entry keeps the dictionary in order of use.
        known = self.means.pop(link, distance)
        self.means[link] = DISTANCE_MEMORY * known + (1 - DISTANCE_MEMORY) * distance
        if len(self.means) > LINKS_MAX:
            del self.means[next(iter(self.means))]

    def is_outlier(self, link: bytes) -> bool:
        """Whether the link is among the farthest third, and clearly farther away than usual."""
        if len(self.means) < FEW_LINKS or link not in self.means:
            return False
        ranked = sorted(self.means.values())
        distance = self.means[link]
        attackers = math.ceil(len(ranked) / ATTACKERS_ONE_IN)
        is_among_farthest = distance >= ranked[-attackers]
        return is_among_farthest and distance > SLACK * usual_of(ranked)


class RobustMixing:
    """The usual lengths and distances that one node has measured.

    length: running mean of the norm of our own deltas. Links count by the share that they get.
    gradient: running mean of the norm of a round's mean gradient, without the control variate.
    """

    def __init__(self, size: int, seed: int, relative_loss: RelativeLoss | None = None) -> None:
        """size: number of parameters. seed: a secret random seed. relative_loss: returns the loss
        of a model f32[d] on a few of this node's rows, divided by that of a model that outputs only
        zeros.
        """
        self._size = size
        self._relative_loss = relative_loss
        self._seed = seed
        self.length = 0.0
        self.gradient = 0.0
        self.pulls = PullSketch(size, seed)
        self.distances = Distances(size, seed)

    def share(self, link: bytes) -> float:
        """The share of the link's displacements that is applied, from 0 to 1."""
        return 0.0 if self.distances.is_outlier(link) else self.pulls.share(link)

    def note_model(self, link: bytes, own: Vector, anchor: Vector, theirs: Delta) -> None:
        """Compare a neighbour's model with the others before an exchange.

        own, anchor: this node's model and the link's anchor, f32[d]. theirs: the received delta.
        """
        claimed = anchor.copy()
        scatter.scatter_add(claimed, theirs.indices, theirs.values, 1.0)
        distance = self.distances.measure(link, own, claimed)
        if self._relative_loss is not None:
            distance *= math.sqrt(LOSS_USUAL + min(LOSS_MAX, self._relative_loss(claimed)))
        distance *= math.sqrt(1 + AGREEMENT_WEIGHT * self.pulls.agreement(link))
        self.distances.note(link, distance)

    def weigh(self, link: bytes, theirs: Delta, ours: Delta, weight: float) -> tuple[float, float]:
        """The weights (theirs, ours) for the displacement weight * (theirs - ours)."""
        indices = np.concatenate([theirs.indices, ours.indices])
        asked = np.float32(weight) * np.concatenate([theirs.values, -ours.values])
        self.pulls.note(link, indices, asked)
        share = self.share(link)
        lengths = theirs.norm(), ours.norm()
        self.length = _average(self.length, lengths[1], share)
        limit = LENGTH_MAX * self.length
        first, second = (weight * share * _at_most(length, limit) for length in lengths)
        return first, second

    def note_trained(self, displacement: Vector, control: Vector, step_size: float) -> None:
        """Local training changed the model by `displacement`, which contains `control`."""
        if step_size > 0:
            gradient = displacement / np.float32(step_size) - control
            self.gradient = _average(self.gradient, float(np.linalg.norm(gradient)))

    def cap(self, control: Vector) -> None:
        """Shorten the control variate, in place, to CONTROL_MAX times the length of our
        gradients.
        """
        length = float(np.linalg.norm(control))
        control *= np.float32(_at_most(length, CONTROL_MAX * self.gradient))

    def snapshot(self) -> bytes:
        """The complete state, for `restore`."""
        known = self.pulls.sketches.items()
        sketches = {link: sums.astype("<f4").tobytes() for link, sums in known}
        state = [self._seed, self.length, self.gradient, sketches, self.distances.means]
        return bytes(msgpack.packb(state))

    def restore(self, snapshot: bytes) -> None:
        """Load a snapshot. Raises StateError, without any change, if it is damaged."""
        try:
            seed, length, gradient, packed, means = msgpack.unpackb(snapshot)
            sketches = {link: _sketch(sums) for link, sums in packed.items()}
            lengths = (length, gradient, *means.values())
            legal = 0 <= seed <= SEED_MAX and all(0 <= each < np.inf for each in lengths)
        except (ValueError, TypeError, AttributeError, msgpack.UnpackException) as error:
            raise StateError(
                f"stored state of robust mixing is damaged ({error}); remove it"
            ) from None
        if not legal or max(len(sketches), len(means)) > LINKS_MAX:
            raise StateError(
                "stored state of robust mixing is damaged (impossible values); remove it"
            )
        self.length = length
        self.gradient = gradient
        self._seed = seed
        self.pulls, self.distances = PullSketch(self._size, seed), Distances(self._size, seed)
        for link, sketch in sketches.items():
            self.pulls.put(link, sketch)
        self.distances.means.update(means)


def _average(mean: float, value: float, weight: float = 1.0) -> float:
    return mean + (1 - MEMORY) * weight * (value - mean) if mean else value


def _at_most(length: float, limit: float) -> float:
    """The factor that shortens `length` to `limit`; 1 if it is shorter."""
    return 1.0 if length <= limit else limit / length


def _sketch(data: bytes) -> NDArray[np.float32]:
    sums = np.frombuffer(data, "<f4").astype(np.float32)
    if sums.shape != (SKETCH,) or not np.isfinite(sums).all():
        raise ValueError("a sketch has the wrong length or is not finite")
    return sums
