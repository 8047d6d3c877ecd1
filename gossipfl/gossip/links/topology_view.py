"""The part of a topology that concerns one node.

Nodes agree on no list of members. Each one evaluates the same function with the live members that
it knows. While two nodes know different members, links that either of them wants are kept, so
exchanges continue. Members are ordered by the instance ids that they announce, which change when a
node restarts. An edge list uses the names of devices instead.
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Final

from attrs import define

if TYPE_CHECKING:
    from gossipfl.topologies.base import Topology

# A schedule with a longer period gets the links of the next AHEAD rounds only, not all its links.
WINDOW_MAX: Final = 16
AHEAD: Final = 2


@define(eq=False)
class TopologyView:
    """The neighbours that a topology gives to this node.

    Without a topology, any peer is a neighbour.
    own: instance and name of this node.
    live: the names of all live instances; this node may be missing.
    epoch: the number of the present round, which follows from the wall clock.
    """

    _topology: "Topology | None"
    _own: tuple[str, str]
    _live: Callable[[], Mapping[str, str]]
    _epoch: Callable[[], int]
    _known: tuple[dict[str, str], int] | None = None
    _wanted: frozenset[str] = frozenset()
    _turn: frozenset[str] = frozenset()

    @property
    def is_free(self) -> bool:
        """Whether any peer can be a neighbour."""
        return self._topology is None

    def wants(self, instance: str) -> bool:
        """Whether to have a link to this instance.

        True for an instance that is not known to live: it may be back.
        """
        self._refresh()
        if self._known is None:
            return True
        live, _ = self._known
        return instance in self._wanted or instance not in live

    def is_turn(self, instance: str) -> bool:
        """Whether to exchange with this instance in the present round."""
        self._refresh()
        return self.is_free or instance in self._turn

    def _refresh(self) -> None:
        """Evaluate the topology again if the live members or the epoch have changed."""
        topology = self._topology
        if topology is None:
            return
        from gossipfl.topologies.links import both_ways
        from gossipfl.topologies.members import padded

        own_instance, own_name = self._own
        names = {**self._live(), own_instance: own_name}
        if topology.ids is None:
            id_of = {instance: instance for instance in names}
        else:
            id_of = {instance: padded(name) for instance, name in names.items()}
        members = tuple(sorted(set(id_of.values())))
        period = topology.period(len(members))
        epoch = 0 if period == 1 else self._epoch()
        if self._known == (id_of, epoch):
            return
        self._known = id_of, epoch

        rounds_ahead = period if 0 < period <= WINDOW_MAX else AHEAD
        graphs = [topology.adjacency(members, epoch + ahead) for ahead in range(rounds_ahead)]
        own_place = members.index(id_of[own_instance])
        # Both ends keep a directed link. The receiving end opens the exchanges.
        partners = {members[place] for place in graphs[0][own_place]}
        linked = {members[place] for graph in graphs for place in both_ways(graph)[own_place]}
        # Several devices can have one name in an edge list: all of them are meant.
        self._turn = frozenset(instance for instance, id in id_of.items() if id in partners)
        self._wanted = frozenset(instance for instance, id in id_of.items() if id in linked)
