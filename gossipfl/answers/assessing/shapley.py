"""Interventional Shapley values, as the package shap defines them (Lundberg and Lee 2017).

A column that is left out of a coalition takes its inputs from the rows of a background.
"""

import math
from collections.abc import Callable
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.data.dataset import pieces

# Up to this number of columns, all coalitions are evaluated.
EXACT_COLUMNS: Final = 8
# With more, each row of the background gets about as many, from random orders of the columns.
COALITIONS: Final = 2**EXACT_COLUMNS

Function = Callable[[Float32Array], Float64Array]


def shapley_values(
    function: Function, row: Float32Array, background: Float32Array, owners: IndexArray
) -> Float64Array:
    """f64[columns, k]. They add up to the row's result less the mean result of the background.

    function: f64[n, k] for f32[n, inputs].  owners: i64[inputs], the column of each input.
    """
    columns = int(owners.max()) + 1
    if columns <= EXACT_COLUMNS:
        return _exact(function, row, background, owners, columns)
    rng = np.random.default_rng(0)  # equal questions get equal answers
    walks = []
    for other in np.repeat(background, math.ceil(COALITIONS / (2 * columns)), axis=0):
        turns = rng.permutation(columns)
        # An order and its reverse together are exact for interactions of two columns.
        for order in turns, columns - 1 - turns:
            walks.append(_walk(function, row, other, order[owners])[order])
    return np.asarray(np.mean(walks, axis=0))


def _exact(
    function: Function,
    row: Float32Array,
    background: Float32Array,
    owners: IndexArray,
    columns: int,
) -> Float64Array:
    coalitions = np.arange(2**columns)
    members = (coalitions[:, None] >> np.arange(columns)) % 2 == 1
    is_given = members[:, owners]
    worth = np.mean([function(np.where(is_given, row, other)) for other in background], axis=0)
    weights = np.array([1 / (columns * math.comb(columns - 1, size)) for size in range(columns)])
    values = []
    for column in range(columns):
        without = coalitions[~members[:, column]]
        gains = worth[without + 2**column] - worth[without]
        values.append(weights[members[without].sum(1)] @ gains)
    return np.array(values)


def _walk(
    function: Function, row: Float32Array, other: Float32Array, turns: IndexArray
) -> Float64Array:
    """f64[columns, k]: the gain of each turn, in which some inputs change to those of the row."""
    stages = np.arange(turns.max() + 2)[:, None]
    parts = pieces(len(stages), len(row))
    results = [function(np.where(turns < stages[part], row, other)) for part in parts]
    return np.diff(np.concatenate(results), axis=0)
