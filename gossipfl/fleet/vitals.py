"""Vitals: what a node sends about itself while a viewer is linked to it.

A message contains only the values that have changed, so that it is short. It starts with a bit
field that shows which values follow, as a varint. Values 0 to 15 are whole numbers, also as
varints. They are sent plus 1, because 0 means unknown. Later values are bytes after their length.
So nodes skip values that only newer ones know.

All numbers are rounded to what an operator needs, because smaller numbers are shorter.
"""

import math
import struct
from collections.abc import Callable, Iterator, Mapping
from enum import IntEnum, IntFlag
from itertools import islice
from typing import Any, Final

from attrs import evolve, frozen

from gossipfl.errors import RemoteProtocolError
from gossipfl.learning.quality import Basis
from gossipfl.learning.verdicts import Gain, Helped, Verdict

BODY_MAX: Final = 512
# Values from this one on are bytes.
_BYTES_FROM: Final = 16
_PLACES: Final = 35
_NUMBER_MAX: Final = 2**56
_TEXT_MAX: Final = 100
_PAIRS_MAX: Final = 200
# Longest number among the values that are bytes.
_NUMBER_BYTES: Final = 8
# First bytes of the ids of neighbours. In a cluster of 100, two are the same once in a million
# cases.
NEIGHBOUR_BYTES: Final = 4
NEIGHBOURS_MAX: Final = 64
# Unix time of the first minute that `reading_s` can have at its usual place: 1 January 2020.
_FIRST_S: Final = 1_577_836_800
_MINUTE_S: Final = 60
_KIB: Final = 1024
_MIB: Final = 1024 * 1024
_HALF: Final = struct.Struct("<e")
_HALF_BITS: Final = struct.Struct("<H")
_HALF_MAX: Final = 65504.0
_SINGLE_MAX: Final = 3e38
# Verdict and kind of the errors, both errors, rows, classes. The unit follows.
_GAIN: Final = struct.Struct("<BffHB")
_UNIT_MAX: Final = 16
# A gain's field cannot grow, because readers take it to its end. So its basis and range in per cent
# have their own place, where readers ignore further bytes. The first of these is the number of
# ranges of readings, unless that is 0.
_RANGE_PLACE: Final = 32
_RANGE: Final = struct.Struct("<Bhh")
_NO_RANGE: Final = -(2**15)
_BASES: Final[tuple[Basis, ...]] = ("validation", "newest", "last", "recent")
# In anomaly detection: a mark, the verdict, all rows, early ones, spared ones, and words.
_HELPED: Final = struct.Struct("<cBIIIB")
_HELPED_MARK: Final = b"h"
_HELPED_ROWS_MAX: Final = 4 * 10**9
_VERDICTS: Final[tuple[Verdict, ...]] = ("gain", "no gain", "worse", "too few rows")

Codes = Mapping[int, int | bytes]


class Activity(IntEnum):
    """What a node does. Seeds coordinate. Nodes without labels follow the others."""

    STARTING = 0
    TRAINING = 1
    RESTING = 2
    COORDINATING = 3
    FOLLOWING = 4
    RECORDING = 5  # it has no model


class Exchanges(IntEnum):
    """With which nodes a node exchanges models: neighbours, a seed, or none."""

    GOSSIP = 0
    CENTRAL = 1
    ALONE = 2


class Trouble(IntFlag):
    """Problems that a node has noticed itself."""

    NONE = 0
    TRAINING = 1
    DATA_LOST = 2
    FILE_REFUSED = 4
    DISK = 8
    DRIFT = 16
    USELESS = 32
    CLOCK = 64
    UNKNOWN_CLASS = 128
    UNTAUGHT = 256
    COLUMN = 512
    NO_ROWS = 1024
    NO_READINGS = 2048
    DEFINITION = 4096
    SOURCE = 8192
    GROUP = 16384
    TWIN = 32768
    FIRMWARE = 1048576
    ERROR_GROWN = 2**21
    QUESTION = 2**22
    NONSENSE = 2**23
    DOUBT = 2**24
    CHIP = 2**25


