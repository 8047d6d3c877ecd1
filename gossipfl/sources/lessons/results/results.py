"""All results of one machine for one model: from calls, from labels and from files."""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from operator import attrgetter
from pathlib import Path
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.data.cursors.files import Stamp
from gossipfl.data.preprocessing.named_rows import MOMENT, own_inputs
from gossipfl.data.results.matching import Key, Result
from gossipfl.errors import StateError
from gossipfl.fleet.words import moment
from gossipfl.sources.lessons.calls.places import remove_from_copies
from gossipfl.sources.lessons.calls.spelling import has_other_units
from gossipfl.sources.lessons.results.files import ResultFiles
from gossipfl.sources.lessons.results.joining import Joined, Joiner
from gossipfl.sources.lessons.results.store import (
    NAMELESS,
    Change,
    ResultStore,
    open_lessons,
    open_timed,
)
from gossipfl.sources.source import Source

# Seconds for which a logger can hold rows back. Results of that time wait for their rows.
RECENT_S: Final = 3600.0
FORMER_UNITS: Final = (
    "{count:,} lessons are from before --unit has changed, and keep their former units. If these "
    "were wrong, stop the node and delete {path}, which has all lessons"
)


class Results:
    """Follows which results count, and which rows that changes. One thread at a time may use it.

    lessons, timed: the stores for calls and messages. Their results are read when they are needed.
    labels: the results that follow from the owner's labels.
    rows: the number of rows that each result for a time has.
    Warnings go to those of the source.
    """

    def __init__(self, source: Source, path: Path, lessons: Path, *, is_private: bool) -> None:
        """path, lessons: of the stores.  is_private: whether no class may decide what is kept."""
        self.lessons = open_lessons(lessons, path)
        self.timed = open_timed(path, self.lessons)
        for store in self.lessons, self.timed:
            store.keeps_rare = bool(source.schema.classes) and not is_private
        self.labels: Sequence[Result] = ()
        self.rows = Counter[Key]()
        self._source = source
        self._joiner = Joiner(source)
        self._lessons = StoredLessons(source, self.lessons, self._joiner)
        self._followed: dict[Key, Result] = {}  # of files and labels
        self._files = ResultFiles(source)
        self._has_read_files = False
        self._error = ""  # the last one that was reported
        self._of_files: dict[Key, Result] = {}
        self._logs: dict[Path, Stamp] = {}
        self._newest_s = -math.inf

    def read(self) -> Iterator[Joined]:
        """The examples of all results, in parts. Call it first, unless none is stored."""
        with self._reporting():
            self.lessons.count()
            yield from self._lessons.read()
        with self._reporting():
            self.timed.count()
        yield self.update(is_edited=True)

    def close(self) -> None:
        """The next call opens the stores again."""
        self.lessons.close()
        self.timed.close()

    def offer(self, results: Sequence[Result], *, may_wait: bool = False) -> Joined:
        """Store those that have rows. Raises StateError.

        may_wait: store the other results for times too, and report them, because their sender gets
            no reply.
        """
        newest = {result.key: result for result in self._as_latest(results)}
        joined = self._lessons.offer([result for result in newest.values() if result.id])
        if timed := [result for result in newest.values() if not result.id]:
            joined.extend(self._offer_timed(timed, may_wait=may_wait))
        self._source.warnings += [overflow.note for overflow in joined.overflows]
        return joined

    def _offer_timed(self, results: Sequence[Result], *, may_wait: bool) -> Joined:
        joined = self._joiner.join_timed(results, partial(self._find_present, results))
        kept = [result for result in results if may_wait or joined.rows[result.key]]
        if may_wait:
            self._report(results, joined)
        elif len(kept) < len(results):  # a refused one must leave no trace in the examples
            return evolve(self._offer_timed(kept, may_wait=False), reason=joined.reason)
        overflow = self.timed.append(kept) if kept else None
        self._note(kept, joined)
        if overflow is not None:  # their rows stay until the next start
            joined.overflows.append(overflow)
            self._forget(overflow.keys)
        return joined

    def withdraw(self, results: Sequence[Result]) -> Joined:
        """Remove stored ones. Raises StateError."""
        joined = Joined()
        if timed := [result for result in results if not result.id]:
            self.timed.append([result.withdrawal for result in timed])
            joined.extend(self._join(timed))
            self._forget(result.key for result in timed)
        if lessons := [result for result in results if result.id]:
            joined.extend(self._lessons.withdraw(lessons))
        return joined

    def _as_latest(self, results: Iterable[Result]) -> Iterator[Result]:
        """A correction has to count also if the clock went back, as it can after a power cut."""
        given_s = max([self.timed.tally.given_s, *(label.given_s for label in self.labels)])
        for result in results:
            given_s = max(result.given_s, math.nextafter(given_s, math.inf))
            yield result._replace(given_s=given_s)

    def update(self, *, is_edited: bool = False) -> Joined:
        """Follow the labels, the files of results, and new rows.

        is_edited: whether earlier rows of a log have changed.
        """
        joined = Joined()
        withdrawn = self._follow_files()
        present = self._of_files | {label.key: label for label in _in_order(self.labels)}
        former = self._followed
        self._followed = present
        new = [result for key, result in present.items() if former.get(key) != result]
        gone = [result for key, result in former.items() if key not in present]
        gone += withdrawn
        with self._reporting():
            waiting = self._find_waiting(is_edited=is_edited)
            changed = [*{result.key: result for result in (*new, *gone, *waiting)}.values()]
            joined = self._join(changed, waiting if is_edited else None)
            stored = self.timed.find(result.key for result in gone)
            self._forget(result.key for result in gone if result.key not in stored)
            self._report([result for result in new if result.key in self._of_files], joined)
            self._source.warnings += self.lessons.take_warnings() + self.timed.take_warnings()
        return joined

    @contextmanager
    def _reporting(self) -> Iterator[None]:
        try:
            yield
        except StateError as error:
            if str(error) != self._error:
                self._source.warnings.append(str(error))
            self._error = str(error)

    def _join(self, changed: Sequence[Result], present: Sequence[Result] | None = None) -> Joined:
        """present: all results that count, if they are in memory already."""
        find = partial(self._find_present, ()) if present is None else partial(_near, present)
        joined = self._joiner.join_timed(changed, find)
        self._note(changed, joined)
        return joined

    def _find_present(self, new: Sequence[Result], since_s: float, until_s: float) -> list[Result]:
        stored = self.timed.find_timed(since_s, until_s)
        return _near([*self._followed.values(), *stored, *new], since_s, until_s)

    def _find_waiting(self, *, is_edited: bool) -> list[Result]:
        """Those whose rows can have been written since the last call."""
        logs = self._joiner.logs()
        if logs == self._logs and not is_edited:
            return []
        has_new_file = not logs.keys() <= self._logs.keys()
        recent_s = self._newest_s - RECENT_S
        self._logs = logs
        self._newest_s = self._source.newest_s or -math.inf
        stored = self.timed.find_timed(-math.inf if is_edited or has_new_file else recent_s)
        waiting = []
        for result in (*self._followed.values(), *stored):
            is_moment = result.since_s == result.until_s
            has_rows = self.rows[result.key] > 0
            is_recent = result.until_s >= recent_s and not (is_moment and has_rows)
            if is_edited or is_recent or (has_new_file and not has_rows):
                waiting.append(result)
        return waiting

    def _follow_files(self) -> list[Result]:
        """Returns the stored results that a changed or cancelled line has withdrawn."""
        lines = self._files.changed()
        if lines is None:
            return []
        is_first = not self._has_read_files
        self._has_read_files = True
        former = self._of_files
        # A file has no time for each line. So its results give way to all others.
        self._of_files = {line.key: line for line in lines}
        changed = [key for key, line in self._of_files.items() if former.get(key) != line]
        void = {(line.key, line.values) for line in self._files.withdrawn}
        changed += [key for key, _ in void if key in former]
        with suppress(StateError):  # the journal reports such a disk
            withdrawn = {} if is_first else self.timed.find(changed)
            stored = self.timed.find(key for key, _ in void)
            withdrawn |= {key: x for key, x in stored.items() if (key, x.values) in void}
            if withdrawn:
                self.timed.append([result.withdrawal for result in withdrawn.values()])
            return [*withdrawn.values()]
        return []

    def _note(self, results: Sequence[Result], joined: Joined) -> None:
        self._source.taught.note_waiting((result.key for result in results), joined.waiting)
        for result in results:
            self.rows[result.key] = joined.rows[result.key]

    def _forget(self, keys: Iterable[Key]) -> None:
        for key in keys:
            if key not in self._followed:
                del self.rows[key]

    def _report(self, results: Iterable[Result], joined: Joined) -> None:
        times = [result.since_s for result in results if not joined.rows[result.key]]
        if times:
            self._source.warnings.append(
                f"results for {self._source.own_targets[0]} that match no readings teach nothing: "
                f"{len(times):,}, the first for {moment(min(times), 0)}; "
                f"{joined.reason or 'check their dates and time zone'}"
            )


