"""The messages between neighbours, with the limits of each field.

A frame is one byte (protocol version in the upper half, message type in the lower half) and a
msgpack array with one element per field, in the order of the class. Types from 15 on are rarer.
They have 15 in the lower half, and the rest of their number in a second byte.
`decode` is the only way for messages into the program. All its results are within their limits, so
no other code checks them again.
"""

from collections.abc import Callable, Sequence
from enum import IntEnum
from functools import cache
from operator import attrgetter
from typing import Any, Final, get_args

import attrs
import msgpack
from attrs import define, field, frozen
from attrs.validators import instance_of

from gossipfl.errors import LocalProtocolError, RemoteProtocolError
from gossipfl.learning.models.sizes import APP_PARAMETERS_MAX, BYTES_PER_PARAMETER
from gossipfl.protocol.wire.definitions import (
    ClassesWanted,
    DefinitionUpdate,
    JobFrame,
    KnownDefinition,
    Offer,
    OfferWanted,
    RangesWanted,
)
from gossipfl.protocol.wire.fields import integer, octets, pair_of, text, tuple_of
from gossipfl.protocol.wire.groups import GroupBegin, GroupJoin, GroupShare, GroupState, GroupSum
from gossipfl.protocol.wire.relay import RelayClose, RelayFrame, RelayOpen
from gossipfl.protocol.wire.releases import KnownRelease, PartsWanted, ReleasePart, ReleaseUpdate
from gossipfl.protocol.wire.teaching import KnownWords, WordsUpdate, WordsWanted
from gossipfl.protocol.wire.viewing import LabelAnswer, LabelRequest, Report, ReportWanted

PROTOCOL_VERSION: Final = 1
# The `protocol` of release 0.13, whose hello was the first to have one.
FIRST_PROTOCOL: Final = 1
SEQUENCE_MAX: Final = 2**32 - 1
SAMPLES_MAX: Final = 2**31 - 1
# A whole model without compression. Links accept only what their cluster's model needs, see
# `frame_max`.
PAYLOAD_MAX: Final = BYTES_PER_PARAMETER * APP_PARAMETERS_MAX
FRAME_MAX: Final = PAYLOAD_MAX + 64
# Only payloads of large models are longer.
USUAL_FRAME_MAX: Final = 512 * 1024 + 64
# Most messages are exchanges, so they carry only 2 bytes of the link's digest. Mismatches carry all
# 8.
MESSAGE_DIGEST_BYTES: Final = 2
LINK_DIGEST_BYTES: Final = 8
# Bytes around the payload of a Half: its other fields, then length, counter and tag of the
# encrypted frame.
HALF_OVERHEAD_MAX: Final = 1 + 1 + 5 + 4 + 2 + 5 + 5 + 2 + 2 + 16
NUMBER_MAX: Final = 2**16 - 1
MEMBER_BYTES: Final = 8
MEMBERS_MAX: Final = 64
RECORDS_MAX: Final = 16
RECORD_MAX: Final = 1024
OBITUARY_MAX: Final = 128
AGE_MAX_S: Final = 2**24 - 1
MOMENTS_MAX: Final = 64
VITALS_MAX: Final = 512
CERTIFICATE_MAX: Final = 512
FRAGMENTS_MAX: Final = 1068
USUAL_ERRORS_MAX: Final = 64 * 1024


class Wish(IntEnum):
    """What the node that opens a connection wants: only a sign of life, a link, or urgently a
    link because it has hardly any.
    """

    PROBE = 0
    LINK = 1
    URGENT_LINK = 2


