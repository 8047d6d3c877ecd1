"""Keeps expected readings possible: a regression can expect -2.7 µg of dust, or 103 % humidity."""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.data.schema import Schema
from gossipfl.tasks.anomaly_detection.detectors.normal import NormalReadings
from gossipfl.tasks.anomaly_detection.features import angles, changing
from gossipfl.tasks.anomaly_detection.readings import scored_names

# Shares and percentages end here. A column is one if its readings come this near, and never pass.
CEILINGS: Final = (1.0, 100.0)
NEAR: Final = 0.9


def possible(expected: Float64Array, measured: Float64Array, ends: Float64Array) -> Float64Array:
    """The expected readings within `possible_ends` f64[2, ...]. A reading beyond an end lifts it.

    The normal range itself is no bound: under a new load, a reading outside of it is expected.
    """
    floor, ceiling = ends
    expected = np.where(measured >= floor, np.maximum(expected, floor), expected)
    return np.where(measured <= ceiling, np.minimum(expected, ceiling), expected)


def possible_ends(schema: Schema, normal: NormalReadings | None) -> Float64Array:
    """f64[2, k]: the lowest and the highest possible reading of each scored column."""
    low, high = _normal_range(schema, normal)
    floor = np.where(low >= 0, 0.0, -np.inf)
    ceiling = np.where(high < 0, 0.0, np.inf)
    for end in CEILINGS:
        ceiling[(low >= 0) & (NEAR * end <= high) & (high <= end)] = end
    turning = np.flatnonzero(angles(schema))
    floor[turning] = -np.inf
    ceiling[turning] = np.inf
    return np.stack([floor, ceiling])


def _normal_range(schema: Schema, normal: NormalReadings | None) -> Float64Array:
    """f64[2, k]. Of a column whose changes are scored, only one usual reading is known."""
    rules = [schema.named_rules[name] for name in scored_names(schema)]
    usual = np.array([rule.fill for rule in rules])
    ends = np.stack([usual, usual])
    if normal is not None:
        has_levels = np.ones(len(rules), np.bool_)
        has_levels[: len(schema.target)] = ~changing(schema)
        ends = np.where(has_levels, [normal.limits.low, normal.limits.high], ends)
    return np.asarray(ends + np.array([rule.offset for rule in rules]))
