"""Follows a meter over restarts, faulty readings and its replacement.

Restarts are recognised as in Home Assistant, which calls such meters `total_increasing`.
"""

from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array, IndexArray, Mask, begins_run
from gossipfl.data.cells.wallclock import largest_usual

Numbers = Float64Array

# A total that falls below this share of its last value has restarted at 0.
RESTART_SHARE: Final = 0.9
# A meter can add this many times as much as its largest other rise.
UNUSUAL: Final = 3.0
# A single rise is that of another meter if it is this many times as large as any other, and adds at
# least this share to the reading.
REPLACED: Final = 50.0
REPLACED_SHARE: Final = 0.05
# If a meter also restarts, its faulty readings are at most this share, and spikes are this many
# times as high as usual rises. The last reading of a day can be the only one above 0.
STRAYS_MAX: Final = 0.1
SPIKE: Final = 10.0
# A reading can be this many usual steps below an earlier one without a restart.
DIP: Final = 4.0
# Smallest number of rises for each restart.
RISES_BETWEEN: Final = 2
# Smallest number of rises that show what a leap is.
EXCURSION_RISES: Final = 20
# The steps of a meter that also runs backwards are below this share of its reading.
NET_STEP: Final = 0.01


@frozen(eq=False)
class Meter:
    """The m sound readings of a total.

    rows: i64[m], their positions among all readings.
    places: f64[m], their times, or any other ascending positions.
    added: f64[m], what was added since the previous one; NaN if that is unknown.
    totals: f64[m], the readings as if the meter had not restarted.
    sections: i64[m]. Totals of different sections cannot be compared.
    paused: bool[m], whether much was added in a pause before the reading.
    interval: the longest usual one between two readings.
    """

    rows: IndexArray
    places: Numbers
    added: Numbers
    totals: Numbers
    sections: IndexArray
    paused: Mask
    interval: float

    def added_until(self, ticks: Numbers, hold: float) -> Numbers:
        """f64[n - 1]: what was added between successive ticks, f64[n]; NaN if that is unknown.

        hold: the longest time for which a reading stays valid.
        """
        if not len(self.rows):
            return np.full(len(ticks) - 1, np.nan)
        latest = np.searchsorted(self.places, ticks, side="right") - 1
        ages = ticks - self.places[latest]
        in_pause = np.append(self.paused, False)[latest + 1] & (ages > self.interval)
        known = (latest >= 0) & (ages <= hold) & ~in_pause
        known = known[1:] & known[:-1] & (np.diff(self.sections[latest]) == 0)
        added = np.diff(self.totals[latest])
        return np.where(known & (added >= 0), added, np.nan)


def follow(values: Numbers, places: Numbers) -> Meter:
    """The meter with these readings. NaN is a missing one.

    places: times of the readings, or any other ascending positions.
    """
    rows = np.flatnonzero(~np.isnan(values))
    rows = rows[~strays(values[rows], places[rows])]
    rows = rows[~_excursions(values[rows], places[rows])]
    readings = values[rows]
    places = places[rows]
    before = np.concatenate([readings[:1], readings[:-1]])
    steps = readings - before
    spans = np.diff(places, prepend=places[:1])
    slowness = _slowness(spans)
    paces = steps / slowness
    most, others = np.sort(np.append(paces, [0.0, 0.0]))[:-3:-1]
    replaced = (paces > REPLACED * others) & (steps > REPLACED_SHARE * before)
    # What a meter can have added in this time.
    credible = UNUSUAL * slowness * (others if replaced.any() else most)
    fell = steps < 0
    restarted = fell & (readings < RESTART_SHARE * before)
    restarted &= (readings >= 0) & (readings <= credible)
    hidden = _hides_restarts(places, restarted) & (before > 0)
    replaced |= hidden | (fell & ~restarted & (-steps > credible))
    added = np.where(restarted, readings, np.where(fell | replaced, np.nan, steps))
    interval = largest_usual(spans)
    paused = (spans > interval) & (hidden | (added > largest_usual(steps)))
    added[paused] = np.nan
    added[:1] = np.nan
    return Meter(
        rows=rows,
        places=places,
        added=added,
        totals=readings + np.cumsum(np.where(restarted, before, 0.0)),
        sections=np.cumsum(replaced),
        paused=paused,
        interval=interval,
    )


def strays(values: Numbers, places: Numbers) -> Mask:
    """Which readings are faults, such as a single 0, after which the total goes on as before."""
    zeros: Mask = (values == 0) & (np.maximum.accumulate(np.append(0.0, values))[:-1] > 0)
    if zeros.any() and _never_falls(values[~zeros]):
        return zeros
    starts = np.flatnonzero(begins_run(values))
    found = np.zeros(len(starts), np.bool_)
    if len(starts) > 2:
        runs = values[starts]
        ends = np.append(starts[1:], len(values)) - 1
        rises = np.diff(runs)
        before = runs[:-2]
        after = runs[2:]
        returns = UNUSUAL * (after - before) < np.maximum(rises[:-1], rises[1:])
        found[1:-1] = (after >= before) & (rises[:-1] * rises[1:] < 0) & returns
        # Of two neighbours, the fault is the one that is further from most readings.
        far = np.where(found, np.abs(runs - np.median(values)), 0.0)
        found[1:-1] &= far[1:-1] > np.maximum(far[:-2], far[2:])
        if found.any() and not _never_falls(runs[~found]):
            paces = rises / _slowness(places[starts[1:]] - places[ends[:-1]])
            usual = largest_usual(paces[~(found[1:] | found[:-1])])
            found[1:-1] &= np.maximum(paces[:-1] / SPIKE, paces[1:]) > usual
            found &= found.sum() <= max(1, STRAYS_MAX * len(found))
    return np.repeat(found, np.diff(starts, append=len(values)))


