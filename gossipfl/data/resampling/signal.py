"""A column as a step function of time, and its means in intervals.

Each kind of column becomes such a function. Amounts and totals become rates per second. So one rule
resamples them all, and the result does not depend on when the logger wrote its rows.
"""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.cells.wallclock import PAUSE_STEPS, usual_step
from gossipfl.data.cleaning.meters import follow, is_net, without_dips
from gossipfl.data.resampling.expiry import LATE, is_periodic, rhythm, valid_until

# Smallest share of an interval in which the value has to be known.
COVERED_MIN: Final = 0.5
# Rows of one series can share their time if that has only whole minutes.
COARSE_S: Final = 60.0
# Otherwise, if this share of the times has different readings, they are those of several series.
SHARED_MIN: Final = 0.3
# A meter is read more often than it changes if less than this share of its rises follow another.
STAIRS_MAX: Final = 0.2


@attrs.frozen(eq=False)
class Signal:
    """values: f64[n], each from its start to its end. The spans ascend, and do not overlap."""

    starts: Float64Array
    ends: Float64Array
    values: Float64Array

    def __len__(self) -> int:
        return len(self.values)

    def take(self, kept: Mask | slice) -> Signal:
        return Signal(self.starts[kept], self.ends[kept], self.values[kept])

    def beside(self, other: Signal) -> Signal:
        """Both signals as one. The other one has values only in the gaps of this one."""
        pairs = zip(attrs.astuple(self), attrs.astuple(other), strict=True)
        starts, ends, values = map(np.concatenate, pairs)
        order = np.argsort(starts, kind="stable")
        return Signal(starts[order], ends[order], values[order])

    def mirrored(self) -> Signal:
        """The signal for times with the opposite sign."""
        return Signal(-self.ends[::-1], -self.starts[::-1], self.values[::-1])

    def means(self, edges: Float64Array, covered: float = COVERED_MIN) -> Float64Array:
        """f64[m - 1]: the means between successive edges f64[m], weighted by time.

        covered: a mean is NaN if less than this share of its interval has a value.
        """
        count = len(edges) - 1
        # One piece for each span and each interval that it touches. Differences of a cumulative sum
        # would be simpler, but not exact: a constant signal would seem to vary.
        firsts = np.clip(np.searchsorted(edges, self.starts, side="right") - 1, 0, count)
        lasts = np.clip(np.searchsorted(edges, self.ends), 0, count)
        pieces = np.maximum(lasts - firsts, 0)
        spans = np.repeat(np.arange(len(self)), pieces)
        places = np.arange(len(spans)) + (firsts - (np.cumsum(pieces) - pieces))[spans]
        seconds = np.minimum(self.ends[spans], edges[places + 1])
        seconds -= np.maximum(self.starts[spans], edges[places])
        values = self.values[spans]
        base = np.zeros(count)
        base[places] = values
        known = np.bincount(places, seconds, count)
        apart = np.bincount(places, seconds * (values - base[places]), count)
        enough = (known > 0) & (known >= covered * np.diff(edges))
        return np.where(enough, base + apart / np.where(enough, known, 1), np.nan)

    def known_shares(self, edges: Float64Array) -> Float64Array:
        """f64[m - 1]: the share of each interval in which the signal has a value."""
        ends = np.cumsum(self.ends - self.starts)
        known = np.column_stack([ends - (self.ends - self.starts), ends]).ravel()
        times = np.column_stack([self.starts, self.ends]).ravel()
        return np.asarray(np.diff(np.interp(edges, times, known)) / np.diff(edges))

    def directions(
        self, edges: Float64Array, covered: float = COVERED_MIN, turn: float = 360.0
    ) -> Float64Array:
        """The same for angles, as the direction of their mean vector.  turn: a full circle."""
        angles = 2 * np.pi / turn * self.values
        x, y = (
            attrs.evolve(self, values=f(angles)).means(edges, covered) for f in (np.cos, np.sin)
        )
        return np.asarray(np.round(np.arctan2(y, x) * turn / (2 * np.pi), 9) % turn)

    def at(self, times: Float64Array) -> Float64Array:
        """f64[m]: the value at each time, or NaN."""
        if not len(self):
            return np.full(len(times), np.nan)
        latest = np.searchsorted(self.starts, times, side="right") - 1
        return np.where((latest >= 0) & (times <= self.ends[latest]), self.values[latest], np.nan)


NO_SIGNAL: Final = Signal(*np.zeros((3, 0)))


def level_signal(
    times: Float64Array,
    values: Float64Array,
    *,
    steps: float = 1.0,
    is_state: bool = False,
    stops: bool = True,
) -> Signal:
    """Each reading holds from its time until the next one, unless it expires before.

    times: ascending.  values: NaN where a row has no reading.  For the others, see `valid_until`.
    """
    times, values = _readings(times, values)
    return Signal(
        times, valid_until(times, values, steps=steps, is_state=is_state, stops=stops), values
    )


