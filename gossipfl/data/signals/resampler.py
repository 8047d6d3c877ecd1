"""Changes the sample rate of a signal, block by block."""

from fractions import Fraction
from functools import lru_cache
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.errors import DataError

# Zero crossings on each side of the filter, and the shape of its Kaiser window: 80 dB of damping.
CROSSINGS: Final = 32
KAISER_BETA: Final = 8.0
# The filter halves waves at this share of the lower Nyquist frequency.
CUTOFF: Final = 0.96
# The ratio of the rates is rounded to such terms, which changes it by 0.05 % at most.
TERM_MAX: Final = 1024
RATIO_MAX: Final = 256


class Resampler:
    """A polyphase low-pass filter. The result does not depend on how the rows are divided.

    Output row k is at the time k / to_hz. Before and after the signal, its ends are repeated, so
    that an offset such as gravity makes no step. Raises DataError for rates that are too far apart.
    """

    def __init__(self, from_hz: float, to_hz: float) -> None:
        low, high = sorted((from_hz, to_hz))
        if high > RATIO_MAX * low:
            raise DataError(f"has {from_hz:g} Hz, which is too far from the model's {to_hz:g} Hz")
        ratio = Fraction(low / high).limit_denominator(TERM_MAX)
        ratio = ratio if to_hz < from_hz else 1 / ratio
        # Each matrix product makes `up` rows from `down` rows. Small matrices would be slow.
        times = max(1, 64 // max(ratio.numerator, ratio.denominator))
        self._up = times * ratio.numerator
        self._down = times * ratio.denominator
        self._matrix = _filter(self._up, self._down)
        self._margin = (len(self._matrix) - self._down) // 2
        self._rows: Float32Array | None = None
        self._made = 0  # outputs of the first product that were returned before

    def push(self, rows: Float32Array) -> Float32Array:
        """The rows that are complete with f32[n, channels]."""
        if self._up == self._down or not len(rows):
            return rows
        before = rows[:1].repeat(self._margin, 0) if self._rows is None else self._rows
        rows = np.concatenate([before, rows])
        count = max(0, -(-(len(rows) - 2 * self._margin) * self._up // self._down))
        products = count // self._up + 1
        padded = np.zeros((rows.shape[1], products * self._down + 2 * self._margin), np.float32)
        padded[:, : len(rows)] = rows.T
        views = np.lib.stride_tricks.sliding_window_view(padded, len(self._matrix), axis=1)
        found: Float32Array = np.ascontiguousarray(views[:, :: self._down]) @ self._matrix
        found = found.reshape(rows.shape[1], -1).T[self._made : count]
        self._rows = rows[count // self._up * self._down :]
        self._made = count % self._up
        return found

    def finish(self) -> Float32Array | None:
        """The last rows, after the end of the signal. None if there are none."""
        return None if self._rows is None else self.push(self._rows[-1:].repeat(self._margin, 0))


@lru_cache(maxsize=4)
def _filter(up: int, down: int) -> Float32Array:
    """f32[margin + down + margin, up]: the weight of each input row in each output row."""
    cutoff = CUTOFF * min(1.0, up / down)
    margin = int(CROSSINGS / cutoff) + 1
    distances = np.arange(-margin, down + margin)[:, None] - np.arange(up) * down / up
    near = np.abs(distances) < margin
    weights = np.zeros_like(distances)
    within = distances[near]
    window = np.i0(KAISER_BETA * np.sqrt(1 - (within / margin) ** 2))
    weights[near] = np.sinc(cutoff * within) * window
    found: Float32Array = (weights / weights.sum(0)).astype(np.float32)
    return found
