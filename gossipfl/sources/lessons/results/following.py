"""Results for a second reader of the same rows. The first reader, or an early call, stores them."""

from collections.abc import Iterator

import numpy as np

from gossipfl.data.preprocessing.named_rows import MOMENT, own_inputs
from gossipfl.sources.lessons.results.joining import Joined
from gossipfl.sources.lessons.results.results import Results
from gossipfl.sources.lessons.results.store import Change


class FollowedResults(Results):
    """Only `read` and `follow` may be called."""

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
