"""What a definition lacks for one device. Only holders of the authority key read it."""

from collections.abc import Mapping
from typing import Final

import msgpack
from attrs import Factory, frozen
from nacl.exceptions import CryptoError
from nacl.public import PrivateKey, PublicKey, SealedBox

from gossipfl.cluster.offer import NAME_MAX, decode_offer, encode_offer
from gossipfl.data.schema_inference.outline import WORD_MAX, ColumnOutline, Outline, is_word
from gossipfl.errors import RemoteProtocolError
from gossipfl.protocol.security.identity import DeviceKey

SEALED_MAX: Final = 30_000
# Of the classes of one target, of new columns, and of lacking ones.
NAMES_MAX: Final = 100
COLUMN_BYTES_MAX: Final = 12_000


@frozen(kw_only=True)
class Additions:
    """classes: the device's labels that are no classes yet, by the name of their column.

    columns: its sensors that are no inputs yet.  lacking: the inputs for which it has no sensor.
    """

    classes: Mapping[str, tuple[str, ...]] = Factory(dict)
    columns: tuple[ColumnOutline, ...] = ()
    lacking: tuple[str, ...] = ()

    @property
    def names(self) -> frozenset[str]:
        """Those of all classes and columns. Unlike the ranges, they do not change with each row."""
        labels = (f"{name}={label}" for name, own in self.classes.items() for label in own)
        return frozenset((*labels, *(each.name for each in self.columns), *self.lacking))


def seal_additions(additions: Additions, definer: bytes) -> bytes:
    """Encrypted for this public key. What exceeds SEALED_MAX bytes is left for a later request."""
    most = NAMES_MAX
    while True:
        classes = {name: own[:most] for name, own in additions.classes.items()}
        offer = encode_offer(Outline(columns=additions.columns[:most]), COLUMN_BYTES_MAX)
        packed = msgpack.packb((classes, offer, additions.lacking[:most]))
        sealed = bytes(SealedBox(PublicKey(definer)).encrypt(packed))
        if len(sealed) <= SEALED_MAX or not most:
            return sealed
        most //= 2


def open_additions(sealed: bytes, key: DeviceKey) -> Additions:
    """Later releases can append fields. Raises RemoteProtocolError."""
    try:
        packed = SealedBox(PrivateKey(key.secret)).decrypt(sealed)
        classes, offer, lacking, *_ = msgpack.unpackb(packed, use_list=False)
        if not isinstance(classes, dict):
            raise TypeError
        _check_names(tuple(classes), NAME_MAX)
        _check_names(lacking, NAME_MAX)
        for labels in classes.values():
            _check_names(labels, WORD_MAX)
        columns = decode_offer(offer).columns[:NAMES_MAX]
    except (CryptoError, ValueError, TypeError, msgpack.UnpackException):
        raise RemoteProtocolError("sent a malformed list of classes and columns") from None
    return Additions(classes=classes, columns=columns, lacking=lacking)


def _check_names(names: object, length_max: int) -> None:
    if not isinstance(names, tuple) or len(names) > NAMES_MAX:
        raise ValueError
    if not all(is_word(name, length_max) for name in names):
        raise ValueError
