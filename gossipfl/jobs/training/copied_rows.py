"""The kept rows of a machine that only copy an earlier one. They neither teach nor judge."""

from collections.abc import Collection
from functools import reduce

import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.dataset import Dataset, are_lessons, is_time, joined_rows, moments_of_rows
from gossipfl.data.quality.copies import find_copied_rows
from gossipfl.sources.source import Source
from gossipfl.sources.training_rows import TrainingRows


class CopiedRows:
    """The copies stay among the rows, so the next one counts if the first is withdrawn.

    Its methods block, and the rows must not change meanwhile.
    """

    def __init__(self, rows: TrainingRows, *, may_have: bool) -> None:
        """may_have: False if all rows count."""
        self._rows = rows
        self._may_have = may_have
        self._moments: Float64Array | None = None

    def note_change(self) -> None:
        self._moments = None

    @property
    def moments(self) -> Float64Array:
        if self._moments is None:
            self._moments = self._find() if self._may_have else np.zeros(0)
        return self._moments

    def among(self, rows: Dataset) -> Mask:
        if not self.moments.size:
            return np.zeros(len(rows), np.bool_)
        return np.isin(moments_of_rows(rows), self.moments)

    def leave_out(self, rows: Dataset | None) -> Dataset | None:
        if rows is None or not (is_copy := self.among(rows)).any():
            return rows
        return None if is_copy.all() else rows.take(np.flatnonzero(~is_copy))

    def _find(self) -> Float64Array:
        source = self._rows.folder
        stated = [*source.taught.stated.copy()] if isinstance(source, Source) else []
        parts = [_without_time(rows, stated) for rows in self._rows.readings.kept_once()]
        if not any(parts):
            return np.zeros(0)
        rows = reduce(joined_rows, filter(None, parts))
        rows = rows.take(moments_of_rows(rows).argsort(kind="stable"))
        return moments_of_rows(rows)[find_copied_rows(rows)]


def _without_time(rows: Dataset, stated: Collection[float]) -> Dataset | None:
    """Rows with different times are different events. That of a call says nothing."""
    if rows.stamps is None:
        return None
    moments = moments_of_rows(rows)
    places = np.flatnonzero(~is_time(moments) | (are_lessons(rows) & ~np.isin(moments, [*stated])))
    return rows.take(places) if places.size else None
