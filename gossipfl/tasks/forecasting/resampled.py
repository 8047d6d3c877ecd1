"""Resamples the rows of a table to the series from which forecasts are made.

It removes faults of loggers, and adds the nights that they leave out.
"""

from shlex import quote
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array, Mask, runs
from gossipfl.common.time_units import DAY_S, HOUR_S, WEEK_S
from gossipfl.data.cells.wallclock import usual_step
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.known_format import Doubt
from gossipfl.data.resampling.clock import Clock, follows_sun
from gossipfl.data.resampling.readings import JITTER, Readings, on_shared_times, on_time
from gossipfl.data.resampling.signal import Signal
from gossipfl.data.resampling.strays import on_wrong_times, show_clock, show_time, sound_rows
from gossipfl.errors import DataError, TooFewRows
from gossipfl.tasks.forecasting.series import Series

SLOTS_MAX: Final = 2_000_000
# Largest share of the day without any reading. A forecast needs the rest of each day.
UNMEASURED_MAX: Final = 0.25
# A reading is a glitch if it is this many times as far from the median as the peak of a high day.
GLITCH: Final = 10.0
# Equal readings are frozen if they last this long, and this many times as long as on other days.
FROZEN_S = 6 * HOUR_S
FROZEN = 4.0
# A value that the column has for this share of the other time is real, such as 0 in the night.
COMMON: Final = 0.05
# Shorter periods are a small part of a slot, so it hardly matters which end their time is.
ENDS_MIN_S: Final = 600.0
# Shortest and longest night, and the largest readings before and after it, beside the daily peak.
NIGHT_S: Final = (2 * HOUR_S, 22 * HOUR_S)
DUSK_MAX: Final = 0.4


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
        notes += _on_possible_ends((times + clock.offsets)[np.isfinite(target.values)])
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
        notes += _on_far_future(each.name, column, newest)
    unmeasured = _unmeasured_hours(values, first, step_s)
    if unmeasured.any():
        notes.append(Doubt(_describe_hours(target.name, unmeasured, step_s)))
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
    frozen = _find_frozen(signal, is_total=target.kind == "total")
    if frozen.any():
        wrong = signal.take(frozen)
        hours = float((wrong.ends - wrong.starts).sum()) / 3600
        time = _local_time(wrong.ends[-1], clock)
        said = f"does not change for {hours:,.0f} hours, the last time until {time}; left out"
        notes.append(Doubt(f"{target.name}: {said}"))
    glitches = _find_glitches(signal) & ~frozen
    if glitches.any():
        wrong = signal.take(glitches)
        value = wrong.values[-1] * (wrong.ends[-1] - wrong.starts[-1] if target.is_summed else 1)
        more = f", and so are {len(wrong) - 1:,} more" * (len(wrong) > 1)
        time = _local_time(wrong.starts[-1], clock)
        said = f"{value:.6g} at {time} is far beyond all other days, and is left out{more}"
        notes.append(Doubt(f"{target.name}: {said}"))
    sound = signal.take(~glitches & ~frozen)
    if idle is not None:
        gaps = _all_gaps(signal, idle / step_s if target.is_summed else idle)
    else:
        gaps = _find_nights(sound)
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


