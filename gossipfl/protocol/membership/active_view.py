"""Which links a node keeps: the active view of HyParView.

Leitão, Pereira and Rodrigues, "HyParView: a membership protocol for reliable gossip-based
broadcast" (2007). The member table is its passive view.
If a link must be closed, it is the one with the fewest exchanges. A link that was used before has
an anchor on both ends, while a new link needs about a hundred exchanges until it is as useful.
"""

from collections.abc import Callable
from typing import Final

from attrs import define, frozen

from gossipfl.protocol.membership.records import Id

# A node with fewer living links is urgent: it may be isolated, or linked only to a node that has no
# other link either. With HyParView's 1, such pairs stay isolated after a mass failure.
URGENT_BELOW: Final = 2
DIALS_MAX: Final = 4
LOST_DIALS_MAX: Final = 16

Exchanges = Callable[[Id], int]


@frozen
class Admission:
    """Whether a new link is accepted, and which existing link ends for it."""

    accepted: bool
    replaces: Id | None = None


@define
class ActiveView:
    """Selects the links of one node.

    view: number of links to keep. view_max: maximum number of links.
    exchanges: returns the number of exchanges ever made with a peer. is_suspect: returns whether a
        peer is suspected to be dead.
    """

    view: int
    view_max: int
    exchanges: Exchanges
    is_suspect: Callable[[Id], bool]

    def dials_max(self, linked: list[Id]) -> int:
        """How many peers to dial at the same time. The number is higher if all links failed at
        once.
        """
        return LOST_DIALS_MAX if linked and not self.living(linked) else DIALS_MAX

    def is_urgent(self, linked: list[Id]) -> bool:
        """Whether other nodes should make room for this one.

        Two nodes that are linked only to each other are urgent as well. Otherwise they could stay
        separated from the cluster.
        """
        return self.living(linked) < min(URGENT_BELOW, self.view)

    def living(self, linked: list[Id]) -> int:
        """How many links lead to peers that are not suspected. The others are replaced at once."""
        return sum(not self.is_suspect(peer) for peer in linked)

    def admit(self, linked: list[Id], *, urgent: bool) -> Admission:
        """Decide about a link from a new peer.

        urgent: the peer has hardly any other link.
        """
        if len(linked) < self.view_max:
            return Admission(True)
        replaces = self.least_used(linked)
        # If `view` equals `view_max`, two urgent nodes would take the same place from each other
        # endlessly.
        if self.is_suspect(replaces) or (urgent and self.view_max > self.view):
            return Admission(True, replaces)
        return Admission(False)

    def least_used(self, linked: list[Id]) -> Id:
        """The link to close first: that of a suspected peer, else the one with the fewest
        exchanges.

        Between equal links, the lowest id decides.
        """
        return min(linked, key=lambda peer: (not self.is_suspect(peer), self.exchanges(peer), peer))
