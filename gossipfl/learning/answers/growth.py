"""Finds the answer from which an error has clearly grown, and that from which it is usual again.

Both are cumulative sums of bounded scores (Page's CUSUM), so single outliers decide nothing.
"""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray

# Values: a squared error counts for the growth above this multiple of the usual one, and at most
# as the second multiple.
TOLERATED: Final = 3.0
CAPPED: Final = 12.0
# Classes: the share of wrong answers may double, but rise at least by the first and at most by the
# second of these.
RISE_MIN: Final = 0.1
RISE_MAX: Final = 0.25
# The sum that decides, for each row of a period. A third of a period with large errors reaches it.
DECISIVE: Final = 0.25
# The shares of wrong answers from which a class is lost, and below which it is regained. They are
# those of its last rows: as many as a period usually has, and at least this number.
LOST: Final = 0.8
REGAINED: Final = 0.5
CLASS_ROWS: Final = 10


def excesses(losses: Float64Array, usual: float, *, is_share: bool) -> Float64Array:
    """f64[n] from -1 to 1: how far each loss is above what is tolerated, for this usual mean."""
    if is_share:
        return losses - usual - float(np.clip(usual, RISE_MIN, RISE_MAX))
    return np.minimum(losses / usual, CAPPED) / CAPPED - TOLERATED / CAPPED


def find_onset(scores: Float64Array, period: int) -> tuple[int, bool]:
    """The place from which the last scores have the largest sum, and whether that decides.

    It is their number if no such sum is positive.  period: the rows of about a day.
    """
    sums = np.cumsum(np.append(scores, 0.0)[::-1])
    length = int(sums.argmax())
    return len(scores) - length, bool(sums[length] >= DECISIVE * period)


def find_lost_class(
    losses: Float64Array, classes: IndexArray, known: IndexArray, period: int, share: float
) -> tuple[int, bool]:
    """Like `find_onset`, for each known class. A small one hardly moves the mean of all losses.

    share: of wrong answers that decides.
    """
    earliest = len(losses)
    for code in known:
        is_class = classes == code
        place, _ = find_onset((losses - REGAINED) * is_class, period)
        rows = max(CLASS_ROWS, period * int(is_class.sum()) // max(1, len(classes)))
        if losses[is_class][-rows:].sum() >= share * rows:
            return place, True
        earliest = min(earliest, place)
    return earliest, False
