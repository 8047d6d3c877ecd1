"""The counts, sums and products of a batch, by three Gaussian mechanisms.

A row is in one cell, and adds a vector of length 1 at most to each mechanism. So all cells together
cost as much as one. Each mechanism uses the results of those before it, which costs nothing.
"""

import math
from typing import Final

import numpy as np

from gossipfl.cluster.privacy.noise import RandomBytes, blurred
from gossipfl.common.arrays import Exact
from gossipfl.data.dataset import Dataset
from gossipfl.learning.rehearsal.sums import EDGES, Cells

# How the three mechanisms divide the cost.
COUNT_SHARE: Final = 0.2
SUM_SHARE: Final = 0.55
PRODUCT_SHARE: Final = 1 - COUNT_SHARE - SUM_SHARE
# A count below this multiple of its noise stands for an empty cell. Most ranges are empty, and an
# invented one would teach an extreme value.
CLASS_THRESHOLD: Final = 3.5
RANGE_THRESHOLD: Final = 5.0
COUNT_THRESHOLD: Final = 2.0
# Vectors are clipped to their usual length while a mean has this noise, in deviations. With more
# rows, the limit grows up to a multiple of that length.
USUAL_NOISE: Final = 0.15
LENGTHS_MAX: Final = 5.0
# The variance that an input is assumed to have within a cell, give or take as much.
USUAL_VARIANCE: Final = 0.4


def add_unit_vectors(vectors: Exact) -> Exact:
    """The sum of f64[n, d], each clipped to length 1. All three mechanisms read rows by it."""
    lengths = np.linalg.norm(vectors, axis=1, keepdims=True)
    return np.asarray((vectors / np.maximum(lengths, 1)).sum(0))


def noised_sums(
    cells: Cells, rows: Dataset, cost: float, random_bytes: RandomBytes, *, distils: bool = False
) -> tuple[Exact, Exact]:
    """Estimates `Cells.add_up` for this cost of each row, as mu squared.

    The second result f64[cells] has the counts, also those that are too small for sums.
    distils: whether the batch rehearses the model's values instead of drawn ones.
    """
    sums = np.zeros(cells.shape)
    sigma = 1 / math.sqrt(COUNT_SHARE * cost)
    threshold = RANGE_THRESHOLD if cells.has_values else CLASS_THRESHOLD
    parts = cells.divide(rows)
    exact = np.hstack([add_unit_vectors(np.ones((len(scores), 1))) for scores in parts])
    counts = blurred(exact, sigma, random_bytes)
    for cell, (scores, count) in enumerate(zip(parts, counts, strict=True)):
        if count < threshold * sigma:
            continue
        middle, unit = _frame_of(cells, cell)
        framed = (scores - middle) / unit
        mean, _ = _noised_mean(framed, count, SUM_SHARE * cost, random_bytes)
        products = cells.products(framed - mean)
        covariances, noise = _noised_mean(products, count, PRODUCT_SHARE * cost, random_bytes)
        covariances = _plausible(cells, covariances, noise) * cells.products(unit)
        centre = middle + unit * mean
        sums[cell] = count * np.hstack([1, centre, covariances + cells.products(centre)])
    # Drawn values are coarse, so a small batch should rather not seem to lack a range.
    unseen = sigma if cells.has_values and not distils else 0.0
    return sums, np.where(counts > COUNT_THRESHOLD * sigma, counts, unseen)


def _frame_of(cells: Cells, cell: int) -> tuple[Exact, Exact]:
    """The origin and the unit f64[width] with which the range of a cell is from -1 to 1."""
    middle = np.zeros(cells.width)
    unit = np.ones(cells.width)
    if cells.has_values:
        low, high = EDGES[cell : cell + 2]
        middle[cells.inputs] = (low + high) / 2
        unit[cells.inputs] = (high - low) / 2
    return middle, unit


def _noised_mean(
    vectors: Exact, count: float, cost: float, random_bytes: RandomBytes
) -> tuple[Exact, float]:
    """The mean of f64[n, d], and the deviation of its noise.  count: the noised n."""
    sigma = 1 / math.sqrt(cost)
    usual = math.sqrt(vectors.shape[1])
    lengths = math.sqrt(USUAL_NOISE * count / (sigma * usual))
    limit = usual * min(max(lengths, 1), LENGTHS_MAX)
    total = blurred(add_unit_vectors(vectors / limit), sigma, random_bytes)
    return total * limit / count, sigma * limit / count


def _plausible(cells: Cells, covariances: Exact, noise: float) -> Exact:
    """Shrinks variances towards the usual one, and covariances towards 0, as far as noise asks."""
    variances, others = np.split(covariances, [cells.width])
    trust = USUAL_VARIANCE**2 / (USUAL_VARIANCE**2 + noise**2)
    variances = trust * np.maximum(variances, noise / 2) + (1 - trust) * USUAL_VARIANCE
    others = np.sign(others) * np.maximum(np.abs(others) - noise, 0)
    return np.concatenate([variances, others])