# The problems that are alarms. They show when a machine or a home was not in use.
SILENCES: Final = Trouble.NO_ROWS | Trouble.NO_READINGS


@frozen(kw_only=True)
class Vitals:
    """Values that are unknown are None.

    interval_s: the longest time between two messages.
    reading_s: Unix time of the newest reading. accuracy, drift, battery: from 0 to 1.
    naive_error: the error of "the same as now", on a microcontroller that forecasts.
    validation_rows: number of rows behind accuracy and error.
    faulty_rows: number of kept rows that these leave out or limit, if there are any.
    weakest_share: share of its validation rows that the model recognises, for the class with the
        lowest one. The class is not named, because that would say what the device has recorded.
    gain: what the cluster gains it. Classes and ranges are only counted, for the same reason.
    release: number of the newest model release. neighbours: the first bytes of their ids.
    rests_until: what ends the pause of a resting node, such as "the device has external power".
    classes, shares, days, unusual: what its model says. See `predictions_in`.
    silent_s: Unix time since which its rows or a sensor are silent, or 0. Only a viewer gets it.
    group, waits_for: with secure aggregation, the state of its group, and (device, reason) for each
        one that the group waits for. See `explain_group`.
    """

    version: str | None = None
    interval_s: int | None = None
    activity: Activity | None = None
    exchanging: Exchanges | None = None
    troubles: Trouble = Trouble.NONE
    rounds: int | None = None
    exchanges: int | None = None
    sent_bytes: int | None = None
    received_bytes: int | None = None
    reading_s: float | None = None
    accuracy: float | None = None
    error: float | None = None
    naive_error: float | None = None
    loss: float | None = None
    drift: float | None = None
    drift_feature: str | None = None
    release: int | None = None
    release_phase: str | None = None
    battery: float | None = None
    disk_free_bytes: int | None = None
    neighbours: tuple[bytes, ...] = ()
    rests_until: str | None = None
    classes: bytes = b""
    shares: bytes = b""
    days: bytes = b""
    validation_rows: int | None = None
    faulty_rows: int | None = None
    weakest_share: float | None = None
    gain: Gain | None = None
    unusual: bytes = b""
    silent_s: float | None = None
    group: str | None = None
    waits_for: tuple[tuple[str, str], ...] = ()

    def without_silences(self) -> Vitals:
        """Without the values that show when rows arrive, for members that are not viewers."""
        return evolve(self, troubles=self.troubles & ~SILENCES, reading_s=None, silent_s=None)

    def without_rows(self) -> Vitals:
        """Only values that do not depend on the node's rows, for private clusters."""
        public = {name: getattr(self, name) for name in _WITHOUT_ROWS}
        shown = Trouble.DISK | Trouble.CLOCK | Trouble.GROUP | Trouble.TWIN | Trouble.CHIP
        return Vitals(troubles=self.troubles & shown, **public)


# A new value is private until it is listed here.
_WITHOUT_ROWS: Final = (
    *("version", "interval_s", "activity", "exchanging", "rounds", "exchanges", "sent_bytes"),
    *("received_bytes", "release", "release_phase", "battery", "neighbours", "rests_until"),
    *("group", "waits_for"),
)


@frozen
class _Field:
    """How a value is sent.

    place: its number in messages, which never changes.
    """

    place: int
    code: Callable[[Any], int | bytes]
    value: Callable[[Any], Any]


