"""Finds the stored lessons that requests repeat, at a cost that does not grow with their lots."""

import math
from collections.abc import Iterable, Mapping, Sequence

from gossipfl.data.preprocessing.named_rows import MOMENT
from gossipfl.data.results.matching import Result
from gossipfl.sources.lessons.results.encoding import pack
from gossipfl.sources.lessons.results.lot_index import LotIndex
from gossipfl.sources.lessons.results.store import ResultStore
from gossipfl.sources.lessons.results.tables import RESULTS_KEPT

# Lessons by their `row_keys`. An id alone has the newest lesson of its last lot.
Known = dict[object, Result]


def row_keys(lesson: Result, lot_s: float | None = None) -> list[object]:
    """A repetition has its id and readings, and also its lot, or its time or else its result."""
    rows = pack([sorted({**row, MOMENT: None}.items()) for row in lesson.readings])
    return [(lesson.id, rows, lot_s), (lesson.id, rows, pack(lesson.time_s or lesson.values))]


def sought_keys(request: Result, lot_s: float | None) -> list[object]:
    """Equal readings of another time are another row, also in the same lot."""
    keys = row_keys(request, lot_s)
    return keys if request.time_s is None else keys[1:]


def by_keys(lessons: Iterable[Result]) -> Known:
    return {key: lesson for lesson in lessons for key in row_keys(lesson, lesson.lot_s)}


class Repeats:
    """Indexes the lessons of an id once that id returns. One thread at a time may use it."""

    def __init__(self, store: ResultStore) -> None:
        self._store = store
        self._numbers = LotIndex()  # by `row_keys`. An id alone marks that its lessons are here.
        self._begun = math.inf  # the store's changes at the first entry
        self._followed = 0

    def find(self, requests: Sequence[Result], lots: Mapping[str, float]) -> Known:
        """It blocks, and raises StateError.  lots: see `WaitingIds.find_stored`."""
        changes = self._store.count_changes()
        if not 0 <= changes - self._begun <= RESULTS_KEPT:  # this limits the outdated entries
            self._numbers = LotIndex()
            self._begun = math.inf
            self._followed = changes
        for part in self._store.read_changes(self._followed):
            self._followed = part[-1].number
            for number, lesson, _ in part:
                if self._numbers.get(lesson.id):
                    self._note(number, lesson)
        names = {request.id for request in requests if not self._numbers.get(request.id)}
        for number, lesson in self._store.read_named(names):
            self._begun = min(self._begun, changes)
            self._note(number, lesson)
        keys = (key for each in requests for key in sought_keys(each, lots.get(each.id)))
        found = self._store.find_numbered(filter(None, map(self._numbers.get, keys)))
        return by_keys(found) | {lesson.id: lesson for lesson in self._store.find_newest(lots)}

    def _note(self, number: int, lesson: Result) -> None:
        for key in lesson.id, *row_keys(lesson, lesson.lot_s):
            self._numbers.put(key, number)
