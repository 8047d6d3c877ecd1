"""Makes training examples for multi-step forecasts, from rows in the order of time."""

import hashlib
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, IndexArray
from gossipfl.data.row_keys import mixed
from gossipfl.data.schema import Schema
from gossipfl.errors import TooFewRows
from gossipfl.tasks.forecasting.components import DAYS
from gossipfl.tasks.forecasting.outlook import (
    YOUNG_DAYS,
    empty_outlook,
    is_blended,
    look_ahead,
    usable_origins,
)
from gossipfl.tasks.forecasting.series import Series
from gossipfl.tasks.forecasting.young import pretend_young, teaching_share, youth

# Number of earlier hours from which each hour is forecast. Neighbouring hours are alike, so more of
# them would add little.
LEADS: Final = 4
# Differences beyond this number of units count as this one in training.
ERROR_MAX: Final = 10.0
# Days of readings from which a model can learn by itself.
DAYS_MIN: Final = 10


# The examples of the last whole series, by its hash, until the next call.
_last: dict[bytes, tuple[IndexArray, Float32Array, Float32Array]] = {}


def make_pairs_once(
    series: Series, schema: Schema, source: str, first_row: int
) -> tuple[IndexArray, Float32Array, Float32Array]:
    """`make_pairs`. Training gets the examples of the proposal, which take most of its time."""
    if first_row:
        _last.clear()
        return make_pairs(series, schema, source, first_row)
    settings = series.first, series.step_s, len(series), schema.ahead, is_blended(schema)
    content = repr(settings).encode() + series.values.tobytes() + series.known.tobytes()
    key = hashlib.blake2b(content).digest()
    kept = _last.pop(key, None)
    _last.clear()
    if kept is not None:
        return kept
    slots, inputs, targets = make_pairs(series, schema, source)
    _last[key] = slots.copy(), inputs.copy(), targets.copy()
    return slots, inputs, targets


def make_pairs(
    series: Series, schema: Schema, source: str, first_row: int = 0
) -> tuple[IndexArray, Float32Array, Float32Array]:
    """(slots, inputs, targets) of all examples. A target is the difference from the baseline, in
    `Outlook.unit`. Raises TooFewRows.

    first_row: of the table. Slots that were complete a day before it are left out, so that a new
        row of a growing file does not cost the baselines of two months.
    """
    steps = schema.ahead
    each = max(1, schema.ahead // LEADS)
    usable = np.zeros(len(series) + 1, np.bool_)
    usable[usable_origins(series, blended=is_blended(schema))] = True
    measured = np.flatnonzero(np.isfinite(series.values))
    slots = np.repeat(measured, min(LEADS, steps))
    # The same leads in each file that has this hour.
    drawn = mixed((series.first + measured).astype(np.uint64)).astype(np.float64) * 2.0**-64
    starts = np.arange(min(LEADS, steps)) * each
    leads = (starts + np.floor(drawn * each)[:, None]).astype(np.int64).ravel()
    origins = slots - 1 - leads
    kept = (origins >= 0) & usable[np.maximum(origins, 0)]
    if not kept.any():
        return _first_pair(series, schema, source)
    newest = min(int(np.searchsorted(series.rows, first_row)), slots[kept][-1])
    kept &= slots >= newest - series.per_day
    slots = slots[kept]
    origins = origins[kept]
    leads = leads[kept]
    outlook = empty_outlook(series, len(slots))
    is_pretended = np.zeros(len(slots), np.bool_)
    if is_blended(schema):
        # The leads of a slot take turns, and the first one differs from slot to slot.
        turns = leads // each + (mixed((series.first + slots).astype(np.uint64)) % 2 > 0)
        chosen = np.flatnonzero(turns % 2)
        young = empty_outlook(series, len(chosen))
        is_pretended[chosen] = pretend_young(series, origins[chosen], leads[chosen], young)
        outlook.put(chosen, young)
    rest = np.flatnonzero(~is_pretended)
    outlook.put(rest, look_ahead(series, origins[rest], leads[rest], blended=is_blended(schema)))
    varied = np.where(outlook.unit > 0, outlook.unit, np.inf)
    apart = (series.values[slots] - outlook.base) / varied
    targets = np.clip(apart, -ERROR_MAX, ERROR_MAX)
    is_young = is_pretended | (youth(series, origins) > 0)
    targets[is_young] *= teaching_share(series, origins[is_young])
    return slots, outlook.inputs, targets.astype(np.float32)[:, None]


def _first_pair(
    series: Series, schema: Schema, source: str
) -> tuple[IndexArray, Float32Array, Float32Array]:
    """One example without an error, for a series that can just be forecast. A node needs an
    example to begin. Raises TooFewRows.
    """
    if not is_blended(schema):
        raise TooFewRows(
            f"{source}: forecasts need {DAYS_MIN} days of readings to learn from, {DAYS} of them "
            "before the first one; record longer"
        )
    newest = np.array([series.newest])
    if not np.isin(newest, usable_origins(series, blended=True)).all():
        raise TooFewRows(
            f"{source}: forecasts need most readings of {YOUNG_DAYS} days; record longer"
        )
    outlook = look_ahead(series, newest, np.zeros(1, np.int64), blended=True)
    return newest, outlook.inputs, np.zeros((1, 1), np.float32)
