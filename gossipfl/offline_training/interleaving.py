"""Finds validation rows that a model can answer from their neighbours in the file."""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.data.dataset import Dataset
from gossipfl.data.sampling.block import ends_with_newest

# Neighbours are alike if their squared distance is below this share of that of any two rows. That
# is an autocorrelation above 0.75.
NEAR: Final = 0.25
# Fewer pairs of rows are alike by chance, and more only take time.
PAIRS_MIN: Final = 15
PAIRS_MAX: Final = 500
FLATTERED: Final = (
    "successive rows are alike and validation rows lie between training rows, so new rows can be "
    "predicted far worse; judge the model by a file of later rows, with --test"
)


def is_flattered(rows: Dataset, kept: IndexArray, held: IndexArray) -> bool:
    """Whether held-out rows resemble the next training row, in a target and in an input."""
    before = held[np.isin(held + 1, kept)]
    if len(before) < max(PAIRS_MIN, len(held) / 2) or not ends_with_newest(rows):
        return False
    before = before[:: 1 + len(before) // PAIRS_MAX]
    pairs = np.stack([before, before + 1])
    inputs = rows.features[pairs].astype(np.float64)
    targets = rows.targets[pairs]
    if not rows.classification:
        return _has_smooth_column(targets.astype(np.float64)) and _has_smooth_column(inputs)
    classes = np.unique(targets.ravel())
    for label in classes:  # what all rows of a class share also holds for new ones
        inputs[targets == label] -= inputs[targets == label].mean(axis=0)
    one_hot = (targets[..., None] == classes).astype(np.float64)
    return _has_smooth_column(one_hot) and _has_smooth_column(inputs)


def _has_smooth_column(pairs: Float64Array) -> bool:
    """pairs: f64[2, n, k], rows and their successors."""
    of_neighbours = np.square(pairs[0] - pairs[1]).mean(axis=0)
    of_any_two = 2 * pairs.var(axis=(0, 1))
    return bool((of_neighbours < NEAR * of_any_two).any())
