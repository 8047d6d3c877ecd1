"""Says which ids have lessons without a look at the disk, in 16 bytes for each."""

import hashlib
import math
from array import array
from bisect import bisect_left
from collections.abc import Iterable
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.sources.lessons.results.encoding import encode_text

# Changes that wait in a dict until they are sorted into the arrays.
CHANGES_MAX: Final = 4096


class LotIndex:
    """`Result.lot_s` by id. It knows an id by a hash of 64 bits."""

    def __init__(self, lots: Iterable[tuple[str, float]] = ()) -> None:
        """lots: each id once."""
        hashes = array("Q")
        times = array("d")
        for name, lot_s in lots:
            hashes.append(_hash(name))
            times.append(lot_s)
        order = np.argsort(hashes)
        # Hashes and times are one pair, because other threads read them during a merge.
        self._sorted = _as_views(np.array(hashes, np.uint64)[order], np.array(times)[order])
        self._changes: dict[int, float] = {}  # NaN removes an id

    def get(self, name: str) -> float | None:
        key = _hash(name)
        lot_s = self._changes.get(key)
        if lot_s is None:
            hashes, times = self._sorted
            place = bisect_left(hashes, key)
            if place == len(hashes) or hashes[place] != key:
                return None
            lot_s = times[place]
        return None if math.isnan(lot_s) else lot_s

    def put(self, name: str, lot_s: float) -> None:
        self._changes[_hash(name)] = lot_s
        if len(self._changes) >= CHANGES_MAX:
            self._merge()

    def remove(self, name: str) -> None:
        self.put(name, math.nan)

    def _merge(self) -> None:
        hashes = np.concatenate([np.array([*self._changes], np.uint64), self._sorted[0]])
        hashes, firsts = np.unique(hashes, return_index=True)
        times = np.concatenate([[*self._changes.values()], self._sorted[1]])[firsts]
        is_kept = ~np.isnan(times)
        self._sorted = _as_views(hashes[is_kept], times[is_kept])
        self._changes = {}


def _as_views(hashes: NDArray[np.uint64], times: NDArray[np.float64]) -> tuple[Any, Any]:
    """For one id, `bisect` on these is quicker than a call of NumPy."""
    return hashes.data, times.data


def _hash(name: str) -> int:
    return int.from_bytes(hashlib.blake2b(encode_text(name), digest_size=8).digest())
