"""Measures how much each column tells about some values, whatever the shape of their relation."""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray

# The rows are divided into this many groups, by their readings.
GROUPS: Final = 6


def explained_shares(
    ascending: Float64Array, order: IndexArray, values: Float64Array
) -> Float64Array:
    """f64[width]: the share of the variance of f64[n, outputs] that the groups' means explain.

    ascending: f64[n, width], each column sorted.  order: i64[n, width], the rows of these readings.
    Equal readings are in one group.
    """
    count, width = ascending.shape
    numbers = np.arange(count)[:, None]
    is_new = np.diff(ascending, axis=0, prepend=-np.inf) > 0
    ranks = np.maximum.accumulate(numbers * is_new)
    groups = (-(-ranks * GROUPS // count) + (GROUPS + 1) * np.arange(width)).ravel()
    size = (GROUPS + 1) * width
    centred = values - values.mean(0)
    squares = sum(np.square(np.bincount(groups, x[order].ravel(), size)) for x in centred.T)
    of_groups = squares / (np.bincount(groups, minlength=size) + 1)
    explained: Float64Array = of_groups.reshape(width, -1).sum(1) / (
        np.square(centred).sum() + 1e-300
    )
    return explained
