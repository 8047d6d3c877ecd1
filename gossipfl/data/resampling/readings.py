"""A column of a table as a signal, by its kind and by the time that its rows cover."""

from shlex import quote
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.cleaning.periods import are_sessions
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.known_format import Doubt
from gossipfl.data.resampling.clock import Clock
from gossipfl.data.resampling.expiry import rhythm
from gossipfl.data.resampling.grid import switch_numbers
from gossipfl.data.resampling.signal import (
    COARSE_S,
    SHARED_MIN,
    Signal,
    amount_signal,
    level_signal,
    period_signal,
    session_signal,
    total_signal,
    without_stairs,
)
from gossipfl.data.table import Column
from gossipfl.errors import DataError

# A logger can write a row this share of its interval too early or too late.
JITTER: Final = 0.1
# Smallest number of times with different readings that get a note.
SHARED_NAMED: Final = 10


@attrs.frozen(eq=False)
class Readings:
    """One column.

    values: f64[n], NaN for missing ones.
    stamps_end: whether each value is that of the interval before its row.
    """

    name: str
    kind: ColumnKind
    values: Float64Array
    stamps_end: bool = False

    @classmethod
    def of(cls, column: Column, kind: ColumnKind, *, stamps_end: bool) -> Readings:
        """stamps_end: of the table. Rows that were resampled before always have the end."""
        values = switch_numbers(column)
        if column.added is not None:
            kind = "amount"
            values = column.added
        values = column.numbers() if values is None else values
        return cls(column.name, kind, values, stamps_end or column.measures is not None)

    @property
    def is_summed(self) -> bool:
        return self.kind in ("amount", "total")

    def take(self, rows: Mask) -> Readings:
        return attrs.evolve(self, values=self.values[rows])

    def signal(self, times: Float64Array, lengths: Float64Array | None) -> Signal:
        """Levels, or rates per second.  lengths: of the period of each row, if rows name it."""
        if self.kind == "total":
            return without_stairs(total_signal(times, self.values))
        if lengths is not None and self.is_summed and are_sessions(times, times + lengths):
            return session_signal(times, lengths, self.values)
        if lengths is not None:
            return period_signal(times, lengths, self.values / (lengths if self.is_summed else 1))
        if self.kind == "amount":
            return amount_signal(times, self.values, stamps_end=self.stamps_end)
        if self.stamps_end:
            return _until_last(level_signal(-times[::-1], self.values[::-1])).mirrored()
        return _until_last(level_signal(times, self.values, is_state=self.kind == "state"))

    def in_slots(
        self, signal: Signal, edges: Float64Array, step_s: float | Float64Array
    ) -> Float64Array:
        means = signal.directions(edges) if self.kind == "angle" else signal.means(edges)
        return means * step_s if self.is_summed else means


def _until_last(signal: Signal) -> Signal:
    """The signal without what its last reading would say about the future."""
    if len(signal):
        signal.ends[-1] = signal.starts[-1] + rhythm(signal.starts[-20:])[-1]
    return signal


def on_shared_times(timeline: Timeline, seconds: Float64Array, target: Readings) -> list[str]:
    """A note if many times have different readings. Raises DataError if most have, such as those of
    import and export.
    """
    rows = np.flatnonzero(np.isfinite(target.values))
    gaps = np.diff(seconds[rows])
    differs = np.diff(target.values[rows]) != 0
    pairs = np.flatnonzero((gaps == 0) & differs)
    moving = gaps[gaps > 0]
    is_coarse = not moving.size or (len(pairs) > len(moving) / 2 and np.median(moving) <= COARSE_S)
    if len(pairs) < SHARED_NAMED or is_coarse:
        return []
    table = timeline.table
    both = rows[pairs[0] : pairs[0] + 2]
    texts = (c for c in table.columns if c.kind == "words" and np.ptp(c.values[both]))
    wheres = (f"{c.name}, with --where {quote(f'{c.name}={c.cell(both[0])}'[:80])}" for c in texts)
    which = next(wheres, "meter or period")
    said = (
        f"times have several readings of {target.name}, as in lines {table.lines[both[0]]} and "
        f"{table.lines[both[1]]}; keep only the rows of one {which}"
    )
    if len(pairs) >= SHARED_MIN * len(moving):
        raise DataError(f"{table.source}: most {said}, or give each a column of its own")
    return [Doubt(f"{len(pairs):,} {said}, unless later rows correct earlier ones")]


def on_time(clock: Clock, step_s: float) -> Float64Array:
    """The times of the rows. Those that are nearly at the edge of a slot are moved there."""
    local = clock.seconds + clock.offsets
    late = local - np.round(local / step_s) * step_s
    distinct, places = np.unique(clock.seconds, return_inverse=True)
    gaps = np.minimum(np.diff(distinct, prepend=-np.inf), np.diff(distinct, append=np.inf))
    tolerance = JITTER * np.minimum(gaps, step_s)[places]
    return np.asarray(clock.seconds - np.where(np.abs(late) <= tolerance, late, 0))
