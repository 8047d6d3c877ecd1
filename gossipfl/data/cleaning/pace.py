"""Finds the rate and the pauses of a fast signal in the times of its rows.

These times are rarely exact. They jitter, come in bursts, or are the same for a whole second. So
they only divide the rows into recordings, within which the order of the file counts.
"""

import math
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.common.vocabulary.times import SIGNAL_TIMES, time_unit_s
from gossipfl.data.cleaning.timeline import filled
from gossipfl.data.table import Column, Table

# From this rate on, a table is a fast signal.
FAST_HZ: Final = 15.0
# A few lost rows hardly change the features of a window. More are a pause.
PAUSE_ROWS: Final = 16
# Rates that differ by less than this share count as equal. The clocks of sensors are no better.
TOLERANCE: Final = 0.03
# The units that the times of a fast signal can have if their name states none.
UNITS_S: Final = (1.0, 1e-3, 1e-6, 1e-9)


@attrs.frozen(kw_only=True, eq=False)
class Pace:
    """What the times of successive rows show.

    rows_per_count: in the unit of the times, or 0 if they are too few to tell.
    unit_s: seconds of that unit, or 0 if the file does not name it.
    tick: usual step of the times in that unit.
    error: of the rate, as a share.
    starts: i64, the first rows after pauses and restarts.
    """

    rows_per_count: float = 0.0
    unit_s: float = 0.0
    tick: float = 0.0
    error: float = 0.0
    starts: IndexArray = attrs.field(factory=lambda: np.zeros(0, np.int64))

    @property
    def is_fast(self) -> bool:
        """Whether the times alone show a fast signal. Without a unit, they can be seconds."""
        unit_s = self.unit_s or 1.0
        return self.rows_per_count / unit_s >= FAST_HZ and self.tick * unit_s <= 1.5

    @property
    def is_slow(self) -> bool:
        """Whether the times show that the table is no fast signal."""
        return bool(self.unit_s and self.rows_per_count) and not self.is_fast

    def rate_hz(self, expected_hz: float = 0.0) -> float:
        """The rate with three digits, or 0. It is the expected one if that is about the same.

        An unknown unit is the one that comes closest to that, or else the first that is fast.
        """
        if not self.rows_per_count:
            return 0.0
        rates = [self.rows_per_count / each for each in ([self.unit_s] if self.unit_s else UNITS_S)]
        if not expected_hz:
            return float(f"{next((r for r in rates if r >= FAST_HZ), rates[-1]):.3g}")
        rate = min(rates, key=lambda each: abs(math.log(each / expected_hz)))
        is_same = abs(math.log(rate / expected_hz)) <= TOLERANCE + self.error
        return expected_hz if is_same else float(f"{rate:.3g}")


def find_counts(table: Table) -> Column | None:
    """A column of numbers that are the times of a fast signal, by its name and its order."""
    for column in filter(None, map(table.find, SIGNAL_TIMES)):
        steps = np.diff(column.values[:10_000])
        if column.kind == "numbers" and (steps > 0).sum() > 20 * (steps < 0).sum():
            return column
    return None


def rate_of(table: Table, pace: Pace, expected_hz: float = 0.0) -> tuple[float, str]:
    """The rate or 0, and its origin. A stated rate holds unless times with a unit contradict it."""
    stated = table.rate_hz
    if stated and (not pace.unit_s or pace.rate_hz(stated) in (0, stated)):
        return stated, "as the file states"
    origin = "from the times" if pace.unit_s else "from the times, whose unit is guessed"
    return pace.rate_hz(expected_hz), origin


def describe_rate(rate_hz: float, origin: str) -> str:
    if not rate_hz:
        return "rate: unknown, so files of another rate cannot be noticed; --rate HZ names it"
    remedy = "" if "--rate" in origin else "; --rate HZ corrects it"
    return f"rate: {rate_hz:,g} Hz, {origin}{remedy}"


def pace_of(clock: Column | None) -> Pace:
    """The pace of rows with these times."""
    if clock is None or clock.missing.all():
        return Pace()
    times: Float64Array = filled(clock.values)
    moved = np.flatnonzero(times[1:] != times[:-1]) + 1
    steps = times[moved].astype(np.float64) - times[moved - 1]
    # The rows before the first step can be the end of a longer tick.
    rows = np.diff(moved, prepend=moved[:1])
    is_forward = steps > 0
    if is_forward[1:].sum() < 2:
        return Pace()
    forward = steps[is_forward]
    tick = float(np.quantile(forward, 0.98, method="lower"))
    usual = float(np.median(forward / np.maximum(1, rows[is_forward])))
    is_pause = np.abs(steps) > max(PAUSE_ROWS * usual, 2 * tick)
    is_pause |= (steps < -2 * tick) & (times[moved] == times[0])  # short recordings restart
    counted = ~(is_pause | np.append(True, is_pause[:-1]))
    span = float(steps[counted].sum())
    count = int(rows[counted].sum())
    unit_s = _unit_s(clock)
    is_row_number = not unit_s and span == count and (steps[counted] == 1).all()
    if span <= 0 or is_row_number:
        return Pace(starts=moved[is_pause])
    return Pace(
        rows_per_count=count / span,
        unit_s=unit_s,
        tick=tick,
        error=min(0.3, tick * (1 + int(is_pause.sum())) / span),
        starts=moved[is_pause],
    )


def _unit_s(clock: Column) -> float:
    """Seconds for each count of these times, or 0 if the file does not name the unit."""
    if clock.kind != "times":
        return time_unit_s(clock.name)
    return 1.0 if clock.count_s is None else clock.count_s
