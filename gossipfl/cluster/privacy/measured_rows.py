"""Remembers which rows a first definition has read.

It reads all rows, and training keeps only a sample. A row that joins the sample later still pays.
"""

from typing import Final

import numpy as np

from gossipfl.cluster.privacy.ledger import NEVER
from gossipfl.cluster.privacy.used_rows import UsedRows
from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.sampling.origin import DATED_FROM_S

# The array in `privacy.rows`: the first time, the last one, and 1 if all rows without one pay.
MEASURED: Final = "measured rows"


def note_measured(used: UsedRows, times: Float64Array, rows_max: int) -> None:
    """Call it before a mechanism reads the rows of these times. Raises StateError."""
    first, last, has_undated = _read(used)
    dated = times[times >= DATED_FROM_S]
    # Without a date, a row beyond the sample looks like an appended one.
    has_undated = has_undated or len(times) > max(rows_max, len(dated))
    numbers = [dated.min(initial=first), dated.max(initial=last), has_undated]
    used.update({MEASURED: np.array(numbers, np.float64).view(np.uint64)})


def are_measured(used: UsedRows, spans: Float64Array) -> Mask:
    """bool[n]: whether it can have read each of these rows.  spans: see `Dataset`."""
    first, last, has_undated = _read(used)
    is_within = (spans[:, 0] <= last) & (spans[:, 1] >= first)
    return np.where(np.isfinite(spans[:, 0]), is_within, has_undated)


def _read(used: UsedRows) -> tuple[float, float, bool]:
    kept = used.rows_of(MEASURED)
    first, last, has_undated = (*NEVER, 0) if kept is None else kept.view(np.float64).tolist()
    return first, last, bool(has_undated)
