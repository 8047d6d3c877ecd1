"""Messages with which a seed relays encrypted frames between two members."""

from attrs import field, frozen
from attrs.validators import instance_of

from gossipfl.protocol.wire.fields import integer, octets, text

_NUMBER_MAX = 2**16 - 1
BODY_MAX = 65_535


@frozen
class RelayOpen:
    """To a seed: requests a link to `member`, an id. From a seed: `member` requests a link to the
    receiver.

    number: the sender's number for the relayed link.
    """

    number: int = field(validator=integer(1, _NUMBER_MAX))
    member: bytes = field(validator=octets(8, 8))


@frozen
class RelayFrame:
    """One encrypted frame of a relayed link.

    mine: whether `number` is the sender's number for the link, and not the receiver's.
    """

    number: int = field(validator=integer(1, _NUMBER_MAX))
    mine: bool = field(validator=instance_of(bool))
    body: bytes = field(validator=octets(1, BODY_MAX))


@frozen
class RelayClose:
    """A relayed link has ended or was refused. The reason is one line for the receiver's log."""

    number: int = field(validator=integer(1, _NUMBER_MAX))
    mine: bool = field(validator=instance_of(bool))
    reason: str = field(validator=text(r"[ -~]{1,200}\Z"))
