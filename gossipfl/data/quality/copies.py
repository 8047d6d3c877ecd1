"""Finds the rows that only copy an earlier one, as when a program teaches its history again.

Two equal rows can also be two events, such as a thermostat's setpoint on two evenings. So a row is
a copy only if it is *fine*: chance would hardly bring the same numbers again.
"""

from collections.abc import Iterator
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.data.dataset import Dataset
from gossipfl.data.row_keys import lesson_keys

# Fewer different rows can be the hours of a day, each with two values.
DISTINCT_MIN: Final = 50
# A column with fewer different numbers can follow from the hour, whatever their decimals.
NUMBERS_MIN: Final = 25
# A row is fine if chance would bring it at most this often among all different ones.
CHANCE_MAX: Final = 0.05
# The usual steps of readings within one unit. Tenths of a degree Fahrenheit are 18ths in Celsius.
GRIDS: Final = (1, 2, 4, 10, 16, 18, 100, 1000)
# Readings with more steps than this together, or more than three decimals, hardly recur by chance.
COARSE_MAX: Final = 1000
# A number that a larger share of the different rows have can be a constant, or stand for a gap.
COMMON: Final = 0.1
# Twice the relative rounding error of a float32.
ROUNDING: Final = 2.0**-23


def find_copies(readings: Float32Array, targets: Float64Array) -> Mask:
    """bool[n]: the fine rows that equal an earlier one.  targets: values or codes, f64[n, k]."""
    keys = lesson_keys(readings, targets)
    _, firsts, kinds, counts = np.unique(
        keys, return_index=True, return_inverse=True, return_counts=True
    )
    is_fine = np.zeros(len(firsts), np.bool_)
    if len(firsts) < len(keys):
        is_fine = _have_many_decimals(readings[firsts])
    if len(firsts) >= DISTINCT_MIN and (counts[~is_fine] > 1).any():
        chances = _chances(readings[firsts], counts) * _chances(targets[firsts], counts)
        is_fine |= len(firsts) * chances <= CHANCE_MAX
    is_copy = is_fine[kinds]
    is_copy[firsts] = False
    return np.asarray(is_copy)


def find_copied_rows(rows: Dataset) -> Mask:
    """The same for labelled examples."""
    return find_copies(rows.present, rows.targets.reshape(len(rows), -1).astype(np.float64))


def _chances(rows: Float32Array | Float64Array, counts: IndexArray) -> Float64Array:
    """f64[m]: that of each of these different rows, if the columns were independent.

    counts: how often each has come. A rare number counts as a usual one of its column, because a
    new habit is rare too. A 0 is never a surprise, since machines rest.
    """
    chances = np.ones(len(rows))
    for column, kinds in _free_columns(rows):
        shares = np.bincount(kinds, counts) / counts.sum()
        chances *= np.where(column == 0, 1, np.maximum(shares[kinds], shares @ shares))
    return chances


def _free_columns(
    rows: Float32Array | Float64Array,
) -> Iterator[tuple[Float32Array | Float64Array, IndexArray]]:
    """Each with the codes of its numbers, unless it follows from others, like an hour's sine."""
    codes = [np.unique(column, return_inverse=True)[1] for column in rows.T]
    groups = np.zeros(len(rows), np.int64)  # of the rows that are equal in the columns so far
    for place in sorted(range(len(codes)), key=lambda place: -codes[place].max()):
        count = groups.max() + 1
        if 2 * count <= len(rows):  # any column would seem to follow from smaller groups
            groups = np.unique(groups * len(rows) + codes[place], return_inverse=True)[1]
            if groups.max() < count:
                continue
        yield rows[:, place], codes[place]


def _have_many_decimals(readings: Float32Array) -> Mask:
    """bool[m]: whether the steps of each row's readings exceed COARSE_MAX together."""
    totals = np.ones(len(readings))
    for column in readings.T:
        _, kinds, counts = np.unique(column, return_inverse=True, return_counts=True)
        if len(counts) < NUMBERS_MIN:
            continue
        steps = np.full(len(column), 10 * GRIDS[-1])
        for grid in reversed(GRIDS):
            scaled = grid * column.astype(np.float64)
            steps[np.abs(scaled - scaled.round()) <= ROUNDING * np.abs(scaled)] = grid
        steps[counts[kinds] > COMMON * len(column)] = 1
        totals = np.minimum(totals * steps, 10 * COARSE_MAX)
    return totals > COARSE_MAX
