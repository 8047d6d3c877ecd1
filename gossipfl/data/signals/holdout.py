"""Chooses whole people, machines or recordings for validation.

Windows of one recording share its room, its mounting and its load. A model that has seen some of
them recognises the others by these.
"""

from collections.abc import Sequence
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import IndexArray, Mask

# Largest share of a class that is held back for the sake of whole units. It allows one of two.
SHARE_MAX: Final = 0.7


def hold_whole(
    classes: IndexArray,
    levels: Sequence[NDArray[Any]],
    share: float,
    reach: int,
    rng: np.random.Generator,
) -> tuple[IndexArray, IndexArray]:
    """The row numbers for training and for validation, with each class in both if possible.

    classes: of each row.
    levels: the unit of each row, such as its person, and then its recording. A class that one level
        cannot divide is left to the next. At last, the end of its rows is held back.
    reach: see `Dataset`.
    """
    totals = np.bincount(classes)
    is_held, is_left_out = np.zeros((2, len(classes)), np.bool_)
    for units in levels if share else ():
        _hold_units(classes, np.unique(units, return_inverse=True)[1], is_held, share, rng)
    for label in np.setdiff1d(np.flatnonzero(totals * share), classes[is_held]):
        rows = np.flatnonzero(classes == label)
        first = len(rows) - max(1, round(share * len(rows)))
        if first >= reach:
            is_held[rows[first:]] = is_left_out[rows[first - reach + 1 : first]] = True
    return np.flatnonzero(~(is_held | is_left_out)), np.flatnonzero(is_held)


def _hold_units(
    classes: IndexArray, units: IndexArray, is_held: Mask, share: float, rng: np.random.Generator
) -> None:
    """Adds units to `is_held`, for the classes that have no row in it yet."""
    totals = np.bincount(classes)
    held = np.bincount(classes[is_held], minlength=len(totals))
    wanted = np.where(held > 0, 0, share * totals)
    members = np.split(np.argsort(units, kind="stable"), np.cumsum(np.bincount(units))[:-1])
    for unit in rng.permutation(len(members)):
        rows = members[unit][~is_held[members[unit]]]
        own = np.bincount(classes[rows], minlength=len(totals))
        is_new = ((held == 0) & (own > 0) & (wanted > 0)).any()
        is_closer = np.abs(held + own - wanted).sum() < np.abs(held - wanted).sum()
        if (is_new or is_closer) and (held + own <= SHARE_MAX * totals).all():
            is_held[rows] = True
            held = held + own
