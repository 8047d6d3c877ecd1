"""What a node remembers of the exchanges with a neighbour, as long as the two are connected."""

import math

from attrs import define

from gossipfl.protocol.gossip.health import CLAIM_ALL, CLAIM_ONE
from gossipfl.protocol.gossip.link import Applied
from gossipfl.protocol.gossip.scheme import Scheme


@define(eq=False)
class History:
    """It is never stored. Its record is the one in the link's state, so it needs no more memory.

    last, time_s: the newest exchange, and when it was applied.
    rows: the neighbour's training rows, as it has last stated them; 0 until then.
    is_merged: whether a rule has seen the model in `last`.
    """

    last: Applied | None = None
    time_s: float = -math.inf
    rows: int = 0
    is_merged: bool = False
    _delta_norm: float | None = None

    def note(self, record: Applied, now_s: float) -> None:
        """An exchange was applied."""
        self.last = record
        self.time_s = now_s
        self.is_merged = False
        self._delta_norm = None
        if CLAIM_ONE < record.theirs.samples < CLAIM_ALL:
            self.rows = record.theirs.samples

    def forget(self) -> None:
        """The newest exchange says nothing about the present models."""
        self.last = None
        self.time_s = -math.inf

    def delta_norm(self, scheme: Scheme) -> float:
        """The Euclidean length of the neighbour's newest delta; infinite if it is unknown.

        The first delta of a link is one to the initial model. Nodes that start together send it
        before they have trained, and a selection that trusted its length would shun the link.
        """
        if self.last is None or self.last.sequence == 1:
            return math.inf
        if self._delta_norm is None:
            self._delta_norm = scheme.delta_norm(self.last)
        return self._delta_norm
