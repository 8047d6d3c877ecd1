"""Interventional Shapley values, as the package shap defines them (Lundberg and Lee 2017).

A column that is left out of a coalition takes its inputs from the rows of a background.
"""

import math
from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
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
        values = _exact(function, row, background, owners, columns)
    else:
        orders = _draw_orders(columns, len(background))
        others = background.repeat(len(orders) // len(background), axis=0)
        gains = np.diff(_walk(function, row, others, orders[:, owners], columns + 1), axis=1)
        values = gains[np.arange(len(orders))[:, None], orders].mean(0)
    # A column that never differs adds nothing, but equal rows of a batch can round differently.
    values[np.bincount(owners, (row != background).any(0)) == 0] = 0
    return values


@lru_cache(4)
def _draw_orders(columns: int, others: int) -> NDArray[np.int16]:
    """[walks, columns]: the turn of each column. Each row of the background has as many walks."""
    rng = np.random.default_rng(0)  # equal questions get equal answers
    orders: list[IndexArray] = []
    for _ in range(others * math.ceil(COALITIONS / (2 * columns))):
        turns = rng.permutation(columns)
        # An order and its reverse together are exact for interactions of two columns.
        orders += turns, columns - 1 - turns
    return np.array(orders, np.int16)


def _walk(
    function: Function, row: Float32Array, others: Float32Array, turns: NDArray[Any], stages: int
) -> Float64Array:
    """f64[walks, stages, k]. In each turn, some inputs change from others to those of the row."""
    limits = np.arange(stages, dtype=turns.dtype)[:, None]
    results = []
    for walks in pieces(len(others), stages * len(row)):
        for part in pieces(stages, len(row)):  # one walk through a long window can be too large
            is_given = turns[walks, None] < limits[part]
            results.append(_mix(function, row, others[walks], is_given))
    return np.concatenate(results).reshape(len(others), stages, -1)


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
    parts = pieces(len(background), is_given.size)
    results = np.concatenate([_mix(function, row, background[part], is_given) for part in parts])
    worth = results.reshape(len(background), len(coalitions), -1).mean(0)
    weights = np.array([1 / (columns * math.comb(columns - 1, size)) for size in range(columns)])
    values = []
    for column in range(columns):
        without = coalitions[~members[:, column]]
        gains = worth[without + 2**column] - worth[without]
        values.append(weights[members[without].sum(1)] @ gains)
    return np.array(values)


def _mix(
    function: Function, row: Float32Array, others: Float32Array, is_given: Mask
) -> Float64Array:
    """f64[others * coalitions, k], in one batch.  is_given: [coalitions, inputs], or one each."""
    return function(np.where(is_given, row, others[:, None]).reshape(-1, len(row)))
