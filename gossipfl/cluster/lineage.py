"""The signed record of how a definition was made: its options, and the definitions before it.

The earlier definitions show whether two holders of the key have signed without knowing of each
other. The options are kept here too, because a definition can lack a header, or lose to another.
"""

import hashlib
from collections.abc import Iterable
from typing import Final

from attrs import field, frozen
from nacl.exceptions import CryptoError
from nacl.public import PrivateKey, PublicKey, SealedBox

from gossipfl.errors import ConfigError
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.security.fields import check_size, check_whole, pack, sized, unpack
from gossipfl.protocol.security.signed import open_signed

KIND: Final = "lineage"
DIGEST_BYTES: Final = 8
EARLIER_MAX: Final = 32
CHOICES_MAX: Final = 48 * 1024

# The number of a definition, and a digest of its signed form. The higher edition wins.
Edition = tuple[int, bytes]
NO_EDITION: Final[Edition] = (0, bytes(DIGEST_BYTES))


def digest_of(content: bytes) -> bytes:
    return hashlib.blake2b(content, digest_size=DIGEST_BYTES).digest()


def check_edition(edition: Edition) -> None:
    """Raises ConfigError."""
    if not isinstance(edition, tuple) or len(edition) != len(NO_EDITION):
        raise ConfigError("an edition is a number and a digest")
    check_whole("number", edition[0], 0, 2**32 - 1)
    check_size("digest", edition[1], DIGEST_BYTES, DIGEST_BYTES)


@frozen
class Lineage:
    """earlier: the latest editions that the signer knew. Empty if they were not recorded.

    choices: from `seal_choices`.
    """

    edition: Edition
    earlier: tuple[Edition, ...]
    choices: bytes = field(validator=sized(0, CHOICES_MAX), repr=False)
    signed: bytes = field(repr=False)

    def __attrs_post_init__(self) -> None:
        if not isinstance(self.earlier, tuple) or len(self.earlier) > EARLIER_MAX:
            raise ConfigError(f"at most {EARLIER_MAX} earlier editions fit")
        for edition in (self.edition, *self.earlier):
            check_edition(edition)

    def overrules(self, other: Lineage) -> bool:
        """Whether this definition replaces the other one, although its signer did not know it."""
        if not self.earlier or other.edition in self.earlier:
            return False
        return min(self.earlier) < other.edition < self.edition


def seal_choices(authority: Authority, choices: bytes) -> bytes:
    """Encrypts the tasks' options for holders of the key, because they name left-out columns."""
    if not choices:
        return b""
    return bytes(SealedBox(PublicKey(authority.box_key.public)).encrypt(choices))


def unseal_choices(authority: Authority, sealed: bytes) -> bytes:
    """The tasks' options as JSON. Empty if the signer had none, or they were too long."""
    try:
        return bytes(SealedBox(PrivateKey(authority.box_key.secret)).decrypt(sealed))
    except CryptoError, TypeError:
        return b""


def sign_lineage(
    authority: Authority, edition: Edition, earlier: Iterable[Edition], choices: bytes
) -> bytes:
    latest = sorted(set(earlier))[-EARLIER_MAX:]
    fitting = choices if len(choices) <= CHOICES_MAX else b""
    return authority.sign(KIND, pack(edition, latest, fitting))


def open_lineage(signed: bytes, authority: bytes) -> Lineage:
    """Raises Untrusted unless this authority signed it."""

    def make(edition: Edition, earlier: tuple[Edition, ...], choices: bytes) -> Lineage:
        return Lineage(edition, earlier, choices, signed)

    body = open_signed(signed, kind=KIND, authority=authority)
    return unpack(KIND, body, make, ("edition", "earlier", "choices"))
