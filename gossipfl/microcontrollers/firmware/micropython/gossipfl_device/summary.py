"""Describes groups of samples, so that the cluster keeps them when this board is gone.

It follows src/summary.c, which explains the constants.
"""

import struct
from binascii import crc32

from gossipfl_device.messages import SUMMARY
from gossipfl_device.numbers import Vector, is_finite, zeros
from gossipfl_device.rows import Rows, WrongClass

HEAD_BYTES = 4
ROWS_MIN = 10
ROWS_MAX = 32
_SEARCHED_MAX = 2048
_STRIDE = 1_000_003
_CLIPPED = 2


class Group:
    """The samples of one class, for the SUMMARY with this number.  room: bytes of a message."""

    def __init__(self, rows: Rows, number: int, room: int) -> None:
        self._rows = rows
        self._number = number
        width = (room - HEAD_BYTES) // 8
        self._label, part = divmod(number, (rows.inputs + width - 1) // width)
        self._columns = range(part * width, min(rows.inputs, (part + 1) * width))
        self._features = zeros(rows.inputs)
        self._count = 0
        self._places: list[int] = []
        self._weights: list[float] = []

    def write(self, secret: bytes) -> bytes:
        """The message.  secret: ROWS_MAX random bytes, which weight the samples."""
        if not self._find():
            return struct.pack("<BBH", SUMMARY, self._number, 0)
        weights = [0.25 + 1.5 / 255 * byte for byte in secret[: len(self._places)]]
        total = sum(weights)
        self._weights = [weight / total for weight in weights]
        return struct.pack("<BBH", SUMMARY, self._number, self._count) + bytes(self._describe())

    def _describe(self) -> Vector[float]:
        numbers = zeros(0)
        for column in self._columns:
            mean, readings = self._read_column(column)
            numbers.append(mean)
            numbers.append(self._covariance(readings, readings))
        return numbers

    def _read(self, place: int) -> Vector[float]:
        self._rows.read(place, self._features)
        return self._features

    def _contains(self, place: int) -> bool:
        try:
            label = self._rows.read(place, self._features)
        except WrongClass:  # training reports it
            return False
        return label == self._label and is_finite(self._features)

    def _find(self) -> bool:
        """Chooses the samples with the lowest hashes. Returns whether there are enough."""
        total = self._rows.count
        chosen = {}
        self._count = 0
        for i in range(min(total, _SEARCHED_MAX)):
            place = i * _STRIDE % total
            if self._contains(place):
                self._count += 1
                chosen[crc32(self._read(place)) >> 2] = place  # 30 bits need no heap
                if len(chosen) > ROWS_MAX:
                    del chosen[max(chosen)]
        self._places = list(chosen.values())
        self._weights = [1 / len(chosen) for _ in chosen]
        return len(chosen) >= ROWS_MIN

    def _read_column(self, column: int) -> tuple[float, list[float]]:
        """The mean of the clipped readings, and their distances from it."""
        readings = [self._read(place)[column] for place in self._places]
        ordered = sorted(readings)
        low = ordered[_CLIPPED]
        high = ordered[-1 - _CLIPPED]
        readings = [min(max(reading, low), high) - low for reading in readings]
        excess = sum(weight * reading for weight, reading in zip(self._weights, readings))
        return low + excess, [reading - excess for reading in readings]

    def _covariance(self, first: list[float], second: list[float]) -> float:
        return sum(weight * a * b for weight, a, b in zip(self._weights, first, second))
