"""The keys of a device. The first one follows from its one-time code, each further one from the
previous.
"""

import base64
import hashlib
from typing import Final

from attrs import field, frozen

from gossipfl.errors import ConfigError, LocalProtocolError

CODE_BYTES: Final = 16
CODE_LETTERS: Final = 26
CHANCE_BYTES: Final = 16
ID_BYTES: Final = 4
KEY_BYTES: Final = 32
EPOCH_MAX: Final = 255


@frozen
class Identity:
    """The id and a key of a device.

    id: the same for all its keys. epoch: number of the key. Epoch 0 is the key from the code, which
        only permits a request for the next one.
    """

    id: bytes
    epoch: int
    key: bytes = field(repr=False)

    def next(self, device: bytes, gateway: bytes) -> Identity:
        """The identity with the next key, derived from random bytes of both ends.

        Raises LocalProtocolError after the last epoch. Then the device must be enrolled again.
        """
        if self.epoch == EPOCH_MAX:
            raise LocalProtocolError("a device's last key cannot be replaced: enrol it again")
        head = self.id + bytes([self.epoch + 1])
        key = _derive(self.key, b"gossipfl nextkey", head + device + gateway, KEY_BYTES)
        return Identity(self.id, self.epoch + 1, key)


def identity_of(code: bytes) -> Identity:
    """The identity of epoch 0 for a code of CODE_BYTES."""
    return Identity(
        _derive(code, b"gossipfl code id", b"", ID_BYTES),
        0,
        _derive(code, b"gossipfl codekey", b"", KEY_BYTES),
    )


def print_code(code: bytes) -> str:
    """The code as text: 26 letters and digits in groups."""
    letters = base64.b32encode(code).decode().rstrip("=").lower()
    return "-".join(letters[i : i + 5] for i in range(0, CODE_LETTERS, 5))


def read_code(text: str) -> bytes:
    """The code in a text. Dashes, spaces and capitals are ignored. Raises ConfigError."""
    letters = text.replace("-", "").replace(" ", "").lower()
    try:
        code = base64.b32decode(letters.upper() + "======")
    except ValueError:
        code = b""
    # The last letter has two unused bits, which must be zero.
    if len(code) != CODE_BYTES or print_code(code).replace("-", "") != letters:
        raise ConfigError(
            "an enrolment code has 26 characters, which are letters or digits from 2 to 7; copy "
            "all of it"
        )
    return code


def _derive(secret: bytes, name: bytes, more: bytes, length: int) -> bytes:
    return hashlib.blake2b(name + more, key=secret, digest_size=length).digest()
