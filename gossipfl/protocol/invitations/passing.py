"""How a member passes an invited device on to the inviting node, which that device cannot reach.

    device           member                            inviting node
                                 <-- ANNOUNCE          digests of the knocks that it answers
    knock      -->               OPEN -->              only for an announced knock
    handshake  -->               FROM_DEVICE -->
               <--               <-- TO_DEVICE         one frame at a time
                                 DELIVERED -->
                                 DEVICE_GONE --> or <-- ANSWERED

A seed on the internet reaches no member. So a viewer that invites it also sends CALL. The member
then dials the seed and sends a greeting, which the seed answers with its knock. CALL begins with a
permit, the viewer's key signed by the authority, so a viewer that only watches causes no dial.

AWAITED is apart from these steps. All members of a private cluster pass it on; see `Awaited`.

The member sees only what the network sees. The steps are the bodies of relay frames with a reserved
number, so they pass on the links of nodes, seeds and viewers alike.
"""

import hashlib
import re
import struct
from enum import IntEnum
from typing import Final, NamedTuple

from attrs import frozen

from gossipfl.errors import RemoteProtocolError
from gossipfl.protocol.invitations.knock import MAGIC, is_knock
from gossipfl.protocol.security.identity import KEY_BYTES
from gossipfl.protocol.security.signed import SIGNATURE_BYTES

RELAY_NUMBER: Final = 2**16 - 1
DIGEST_BYTES: Final = 8
DIGESTS_MAX: Final = 64
# The longest frames of a device's handshake and of an answer, with room to spare.
FROM_DEVICE_MAX: Final = 256
TO_DEVICE_MAX: Final = 17 * 1024
PERMIT_KIND: Final = "call-permit"
PERMIT_BYTES: Final = SIGNATURE_BYTES + KEY_BYTES
_ADDRESS: Final = re.compile(rb"[!-~]{1,300}")
_HEAD: Final = struct.Struct(">BH")
_AWAITED: Final = struct.Struct(">II")
# An invitation can stay open for a month, but it postpones batches only this long after each use.
AWAITED_MAX_S: Final = 3600


class Kind(IntEnum):
    ANNOUNCE = 0
    OPEN = 1
    FROM_DEVICE = 2
    TO_DEVICE = 3
    DELIVERED = 4
    DEVICE_GONE = 5
    ANSWERED = 6
    CALL = 7
    AWAITED = 8


@frozen
class Step:
    """passage: the member's number for one link of a device."""

    kind: Kind
    passage: int = 0
    body: bytes = b""


class Call(NamedTuple):
    """The invited seed with the knock of this digest waits at this address."""

    digest: bytes
    address: str


class Awaited(NamedTuple):
    """From this Unix time on, invited devices can complete a training run for `lasts_s`.

    The newest notice counts. One that lasts 0 seconds ends the wait.
    """

    since_s: int
    lasts_s: int


def write_awaited(notice: Awaited) -> bytes:
    return _AWAITED.pack(*notice)


def read_awaited(body: bytes) -> Awaited:
    since_s, lasts_s = _AWAITED.unpack(body)
    return Awaited(since_s, min(lasts_s, AWAITED_MAX_S))


def read_call(body: bytes) -> Call | None:
    """None if it is malformed."""
    address = body[DIGEST_BYTES:]
    return Call(body[:DIGEST_BYTES], address.decode()) if _ADDRESS.fullmatch(address) else None


def write_greeting(digest: bytes) -> bytes:
    """It has the form of an unknown knock, so a running member closes the link in silence."""
    return MAGIC + digest


def digest_of(knock: bytes) -> bytes:
    """A member recognises the knock by this, but cannot make the knock from it."""
    return hashlib.blake2b(knock, digest_size=DIGEST_BYTES, person=b"gossipfl passing").digest()


def split_digests(body: bytes) -> frozenset[bytes]:
    starts = range(0, len(body), DIGEST_BYTES)
    return frozenset(body[start : start + DIGEST_BYTES] for start in starts)


def write_step(step: Step) -> bytes:
    return _HEAD.pack(step.kind, step.passage) + step.body


def read_step(frame: bytes) -> Step | None:
    """None for a kind of a later release. Raises RemoteProtocolError."""
    if len(frame) < _HEAD.size:
        raise RemoteProtocolError("sent a damaged frame about an invitation")
    number, passage = _HEAD.unpack_from(frame)
    if number > max(Kind):
        return None
    step = Step(Kind(number), passage, frame[_HEAD.size :])
    if not _has_valid_body(step):
        raise RemoteProtocolError(f"sent {len(step.body)} wrong bytes about an invitation")
    return step


def _has_valid_body(step: Step) -> bool:
    length = len(step.body)
    match step.kind:
        case Kind.ANNOUNCE:
            return length % DIGEST_BYTES == 0 and length <= DIGESTS_MAX * DIGEST_BYTES
        case Kind.OPEN:
            return is_knock(step.body)
        case Kind.CALL:
            return read_call(step.body[PERMIT_BYTES:]) is not None
        case Kind.AWAITED:
            return length == _AWAITED.size
        case Kind.FROM_DEVICE:
            return 1 <= length <= FROM_DEVICE_MAX
        case Kind.TO_DEVICE:
            return 1 <= length <= TO_DEVICE_MAX
        case _:
            return length == 0
