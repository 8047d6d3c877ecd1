"""Aggregation rules of plug-ins."""

from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import Final

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gossipfl.common.plugins import Given, Registry

Floats = NDArray[np.float64]
Combine = Callable[[NDArray[np.float32], Floats], Floats]
# Leaves room for the model to which a result is added.
STEP_MAX: Final = np.finfo(np.float32).max / 2

PLUGIN_RULES: Final[Registry[Rule]] = Registry("rule", "gossipfl.rules", f"{__name__}:Rule", {})


class Rule(ABC):
    """Combines the updates of a round. Each node or seed has an object until it stops.

    On a seed, they are those of its clients. Between peers, an update is a model minus the node's
    own one. The first is then that of the node itself, and has only zeros.

    rng: a seeded generator, which is set after `__init__`. Each node has its own.
    """

    rng: np.random.Generator

    @abstractmethod
    def combine(self, updates: NDArray[np.float32], weights: Floats) -> ArrayLike:
        """One update [d] from n finite ones, float32[n, d], with n at least 1.

        weights: float64[n], the senders' shares of the samples that they claim. Their sum is 1.
        """


def open_rule(given: Given, rng: np.random.Generator) -> Combine:
    """The `combine` of a new object of a plug-in, with a checked result. Both raise PluginError."""
    plugin = PLUGIN_RULES.load(given)
    rule = plugin.create()
    if not hasattr(rule, "rng"):  # a rule can have one of its own
        object.__setattr__(rule, "rng", rng)  # it can be a frozen dataclass

    def combine(updates: NDArray[np.float32], weights: Floats) -> Floats:
        size = updates.shape[1]
        try:
            step = np.array(rule.combine(updates, weights), np.float64)
        except Exception as error:  # a plug-in can raise anything
            raise plugin.failure(error) from error
        if step.shape != (size,):
            raise plugin.fault(f"must return {size} finite numbers, not the shape {step.shape}")
        if not (np.abs(step) <= STEP_MAX).all():
            raise plugin.fault(f"must return {size} finite numbers")
        return step

    return combine
