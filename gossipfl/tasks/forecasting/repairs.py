"""Removes faults of loggers from the history of a forecast, and adds the nights that they omit."""

from shlex import quote
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, Mask, runs
from gossipfl.common.time_units import DAY_S, HOUR_S, WEEK_S
from gossipfl.data.cells.wallclock import usual_step
from gossipfl.data.known_format import Doubt
from gossipfl.data.resampling.clock import Clock
from gossipfl.data.resampling.signal import Signal
from gossipfl.data.resampling.strays import show_time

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


def find_glitches(signal: Signal) -> Mask:
    """Which values are far beyond those of nearly all days."""
    apart = np.abs(signal.values - np.median(signal.values))
    peaks = np.sort(_daily_peaks(signal, apart))
    high = peaks[-max(3, len(peaks) // 20)] if len(peaks) > 5 else 0.0
    return np.asarray(apart > (GLITCH * high or np.inf))


def find_frozen(signal: Signal, *, is_total: bool) -> Mask:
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


def find_nights(signal: Signal) -> Signal:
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


def all_gaps(signal: Signal, value: float) -> Signal:
    """A signal with this value in each gap of another one."""
    starts = signal.ends[:-1]
    ends = signal.starts[1:]
    return Signal(starts, ends, np.full(len(starts), value)).take(ends > starts)


def unmeasured_hours(values: Float64Array, first: int, step_s: float) -> Mask:
    """bool[slots of a day]: times of the day without a reading, in a history of a week or more."""
    per_day = round(DAY_S / step_s)
    counts = np.bincount((first + np.flatnonzero(np.isfinite(values))) % per_day, minlength=per_day)
    return np.asarray((counts < counts.max() / 10) & (counts.max() >= 5))


def describe_hours(name: str, hours: Mask, step_s: float) -> str:
    """What to do about times of the day without readings."""
    start = int(np.argmax(hours & ~np.roll(hours, 1)))
    end = start + int(np.argmin(np.roll(hours, -start)))
    times = (show_time(slot * step_s)[11:] for slot in (start, end))
    return (
        f"{name} has no readings from {' to '.join(times)} on most days; if it is 0 then, train "
        f"with --fill {quote(f'{name}=0')}, and otherwise record these hours too"
    )


def on_far_future(name: str, values: Float64Array, newest: int) -> list[str]:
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


def on_possible_ends(local: Float64Array) -> list[str]:
    """A note if rows at these local times fill whole days only if they are ends of periods."""
    step_s = usual_step(local[:100])
    if step_s < ENDS_MIN_S or local[0] % DAY_S != step_s or local[-1] % DAY_S:
        return []
    return [
        Doubt(
            f"the times run from {show_time(step_s)[11:]} to midnight, but are taken for the "
            "starts of periods; if they are their ends, name their column `end`"
        )
    ]


def local_time(seconds: float, clock: Clock) -> str:
    """One of the clock's seconds, for messages. It names its zone if the file has one."""
    row = min(int(np.searchsorted(clock.seconds, seconds)), len(clock.seconds) - 1)
    offset_s = float(clock.offsets[row])
    zone = f" UTC{offset_s / 3600:+g}" if clock.utc else ""
    return show_time(seconds + offset_s) + zone
