"""The newest labelled rows of a device, and which of them were only taught again."""

from typing import Any, Final, Self

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.data.known_rows import Keys, mixed
from gossipfl.data.quality.repetitions import begin_known_runs, find_repeated_runs

# A row is taught again if it is among this many that follow each other as they did before, each
# within these seconds.
REPEATED_MIN: Final = 8
REPEATED_S: Final = 1.0
# If a larger share of all rows recurs, as with a fixed schedule, a repetition is no sign of that.
RECURRING_MAX: Final = 0.75


@frozen(eq=False)
class Lessons:
    """In the order of time.

    moments: f64[n], see `Dataset.stamps`.  readings: f32[n, width].
    targets: f64[n, outputs], values or a 1 for the class.  keys: u64[n], see `keys_of`.
    """

    moments: Float64Array
    readings: Float32Array
    targets: Float64Array
    keys: Keys

    @classmethod
    def of(cls, moments: Float64Array, readings: Float32Array, targets: Float64Array) -> Self:
        """Rows in any order."""
        lessons = cls(moments, readings, targets, keys_of(readings, targets))
        return lessons if len(moments) == 1 else lessons.take(moments.argsort(kind="stable"))

    def __len__(self) -> int:
        return len(self.moments)

    @property
    def _columns(self) -> tuple[NDArray[Any], ...]:
        return self.moments, self.readings, self.targets, self.keys

    def take(self, places: IndexArray | Mask | slice) -> Self:
        return type(self)(
            self.moments[places], self.readings[places], self.targets[places], self.keys[places]
        )

    def joined(self, later: Self) -> Self:
        pairs = zip(self._columns, later._columns, strict=True)
        return type(self)(*map(np.concatenate, pairs))


def keys_of(readings: Float32Array, targets: Float64Array) -> Keys:
    """u64[n]: equal for rows with the same readings and targets."""
    cells = np.concatenate([readings, targets], 1, dtype=np.float32).view(np.uint32)
    columns = np.arange(cells.shape[1], dtype=np.uint64) << np.uint64(32)
    keys: Keys = mixed(cells + columns).sum(1)
    return keys


def find_repeated(keys: Keys, moments: Float64Array) -> Mask:
    """bool[n]: the rows that a program has taught again, for example at each of its starts.

    A loop that insists on one or a few lessons is no such history, since it skips no newer lesson.
    So an echo of one of the last few rows only goes with the row before it.
    """
    is_echo = np.zeros(len(keys), np.bool_)
    for distance in range(1, REPEATED_MIN):
        is_echo[distance:] |= keys[distance:] == keys[:-distance]
    is_quick = np.diff(moments, prepend=moments[:1]) <= REPEATED_S
    is_repeated = _find_known_runs(keys[~is_echo], is_quick[~is_echo])
    return np.asarray(is_repeated[np.cumsum(~is_echo) - 1])


def _find_known_runs(keys: Keys, is_quick: Mask) -> Mask:
    """bool[n]: the runs of rows that follow each other quickly, and as they did before."""
    recurring = np.cumsum(begin_known_runs(keys, 2))
    is_telling = recurring <= RECURRING_MAX * np.arange(1, len(keys))
    quick_steps = np.concatenate([[0], np.cumsum(is_quick[1:])])
    steps = REPEATED_MIN - 1
    may_begin = quick_steps[steps:] - quick_steps[:-steps] == steps
    return find_repeated_runs(keys, REPEATED_MIN, may_begin & is_telling[: len(may_begin)])
