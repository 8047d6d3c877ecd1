"""Makes rows at regular intervals from the readings of one sensor.

The row of a tick stands for the interval that ends there, so it needs no later reading.
"""

from datetime import tzinfo
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.common.time_units import HOUR_S
from gossipfl.common.vocabulary.names import name_key
from gossipfl.common.vocabulary.quantities import stops_when_off
from gossipfl.data.cells.units import quantity_of
from gossipfl.data.cells.wallclock import PAUSE_STEPS, usual_step
from gossipfl.data.cells.words import FLAGS
from gossipfl.data.cells.zones import local_offsets, utc_offsets
from gossipfl.data.cleaning.meters import follow, without_dips
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.resampling.expiry import LATE, is_periodic, rhythm
from gossipfl.data.resampling.inference import infer_kind, suggests_radians
from gossipfl.data.resampling.settings import Resampling
from gossipfl.data.resampling.signal import (
    Signal,
    amount_signal,
    level_signal,
    total_signal,
    without_stairs,
)
from gossipfl.data.table import Column

# The offsets of all time zones are multiples of this.
QUARTER_S: Final = 900.0


def local_edges(first_s: float, last_s: float, step_s: float, zone: tzinfo | None) -> Float64Array:
    """The Unix times around these two at which local time is a multiple of the step."""
    offset_s = 0.0
    if QUARTER_S % step_s:
        offset_s = float(utc_offsets(np.array([last_s]), zone)[0])
    follows_clock_changes = step_s > HOUR_S  # a change of clocks moves no shorter step's edges
    spare_steps = 3 if follows_clock_changes else 2
    first_step = (first_s + offset_s) // step_s - spare_steps
    end_step = (last_s + offset_s) // step_s + spare_steps
    local_s = np.arange(first_step, end_step, dtype=np.float64) * step_s
    if follows_clock_changes:
        return np.unique(local_s - local_offsets(local_s, zone))
    return np.asarray(local_s - offset_s)


def on_grid(
    column: Column, times: Float64Array, edges: Float64Array, hold_s: float, how: Resampling
) -> Column:
    """The column with a row for each interval between these edges.

    column, times: the readings of a sensor, by time. A missing one says that it has failed.
    hold_s: the longest time for which a reading is valid.
    """
    kind = dict(how.kinds).get(column.name) or infer_kind(column, times)
    is_label = column.name in how.labels
    ends = edges[1:]
    values = switch_numbers(column, is_label=is_label)
    if values is None:  # words: each row has the latest one
        codes = np.where(column.missing, np.nan, column.values)
        latest = _held(times, codes, "state", hold_s, how).at(ends)
        row_codes = np.nan_to_num(latest, nan=-1).astype(np.int32)
        return attrs.evolve(column, values=row_codes, measures=kind)

    column = attrs.evolve(column, kind="numbers", words=(), offset=0.0, measures=kind)
    stops = stops_when_off(column.name, quantity_of(column.measured_in)) is not False
    held = _held(times, values, kind, hold_s, how, stops=stops)
    if kind == "total":
        added = _added(times, values, edges, hold_s, how)
        return attrs.evolve(column, values=held.at(ends), added=added)
    if kind == "amount":
        rates = amount_signal(times, values)
        return attrs.evolve(column, values=rates.means(edges) * np.diff(edges))

    covered = 0.5 if how.for_forecast else 0.0
    if kind == "angle":
        turn = 2 * np.pi if suggests_radians(column) else 360.0
        means = held.directions(edges, covered, turn)
    else:
        means = held.means(edges, covered)
    if how.for_forecast:
        return attrs.evolve(column, values=means)

    latest = held.at(ends)
    is_switch = not is_label and bool(np.isin(held.values, (0, 1)).all())
    has_no_mean = kind == "diagnostic" or (kind == "state" and not is_switch)
    # With one reading for each row, a mean would remove no noise, and only add a delay.
    is_slow = is_periodic(times) and LATE * usual_step(times) > edges[1] - edges[0]
    if is_slow or has_no_mean:
        means = np.full_like(means, np.nan)
    return attrs.evolve(column, values=np.where(np.isnan(means), latest, means))


def switch_numbers(column: Column, *, is_label: bool = False) -> Float64Array | None:
    """The readings, with 0 and 1 for the words of a switch. None for other words."""
    if column.kind != "words":
        return column.numbers()
    numbers = [FLAGS.get(name_key(word), np.nan) for word in column.words]
    if is_label or np.isnan(numbers).any():
        return None
    by_code = np.array([*numbers, np.nan])  # the code of a missing word is -1
    readings: Float64Array = by_code[column.values]
    return readings


def _held(
    times: Float64Array,
    values: Float64Array,
    kind: ColumnKind,
    hold_s: float,
    how: Resampling,
    *,
    stops: bool = True,
) -> Signal:
    """Hold each reading until the next one comes, it expires, or the sensor reports a failure."""
    steps = 1.0 if how.for_forecast else PAUSE_STEPS
    signal = level_signal(
        times, values, steps=steps, is_state=kind in ("state", "total"), stops=stops
    )
    failures = np.append(times[np.isnan(values)], np.inf)
    next_failures = failures[np.searchsorted(failures, signal.starts, side="right")]
    before_failures = np.nextafter(next_failures, 0)
    expiries = np.minimum(signal.starts + hold_s, before_failures)
    ends = np.minimum(signal.ends, expiries)
    if how.for_forecast and how.has_future and len(signal):
        next_due = signal.starts[-1] + rhythm(signal.starts)[-1]
        ends[-1] = min(ends[-1], next_due)
    return attrs.evolve(signal, ends=ends)


def _added(
    times: Float64Array, values: Float64Array, edges: Float64Array, hold_s: float, how: Resampling
) -> Float64Array:
    """What a meter has added in each interval."""
    if how.for_forecast:
        rates = without_stairs(total_signal(times, values))
        return np.asarray(rates.means(edges) * np.diff(edges))
    is_read = ~np.isnan(values)
    meter = follow(without_dips(values[is_read]), times[is_read])
    return meter.added_until(edges, hold_s)