def _whole(place: int, unit: int = 1, first: int = 0) -> _Field:
    return _Field(
        place, lambda value: max(0, int(value - first) // unit), lambda code: code * unit + first
    )


def _share(place: int, steps: int) -> _Field:
    return _Field(
        place,
        lambda value: round(steps * min(1.0, max(0.0, value))),
        lambda code: min(1.0, code / steps),
    )


def _half(place: int) -> _Field:
    """A float with three digits."""

    def code(value: float) -> int:
        (bits,) = _HALF_BITS.unpack(_HALF.pack(min(_HALF_MAX, max(0.0, value))))
        return int(bits)

    def value(code: int) -> float | None:
        (number,) = _HALF.unpack(_HALF_BITS.pack(code & 0x7FFF))
        return float(number) if math.isfinite(number) else None

    return _Field(place, code, value)


def _size(place: int) -> _Field:
    """Bytes, in MiB with two digits. A precise number would change in every message."""

    return _Field(place, lambda value: _two_digits(value // _MIB), lambda code: code * _MIB)


def _two_digits(value: int) -> int:
    """Rounded down, because it rarely changes then."""
    number = max(0, value)
    digits = max(0, len(str(number)) - 2)
    return int(number // 10**digits * 10**digits)


def _in_bytes(field: _Field) -> _Field:
    """A number at one of the places for bytes."""

    def code(value: Any) -> bytes:
        number = int(field.code(value))
        return number.to_bytes(max(1, -(-number.bit_length() // 8)))

    return _Field(field.place, code, lambda code: field.value(int.from_bytes(code[:_NUMBER_BYTES])))


def _minute(code: int) -> float:
    """A Unix time that dates can show."""
    return float(min(code * _MINUTE_S, 2**33))


def _text(place: int) -> _Field:
    return _Field(place, lambda value: value.encode()[:_TEXT_MAX], _readable)


def _kind(place: int, kind: type[IntEnum]) -> _Field:
    return _Field(place, int, lambda code: kind(code) if code in set(kind) else None)


def _readable(code: bytes) -> str:
    """Texts of other nodes must not control a terminal or a page."""
    text = code.decode("utf-8", "replace")
    return "".join(each if each.isprintable() else "?" for each in text)


def _split(code: bytes) -> tuple[bytes, ...]:
    return tuple(
        code[start : start + NEIGHBOUR_BYTES]
        for start in range(0, len(code) - NEIGHBOUR_BYTES + 1, NEIGHBOUR_BYTES)
    )


def _pairs(place: int) -> _Field:
    """Pairs of words. Those that do not fit are left out."""

    def code(pairs: tuple[tuple[str, str], ...]) -> bytes:
        text = "".join(f"{first}={second} " for first, second in pairs)
        return text.encode()[:_PAIRS_MAX].rpartition(b" ")[0]

    def value(code: bytes) -> tuple[tuple[str, str], ...]:
        return tuple(each.partition("=")[::2] for each in _readable(code[:_PAIRS_MAX]).split())

    return _Field(place, code, value)


def _pack_gain(gain: Gain) -> bytes:
    """Errors have three digits, and rows two, so that the value seldom changes."""
    if gain.helped is not None:
        return _pack_helped(gain, gain.helped)
    errors = (math.nan if error is None else error for error in (gain.together, gain.alone))
    rounded = (min(float(f"{error:.3g}"), _SINGLE_MAX) for error in errors)
    kind = 2 * _VERDICTS.index(gain.verdict) + gain.is_share
    counts = min(_two_digits(gain.rows), 65_000), min(gain.classes_from_others_count, 255)
    return _GAIN.pack(kind, *rounded, *counts) + gain.unit.encode()[:_UNIT_MAX]


def _pack_helped(gain: Gain, helped: Helped) -> bytes:
    counts = gain.rows, helped.early, helped.spared
    rounded = (min(_two_digits(count), _HELPED_ROWS_MAX) for count in counts)
    words = min(gain.classes_from_others_count, 255)
    return _HELPED.pack(_HELPED_MARK, _VERDICTS.index(gain.verdict), *rounded, words)


def _unpack_helped(code: bytes) -> Gain | None:
    if len(code) < _HELPED.size or code[1] >= len(_VERDICTS):
        return None
    _, verdict, rows, early, spared, words = _HELPED.unpack_from(code)
    return Gain(
        verdict=_VERDICTS[verdict],
        rows=rows,
        helped=Helped(early, spared),
        classes_from_others_count=words,
    )


def _unpack_gain(code: bytes) -> Gain | None:
    if code.startswith(_HELPED_MARK):
        return _unpack_helped(code)
    if len(code) < _GAIN.size or code[0] // 2 >= len(_VERDICTS):
        return None
    kind, together, alone, rows, classes = _GAIN.unpack_from(code)
    has_errors = all(0 <= error < math.inf for error in (together, alone))
    return Gain(
        verdict=_VERDICTS[kind // 2],
        together=float(f"{together:.3g}") if has_errors else None,
        alone=float(f"{alone:.3g}") if has_errors else None,
        rows=rows,
        is_share=bool(kind % 2),
        unit=_readable(code[_GAIN.size :][:_UNIT_MAX]),
        classes_from_others_count=classes,
    )


def _needs_range_place(gain: Gain) -> bool:
    return gain.most is not None or gain.basis != _BASES[0] or gain.ranges_from_others_count > 0


def _pack_range(gain: Gain) -> bytes:
    ends = (
        _NO_RANGE if end is None else max(round(100 * end), _NO_RANGE + 1)
        for end in (gain.least, gain.most)
    )
    code = _RANGE.pack(_BASES.index(gain.basis), *ends)
    if gain.ranges_from_others_count:
        code += bytes([min(gain.ranges_from_others_count, 255)])
    return code


def _with_range(gain: Gain, code: bytes) -> Gain:
    if len(code) < _RANGE.size or code[0] >= len(_BASES):
        return gain
    basis, least, most = _RANGE.unpack_from(code)
    count = code[_RANGE.size] if len(code) > _RANGE.size else 0
    gain = evolve(gain, basis=_BASES[basis], ranges_from_others_count=count)
    has_range = _NO_RANGE < least <= most <= 100
    return evolve(gain, least=least / 100, most=most / 100) if has_range else gain


# Values that often change come first, because then the bit field is shorter.
_FIELDS: Final = {
    "rounds": _whole(0),
    "exchanges": _whole(1),
    "sent_bytes": _whole(2, _KIB),
    "received_bytes": _whole(3, _KIB),
    "accuracy": _share(4, 1000),
    "loss": _half(5),
    "reading_s": _whole(6, _MINUTE_S, _FIRST_S),
    "error": _half(7),
    "drift": _share(8, 100),
    "activity": _kind(9, Activity),
    "exchanging": _kind(10, Exchanges),
    "troubles": _Field(11, int, lambda code: Trouble(code & sum(Trouble))),
    "battery": _share(12, 100),
    "disk_free_bytes": _size(13),
    "release": _whole(14),
    "interval_s": _whole(15),
    "neighbours": _Field(16, lambda ids: b"".join(ids[:NEIGHBOURS_MAX]), _split),
    "release_phase": _text(17),
    "drift_feature": _text(18),
    "version": _text(19),
    "rests_until": _text(20),
    "classes": _Field(21, bytes, bytes),
    "shares": _Field(22, bytes, bytes),
    "days": _Field(23, bytes, bytes),
    "validation_rows": _in_bytes(_Field(24, _two_digits, int)),
    "weakest_share": _in_bytes(_share(25, 20)),
    "unusual": _Field(26, bytes, bytes),
    "silent_s": _in_bytes(_Field(27, lambda value: int(value) // _MINUTE_S, _minute)),
    "group": _text(28),
    "waits_for": _pairs(29),
    "naive_error": _in_bytes(_half(30)),
    "gain": _Field(31, _pack_gain, _unpack_gain),
    "faulty_rows": _in_bytes(_Field(33, _two_digits, int)),
}
# The time of a reading before _FIRST_S.
_EARLY_READING: Final = _in_bytes(_Field(34, _whole(34, _MINUTE_S).code, _minute))
# A change of these is sent at once.
URGENT: Final = frozenset(
    _FIELDS[name].place
    for name in (
        "activity",
        "exchanging",
        "troubles",
        "release_phase",
        "classes",
        "group",
        "waits_for",
    )
)


# Differs from all codes, so that a message contains every value, also unknown ones.
NOTHING_KNOWN: Final[Codes] = dict.fromkeys(range(_PLACES), -1)


def to_codes(vitals: Vitals) -> dict[int, int | bytes]:
    """The known values as they are sent, by place."""
    found = {}
    for name, each in _FIELDS.items():
        value = getattr(vitals, name)
        if value is not None and value not in ("", (), b""):
            found[each.place] = each.code(value)
    if vitals.reading_s is not None and vitals.reading_s < _FIRST_S:
        found[_EARLY_READING.place] = _EARLY_READING.code(vitals.reading_s)
    gain = vitals.gain
    if gain is not None and _needs_range_place(gain):
        found[_RANGE_PLACE] = _pack_range(gain)
    return found


def from_codes(codes: Codes) -> Vitals:
    """The vitals of a node, from the newest code of each value."""
    fields = {
        name: each.value(codes[each.place]) for name, each in _FIELDS.items() if each.place in codes
    }
    if fields.get("gain") and isinstance(code := codes.get(_RANGE_PLACE), bytes):
        fields["gain"] = _with_range(fields["gain"], code)
    if _EARLY_READING.place in codes and fields.get("reading_s") == _FIRST_S:
        fields["reading_s"] = _EARLY_READING.value(codes[_EARLY_READING.place])
    return Vitals(**fields)


def fitting(codes: Codes, known: Codes) -> Codes:
    """The codes without the last ones, if `encode` would exceed BODY_MAX bytes."""
    while len(encode(codes, known)) > BODY_MAX:
        codes = {place: code for place, code in codes.items() if place != max(codes)}
    return codes


def encode(codes: Codes, known: Codes) -> bytes:
    """A message with the codes that differ from `known`, which the receiver has."""
    places = [each for each in range(_PLACES) if codes.get(each) != known.get(each)]
    body = bytearray(_varint(sum(1 << place for place in places)))
    for place in places:
        code = codes.get(place)
        if isinstance(code, bytes) or place >= _BYTES_FROM:
            content = code if isinstance(code, bytes) else b""
            body += _varint(len(content)) + content
        else:
            body += _varint(0 if code is None else min(code, _NUMBER_MAX) + 1)
    return bytes(body)


def decode(body: bytes, known: Codes) -> dict[int, int | bytes]:
    """The codes after a message. Raises RemoteProtocolError if it is malformed."""
    codes = dict(known)
    rest = iter(body)
    try:
        marked = _read_varint(rest)
        for place in range(marked.bit_length()):
            if marked >> place & 1:
                _take(codes, place, rest)
    except StopIteration:
        raise RemoteProtocolError("sent vitals that are truncated") from None
    return codes


def _take(codes: dict[int, int | bytes], place: int, rest: Iterator[int]) -> None:
    """Read one value. Those that this release does not know are skipped."""
    number = _read_varint(rest)
    code: int | bytes | None = number - 1 if number else None
    if place >= _BYTES_FROM:
        code = bytes(islice(rest, number)) or None
        if number != len(code or b""):
            raise StopIteration
    codes.pop(place, None)
    if code is not None and place < _PLACES:
        codes[place] = code


def _varint(number: int) -> bytes:
    """Seven bits a byte, the lowest first. The highest bit shows that more follow."""
    found = bytearray()
    while number > 0x7F:
        found.append(number & 0x7F | 0x80)
        number >>= 7
    found.append(number)
    return bytes(found)


def _read_varint(rest: Iterator[int]) -> int:
    number = 0
    for shift in range(0, 64, 7):
        byte = next(rest)
        number |= (byte & 0x7F) << shift
        if byte < 0x80:
            return number
    raise RemoteProtocolError("sent vitals with a number that is too long")
