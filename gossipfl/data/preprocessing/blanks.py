"""Blank rows: under differential privacy, a row that cannot teach keeps its place.

Otherwise the number of rows, and the side of each later one, would depend on its contents.
Its class is -1, or its values are NaN. No model gets such a row.
"""

import numpy as np
from attrs import evolve

from gossipfl.common.arrays import Mask
from gossipfl.data.dataset import Dataset, Targets
from gossipfl.data.schema import Schema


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
