"""Keys of a device.

The first is derived from its code, and each further one from its predecessor.
"""

from gossipfl_device.blake2b import blake2b

CHANCE_BYTES = 16
ID_BYTES = 4
KEY_BYTES = 32
IDENTITY_BYTES = ID_BYTES + 1 + KEY_BYTES
EPOCH_MAX = 255
_CODE_LETTERS = 26
_LETTERS = "abcdefghijklmnopqrstuvwxyz234567"


class Identity:
    """Id and key of a device.

    id: stays the same for all keys.
    epoch: number of the key. Key 0 comes from the code, and only serves to request key 1.
    """

    def __init__(self, id: bytes, epoch: int, key: bytes) -> None:
        self.id = id
        self.epoch = epoch
        self.key = key

    def next(self, device: bytes, gateway: bytes) -> "Identity":
        """The identity with the next key, from random bytes of both ends."""
        head = self.id + bytes([self.epoch + 1])
        parts = (b"gossipfl nextkey", head, device, gateway)
        return Identity(self.id, self.epoch + 1, blake2b(KEY_BYTES, parts, self.key))

    def encode(self) -> bytes:
        """The bytes for the device's own storage."""
        return self.id + bytes([self.epoch]) + self.key


def decode_identity(content: bytes) -> Identity:
    """The reverse of `encode`. Raises ValueError."""
    if len(content) != IDENTITY_BYTES:
        raise ValueError("no identity")
    return Identity(content[:ID_BYTES], content[ID_BYTES], content[ID_BYTES + 1 :])


def first_identity(code: str) -> Identity:
    """Derives the identity from a code.

    Dashes, spaces and capitals are ignored. Raises ValueError if the code is invalid.
    """
    secret = _read_code(code)
    id_ = blake2b(ID_BYTES, (b"gossipfl code id",), secret)
    return Identity(id_, 0, blake2b(KEY_BYTES, (b"gossipfl codekey",), secret))


def _read_code(code: str) -> bytes:
    letters = code.replace("-", "").replace(" ", "").lower()
    number = 0
    for letter in letters:
        number = number << 5 | max(0, _LETTERS.find(letter))
    # 26 letters have two bits more than 16 bytes. These must be zero.
    if len(letters) != _CODE_LETTERS or number & 3 or any(c not in _LETTERS for c in letters):
        raise ValueError("an enrolment code is 26 letters and digits from 2 to 7; copy it whole")
    return (number >> 2).to_bytes(16, "big")
