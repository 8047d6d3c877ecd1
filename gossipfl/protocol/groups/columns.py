"""The rule of `promise.py` for each input: which ones a seat has readings of.

A missing, dead or stuck sensor gives a constant, which others can guess and subtract from a sum. So
an input is *blank* for a seat that has too few new readings of it, and the seat adds noise to it.
"""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, IndexArray, Mask
from gossipfl.data.dataset import pieces
from gossipfl.data.transforms.statistics import COUNT_MIN
from gossipfl.protocol.groups.promise import GROWTH

# Half of what an edition needs of rows, since sound sensors repeat readings too.
CHANGES_MIN: Final = COUNT_MIN // 2
CHANGES_GROWTH: Final = GROWTH / 2


def count_readings(features: Float32Array, places: IndexArray, inputs: int) -> IndexArray:
    """i64[2, inputs]: readings that differ from the previous one, and from the most usual one.

    A sensor that fails raises the first count in a shuffled sample, and the second one until its
    constant is the most usual reading. So both have to grow.

    features: f32[n, k * inputs], of one machine.  places: those of its summed rows.
    """
    found = np.zeros((2, inputs), np.int64)
    for some in pieces(inputs, len(places)) if len(places) else ():
        values = features[:, -inputs:][places, some]  # windows overlap: only their last row
        found[0, some] = np.count_nonzero(values[1:] != values[:-1], axis=0)
        found[1, some] = len(values) - _longest_runs(np.sort(values, axis=0))
    return found


def _longest_runs(values: Float32Array) -> IndexArray:
    places = np.arange(len(values))[:, None]
    starts = np.where(values != np.roll(values, 1, axis=0), places, 0)
    found: IndexArray = (places - np.maximum.accumulate(starts)).max(axis=0) + 1
    return found


def find_blank(counted: bytes, readings: IndexArray) -> Mask:
    """bool[inputs].  counted: the result of the last `recount`, or empty."""
    then = _unpacked(counted, readings)
    found: Mask = (readings - then < np.maximum(CHANGES_MIN, CHANGES_GROWTH * then)).any(axis=0)
    return found


def recount(counted: bytes, readings: IndexArray, blank: Mask | bool = False) -> bytes:
    """The readings that are no longer new. Those of blank inputs add up until they are enough."""
    then = _unpacked(counted, readings)
    return np.where(blank, then, np.maximum(then, readings)).astype("<i8").tobytes()


def _unpacked(counted: bytes, like: IndexArray) -> IndexArray:
    return np.frombuffer(counted, "<i8").reshape(like.shape) if counted else np.zeros_like(like)