@frozen
class Hello:
    """The first message in each direction.

    manifest_id: id of the manifest, which defines model and settings. A peer with another one is
        refused, unless the cluster has a draft.
    instance: random mDNS instance id of this start, so that no peer is dialled twice.
    port: where the node accepts links, or 0.
    revocations: version of the newest revocation list.
    wish: see `Wish`. Only that of the node that opened the connection counts.
    protocol: rises with each release that needs its peers to know which messages it takes.
        Releases up to 0.12 omit it, and are refused.
        Fields that later releases append are ignored.
    """

    manifest_id: bytes = field(validator=octets(16, 16))
    instance: str = field(validator=text(r"[0-9a-f]{16}\Z"))
    port: int = field(validator=integer(0, 65535))
    revocations: int = field(validator=integer(0, 2**32 - 1))
    wish: int = field(validator=integer(0, 2))
    protocol: int = field(default=FIRST_PROTOCOL, validator=integer(FIRST_PROTOCOL, NUMBER_MAX))


@frozen
class Refusal:
    """The sender refuses the link. The reason is one line for the receiver's log."""

    reason: str = field(validator=text(r"[ -~]{1,200}\Z"))


@define
class Half:
    """One end's side of exchange number `sequence`. It is never changed.

    digest: the first bytes of the running digest over all earlier exchanges.
    activity: encoded gain for the control variate, see `gossipfl.protocol.compression.scales`.
    samples: number of training rows; None if it is the same as in the last exchange.

    The fields are checked when a frame is read and not in the constructor, because simulations
    create millions of these objects.
    """

    sequence: int
    digest: bytes
    activity: int
    samples: int | None
    payload: bytes

    def check(self) -> None:
        """Raises ValueError unless all fields are within their limits."""
        samples = self.samples
        if type(self.sequence) is not int or not 1 <= self.sequence <= SEQUENCE_MAX:
            raise ValueError(f"sequence must be an integer from 1 to {SEQUENCE_MAX}")
        if type(self.digest) is not bytes or len(self.digest) != MESSAGE_DIGEST_BYTES:
            raise ValueError(f"digest must have {MESSAGE_DIGEST_BYTES} bytes")
        if type(self.activity) is not int or not 0 <= self.activity <= 255:
            raise ValueError("activity must be an integer from 0 to 255")
        if samples is not None and (type(samples) is not int or not 1 <= samples <= SAMPLES_MAX):
            raise ValueError(f"samples must be an integer from 1 to {SAMPLES_MAX}")
        if type(self.payload) is not bytes or not 1 <= len(self.payload) <= PAYLOAD_MAX:
            raise ValueError(f"payload must have 1 to {PAYLOAD_MAX} bytes")


@define
class Request(Half):
    """Opens an exchange with the sender's delta."""


@define
class Reply(Half):
    """Completes an exchange with the sender's delta. The sender has applied both deltas already."""


@frozen
class Mismatch:
    """The sender's state of the link differs from the receiver's, so the link needs a re-sync."""

    sequence: int = field(validator=integer(0, SEQUENCE_MAX))
    digest: bytes = field(validator=octets(LINK_DIGEST_BYTES, LINK_DIGEST_BYTES))


@frozen
class Resync:
    """Restarts the link at sequence 0. The new anchor is the initial model plus this delta."""

    payload: bytes = field(validator=octets(1, PAYLOAD_MAX))


@frozen
class Ping:
    """Requests a sign of life: a `Pong`, or any other message."""


@frozen
class Pong:
    """Answers a `Ping`."""


@frozen
class PingRequest:
    """Requests a probe of the member `target`. The answer is a `PingResult`.

    A sender that names itself asks for `number` seconds between requests, because it has a limit
    on bytes. There is no answer.
    """

    number: int = field(validator=integer(1, NUMBER_MAX))
    target: bytes = field(validator=octets(MEMBER_BYTES, MEMBER_BYTES))


@frozen
class PingResult:
    """Whether the target of the request with this number answered in time."""

    number: int = field(validator=integer(1, NUMBER_MAX))
    alive: bool = field(validator=instance_of(bool))


