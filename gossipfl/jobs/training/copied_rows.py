"""The kept rows of a machine that only copy an earlier one. They neither teach nor judge."""

from functools import reduce

import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray, Mask
from gossipfl.data.dataset import (
    Dataset,
    are_lessons,
    is_time,
    joined_rows,
    moments_of_rows,
)
from gossipfl.data.quality.copies import find_copied_rows
from gossipfl.data.row_keys import lesson_keys
from gossipfl.sources.training_rows import TrainingRows


class CopiedRows:
    """The copies stay among the rows, so the next one counts if the first is withdrawn.

    Its methods block, and the rows must not change meanwhile.
    """

    def __init__(self, rows: TrainingRows, *, may_have: bool) -> None:
        """may_have: False if all rows count."""
        self._rows = rows
        self._may_have = may_have
        self._found: tuple[object, Float64Array] = None, np.zeros(0)

    @property
    def moments(self) -> Float64Array:
        readings = self._rows.readings
        version = readings.seen, readings.removed
        if self._may_have and version != self._found[0]:
            self._found = version, self._find()
        return self._found[1]

    def among(self, rows: Dataset) -> Mask:
        if not self.moments.size:
            return np.zeros(len(rows), np.bool_)
        return np.isin(moments_of_rows(rows), self.moments)

    def leave_out(self, rows: Dataset | None) -> Dataset | None:
        if rows is None or not (is_copy := self.among(rows)).any():
            return rows
        return None if is_copy.all() else rows.take(np.flatnonzero(~is_copy))

    def _find(self) -> Float64Array:
        parts = [(rows, _find_candidates(rows)) for rows in self._rows.readings.kept_once()]
        parts = [(rows, places) for rows, places in parts if places.size]
        if not parts:
            return np.zeros(0)
        own_keys = [
            lesson_keys(rows.present, rows.targets.reshape(len(rows), -1))[places]
            for rows, places in parts
        ]
        keys = np.sort(np.concatenate(own_keys))
        if (keys[1:] != keys[:-1]).all():  # this spares a copy of all rows
            return np.zeros(0)
        joined = reduce(joined_rows, (rows.take(places) for rows, places in parts))
        joined = joined.take(moments_of_rows(joined).argsort(kind="stable"))
        return moments_of_rows(joined)[find_copied_rows(joined)]


def _find_candidates(rows: Dataset) -> IndexArray:
    """A log's rows with times are different events. A program can teach any lesson again."""
    if rows.stamps is None:
        return np.zeros(0, np.int64)
    moments = moments_of_rows(rows)
    return np.flatnonzero(~is_time(moments) | are_lessons(rows))
