"""The lines of which a correction is made, one for each input and each of its pieces."""

from typing import Final, Self

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.learning.own.lone import CONSTANT, DEVIATION_MIN
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.recipe import Recipe

# Beside its pieces, which are bounded, a column itself counts this much, unless it extrapolates.
COLUMN_FACTOR: Final = 0.3
# If it does, its pieces count this much, because they are flat beyond the rows.
PIECES_FACTOR: Final = 0.3
# The relevance of a column that does not correlate with the targets. It can matter with others.
RELEVANCE_MIN: Final = 0.1


@frozen(eq=False, kw_only=True)
class Basis:
    """means: f32[inputs] of the device.  gains: f32[inputs], the slope of each input's line."""

    means: Float32Array
    gains: Float32Array

    @classmethod
    def measure(
        cls,
        features: Float32Array,
        wanted: Float64Array,
        recipe: Recipe,
        *,
        extrapolates: bool = False,
    ) -> Self:
        """The basis that prefers the columns that correlate with `wanted` f64[n, outputs].

        extrapolates: whether a slope of the device should go on beyond its rows, as for values.
        """
        inputs = features.shape[1]
        columns = recipe.columns(inputs)
        factors = np.ones(inputs, np.float32)
        if extrapolates:
            factors[recipe.readings(inputs) :] = PIECES_FACTOR
        else:
            factors[list(recipe.pieces)] = COLUMN_FACTOR
        means = features.mean(0)
        # The sum of a column's inputs is about its rank, so outliers hardly count.
        ranks = _sum_by_column(features, means, factors, columns)
        spread = ranks.std(0)
        scales = (spread > CONSTANT) / np.maximum(spread, CONSTANT)
        ranks *= scales
        relevance = _relevance(ranks, wanted) * (spread > CONSTANT)
        sizes = np.sqrt(relevance / (relevance.sum() or 1.0)).astype(np.float32)
        lengths = np.sqrt(np.bincount(columns, np.square(factors) * features.var(0)))
        gains = factors * (sizes / np.maximum(lengths, DEVIATION_MIN * recipe.size))[columns]
        return cls(means=means, gains=gains.astype(np.float32))

    def values(self, features: Float32Array) -> Float32Array:
        """f32[n, inputs] of the lines."""
        return (features - self.means) * self.gains

    def term(self, coefficients: Float64Array) -> Term:
        """The function `values(x) @ coefficients`, for f64[inputs, outputs]."""
        slopes = coefficients.T * self.gains
        return Term.linear(slopes, -slopes @ self.means)


def _sum_by_column(
    features: Float32Array, means: Float32Array, factors: Float32Array, columns: IndexArray
) -> Float32Array:
    """f32[n, columns]: the sum of each column's inputs, less their means and times the factors."""
    readings = columns.max() + 1
    sums = (features[:, :readings] - means[:readings]) * factors[:readings]
    if readings < len(columns):
        belongs = (columns[readings:, None] == np.arange(readings)).astype(np.float32)
        sums += features[:, readings:] @ belongs - means[readings:] @ belongs
    return sums


def _relevance(ranks: Float32Array, wanted: Float64Array) -> Float64Array:
    """f64[columns]: the variance of each that the targets explain, divided by the rest."""
    centred = wanted - wanted.mean(0)
    products = centred.T @ centred
    # The votes for classes depend on each other, and a value can be constant.
    np.fill_diagonal(products, products.diagonal() * (1 + 1e-6) + 1e-20)
    moments = centred.T @ ranks
    explained = (moments * np.linalg.solve(products, moments)).sum(0) / len(ranks)
    relevance: Float64Array = RELEVANCE_MIN + explained / (1 + RELEVANCE_MIN / 2 - explained)
    return relevance
