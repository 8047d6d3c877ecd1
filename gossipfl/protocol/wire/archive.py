"""Messages with which members reconcile what the authority has signed.

They travel in a `JobFrame` of a job that no manifest has.
"""

from collections.abc import Iterable, Iterator
from typing import Final, get_args

import attrs
import msgpack
from attrs import field, frozen

from gossipfl.errors import RemoteProtocolError
from gossipfl.protocol.wire.definitions import JobFrame
from gossipfl.protocol.wire.fields import integer, octets, tuple_of

ARCHIVE_JOB: Final = b"\0sig"
DIGEST_BYTES: Final = 8
FRAME_BYTES_MAX: Final = 56 * 1024
ITEMS_MAX: Final = 64


@frozen
class Summary:
    """Digests of what the sender has.  number: of its newest definition, or 0.

    can_wait: member records contain its whole archive. Another summary follows after them.
    """

    revocations: bytes = field(validator=octets(DIGEST_BYTES, DIGEST_BYTES))
    number: int = field(validator=integer(0, 2**32 - 1))
    definition: bytes = field(validator=octets(DIGEST_BYTES, DIGEST_BYTES))
    archive: bytes = field(validator=octets(DIGEST_BYTES, DIGEST_BYTES))
    can_wait: bool = field(default=False, validator=attrs.validators.instance_of(bool))


@frozen
class Inventory:
    """The digests of all items in the sender's archive, one after the other."""

    digests: bytes = field(validator=octets(0, FRAME_BYTES_MAX))

    def split(self) -> set[bytes]:
        starts = range(0, len(self.digests), DIGEST_BYTES)
        return {self.digests[start : start + DIGEST_BYTES] for start in starts}


@frozen
class Items:
    """Signed certificates and lineages that the receiver may lack."""

    signed: tuple[bytes, ...] = field(validator=tuple_of(octets(1, FRAME_BYTES_MAX), ITEMS_MAX))


# The position in this union is the type's number in frames. Only append to it.
ArchiveMessage = Summary | Inventory | Items
_TYPES: Final[tuple[type[ArchiveMessage], ...]] = get_args(ArchiveMessage)


def wrap(message: ArchiveMessage) -> JobFrame:
    fields = attrs.astuple(message, recurse=False)
    return JobFrame(ARCHIVE_JOB, bytes([_TYPES.index(type(message))]) + msgpack.packb(fields))


def unwrap(frame: bytes) -> ArchiveMessage | None:
    """None for a type of a later release. Raises RemoteProtocolError."""
    if not frame or frame[0] >= len(_TYPES):
        return None
    kind = _TYPES[frame[0]]
    try:
        fields = msgpack.unpackb(frame[1:], use_list=False)
        if not isinstance(fields, tuple):
            raise ValueError("no array")
        return kind(*fields)
    except (ValueError, TypeError, msgpack.UnpackException, RecursionError) as error:
        raise RemoteProtocolError(f"an invalid {kind.__name__}: {str(error)[:120]}") from None


def batch(items: Iterable[bytes]) -> Iterator[Items]:
    """The items in messages that each fit into one frame."""
    signed: list[bytes] = []
    for item in items:
        if len(signed) == ITEMS_MAX or sum(map(len, signed)) + len(item) > FRAME_BYTES_MAX:
            yield Items(tuple(signed))
            signed = []
        signed.append(item)
    if signed:
        yield Items(tuple(signed))
