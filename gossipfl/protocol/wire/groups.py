"""Messages of secure aggregation, see `gossipfl.protocol.groups`."""

from typing import Final

from attrs import field, frozen
from attrs.validators import instance_of

from gossipfl.protocol.wire.fields import integer, octets, tuple_of

SIZE_MIN = 3
SIZE_MAX = 8
GROUP_ID_BYTES: Final = 8
NONCE_BYTES: Final = 16
TAG_BYTES: Final = 2
EDITION_MAX: Final = 2**32 - 1
ROUNDS_MAX: Final = 2**31 - 1
# A byte for each parameter of the largest app. Links accept only what their model needs.
BODY_MAX: Final = 2**24 + 2**16
# In place of a call's `model`: all seats know idle seats and summaries. In a group that can have
# either, the seats refuse a call without this mark.
CONTINUAL: Final = b"\1"


@frozen
class GroupState:
    """The role of the sender. Each neighbour gets it.

    group: id of its group, or empty without one.
    waits: within a group, a `Delay` for each seat. Only a host fills in those of others. Outside,
        a single one if the sender lacks labels.
    trains: whether its group makes sums.
    reaches_all: only within a group. It has links to all seats, and offers to host.
    rounds: only within a group. Those of its model.
    """

    group: bytes = field(validator=octets(0, GROUP_ID_BYTES))
    hosts: bool = field(validator=instance_of(bool))
    waits: bytes = field(validator=octets(0, SIZE_MAX))
    trains: bool = field(default=False, validator=instance_of(bool))
    reaches_all: bool = field(default=False, validator=instance_of(bool))
    rounds: int = field(default=0, validator=integer(0, ROUNDS_MAX))


@frozen
class GroupJoin:
    """To a host: the sender is ready for a new session.

    nonce: random bytes that the sender accepts in one `GroupBegin`.
    offer: the edition of statistics that the sender can contribute to, or 0.
    totals: the newest that the sender knows, or empty.
    rounds, model: those of the sender if it is far ahead of the host, which has lost its state.
    """

    nonce: bytes = field(validator=octets(NONCE_BYTES, NONCE_BYTES))
    offer: int = field(validator=integer(0, EDITION_MAX))
    totals: bytes = field(validator=octets(0, BODY_MAX))
    rounds: int = field(default=0, validator=integer(0, ROUNDS_MAX))
    model: bytes = field(default=b"", validator=octets(0, BODY_MAX))


@frozen
class GroupBegin:
    """From a host: begins a session. Without the receiver's nonce, it requests a `GroupJoin`.

    edition: that of the statistics to add up. 0 requests an update instead, and comes with the
        group's `totals`, and with the `model` unless that is the initial one.
    """

    nonces: tuple[bytes, ...] = field(
        default=(), validator=tuple_of(octets(NONCE_BYTES, NONCE_BYTES), SIZE_MAX)
    )
    edition: int = field(default=0, validator=integer(0, EDITION_MAX))
    totals: bytes = field(default=b"", validator=octets(0, BODY_MAX))
    model: bytes = field(default=b"", validator=octets(0, BODY_MAX))


@frozen
class GroupShare:
    """To a host: masked numbers.

    tag: of the call that this answers.  terms: of the input statistics that the sender has used.
    """

    tag: bytes = field(validator=octets(TAG_BYTES, TAG_BYTES))
    terms: bytes = field(validator=octets(0, TAG_BYTES))
    body: bytes = field(validator=octets(1, BODY_MAX))


@frozen
class GroupSum:
    """From a host: the sum of the shares with this tag. It requests the next update.

    total: empty if the shares could not be added, because their terms differ.
    news: a delta towards the host's model.
    """

    tag: bytes = field(validator=octets(TAG_BYTES, TAG_BYTES))
    total: bytes = field(validator=octets(0, BODY_MAX))
    news: bytes = field(validator=octets(1, BODY_MAX))


Call = GroupBegin | GroupSum
Answer = GroupJoin | GroupShare
GroupMessage = GroupState | Call | Answer
