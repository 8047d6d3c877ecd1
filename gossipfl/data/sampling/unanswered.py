"""The labelled rows that a node's models have neither learnt nor answered."""

import math
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import IndexArray
from gossipfl.data.dataset import Dataset, joined_targets

# Bytes of the rows that wait to be answered. Of more rows, an evenly spread sample waits.
UNANSWERED_BYTES: Final = 2**20
UNANSWERED_MIN: Final = 100
# Arrivals that wait apart. To join each one at once would copy all earlier rows.
PARTS_MAX: Final = 64


class Unanswered:
    """All its rows have stamps."""

    def __init__(self) -> None:
        self._parts: list[Dataset] = []
        self._count = 0

    def add(self, rows: Dataset, places: IndexArray | None = None) -> None:
        """places: those of the rows that wait. Without them, it keeps the object itself."""
        count = len(rows if places is None else places)
        if not count:
            return
        self._count += count
        self._parts.append(rows if places is None else rows.take(_spread(places, _most(rows))))
        if count > 1 or len(self._parts) > PARTS_MAX:
            self._parts = [self._join()]

    def take(self) -> tuple[Dataset | None, int]:
        """A sample of those that were added since the last call, and the number of all."""
        taken = self._join() if self._parts else None, self._count
        self._parts = []
        self._count = 0
        return taken

    def _join(self) -> Dataset:
        first = self._parts[0]
        rows = attrs.evolve(
            first,
            features=np.concatenate([part.features for part in self._parts]),
            targets=joined_targets(self._parts),
            stamps=np.concatenate([part.stamps for part in self._parts if part.stamps is not None]),
        )
        return rows.take(_spread(np.arange(len(rows)), _most(first)))


def _most(rows: Dataset) -> int:
    return max(UNANSWERED_MIN, UNANSWERED_BYTES // int(rows.features[0].nbytes))


def _spread(places: IndexArray, most: int) -> IndexArray:
    """At most this many, evenly spread, with the last one."""
    step = math.ceil(len(places) / most)
    return places[::-step][::-1]
