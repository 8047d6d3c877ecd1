"""Keeps some rows of each class in a sample that is otherwise uniform."""

from collections import Counter
from typing import Final

import numpy as np

from gossipfl.common.arrays import IndexArray

# A class keeps this share of the sample, within these numbers of rows. It is small, because a
# model overrates a class by the factor by which the quota exceeds its uniform share.
QUOTA_SHARE: Final = 0.01
QUOTA_MIN: Final = 20
QUOTA_MAX: Final = 100
# The quotas of all classes together stay within this share of the sample.
QUOTAS_SHARE: Final = 0.2


def quota_of(limit: int, classes: int) -> int:
    """The rows that each class keeps in a sample of this size."""
    wanted = min(max(QUOTA_SHARE * limit, QUOTA_MIN), QUOTA_MAX)
    return int(min(wanted, QUOTAS_SHARE * limit / classes))


class ClassQuota:
    """Corrects the choices of a uniform sample only where a class would fall below its quota."""

    def __init__(self, limit: int, rng: np.random.Generator) -> None:
        """limit: the size of the sample."""
        self._limit = limit
        self._rng = rng
        self._seen = Counter[int]()

    def correct(self, places: IndexArray, arrived: IndexArray, kept: IndexArray) -> IndexArray:
        """The place of each new row. One of `limit` or more drops the row.

        places: as the uniform sample has drawn them.  arrived: the classes of the new rows.
        kept: the class in each place that is in use.
        """
        ranks = self._rank(arrived)
        free = self._limit - len(kept)
        if len(arrived) <= free:
            return places
        quota = quota_of(self._limit, len(self._seen))
        # Algorithm R within each class, so that a quota has rows of all times.
        is_drawn = self._rng.integers(0, ranks + 1) < quota
        candidates = np.flatnonzero(is_drawn | (places < self._limit))[free:]
        if not candidates.size:
            return places
        labels = np.concatenate([kept, arrived[:free]])
        counts = count_classes(labels)
        places = places.copy()
        for row in candidates.tolist():
            label = int(arrived[row])
            place = int(places[row])
            if place >= self._limit and counts[label] > quota:
                continue
            if place >= self._limit and counts[label] == quota:
                place = int(self._rng.choice(np.flatnonzero(labels == label)))
            while place >= self._limit or _is_spared(int(labels[place]), label, counts, quota):
                place = int(self._rng.integers(self._limit))
            counts[int(labels[place])] -= 1
            counts[label] += 1
            labels[place] = label
            places[row] = place
        return places

    def _rank(self, arrived: IndexArray) -> IndexArray:
        """Counts these rows. Returns the number of earlier rows of each one's class."""
        ranks = np.empty(len(arrived), np.int64)
        for label in set(arrived.tolist()):
            rows = np.flatnonzero(arrived == label)
            ranks[rows] = self._seen[label] + np.arange(len(rows))
            self._seen[label] += len(rows)
        return ranks

    def note_removed(self, before: IndexArray, after: IndexArray) -> None:
        """Forget the dropped rows that removed ones stood for.  Both have the sample's classes."""
        left = count_classes(after)
        for label, count in count_classes(before).items():
            self._seen[label] = self._seen[label] * left[label] // count


def count_classes(labels: IndexArray) -> Counter[int]:
    counts = np.bincount(labels.astype(np.intp) + 1)  # a blank row has -1
    return Counter({label: count for label, count in enumerate(counts.tolist(), -1) if count})


def _is_spared(label: int, new_label: int, counts: Counter[int], quota: int) -> bool:
    return label != new_label and counts[label] <= quota
