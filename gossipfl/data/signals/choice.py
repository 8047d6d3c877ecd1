"""Chooses the window and the feature extractor of a new model."""

import math
from typing import Final, Literal

import numpy as np

from gossipfl.common.arrays import IndexArray
from gossipfl.data.signals.extractor import ROWS_USUAL

# "auto": the full form if the examples suit it. "auto small": the small one then.
Wanted = Literal["auto", "auto small", "full", "small", "none"]
# Arrays with more columns are usually images.
CHANNELS_USUAL: Final = 32
# Rows of a window if the rate is unknown, and at most.
WINDOW_UNKNOWN: Final = 1024
WINDOW_MAX: Final = 8192


def usual_window(rate_hz: float, longest_rows: float = math.inf) -> int:
    """Rows of a window, a power of two: 128 at 50 Hz, 512 at 1 kHz and 2,048 at 12 kHz.

    It has to span a few strides of a person, or a few turns of a shaft.
    rate_hz: or 0.  longest_rows: upper limit, unless it is below ROWS_USUAL.
    """
    rows = 20 * math.sqrt(max(1, rate_hz)) if rate_hz else WINDOW_UNKNOWN
    longest = max(ROWS_USUAL, min(longest_rows, WINDOW_MAX))
    return max(ROWS_USUAL, 1 << min(round(math.log2(rows)), int(math.log2(longest))))


def is_long(shape: tuple[int, ...]) -> bool:
    """Whether this is the shape of windows for which a feature extractor is the default."""
    return len(shape) == 2 and shape[0] >= ROWS_USUAL and shape[1] <= CHANNELS_USUAL


def spread_over(count: int, most: int = 256) -> IndexArray:
    """The places of a sample of `count` things, at even distances."""
    return np.linspace(0, count - 1, min(count, most)).astype(np.int64)
