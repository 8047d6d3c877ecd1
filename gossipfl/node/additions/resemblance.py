"""Compares a machine's rows of a label with its own rows of a class, and with other devices."""

from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.data.quality.sizes import Lane
from gossipfl.data.recipe import CLASS_ROWS_MIN
from gossipfl.data.table import Column
from gossipfl.data.transforms.coarse import noise_floor
from gossipfl.data.transforms.statistics import Moments

# Rows are apart from this Mahalanobis distance on. A classifier then gets nine tenths right.
APART: Final = 2.5
# Rows that are compared of each side: at most, and next to the change of the labels.
ROWS_MAX: Final = 200
ADJACENT_ROWS: Final = 30
# Added to the correlations, so that nearly equal columns do not magnify a small drift.
RIDGE: Final = 0.1
# An input tells labels apart if they explain this share of its variance.
TELLING: Final = 0.6
# The quantile of those inputs' distances that counts. Among many, a few differ on every machine.
DIFFERING: Final = 0.75


def are_apart(inputs: Sequence[Column], earlier: IndexArray, later: IndexArray) -> bool:
    """Whether two sets of rows clearly have other readings. Too few rows never do.

    A column can drift, so the last of the earlier rows must also be unlike the first later ones.
    """
    if not inputs:
        return False
    rows = np.concatenate([earlier[-ROWS_MAX:], later[:ROWS_MAX]])
    count = min(len(earlier), ROWS_MAX)
    readings = np.concatenate([_as_numbers(each.take(rows)) for each in inputs], axis=1)
    # Raw vibrations differ only in how far they swing.
    swings = np.abs(readings - np.median(readings[:count], axis=0))
    values = np.concatenate([readings, swings], axis=1)
    values = values[:, np.ptp(values, axis=0) > 0]
    if not values.size:
        return False
    first, second = np.split(values, [count])
    residuals = np.concatenate([first - first.mean(0), second - second.mean(0)])
    deviations = np.maximum(residuals.std(0), 1e-3 * values.std(0))
    residuals /= deviations
    width = values.shape[1]
    correlations = residuals.T @ residuals / len(rows)
    correlations += (RIDGE + width / len(rows)) * np.eye(width)

    def differ(before: Float64Array, after: Float64Array) -> bool:
        shift = (after.mean(0) - before.mean(0)) / deviations
        by_chance = width * (1 / len(before) + 1 / len(after))
        return bool(shift @ np.linalg.solve(correlations, shift) > APART**2 + by_chance)

    return differ(first, second) and differ(first[-ADJACENT_ROWS:], second[:ADJACENT_ROWS])


def possible_shares(
    inputs: Mapping[Lane, Column], rows: Mapping[str, IndexArray], others: Sequence[Moments]
) -> dict[str, float]:
    """For each label, the largest share of another device's rows that can be like its rows.

    At most 1 / (1 + z²) of any rows have a mean z deviations away (Cantelli's inequality).
    Only inputs that tell the labels apart count, since the others can differ with the site.
    Empty without such inputs.
    """
    rows = {label: own for label, own in rows.items() if len(own) >= CLASS_ROWS_MIN}
    if len(rows) < 2 or not others:
        return {}
    squares = []
    for lane, column in inputs.items():
        numbers = column.numbers()
        groups = [numbers[own][~column.missing[own]].astype(np.float64) for own in rows.values()]
        if min(map(len, groups)) < CLASS_ROWS_MIN:
            continue
        groups = [np.clip(x, *np.quantile(x, (0.05, 0.95), method="nearest")) for x in groups]
        means = np.array([each.mean() for each in groups])
        variances = np.array([each.var() for each in groups])
        if means.var() <= TELLING * (means.var() + variances.mean()):
            continue
        their_means = np.array([each.mean[lane.place] for each in others], np.float64)
        their_variances = np.array([each.variance[lane.place] for each in others], np.float64)
        # A device that lacks the input has a constant for it.
        varies = np.sqrt(their_variances) > noise_floor(their_means)
        shifts = means[:, None] - lane.offset - their_means
        spreads = variances[:, None] + their_variances
        squares.append(np.divide(shifts**2, spreads, out=np.zeros_like(shifts), where=varies))
    if not squares:
        return {}
    nearest = np.quantile(squares, DIFFERING, axis=0, method="higher").min(axis=1)
    return dict(zip(rows, (1 / (1 + nearest)).tolist(), strict=True))


def _as_numbers(column: Column) -> Float64Array:
    """f64[n, k]: the readings or an indicator of each text, and an indicator of the gaps."""
    gaps = column.missing
    if column.kind == "words" or gaps.all():
        texts = np.unique(column.values[~gaps])
        return np.column_stack([column.values[:, None] == texts, gaps]).astype(np.float64)
    numbers = column.numbers()
    low, middle, high = np.quantile(numbers[~gaps], (0.01, 0.5, 0.99), method="nearest")
    return np.column_stack([np.where(gaps, middle, np.clip(numbers, low, high)), gaps])