def _near(results: Iterable[Result], since_s: float, until_s: float) -> list[Result]:
    """Those that touch a stretch, the latest last."""
    return _in_order(x for x in results if x.until_s >= since_s and x.since_s <= until_s)


def _in_order(results: Iterable[Result]) -> list[Result]:
    return sorted(results, key=attrgetter("given_s"))


class StoredLessons:
    """Stores the lessons of one machine, and makes them training rows. None stays in memory.

    Its methods block, and raise StateError.
    """

    def __init__(self, source: Source, store: ResultStore, joiner: Joiner) -> None:
        self._source = source
        self._store = store
        self._joiner = joiner

    def read(self) -> Iterator[Joined]:
        """The examples of all stored ones, at the start."""
        source = self._source
        today = source.own_format
        unfit = 0
        reason = ""
        in_other_units = 0
        for lessons in self._store.read_parts():
            part = self._joiner.join_lessons(lessons)
            source.taught.note_waiting((), part.waiting)
            unfit += len(part.unfit)
            reason = reason or next(iter(part.unfit.values()), "")
            spellings = {lesson.spellings for lesson in lessons}
            outdated = {each for each in spellings if has_other_units(each, today)}
            in_other_units += sum(lesson.spellings in outdated for lesson in lessons)
            yield part
        if unfit:
            source.warnings.append(f"{unfit:,} lessons teach nothing: {reason}")
        if in_other_units:
            source.warnings.append(FORMER_UNITS.format(count=in_other_units, path=self._store.path))
        source.note_lessons((), self._store.read_parts)

    def offer(self, lessons: Sequence[Result]) -> Joined:
        """Store those that can teach, now or with a later definition."""
        stored = self._store.find(x.key for x in lessons if not _is_new(x))
        joined = self._joiner.join_lessons([x for x in lessons if x.key not in stored])
        if stored:
            joined.extend(self._join_repeated([x for x in lessons if x.key in stored], stored))
        kept = [lesson for lesson in lessons if joined.rows[lesson.key]]
        if not kept:
            return joined
        overflow = self._store.append(kept)
        taught = self._source.taught
        taught.note_waiting((lesson.key for lesson in kept), joined.waiting)
        if overflow is not None:  # their rows stay until the next start
            joined.overflows.append(overflow)
            taught.note_waiting(overflow.keys, {})
        self._source.note_lessons(kept, self._store.read_parts)
        return joined

    def _join_repeated(self, lessons: Sequence[Result], stored: Mapping[Key, Result]) -> Joined:
        same = {
            x.key for x in lessons if x._replace(given_s=stored[x.key].given_s) == stored[x.key]
        }
        joined = self._joiner.join_lessons([x for x in lessons if x.key not in same], are_new=False)
        unchanged = self._joiner.join_lessons([stored[key] for key in same])
        unchanged.additions.clear()
        joined.extend(unchanged)
        return joined

    def withdraw(self, lessons: Sequence[Result]) -> Joined:
        withdrawals = [lesson.withdrawal for lesson in lessons]
        self._store.append(withdrawals)
        for lesson in lessons:
            self._source.taught.marks.pop(lesson.since_s, None)
        self._source.taught.note_withdrawn(lesson.since_s for lesson in lessons)
        self._source.taught.note_waiting((lesson.key for lesson in lessons), {})
        self._source.note_lessons(withdrawals, self._store.read_parts)
        remove_from_copies(self._store.path, (lesson.since_s for lesson in lessons))
        return Joined(parts=[(np.array([lesson.since_s for lesson in lessons]), None)])


