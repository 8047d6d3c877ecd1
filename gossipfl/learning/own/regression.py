"""Ridge regressions of several targets, with several penalties at once."""

from collections.abc import Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask

ROWS_AT_ONCE: Final = 64  # bounds the memory for copies in float64
# A residual is unexplained beyond this multiple of this quantile: four deviations of normal noise.
UNEXPLAINED: Final = 2.5
QUANTILE: Final = 0.9
ROBUST_PENALTY: Final = 1.0
ROBUST_PASSES: Final = 3
# The fewest rows that can confirm others, and the penalty of their regression.
CONFIRMING_ROWS: Final = 8
CONFIRMING_PENALTY: Final = 0.03


@frozen(eq=False)
class Regression:
    """coefficients: f64[penalties, functions, targets].  offsets: f64[penalties, targets]."""

    coefficients: Float64Array
    offsets: Float64Array

    def outputs(self, values: Float32Array) -> Float64Array:
        """f64[penalties, n, targets] for f32[n, functions]."""
        outputs: Float64Array = (
            values @ self.coefficients.astype(np.float32) + self.offsets[:, None]
        )
        return outputs


def regress(
    values: Float32Array,
    targets: Float64Array,
    weights: Float64Array,
    is_old: Mask,
    penalties: Sequence[float],
) -> Regression:
    """Fit f64[n, targets] by the values f32[n, functions] and a level, which is not penalised.

    weights: f64[n] of the rows. Rows with 0 are left out.
    is_old: bool[n], rows that get another level than the result has.
    """
    groups = np.stack([~is_old, is_old]) * weights
    if not groups[0].any():  # the old level is the only one
        groups[0] = groups[1]
    shares = groups / np.maximum(groups.sum(1, keepdims=True), np.finfo(float).tiny)
    middles = shares.astype(np.float32) @ values
    levels = shares @ targets

    def centred(places: IndexArray) -> tuple[Float64Array, Float64Array]:
        group = is_old[places].astype(np.int64)
        roots = np.sqrt(weights[places])[:, None]
        return (values[places] - middles[group]) * roots, (targets[places] - levels[group]) * roots

    used = np.flatnonzero(weights)
    functions = values.shape[1]
    if len(used) < functions:  # the dual form has fewer equations
        rows, wanted = centred(used)
        coefficients = rows.T @ _solve(rows @ rows.T, wanted, penalties)
    else:
        products = np.zeros((functions, functions))
        moments = np.zeros((functions, targets.shape[1]))
        for first in range(0, len(used), ROWS_AT_ONCE):
            rows, wanted = centred(used[first : first + ROWS_AT_ONCE])
            products += rows.T @ rows
            moments += rows.T @ wanted
        coefficients = _solve(products, moments, penalties)
    return Regression(coefficients, levels[0] - middles[0] @ coefficients)


def robust_weights(
    values: Float32Array,
    targets: Float64Array,
    known: Float64Array,
    weights: Float64Array,
    is_old: Mask,
    *,
    has_habits: bool = False,
) -> Float64Array:
    """The weights for `regress`, lowered for rows whose inputs do not explain their targets.

    This is iteratively reweighted least squares, for a loss with logarithmic tails.
    known: f64[n, targets], the answers of another model, which the regression corrects.
    has_habits: whether rows keep their weight if later ones confirm them.
    """
    errors = targets - known
    # A model that gives a rare answer has found a reason in the inputs, even if it falls short.
    is_right = _excess(known - known.mean(0), ~is_old) > 1
    robust = weights
    for _ in range(ROBUST_PASSES):
        regression = regress(values, errors, robust, is_old, [ROBUST_PENALTY])
        residuals = errors - regression.outputs(values)[0]
        if is_old.any():
            residuals[is_old] -= np.average(residuals[is_old], 0, robust[is_old])
        excess = np.where(is_right, 0, _excess(residuals, ~is_old))
        if has_habits and robust is weights:
            is_right |= _find_confirmed(values, residuals, excess > 1)
            excess[is_right] = 0
        if excess.max() <= 1:
            break
        robust = weights / np.square(np.maximum(excess, 1))
    return robust


def _find_confirmed(values: Float32Array, residuals: Float64Array, is_far: Mask) -> Mask:
    """bool[n]: the far rows of whose residuals f64[n, k] the later rows foresee at least half.

    So a new habit counts, but neither a slip nor a disturbance that has passed.
    """
    is_confirmed = np.zeros_like(is_far)
    count = CONFIRMING_ROWS
    while count < len(values):
        later = slice(-count, None)
        places = np.arange(len(values))[-2 * count : -count]
        places = places[is_far[places]]
        if len(places) and is_far[later].any():
            ones = np.ones(count)
            fit = regress(values[later], residuals[later], ones, ones == 0, [CONFIRMING_PENALTY])
            far = residuals[places]
            left = far - fit.outputs(values[places])[0]
            is_confirmed[places] = np.abs(left).max(1) < np.abs(far).max(1) / 2
        count *= 2
    return is_confirmed


def _excess(deviations: Float64Array, is_counted: Mask) -> Float64Array:
    """f64[n] for f64[n, k]: above 1 where one is far larger than those of the counted rows."""
    sizes = np.abs(deviations)
    usual = np.sort(sizes[is_counted], axis=0)[int(QUANTILE * is_counted.sum())]
    excess: Float64Array = (sizes / np.maximum(UNEXPLAINED * usual, np.finfo(np.float32).eps)).max(
        1
    )
    return excess


def _solve(
    products: Float64Array, wanted: Float64Array, penalties: Sequence[float]
) -> Float64Array:
    """f64[penalties, m, targets]. Changes the diagonal of `products` f64[m, m]."""
    # The addition exceeds the rounding errors, also of inputs that are not standardised.
    diagonal = products.diagonal() * (1 + 1e-9)
    solutions = []
    for penalty in penalties:
        np.fill_diagonal(products, diagonal + penalty)
        solutions.append(np.linalg.solve(products, wanted))
    return np.array(solutions)
