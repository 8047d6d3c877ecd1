"""Converts a program's own topology, scheme or attack to the classes of the simulator."""

from collections.abc import Callable, Iterable
from typing import Any, Protocol, TypeGuard

import attrs
import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.data.dataset import Dataset
from gossipfl.errors import ConfigError
from gossipfl.lab.simulation.attacks.base import Attack, Insight, Lie, Poison, Vector
from gossipfl.lab.simulation.baselines.aggregation import checked_model
from gossipfl.lab.simulation.baselines.supplied import NodeScheme, SuppliedScheme
from gossipfl.lab.simulation.experiment import MakeAlgorithm
from gossipfl.lab.simulation.naming import name_of
from gossipfl.protocol.compression.plugin import Codec
from gossipfl.protocol.coordinator.plugin import Rule
from gossipfl.protocol.gossip.peer_rule import Merge
from gossipfl.tasks.conflicts import refuse
from gossipfl.topologies.base import Topology
from gossipfl.topologies.edge_list import EdgeList
from gossipfl.topologies.members import member_ids
from gossipfl.topologies.supplied import Links, SuppliedTopology, adjacent


class PoisonsRows(Protocol):
    """An attack with false training rows."""

    def poison(
        self, features: NDArray[np.float32], targets: NDArray[Any]
    ) -> tuple[NDArray[np.float32], NDArray[Any]]:
        """The attacker's training rows: features f32[n, k], and class numbers i64[n] or values."""


OwnTopology = Callable[..., Links] | Links | Topology
OwnRule = type[Rule] | Merge
OwnScheme = Callable[..., NodeScheme]
OwnAttack = Callable[[Insight], Any] | PoisonsRows | Attack


@frozen
class _Claim(Lie):
    """Attackers that claim the model which a function returns."""

    function: Callable[[Insight], Any]

    def claim(self, insight: Insight) -> Vector:
        return checked_model(self.function(insight), insight.own.size, self.function)

    @property
    def __name__(self) -> str:
        return name_of(self.function)


@frozen
class _Poison(Poison):
    """Attackers whose training rows an object changes."""

    inner: PoisonsRows

    def poison(self, share: Dataset, classes: int) -> Dataset:
        features, targets = self.inner.poison(share.features.copy(), share.targets.copy())
        return attrs.evolve(share, features=features, targets=targets)

    @property
    def __name__(self) -> str:
        return name_of(self.inner)


def make_topology(given: OwnTopology, nodes: int) -> Topology:
    """A topology from a function or from a list of links. Raises ConfigError."""
    if isinstance(given, Topology):
        return given
    # The edges of a networkx graph are iterable and callable.
    if not isinstance(given, Iterable):
        if callable(given):
            return SuppliedTopology(given)
        raise ConfigError(f"a topology is a name, a function or a list of links, not {given!r:.40}")
    ids = member_ids(nodes)
    rows = adjacent(given, nodes, "the topology")
    edges = [(ids[i], ids[j]) for i, row in enumerate(rows) for j in row]
    return EdgeList(edges, ids)


def make_attack(given: OwnAttack) -> Attack:
    """An attack from a function or an object. Raises ConfigError."""
    if isinstance(given, (Lie, Poison)):
        return given
    if hasattr(given, "poison") and not isinstance(given, type):
        return _Poison(given)
    if not callable(given) or isinstance(given, type):
        raise ConfigError(
            f"an attack is a name, a function or an object with `poison`, not {given!r:.40}"
        )
    return _Claim(given)


def is_codec(scheme: object) -> TypeGuard[type[Codec]]:
    """Whether a program's scheme is a codec, and not a class with `send` and `merge`."""
    if isinstance(scheme, Codec):
        raise ConfigError(f"give the class {name_of(scheme)}, and not an object of it")
    return isinstance(scheme, type) and issubclass(scheme, Codec)


def make_algorithm(scheme: OwnScheme, rule: object, baseline: object) -> MakeAlgorithm:
    """The algorithm of an own scheme, under its name. Raises ConfigError."""
    if rule is not None:
        refuse("own scheme", "rule")
    if baseline is not None:
        refuse("own scheme", "baseline")
    if not callable(scheme):
        raise ConfigError(f"a scheme is a name or a class, not {scheme!r:.40}")

    def make() -> SuppliedScheme:
        return SuppliedScheme(scheme)

    make.__name__ = name_of(scheme)
    return make
