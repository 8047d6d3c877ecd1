"""Resamples the rows of a table to the series from which forecasts are made."""

from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.known_format import Doubt
from gossipfl.data.resampling.clock import Clock, follows_sun
from gossipfl.data.resampling.readings import JITTER, Readings, on_shared_times, on_time
from gossipfl.data.resampling.signal import Signal
from gossipfl.data.resampling.strays import on_wrong_times, sound_rows
from gossipfl.errors import DataError, TooFewRows
from gossipfl.tasks.forecasting import repairs
from gossipfl.tasks.forecasting.series import Series

SLOTS_MAX: Final = 2_000_000
# Largest share of the day without any reading. A forecast needs the rest of each day.
UNMEASURED_MAX: Final = 0.25


def make_series(
    timeline: Timeline,
    clock: Clock,
    target: Readings,
    known: list[Readings],
    step_s: float,
    idle: float | None = None,
) -> Series:
    """The target, and the features that are known in advance, in slots of local time.

    clock: of the timeline's rows.  idle: the target's reading in all gaps. Raises DataError.
    """
    source = timeline.table.source
    lines = timeline.table.lines
    shared = on_shared_times(timeline, clock.seconds, target)
    sound = sound_rows(clock.seconds, np.isfinite(target.values), lines)
    wrong = ~sound & np.isfinite(target.values)
    written = clock.seconds if clock.utc else clock.seconds + clock.offsets
    notes = shared + on_wrong_times(written[wrong], lines[wrong], utc=clock.utc)
    lengths = None
    if timeline.ends is not None and timeline.times is not None:
        lengths = (timeline.ends - timeline.times)[sound]
    clock = clock.take(sound)
    target = target.take(sound)
    if np.ptp(clock.seconds) > SLOTS_MAX * step_s:
        raise DataError(f"{source}: too many years for forecasts; give the last ones")
    times = on_time(clock, step_s)
    signal = target.signal(times, lengths)
    too_few = TooFewRows(f"{source}: forecasts need days of {target.name}; record longer")
    if not len(signal):
        raise too_few
    signal, repaired = _repaired(signal, target, clock, step_s, idle)
    if lengths is None and not target.stamps_end and target.kind != "total":
        notes += repairs.on_possible_ends((times + clock.offsets)[np.isfinite(target.values)])
    standard_s = None
    if follows_sun(target.name, signal, clock):
        clock, standard_s = clock.without_summer_time(), clock.standard_s
    others = [(each, each.take(sound).signal(times, lengths)) for each in known]
    end = max(times[-1], signal.ends[-1], *(s.ends[-1] for _, s in others if len(s)))
    first, edges = clock.slots(step_s, signal.starts[0], end)
    if len(edges) < 2:  # a single reading, at the start of a slot
        raise too_few
    values = target.in_slots(signal, edges, step_s)
    rows = _completing_rows(times, target, signal, edges)
    values[rows == len(times)] = np.nan
    features = np.zeros((len(values), len(known)))
    for place, (each, own) in enumerate(others):
        features[:, place] = each.in_slots(own, edges, step_s)
    newest = int(np.flatnonzero(np.isfinite(values)).max(initial=-1))
    for each, column in zip(known, features.T, strict=True):
        notes += repairs.on_far_future(each.name, column, newest)
    unmeasured = repairs.unmeasured_hours(values, first, step_s)
    if unmeasured.any():
        notes.append(Doubt(repairs.describe_hours(target.name, unmeasured, step_s)))
        if unmeasured.mean() > UNMEASURED_MAX:
            raise DataError(f"{source}: {notes[-1]}")
    rows = np.flatnonzero(sound)[np.minimum(rows, len(times) - 1)]
    remarks = (*notes, *repaired)
    return Series(first, step_s, values, features, rows, timeline.utc, standard_s, remarks)


def _repaired(
    signal: Signal, target: Readings, clock: Clock, step_s: float, idle: float | None
) -> tuple[Signal, list[str]]:
    """The signal without faults and with its nights, and notes on these."""
    notes = list[str]()
    frozen = repairs.find_frozen(signal, is_total=target.kind == "total")
    if frozen.any():
        wrong = signal.take(frozen)
        hours = float((wrong.ends - wrong.starts).sum()) / 3600
        time = repairs.local_time(wrong.ends[-1], clock)
        said = f"does not change for {hours:,.0f} hours, the last time until {time}; left out"
        notes.append(Doubt(f"{target.name}: {said}"))
    glitches = repairs.find_glitches(signal) & ~frozen
    if glitches.any():
        wrong = signal.take(glitches)
        value = wrong.values[-1] * (wrong.ends[-1] - wrong.starts[-1] if target.is_summed else 1)
        more = f", and so are {len(wrong) - 1:,} more" * (len(wrong) > 1)
        time = repairs.local_time(wrong.starts[-1], clock)
        said = f"{value:.6g} at {time} is far beyond all other days, and is left out{more}"
        notes.append(Doubt(f"{target.name}: {said}"))
    sound = signal.take(~glitches & ~frozen)
    if idle is not None:
        gaps = repairs.all_gaps(signal, idle / step_s if target.is_summed else idle)
    else:
        gaps = repairs.find_nights(sound)
        if len(gaps):
            notes.append(f"{target.name}: taken for 0 in {len(gaps):,} nights without readings")
    return sound.beside(gaps), notes


def _completing_rows(
    times: Float64Array, target: Readings, signal: Signal, edges: Float64Array
) -> NDArray[np.int64]:
    """For each slot, the row after which it is complete, or n if that is still to come."""
    rows = np.flatnonzero(np.isfinite(target.values))
    reach = max(0.0, signal.ends[-1] - times[rows[-1]])
    tolerance = JITTER * min(reach, edges[-1] - edges[-2])
    places = np.searchsorted(times[rows] + reach + tolerance, edges[1:])
    return np.asarray(np.append(rows, len(times))[places])