@frozen
class Members:
    """Information about members of the cluster.

    known: (id, incarnation) of records that the sender has.
    asks: the sender requests the same information.
    wanted: ids whose records the sender requests.
    records: (signed record, seconds since its owner signed it), see `membership/records.py`.
    obituaries: signed obituaries.
    """

    known: tuple[tuple[bytes, int], ...] = field(
        default=(),
        validator=tuple_of(
            pair_of(octets(MEMBER_BYTES, MEMBER_BYTES), integer(0, 2**32 - 1)), MEMBERS_MAX
        ),
    )
    asks: bool = field(default=False, validator=instance_of(bool))
    wanted: tuple[bytes, ...] = field(
        default=(), validator=tuple_of(octets(MEMBER_BYTES, MEMBER_BYTES), MEMBERS_MAX)
    )
    records: tuple[tuple[bytes, int], ...] = field(
        default=(),
        validator=tuple_of(pair_of(octets(1, RECORD_MAX), integer(0, AGE_MAX_S)), RECORDS_MAX),
    )
    obituaries: tuple[bytes, ...] = field(
        default=(), validator=tuple_of(octets(1, OBITUARY_MAX), RECORDS_MAX)
    )


@frozen
class KnownMoments:
    """Digests of the input statistics that the sender has."""

    digests: tuple[bytes, ...] = field(validator=tuple_of(octets(8, 8), MOMENTS_MAX))


@frozen
class MomentsUpdate:
    """Input statistics that the receiver lacks, encoded by `data/transforms/statistics.py`."""

    entries: tuple[bytes, ...] = field(validator=tuple_of(octets(1, 8 * 51_200 + 64), MOMENTS_MAX))


@frozen
class MomentsWanted:
    """Requests the input statistics with these digests, which the receiver has announced.

    reference: digest of an entry that the sender has. If the receiver has it too, it can send only
        the differences. Empty: none.
    """

    digests: tuple[bytes, ...] = field(validator=tuple_of(octets(8, 8), MOMENTS_MAX))
    reference: bytes = field(default=b"", validator=octets(0, 8))


@frozen
class UsualErrors:
    """What is usual for the forecast errors of the sender: one number a column, and a threshold.

    Only in clusters without labels. Encoded by `NormalProfile` of anomaly detection.
    """

    packed: bytes = field(validator=octets(1, USUAL_ERRORS_MAX))


@frozen
class Revocations:
    """The newest signed revocation list of the sender."""

    signed: bytes = field(validator=octets(1, 128 * 1024))


@frozen
class Fragment:
    """Part `index` of `count` of a message that is too long for one encrypted frame."""

    index: int = field(validator=integer(0, FRAGMENTS_MAX - 1))
    count: int = field(validator=integer(2, FRAGMENTS_MAX))
    body: bytes = field(validator=octets(1, 65_535))


@frozen
class Vitals:
    """Values that the sender reports about itself to a viewer, see `gossipfl.fleet.vitals`."""

    body: bytes = field(validator=octets(1, VITALS_MAX))


@frozen
class Renewal:
    """A new certificate of the receiver, signed by the authority."""

    certificate: bytes = field(validator=octets(1, CERTIFICATE_MAX))


# The position in this union is the type's number in frames. Only append to it.
Message = (
    Hello
    | Refusal
    | Request
    | Reply
    | Mismatch
    | Resync
    | Ping
    | Pong
    | Members
    | KnownMoments
    | MomentsUpdate
    | Revocations
    | Fragment
    | PingRequest
    | PingResult
    | KnownRelease
    | ReleaseUpdate
    | PartsWanted
    | ReleasePart
    | RelayOpen
    | RelayFrame
    | RelayClose
    | Vitals
    | Renewal
    | MomentsWanted
    | UsualErrors
    | KnownDefinition
    | DefinitionUpdate
    | OfferWanted
    | Offer
    | JobFrame
    | KnownWords
    | WordsWanted
    | WordsUpdate
    | ReportWanted
    | Report
    | LabelRequest
    | LabelAnswer
    | GroupState
    | GroupJoin
    | GroupBegin
    | GroupShare
    | GroupSum
    | RangesWanted
    | ClassesWanted
)

