"""What a source knows about the lessons of its machine."""

from array import array
from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Mapping
from itertools import chain
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
from attrs import Factory, define

from gossipfl.common.arrays import Float64Array

if TYPE_CHECKING:
    from gossipfl.data.results.marks import Mark
    from gossipfl.data.results.matching import Key, Result

# Begins the ids that the page makes for its Undo. The owner never sees them.
OF_PAGE: Final = "gossipfl-page-"
# The newest lessons whose `lesson_time` is in `Taught.stated`, at least.
STATED_KEPT: Final = 4096
# The same for `Taught.find_times`. A store keeps this many.
DATED_KEPT: Final = 100_000
# Readings are missing for a while if this many lessons in a row lack one.
LASTING_GAPS: Final = 8


class Lack(NamedTuple):
    """Why a stored lesson waits for another definition.

    label: its class, if that is new.  rows: a result for a stretch has several.
    """

    reason: str
    label: str = ""
    rows: int = 1


@define(eq=False)
class Taught:
    """called_s: Unix time of the last call that has brought a row, since the job began.

    novel: number of lessons since then with a column or a text that the model lacks.
    typed: number of lessons since then from the page.
    ends_with_typed: whether the newest row of a node without a log is a lesson from the page.
    stated: the newest times of `note_dated`, for quick look-ups.
    marks: of all lessons by these moments, only in private clusters.
    """

    called_s: float | None = None
    novel: int = 0
    typed: int = 0
    ends_with_typed: bool = False
    stated: dict[float, float] = Factory(dict)
    marks: "dict[float, Mark]" = Factory(dict)
    _dated: array[float] = Factory(lambda: array("d"))  # moments and times, alternating
    _lacks: "dict[Key, Lack]" = Factory(dict)  # of the lessons that wait for their class
    _counts: Counter[str] = Factory(Counter)
    _has_gap: dict[float, bool] = Factory(dict)  # of the newest lessons, by their moments

    @property
    def unknown(self) -> Counter[str]:
        """See `Folder.unknown`."""
        return +Counter(dict(self._counts))  # another thread can change it

    @property
    def typed_unknown(self) -> dict[str, float]:
        """Those of `unknown` that a lesson from the page has, with the Unix time of the newest."""
        lacks = sorted(self._lacks.copy().items())  # another thread can change it
        return {lack.label: time_s for (time_s, _, name), lack in lacks if name.startswith(OF_PAGE)}

    def note_dated(self, times: Mapping[float, float]) -> None:
        """times: the `lesson_time` of lessons, by the moments of their rows, where these differ."""
        self.stated |= times
        if len(self.stated) > 2 * STATED_KEPT:
            self.stated = dict(sorted(self.stated.items())[-STATED_KEPT:])
        self._dated += array("d", chain.from_iterable(times.items()))
        if len(self._dated) > 4 * DATED_KEPT:
            self._dated = self._dated[-2 * DATED_KEPT :]

    def find_times(self, moments: Float64Array) -> Float64Array:
        """The Unix times of the rows with these moments. They differ only for dated lessons."""
        known, times = np.array(self._dated[:]).reshape(-1, 2).T  # another thread can add to it
        if not known.size:
            return moments
        order = np.argsort(known, kind="stable")
        places = order[np.searchsorted(known[order], moments, "right") - 1]
        return np.where(known[places] == moments, times[places], moments)

    def note_gaps(self, moments: Iterable[float], gaps: Iterable[bool]) -> None:
        """Whether each of these lessons lacks a reading that the model takes."""
        self._has_gap.update(zip(moments, gaps, strict=True))
        if len(self._has_gap) > 2 * STATED_KEPT:
            self._has_gap = dict(sorted(self._has_gap.items())[-STATED_KEPT:])

    def note_withdrawn(self, moments: Iterable[float]) -> None:
        for moment in moments:
            self._has_gap.pop(moment, None)

    def find_brief_gaps(self, moments: Iterable[float]) -> set[float]:
        """Those of lessons that lack a reading, unless the lessons before them did too.

        Their errors are those of an estimated reading, and show no change.
        """
        wanted = set(filter(self._has_gap.get, moments))
        if not wanted:
            return wanted
        has_gap = self._has_gap.copy()  # another thread can change it
        ordered = sorted(has_gap)
        brief = set()
        for moment in wanted:
            end = bisect_right(ordered, moment)
            newest = ordered[max(0, end - LASTING_GAPS) : end]
            if sum(has_gap[each] for each in newest) < LASTING_GAPS:
                brief.add(moment)
        return brief

    def note_marks(self, lessons: "Iterable[Result]") -> None:
        from gossipfl.data.results.marks import mark_of  # few clusters need it

        self.marks.update({lesson.since_s: mark_of(lesson) for lesson in lessons})

    def note_waiting(self, changed: "Iterable[Key]", waiting: "Mapping[Key, Lack]") -> None:
        """Of the lessons that were stored or removed, these wait."""
        for key in changed:
            if (lack := self._lacks.pop(key, None)) is not None:
                self._counts[lack.label] -= lack.rows
                if not self._counts[lack.label]:
                    del self._counts[lack.label]
        for key, lack in waiting.items():
            if lack.label:
                self._lacks[key] = lack
                self._counts[lack.label] += lack.rows
