"""An invitation, and the line that a person pastes."""

import base64
import hashlib
import re
from typing import Final

from attrs import field, frozen

from gossipfl.errors import ConfigError
from gossipfl.protocol.security.certificates import CLUSTER_ID_BYTES
from gossipfl.protocol.security.fields import sized

PREFIX: Final = "gfli1-"
SECRET_BYTES: Final = 16
ADDRESSES_MAX: Final = 3
TEXT_MAX: Final = 2000
MISTYPED: Final = (
    "the invitation is mistyped or incomplete: copy all of the line that "
    f"`gossipfl cluster invite` has printed. It begins with {PREFIX}"
)
# What an invitation admits. GATEWAY stands for the chips of a gateway. SEAT is the gateway itself,
# which is the member in a cluster with secure aggregation.
PEER: Final = "peer"
GATEWAY: Final = "gateway"
SEAT: Final = "seat"
ROLES: Final = (PEER, "seed", "viewer", GATEWAY, SEAT)
_REPLACES: Final = "replace"
_CHECKSUM_BYTES: Final = 4
ADDRESS: Final = re.compile(r"[!-~]{1,300}")
# A typo can be in the prefix too.
_RESEMBLES: Final = re.compile(rf"{PREFIX}|^[^/.]*[a-z2-7]{{40}}[^/.]*$", re.IGNORECASE)
# What takes an invitation of each role.
JOIN_COMMANDS: Final = {
    PEER: "gossipfl node --join INVITATION",
    "seed": "gossipfl seed --join INVITATION",
    "viewer": "gossipfl watch --join INVITATION",
    GATEWAY: "gossipfl gateway admit INVITATION",
    SEAT: "gossipfl gateway admit INVITATION",
}


@frozen
class Invitation:
    """cluster_id: pins the cluster's authority.

    addresses: of the node that answers, or of members that pass the request on to it.
    role, replaces: only for the invited device. The inviting node goes by its own record.
    """

    cluster_id: bytes = field(validator=sized(CLUSTER_ID_BYTES, CLUSTER_ID_BYTES))
    secret: bytes = field(validator=sized(SECRET_BYTES, SECRET_BYTES), repr=False)
    addresses: tuple[str, ...] = ()
    role: str = PEER
    replaces: bool = False

    def __attrs_post_init__(self) -> None:
        if len(self.addresses) > ADDRESSES_MAX or not all(map(ADDRESS.fullmatch, self.addresses)):
            raise ConfigError(f"an invitation holds up to {ADDRESSES_MAX} addresses, in ASCII")

    @property
    def key(self) -> bytes:
        """The pre-shared key of the handshake, 32 bytes."""
        person = b"gossipfl invite"
        hashed = hashlib.blake2b(self.cluster_id, digest_size=32, key=self.secret, person=person)
        return hashed.digest()


def write_invitation(invitation: Invitation) -> str:
    """No shell needs quotes for the text. An ordinary invitation has no words at its end."""
    words = "" if invitation.role == PEER else f"-{invitation.role}"
    if invitation.replaces:
        words += f"-{_REPLACES}"
    body = invitation.cluster_id + invitation.secret + " ".join(invitation.addresses).encode()
    checked = body + words.encode()
    checksum = hashlib.blake2b(checked, digest_size=_CHECKSUM_BYTES, person=b"gfli1").digest()
    return PREFIX + base64.b32encode(body + checksum).decode().rstrip("=").lower() + words


def read_invitation(text: str) -> Invitation:
    """Ignores case, spaces and line breaks. Raises ConfigError, which never quotes the text."""
    if len(text) > TEXT_MAX:
        raise ConfigError(MISTYPED)
    text = "".join(text.split()).lower()
    digits, *words = text.removeprefix(PREFIX).split("-")
    padding = "=" * (-len(digits) % 8)
    secret_end = CLUSTER_ID_BYTES + SECRET_BYTES
    try:
        body = base64.b32decode(digits + padding, casefold=True)[:-_CHECKSUM_BYTES]
        invitation = Invitation(
            cluster_id=body[:CLUSTER_ID_BYTES],
            secret=body[CLUSTER_ID_BYTES:secret_end],
            addresses=tuple(body[secret_end:].decode("ascii").split()),
            role=next((word for word in words if word in ROLES), PEER),
            replaces=_REPLACES in words,
        )
    except ValueError, ConfigError:
        raise ConfigError(MISTYPED) from None
    if write_invitation(invitation) != text:
        raise ConfigError(MISTYPED)
    return invitation


def resembles_invitation(text: str) -> bool:
    """Whether this is meant as an invitation, so that no message may quote it."""
    return _RESEMBLES.search(text[:TEXT_MAX]) is not None
