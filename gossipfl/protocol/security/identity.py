"""Device keys: an X25519 key pair created on the device, and the public key as text."""

import base64
import hashlib
from typing import Final

import attrs
from nacl.bindings import crypto_scalarmult, crypto_scalarmult_base
from nacl.hashlib import blake2b

from gossipfl.errors import ConfigError, Untrusted
from gossipfl.protocol.security.fields import check_size
from gossipfl.protocol.security.marks import new_secret

KEY_BYTES = 32
_PREFIX = "gfl1-"
_CHECKSUM_BYTES = 2
_TEXT_CHARS = len(_PREFIX) + 46  # 34 bytes in unpadded base64
_PAIR_PERSON: Final = b"gossipfl pairs"


def _secret(value: bytes) -> bytes:
    check_size("device secret", value, KEY_BYTES, KEY_BYTES)
    return value


@attrs.frozen
class DeviceKey:
    """A device's static key pair of 32 bytes each. The repr hides the secret."""

    secret: bytes = attrs.field(converter=_secret, repr=False)
    public: bytes = attrs.field(init=False)

    @public.default
    def _derive_public(self) -> bytes:
        return crypto_scalarmult_base(self.secret)

    @classmethod
    def generate(cls) -> DeviceKey:
        return cls(new_secret("device key"))


def encode_public(key: bytes) -> str:
    """The public key as text of 51 characters: `gfl1-`, then base64 of the key and a checksum."""
    check_size("public key", key, KEY_BYTES, KEY_BYTES)
    return _PREFIX + base64.urlsafe_b64encode(key + _checksum(key)).decode("ascii").rstrip("=")


def decode_public(text: str) -> bytes:
    """The key of 32 bytes in such a text. Raises ConfigError for a typo."""
    if len(text) != _TEXT_CHARS or not text.startswith(_PREFIX):
        raise ConfigError(
            f"a device key is {_TEXT_CHARS} characters and starts with {_PREFIX}: copy all of it"
        )
    try:
        key = base64.urlsafe_b64decode(text[len(_PREFIX) :] + "==")[:KEY_BYTES]
        intact = encode_public(key) == text  # base64 ignores unknown characters
    except ValueError, ConfigError:
        intact = False
    if not intact:
        raise ConfigError("the device key has a typo: copy it again from the device")
    return key


def peer_id(public: bytes) -> str:
    """A peer's short id: 16 hexadecimal digits of the BLAKE2b-256 hash of its public key."""
    return hashlib.blake2b(public, digest_size=32).hexdigest()[:16]


def _checksum(key: bytes) -> bytes:
    return hashlib.blake2b(key, digest_size=_CHECKSUM_BYTES, person=b"gfl1").digest()


def pair_secret(own: bytes, theirs: bytes, purpose: bytes) -> bytes:
    """32 bytes that only these two devices know. Both derive them, so they are never sent.

    own: the device's secret key. theirs: the other device's public key. purpose: at most 64 bytes;
    other purposes give independent secrets.
    Raises Untrusted for a public key that would give a predictable secret.
    """
    try:
        shared = crypto_scalarmult(own, theirs)
    except RuntimeError:  # the product is zero
        raise Untrusted("a member's public key is not valid") from None
    keys = b"".join(sorted((crypto_scalarmult_base(own), theirs)))
    hashed = blake2b(shared + keys, digest_size=32, key=purpose, person=_PAIR_PERSON)
    return hashed.digest()
