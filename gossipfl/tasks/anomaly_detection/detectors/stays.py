"""Finds a machine that stays on, or off, for much longer than in normal operation.

A column rests if nine tenths of its readings are exactly at one end of its range. An example is a
door that is recorded as the share of each minute in which it was open. The column is active beyond
half the way to the median of its other readings. Unless these form a clear second level, only
active stays have a limit.

The longest one or two active stays do not set the limit if they are too long by the measure of all
others. So a door that was once left open does not hide the next one. `--rare normal` keeps them.
"""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.tasks.anomaly_detection.detectors.detector import UNLIMITED, Observed, Scores, vector
from gossipfl.tasks.anomaly_detection.detectors.frozen import ROWS_MIN, repeated_readings
from gossipfl.tasks.anomaly_detection.detectors.rare import LONG_OCCASIONS
from gossipfl.tasks.anomaly_detection.detectors.state_search import divide

# Fewer stays on a side do not show how long one can be.
STAYS_MIN: Final = 10
# A stay is anomalous from a multiple of the longest normal one: this factor times the ratio of the
# longest to the median one, within these bounds. Irregular stays thus get more time.
IRREGULAR: Final = 1.5
LONGER: Final = (3.0, 8.0)
# If this share of the stays is exactly as long as the longest, as with a timer, this multiple of it
# and two more rows are enough.
TIMED_SHARE: Final = 1 / 3
TIMED: Final = 1.5
TIMED_ROWS: Final = 3  # shorter stays are all alike by chance
# A column has two levels if the middle third between them has at most this share of the readings
# of the rarer level. A sine wave has 0.3.
BETWEEN_MAX: Final = 0.15
# Levels are more than this share of their size apart. Otherwise, the last digit flickers.
APART_MIN: Final = 0.1
# A column rests if this share of its normal readings is the same.
RESTING_SHARE: Final = 0.9


@attrs.frozen(eq=False)
class Stays:
    """cuts: f32[k], the reading between the two levels of each column, or UNLIMITED.

    rows: f32[2, k], number of rows from which a stay below and above it is anomalous.
    """

    cuts: Float32Array = attrs.field(converter=vector)
    rows: Float32Array = attrs.field(converter=vector)

    def __attrs_post_init__(self) -> None:
        if self.cuts.ndim != 1 or self.rows.shape != (2, len(self.cuts)):
            raise ValueError("a cut and two stays for each column")
        if not (self.rows > 0).all():
            raise ValueError("stays are above 0")

    def sides(self, readings: Float32Array) -> Float32Array:
        """f32[n, k]: 1 above the cut, 0 below it, or NaN, for rows f32[n, w]."""
        own = readings[:, : len(self.cuts)]
        is_unknown = np.isnan(own) | (self.cuts >= np.float32(UNLIMITED))
        return np.where(is_unknown, np.nan, own > self.cuts).astype(np.float32)

    def scores(self, rows: Observed) -> Scores:
        most = np.where(self.sides(rows.readings) == 1, self.rows[1], self.rows[0])
        return Scores.of_columns(rows.repeats[:, -len(self.cuts) :] / most)

    def scaled(self, factors: Float64Array) -> Stays:
        """With stays that are longer by these factors f64[k]."""
        return Stays(self.cuts, np.minimum(self.rows * factors, UNLIMITED))

    def including(self, rows: Observed) -> Stays:
        """Without a limit for the stays that are too long in the last of these rows."""
        last = rows.take(slice(-1, None))
        is_long = self.scores(last).columns >= 1
        sides = self.sides(last.readings)
        is_free = [(is_long & (sides == side)).any(axis=0) for side in (0, 1)]
        return Stays(self.cuts, np.where(is_free, UNLIMITED, self.rows))


def measure_stays(
    readings: Float32Array, changing: Mask, spacing: float = 1.0, rare: str = ""
) -> Stays:
    """How long normal readings f32[n, k] stay on a level. See `measure_frozen` for the rest.

    rare: see `Schema`.
    """
    limits = np.full((3, readings.shape[1]), UNLIMITED)
    cuts = limits[0]
    rows = limits[1:]
    for place, column in enumerate(readings.T):
        known = column[~np.isnan(column)]
        if changing[place : place + 1].any() or len(known) < 2 * STAYS_MIN:
            continue
        cut = _cut(known)
        limited = [0, 1]
        middle, active = _activity(known) or (None, None)
        if cut is None and active is not None:
            cut = middle
            limited = [active]  # a door can stay shut for any time
        if cut is None:
            continue
        cuts[place] = cut
        sides, lengths = repeated_readings((known > cut).astype(np.float32))
        for side in limited:
            if len(own := lengths[sides == side]) >= STAYS_MIN:
                usual = _without_rare(own) if side == active and rare != "normal" else own
                rows[side, place] = _limit(usual, spacing)
    return Stays(cuts, rows)


def _limit(lengths: IndexArray, spacing: float) -> float:
    """Number of repeats from which a stay is anomalous, if the normal ones have these lengths."""
    longest = int(lengths.max())
    if spacing <= 1 and longest >= TIMED_ROWS and (lengths == longest).mean() >= TIMED_SHARE:
        return max(TIMED * longest, longest + 2) - 1  # the first row of a stay is no repeat
    return max(spacing * _too_long(lengths), ROWS_MIN)


def _too_long(lengths: IndexArray) -> float:
    return float(np.clip(IRREGULAR * lengths.max() / np.median(lengths), *LONGER) * lengths.max())


def _without_rare(lengths: IndexArray) -> IndexArray:
    """Without the longest stays if they are too long for all others, and too few for a habit.

    Otherwise, a door that was once left open for two hours could stay so for sixteen.
    """
    ordered = np.sort(lengths)
    for count in range(max(STAYS_MIN, len(ordered) - LONG_OCCASIONS + 1), len(ordered)):
        if ordered[count] > _too_long(ordered[:count]):
            return ordered[:count]
    return ordered


def _activity(known: Float32Array) -> tuple[float, int] | None:
    """The cut and the active side of a column that rests at one end of its range.

    Its other readings need no level of their own. Those of a switch that is recorded as the share
    of each row in which it was on are anywhere between 0 and 1.
    """
    for side, rest in enumerate((known.max(), known.min())):
        if RESTING_SHARE <= (known == rest).mean() < 1:
            level = np.median(known[known != rest])
            return (float(rest + level) / 2, side) if _are_apart(rest, level) else None
    return None


def _cut(known: Float32Array) -> float | None:
    """The reading between two clear levels, if the column has them."""
    values = known.astype(np.float64)
    if (at := divide(values, STAYS_MIN)) is None:
        return None
    above = values > at
    low = np.median(values[~above])
    high = np.median(values[above])
    between = np.abs(values - (low + high) / 2) < (high - low) / 6
    is_clear = between.sum() <= BETWEEN_MAX * min(above.sum(), (~above).sum())
    return float(low + high) / 2 if is_clear and _are_apart(low, high) else None


def _are_apart(one: np.floating, other: np.floating) -> bool:
    return bool(abs(one - other) > APART_MIN * max(abs(one), abs(other)))
