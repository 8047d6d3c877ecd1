"""Topologies by name, as settings and the command line write them: `tree:3`, `base:2`."""

import math
from collections.abc import Callable
from typing import Final

from attrs import frozen

from gossipfl.common.suggestion import suggest
from gossipfl.errors import ConfigError
from gossipfl.topologies.base import Topology
from gossipfl.topologies.base_graph import BaseGraph
from gossipfl.topologies.clusters import Clusters
from gossipfl.topologies.complete import Complete
from gossipfl.topologies.epidemic import EpidemicLocal, EpidemicOracle
from gossipfl.topologies.equidyn import EquiDyn
from gossipfl.topologies.erdos_renyi import ErdosRenyi
from gossipfl.topologies.exponential import Exponential, OnePeerExponential
from gossipfl.topologies.grid import Grid, Torus
from gossipfl.topologies.hypercube import Hypercube
from gossipfl.topologies.islands import Islands
from gossipfl.topologies.line import Line
from gossipfl.topologies.matching import Matching
from gossipfl.topologies.random_regular import RandomRegular
from gossipfl.topologies.ring import Ring
from gossipfl.topologies.scale_free import ScaleFree
from gossipfl.topologies.small_world import SmallWorld
from gossipfl.topologies.star import Star
from gossipfl.topologies.tree import Tree

EDGES: Final = "edges:"


@frozen
class Argument:
    """A number after a colon. It must be a whole number if `low` is an int."""

    name: str
    low: float
    high: float = 9999

    def parse(self, text: str, where: str) -> float:
        """The value of `text`.

        where: the setting that the error message names.
        Raises ConfigError if the text is no number within the limits.
        """
        try:
            value = float(text) if isinstance(self.low, float) else int(text)
        except ValueError:
            value = math.nan
        if not self.low <= value <= self.high:
            kind = "a number" if isinstance(self.low, float) else "a whole number"
            raise ConfigError(
                f"{where}: {self.name} is {kind} from {self.low:g} to {self.high:g}, "
                f"not {text[:20]!r}"
            )
        return value


@frozen
class Kind:
    """One named topology. Arguments can be omitted, the last ones first.

    drawn: the graph has random links, so the constructor takes a `seed`.
    """

    summary: str
    make: Callable[..., Topology]
    arguments: tuple[Argument, ...] = ()
    drawn: bool = False

    def usage(self, name: str) -> str:
        """The syntax of this topology, for example tree[:CHILDREN]."""
        inner = ""
        for argument in reversed(self.arguments):
            inner = f"[:{argument.name.upper()}{inner}]"
        return name + inner


_DEGREE: Final = Argument("degree", 1)
_FANOUT: Final = Argument("fanout", 1)
KINDS: Final[dict[str, Kind]] = {
    "complete": Kind("all pairs of nodes", Complete),
    "ring": Kind("the previous and the next node in id order", Ring),
    "line": Kind("a ring without one of its links", Line),
    "star": Kind("one central node, linked to all others", Star),
    "tree": Kind("one parent and CHILDREN children per node", Tree, (Argument("children", 1),)),
    "grid": Kind(
        "up to four neighbours in a two-dimensional grid", Grid, (Argument("columns", 0),)
    ),
    "torus": Kind("a grid whose opposite sides are connected", Torus, (Argument("columns", 0),)),
    "hypercube": Kind("nodes whose numbers differ in one bit", Hypercube),
    "random": Kind(
        "a random graph with the same degree for all nodes", RandomRegular, (_DEGREE,), drawn=True
    ),
    "erdos-renyi": Kind(
        "each pair with the same probability; mean degree 2 ln n by default",
        ErdosRenyi,
        (Argument("degree", 0.0),),
        drawn=True,
    ),
    "small-world": Kind(
        "a ring, with a share of the links rewired to random nodes",
        SmallWorld,
        (Argument("degree", 2), Argument("rewired", 0.0, 1)),
        drawn=True,
    ),
    "scale-free": Kind(
        "few nodes with many links, many nodes with few",
        ScaleFree,
        (Argument("links", 1),),
        drawn=True,
    ),
    "clusters": Kind(
        "COUNT groups of nodes, with BRIDGES links between each two",
        Clusters,
        (Argument("count", 1), Argument("bridges", 1)),
        drawn=True,
    ),
    "islands": Kind(
        "two separate random graphs, which are joined in the next epoch",
        Islands,
        (_DEGREE,),
        drawn=True,
    ),
    "exponential": Kind("the nodes 1, 2, 4, 8, ... places further in id order", Exponential),
    "one-peer": Kind("exponential, with one of its links per round, in turn", OnePeerExponential),
    "base": Kind(
        "exact average after a few rounds, with at most BASE - 1 neighbours per round",
        BaseGraph,
        (Argument("base", 2),),
    ),
    "equidyn": Kind(
        "one neighbour per round, at a random distance in id order", EquiDyn, drawn=True
    ),
    "matching": Kind("random pairs, new in each round", Matching, drawn=True),
    "el-oracle": Kind(
        "a random graph with equal degrees, new in each round",
        EpidemicOracle,
        (_FANOUT,),
        drawn=True,
    ),
    "el-local": Kind(
        "FANOUT random receivers per node, new in each round", EpidemicLocal, (_FANOUT,), drawn=True
    ),
}


def parse_topology(text: str, seed: int = 0) -> Topology:
    """The topology that `text` names, as one of KINDS. `data/readers/edge_file.py` reads files.

    seed: random seed of topologies with random links.
    Raises ConfigError.
    """
    name, *given = text.split(":")
    where = f"topology {text[:40]!r}"
    kind = KINDS.get(name)
    if kind is None:
        known = suggest(name, [*KINDS, EDGES + "FILE"])
        raise ConfigError(f"{where} is unknown; {known}; `gossipfl topology list` explains them")
    if len(given) > len(kind.arguments):
        raise ConfigError(f"{where} has too many numbers: write {kind.usage(name)}")
    values = [
        argument.parse(value, where) for argument, value in zip(kind.arguments, given, strict=False)
    ]
    return kind.make(*values, **({"seed": seed} if kind.drawn else {}))
