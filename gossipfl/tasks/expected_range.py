"""The range in which a machine's readings usually are at each hour of the day."""

from collections.abc import Iterable
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.time_units import HOUR_S
from gossipfl.data.streaming.curves import Curves

HOURS = 24
# Share of the days that may be beyond each end, so that a fault without a label does not widen it.
OUTLYING: Final = 0.2
# Share of its width that is added at each end.
MARGIN: Final = 0.1


def expected_range(
    curves: Curves, unusual: Iterable[tuple[float, float]] = ()
) -> NDArray[np.float64]:
    """f64[2, 24, columns]: the lower and the upper end for each hour in UTC, NaN if unknown.

    An hour includes its neighbours, since habits and defrosts shift. Switches and angles have no
    range, and neither has a machine with less than a day of rows.

    unusual: Unix times of the stretches to leave out.
    """
    times = curves.times
    found = np.full((2, HOURS, len(curves.names)), np.nan)
    is_normal = np.ones(len(times), np.bool_)
    for since_s, until_s in unusual:
        is_normal[times.searchsorted(since_s) : times.searchsorted(until_s, "right")] = False
    if not is_normal.any() or np.ptp(times[is_normal]) < (HOURS - 1) * HOUR_S:
        return found
    hours = (times[is_normal] // HOUR_S).astype(np.int64)
    hours -= hours[0] - hours[0] % HOURS
    used, starts = np.unique(hours, return_index=True)
    for end, (extreme, share) in enumerate(((np.fmin, OUTLYING), (np.fmax, 1 - OUTLYING))):
        each = np.full(((used[-1] // HOURS + 1) * HOURS + 2, len(curves.names)), np.nan)
        each[used + 1] = extreme.reduceat(curves.values[is_normal], starts)
        days = extreme.reduce([each[:-2], each[1:-1], each[2:]]).reshape(-1, *found.shape[1:])
        # NaN is sorted last.
        places = np.rint(share * np.maximum((~np.isnan(days)).sum(axis=0) - 1, 0)).astype(np.int64)
        found[end] = np.take_along_axis(np.sort(days, axis=0), places[None], axis=0)[0]
    found += np.array([-MARGIN, MARGIN])[:, None, None] * (found[1] - found[0])
    # A power that is never negative is not expected to be.
    is_positive = ~(curves.values < 0).any(axis=0)
    found[0][:, is_positive] = np.maximum(found[0][:, is_positive], 0)
    found[:, :, [kind in ("state", "angle") for kind in curves.kinds]] = np.nan
    return found


def hour_of(times: NDArray[np.float64]) -> NDArray[np.int64]:
    """The index into `expected_range` for each Unix time."""
    return (times // HOUR_S).astype(np.int64) % HOURS
