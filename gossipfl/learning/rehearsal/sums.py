"""Describes rows by counts, sums and products, which add up over devices and over time.

Protected clusters make their summaries from these, after masks or noise. Each row falls into one
cell: its class, or a range of its first value. The cells follow from public numbers alone.
"""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray, solve_ridge
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.coarse import FLOAT32_MAX, round_moments
from gossipfl.learning.rehearsal.summary import NO_CLASS, ROWS_MIN, Summary, find_loadings

# In deviations. The scale can be from a calm week, so the ranges of a value reach far beyond it.
SCORE_MAX: Final = 40.0
_UPPER_EDGES: Final = np.array([0.7, 1.5, 2.5, 4, 7, 12, 20, SCORE_MAX])
EDGES: Final = np.concatenate([-_UPPER_EDGES[::-1], [0], _UPPER_EDGES])
# The products of all pairs of more inputs would make long messages.
PAIRED_INPUTS_MAX: Final = 24
# Of the regression of the slopes, as a share of each input's variance.
PENALTY: Final = 0.02


class Cells:
    """The layout of sums f64[cells, 1 + width + pairs]: the count, the sums and the products.

    width: the number of inputs and values.  shape: of the sums.
    first, second: i64[pairs], the two factors of each product. The squares come first.
    """

    def __init__(
        self, schema: Schema, mean: Float64Array, deviation: Float64Array, *, is_paired: bool
    ) -> None:
        """mean, deviation: f64[inputs], a public scale. Only sums of the same scale add up.

        is_paired: whether narrow rows have the products of all inputs with each other. Otherwise
            they have only their squares, and their products with the first value.
        """
        values = 0 if schema.classes else schema.values
        of_values = np.reshape(schema.target_scale or [(0.0, 1.0)] * values, (-1, 2))
        self.inputs = schema.inputs
        self.width = schema.inputs + values
        self.has_values = values > 0
        self._mean = np.concatenate([mean, of_values[:, 0]])
        self._deviation = np.concatenate([deviation, of_values[:, 1]])
        self._is_paired = is_paired and self.inputs <= PAIRED_INPUTS_MAX
        self.first, self.second = self._find_pairs()
        cells = len(schema.classes) or len(EDGES) - 1
        self.shape = cells, 1 + self.width + len(self.first)

    def _find_pairs(self) -> tuple[IndexArray, IndexArray]:
        every = np.arange(self.width)
        if self._is_paired:
            first, second = np.triu_indices(self.width, 1)
        else:
            first = every[every != self.inputs] if self.has_values else every[:0]
            second = np.full(len(first), self.inputs)
        return np.concatenate([every, first]), np.concatenate([every, second])

    def locate(self, rows: Dataset) -> tuple[Float64Array, IndexArray]:
        """The inputs and values f64[n, width] in deviations, and the cell i64[n] of each row."""
        numbers = np.hstack([rows.features, rows.targets]) if self.has_values else rows.features
        scores = np.clip((numbers - self._mean) / self._deviation, -SCORE_MAX, SCORE_MAX)
        cells = rows.targets
        if self.has_values:
            cells = np.searchsorted(EDGES[1:-1], scores[:, self.inputs]).astype(np.int64)
        return scores, np.asarray(cells, np.int64)

    def cell_of(self, summary: Summary) -> int:
        if not self.has_values:
            return summary.label
        score = (summary.level[0] - self._mean[self.inputs]) / self._deviation[self.inputs]
        return int(np.searchsorted(EDGES[1:-1], score))

    def products(self, scores: Float64Array) -> Float64Array:
        """f64[..., pairs] of f64[..., width]."""
        return np.asarray(scores[..., self.first] * scores[..., self.second])

    def add_up(self, scores: Float64Array, cells: IndexArray) -> Float64Array:
        """The exact sums of located rows. A row adds at most SCORE_MAX squared to a number."""
        sums = np.zeros(self.shape)
        for cell in range(len(sums)):
            inside = scores[cells == cell]
            sums[cell] = np.hstack([len(inside), inside.sum(0), self.products(inside).sum(0)])
        return sums

    def summarise(self, sums: Float64Array) -> list[Summary]:
        """One summary for each cell with ROWS_MIN rows. The sums have to be finite."""
        counted = np.flatnonzero(sums[:, 0] >= ROWS_MIN)
        return [self._summarise_cell(int(cell), sums[cell]) for cell in counted]

    def _summarise_cell(self, cell: int, sums: Float64Array) -> Summary:
        count = int(sums[0])
        centre, products = np.split(sums[1:] / sums[0], [self.width])
        covariances = products - self.products(centre)
        spread = np.sqrt(np.maximum(covariances[: self.width], 0))
        correlations = covariances / np.maximum(self.products(spread), np.finfo(np.float32).eps)
        loadings, slopes = self._relate(np.clip(correlations, -1, 1), count)

        means = np.clip(self._mean + self._deviation * centre, -FLOAT32_MAX, FLOAT32_MAX)
        variances = np.minimum(np.square(self._deviation * spread), FLOAT32_MAX)
        mean, level = np.split(means.astype(np.float32), [self.inputs])
        variance, of_values = np.split(variances.astype(np.float32), [self.inputs])
        mean, variance = round_moments(mean, variance)
        return Summary(
            label=NO_CLASS if self.has_values else cell,
            count=1 << (count.bit_length() - 1),
            mean=mean,
            variance=variance,
            loadings=loadings.astype(np.float32),
            level=level,
            slopes=(slopes * np.sqrt(of_values)[:, None]).astype(np.float32),
        )

    def _relate(self, correlations: Float64Array, count: int) -> tuple[Float64Array, Float64Array]:
        """The loadings, and the slopes in deviations of the values, from those of all pairs."""
        inputs = self.inputs
        if self._is_paired:
            matrix = np.zeros((self.width, self.width))
            matrix[self.first, self.second] = correlations
            matrix[self.second, self.first] = correlations
            of_inputs = matrix[:inputs, :inputs]
            slopes = solve_ridge(of_inputs, matrix[:inputs, inputs:], PENALTY)
            return find_loadings(of_inputs, count).astype(np.float64), slopes.T
        if not self.has_values:
            return np.zeros((0, inputs)), np.zeros((0, inputs))
        # The first value is taken for the only common factor.
        with_value = np.insert(correlations[self.width :], inputs, 1)
        loadings, of_values = np.split(with_value, [inputs])
        weights = loadings / (1 + PENALTY - np.square(loadings))
        return loadings[None], np.outer(of_values, weights / (1 + weights @ loadings))
