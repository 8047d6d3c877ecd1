"""Remembers which rows a node has read, and which of them are held back for validation."""

from typing import Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Mask
from gossipfl.data.row_keys import Keys

# Largest number of rows remembered, with 8 bytes each. Beyond it, the oldest are forgotten.
ROWS_MAX: Final = 2**22
# Each row is stored as one number: its key, with these flags in place of the last two bits.
HELD_BACK: Final = np.uint64(1)
COUNTED: Final = np.uint64(2)
_KEY: Final = ~np.uint64(3)
_NONE: Final = np.empty(0, np.uint64)
# This many of the newest rows are sorted apart. Otherwise each single row would copy all others.
NEWEST_MAX: Final = 1024


@frozen(eq=False)
class RowStates:
    """What is known about some rows.

    known: whether they were read before, also in earlier runs of the node.
    held_back: whether they are known and held back.
    counted: whether they were read in this run.
    """

    known: Mask
    held_back: Mask
    counted: Mask


class KnownRows:
    """Remembers rows by their keys, up to a limit."""

    def __init__(self, stored: Keys | None = None, limit: int = ROWS_MAX) -> None:
        """stored: the `news` of earlier runs, oldest first."""
        self.news: list[Keys] = []  # not yet stored on disk
        self._half = max(1, limit // 2)
        stored = _NONE if stored is None else stored & ~COUNTED
        # Two halves, so that the older one can be dropped at once. The last two parts are one half.
        self._parts = np.sort(stored[: -self._half]), np.sort(stored[-self._half :]), _NONE

    def __len__(self) -> int:
        return sum(map(len, self._parts))

    def count_read(self) -> int:
        """The number of rows that were read in this run."""
        return sum(int(np.count_nonzero(part & COUNTED)) for part in self._parts)

    def find(self, keys: Keys) -> RowStates:
        """What is known about the rows with these keys."""
        found = np.zeros(len(keys), np.uint64)
        known = np.zeros(len(keys), np.bool_)
        for part in filter(len, self._parts):
            places, here = _places(part, keys)
            found[here] = part[places[here]]
            known[here] = True
        return RowStates(known, (found & HELD_BACK) > 0, (found & COUNTED) > 0)

    def note(self, keys: Keys, held_back: Mask) -> None:
        """Remember rows as read in this run. Known rows keep their state."""
        fresh = np.ones(len(keys), np.bool_)
        for part in filter(len, self._parts):
            places, here = _places(part, keys)
            part[places[here]] |= COUNTED
            fresh &= ~here
        if fresh.any():
            self._add((keys[fresh] & _KEY) | (held_back[fresh] * HELD_BACK))

    def note_row(self, key: np.uint64, *, is_held_back: bool) -> tuple[bool, bool]:
        """`note` for one row, but quicker. Returns whether it is held back, and was known."""
        key &= _KEY
        for part in filter(len, reversed(self._parts)):
            place = part.searchsorted(key)
            if place < len(part) and part[place] & _KEY == key:
                part[place] |= COUNTED
                return bool(part[place] & HELD_BACK), True
        self._add(np.array([key | HELD_BACK if is_held_back else key]))
        return is_held_back, False

    def _add(self, entries: Keys) -> None:
        self.news.append(entries)
        older, newer, newest = self._parts
        if len(newer) + len(newest) >= self._half:
            older = _merged(newer, newest)
            newer = newest = _NONE
        if len(newest) + len(entries) > NEWEST_MAX:
            self._parts = older, _merged(newer, newest, entries | COUNTED), _NONE
        else:
            self._parts = older, newer, _merged(newest, entries | COUNTED)


def _merged(*parts: Keys) -> Keys:
    entries = np.concatenate(parts)
    entries.sort(kind="stable")  # quick if a few new entries follow many sorted ones
    return entries


def _places(part: Keys, keys: Keys) -> tuple[NDArray[np.intp], Mask]:
    """The position of each key in a sorted part with entries, and whether it is there."""
    places = np.minimum(np.searchsorted(part, keys & _KEY), len(part) - 1)
    return places, (part[places] & _KEY) == (keys & _KEY)
