"""Finds the runs of lessons that repeat an earlier run, as when a program teaches its stored rows.

The quick correction and the privacy budget both use it, each with its own length of a run.
"""

import numpy as np

from gossipfl.common.arrays import Mask
from gossipfl.data.known_rows import Keys, mixed


def begin_known_runs(keys: Keys, length: int) -> Mask:
    """bool[n - length + 1]: whether the run that begins at each place has also begun earlier."""
    count = max(0, len(keys) - length + 1)
    runs = keys[:count]
    for step in range(1, length):
        runs = mixed(runs) ^ keys[step : step + count]
    is_known = np.ones(count, np.bool_)
    is_known[np.unique(runs, return_index=True)[1]] = False
    return is_known


def find_repeated_runs(keys: Keys, length: int, may_begin: Mask) -> Mask:
    """bool[n]: the lessons in a run of this length that repeats an earlier one.

    may_begin: bool[n - length + 1], the places at which such a run counts.
    """
    starts = np.flatnonzero(may_begin & begin_known_runs(keys, length))
    is_repeated = np.zeros(len(keys), np.bool_)
    is_repeated[starts[:, None] + np.arange(length)] = True
    return is_repeated
