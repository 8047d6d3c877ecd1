"""Merges the older rows of a long log whose logger writes much more often than forecasts need.

The resampler takes about 150 bytes for each row, and a year can have millions of them.
"""

from collections.abc import Mapping
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import IndexArray, begins_run
from gossipfl.data.cells.wallclock import usual_step
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.resampling.expiry import is_periodic
from gossipfl.data.table import Column

# Newest rows that stay as they are. Shorter logs than twice this are not changed.
EXACT_ROWS: Final = 200_000
# Merged rows in a slot, and the fewest rows that are worth merging.
PER_SLOT: Final = 10
MERGED_MIN: Final = 3


def merged_rows(
    timeline: Timeline, step_s: float, kinds: Mapping[str, ColumnKind]
) -> tuple[Timeline, IndexArray | None]:
    """The rows that a slower logger would have written, and their places in the given timeline.

    They have the means of levels and the sums of amounts. Other kinds are read less often.
    None instead of the places if nothing was merged.

    step_s: of a slot.  kinds: by the names in the table.
    """
    times = timeline.times
    span_s = step_s / PER_SLOT
    if times is None or len(times) < 2 * EXACT_ROWS or timeline.ends is not None:
        return timeline, None
    older = times[:-EXACT_ROWS]
    # Readings that events write would have to be weighted by time.
    ends = older[:EXACT_ROWS], older[-EXACT_ROWS:]
    is_dense = all(is_periodic(each) and MERGED_MIN * usual_step(each) <= span_s for each in ends)
    if not is_dense or any(column.measures for column in timeline.table.columns):
        return timeline, None
    numbers = (np.ceil if timeline.stamps_end else np.floor)(older / span_s)
    firsts = np.flatnonzero(begins_run(numbers))
    del numbers
    firsts, count = firsts[:-1], firsts[-1]  # the last span is not complete
    stamped = np.append(firsts[1:], count) - 1 if timeline.stamps_end else firsts
    kept = np.arange(len(times)) >= count
    kept[stamped] = True
    found = timeline.take(kept)
    for new, old in zip(found.table.columns, timeline.table.columns, strict=True):
        if old.kind == "numbers" and kinds.get(old.name) in ("level", "amount"):
            new.values[: len(firsts)] = _merged(old, firsts, count, kinds[old.name])
    return found, np.flatnonzero(kept)


def _merged(
    column: Column, firsts: IndexArray, count: int, kind: ColumnKind
) -> NDArray[np.float64]:
    """The value of each span among the first `count` rows, without the column's offset."""
    values = column.values[:count]
    there = ~np.isnan(values)
    readings = np.add.reduceat(there, firsts, dtype=np.int32)
    sums = np.add.reduceat(np.where(there, values, 0), firsts, dtype=np.float64)
    means = np.where(readings > 0, sums / readings.clip(1), np.nan)
    if kind == "level":
        return means
    return (means + column.offset) * np.diff(firsts, append=count) - column.offset
