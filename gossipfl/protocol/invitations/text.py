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
_CHECKSUM_BYTES: Final = 4
ADDRESS: Final = re.compile(r"[!-~]{1,300}")
# A typo can be in the prefix too.
_RESEMBLES: Final = re.compile(rf"{PREFIX}|^[^/.]*[a-z2-7]{{40}}[^/.]*$", re.IGNORECASE)


@frozen
class Invitation:
    """cluster_id: pins the cluster's authority.  addresses: of the node that answers."""

    cluster_id: bytes = field(validator=sized(CLUSTER_ID_BYTES, CLUSTER_ID_BYTES))
    secret: bytes = field(validator=sized(SECRET_BYTES, SECRET_BYTES), repr=False)
    addresses: tuple[str, ...] = ()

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
    """The text has only letters and digits after its prefix, so no shell needs quotes."""
    body = invitation.cluster_id + invitation.secret + " ".join(invitation.addresses).encode()
    checksum = hashlib.blake2b(body, digest_size=_CHECKSUM_BYTES, person=b"gfli1").digest()
    return PREFIX + base64.b32encode(body + checksum).decode().rstrip("=").lower()


def read_invitation(text: str) -> Invitation:
    """Ignores case, spaces and line breaks. Raises ConfigError, which never quotes the text."""
    if len(text) > TEXT_MAX:
        raise ConfigError(MISTYPED)
    text = "".join(text.split()).lower()
    digits = text.removeprefix(PREFIX)
    padding = "=" * (-len(digits) % 8)
    secret_end = CLUSTER_ID_BYTES + SECRET_BYTES
    try:
        body = base64.b32decode(digits + padding, casefold=True)[:-_CHECKSUM_BYTES]
        invitation = Invitation(
            cluster_id=body[:CLUSTER_ID_BYTES],
            secret=body[CLUSTER_ID_BYTES:secret_end],
            addresses=tuple(body[secret_end:].decode("ascii").split()),
        )
    except (ValueError, ConfigError):
        raise ConfigError(MISTYPED) from None
    if write_invitation(invitation) != text:
        raise ConfigError(MISTYPED)
    return invitation


def resembles_invitation(text: str) -> bool:
    """Whether this is meant as an invitation, so that no message may quote it."""
    return _RESEMBLES.search(text[:TEXT_MAX]) is not None