def amount_signal(times: Float64Array, values: Float64Array, *, stamps_end: bool = False) -> Signal:
    """The rate of amounts, each for the interval that begins at its time.

    stamps_end: whether the interval ends at that time. Amounts that events write, such as the tips
        of a rain gauge, always do.
    """
    times, values = _readings(times, values, can_add=True)
    if len(times) < 2:
        return NO_SIGNAL
    if not is_periodic(times):
        return Signal(times[:-1], times[1:], values[1:] / np.diff(times))
    if stamps_end:
        return amount_signal(-times[::-1], values[::-1]).mirrored()
    spans = rhythm(times)
    return Signal(times, times + spans, values / spans)


def period_signal(starts: Float64Array, lengths: Float64Array, values: Float64Array) -> Signal:
    """Values for the periods that their rows name. Of overlapping ones, the later one counts."""
    there = np.isfinite(values)
    starts, ends = starts[there], (starts + lengths)[there]
    ends[:-1] = np.minimum(ends[:-1], starts[1:])
    return Signal(starts, ends, values[there]).take(ends > starts)


def session_signal(starts: Float64Array, lengths: Float64Array, amounts: Float64Array) -> Signal:
    """The rate of the amounts of sessions. These can overlap, and it is 0 between them."""
    there = np.isfinite(amounts)
    starts, ends, rates = starts[there], (starts + lengths)[there], (amounts / lengths)[there]
    edges, places = np.unique(np.concatenate([starts, ends]), return_inverse=True)
    signs = np.repeat([1.0, -1.0], len(rates))
    running = np.cumsum(np.bincount(places, signs))[:-1]
    sums = np.cumsum(np.bincount(places, signs * np.tile(rates, 2)))[:-1]
    return Signal(edges[:-1], edges[1:], np.where(running > 0, sums, 0.0))


def total_signal(times: Float64Array, values: Float64Array, *, steps: float = 1.0) -> Signal:
    """The rate at which a meter rises between two readings.

    It is unknown in a pause in which much was added, because that can have happened at any time.

    steps: number of usual gaps that are no pause yet.
    """
    times, values = _readings(times, values)
    if len(times) < 2:
        return NO_SIGNAL
    if is_net(values):
        added = np.diff(values)
        is_restart = np.zeros(len(times) - 1, np.bool_)
    else:
        values = without_dips(values)
        meter = follow(values, times)
        times = meter.places
        added = meter.added[1:]
        is_restart = np.diff(values[meter.rows]) < 0
    spans = np.diff(times)
    rates = _with_restarts(added / spans, is_restart & (spans <= LATE * rhythm(times)[:-1]))
    is_known = np.isfinite(rates)
    if is_periodic(times):
        is_silent = valid_until(times, np.zeros(len(times)), steps=steps)[:-1] < times[1:]
        is_known &= ~is_silent | (added <= np.median(np.abs(np.nan_to_num(added))))
    return Signal(times[:-1], times[1:], rates).take(is_known)


def without_stairs(rates: Signal) -> Signal:
    """The rates of a meter that is read more often than it changes, as if each rise were steady.

    Its source can be updated once an hour, or show whole kWh only.
    """
    rises = np.flatnonzero(rates.values)
    if len(rises) < 3 or (np.diff(rises) == 1).mean() >= STAIRS_MAX:
        return rates
    ends = rates.ends[rises]
    added = (rates.values * (rates.ends - rates.starts))[rises]
    longest = PAUSE_STEPS * float(np.median(np.diff(ends)))  # before that, it has stood still
    earliest = np.maximum(np.append(rates.starts[0], ends[:-1]), ends - longest)
    starts = np.minimum(rates.starts[rises], earliest)
    # The last readings can still be followed by a rise.
    following = np.append(starts, rates.ends[-1] - longest)
    zeros = np.flatnonzero(rates.values == 0)
    until = np.minimum(rates.ends[zeros], following[np.searchsorted(rises, zeros)])
    rest = Signal(rates.starts[zeros], until, rates.values[zeros])
    return Signal(starts, ends, added / (ends - starts)).beside(rest.take(until > rest.starts))


def _with_restarts(rates: Float64Array, is_restart: Mask) -> Float64Array:
    """A meter that restarts hides what it has added since its last reading. The lower one of the
    rates before and after stands in for it.
    """
    padded = np.pad(rates, 1, constant_values=np.nan)
    beside = np.fmin(padded[:-2], padded[2:])
    return np.where(is_restart & (rates < beside), beside, rates)


def _readings(
    times: Float64Array, values: Float64Array, *, can_add: bool = False
) -> tuple[Float64Array, Float64Array]:
    """The rows with a reading. Of several with the same time, the last one corrects the others.

    can_add: whether they are summed instead, if most rows share their time: the clock is coarse.
    """
    there = np.isfinite(values)
    if not there.all():
        times = times[there]
        values = values[there]
    last = np.diff(times, append=np.inf) > 0
    if last.all():
        return times, values
    differs = ~last & (np.diff(values, append=np.nan) != 0)
    if can_add and differs.sum() > last.sum() / 2 and usual_step(times) <= COARSE_S:
        return times[last], np.add.reduceat(values, np.flatnonzero(np.roll(last, 1)))
    return times[last], values[last]
