"""Keeps lessons apart from the results for times, which need a model and a log."""

from collections.abc import Iterable, Sequence
from pathlib import Path

from gossipfl.data.results.matching import Key, Result
from gossipfl.sources.results.store import ResultStore


def read_lessons(path: Path) -> list[Result]:
    """The newest last. It blocks, and raises StateError."""
    stored, _ = ResultStore(path).read()
    return [lesson for lesson in stored.values() if lesson.values and lesson.readings]


class SplitStore:
    """Two `ResultStore`s as one."""

    def __init__(self, timed: Path, lessons: Path) -> None:
        self._timed = ResultStore(timed)
        self._lessons = ResultStore(lessons)

    def read(self) -> tuple[dict[Key, Result], int]:
        """Release 0.8 has stored its lessons among the others."""
        timed, damaged = self._timed.read()
        lessons, damaged_lessons = self._lessons.read()
        return timed | lessons, damaged + damaged_lessons

    def append(self, results: Sequence[Result]) -> bool:
        was_shortened = False
        if lessons := [result for result in results if result.id]:
            was_shortened |= self._lessons.append(lessons)
        # A withdrawal goes to both files.
        if timed := [result for result in results if not (result.id and result.values)]:
            was_shortened |= self._timed.append(timed)
        return was_shortened

    def replace(self, results: Iterable[Result]) -> None:
        results = [*results]
        self._lessons.replace(result for result in results if result.id)
        self._timed.replace(result for result in results if not result.id)
