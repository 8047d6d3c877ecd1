"""Makes up readings beyond those of a device, where no summary says what others have met."""

import math
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Mask, squared_distances
from gossipfl.data.transforms.pieces import UNIT, Pieces

# Of each kind: those that are drawn, and the most that are kept.
PROBES: Final = 1024
KEPT: Final = 128
# In usual distances between the own rows.
APART: Final = 2.0
COMPARED_ROWS: Final = 256
QUANTILES: Final = 65
# In deviations. Further out, the cluster has had too few rows.
REACH: Final = 2.5
# Few rows miss the ends of their range by chance. So it is widened by this many standard errors.
CHANCE: Final = 5.0
# A correlation counts half with this number of rows.
CORRELATED_ROWS: Final = 10


def quantiles_of(table: Pieces) -> Float32Array:
    """f32[QUANTILES, readings] of a cluster, as its knots tell them."""
    shares = np.linspace(0, 1, QUANTILES)
    columns = []
    for knots in table.knots:
        deviations = np.divide(knots, UNIT) if knots else np.array([-REACH, REACH])
        columns.append(np.interp(shares, np.linspace(0, 1, len(deviations)), deviations))
    return np.asarray(table.size * np.clip(columns, -REACH, REACH).T, np.float32)


def draw_probes(own: Float32Array, table: Pieces, quantiles: Float32Array) -> Float32Array:
    """f32[m, inputs]: ranges and combinations that the rows f32[n, inputs] lack."""
    combinations = table.transform(draw_combinations(quantiles)[: 2 * KEPT])
    unmet = combinations[are_apart(combinations, own)]
    return np.concatenate([draw_ranges(own, table, quantiles), unmet[:KEPT]])


def draw_windows(own: Float32Array, channels: int) -> Float32Array:
    """f32[m, inputs]: own windows f32[n, inputs], moved to levels that the device has not met."""
    rng = np.random.default_rng(0)
    windows = own[rng.integers(len(own), size=2 * KEPT)].reshape(2 * KEPT, -1, channels)
    levels = np.clip(rng.standard_normal((2 * KEPT, 1, channels), np.float32), -REACH, REACH)
    moved = (windows - windows.mean(1, keepdims=True) + levels).reshape(2 * KEPT, -1)
    readings = own.reshape(-1, channels)
    is_unmet = ((levels < readings.min(0)) | (levels > readings.max(0))).any((1, 2))
    return np.asarray(moved[is_unmet][:KEPT])


def draw_between(own: Float32Array, table: Pieces) -> Float32Array:
    """f32[n - 1, inputs]: the middles of the successive rows f32[n, inputs]."""
    readings = own[:, : len(table.knots)]
    return table.transform((readings[1:] + readings[:-1]) / np.float32(2))


def are_apart(drawn: Float32Array, own: Float32Array) -> Mask:
    """bool[n]: the drawn rows that are much further from the own rows than these lie apart."""
    compared = own[:: math.ceil(len(own) / COMPARED_ROWS)].astype(np.float64)
    to_nearest = np.sort(squared_distances(compared, compared))[:, 1]
    usual = np.sort(to_nearest)[len(compared) // 2]
    distances = squared_distances(drawn.astype(np.float64), compared).min(1)
    return np.asarray(distances > APART**2 * usual)


def draw_ranges(own: Float32Array, table: Pieces, quantiles: Float32Array) -> Float32Array:
    """f32[m, inputs]: own rows f32[n, inputs], each with one reading moved out of its range.

    The other readings follow as they do in the own rows, so that the result could be a real row.
    """
    rng = np.random.default_rng(0)
    readings = own[:, : len(table.knots)]
    lowest = readings.min(0)
    highest = readings.max(0)
    margin = CHANCE * readings.std(0) / math.sqrt(len(own))
    columns = rng.choice(table.columns, PROBES)
    goals = quantiles[rng.integers(QUANTILES, size=PROBES), columns]
    is_unmet = (goals < (lowest - margin)[columns]) | (goals > (highest + margin)[columns])
    starts = rng.integers(len(own), size=PROBES)
    distances = goals - readings[starts, columns]
    moved = readings[starts] + distances[:, None] * _slopes(readings)[columns]
    limits = np.minimum(lowest, quantiles[0]), np.maximum(highest, quantiles[-1])
    return table.transform(np.clip(moved[is_unmet][:KEPT], *limits))


def draw_combinations(quantiles: Float32Array) -> Float32Array:
    """f32[PROBES, readings], of which each is ordinary in the cluster by itself."""
    places = np.random.default_rng(0).integers(QUANTILES, size=(PROBES, quantiles.shape[1]))
    return np.take_along_axis(quantiles, places, 0)


def _slopes(readings: Float32Array) -> Float32Array:
    """f32[k, k] for f32[n, k]: row i says how far each reading rises with reading i."""
    centred = readings - readings.mean(0, dtype=np.float64)
    products = centred.T @ centred
    slopes = products / (products.diagonal()[:, None] + np.finfo(np.float32).eps)
    slopes *= len(readings) / (len(readings) + CORRELATED_ROWS)
    np.fill_diagonal(slopes, 1)
    return np.asarray(slopes, np.float32)
