"""Finds a past stretch whose values contradict the rows before and after it, such as a holiday.

A model cannot learn such a period, because the readings do not show when it applies.
"""

from typing import Final

import numpy as np
from attrs import evolve
from numpy.lib.stride_tricks import sliding_window_view

from gossipfl.common.arrays import IndexArray, Mask
from gossipfl.common.listing import join
from gossipfl.data.dataset import Dataset
from gossipfl.data.quality.checks.nonsense import among_flagged
from gossipfl.data.quality.finding import Cause, Check, Finding
from gossipfl.data.quality.law import (
    EXCESS_MIN,
    FIRST_ROWS,
    WIDTH_MAX,
    Band,
    Law,
    marked,
    spread,
    stretches,
)
from gossipfl.data.schema import Schema
from gossipfl.data.table import count_rows

# The rows that have to lie before and after a stretch, and the share of all that gives the law.
SIDE_ROWS: Final = 20
USUAL_SHARE: Final = 0.4
# A value contradicts the law beyond this many widths of its `Band`.
WIDTHS: Final = 2.5
# The least share of such values in a stretch.
FAR_SHARE: Final = 0.7
# More stretches are a state of the machine that will return, as on weekends.
STRETCHES_MAX: Final = 2
# A stretch harms if learning it multiplies the squared error on the later rows by more than this.
HARM: Final = 2.0
# The next search waits until this share of the rows is new.
GROWTH: Final = 0.05


class Interludes(Check):
    def __init__(self, schema: Schema) -> None:
        self._column = " or ".join(schema.target)
        self._found: Finding | None = None
        self._unsearched = 0

    def look(self, rows: Dataset, new: int | None) -> list[Finding]:
        if not rows.is_labelled or rows.classification or rows.features.shape[1] > WIDTH_MAX:
            return []
        self._unsearched += len(rows) if new is None else new
        if self._unsearched >= GROWTH * len(rows):
            self._unsearched = 0
            self._found = self._search(rows)
        elif self._found and self._found.among:
            self._found = evolve(self._found, rows=self._found.among(rows))
        return [self._found] if self._found else []

    def _search(self, rows: Dataset) -> Finding | None:
        if not (found := _find_interludes(rows)):
            return None
        flags = marked(found, len(rows))
        # Numbers of rows would mislead, because some are held out or were skipped.
        places = [f"{each.start / len(rows):.0%} to {each.stop / len(rows):.0%}" for each in found]
        text = (
            f"{count_rows(int(flags.sum()))}, from about {join(places)} of the log, in which "
            f"{self._column} contradicts the rows before and after them"
        )
        among = among_flagged(Law.of(rows, ~flags, rows.targets.shape[1]), rows, flags)
        return Finding(
            cause=Cause.INTERLUDE, column=self._column, text=text, rows=flags, among=among
        )


def _find_interludes(rows: Dataset) -> list[slice]:
    count = len(rows)
    if USUAL_SHARE * count < FIRST_ROWS:
        return []
    band = Band.fit(rows.take(spread(_like_both_ends(rows))))
    is_far = (np.abs(band.errors(rows)) > WIDTHS).any(1) & band.law.is_lawful
    found = [
        stretch
        for stretch in stretches(is_far - FAR_SHARE, EXCESS_MIN)
        if stretch.start >= SIDE_ROWS and stretch.stop <= count - SIDE_ROWS
    ]
    return found if 0 < len(found) <= STRETCHES_MAX and _harm_later_rows(rows, found) else []


def _like_both_ends(rows: Dataset) -> IndexArray:
    """The places of the rows around which one law for all errs as it does at both ends."""
    law = Law.of(rows, np.ones(len(rows), np.bool_), rows.targets.shape[1])
    errors = rows.targets - law.answer(rows.features)
    means = sliding_window_view(errors, SIDE_ROWS, axis=0).mean(2)
    distances = np.square(means - means[[0, -1]].mean(0)).sum(1)
    nearest = np.argsort(distances)[: int(USUAL_SHARE * len(rows))]
    return np.sort(nearest + SIDE_ROWS // 2)


def _harm_later_rows(rows: Dataset, found: list[slice]) -> bool:
    """The ends of a log can lack a state of the machine, which one law explains with the others."""
    end = found[-1].stop
    # Both laws get the same sample, or chance would decide.
    places = spread(np.arange(end))
    earlier = rows.take(places)
    is_usual = ~marked(found, end)[places]
    if is_usual.all():
        return False
    later = rows.take(spread(np.arange(end, len(rows))))

    def error(is_learnt: Mask) -> float:
        law = Law.of(earlier, is_learnt, rows.targets.shape[1])
        return float(np.square(law.answer(later.features) - later.targets).mean())

    return error(np.ones_like(is_usual)) > HARM * error(is_usual)
