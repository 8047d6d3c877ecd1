"""Prediction intervals around forecasts, from the errors of earlier ones.

An error counts in units of how much that time of the day has varied. So the errors of one device
also suit others, and their counts can be added.
"""

import math
from collections.abc import Iterable
from typing import Final

import msgpack
import numpy as np
from attrs import field, frozen

from gossipfl.common.arrays import Float64Array, pack_floats

BINS: Final = 64
# Narrow near 0, and up to 12 spreads.
EDGES: Final = np.sinh(np.linspace(-3.2, 3.2, BINS - 1))
LIMITS: Final = np.concatenate([[EDGES[0] * 1.3], EDGES, [EDGES[-1] * 1.3]])
COUNT_MAX: Final = 2.0**40
# Weight of the operator's errors beside the own ones, which are of few days
# (scripts/bench/forecasting).
OTHERS: Final = 2.0
LEVEL: Final = 90.0


def count_errors(scores: Float64Array) -> Float64Array:
    """f64[BINS]: the number of errors in each bin."""
    known = scores[np.isfinite(scores)]
    return np.bincount(np.searchsorted(EDGES, known), minlength=BINS).astype(np.float64)


def quantile(counts: Float64Array, share: float) -> float:
    """The error below which this share lies, linear within a bin."""
    return float(np.interp(share, _below(counts) / counts.sum(), LIMITS))


def _below(counts: Float64Array) -> Float64Array:
    """The number of errors below each of LIMITS."""
    return np.concatenate([[0], np.cumsum(counts)])


def _counts(values: Iterable[float]) -> Float64Array:
    return np.asarray(values, np.float64)


@frozen(kw_only=True, eq=False)
class Intervals:
    """What a device knows about its forecasts.

    share: of the model's difference from the seasonal baseline that is used, 0 to 1.
    step_counts, day_counts: f64[BINS], counts of the errors of single values, and of the next 24
        hours' sum.
    Raises ValueError for numbers out of range.
    """

    share: float = 1.0
    step_counts: Float64Array = field(converter=_counts)
    day_counts: Float64Array = field(converter=_counts)

    def __attrs_post_init__(self) -> None:
        if not (math.isfinite(self.share) and 0 <= self.share <= 1):
            raise ValueError("a share is 0 to 1")
        for counts in (self.step_counts, self.day_counts):
            if counts.shape != (BINS,) or not ((counts >= 0) & (counts <= COUNT_MAX)).all():
                raise ValueError("counts are not negative")
            if not counts.sum():
                raise ValueError("there are no errors")

    def limits(self, level: float, *, of_day: bool = False) -> tuple[float, float]:
        """Lowest and highest error of an interval that holds `level` percent of the values, and the
        forecast.
        """
        counts = self.day_counts if of_day else self.step_counts
        tail = (1 - level / 100) / 2
        return min(0.0, quantile(counts, tail)), max(0.0, quantile(counts, 1 - tail))

    def encode(self) -> bytes:
        vectors = [pack_floats(each) for each in (self.step_counts, self.day_counts)]
        return bytes(msgpack.packb([float(self.share), *vectors]))


def decode_intervals(packed: bytes) -> Intervals:
    """The reverse of `encode`. Raises ValueError."""
    try:
        share, *vectors = msgpack.unpackb(packed)
        step_counts, day_counts = (np.frombuffer(each, "<f4") for each in vectors)
        return Intervals(share=float(share), step_counts=step_counts, day_counts=day_counts)
    except ValueError, TypeError, OverflowError:
        raise ValueError("not the errors of forecasts") from None


def beside(own: Float64Array, others: Float64Array, size: float = 1.0) -> Float64Array:
    """The own errors with those of others, which count more.

    size: of own errors relative to those of others, which are scaled to it.
    """
    if not others.sum():
        return own
    made = np.diff(np.interp(LIMITS / size, LIMITS, _below(others) / others.sum()))
    return np.asarray(own + made * max(1.0, OTHERS * float(own.sum())))
