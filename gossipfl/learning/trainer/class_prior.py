"""Trains a classifier with the class frequencies of its node, so that nodes with different classes
learn the same features.

A plain model also learns how frequent the classes are on its node. Nodes with other classes then
pull in opposite directions, which looks like an attack. With the logarithms of the node's own
frequencies as output biases, this pull disappears (logit adjustment, Menon et al. 2021,
arXiv:2007.07314). The shared biases learn the frequencies of the whole cluster instead, like a
model without inputs. So predictions remain right for the whole cluster, and neighbours of older
versions learn the same model.
"""

import math
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, Vector
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential

# Share of equal frequencies that is mixed with the node's own. Without it, a cluster in which each
# node has only one class would learn nothing.
SMOOTHING: Final = 0.125
# Step of the shared biases per round. Learning rates of Adam would be too small for them.
BIAS_RATE: Final = 0.3
# In open clusters, the step is at most this for each class. It pulls the biases to a node's own
# frequencies for ever, and the limited control variate cancels only a part of it. A strong pull
# makes nodes exclude honest neighbours with other classes, and then the biases drift. With few
# classes the frequencies are large, so they are learned as fast with a smaller step.
GENTLE_RATE: Final = 0.05


class ClassPrior:
    """The output biases of one node.

    counts: number of training rows of each class, f64[classes], weighted if classes have weights.
    gentle: see GENTLE_RATE.
    """

    def __init__(self, counts: Float64Array, *, gentle: bool = False) -> None:
        self._rate = min(BIAS_RATE, GENTLE_RATE * len(counts)) if gentle else BIAS_RATE
        self._biases = slice(-len(counts), None)
        self._shares, self._own = shares_and_biases(counts)

    def enter(self, parameters: Vector) -> Vector:
        """A copy of `parameters` f32[d] with the node's own biases, to train from."""
        start = parameters.copy()
        start[self._biases] = self._own
        return start

    def leave(self, parameters: Vector, reached: Vector, correction: Vector, step: float) -> None:
        """Replace the biases in `reached` f32[d] by the shared ones, after one step.

        parameters: the argument of `enter`. correction: what each step added, f32[d]. step: the sum
        of the learning rates.
        """
        shared = parameters[self._biases].astype(np.float64)
        # NumPy's exp and sum would round differently from the kernels of simulations.
        odds = np.array([*map(math.exp, shared - shared.max())])
        learned = self._rate * (self._shares - odds / odds.cumsum()[-1])
        pushed = step * correction[self._biases].astype(np.float64)
        reached[self._biases] = shared + learned + pushed


def shares_and_biases(counts: Float64Array) -> tuple[Float64Array, Float64Array]:
    """The frequencies and the own biases for numbers of rows f64[..., classes]."""
    classes = counts.shape[-1]
    shares = counts / counts.sum(-1, keepdims=True)
    smoothed = (1 - SMOOTHING) * shares + SMOOTHING / classes
    # Equal frequencies give 0, like the initial biases.
    return shares, np.log(smoothed * classes)


def has_output_biases(spec: Sequential) -> bool:
    """Whether the last parameters of the model are one bias per class."""
    last = spec.bound[-1].tensors
    is_dense = spec.loss == "cross-entropy" and isinstance(spec.layers[-1], Dense)
    return is_dense and last[-1].size == spec.outputs
