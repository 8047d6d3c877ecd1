"""Nodes send whole models and merge them by an aggregation rule.

With the weighted mean as rule, this is D-PSGD. Other rules compare the models that arrive in one
round, so they can exclude false ones.
"""

from collections.abc import Sequence
from typing import Final

import numpy as np
from numpy.typing import ArrayLike

from gossipfl.common.plugins import Given
from gossipfl.errors import ConfigError
from gossipfl.lab.simulation.baselines.dense import Vector, pack, unpack
from gossipfl.lab.simulation.baselines.synchronous import Synchronous
from gossipfl.lab.simulation.chance import stream
from gossipfl.lab.simulation.lying import claimed_model
from gossipfl.lab.simulation.world import World
from gossipfl.protocol.coordinator.rules import validate_rule
from gossipfl.protocol.coordinator.whole_models import merge_of
from gossipfl.protocol.gossip.peer_rule import Merge

AnyRule = Given | Merge
PREFIX: Final = "rule:"


class Aggregation(Synchronous):
    """Each node sends its model to all neighbours, and applies the rule to the models that arrive.

    rule: gets at least one other model, and the weights of the topology's mixing matrix.
    """

    def __init__(self, rule: AnyRule) -> None:
        super().__init__()
        self._rule = rule

    def prepare(self) -> None:
        """Each node has its own state of the rule."""
        nodes = range(len(self.members))
        self._merges = [make_merge(self._rule, self.world, node) for node in nodes]

    def speak(self, node: int) -> None:
        """Send the model. An attacker can claim a different model to each neighbour."""
        own = self.parameters(node)
        lie = self.world.threat.lie_of(node)
        neighbours = self.world.views.listeners(node)
        if lie is None:
            self.send(node, neighbours, pack(own))
            return
        for other in neighbours:
            self.send(node, [other], pack(claimed_model(lie, self.world, node, other, self.round)))

    def mix(self, node: int, heard: dict[int, bytes]) -> None:
        """Apply the rule to the models that arrived."""
        own = self.parameters(node)
        weights = self.world.views.weights(node)
        shares = [weights.get(other, 0.0) for other in heard]
        own[:] = apply_rule(self._merges[node], own, list(heard.values()), shares)


def apply_rule(
    rule: Merge, own: Vector, payloads: Sequence[bytes], weights: Sequence[float]
) -> Vector:
    """The model that a rule returns, or `own` if no model arrived.

    Models with values that are not finite are ignored, as on a real node. Raises ConfigError if
    the rule returns no model.
    """
    models = np.stack([unpack(payload) for payload in payloads]) if payloads else np.empty((0, 1))
    finite = np.isfinite(models).all(1)
    if not finite.any():
        return own
    found = rule(own.copy(), models[finite].astype(np.float32), np.array(weights)[finite])
    return checked_model(found, own.size, rule)


def checked_rule(rule: AnyRule) -> AnyRule:
    """Raises ConfigError for a wrong rule, so that the mistake shows before any run."""
    if isinstance(rule, str | type):
        validate_rule(rule)
    elif not callable(rule):
        raise ConfigError(f"a rule is a name, a class or a function, not {rule!r:.40}")
    return rule


def make_merge(rule: AnyRule, world: World, node: int) -> Merge:
    """Merges the models of one node by a rule or a program's function. Both raise ConfigError."""
    size = len(world.initial)
    if isinstance(rule, str | type):
        return merge_of(rule, size, stream(world.seed, "rule", node))
    return lambda own, models, weights: checked_model(rule(own, models, weights), size, rule)


def checked_model(found: ArrayLike, size: int, function: object) -> Vector:
    """The return value of a supplied function as f32[size].

    function: named in the error. Raises ConfigError if the value is no such model.
    """
    name = getattr(function, "__qualname__", type(function).__name__)
    try:
        model = np.asarray(found, np.float32)
    except TypeError, ValueError:
        raise ConfigError(
            f"{name} must return a model, an array of {size} numbers, not {found!r:.40}"
        ) from None
    if found is None or model.shape != (size,):
        raise ConfigError(
            f"{name} must return a model, an array of {size} numbers, not "
            f"{'None' if found is None else f'one of shape {model.shape}'}"
        )
    if not np.isfinite(model).all():
        raise ConfigError(f"{name} returned a model with values that are not finite")
    return model
