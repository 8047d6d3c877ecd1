"""Requests the summaries of a chip, one message in each round, and validates them."""

import math
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.data.transforms.coarse import FLOAT32_MAX, round_moments
from gossipfl.errors import RemoteProtocolError
from gossipfl.learning.rehearsal.summary import NO_CLASS, ROWS_MIN, Summary
from gossipfl.protocol.devices.messages import NO_SUMMARY, SummaryPart

# The leaves of a chip's regression tree.
VALUE_GROUPS: Final = 8
# Rounds between two passes, for each message of a pass. A full ring of samples keeps its count, so
# only a pass finds a new class in it.
PAUSE_ROUNDS: Final = 15
FLOAT_BYTES: Final = 4


class Survey:
    """Passes through the groups of one chip. A request is repeated until it is answered."""

    def __init__(self, *, inputs: int, classes: int, values: int, message_max: int) -> None:
        """classes, values: their numbers, of which one is 0."""
        self.message_max = message_max
        self._inputs = inputs
        self._values = values
        room = (message_max - 1 - SummaryPart.LAYOUT.size) // FLOAT_BYTES
        self._size = 2 * inputs + values * (1 + inputs)
        self._room = room if values else room // 2 * 2
        self._parts = math.ceil(self._size / self._room)
        groups = min(classes, NO_SUMMARY // self._parts)
        if values and self._parts == 1:
            groups = VALUE_GROUPS
        self._messages = groups * self._parts
        self._next = 0
        self._received: list[Float32Array] = []
        self._paused_rounds = 0
        self._samples = 0

    @property
    def wanted(self) -> int:
        """The number of the message to request, or NO_SUMMARY."""
        return self._next if self._next < self._messages else NO_SUMMARY

    def note_round(self, samples: int) -> None:
        """Begins the next pass after the pause, or when the chip's samples have doubled."""
        if self._next == 0:
            self._samples = samples
        if self.wanted != NO_SUMMARY:
            return
        self._paused_rounds += 1
        if samples >= 2 * self._samples or self._paused_rounds >= PAUSE_ROUNDS * self._messages:
            self._next = 0
            self._paused_rounds = 0

    def take(self, part: SummaryPart) -> Summary | None:
        """The summary that this part completes.

        Raises RemoteProtocolError for an invalid part. The pass then goes on with the next group.
        """
        if part.number != self.wanted:
            return None
        group, place = divmod(part.number, self._parts)
        earlier = self._received
        self._received = []
        self._next = (group + 1) * self._parts
        if part.count < ROWS_MIN:
            return None
        if len(part.content) != FLOAT_BYTES * min(self._room, self._size - place * self._room):
            raise RemoteProtocolError("a summary has a wrong length")
        received = [*earlier, np.frombuffer(part.content, "<f4")]
        if len(received) == self._parts:
            return self._read(group, part.count, np.concatenate(received))
        self._received = received
        self._next = part.number + 1
        return None

    def _read(self, group: int, count: int, numbers: Float32Array) -> Summary | None:
        moments, laws = np.split(numbers, [2 * self._inputs])
        exact_mean, exact_variance = moments.reshape(-1, 2).T
        if not np.isfinite(numbers).all() or (exact_variance < 0).any():
            raise RemoteProtocolError("a summary is not finite, or has a negative variance")
        mean, variance = round_moments(exact_mean, exact_variance)
        if not variance.any():  # only extremes have differed, so the mean is a sample
            return None
        table = laws.reshape(self._values, 1 + self._inputs).astype(np.float64)
        level = table[:, 0] + table[:, 1:] @ (mean.astype(np.float64) - exact_mean)
        slopes = table[:, 1:] * np.sqrt(variance)
        if (np.abs(np.c_[level, slopes]) > FLOAT32_MAX).any():
            raise RemoteProtocolError("the values of a summary are out of range")
        return Summary(
            label=NO_CLASS if self._values else group,
            count=1 << (count.bit_length() - 1),
            mean=mean,
            variance=variance,
            loadings=np.zeros((0, self._inputs), np.float32),
            level=level.astype(np.float32),
            slopes=slopes.astype(np.float32),
        )
