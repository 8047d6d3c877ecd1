"""Finds a past stretch whose values contradict the rows before and after it, such as a holiday.

It teaches nothing, because the readings cannot tell a model when it applies.
"""

from collections.abc import Iterator
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.common.listing import join
from gossipfl.data.dataset import Dataset
from gossipfl.data.quality.checks.nonsense import STRETCH_MIN, among_flagged
from gossipfl.data.quality.finding import Cause, Check, Finding
from gossipfl.data.quality.law import (
    EXCESS_MIN,
    FAR,
    FIRST_ROWS,
    WIDTH_MAX,
    WRONG_SHARE,
    Band,
    Law,
    spread,
    stretches,
)
from gossipfl.data.schema import Schema
from gossipfl.data.table import count_rows

# The share of the rows at each end of a log that gives its law.
END_SHARE: Final = 0.2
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
        flags = np.zeros(len(rows), np.bool_)
        places = []
        for stretch in _find_interludes(rows):
            flags[stretch] = True
            # Numbers of rows would mislead, because some are held out or were skipped.
            places.append(f"{stretch.start / len(rows):.0%} to {stretch.stop / len(rows):.0%}")
        if not places:
            return None
        text = (
            f"{count_rows(int(flags.sum()))}, from about {join(places)} of the log, in which "
            f"{self._column} contradicts the rows before and after them"
        )
        among = among_flagged(Law.of(rows, ~flags, rows.targets.shape[1]), rows, flags)
        return Finding(
            cause=Cause.INTERLUDE, column=self._column, text=text, rows=flags, among=among
        )


def _find_interludes(rows: Dataset) -> Iterator[slice]:
    count = len(rows)
    end = int(END_SHARE * count)
    if end < FIRST_ROWS:
        return
    band = Band.fit(rows.take(spread(np.r_[:end, count - end : count])))
    is_far = (np.abs(band.errors(rows)) > FAR).any(1)
    for stretch in stretches(is_far - WRONG_SHARE, EXCESS_MIN):
        is_long = stretch.stop - stretch.start >= STRETCH_MIN
        is_inside = stretch.start >= FIRST_ROWS and stretch.stop <= count - FIRST_ROWS
        if is_long and is_inside and _harms_later_rows(rows, stretch):
            yield stretch


def _harms_later_rows(rows: Dataset, stretch: slice) -> bool:
    """The ends of a log can lack a state of the machine, which one law explains with the others."""
    later = rows.take(spread(np.arange(stretch.stop, len(rows))))

    def error_after(end: int) -> float:
        law = Law.of(rows, np.ones(end, np.bool_), rows.targets.shape[1])
        return float(np.square(law.answer(later.features) - later.targets).mean())

    return error_after(stretch.stop) > HARM * error_after(stretch.start)
