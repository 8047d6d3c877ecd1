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
        stored = np.empty(0, np.uint64) if stored is None else stored & ~COUNTED
        # Two halves, so that the older one can be dropped at once.
        self._older = np.sort(stored[: -self._half])
        self._newer = np.sort(stored[-self._half :])

    def __len__(self) -> int:
        return len(self._older) + len(self._newer)

    def count_read(self) -> int:
        """The number of rows that were read in this run."""
        return sum(int(np.count_nonzero(part & COUNTED)) for part in (self._older, self._newer))

    def find(self, keys: Keys) -> RowStates:
        """What is known about the rows with these keys."""
        found = np.zeros(len(keys), np.uint64)
        known = np.zeros(len(keys), np.bool_)
        for part in filter(len, (self._older, self._newer)):
            places, here = _places(part, keys)
            found[here] = part[places[here]]
            known[here] = True
        return RowStates(known, (found & HELD_BACK) > 0, (found & COUNTED) > 0)

    def note(self, keys: Keys, held_back: Mask) -> None:
        """Remember rows as read in this run. Known rows keep their state."""
        fresh = np.ones(len(keys), np.bool_)
        for part in filter(len, (self._older, self._newer)):
            places, here = _places(part, keys)
            part[places[here]] |= COUNTED
            fresh &= ~here
        if not fresh.any():
            return
        entries = (keys[fresh] & _KEY) | (held_back[fresh] * HELD_BACK)
        self._add(entries)

    def note_row(self, key: np.uint64, *, is_held_back: bool) -> tuple[bool, bool]:
        """`note` for one row, but quicker. Returns whether it is held back, and was known."""
        key &= _KEY
        for part in self._newer, self._older:
            place = part.searchsorted(key)
            if place < len(part) and part[place] & _KEY == key:
                part[place] |= COUNTED
                return bool(part[place] & HELD_BACK), True
        self._add(np.array([key | HELD_BACK if is_held_back else key]))
        return is_held_back, False

    def _add(self, entries: Keys) -> None:
        self.news.append(entries)
        if len(self._newer) >= self._half:
            self._older = self._newer
            self._newer = np.empty(0, np.uint64)
        newer = self._newer
        counted = entries | COUNTED
        if len(counted) == 1:
            place = newer.searchsorted(counted[0])
            self._newer = np.concatenate([newer[:place], counted, newer[place:]])
        else:
            self._newer = np.concatenate([newer, counted])
            # A few new entries follow many sorted ones. A stable sort merges them quickly.
            self._newer.sort(kind="stable")


def _places(part: Keys, keys: Keys) -> tuple[NDArray[np.intp], Mask]:
    """The position of each key in a sorted part with entries, and whether it is there."""
    places = np.minimum(np.searchsorted(part, keys & _KEY), len(part) - 1)
    return places, (part[places] & _KEY) == (keys & _KEY)
