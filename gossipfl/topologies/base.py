"""The interface of all topologies: member ids and an epoch in, weighted neighbours out."""

from abc import ABC, abstractmethod

from gossipfl.topologies.links import Adjacency
from gossipfl.topologies.weights import Rows, metropolis_hastings


class Topology(ABC):
    """A graph that defines which members exchange models.

    The graph depends only on the ids of the live members and on the epoch. When a member leaves,
    the same function is called with the remaining ids. There is no other repair, and all nodes
    agree on the result.
    """

    @property
    def ids(self) -> tuple[str, ...] | None:
        """The sorted ids that the graph was defined for, or None if it fits any members."""
        return None

    def period(self, size: int) -> int:
        """Number of epochs until the schedule repeats for `size` members; one epoch is one round.

        1: a static graph, although another epoch may give another graph. 0: it never repeats.
        """
        return 1

    @abstractmethod
    def adjacency(self, members: tuple[str, ...], epoch: int) -> Adjacency:
        """For each member's index, the ascending indexes of the members whose models it takes.

        members: sorted, without duplicates. A member is never its own neighbour.
        """

    def rows(self, members: tuple[str, ...], epoch: int) -> Rows:
        """For each member's index, its row of the mixing matrix without its own weight.

        The member's own weight is 1 minus the sum of the row.
        """
        return metropolis_hastings(self.adjacency(members, epoch))


class Weighted(Topology):
    """A topology that defines its own weights. Its adjacency follows from them."""

    @abstractmethod
    def rows(self, members: tuple[str, ...], epoch: int) -> Rows:
        """See Topology."""

    def adjacency(self, members: tuple[str, ...], epoch: int) -> Adjacency:
        """All pairs that have a weight."""
        return [list(row) for row in self.rows(members, epoch)]
