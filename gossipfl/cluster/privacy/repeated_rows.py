"""Finds the rows without dates that repeat others, as in exports that overlap.

The rules are those of repeated_lessons.py, with a file in the place of a call: equal fine readings
are one row, and coarse ones only in a run that repeats an earlier file.
"""

import numpy as np

from gossipfl.cluster.privacy.lesson_marks import RUN, find_first
from gossipfl.cluster.privacy.used_rows import hash_cells
from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.data.dataset import Dataset, files_of, is_time, joined_rows, moments_of_rows
from gossipfl.data.preprocessing.blanks import are_blank
from gossipfl.data.quality.copies import find_copies
from gossipfl.data.quality.repetitions import find_repeated_runs


def find_repetitions(readings: Float32Array, targets: Float64Array, files: Float64Array) -> Mask:
    """bool[n], for rows in the order of their arrival.  targets: f64[n, k]."""
    keys = hash_cells(readings)
    changes = np.cumsum(keys != np.roll(keys, 1))
    # A machine that rests writes the same run into each file.
    is_varied = changes[RUN - 1 :] - changes[: 1 - RUN] >= RUN // 2
    is_from_earlier_file: Mask = files[find_first([keys], [keys])] != files
    is_in_run = find_repeated_runs(keys, RUN, is_varied) & is_from_earlier_file
    # The target makes more rows fine, but a later export can have corrected it.
    is_copy = find_copies(readings, targets) | find_copies(readings, targets[:, :0])
    if np.count_nonzero(is_copy) < RUN:  # within one file, a few equal rows can be chance
        is_copy &= is_from_earlier_file
    return is_in_run | is_copy


def are_repetitions(train: Dataset, held: Dataset | None) -> Mask:
    """bool[n], for the training rows of a machine.  held: its validation rows."""
    if train.stamps is None or is_time(moments_of_rows(train)).all():
        return np.zeros(len(train), np.bool_)
    rows = train if held is None else joined_rows(train, held)
    moments = moments_of_rows(rows)
    order = np.argsort(moments)
    order = order[~(is_time(moments) | are_blank(rows))[order]]
    found = np.zeros(len(rows), np.bool_)
    if order.size:
        targets = rows.targets[order].reshape(len(order), -1).astype(np.float64)
        found[order] = find_repetitions(rows.features[order], targets, files_of(rows)[order])
    return found[: len(train)]
