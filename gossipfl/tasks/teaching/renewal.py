"""Renews the baseline with which a machine recognises words.

1. Renewals go by the rows, and not by a clock. Rows that arrive together pass through each of them.
2. New rows are compared with the former baseline before they can enter the next one.
3. They do not enter it while a word fits, a limit is crossed, an event lasts, or under a label.

So a word does not depend on how the rows arrive, and a fault does not hide itself.
"""

import math
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final, NamedTuple

from attrs import frozen

from gossipfl.common.time_units import DAY_S
from gossipfl.data.streaming.curves import Curves
from gossipfl.tasks.teaching.baseline import HISTORY_ROWS_MIN, Baseline, Stretch
from gossipfl.tasks.teaching.recogniser import Lesson, Recogniser

HISTORY_S: Final = 31 * DAY_S
# The baseline is renewed when its rows have grown by this share, and at the latest after this time.
GROWTH: Final = 0.05
RENEW_S: Final = DAY_S


@frozen
class Marks:
    """What is known about the rows of a machine apart from words; see `Baseline`."""

    without: tuple[Stretch, ...] = ()
    accepted: tuple[Stretch, ...] = ()


class _Fitted(NamedTuple):
    word: str
    is_sure: bool
    since_s: float
    until_s: float


class Renewal:
    """Keeps the `Recogniser` of one machine up to date."""

    def __init__(self, stored: Any = None) -> None:
        """stored: what `encode` returned in an earlier run. Other values are ignored."""
        self._until_s = -math.inf  # of the newest row that the baseline can have
        self._fitted: list[_Fitted] = []
        self._recogniser: Recogniser | None = None
        self._made_from: object = None
        self._rows = 0
        with suppress(TypeError, ValueError):
            until_s, fitted = stored
            self._fitted = [*map(_Fitted._make, fitted)]
            self._until_s = float(until_s)

    def encode(self) -> tuple[Any, ...]:
        """Plain values, for the next start."""
        return self._until_s, [*map(tuple, self._fitted)]

    def follow(self, curves: Curves, lessons: Sequence[Lesson], marks: Marks) -> Recogniser:
        """The recogniser for the newest row. It is a new object only if it can differ."""
        times = curves.times
        if len(times) and not times[0] <= self._until_s <= times[-1]:
            # No earlier baseline has known these rows, so all of them are history.
            self._until_s = float(times[-1])
            self._fitted = []
        recogniser = self._current(curves, lessons, marks)
        while (due_s := self._next_s(curves)) is not None:
            showings = recogniser.fitting(curves.between(due_s - HISTORY_S, due_s))
            self._fitted = [_Fitted(x.word, x.is_sure, x.since_s, x.until_s) for x in showings]
            self._until_s = due_s
            recogniser = self._current(curves, lessons, marks)
        return recogniser

    def _next_s(self, curves: Curves) -> float | None:
        """Unix time of the row that ends the next baseline, or None if it has not arrived."""
        times = curves.between(self._until_s - HISTORY_S, math.inf).times
        rows = int(times.searchsorted(self._until_s, "right"))
        grown = max(rows + int(GROWTH * rows), HISTORY_ROWS_MIN - 1)
        place = min(grown, int(times.searchsorted(self._until_s + RENEW_S)))
        return float(times[place]) if place < len(times) else None

    def _current(self, curves: Curves, lessons: Sequence[Lesson], marks: Marks) -> Recogniser:
        until_s = self._until_s
        # A stretch that the owner calls normal counts at once.
        end_s = max([until_s, *(last_s for _, last_s in marks.accepted)])
        history = curves.between(until_s - HISTORY_S, end_s)
        without = [(a, min(b, until_s)) for a, b in marks.without if a <= until_s]
        made_from = until_s, lessons, without, marks.accepted, curves.names
        has_late_rows = len(history.times) > self._rows
        if self._recogniser is None or made_from != self._made_from or has_late_rows:
            words = {lesson.word for lesson in lessons}
            fitted = [each for each in self._fitted if each.word in words]
            sure = [(each.since_s, each.until_s) for each in fitted if each.is_sure]
            unsure = [(each.since_s, each.until_s) for each in fitted if not each.is_sure]
            later = math.nextafter(until_s, math.inf), math.inf
            baseline = Baseline(history, [*without, *sure, later], marks.accepted)
            # A likeness that has outlasted the whole history without a proof is no fault.
            self._recogniser = Recogniser(baseline.without(*unsure).settled(), lessons)
            self._made_from = made_from
            self._rows = len(history.times)
        return self._recogniser
