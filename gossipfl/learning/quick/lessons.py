"""The newest labelled rows of a device, and which of them were only taught again."""

from typing import Any, Final, Self

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.data.row_keys import Keys, begin_known_runs, find_repeated_runs, lesson_keys

# A row is taught again if it is among this many that follow each other as they did before, each
# within these seconds.
REPEATED_MIN: Final = 8
REPEATED_S: Final = 1.0
# If a larger share of all rows recurs, as with a fixed schedule, a repetition is no sign of that.
RECURRING_MAX: Final = 0.75
# A burst begins after a pause of this many times its usual one. A busy node can stall it.
PAUSE_FACTOR: Final = 10.0
STALL_S: Final = 30.0


@frozen(eq=False)
class Lessons:
    """In the order of time.

    moments: f64[n], see `Dataset.stamps`.  readings: f32[n, width].
    targets: f64[n, outputs], values or a 1 for the class.  keys: u64[n], see `lesson_keys`.
    """

    moments: Float64Array
    readings: Float32Array
    targets: Float64Array
    keys: Keys

    @classmethod
    def of(cls, moments: Float64Array, readings: Float32Array, targets: Float64Array) -> Self:
        """Rows in any order."""
        lessons = cls(moments, readings, targets, lesson_keys(readings, targets))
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


def find_repeated(keys: Keys, moments: Float64Array) -> Mask:
    """bool[n]: the rows that a program has taught again, for example at each of its starts.

    A loop that insists on one or a few lessons is no such history, since it skips no newer lesson.
    So an echo of one of the last few rows only goes with the row before it.
    """
    is_echo = _find_echoes(keys)
    is_quick = np.diff(moments, prepend=moments[:1]) <= REPEATED_S
    is_repeated = _find_known_runs(keys[~is_echo], is_quick[~is_echo])
    return np.asarray(is_repeated[np.cumsum(~is_echo) - 1] | _find_schedules(keys, moments))


def find_shuffled(keys: Keys, moments: Float64Array) -> Mask:
    """bool[n]: the quick runs of different rows that have all come before, in any order."""
    is_known = begin_known_runs(keys, 1)
    is_echo = _find_echoes(keys)
    is_quick = np.diff(moments, prepend=moments[:1]) <= REPEATED_S
    runs = np.cumsum(~is_known | ~is_quick)
    lengths = np.bincount(runs, is_known & ~is_echo)
    return np.asarray(is_known & (lengths[runs] >= REPEATED_MIN))


def _find_echoes(keys: Keys) -> Mask:
    is_echo = np.zeros(len(keys), np.bool_)
    for distance in range(1, REPEATED_MIN):
        is_echo[distance:] |= keys[distance:] == keys[:-distance]
    return is_echo


def _find_schedules(keys: Keys, moments: Float64Array) -> Mask:
    """bool[n]: the bursts that repeat, in any order, the exact schedule of the first rows.

    A burst with only some of its days is no replay, because such days can end a habit.
    """
    is_repeated = np.zeros(len(keys), np.bool_)
    pauses = np.diff(moments)
    burst = 1 + int(np.append(pauses > REPEATED_S, True).argmax())
    lengths = {_measure_schedule(keys, burst)}
    if 2 * len(np.unique(keys[:burst])) <= burst:
        # A schedule need not come day by day. Cycles in only its first rows are then chance.
        lengths = {burst, *(each for each in lengths if 4 * each > burst)}
    for length in lengths:
        if length >= REPEATED_MIN and keys[0] in keys[1:length]:
            is_repeated |= _find_replays(keys, pauses, length)
    return is_repeated


def _find_replays(keys: Keys, pauses: Float64Array, length: int) -> Mask:
    """bool[n]: the bursts that bring all of the first `length` rows again."""
    is_repeated = np.zeros(len(keys), np.bool_)
    is_break = ~begin_known_runs(keys, 1)
    starts = np.arange(length, len(keys) - length + 1)
    starts = starts[~is_break[starts]]
    is_break[1:] |= pauses > STALL_S
    breaks = np.append(np.flatnonzero(is_break), len(keys))
    ends = breaks[np.searchsorted(breaks, starts, side="right")]
    has_room = ends - starts >= length
    starts = starts[has_room]
    ends = ends[has_room]
    usual = np.median(pauses[starts[:, None] + np.arange(REPEATED_MIN - 1)], axis=1)
    begins_burst = (usual <= REPEATED_S) & (pauses[starts - 1] > PAUSE_FACTOR * usual)
    cycles = np.flatnonzero(keys[1:length] == keys[0])
    bursts = zip(starts[begins_burst].tolist(), ends[begins_burst].tolist(), strict=True)
    # From the newest on, so that lessons shortly before a replay do not pass for its beginning.
    later = len(keys)
    for start, end in reversed([*bursts]):
        # A simulation can live through its days quickly, but it pauses before each.
        is_at_once = PAUSE_FACTOR * np.median(pauses[start + cycles]) < pauses[start - 1]
        rows = slice(start, min(end, later))
        if is_at_once and (is_replayed := _match_schedule(keys, length, keys[rows])).any():
            is_repeated[rows] = is_replayed
            later = start
    return is_repeated


def _match_schedule(keys: Keys, length: int, burst: Keys) -> Mask:
    """bool[m]: the rows of a burst that replay the first `length` rows.

    No row counts if the burst lacks any of them.
    """
    schedule, counts = np.unique(keys[:length], return_counts=True)
    ordered = np.argsort(burst, kind="stable")
    firsts = np.searchsorted(burst[ordered], schedule)
    ends = np.searchsorted(burst[ordered], schedule, side="right")
    if (ends - firsts < counts).any():
        return np.zeros(len(burst), np.bool_)
    # In the former order, the rows after the schedule are a replay too.
    is_replayed = np.logical_and.accumulate(burst == keys[: len(burst)])
    # The measured length can lack the last cycle.
    for first, end in zip(firsts, np.minimum(ends, firsts + counts + 1), strict=True):
        is_replayed[ordered[first:end]] = True
    return np.asarray(is_replayed)


def _measure_schedule(keys: Keys, burst: int) -> int:
    """The rows of the cycles with which these begin, or of their first burst. 0 without cycles."""
    firsts = np.append(np.sort(np.unique(keys, return_index=True)[1]), len(keys))
    # The first cycle has brought all its rows once as many known ones follow.
    ends = np.flatnonzero(np.diff(firsts) > firsts[:-1] + 1)
    if not ends.size:
        return 0
    period = int(firsts[ends[0]]) + 1
    departure = int(firsts[ends[0] + 1])
    length = min(departure - period, burst if burst >= 2 * period else departure)
    return length if length >= 2 * period else 0


def _find_known_runs(keys: Keys, is_quick: Mask) -> Mask:
    """bool[n]: the runs of rows that follow each other quickly, and as they did before."""
    recurring = np.cumsum(begin_known_runs(keys, 2))
    is_telling = recurring <= RECURRING_MAX * np.arange(1, len(keys))
    quick_steps = np.concatenate([[0], np.cumsum(is_quick[1:])])
    steps = REPEATED_MIN - 1
    may_begin = quick_steps[steps:] - quick_steps[:-steps] == steps
    return find_repeated_runs(keys, REPEATED_MIN, may_begin & is_telling[: len(may_begin)])
