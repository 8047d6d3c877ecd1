"""Applies the rules of seeds, which combine updates, to whole models."""

from typing import Final

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gossipfl.common.arrays import Vector
from gossipfl.common.plugins import Given
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.coordinator.rules import make_rule
from gossipfl.protocol.gossip.peer_rule import Merge, Weights

ROUNDING: Final = 1e-9  # of weights whose sum is 1


def merge_of(rule: Given, size: int, rng: np.random.Generator) -> Merge:
    """Applies the rule of one node to models of this size. Both raise ConfigError.

    The rule gets their differences to the own model. That comes first, if it has a weight.
    """
    made = make_rule(rule, size, rng)

    def merge(own: Vector, models: NDArray[np.float32], weights: Weights) -> ArrayLike:
        places = np.arange(size, dtype=np.int32)
        own_weight = 1 - float(weights.sum())
        if own_weight > ROUNDING:
            made.add(Delta(places, np.zeros_like(own), size), own_weight, 1.0)
        for model, weight in zip(models, weights.tolist(), strict=True):
            made.add(Delta(places, model - own, size), weight, 1.0)
        return own + made.finish()

    return merge
