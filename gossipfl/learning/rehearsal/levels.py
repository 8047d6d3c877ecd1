"""Moves the values of another device's summaries to the level of this device.

Two machines can give different values at the same readings. What one can learn from the other is
how the value changes from their common conditions to those that only the other has met.
"""

import math
from collections.abc import Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.data.transforms.coarse import FLOAT32_MAX
from gossipfl.learning.rehearsal.coverage import COMPARED_ROWS, REACH, Coverage
from gossipfl.learning.rehearsal.summary import Summary

# Fewer rows in common conditions show no level.
COMMON_ROWS_MIN: Final = 3


def at_own_level(
    summaries: Sequence[Summary], device: Sequence[Summary], coverage: Coverage
) -> Sequence[Summary]:
    """The summaries at this node's level. They stay as they are without common conditions.

    device: all summaries of the device that has made them.
    """
    has_level = bool(coverage.schema.target_scale)  # classes and labels have none
    if not (summaries and has_level):
        return summaries
    differences = _find_differences(device, coverage)
    if len(differences) < COMMON_ROWS_MIN:
        return summaries
    shift = _steady_part(differences, device, coverage)
    moved = []
    for summary in summaries:
        level = np.clip(summary.level + shift, -FLOAT32_MAX, FLOAT32_MAX)
        moved.append(attrs.evolve(summary, level=level.astype(np.float32)))
    return moved


def _find_differences(device: Sequence[Summary], coverage: Coverage) -> Float64Array:
    """f64[n, values]: the own values less those of the nearest summary, where one is in reach."""
    step = math.ceil(len(coverage.sample) / COMPARED_ROWS)
    features = coverage.sample.features[::step]
    targets = coverage.sample.targets[::step].astype(np.float64)
    distances = np.array(
        [summary.squared_distances(features, coverage.tolerance) for summary in device]
    )
    nearest = distances.argmin(0)
    differences = []
    for place, summary in enumerate(device):
        reach = REACH * summary.deviation + coverage.tolerance
        is_beyond = np.abs(features - summary.mean.astype(np.float64)) > reach
        is_near = (nearest == place) & ~is_beyond.any(1)
        differences.append(targets[is_near] - summary.values_at(features[is_near]))
    return np.concatenate(differences)


def _steady_part(
    differences: Float64Array, device: Sequence[Summary], coverage: Coverage
) -> Float64Array:
    """f64[values]: the median, shrunk by the rule of James and Stein.

    Lines miss a bend, and two weeks differ by their weather. So a difference counts only as far
    as it exceeds its own spread, and that of the values on both devices.
    """
    quartiles = len(differences) * np.arange(1, 4) // 4
    lower, median, upper = np.sort(differences, axis=0)[quartiles]
    levels = np.array([summary.level for summary in device], np.float64)
    slopes = np.array([summary.slopes for summary in device], np.float64)
    of_other = levels.var(0) + np.square(slopes).sum(2).mean(0)
    of_own = coverage.sample.targets.var(0, dtype=np.float64)
    spread = np.square(upper - lower) + of_other + of_own
    excess = np.maximum(np.square(median) - spread, 0)
    return np.asarray(excess / np.where(median == 0, 1, median))