TYPES: Final[tuple[type[Message], ...]] = get_args(Message)
_pack: Final = msgpack.Packer().pack  # packb would create a Packer for each call
# The first type whose number does not fit into half a byte.
_LONG: Final = 15


def head(place: int) -> bytes:
    """The first bytes of a frame whose type is at this place of TYPES."""
    version = PROTOCOL_VERSION << 4
    return bytes([version | place] if place < _LONG else [version | _LONG, place - _LONG])


_HEADS: Final = {kind: head(place) for place, kind in enumerate(TYPES)}
_WITH_PAYLOAD: Final = (Request, Reply, Resync, GroupJoin, GroupBegin, GroupShare, GroupSum)


def frame_max(parameters: int) -> int:
    """The longest frame, in bytes, in a cluster whose model has this number of parameters."""
    return max(USUAL_FRAME_MAX, BYTES_PER_PARAMETER * parameters + 64)


@cache  # not a table, which would complete the classes of messages that a node never sends
def _names_of(kind: Any) -> tuple[str, ...]:
    return tuple(each.name for each in attrs.fields(kind))


@cache
def _reader_of(kind: Any) -> Callable[[Message], Sequence[object]]:
    """A function that returns the values of all fields."""
    names = _names_of(kind)
    if len(names) > 1:
        return attrgetter(*names)
    return lambda message: [getattr(message, name) for name in names]


def encode(message: Message) -> bytes:
    """The frame of a message.

    Raises LocalProtocolError if it is longer than peers accept.
    """
    kind: type = type(message)
    values = _reader_of(kind)(message)
    frame: bytes = _HEADS[kind] + _pack(values)
    if len(frame) > USUAL_FRAME_MAX and (len(frame) > FRAME_MAX or kind not in _WITH_PAYLOAD):
        raise LocalProtocolError(f"a {kind.__name__} of {len(frame)} bytes is too long")
    return frame


def decode(frame: bytes) -> Message:
    """The message in a frame.

    Raises RemoteProtocolError for every frame that `encode` cannot create, except a longer hello.
    """
    if not 2 <= len(frame) <= FRAME_MAX:
        raise RemoteProtocolError(f"a frame has an invalid length of {len(frame)} bytes")
    version = frame[0] >> 4
    number = frame[0] & 15
    body = frame[1:]
    if number == _LONG:
        number = _LONG + frame[1]
        body = frame[2:]
    if version != PROTOCOL_VERSION:
        raise RemoteProtocolError(f"uses protocol version {version} instead of {PROTOCOL_VERSION}")
    if number >= len(TYPES):
        raise RemoteProtocolError(f"a message of unknown type {number}")
    kind = TYPES[number]
    if len(frame) > USUAL_FRAME_MAX and kind not in _WITH_PAYLOAD:
        raise RemoteProtocolError(f"a {kind.__name__} of {len(frame)} bytes is too long")
    return _build(kind, body)


def _build(kind: type, body: bytes) -> Message:
    try:
        values = msgpack.unpackb(body, use_list=False, strict_map_key=True)
        count = len(_names_of(kind))
        if kind is Hello and isinstance(values, tuple):
            if len(values) == count - 1:
                raise ValueError("the peer has release 0.12 or an earlier one, so upgrade it")
            values = values[:count]
        if not isinstance(values, tuple) or len(values) != count:
            raise ValueError("wrong number of fields")
        message: Message = kind(*values)
        if isinstance(message, Half):
            message.check()
        return message
    except (ValueError, TypeError, msgpack.UnpackException, RecursionError) as error:
        raise RemoteProtocolError(f"an invalid {kind.__name__}: {str(error)[:120]}") from None
