"""What a source knows about the lessons of its machine."""

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Final, NamedTuple

from attrs import Factory

from gossipfl.common.records import define

if TYPE_CHECKING:
    from gossipfl.data.results.marks import Mark
    from gossipfl.data.results.matching import Key, Result

# The newest lessons of which the stated time is kept, at least.
STATED_KEPT: Final = 4096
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
    stated: the Unix times that callers have stated for lessons, by the moments of their rows.
    brief_gaps: the moments of the newest lessons that lack a reading, unless the lessons before
        did too. Their errors are those of an estimated reading, and show no change.
    marks: of all lessons by these moments, only in private clusters.
    """

    called_s: float | None = None
    novel: int = 0
    stated: dict[float, float] = Factory(dict)
    brief_gaps: set[float] = Factory(set)
    marks: "dict[float, Mark]" = Factory(dict)
    _lacks: "dict[Key, Lack]" = Factory(dict)  # of the lessons that wait for their class
    _counts: Counter[str] = Factory(Counter)
    _gaps_in_a_row: int = 0

    @property
    def unknown(self) -> Counter[str]:
        """See `Folder.unknown`."""
        return +Counter(dict(self._counts))  # another thread can change it

    def note_times(self, lessons: "Iterable[Result]") -> None:
        self.stated |= {x.since_s: x.time_s for x in lessons if x.time_s is not None}
        if len(self.stated) > 2 * STATED_KEPT:
            self.stated = dict(sorted(self.stated.items())[-STATED_KEPT:])

    def note_gaps(self, moments: Iterable[float], gaps: Iterable[bool]) -> None:
        """Whether each of these lessons lacks a reading that the model takes."""
        for moment, has_gap in zip(moments, gaps, strict=True):
            self._gaps_in_a_row = self._gaps_in_a_row + 1 if has_gap else 0
            if 0 < self._gaps_in_a_row < LASTING_GAPS:
                self.brief_gaps.add(moment)
            else:
                self.brief_gaps.discard(moment)
        if len(self.brief_gaps) > 2 * STATED_KEPT:
            self.brief_gaps = set(sorted(self.brief_gaps)[-STATED_KEPT:])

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
