"""Finds the lessons that repeat earlier ones. They have no budget of their own.

Times and readings count as they are stored, and as they came in. A lesson is a repetition in each
of these cases, whatever its value:

1. It has the stated time of an earlier call's lesson, or the time and the readings of any other.
2. It has the fine readings of an earlier lesson, whose time differs like those of two zones.
3. It has the readings of an earlier lesson, one of both states no time, and
   - these readings are fine, or
   - the ids are equal too, or
   - it is one of several in a later call, or
   - it is in a quick run of lessons that repeats an earlier run.
4. Earlier rows count as spent, and it states an earlier time or a future one, or arrives without
   one at that start.
5. It has a twin among the used lessons for its own target, under a former name of the machine.

So a single lesson with coarse readings is new, because such readings truly recur.
See twin_lessons.py for the lessons of other tasks, and logged_lessons.py for the rows of a log.
"""

import math
from collections.abc import Collection, Mapping, Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.cluster.privacy import logged_lessons, twin_lessons
from gossipfl.cluster.privacy.batches.present import have_results
from gossipfl.cluster.privacy.earlier_rows import start_of
from gossipfl.cluster.privacy.ledger import Entry
from gossipfl.cluster.privacy.lesson_marks import (
    LESSONS,
    RUN,
    Marks,
    find_first,
    find_places,
    only,
)
from gossipfl.cluster.privacy.spending import Traces, spent_by
from gossipfl.cluster.privacy.twin_lessons import find_worst
from gossipfl.cluster.privacy.used_rows import PrivacyRecords, UsedRows
from gossipfl.common.arrays import Float64Array, IndexArray, Mask
from gossipfl.data.dataset import Dataset, moments_of_rows
from gossipfl.data.results.marks import Mark
from gossipfl.data.row_keys import Keys, find_repeated_runs, first_equal, mixed
from gossipfl.data.sampling.days import days_of_times
from gossipfl.data.sampling.readings import Readings

# A program teaches its stored rows within this time after a start.
START_S: Final = 60.0
# A caller's clock can be ahead by this.
AHEAD_S: Final = 60.0
BAGS: Final = ("bag", "given_bag")


