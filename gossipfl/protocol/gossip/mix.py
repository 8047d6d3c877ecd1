"""The terms of one merge."""

from attrs import define

from gossipfl.protocol.compression.delta import Delta


@define
class Mix:
    """The terms with which one exchange is applied.

    ours, theirs: the decoded deltas.
    our_weight, their_weight: shares of the merge, as float32 numbers. Both ends use the same ones.
    activity: gain for the control variates of both ends; 0 leaves them unchanged.
    ours_first: whether our delta is added to the anchor first. The order makes both anchors equal
        to the bit.
    """

    ours: Delta
    theirs: Delta
    our_weight: float
    their_weight: float
    activity: float
    ours_first: bool