def _is_new(lesson: Result) -> bool:
    """Without an id and a stated time, nothing can correct a lesson. So the store lacks it."""
    return lesson.time_s is None and lesson.id == f"{NAMELESS}{lesson.since_s}"


class FollowedResults(Results):
    """Results for a second reader of the same rows. The first reader, or an early call, stores
    them.

    Only `read` and `follow` may be called.
    """

    _lesson_changes = 0
    _timed_changes = 0
    _read_changes = 0  # the lessons up to this one can have been among those of `read`

    def read(self) -> Iterator[Joined]:
        with self._reporting():
            self._lesson_changes = self.lessons.count_changes()
            self._timed_changes = self.timed.count_changes()
        yield from super().read()
        with self._reporting():
            self._read_changes = self.lessons.count_changes()

    def follow(self, *, is_edited: bool) -> Joined:
        """The examples of all that has changed since the last call. See `update`."""
        joined = Joined()
        with self._reporting():
            for changes in self.lessons.read_changes(self._lesson_changes):
                joined.extend(self._follow_lessons(changes))
                self._lesson_changes = changes[-1].number
            for changes in self.timed.read_changes(self._timed_changes):
                joined.extend(self._join([change.result for change in changes]))
                self._timed_changes = changes[-1].number
        if self._source.has_log:
            joined.extend(self.update(is_edited=is_edited))
        self._source.warnings.clear()  # the first reader has the same
        return joined

    def _follow_lessons(self, changes: list[Change]) -> Joined:
        source = self._source
        stored = [change for change in changes if change.result.values]
        new = [x.result for x in stored if x.is_first and x.number > self._read_changes]
        known = [x.result for x in stored if not x.is_first or x.number <= self._read_changes]
        joined = self._joiner.join_lessons(new)
        joined.extend(self._joiner.join_lessons(known, are_new=False))
        if withdrawn := [x.result.since_s for x in changes if not x.result.values]:
            joined.parts.append((np.array(withdrawn), None))
            source.taught.note_withdrawn(withdrawn)
        lessons = [change.result for change in changes]
        source.taught.note_waiting((lesson.key for lesson in lessons), joined.waiting)
        inputs = len(own_inputs(source.schema, source.own_format))
        further = (len(x.readings[-1].keys() - {MOMENT}) > inputs for x in (*new, *known))
        source.taught.novel += len(joined.waiting) + sum(further)
        source.note_lessons(lessons, self.lessons.read_parts)
        return joined
