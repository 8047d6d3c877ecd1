"""Names a past stretch whose values follow another law than the rows before and after it.

A reversed current clamp looks like this, but so does a real state of the machine. So the rows still
teach, and only the owner can delete them.
"""

from collections.abc import Iterator
from typing import Final

import numpy as np

from gossipfl.data.dataset import Dataset
from gossipfl.data.quality.checks.nonsense import STRETCH_MIN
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


class Interludes(Check):
    """It looks at whole logs only. A node's candidates outlast a stretch that it has seen pass."""

    def __init__(self, schema: Schema) -> None:
        self._column = " or ".join(schema.target)

    def look(self, rows: Dataset, new: int | None) -> Iterator[Finding]:
        has_values = rows.is_labelled and not rows.classification
        if new is not None or not has_values or rows.features.shape[1] > WIDTH_MAX:
            return
        for stretch in _find_interludes(rows):
            flags = np.zeros(len(rows), np.bool_)
            flags[stretch] = True
            count = count_rows(stretch.stop - stretch.start)
            # Numbers of rows would mislead, because some are held out or were skipped.
            place = f"from about {stretch.start / len(rows):.0%} to {stretch.stop / len(rows):.0%}"
            text = (
                f"{self._column} follows another law in {count}, {place} of the log; they shift "
                "the answers, so delete them if that was a fault"
            )
            yield Finding(cause=Cause.INTERLUDE, column=self._column, text=text, rows=flags)


def _find_interludes(rows: Dataset) -> Iterator[slice]:
    """Only those that shift the answers for the other rows by more than their usual error."""
    count = len(rows)
    end = int(END_SHARE * count)
    if end < FIRST_ROWS:
        return
    band = Band.fit(rows.take(spread(np.r_[:end, count - end : count])))
    is_far = (np.abs(band.errors(rows)) > FAR).any(1)
    for stretch in stretches(is_far - WRONG_SHARE, EXCESS_MIN):
        is_long = stretch.stop - stretch.start >= STRETCH_MIN
        is_inside = stretch.start >= FIRST_ROWS and stretch.stop <= count - FIRST_ROWS
        if is_long and is_inside and _shifts_answers(rows, stretch):
            yield stretch


def _shifts_answers(rows: Dataset, stretch: slice) -> bool:
    """The ends of a log can lack a state of the machine, which one law explains with the others."""
    is_kept = np.ones(len(rows), np.bool_)
    with_it = Law.of(rows, is_kept, rows.targets.shape[1])
    is_kept[stretch] = False
    without = Law.of(rows, is_kept, rows.targets.shape[1])
    return without.is_shifted_in(with_it, rows.features[spread(np.flatnonzero(is_kept))])
