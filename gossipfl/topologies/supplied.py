"""A topology that a program's own function computes."""

from collections.abc import Callable, Iterable
from typing import Any

from gossipfl.common.signatures import signature_of
from gossipfl.errors import ConfigError
from gossipfl.topologies.base import Topology
from gossipfl.topologies.links import Adjacency, from_pairs

Links = Iterable[tuple[int, int]]


class SuppliedTopology(Topology):
    """Links in both directions, from a function of the number of live nodes.

    function: called with the number of nodes. If it has a second parameter, it also gets the
        round, and the links change in each round. It returns pairs of node numbers from 0.
    Raises ConfigError for functions with other parameters or results.
    """

    def __init__(self, function: Callable[..., Links]) -> None:
        self._function = function
        self._name = getattr(function, "__name__", type(function).__name__)
        self._changes = _arguments(function, self._name) == 2
        # A random graph must be the same for the links and for their weights.
        self._last: tuple[tuple[int, int], Adjacency] | None = None

    def period(self, size: int) -> int:
        """0, as for all links that change in each round."""
        return 0 if self._changes else 1

    def adjacency(self, members: tuple[str, ...], epoch: int) -> Adjacency:
        """The function's pairs, in both directions."""
        place = len(members), epoch if self._changes else 0
        if self._last is None or self._last[0] != place:
            links = self._function(*place) if self._changes else self._function(place[0])
            self._last = place, adjacent(links, place[0], self._name)
        return self._last[1]


def adjacent(links: Any, nodes: int, name: str) -> Adjacency:
    """The neighbours of each node, ascending, from pairs of node numbers.

    name: origin of the pairs, for messages. Raises ConfigError.
    """
    expected = f"{name} must return pairs of node numbers from 0 to {nodes - 1}, such as (0, 1)"
    try:
        pairs = [(int(one), int(other)) for one, other in links]
    except TypeError, ValueError:
        raise ConfigError(f"{expected}, not {links!r:.60}") from None
    for one, other in pairs:
        if not (0 <= one < nodes and 0 <= other < nodes) or one == other:
            raise ConfigError(f"{expected}, not ({one}, {other})")
    return from_pairs(nodes, pairs)


def _arguments(function: Callable[..., Links], name: str) -> int:
    try:
        parameters = signature_of(function).parameters.values()
    except TypeError, ValueError:
        return 1
    needed = [p for p in parameters if p.kind in (p.POSITIONAL_ONLY, p.POSITIONAL_OR_KEYWORD)]
    needed = [p for p in needed if p.default is p.empty]
    if not 1 <= len(needed) <= 2:
        raise ConfigError(
            f"{name} takes {len(needed)} arguments: a topology takes the number of nodes, and the "
            "round if its links change"
        )
    return len(needed)
