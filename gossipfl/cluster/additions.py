"""What a definition lacks for one device. Only holders of the authority key read it."""

from collections.abc import Mapping
from typing import Final

import msgpack
from attrs import Factory, frozen
from nacl.exceptions import CryptoError
from nacl.public import PrivateKey, PublicKey, SealedBox

from gossipfl.cluster.offer import NAME_MAX, decode_offer, encode_offer
from gossipfl.data.recipe import STEP_MAX_S, STEP_MIN_S
from gossipfl.data.schema_inference.outline import (
    END_MAX,
    WORD_MAX,
    ColumnOutline,
    Outline,
    Range,
    is_word,
)
from gossipfl.errors import RemoteProtocolError
from gossipfl.protocol.security.identity import DeviceKey

SEALED_MAX: Final = 30_000
# Of the classes of one target, of new columns, and of lacking ones.
NAMES_MAX: Final = 100
COLUMN_BYTES_MAX: Final = 12_000

Ratios = Mapping[str, tuple[float, float]]


@frozen(kw_only=True)
class Additions:
    """classes: the device's labels that are no classes yet, by the name of their column.

    columns: its sensors that are no inputs yet.  lacking: the inputs for which it has no sensor.
    texts: those of each input that it does not have yet, the most frequent first.
    ranges: of the targets that have outgrown their scale.
    own_texts: the plain forms of its opaque names, for the device's log. They are not sent.
    history: for each task that it has tested, the half-life and `HistoryGain.ratio`. With
        None, it is unknown whether the device can compute running means.
    """

    classes: Mapping[str, tuple[str, ...]] = Factory(dict)
    columns: tuple[ColumnOutline, ...] = ()
    lacking: tuple[str, ...] = ()
    texts: Mapping[str, tuple[str, ...]] = Factory(dict)
    ranges: Mapping[str, Range] = Factory(dict)
    own_texts: tuple[str, ...] = ()
    history: Ratios | None = None

    @property
    def names(self) -> frozenset[str]:
        """What is asked for. Unlike the ranges, it does not change with each row."""
        listed = (*self.classes.items(), *self.texts.items())
        words = (f"{name}={word}" for name, own in listed for word in own)
        columns = (each.name for each in self.columns)
        return frozenset((*words, *columns, *self.lacking, *self.ranges))


def seal_additions(additions: Additions, reader: bytes) -> bytes:
    """Encrypted for this public key. What exceeds SEALED_MAX bytes is left for a later request."""
    most = NAMES_MAX
    while True:
        classes = {name: own[:most] for name, own in additions.classes.items()}
        offer = encode_offer(Outline(columns=additions.columns[:most]), COLUMN_BYTES_MAX)
        texts = {name: own[:most] for name, own in [*additions.texts.items()][:most]}
        ranges = dict([*additions.ranges.items()][:most])
        lacking = additions.lacking[:most]
        packed = msgpack.packb((classes, offer, lacking, texts, ranges, additions.history))
        sealed = bytes(SealedBox(PublicKey(reader)).encrypt(packed))
        if len(sealed) <= SEALED_MAX or not most:
            return sealed
        most //= 2


def open_additions(sealed: bytes, key: DeviceKey) -> Additions:
    """Later releases can append fields. Raises RemoteProtocolError."""
    try:
        packed = SealedBox(PrivateKey(key.secret)).decrypt(sealed)
        classes, offer, lacking, texts, ranges, *later = msgpack.unpackb(packed, use_list=False)
        history = _read_ratios(*later)
        _check_words(classes)
        _check_words(texts)
        _check_names(lacking, NAME_MAX)
        _check_ranges(ranges)
        columns = decode_offer(offer).columns[:NAMES_MAX]
    except CryptoError, ValueError, TypeError, msgpack.UnpackException:
        raise RemoteProtocolError("sent a malformed list of classes and columns") from None
    return Additions(
        classes=classes,
        columns=columns,
        lacking=lacking,
        texts=texts,
        ranges=ranges,
        history=history,
    )


def _read_ratios(ratios: object = None, *_: object) -> Ratios | None:
    """Anything but a map means that there are none."""
    if not isinstance(ratios, dict):
        return None
    for half_life_s, ratio in ratios.values():
        if not (STEP_MIN_S <= half_life_s <= STEP_MAX_S and 0 <= ratio <= END_MAX):
            raise ValueError
    return ratios


def _check_words(by_column: object) -> None:
    if not isinstance(by_column, dict):
        raise TypeError
    _check_names(tuple(by_column), NAME_MAX)
    for words in by_column.values():
        _check_names(words, WORD_MAX)


def _check_ranges(ranges: object) -> None:
    if not isinstance(ranges, dict):
        raise TypeError
    _check_names(tuple(ranges), NAME_MAX)
    for low, high in ranges.values():
        if not -END_MAX <= low <= high <= END_MAX:
            raise ValueError


def _check_names(names: object, length_max: int) -> None:
    if not isinstance(names, tuple) or len(names) > NAMES_MAX:
        raise ValueError
    if not all(is_word(name, length_max) for name in names):
        raise ValueError
