"""Finds the lessons that repeat earlier ones. They have no budget of their own.

A lesson is a repetition in each of these cases, whatever its value:

1. It has the stated time of an earlier call's lesson, or the time and the readings of any other.
2. It has the readings of an earlier lesson, one of both states no time, and
   - these readings are fine, or
   - the ids are equal too, or
   - it is one of several in a later call, or
   - it is in a quick run of lessons that repeats an earlier run.
3. Earlier rows count as spent, and it states an earlier time, or arrives without one at that start.

So a single lesson with coarse readings is new, because such readings truly recur.
"""

from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np

from gossipfl.cluster.privacy.batches.present import have_results
from gossipfl.cluster.privacy.earlier_rows import start_of
from gossipfl.cluster.privacy.ledger import Entry
from gossipfl.cluster.privacy.used_rows import PrivacyRecords, UsedRows
from gossipfl.common.arrays import Exact, Flags, Indices
from gossipfl.common.records import frozen
from gossipfl.data.dataset import Dataset
from gossipfl.data.known_rows import Keys, mixed
from gossipfl.data.results.marks import Mark
from gossipfl.data.sampling.stamps import moments_of_rows

# The lessons of one call arrive closer together than this. Clients divide longer lists than
# CALL_MAX into calls, which follow each other within PARTS_S.
IN_CALL_S: Final = 2e-5
CALL_MAX: Final = 1000
PARTS_S: Final = 10.0
# A run has this many lessons within this time.
RUN: Final = 16
RUN_S: Final = 60.0
# A program teaches its stored rows within this time after a start.
START_S: Final = 60.0


@frozen(eq=False)
class LessonHistory:
    """All n lessons of a machine, also used ones that have left its store.

    name: under which `privacy.rows` keeps them.
    arrivals: f64[n], ascending. They are the moments of the lessons' rows.  marks: u64[n, 4].
    start_s: see `start_of`.
    """

    name: str
    arrivals: Exact
    marks: Keys
    start_s: float

    @classmethod
    def read(
        cls, records: PrivacyRecords, store: str, present: Mapping[float, Mark]
    ) -> "LessonHistory":
        """store: the name of its file.  present: the marks of its lessons, by their arrival."""
        name = f"lessons {store}"
        width = len(Mark._fields)
        present = dict(present)  # another thread can add one
        arrivals = np.array([*present], np.float64)
        marks = np.array([*present.values()], np.uint64).reshape(-1, width)
        if (kept := records.rows.rows_of(name)) is not None:
            table = kept.reshape(-1, 1 + width)
            arrivals = np.concatenate([arrivals, table[:, 0].copy().view(np.float64)])
            marks = np.concatenate([marks, table[:, 1:]])
        arrivals, places = np.unique(arrivals, return_index=True)
        return cls(name, arrivals, marks[places], start_of(records.book.account))

    def keep(self, used: UsedRows) -> None:
        """Call it before a mechanism reads any of them. Raises StateError."""
        table = np.column_stack([self.arrivals.view(np.uint64), self.marks]).ravel()
        kept = used.rows_of(self.name)
        if len(table) > (0 if kept is None else len(kept)):
            used.update({self.name: table})

    def find_originals(self) -> Indices:
        """i64[n]: the place of the lesson that each one repeats, or else its own."""
        readings, named, times, is_fine = self.marks.T
        places = np.arange(len(readings))
        calls = self._number_calls()
        is_timed = times > 0
        equal = _first_equal(readings)
        equal = np.where(is_timed, _first_equal(readings, among=~is_timed), equal)
        is_in_list = (np.bincount(calls)[calls] > 1) & (calls[equal] < calls)
        has_same_id = _first_equal(named) < places
        is_doubtful = (is_fine > 0) | has_same_id | is_in_list | self._are_in_runs(equal < places)
        of_time = _first_equal(times)
        of_time = np.where(calls[of_time] < calls, of_time, _first_equal(mixed(times) ^ readings))
        return np.minimum(np.where(is_doubtful, equal, places), np.where(is_timed, of_time, places))

    def are_repeated(self, rows: Dataset) -> Flags:
        """bool[m] for any rows of the machine. It includes late results for earlier rows."""
        if rows.stamps is None:
            return np.zeros(len(rows), np.bool_)
        moments = moments_of_rows(rows)
        is_earlier = have_results(rows) & (moments < self.start_s)
        return np.asarray(is_earlier | np.isin(moments, self.find_repeated()))

    def find_repeated(self) -> Exact:
        """The arrivals of all repetitions."""
        _, _, times, _ = self.marks.T
        is_repeated = self.find_originals() < np.arange(len(self.arrivals))
        is_repeated |= np.where(times > 0, times / 1000, self.arrivals - START_S) < self.start_s
        return self.arrivals[is_repeated]

    def find_copies(self) -> Exact:
        """The arrivals of the lessons that repeat fine readings, while one of both has no time.

        Privacy per day takes only these. A doubt would let one day change many others.
        """
        readings, _, times, is_fine = self.marks.T
        of_untimed = _first_equal(readings, among=times == 0)
        equal = np.where(times > 0, of_untimed, _first_equal(readings))
        return np.extract((is_fine > 0) & (equal < np.arange(len(equal))), self.arrivals)

    def most_spent(self, entries: Sequence[Entry], read: Dataset) -> float:
        """The largest mu squared of a lesson, if these lines have read its repetitions too.

        read: the training rows. k copies in one mechanism have k times its mu.
        """
        originals = self.find_originals()
        is_read = np.isin(self.arrivals, moments_of_rows(read))
        spent = np.zeros(len(originals))
        for entry in entries:
            first_s, last_s = entry.span
            is_inside = is_read & (self.arrivals >= first_s) & (self.arrivals <= last_s)
            spent += entry.spent * np.bincount(originals[is_inside], minlength=len(spent)) ** 2
        is_repeated = np.bincount(originals, minlength=len(spent)) > 1
        return float(spent[is_repeated].max(initial=0))

    def _number_calls(self) -> Indices:
        pauses = np.diff(self.arrivals, prepend=-np.inf)
        begins = pauses > IN_CALL_S
        starts = np.flatnonzero(begins)
        after_full = starts[1:][np.diff(starts) % CALL_MAX == 0]
        begins[after_full] = pauses[after_full] > PARTS_S
        return np.cumsum(begins)

    def _are_in_runs(self, is_known: Flags) -> Flags:
        """is_known: whether an earlier lesson has the same readings."""
        readings = self.marks[:, 0]
        count = max(0, len(readings) - RUN + 1)
        runs = np.zeros(count, np.uint64)
        for step in range(RUN):
            runs = mixed(runs) ^ readings[step : step + count]
        is_quick = self.arrivals[RUN - 1 :] - self.arrivals[:count] < RUN_S
        starts = np.flatnonzero(is_quick & (_first_equal(runs) < np.arange(count)))
        found = np.zeros(len(readings), np.bool_)
        found[starts[:, None] + np.arange(RUN)] = True
        # The newest lessons can be the beginning of a run. If not, the next batch takes them.
        after_new = np.flatnonzero(~is_known).max(initial=-1) + 1
        found[max(count, after_new) :] = True
        return found


def _first_equal(keys: Keys, among: Flags | None = None) -> Indices:
    """i64[n]: the first place with each key, but no later one than its own."""
    places = np.arange(len(keys))
    _, groups = np.unique(keys, return_inverse=True)
    candidates = places if among is None else places[among]
    firsts = np.full(len(keys), len(keys))
    np.minimum.at(firsts, groups[candidates], candidates)
    return np.asarray(np.minimum(firsts[groups], places))