def _excursions(values: Numbers, places: Numbers) -> Mask:
    """Which readings lie between two leaps, after which the total goes on as before.

    For a while, a meter can show another unit, or the reading of another register.
    """
    steps = np.diff(values)
    found = np.zeros(len(values), np.bool_)
    slowness = _slowness(np.diff(places))
    rises = (steps / slowness)[steps > 0]
    if len(rises) < EXCURSION_RISES:
        return found
    usual = float(np.quantile(rises, 0.9))
    out = None
    for back in np.flatnonzero(np.abs(steps) > REPLACED * usual * slowness).tolist():
        if out is not None and abs(steps[back]) < abs(steps[out]) / 2:
            continue  # a rise in the other unit
        if out is not None and steps[out] * steps[back] < 0:
            added = values[back + 1] - values[out]
            credible = UNUSUAL * usual * slowness[out : back + 1].sum()
            found[out + 1 : back + 1] = 0 <= added <= min(credible, abs(steps[out]) / 2)
        out = None if found[back] else back
    return found


def only_rises(values: Numbers) -> bool:
    """Whether readings never fall, apart from a few faults."""
    falls = int((np.diff(values) < 0).sum())
    if 0 < falls <= STRAYS_MAX * len(values):
        values = values[~strays(values, np.arange(len(values), dtype=np.float64))]
    # Without its falls, a switch would be a meter that rises once.
    return not falls or (_never_falls(values) and np.unique(values).size > 1 + min(falls, 4))


def restart_rows(values: Numbers) -> IndexArray | None:
    """The readings at which a meter has restarted. None if these are no readings of a meter."""
    steps = np.diff(values)
    falls = int((steps < 0).sum())
    rises = int((steps > 0).sum())
    if RISES_BETWEEN * falls > rises:
        return None
    meter = follow(values, np.arange(len(values), dtype=np.float64))
    fell = np.flatnonzero(np.diff(values[meter.rows]) < 0) + 1
    restarted = fell[np.diff(meter.totals)[fell - 1] >= 0]
    # Amounts of a smooth curve can also fall to a low value, but they fall in several steps.
    others = len(fell) - len(restarted) + int((np.diff(restarted) == 1).sum())
    return meter.rows[restarted] if others <= 1 + STRAYS_MAX * len(restarted) else None


def without_dips(values: Numbers) -> Numbers:
    """The readings, with the highest earlier one in place of each that is a little lower.

    Some inverters compute their totals with noise. Each recovery would count as consumption.
    """
    steps = np.diff(values)
    if not (steps < 0).any():
        return values
    sizes = np.abs(steps[steps != 0])
    most = DIP * float(np.median(sizes))
    is_halved = (values[1:] < values[:-1] / 2) & (values[:-1] > 2.5 * sizes.min())
    parts = np.split(values, np.flatnonzero((steps < -most) | is_halved) + 1)
    highest = np.concatenate([np.maximum.accumulate(part) for part in parts])
    return np.where(highest - values <= most, highest, values)


def climbs(values: Numbers) -> bool:
    """Whether readings rise by many small steps between two falls, if their dips do not count."""
    steps = np.diff(without_dips(values))
    raw = np.abs(np.diff(values))
    most = DIP * float(np.median(raw[raw > 0]))
    climbed = float(steps[(steps > 0) & (steps <= most)].sum())
    return climbed >= DIP * most * (1 + int((steps < 0).sum()))


def is_net(values: Numbers) -> bool:
    """Whether a meter also runs backwards, as with solar power: it often falls, but never far."""
    steps = np.diff(values)
    if (steps < 0).sum() <= STRAYS_MAX * np.count_nonzero(steps):
        return False
    return bool(np.quantile(np.abs(steps), 0.99) < NET_STEP * np.abs(np.median(values)))


def _never_falls(values: Numbers) -> bool:
    return not bool((np.diff(values) < 0).any())


def _slowness(spans: Numbers) -> Numbers:
    """Each interval in multiples of the usual one, at least 1."""
    moving = spans[spans > 0]
    return np.maximum(spans / np.median(moving), 1.0) if moving.size else np.ones(len(spans))


def _hides_restarts(places: Numbers, restarted: Mask) -> Mask:
    """Whether a meter that restarts regularly has probably restarted unseen before a reading."""
    periods = np.diff(places[restarted])
    if periods.size < 2:
        return np.zeros(len(restarted), np.bool_)
    spans = np.diff(places, prepend=places[0])
    return np.asarray(spans / np.median(periods) - restarted > RESTART_SHARE)
