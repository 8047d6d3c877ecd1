"""Blank rows: under differential privacy, a row that cannot teach keeps its place.

Otherwise the number of rows, and the side of each later one, would depend on its contents.
Its class is -1, or its values are NaN. No model gets such a row.
"""

from collections.abc import Sequence
from typing import Any, Final

import numpy as np
from attrs import evolve
from numpy.typing import NDArray

from gossipfl.common.arrays import Mask
from gossipfl.data.dataset import Dataset, Targets
from gossipfl.data.schema import Schema

# A target is far from this many deviations on. If the deviation exceeds the mean, as for a heater
# that seldom runs, the noised scale is too narrow for the highest values, and the second applies.
FAR: Final = 10.0
FAR_IF_SKEWED: Final = 100.0


def are_far(values: NDArray[Any], scale: Sequence[tuple[float, float]]) -> Mask:
    """bool[n]: the targets [n, k] that are far outside the public scale, as in another unit.

    Each row decides only about itself. So a small value near the scale stays: it can be standby.
    """
    mean, deviation = np.transpose(scale)
    limit = np.where(deviation > np.abs(mean), FAR_IF_SKEWED, FAR) * deviation
    return np.asarray((np.abs(values - mean) > limit).any(axis=1))


def with_far_blank(rows: Dataset, schema: Schema) -> Dataset:
    """For the shared model only. The device's own model learns these rows."""
    scale = schema.target_scale
    return blanked(rows, are_far(rows.targets, scale)) if scale else rows


def blank_targets(schema: Schema, rows: int) -> Targets:
    if schema.classes:
        return np.full(rows, -1, np.int64)
    return np.full((rows, schema.values), np.nan, np.float32)


def are_blank(rows: Dataset) -> Mask:
    if rows.classification:
        return rows.targets < 0
    return np.asarray(np.isnan(rows.targets).any(axis=1))


def blanked(rows: Dataset, flags: Mask) -> Dataset:
    """The same rows, of which these bool[n] are blank too."""
    targets = rows.targets.copy()
    targets[flags] = -1 if rows.classification else np.nan
    return evolve(rows, targets=targets)


def without_blanks(rows: Dataset | None) -> Dataset | None:
    """The rows themselves if none is blank, or else a copy of the others."""
    if rows is None:
        return None
    is_blank = are_blank(rows)
    if not is_blank.any():
        return rows
    return None if is_blank.all() else rows.take(np.flatnonzero(~is_blank))
