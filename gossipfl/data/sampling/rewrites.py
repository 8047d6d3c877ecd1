"""Recognises kept examples, and finds those that a rewritten file has lost."""

from collections.abc import Iterable
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.data.dataset import Dataset, is_time, moments_of_rows
from gossipfl.data.row_keys import Keys, content_keys, example_keys, unique_keys
from gossipfl.data.sampling.origin import Rewrite

# A file without dates is the same one if this many first rows have the same inputs or targets.
# So it is if both versions share this many rows, and half of the shorter one, in the same order.
COMPARED_ROWS: Final = 16
IN_ORDER: Final = 0.9


@frozen(eq=False)
class Changes:
    """What a rewritten file has changed.

    is_gone: bool[m], for each former example. It has to be removed.
    is_back: bool[n], for each present example. It has to be added, even if it was read before.
    is_rotated: bool[m]. It stays, although a file that keeps only its last days has dropped it.
    lost: the number of former examples that were corrected or deleted.
    """

    is_gone: Mask
    is_back: Mask
    is_rotated: Mask
    lost: int


def find_changes(
    former: Dataset, present: Dataset, rewrite: Rewrite, *, is_sample: bool
) -> Changes | None:
    """Compares the kept examples of a file with all that it has now. None if it is the next log.

    is_sample: whether the node has dropped some of the former examples.
    """
    before = moments_of_rows(former)
    now = moments_of_rows(present)
    if not (is_time(before).all() and is_time(now).all()):
        return _undated_changes(former, present, rewrite, is_sample=is_sample)
    shares_times = np.isin(now, before).any()
    # A logger whose clock was set back begins with few rows.
    is_short = 2 * len(present) < len(former)
    if now.min() > before.max() or (rewrite == "replaced" and is_short and not shares_times):
        return None
    former_keys = example_keys(former)
    present_keys = example_keys(present)
    is_rotated = (before < now.min()) & (now.max() > before.max())
    is_gone = ~np.isin(former_keys, present_keys) & ~is_rotated
    is_back = ~np.isin(present_keys, former_keys)
    if is_sample:
        is_back &= np.isin(now, before[is_gone])
    return Changes(is_gone, is_back, is_rotated, int(is_gone.sum()))


def are_among(rows: Dataset, parts: Iterable[Dataset]) -> Mask:
    """bool[n]: the rows that these parts have too, with the same moment."""
    keys = example_keys(rows)
    found = np.zeros(len(rows), np.bool_)
    for part in parts:
        near = np.flatnonzero(np.isin(moments_of_rows(part), moments_of_rows(rows)))
        if near.size:
            found |= np.isin(keys, example_keys(part.take(near)))
    return found


def _undated_changes(
    former: Dataset, present: Dataset, rewrite: Rewrite, *, is_sample: bool
) -> Changes | None:
    """Unless the file has only gained examples, all are replaced, so that they keep its order."""
    order = np.argsort(moments_of_rows(former), kind="stable")
    former_keys = content_keys(former)[order]
    present_keys = content_keys(present)
    is_same_file = (
        rewrite == "edited"
        or _begins_alike(former.take(order[:COMPARED_ROWS]), present)
        or _shares_rows(former_keys, present_keys)
    )
    if not is_same_file:
        return None
    former_keys = unique_keys(former_keys)
    present_keys = unique_keys(present_keys)
    lost = int((~np.isin(former_keys, present_keys)).sum())
    replaces_all = bool(lost) or is_sample
    is_gone = np.full(len(former), replaces_all)
    is_back = ~np.isin(present_keys, former_keys) | replaces_all
    return Changes(is_gone, is_back, np.zeros_like(is_gone), lost)


def _begins_alike(first: Dataset, present: Dataset) -> bool:
    pairs = (first.present, present.present), (_targets(first), _targets(present))
    return any(
        len(np.unique(before, axis=0)) > COMPARED_ROWS // 2
        and np.array_equal(before, now[:COMPARED_ROWS])
        for before, now in pairs
    )


def _shares_rows(former: Keys, present: Keys) -> bool:
    """Coarse readings recur in the next log too, but in another order."""
    _, places, present_places = np.intersect1d(former, present, return_indices=True)
    shorter = min(len(np.unique(former)), len(np.unique(present)))
    if len(places) < max(COMPARED_ROWS, shorter / 2):
        return False
    steps = np.diff(present_places[np.argsort(places)])
    return bool(np.mean(steps > 0) >= IN_ORDER)


def _targets(rows: Dataset) -> Float32Array:
    return rows.targets.reshape(len(rows), -1).astype(np.float32)
