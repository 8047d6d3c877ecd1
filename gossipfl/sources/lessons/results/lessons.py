"""Stores the lessons of one machine, and makes them training rows. None stays in memory."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

import numpy as np

from gossipfl.data.results.matching import Key, Result
from gossipfl.sources.lessons.calls.copies import remove_from_copies
from gossipfl.sources.lessons.calls.spelling import has_other_units
from gossipfl.sources.lessons.results.joining import Joined, Joiner
from gossipfl.sources.lessons.results.store import NAMELESS, ResultStore
from gossipfl.sources.source import Source

FORMER_UNITS: Final = (
    "{count:,} lessons are from before --unit has changed, and keep their former units. If these "
    "were wrong, stop the node and delete {path}, which has all lessons"
)


class Lessons:
    """Its methods block, and raise StateError."""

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