@frozen(eq=False)
class LessonHistory:
    """All lessons of a machine.

    marks: of those for one target.  others: the kept ones for each other target.
    start_s: see `start_of`. It follows a clock that was set after that start.
    """

    marks: Marks
    others: Sequence[Marks]
    start_s: float
    _records: PrivacyRecords
    _readings: Readings | None

    @classmethod
    def read(
        cls,
        records: PrivacyRecords,
        store: str,
        present: Mapping[float, Mark],
        neighbours: Collection[str] = (),
        readings: Readings | None = None,
    ) -> LessonHistory:
        """See `Marks.read`.

        neighbours: the device's other machines. Any further one can be this one by a former name.
        """
        used = records.rows
        names = used.names(LESSONS) + used.names(logged_lessons.LOG)
        stores = sorted({name.partition(" ")[2] for name in names} - {store})
        others = [Marks.read(used, x, {}) for x in stores if _machine_of(x) not in neighbours]
        marks = Marks.read(used, store, present)
        start_s = start_of(records.book.account)
        true_starts = (
            each["true_start"][each["clock_at_start"] <= start_s + START_S]
            for each in (marks, *others)
        )
        true_s = max((float(each.max()) for each in true_starts if each.size), default=start_s)
        return cls(marks, others, max(start_s, true_s), records, readings)

    def keep(self, used: UsedRows) -> None:
        """Call it before a mechanism reads any of them. Raises StateError."""
        arrays = self._find_doubles()[1] | self.marks.find_changes(used)
        stored = {name: used.rows_of(name) for name in arrays}
        if any(x is None or not np.array_equal(x, arrays[name]) for name, x in stored.items()):
            used.update(arrays)

    def _find_doubles(self) -> tuple[Float64Array, dict[str, Keys]]:
        return logged_lessons.find_doubles(self._records.rows, self.marks, self._readings)

    def find_originals(self) -> IndexArray:
        """i64[n]: the place of the lesson that each one repeats, or else its own."""
        marks = self.marks
        places = np.arange(len(marks))
        calls = marks.number_calls()
        found = [
            _first_equal(only(mixed(marks["time"]) ^ marks["readings"], marks.is_timed)),
            find_first(*twin_lessons.by_any_zone(marks, marks)),
            find_first(*twin_lessons.by_former_zone(marks, marks)),
            places,
        ]
        for field in "time", "written":
            equal = _first_equal(marks[field])
            found.append(np.where(calls[equal] < calls, equal, places))
        is_in_list = np.bincount(calls)[calls] > 1
        has_same_id = _first_equal(marks["named"]) < places
        for field in *marks.ordered, *BAGS:
            equal = _find_equal(marks, field)
            is_doubtful = marks.are_fine(field) | has_same_id
            is_doubtful |= find_first([marks.with_ids(field)], _pool_of_ids(marks, field)) < places
            is_doubtful |= is_in_list & (calls[equal] < calls)
            is_doubtful |= self._are_in_runs(field, equal < places)
            found.append(np.where(is_doubtful, equal, places))
        return np.asarray(np.min(found, axis=0))

    def are_repeated(self, rows: Dataset) -> Mask:
        """bool[m] for any rows of the machine. It includes late results for earlier rows."""
        if rows.stamps is None:
            return np.zeros(len(rows), np.bool_)
        moments = moments_of_rows(rows)
        is_earlier = have_results(rows) & (moments < self.start_s)
        return np.asarray(is_earlier | np.isin(moments, self.find_repeated()))

    def find_repeated(self) -> Float64Array:
        """The moments of all repetitions, also of those in the log."""
        is_repeated = self.find_originals() < np.arange(len(self.marks))
        is_repeated |= self._are_earlier() | self._are_renamed()
        return np.union1d(self.marks.arrivals[is_repeated], self._find_doubles()[0])

    def find_twins(self, rows: Dataset, reader: str, *, by_time: bool = False) -> Float64Array:
        """f64[m, k]: for any rows, the times of the twins that have spent most, or NaN.

        reader: that of this task's lines in the ledger.
        by_time: whether only stated times count, which are public.
        """
        own = self.marks
        twins = np.full((len(own) + 1, len(self.others)), np.nan)
        entries = [x for x in self._records.book.account.entries if x.reader != reader]
        for column, other in enumerate(self.others):
            searches = (twin_lessons.by_times if by_time else twin_lessons.by_all)(own, other)
            traces = Traces(np.tile(other.arrivals[:, None], 2))
            costs = spent_by(entries, self._records.rows, reader, traces)
            twins[:-1, column] = np.append(other.arrivals, np.nan)[find_worst(searches, costs)]
        if rows.stamps is None or not self.others:
            return np.zeros((len(rows), 0))
        others = self.others if self._readings else ()
        logged = (logged_lessons.find_twins(self._records.rows, own, x, rows) for x in others)
        return np.column_stack([twins[find_places(own.arrivals, moments_of_rows(rows))], *logged])

    def find_copies(self) -> Float64Array:
        """The moments of the copies that could bring a row into a second day, or a spent one.

        Privacy per day takes only these. A doubt would let one day change many others.
        """
        own = self.marks
        is_copy = _are_copies(own) | self._are_earlier()
        for other in self.others:
            is_original = ~_are_copies(other)
            searches = twin_lessons.by_times(own, other) + twin_lessons.by_fine_readings(own, other)
            searches.append(twin_lessons.by_former_zone(own, other))
            firsts = [
                find_first(asked, [only(keys, is_original) for keys in known])
                for asked, known in searches
            ]
            is_copy |= _are_of_other_days(own, other, np.min(firsts, axis=0))
        return np.union1d(own.arrivals[is_copy], self._find_doubles()[0])

    def most_spent(self, entries: Sequence[Entry], read: Dataset) -> float:
        """The largest mu squared of a lesson, if these lines have read its repetitions too.

        read: the training rows. k copies in one mechanism have k times its mu.
        """
        arrivals = self.marks.arrivals
        originals = self.find_originals()
        is_read = np.isin(arrivals, moments_of_rows(read))
        spent = np.zeros(len(originals))
        for entry in entries:
            first_s, last_s = entry.span
            is_inside = is_read & (arrivals >= first_s) & (arrivals <= last_s)
            spent += entry.spent * np.bincount(originals[is_inside], minlength=len(spent)) ** 2
        is_repeated = np.bincount(originals, minlength=len(spent)) > 1
        return float(spent[is_repeated].max(initial=0))

    def _are_earlier(self) -> Mask:
        """A time in the future shows that the clock is behind, so it can be before that start."""
        marks = self.marks
        is_ahead = (marks.times > marks.arrivals + AHEAD_S) & math.isfinite(self.start_s)
        is_before = np.where(marks.is_timed, marks.times, marks.arrivals - START_S) < self.start_s
        return np.asarray(is_ahead | is_before)

    def _are_renamed(self) -> Mask:
        """A lesson pays only for what other tasks have spent of a twin, so these need a rule."""
        own = self.marks
        found = np.zeros(len(own), np.bool_)
        for other in self.others:
            if _target_of(other.store) == _target_of(own.store):
                for search in twin_lessons.by_all(own, other):
                    found |= find_first(*search) < len(other)
        return found

    def _are_in_runs(self, field: str, is_known: Mask) -> Mask:
        """is_known: whether an earlier lesson has the same readings."""
        marks = self.marks
        readings = find_first([marks[field]], _pool(marks, field)).astype(np.uint64)
        is_quick = marks.begin_runs()
        found = find_repeated_runs(readings, RUN, is_quick)
        # The newest lessons can be the beginning of a run. If not, the next batch takes them.
        after_new = np.flatnonzero(~is_known).max(initial=-1) + 1
        found[max(len(is_quick), after_new) :] = True
        return found


