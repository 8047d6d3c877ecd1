"""Messages about definitions and the jobs that they add, see `gossipfl.cluster.draft`."""

from attrs import field, frozen
from attrs.validators import instance_of

from gossipfl.protocol.wire.fields import integer, octets, pair_of, text, tuple_of
from gossipfl.protocol.wire.groups import NONCE_BYTES, SIZE_MAX

DEFINITION_MAX = 64 * 1024
OFFER_MAX = 64 * 1024
RANGES_MAX = 256
TARGETS_MAX = 8192
JOB_BYTES = 4
# Frames of this job are requests for classes and columns.
ADDITIONS_JOB = bytes(JOB_BYTES)
# Bytes that a `JobFrame` adds to a frame: type, array, and both fields with their lengths.
JOB_OVERHEAD = 2 + 1 + 2 + JOB_BYTES + 3


@frozen
class KnownDefinition:
    """number: of the sender's newest definition, or 0.  is_used: whether it runs all its tasks."""

    number: int = field(validator=integer(0, 2**32 - 1))
    is_used: bool = field(validator=instance_of(bool))


@frozen
class DefinitionUpdate:
    """A signed definition that the receiver lacks."""

    signed: bytes = field(validator=octets(1, DEFINITION_MAX))


@frozen
class OfferWanted:
    """A viewer requests an `Offer`."""


@frozen
class RangesWanted:
    """A viewer requests an `Offer` with new shares; see `gossipfl.protocol.groups.ranges`.

    nonces: of all seats of a group.  columns: the name and the unit of each.
    """

    nonces: tuple[bytes, ...] = field(
        validator=tuple_of(octets(NONCE_BYTES, NONCE_BYTES), SIZE_MAX)
    )
    columns: tuple[tuple[str, str], ...] = field(
        validator=tuple_of(pair_of(text(".{1,200}"), text(".{0,40}")), RANGES_MAX)
    )


@frozen
class ClassesWanted:
    """The operator requests an `Offer` in which the texts of new targets are plain.

    Only a node that has offered opaque names gets it, so release 0.11 never does.
    signed: from `gossipfl.cluster.offer.sign_targets`.
    """

    signed: bytes = field(validator=octets(1, TARGETS_MAX))


OfferRequest = OfferWanted | RangesWanted | ClassesWanted


@frozen
class Offer:
    """The columns that the sender has, encoded by `gossipfl.cluster.offer`. Empty: none."""

    body: bytes = field(validator=octets(0, OFFER_MAX))


@frozen
class JobFrame:
    """A frame about a further job.

    job: the start of its manifest's id.  frame: if empty, it only says that the sender runs it.
    """

    job: bytes = field(validator=octets(JOB_BYTES, JOB_BYTES))
    frame: bytes = field(validator=octets(0, 65_535))