def _find_glitches(signal: Signal) -> Mask:
    """Which values are far beyond those of nearly all days."""
    apart = np.abs(signal.values - np.median(signal.values))
    peaks = np.sort(_daily_peaks(signal, apart))
    high = peaks[-max(3, len(peaks) // 20)] if len(peaks) > 5 else 0.0
    return np.asarray(apart > (GLITCH * high or np.inf))


def _find_frozen(signal: Signal, *, is_total: bool) -> Mask:
    """Which values a logger has only repeated, as a hanging sensor or a supplier without data does.

    is_total: then the rise with which the meter catches up is wrong as well.
    """
    values = signal.values
    spans = signal.ends - signal.starts
    firsts, counts = runs(values)
    lengths = np.add.reduceat(spans, firsts)
    found = np.zeros(len(signal) + 1, np.bool_)
    days = round(float(spans.sum()) / DAY_S)
    if len(firsts) < 4 * days or days < 5:  # such as a switch
        return found[:-1]
    longest = max(FROZEN_S, FROZEN * np.sort(lengths)[-days // 2])
    is_long = lengths >= longest
    afters = firsts + counts
    for run in np.flatnonzero(is_long).tolist():
        elsewhere = lengths[(values[firsts] == values[firsts[run]]) & ~is_long].sum()
        is_season = values[firsts[run]] == 0 and lengths[run] > WEEK_S  # as of a heating in summer
        if elsewhere < COMMON * lengths[~is_long].sum() and not is_season:
            found[firsts[run] : afters[run] + is_total] = True
    return found[:-1]


def _daily_peaks(signal: Signal, values: Float64Array) -> Float64Array:
    starts = np.flatnonzero(np.diff(signal.starts // DAY_S, prepend=-np.inf))
    return np.maximum.reduceat(values, starts)


def _find_nights(signal: Signal) -> Signal:
    """The gaps that come each day while the value is near 0, as a signal of zeros.

    Solar inverters switch off at dusk, and some suppliers omit rows with 0.
    """
    starts = signal.ends[:-1]
    ends = signal.starts[1:]
    lengths = ends - starts
    sizes = np.abs(signal.values)
    gaps = np.flatnonzero((lengths >= NIGHT_S[0]) & (lengths <= NIGHT_S[1]))
    peaks = _daily_peaks(signal, sizes)
    turn = np.exp(2j * np.pi * (starts + ends)[gaps] / 2 / DAY_S).sum()
    midnight = np.angle(turn) / (2 * np.pi) * DAY_S
    gaps = gaps[(midnight - starts[gaps]) % DAY_S <= lengths[gaps]]
    dusk = (sizes[gaps] + sizes[gaps + 1]) / 2
    if len(gaps) < max(3, len(peaks) / 2) or np.median(dusk) > DUSK_MAX * np.median(peaks):
        gaps = gaps[:0]
    return Signal(starts[gaps], ends[gaps], np.zeros(len(gaps)))


def _all_gaps(signal: Signal, value: float) -> Signal:
    """A signal with this value in each gap of another one."""
    starts = signal.ends[:-1]
    ends = signal.starts[1:]
    return Signal(starts, ends, np.full(len(starts), value)).take(ends > starts)


def _unmeasured_hours(values: Float64Array, first: int, step_s: float) -> Mask:
    """bool[slots of a day]: times of the day without a reading, in a history of a week or more."""
    per_day = round(DAY_S / step_s)
    counts = np.bincount((first + np.flatnonzero(np.isfinite(values))) % per_day, minlength=per_day)
    return np.asarray((counts < counts.max() / 10) & (counts.max() >= 5))


def _describe_hours(name: str, hours: Mask, step_s: float) -> str:
    """What to do about times of the day without readings."""
    start = int(np.argmax(hours & ~np.roll(hours, 1)))
    end = start + int(np.argmin(np.roll(hours, -start)))
    times = (show_clock(slot * step_s) for slot in (start, end))
    return (
        f"{name} has no readings from {' to '.join(times)} on most days; if it is 0 then, train "
        f"with --fill {quote(f'{name}=0')}, and otherwise record these hours too"
    )


def _on_far_future(name: str, values: Float64Array, newest: int) -> list[str]:
    """A note if a feature that is known in advance is far outside the range of its history."""
    past, future = (each[np.isfinite(each)] for each in np.split(values, [newest + 1]))
    if not past.size or not np.ptp(past):
        return []
    far = future[(future < past.min() - np.ptp(past)) | (future > past.max() + np.ptp(past))]
    known = f"all earlier ones are {past.min():.4g} to {past.max():.4g}"
    return [
        Doubt(f"{name}: a future value is {each:.4g}, but {known}; check its unit")
        for each in far[:1]
    ]


def _on_possible_ends(local: Float64Array) -> list[str]:
    """A note if rows at these local times fill whole days only if they are ends of periods."""
    step_s = usual_step(local[:100])
    if step_s < ENDS_MIN_S or local[0] % DAY_S != step_s or local[-1] % DAY_S:
        return []
    return [
        Doubt(
            f"the times run from {show_clock(step_s)} to midnight, but are taken for the "
            "starts of periods; if they are their ends, name their column `end`"
        )
    ]


def _local_time(seconds: float, clock: Clock) -> str:
    """One of the clock's seconds, for messages. It names its zone if the file has one."""
    row = min(int(np.searchsorted(clock.seconds, seconds)), len(clock.seconds) - 1)
    offset_s = float(clock.offsets[row])
    zone = f" UTC{offset_s / 3600:+g}" if clock.utc else ""
    return show_time(seconds + offset_s) + zone
