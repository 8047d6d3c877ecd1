"""What an invited device and the inviting node send.

    device                                node
    knock: which invitation        -->    silent unless it remembers that one
    Noise 1: proves the secret     -->    silent unless it is right
                                   <--    Noise 2: the authority's proof of the node's key
    Noise 3: its key, and a name   -->    stores the admission
                                   <--    answer, then the join file in parts

The handshake is that of all links, with the invitation's key in the place of the cluster key.
"""

import hashlib
import re
import struct
from enum import IntEnum
from typing import Final

from gossipfl.errors import RemoteProtocolError, Untrusted
from gossipfl.protocol.invitations.knock import ID_BYTES, MAGIC
from gossipfl.protocol.security.admission import JOIN_FILE_MAX
from gossipfl.protocol.security.authority import Authority, cluster_id_of
from gossipfl.protocol.security.identity import KEY_BYTES
from gossipfl.protocol.security.signed import open_signed

PROLOGUE: Final = b"gossipfl invitation 1"
NAME_MAX: Final = 40
PART_BYTES: Final = 16 * 1024
_PROOF_KIND: Final = "inviter"
_NAME: Final = re.compile(rb"[A-Za-z0-9][A-Za-z0-9_-]*")
# The verdict, and the length of the join file.
_ANSWER: Final = struct.Struct(">BI")


class Verdict(IntEnum):
    """The node's answer. It is a number, so that no text from the network reaches a terminal."""

    ADMITTED = 0
    USED = 1
    EXPIRED = 2
    WITHDRAWN = 3
    EXPOSED = 4
    RESTORED = 5
    CLOCK_BEHIND = 6
    REVOKED = 7
    OTHER_ROLE = 8
    NOT_STORED = 9


_ANOTHER: Final = "get a new one with `gossipfl cluster invite` on the inviting device"
# The reason and the remedy of each refusal.
REFUSALS: Final = {
    Verdict.USED: ("the invitation is used up", _ANOTHER),
    Verdict.EXPIRED: ("the invitation has expired", _ANOTHER),
    Verdict.WITHDRAWN: ("the invitation was withdrawn", _ANOTHER),
    Verdict.EXPOSED: ("the invitation was withdrawn, since a revoked device knows it", _ANOTHER),
    Verdict.RESTORED: (
        "the invitation was withdrawn, since the cluster's directory may be from a backup "
        "(chmod or chown of its files looks the same)",
        _ANOTHER,
    ),
    Verdict.CLOCK_BEHIND: (
        "the clock of the inviting device shows a time before the invitation",
        "set that clock, and repeat this command",
    ),
    Verdict.REVOKED: (
        "the device was revoked",
        "to return with all that it has learnt, it needs the invitation of `gossipfl cluster "
        "invite --replace NAME`, with its former name",
    ),
    Verdict.OTHER_ROLE: (
        "the device is a member with another role",
        "give this program a state directory of its own, with --state",
    ),
    Verdict.NOT_STORED: (
        "the inviting device cannot store the admission",
        "see `gossipfl journal` there, and repeat this command",
    ),
}


def write_knock(key: bytes) -> bytes:
    """The knock names the invitation with this key, so a node need not try all keys."""
    return MAGIC + hashlib.blake2b(digest_size=ID_BYTES, key=key, person=b"gossipfl knock").digest()


def write_proof(authority: Authority, public_key: bytes) -> bytes:
    """The authority's statement that the owner of this key answers its invitations.

    A certificate would not do: each member that knows the invitation could then answer it.
    """
    return authority.public + authority.sign(_PROOF_KIND, public_key)


def check_proof(cluster_id: bytes, proof: bytes, public_key: bytes) -> None:
    """Raises Untrusted unless the authority of this cluster has signed the peer's key."""
    authority = proof[:KEY_BYTES]
    if cluster_id_of(authority) != cluster_id:
        raise Untrusted("it belongs to another cluster than the invitation")
    if open_signed(proof[KEY_BYTES:], kind=_PROOF_KIND, authority=authority) != public_key:
        raise Untrusted("it lacks the signing key of the cluster")


def read_name(payload: bytes) -> str:
    """The name that a device proposes for itself. Raises RemoteProtocolError."""
    if len(payload) > NAME_MAX or not _NAME.fullmatch(payload):
        raise RemoteProtocolError("the proposed name is not valid")
    return payload.decode("ascii")


def write_answer(verdict: Verdict, join_file: bytes = b"") -> list[bytes]:
    """The frames of the answer and of the join file."""
    starts = range(0, len(join_file), PART_BYTES)
    parts = [join_file[start : start + PART_BYTES] for start in starts]
    return [_ANSWER.pack(verdict, len(join_file)), *parts]


def read_answer(frame: bytes) -> tuple[Verdict, list[int]]:
    """The verdict, and the length of each part that follows. Raises RemoteProtocolError."""
    try:
        number, length = _ANSWER.unpack(frame)
        verdict = Verdict(number)
    except struct.error, ValueError:
        raise RemoteProtocolError("its answer is unknown to this version of gossipfl") from None
    if length > JOIN_FILE_MAX or bool(length) != (verdict is Verdict.ADMITTED):
        raise RemoteProtocolError(f"its answer announces a join file of {length} bytes")
    return verdict, [min(PART_BYTES, length - start) for start in range(0, length, PART_BYTES)]
