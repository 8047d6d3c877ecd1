"""What the membership state machines ask their driver to do."""

from typing import Literal

from attrs import frozen

from gossipfl.protocol.membership.records import Id
from gossipfl.protocol.wire.messages import Message


@frozen
class Send:
    """Send the message to the neighbour `to`, if its link still exists."""

    to: Id
    message: Message


@frozen
class ProbeConnection:
    """Connect to the member `peer`, which has no link to this node, and report whether it answered.

    The connection ends after the handshake.
    """

    peer: Id


@frozen
class End:
    """End the link to `peer`. The log gives the reason."""

    peer: Id
    reason: str


@frozen
class Dead:
    """The neighbour `peer` sent no frame before its suspicion timed out."""

    peer: Id


@frozen
class LogEvent:
    """An event for the node's log.

    member: the member that the event is about. by: the member that reported it, if any.
    """

    event: Literal[
        "member.joined",
        "member.moved",
        "member.suspected",
        "member.cleared",
        "member.died",
        "member.revived",
        "member.same_name",
        "member.accused_us",
        "member.copied",
        "member.doubled",
    ]
    member: Id
    by: Id | None = None


Effect = Send | ProbeConnection | End | Dead | LogEvent