def _target_of(store: str) -> str:
    """See `lessons_path`."""
    return "".join(store.split("-", 2)[1:2])


def _machine_of(store: str) -> str:
    """See `lessons_path`."""
    return "".join(store.split("-", 2)[2:])


def _pool(marks: Marks, field: str) -> list[Keys]:
    """The hashes that are made like this one."""
    return [marks[each] for each in (BAGS if field in BAGS else marks.ordered)]


def _pool_of_ids(marks: Marks, field: str) -> list[Keys]:
    return [*map(marks.with_ids, BAGS if field in BAGS else marks.ordered)]


def _find_equal(marks: Marks, field: str) -> IndexArray:
    """i64[n]: the first lesson with these readings, if one of both states no time."""
    places = np.arange(len(marks))
    pool = _pool(marks, field)
    of_untimed = find_first([marks[field]], [only(keys, ~marks.is_timed) for keys in pool])
    equal = np.where(marks.is_timed, of_untimed, find_first([marks[field]], pool))
    equal = np.minimum(equal, places)
    if field in BAGS:  # under the same names, another order is another row
        return np.where(marks["names"][equal] == marks["names"], places, equal)
    return np.asarray(equal)


def _are_copies(marks: Marks) -> Mask:
    """Those that repeat fine readings without a time, or that a zone has moved to another day."""
    places = np.arange(len(marks))
    is_copy = np.zeros(len(marks), np.bool_)
    for field in *marks.ordered, *BAGS:
        is_copy |= marks.are_fine(field) & (_find_equal(marks, field) < places)
    of_former = find_first(*twin_lessons.by_former_zone(marks, marks))
    firsts = np.minimum(_first_equal(marks["written"]), of_former)
    return np.asarray(is_copy | _are_of_other_days(marks, marks, firsts))


def _are_of_other_days(own: Marks, other: Marks, places: IndexArray) -> Mask:
    """places: of one lesson among the others for each own one, or their number for none."""
    days = np.append(days_of_times(other.times), 0)[places]
    return np.asarray((places < len(other)) & (days != days_of_times(own.times)))


def _first_equal(keys: Keys) -> IndexArray:
    """A key of 0 matches no other."""
    return np.where(keys > 0, first_equal(keys), np.arange(len(keys)))
