"""The counts, sums and products of a batch, by three Gaussian mechanisms.

A row is in one cell, and adds a vector of length 1 at most to each mechanism. The rows of a unit
share a weight of 1. So all cells together cost as much as one.
Each mechanism uses the results of those before it, which costs nothing.
"""

import math
from typing import Final

import numpy as np

from gossipfl.cluster.privacy.noise import RandomBytes, blurred
from gossipfl.cluster.privacy.units import Units
from gossipfl.common.arrays import Float64Array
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


def add_unit_vectors(vectors: Float64Array, weights: Float64Array) -> Float64Array:
    """The weighted sum of f64[n, d], each clipped to length 1. All mechanisms read rows by it."""
    lengths = np.linalg.norm(vectors, axis=1, keepdims=True)
    return np.asarray(weights @ (vectors / np.maximum(lengths, 1)))


def noised_sums(
    cells: Cells,
    rows: Dataset | None,
    cost: float,
    random_bytes: RandomBytes,
    *,
    units: Units | None = None,
    distils: bool = False,
) -> tuple[Float64Array, Float64Array]:
    """Estimates `Cells.add_up` for this cost of each unit, as mu squared.

    The second result f64[cells] has the counts, also those that are too small for sums.
    rows, units: see `PrivateLearner.begin_batch`.
    distils: whether the batch rehearses the model's values instead of drawn ones.
    """
    sums = np.zeros(cells.shape)
    sigma = 1 / math.sqrt(COUNT_SHARE * cost)
    threshold = RANGE_THRESHOLD if cells.has_values else CLASS_THRESHOLD
    parts = _divide(cells, rows, units)
    exact = np.hstack([add_unit_vectors(np.ones((len(x), 1)), weights) for x, weights in parts])
    counts = blurred(exact, sigma, random_bytes)
    for cell, ((scores, weights), count) in enumerate(zip(parts, counts, strict=True)):
        if count < threshold * sigma:
            continue
        middle, unit = _frame_of(cells, cell)
        framed = (scores - middle) / unit
        mean, _ = _noised_mean(framed, weights, count, SUM_SHARE * cost, random_bytes)
        products = cells.products(framed - mean)
        covariances, noise = _noised_mean(
            products, weights, count, PRODUCT_SHARE * cost, random_bytes
        )
        covariances = _plausible(cells, covariances, noise) * cells.products(unit)
        centre = middle + unit * mean
        sums[cell] = count * np.hstack([1, centre, covariances + cells.products(centre)])
    # Drawn values are coarse, so a small batch should rather not seem to lack a range.
    unseen = sigma if cells.has_values and not distils else 0.0
    return sums, np.where(counts > COUNT_THRESHOLD * sigma, counts, unseen)


def _divide(
    cells: Cells, rows: Dataset | None, units: Units | None
) -> list[tuple[Float64Array, Float64Array]]:
    """For each cell, the scores f64[n, width] and the weights f64[n] of its rows."""
    if rows is None:
        return [(np.zeros((0, cells.width)), np.zeros(0))] * cells.shape[0]
    scores, places = cells.locate(rows)
    weights = (units or Units.rows(len(rows))).weights
    return [(scores[places == cell], weights[places == cell]) for cell in range(cells.shape[0])]


def _frame_of(cells: Cells, cell: int) -> tuple[Float64Array, Float64Array]:
    """The origin and the unit f64[width] with which the range of a cell is from -1 to 1."""
    middle = np.zeros(cells.width)
    unit = np.ones(cells.width)
    if cells.has_values:
        low, high = EDGES[cell : cell + 2]
        middle[cells.inputs] = (low + high) / 2
        unit[cells.inputs] = (high - low) / 2
    return middle, unit


def _noised_mean(
    vectors: Float64Array,
    weights: Float64Array,
    count: float,
    cost: float,
    random_bytes: RandomBytes,
) -> tuple[Float64Array, float]:
    """The mean of f64[n, d], and the deviation of its noise.  count: the noised total weight."""
    sigma = 1 / math.sqrt(cost)
    usual = math.sqrt(vectors.shape[1])
    lengths = math.sqrt(USUAL_NOISE * count / (sigma * usual))
    limit = usual * min(max(lengths, 1), LENGTHS_MAX)
    total = blurred(add_unit_vectors(vectors / limit, weights), sigma, random_bytes)
    return total * limit / count, sigma * limit / count


def _plausible(cells: Cells, covariances: Float64Array, noise: float) -> Float64Array:
    """Shrinks variances towards the usual one, and covariances towards 0, as far as noise asks."""
    variances, others = np.split(covariances, [cells.width])
    trust = USUAL_VARIANCE**2 / (USUAL_VARIANCE**2 + noise**2)
    variances = trust * np.maximum(variances, noise / 2) + (1 - trust) * USUAL_VARIANCE
    others = np.sign(others) * np.maximum(np.abs(others) - noise, 0)
    return np.concatenate([variances, others])
