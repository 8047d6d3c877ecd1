"""Holds out the newest rows with which a node starts, as a block.

A row between two training rows resembles both, so it says little about the rows that come next.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.data.dataset import Dataset, moments_of_rows, out_of_reach
from gossipfl.data.quality.law import WIDTH_MAX
from gossipfl.data.quality.order import follows_target

# Fewer values can rise or fall by chance.
SORTED_MIN: Final = 8
# Held-out rows count as the newest ones if this share of them is.
BLOCK_SHARE: Final = 0.75
# A value is extreme if at most this share of the earlier ones lies beyond it.
EXTREME: Final = 0.02


class Block:
    """Draws the newest rows of each class from the files of a first start."""

    def __init__(self, share: float) -> None:
        """share: of all rows that is held out."""
        # The last files can have all rows of a class.
        self._share_max = max(share, 0.5)
        self._seen = Counter[int]()
        self._held = Counter[int]()

    def draw(
        self, rows: Dataset, share: float, rng: np.random.Generator
    ) -> tuple[IndexArray, IndexArray]:
        """Like `draw_validation`.  share: of this file. Each class keeps rows for training."""
        classes = _classes_of(rows)
        parts = []
        for label in map(int, np.unique(classes)):
            places = np.flatnonzero(classes == label)
            # Random rounding preserves the expected share also in small classes.
            count = int(len(places) * share + rng.random())
            self._seen[label] += len(places)
            most = int(self._share_max * self._seen[label]) - self._held[label]
            count = min(count, most, len(places))
            self._held[label] += count
            parts.append(places[len(places) - count :])
        held = np.sort(np.concatenate(parts))
        return out_of_reach(held, rows), held


def shares_of_files(sizes: Sequence[float], share: float) -> list[float]:
    """For files in the order of time: the part of each that lies in this last share of all."""
    left = share * sum(sizes)
    shares = []
    for size in reversed(sizes):
        shares.append(min(1.0, left / size) if size else 0.0)
        left = max(0.0, left - size)
    return shares[::-1]


def is_newest_block(train: Dataset | None, held: Dataset | None, *, later: int) -> bool:
    """Whether most held-out rows are newer than the training rows of their class.

    later: the number of rows that have arrived since the start. They do not count.
    """
    if train is None or held is None:
        return False
    moments = moments_of_rows(train)
    earlier = np.argsort(moments, kind="stable")[: max(1, len(train) - later)]
    classes, held_classes = _classes_of(train), _classes_of(held)
    newest = np.full(1 + max(classes.max(), held_classes.max()), -np.inf)
    np.maximum.at(newest, classes[earlier], moments[earlier])
    return bool(np.mean(moments_of_rows(held) >= newest[held_classes]) >= BLOCK_SHARE)


def _classes_of(rows: Dataset) -> IndexArray:
    """Values count as one class."""
    return rows.targets.astype(np.int64) if rows.classification else np.zeros(len(rows), np.int64)


def ends_with_newest(rows: Dataset) -> bool:
    """Whether rows without times can be taken to be in the order of time."""
    if rows.recordings is not None:
        return False
    return rows.classification or not are_sorted(rows.targets[:, 0])


def ends_with_extremes(rows: Dataset, share: float) -> bool:
    """Whether the order has put the highest or lowest values into this last share, as a ramp does.

    As a block, they would be missing from the scales, the pieces and the shared model.
    """
    newest = int(share * len(rows))
    if rows.classification or rows.features.shape[1] > WIDTH_MAX or not 0 < newest < len(rows):
        return False
    values = rows.targets[:, 0]
    lowest, highest = np.quantile(values[:-newest], (EXTREME, 1 - EXTREME))
    usual = np.median(values[-newest:])
    is_extreme = bool(usual < lowest or usual > highest)

    def take(places: IndexArray) -> tuple[Float32Array, Float64Array]:
        return rows.features[places], rows.targets[places].astype(np.float64)

    return is_extreme and follows_target(take, len(rows), newest)


def are_sorted(values: NDArray[Any]) -> bool:
    """Whether values only rise, or only fall. The last of such rows are not the newest."""
    steps = np.diff(values)
    is_monotonic = (steps >= 0).all() or (steps <= 0).all()
    return bool(len(values) >= SORTED_MIN and steps.any() and is_monotonic)
