"""Finds readings far from the bulk of a column, and tells states of a machine from faults.

Each sorted column is cut at wide gaps. `train` drops the windows of the groups that are faults
before it measures any scale. A node's model still trains on those of the first day. Each other
group becomes a state.
"""

from collections.abc import Iterator
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.tasks.anomaly_detection.detectors.scores import resolution

# Fewer readings have no bulk.
ROWS_MIN: Final = 50
# A gap separates far readings if it exceeds the bulk's width, STEPS times the resolution, and
# FLICKER times the median. The share PASSING of the far readings may lie inside the gap.
STEPS: Final = 3.0
FLICKER: Final = 0.05
PASSING: Final = 0.1
# They are rare below this share of the rows, or below ONCE_SHARE if they come only once.
RARE_SHARE: Final = 0.1
ONCE_SHARE: Final = 0.25
# Rows that are further apart belong to different occasions.
APART: Final = 5
# A state comes on this number of occasions, or on LONG_OCCASIONS of LONG_ROWS each.
OCCASIONS: Final = 5
LONG_OCCASIONS: Final = 3
LONG_ROWS: Final = 10
# Single rows are no glitches from this share on, or if their distances vary by less than REGULAR.
FREQUENT: Final = 0.02
REGULAR: Final = 0.1
# One exact value at this number of widths from a bulk that varies is the code of a sensor's error.
CODE_WIDTHS: Final = 10.0
# A machine is idle if the bulk is below this share of the far readings.
IDLE: Final = 0.1


@attrs.frozen(eq=False)
class RareReadings:
    """column: its place.  rows: i64[m], ascending.  values: f64[m].

    is_state: whether they are a way in which the machine works. Otherwise they are faults.
    """

    column: int
    rows: IndexArray
    values: Float64Array
    is_state: bool

    @property
    def occasions(self) -> int:
        return len(_firsts(self.rows))


def find_rare(
    readings: Float32Array, count: int, switches: int, rule: str = ""
) -> list[RareReadings]:
    """The rare readings in rows f32[n, w] in the order of time.

    count: number of columns to search.  switches: number of those that follow them.
    rule: see `Schema.rare`.
    """
    values = readings[:, :count].astype(np.float64)
    groups = [(place, rows) for place, column in enumerate(values.T) for rows in _far(column)]
    far_columns = np.zeros(len(values), np.int64)
    for _, rows in groups:
        far_columns[rows] += 1
    found = []
    for place, rows in groups:
        is_joint = bool(np.median(far_columns[rows]) > 1)
        is_state = _is_switched(readings[:, count : count + switches], rows) or _recurs(
            values[:, place], rows, is_joint=is_joint
        )
        is_state = rule == "normal" if rule else is_state
        found.append(RareReadings(place, rows, values[rows, place], is_state))
    return found


def _far(column: Float64Array) -> Iterator[IndexArray]:
    """The rows of each group of rare readings, above and below the bulk."""
    known = np.sort(column[~np.isnan(column)])
    if len(known) < ROWS_MIN:
        return
    least = max(STEPS * resolution(known), FLICKER * abs(known[len(known) // 2]))
    for sign, ordered in ((1, known), (-1, -known[::-1])):
        cuts = list(_gaps(ordered, least))
        for low, high in zip(cuts, [*cuts[1:], np.inf], strict=False):
            rows = np.flatnonzero((sign * column > low) & (sign * column <= high))
            if 0 < len(rows) < len(known) * (RARE_SHARE if len(_firsts(rows)) > 1 else ONCE_SHARE):
                yield rows


def _gaps(ordered: Float64Array, least: float) -> Iterator[float]:
    """The middle of each gap above the bulk of ascending readings."""
    count = len(ordered)
    inner = int(ONCE_SHARE * count)  # the other end can have far readings, too
    places = np.arange(count - inner - 1, count - 1)
    below = ordered[places]
    above = ordered[places + 1 + (PASSING * (count - places)).astype(int)]
    is_gap = above - below > np.maximum(below - ordered[inner], least)
    last = -np.inf
    for low, high in zip(below[is_gap], above[is_gap], strict=True):
        if low > last:
            last = high
            yield float(low + high) / 2


def _firsts(rows: IndexArray) -> IndexArray:
    """The first row of each occasion."""
    return rows[np.diff(rows, prepend=-np.inf) > APART]


def _is_switched(switches: Float32Array, rows: IndexArray) -> bool:
    """Whether a switch has a position of its own in these rows."""
    is_same: Mask = switches == np.median(switches[rows], axis=0)
    return bool((is_same[rows].sum(axis=0) > np.maximum(is_same.sum(axis=0), len(rows)) / 2).any())


def _recurs(column: Float64Array, rows: IndexArray, *, is_joint: bool) -> bool:
    """Whether far readings come back as a machine's do.  is_joint: other columns are far, too."""
    firsts = _firsts(rows)
    values = column[rows]
    length = len(rows) / len(firsts)
    if len(firsts) < (LONG_OCCASIONS if length >= LONG_ROWS else OCCASIONS):
        return False
    bulk = np.delete(column, rows)
    bulk = bulk[~np.isnan(bulk)]
    (low, high) = np.quantile(bulk, [RARE_SHARE, 1 - RARE_SHARE])
    level = np.median(values)
    is_exact = low < high and (values == level).mean() > 0.5
    if is_exact and abs(level) > max(abs(low), abs(high)) + CODE_WIDTHS * (high - low):
        return False
    # The readings of an idle machine only have noise, which crosses their range in a few rows.
    is_flat = high - low <= 2 * np.quantile(np.abs(np.diff(bulk)), 1 - RARE_SHARE)
    is_idle = is_flat and low >= -IDLE * high and high < IDLE * level
    distances = np.diff(firsts)
    is_regular = np.median(np.abs(distances / np.median(distances) - 1)) < REGULAR
    is_usual = is_joint or is_regular or len(rows) >= FREQUENT * len(column)
    return bool(length >= 1.5 or is_idle or (is_usual and not is_exact))
