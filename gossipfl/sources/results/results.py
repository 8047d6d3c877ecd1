"""All results of one machine for one model: from calls, from labels and from files."""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from operator import attrgetter
from pathlib import Path
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.data.cursors.files import Stamp
from gossipfl.data.results.matching import Key, Result
from gossipfl.errors import StateError
from gossipfl.fleet.words import moment
from gossipfl.sources.calls.spelling import has_other_units
from gossipfl.sources.results.files import ResultFiles
from gossipfl.sources.results.joining import Joined, Joiner
from gossipfl.sources.results.lesson_store import SplitStore
from gossipfl.sources.source import Source

# Seconds for which a logger can hold rows back. Results of that time wait for their rows.
RECENT_S: Final = 3600.0
FORMER_UNITS: Final = (
    "{count:,} lessons are from before --unit has changed, and keep their former units. If these "
    "were wrong, stop the node and delete {path}, which has all lessons"
)


class Results:
    """Follows which results count, and which rows that changes. One thread at a time may use it.

    stored: those of calls and messages.  labels: those that follow from the owner's labels.
    rows: the number of rows that each result has.
    Warnings go to those of the source.
    """

    def __init__(self, source: Source, path: Path, lessons: Path) -> None:
        """path, lessons: of the stores. It blocks."""
        self.stored: dict[Key, Result] = {}
        self.labels: Sequence[Result] = ()
        self.rows = Counter[Key]()
        self._source = source
        self._store = SplitStore(path, lessons)
        self._joiner = Joiner(source)
        self._applied: dict[Key, Result] = {}
        self._files = ResultFiles(source)
        self._has_read_files = False
        self._of_files: dict[Key, Result] = {}
        self._logs: dict[Path, Stamp] = {}
        self._newest_s = -math.inf
        try:
            self.stored, damaged = self._store.read()
            if damaged:
                source.warnings.append(f"{path}: {damaged} damaged results are left out")
                self._store.replace(self.stored.values())
        except StateError as error:
            source.warnings.append(str(error))
        source.note_lessons((), self.stored.values())
        today = source.own_format
        if count := sum(has_other_units(each, today) for each in self.stored.values()):
            source.warnings.append(FORMER_UNITS.format(count=count, path=lessons))

    def offer(self, results: Sequence[Result], *, may_wait: bool = False) -> Joined:
        """Store those that have rows. Raises StateError.

        may_wait: store the others too, and report them, because their sender gets no reply.
        """
        newest = {result.key: result for result in self._as_latest(results)}
        present = _in_order([*self._applied.values(), *newest.values()])
        joined = self._joiner.join([*newest.values()], present)
        kept = {key: result for key, result in newest.items() if may_wait or joined.rows[key]}
        if may_wait:
            self._report(newest.values(), joined)
        elif len(kept) < len(newest):  # a refused one must leave no trace in the examples
            return evolve(self.offer([*kept.values()]), reason=joined.reason, unfit=joined.unfit)
        self._keep([*kept.values()])
        self._note(kept.values(), joined)
        self._applied |= kept
        return joined

    def withdraw(self, results: Sequence[Result]) -> Joined:
        """Remove stored ones. Raises StateError."""
        self._keep([result.withdrawal for result in results])
        lessons = [result for result in results if result.id]
        for lesson in lessons:
            self._applied.pop(lesson.key, None)
            self._source.taught.waiting.pop(lesson.key, None)
            del self.rows[lesson.key]
        joined = self.update()
        if lessons:
            joined.parts.append((np.array([lesson.since_s for lesson in lessons]), None))
        return joined

    def _as_latest(self, results: Iterable[Result]) -> Iterator[Result]:
        """A correction has to count also if the clock went back, as it can after a power cut."""
        given_s = max((result.given_s for result in self._applied.values()), default=0.0)
        for result in results:
            given_s = max(result.given_s, math.nextafter(given_s, math.inf))
            yield result._replace(given_s=given_s)

    def update(self, *, is_edited: bool = False) -> Joined:
        """Follow the labels, the files of results, and new rows.

        is_edited: whether earlier rows of a log have changed.
        """
        self._follow_files()
        own = _in_order([*self.stored.values(), *self.labels])
        present = self._of_files | {result.key: result for result in own}
        former = self._applied
        new = [result for key, result in present.items() if former.get(key) != result]
        gone = [result for key, result in former.items() if key not in present]
        waiting = self._find_waiting(present.values(), is_edited=is_edited)
        changed = {result.key: result for result in (*new, *gone, *waiting)}
        self._applied = present
        joined = self._joiner.join([*changed.values()], _in_order(present.values()))
        self._note(changed.values(), joined)
        if reasons := [*joined.unfit.values()]:
            self._source.warnings.append(f"{len(reasons):,} lessons teach nothing: {reasons[0]}")
        for result in gone:
            del self.rows[result.key]
        self._report([result for result in new if result.key in self._of_files], joined)
        return joined

    def _find_waiting(self, results: Iterable[Result], *, is_edited: bool) -> list[Result]:
        """Those whose rows can have been written since the last call."""
        logs = self._joiner.logs()
        if logs == self._logs and not is_edited:
            return []
        has_new_file = not logs.keys() <= self._logs.keys()
        before_s = self._newest_s
        self._logs = logs
        self._newest_s = self._source.newest_s or -math.inf
        waiting = []
        for result in results:
            is_moment = result.since_s == result.until_s
            has_rows = self.rows[result.key] > 0
            is_recent = result.until_s >= before_s - RECENT_S and not (is_moment and has_rows)
            if not result.id and (is_edited or is_recent or (has_new_file and not has_rows)):
                waiting.append(result)
        return waiting

    def _follow_files(self) -> None:
        lines = self._files.changed()
        if lines is None:
            return
        is_first = not self._has_read_files
        self._has_read_files = True
        former = self._of_files
        # A file has no time for each line. So its results give way to all others.
        self._of_files = {line.key: line for line in lines}
        corrected = [
            line.withdrawal
            for key, line in self._of_files.items()
            if key in self.stored and former.get(key) != line and not is_first
        ]
        with suppress(StateError):  # the journal reports such a disk
            self._keep(corrected)

    def _keep(self, results: Sequence[Result]) -> None:
        if not results:
            return
        was_shortened = self._store.append(results)
        for result in results:
            self.stored.pop(result.key, None)
            if result.values:
                self.stored[result.key] = result
        if was_shortened:  # the rows of dropped results stay until the next start
            kept, _ = self._store.read()
            for key in self.stored.keys() - kept.keys():
                self._applied.pop(key, None)
                del self.rows[key]
            self.stored = kept
        self._source.note_lessons(results, self.stored.values())

    def _note(self, results: Iterable[Result], joined: Joined) -> None:
        for result in results:
            self.rows[result.key] = joined.rows[result.key]
            self._source.taught.waiting.pop(result.key, None)
        self._source.taught.waiting.update(joined.waiting)

    def _report(self, results: Iterable[Result], joined: Joined) -> None:
        times = [result.since_s for result in results if not joined.rows[result.key]]
        if times:
            self._source.warnings.append(
                f"results for {self._source.own_targets[0]} that match no readings teach nothing: "
                f"{len(times):,}, the first for {moment(min(times), 0)}; "
                f"{joined.reason or 'check their dates and time zone'}"
            )


def _in_order(results: Iterable[Result]) -> list[Result]:
    return sorted(results, key=attrgetter("given_s"))
