"""Recognises faulty readings, and nodes whose statistics consist of faulty readings.

A faulty sensor repeats a code, such as 999 or -127, or returns numbers of the wrong magnitude.
Both are separated from the other readings by an empty range. So readings are sorted by their
distance from the median, and a large jump marks the faults. A jump from distance 0 does not count,
because rare flags are valid. Peaks of sensors that are idle most of the time (rain, light, power)
are valid as well, because they differ from each other.
"""

from collections.abc import Callable
from functools import partial
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.data.dataset import pieces

# At most one of this number of readings is a fault. More frequent numbers are normal for the
# sensor.
ONE_IN: Final = 10
# Codes are at least this many times as far from the median as all valid readings.
JUMP: Final = 6.0
# A sensor has one or two codes. Each can vary by this share, as 6553.5 and 6552.9 do.
CODE_WIDTH: Final = 1e-3
# Readings this many times as far out are faults even if they do not repeat.
BEYOND: Final = 1e5
# A stuck sensor repeats one number, at least this many times as far out as the readings of other
# nodes.
STUCK: Final = 50.0
# A range is known only where this many readings lie close together: within this multiple of the
# range before them. Fewer rows than the last number lie further apart by chance, so it grows.
SEVERAL: Final = 3
CLOSE: Final = 1.0
CLOSE_ROWS: Final = 30

Numbers = NDArray[Any]


def faulty_readings(values: Float32Array, code_width: float = CODE_WIDTH) -> dict[int, Mask]:
    """The faulty readings of f32[n, g]: column -> bool[n], for columns with faults."""
    most = len(values) // ONE_IN
    if not most:
        return {}
    middle = np.empty((values.shape[1], 1), np.float32)
    farthest = np.empty((values.shape[1], most + 1), np.float32)
    for each in pieces(*values.T.shape):
        ordered = np.multiply(values.T[each], np.float32(0.5), order="C")  # avoids overflow
        ordered.sort(axis=1)
        middle[each] = ordered[:, len(values) // 2, None]
        ends = np.concatenate([ordered[:, : most + 1], ordered[:, -most - 1 :]], axis=1)
        farthest[each] = np.sort(np.abs(ends - middle[each]), axis=1)[:, -most - 1 :]
    found = {}
    are_codes = partial(_are_codes, code_width)
    for column in np.flatnonzero(_jumps(farthest.T, JUMP).any(0)).tolist():
        distances = np.abs(values[:, column] * np.float32(0.5) - middle[column])
        faults = distances > _sound_reach(farthest[column], JUMP, are_codes)
        # If hardly any other reading varies, these are the signal and not faults.
        if 0 < 2 * faults.sum() <= np.count_nonzero(distances):
            found[column] = faults
    return found


def extent_of(rows: Float32Array) -> Float64Array:
    """f64[2, width]: the least and the most of f32[n, width], without faults and isolated ends."""
    ascending = np.sort(rows, axis=0)
    extent = _supported_ends(ascending)
    for place, faults in faulty_readings(ascending).items():
        extent[:, place] = _supported_ends(ascending[~faults, place, None])[:, 0]
    return extent


def _supported_ends(ascending: Float32Array) -> Float64Array:
    lowest = -_highest_supported(-ascending[::-1])
    ends: Float64Array = np.stack([lowest, _highest_supported(ascending)])
    return ends


def _highest_supported(ascending: Float32Array) -> Float64Array:
    """f64[width]: the highest of f32[n, width] that has others close below it."""
    count = len(ascending)
    if count < ONE_IN:
        return np.asarray(ascending[-1], np.float64)
    doubtful = max(SEVERAL - 1, count // ONE_IN)
    top = ascending[-doubtful - SEVERAL :][::-1].astype(np.float64)
    readings = top[: doubtful + 1]
    neighbours = top[SEVERAL - 1 :]
    spans = neighbours - ascending[doubtful]
    is_supported = readings - neighbours <= CLOSE * max(1, CLOSE_ROWS / count) * spans
    is_supported |= spans <= 0  # a rare flag is valid
    is_supported[-1] = True
    return np.asarray(readings[is_supported.argmax(0), np.arange(readings.shape[1])])


def faulty_nodes(means: Numbers, deviations: Numbers) -> dict[int, Mask]:
    """Nodes whose statistics should be ignored: group -> bool[k], for groups with such nodes.

    means, deviations: f64[k, g]. A deviation of 0 means that a node's readings are constant.
    """
    sure = len(means) // 2  # more than half of the nodes are assumed to be valid
    distances = np.hypot(deviations, means - np.sort(means, axis=0)[sure])
    ranked = np.sort(distances, axis=0)[sure:]
    found = {}
    for group in np.flatnonzero(_jumps(ranked, STUCK).any(0)).tolist():
        own = distances[:, group]
        moving = own[deviations[:, group] > 0]
        faults = own > _sound_reach(ranked[:, group], STUCK, partial(_is_apart, moving))
        if faults.any():
            found[group] = faults
    return found


def _are_codes(width: float, distances: Numbers) -> bool:
    """Whether each of these ascending distances is like the first one or the last one."""
    gaps = np.minimum(distances - distances[0], distances[-1] - distances)
    return bool((gaps <= width * distances).all())


def _is_apart(others: Numbers, distances: Numbers) -> bool:
    """Whether none of the others lies within these ascending distances."""
    return not ((others >= distances[0]) & (others <= distances[-1])).any()


def _jumps(ranked: Numbers, least: float) -> Mask:
    """Whether each row, except the first, is at least `least` times the previous one.

    Columns are ascending.
    """
    before = ranked[:-1]
    after = ranked[1:]
    found: Mask = (after / least >= before) & (before > 0)
    return found


def _sound_reach(ranked: Numbers, least: float, are_codes: Callable[[Numbers], bool]) -> float:
    """The largest distance of a valid reading.

    ranked: ascending distances.  are_codes: whether the distances between two jumps belong to
    codes.
    """
    end = len(ranked)
    for place in (np.flatnonzero(_jumps(ranked, least))[::-1] + 1).tolist():
        if ranked[place] / BEYOND < ranked[place - 1] and not are_codes(ranked[place:end]):
            break
        end = place
    return float(ranked[end - 1])
