"""Describes the rows of a device by statistics, which disclose none of them."""

from collections.abc import Sequence
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.measured.experience import BACKGROUND_ROWS
from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.imputation import Imputer
from gossipfl.data.transforms.steps import UNLIMITED

# Each number of the background is a mean of at least this many readings.
GROUP_ROWS: Final = 10
# An extent is rounded outwards to a grid with at most this many steps in its length.
GRID_STEPS: Final = 32
# The ridge of the imputer, in rows, and the least that keeps float32 accurate.
PENALTY: Final = 3.0
RIDGE_MIN: Final = 0.005
# The table of an imputer grows with the square of the inputs, also in exports for chips.
IMPUTED_MAX: Final = 64


def joined_extent(extents: Sequence[Float64Array]) -> Float32Array:
    """Their union, rounded so that its ends are no readings. NaN is ignored."""
    ends = np.concatenate(extents)
    low = np.fmin.reduce(ends)
    high = np.fmax.reduce(ends)
    step = 2 ** np.ceil(np.log2(np.where(high > low, high - low, 1) / GRID_STEPS))
    rounded = np.array([np.floor(low / step), np.ceil(high / step)]) * step
    limit = UNLIMITED / 2  # its length has to be finite
    return np.asarray(np.clip(np.where(high > low, rounded, low), -limit, limit), np.float32)


def fit_imputer(schema: Schema, rows: Float64Array, extent: Float32Array) -> Imputer | None:
    """None for windows, which hold their last reading, and if nothing can be estimated.

    A model has learnt the gaps of a marked column, so these are not estimated. Neither are those
    with a number from --fill. Recipes up to release 0.8 do not name these, but it is often 0.
    """
    width = schema.present_width
    if schema.inputs != schema.width or not 2 <= width <= min(IMPUTED_MAX, len(rows) // 2):
        return None
    rows = rows[:, :width]
    estimated = np.zeros(width, np.float32)
    for rule, places in zip(schema.rules, schema.places, strict=True):
        means_zero = bool(schema.recipe) and rule.fill + rule.offset == 0
        is_fixed = rule.marked or rule.is_fill_given or means_zero
        estimated[places[0]] = rule.kind in ("number", "flag") and not is_fixed
    if not estimated.any():
        return None
    mean = rows.mean(0)
    deviation = rows.std(0)
    deviation[deviation < np.sqrt(np.finfo(np.float32).tiny)] = 1
    scores = (rows - mean) / deviation
    ridge = max(PENALTY / len(rows), RIDGE_MIN)
    precision = np.linalg.inv(scores.T @ scores / len(rows) + ridge * np.eye(width))
    roots = np.sqrt(precision.diagonal())  # conjugate gradients converge sooner with ones there
    return Imputer(
        mean=mean.astype(np.float32),
        unit=(deviation / roots).astype(np.float32),
        low=extent[0, :width],
        high=extent[1, :width],
        precision=(precision / np.outer(roots, roots)).astype(np.float32),
        estimated=estimated,
    )


def make_background(schema: Schema, rows: Float64Array) -> Float32Array:
    """Made-up rows with about the distributions and the correlations of f64[n, width].

    Each column has the means of its quantiles, in the order of correlated normal draws (Iman and
    Conover 1982).
    """
    groups = min(BACKGROUND_ROWS, 2 ** int(np.log2(len(rows) / GROUP_ROWS)))
    starts = np.arange(groups) * len(rows) // groups
    sizes = np.diff(starts, append=len(rows))[:, None]
    weights = np.random.default_rng(0).standard_normal((len(rows), BACKGROUND_ROWS))
    background = np.empty((BACKGROUND_ROWS, schema.width), np.float32)
    lanes = [*zip(schema.rules, schema.places, strict=True)]
    history = range(schema.present_width, schema.width)
    lanes += [(ColumnRule(), range(place, place + 1)) for place in history]
    for rule, places in lanes:
        lane = rows[:, places.start : places.stop]
        keys: NDArray[np.floating | np.integer] = lane[:, 0]
        if rule.kind == "category":
            keys = lane.argmax(1)
        elif rule.kind == "clock":
            keys = np.arctan2(lane[:, 0], lane[:, 1])
        means = np.add.reduceat(lane[np.argsort(keys, kind="stable")], starts) / sizes
        ranks = np.argsort(np.argsort((keys - keys.mean()) @ weights))
        background[:, places] = means[ranks * groups // BACKGROUND_ROWS]
    return background
