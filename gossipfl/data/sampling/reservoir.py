"""Keeps samples of limited size from an unbounded stream of rows."""

import math
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import IndexArray, Mask
from gossipfl.data.dataset import Dataset, joined_targets
from gossipfl.data.sampling.quota import ClassQuota

# What is kept of each row. All rows have the optional parts, or none.
_PARTS: Final = ("features", "targets", "spans", "stamps")
# Bytes of the rows that wait to be answered. Of more rows, an evenly spread sample waits.
UNANSWERED_BYTES: Final = 2**20
UNANSWERED_MIN: Final = 100
# Arrivals that wait apart. To join each one at once would copy all earlier rows.
PARTS_MAX: Final = 64


class Reservoir:
    """Contains each row received so far with the same probability, apart from rare classes.

    Algorithm R of J. S. Vitter, "Random Sampling with a Reservoir", ACM TOMS 11(1), 1985.
    """

    def __init__(
        self, limit: int, rng: np.random.Generator, quota: ClassQuota | None = None
    ) -> None:
        """limit: number of rows to keep, at least 1.  quota: without it, classes do not matter."""
        self._quota = quota
        self.limit = limit
        self.seen = 0
        self._count = 0
        self._rng = rng
        self._held: Dataset | None = None  # its arrays are longer than the number of rows in use
        self._order: IndexArray | None = None  # the places by age, while they are not in this order
        self._is_deferring = False

    def __len__(self) -> int:
        return self._count

    @property
    def rows(self) -> Dataset | None:
        """The sample in the order of arrival, or None if it is empty.

        Features and stamps are views, which the next `add` can change. The targets stay.
        """
        held = self._held
        if held is None or not len(self):
            return None
        parts = {name: part[: len(self)] for name, part in _parts_of(held).items()}
        if "spans" in parts:
            parts["spans"] = parts["spans"].copy()
        return attrs.evolve(held, **parts)

    @contextmanager
    def deferring(self) -> Iterator[None]:
        """Sorts the sample once after many calls of `add`. `rows` is not valid meanwhile.

        Each sorting moves all rows, which takes much longer than to read a day.
        """
        self._is_deferring = True
        try:
            yield
        finally:
            self._is_deferring = False
            self._sort()

    def add(self, arrived: Dataset) -> None:
        """Add rows of the same schema."""
        if len(arrived) == 1 and self._order is None and not self._is_deferring:
            self._add_row(arrived)
            return
        places = self._with_quota(self._places(len(arrived)), arrived)
        overflows = len(self) + len(arrived) > self.limit
        self.seen += len(arrived)
        self._count = min(len(self) + len(arrived), self.limit)
        held = self._with_room(arrived)
        if overflows:
            # Models in use have a copy of the features only.
            held = self._held = attrs.evolve(held, targets=held.targets.copy())
        # If several rows are assigned to one place, the last one remains, as if they had arrived
        # singly.
        chosen = np.flatnonzero(places < self.limit)
        ranks = places[chosen]
        slots = ranks if self._order is None else self._order[ranks]
        for name, part in _parts_of(held).items():
            part[slots] = getattr(arrived, name)[chosen]
        if chosen.size and overflows:
            arrivals = np.arange(self.limit)
            arrivals[ranks] = self.limit + chosen
            order = np.argsort(arrivals, kind="stable")  # fast for long ascending runs
            self._order = order if self._order is None else self._order[order]
        if not self._is_deferring:
            self._sort()

    def _add_row(self, row: Dataset) -> None:
        """If it replaces a row, the later ones move up. That keeps the order without sorting."""
        self.seen += 1
        drawn = int(self._rng.integers(self.seen))
        place = len(self) if len(self) < self.limit else drawn
        place = int(self._with_quota(np.array([place]), row)[0])
        if place >= self.limit:
            return
        is_full = len(self) == self.limit
        self._count += not is_full
        held = self._with_room(row)
        if is_full:  # see `add`
            held = self._held = attrs.evolve(held, targets=held.targets.copy())
        for name, part in _parts_of(held).items():
            if is_full:
                cells = part.reshape(-1)  # with more dimensions, NumPy would first copy them
                width = part[:1].size
                cells[place * width : len(cells) - width] = cells[(place + 1) * width :]
            part[len(self) - 1] = getattr(row, name)[0]

    def remove(self, is_gone: Mask) -> None:
        """Remove these of `rows`, and the dropped rows that they stand for.

        The next rows take their places.
        """
        assert not self._is_deferring
        if self._held is None or not is_gone.any():
            return
        kept = np.flatnonzero(~is_gone)
        if self._quota is not None and self._held.classification:
            classes = self._classes()
            self._quota.note_removed(classes, classes[kept])
        self.seen = self.seen * len(kept) // len(self)
        self._count = len(kept)
        self._held = self._held.take(kept) if kept.size else None

    def _sort(self) -> None:
        order = self._order
        self._order = None
        if order is not None and self._held is not None:
            for part in _parts_of(self._held).values():
                for column in part.reshape(len(part), -1).T if part.size else ():
                    column[:] = column[order]  # without a copy of all rows

    def _places(self, count: int) -> IndexArray:
        """The place of each new row. Rows with a place of `limit` or more are dropped."""
        numbers = np.arange(self.seen, self.seen + count, dtype=np.int64)
        drawn = self._rng.integers(0, numbers + 1)
        free = len(self) + np.arange(count)
        return np.where(free < self.limit, free, drawn)

    def _with_quota(self, places: IndexArray, arrived: Dataset) -> IndexArray:
        if self._quota is None or not arrived.classification:
            return places
        return self._quota.correct(places, np.asarray(arrived.targets, np.int64), self._classes())

    def _classes(self) -> IndexArray:
        """Those of the kept rows, in the order of arrival."""
        if self._held is None:
            return np.zeros(0, np.int64)
        classes = np.asarray(self._held.targets[: len(self)], np.int64)
        return classes if self._order is None else classes[self._order]

    def _with_room(self, like: Dataset) -> Dataset:
        """The arrays, enlarged to twice their size when they are full."""
        before = 0 if self._held is None else len(self._held)
        if self._held is None or before < len(self):
            room = min(self.limit, max(len(self), 2 * before))
            parts: dict[str, Any] = {}
            for name, part in _parts_of(like).items():
                parts[name] = np.zeros((room, *part.shape[1:]), part.dtype)
                if self._held is not None:
                    parts[name][:before] = getattr(self._held, name)
            self._held = attrs.evolve(like, reach=1, **parts)
        return self._held


def _parts_of(rows: Dataset) -> dict[str, Any]:
    parts: dict[str, NDArray[Any] | None] = {name: getattr(rows, name) for name in _PARTS}
    return {name: part for name, part in parts.items() if part is not None}


class Unanswered:
    """The labelled rows that a node's models have neither learnt nor answered.

    All its rows have stamps.
    """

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
