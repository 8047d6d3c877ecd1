"""Identifies rows by keys of 64 bits, and finds those that repeat an earlier key.

Nodes store each kind of key, so no function here may change its results.

row_keys      the time and the cells of a table's row. It decides the row's side in the split.
hash_cells    the numbers of a row, in the records of the privacy budget.
lesson_keys   the readings and targets of an example, in the quick layer.
example_keys  these and the moment. It chooses the sample of a day.
"""

import hashlib
from collections.abc import Iterable
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, IndexArray, Mask, begins_run
from gossipfl.data.cells.wallclock import (
    Times,
)
from gossipfl.data.dataset import Dataset, moments_of_rows, pieces
from gossipfl.data.table import Table

Keys = NDArray[np.uint64]
_FIRST_FACTOR: Final = 0xBF58476D1CE4E5B9
_SECOND_FACTOR: Final = 0x94D049BB133111EB


def mixed(numbers: Keys) -> Keys:
    """Distinct pseudo-random numbers u64[n] for distinct inputs: the last step of SplitMix64."""
    if numbers.shape == (1,):  # each operation of NumPy would take longer than all of these
        return np.array([_mixed_number(numbers.item())], np.uint64)
    numbers = (numbers ^ (numbers >> np.uint64(30))) * np.uint64(_FIRST_FACTOR)
    numbers = (numbers ^ (numbers >> np.uint64(27))) * np.uint64(_SECOND_FACTOR)
    return numbers ^ (numbers >> np.uint64(31))


def _mixed_number(number: int) -> int:
    number = (number ^ (number >> 30)) * _FIRST_FACTOR % 2**64
    number = (number ^ (number >> 27)) * _SECOND_FACTOR % 2**64
    return number ^ (number >> 31)


def row_keys(table: Table, times: Times) -> Keys:
    """u64[n], equal for rows with equal times and cells, in any file."""
    keys = mixed((times + 0.0).view(np.uint64))  # -0.0 becomes 0.0
    for column in table.columns:
        if column.kind == "words":
            cells = np.array([*map(text_key, column.words), 0], np.uint64)[column.values]
        else:
            numbers = column.numbers().astype(np.float32) + np.float32(0)
            if not np.isfinite(numbers).all():
                numbers = np.nan_to_num(numbers, nan=np.inf)
            cells = numbers.view(np.uint32).astype(np.uint64)
        # A sum does not depend on the order of the columns.
        keys = keys + mixed(cells ^ np.uint64(text_key(column.name)))
    return mixed(keys)


def text_key(text: str, content: bytes = b"") -> int:
    """The key of a word or a name, or of a recording with its label."""
    digest = hashlib.blake2b(text.encode(errors="replace") + content, digest_size=8).digest()
    return int.from_bytes(digest, "little")


def hash_cells(cells: Float32Array) -> Keys:
    """u64[n] for f32[n, columns]."""
    salts = mixed(np.arange(1, cells.shape[1] + 1, dtype=np.uint64))
    return mixed(_sum_cells(salts, cells + np.float32(0)))  # -0.0 becomes 0.0


def lesson_keys(readings: Float32Array, targets: NDArray[Any]) -> Keys:
    """u64[n]: equal for rows with the same readings and targets."""
    salts = np.arange(readings.shape[1] + targets.shape[1], dtype=np.uint64) << np.uint64(32)
    return _sum_cells(salts, readings, targets)


def _sum_cells(salts: Keys, *blocks: NDArray[Any]) -> Keys:
    """blocks: [n, k], side by side.  salts: one for each of their columns."""
    keys = np.empty(len(blocks[0]), np.uint64)
    for piece in pieces(len(keys), len(salts)):
        cells = np.concatenate([block[piece] for block in blocks], 1, dtype=np.float32)
        keys[piece] = mixed(cells.view(np.uint32) ^ salts).sum(1, dtype=np.uint64)
    return keys


def example_keys(rows: Dataset) -> Keys:
    """u64[n]: equal for examples with the same moment, inputs and targets."""
    return mixed(content_keys(rows) ^ moments_of_rows(rows).copy().view(np.uint64))


def content_keys(rows: Dataset) -> Keys:
    """u64[n]: equal for examples with the same inputs and targets."""
    targets = rows.targets.reshape(len(rows), -1).astype(np.float32)
    return mixed(chain_columns([*rows.present.T, *targets.T], len(rows)))


def chain_columns(columns: Iterable[Float32Array], count: int) -> Keys:
    """u64[count]: equal for rows with the same numbers in these columns."""
    keys = np.ones(count, np.uint64)
    for column in columns:
        keys = mixed(keys) ^ column.copy().view(np.uint32)
    return keys


def first_equal(keys: Keys) -> IndexArray:
    """i64[n]: the first place with the same key."""
    _, firsts, kinds = np.unique(keys, return_index=True, return_inverse=True)
    return np.asarray(firsts[kinds])


def unique_keys(keys: Keys) -> Keys:
    """Unique keys for equal rows, which occur if a clock is coarse.

    They depend on the number of equal rows before.
    """
    order = np.argsort(keys, kind="stable")
    ordered = keys[order]
    begins = begins_run(ordered)
    if begins.all():
        return keys
    places = np.arange(len(keys))
    earlier = places - np.maximum.accumulate(np.where(begins, places, 0))
    found = keys.copy()
    found[order] = np.where(begins, ordered, mixed(ordered + earlier.astype(np.uint64)))
    return found


def begin_known_runs(keys: Keys, length: int) -> Mask:
    """bool[n - length + 1]: whether the run that begins at each place has also begun earlier."""
    count = max(0, len(keys) - length + 1)
    runs = keys[:count]
    for step in range(1, length):
        runs = mixed(runs) ^ keys[step : step + count]
    return np.asarray(first_equal(runs) < np.arange(count))


def find_repeated_runs(keys: Keys, length: int, may_begin: Mask) -> Mask:
    """bool[n]: the lessons in a run of this length that repeats an earlier one.

    The quick correction and the privacy budget each have their own length of a run.
    may_begin: bool[n - length + 1], the places at which such a run counts.
    """
    starts = np.flatnonzero(may_begin & begin_known_runs(keys, length))
    is_repeated = np.zeros(len(keys), np.bool_)
    is_repeated[starts[:, None] + np.arange(length)] = True
    return is_repeated
