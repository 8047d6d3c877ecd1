"""Finds rows that a logger has written while its clock was wrong."""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray, Mask
from gossipfl.common.time_units import DAY_S, HOUR_S
from gossipfl.data.cells.wallclock import UNDATED_S, longest_step
from gossipfl.data.known_format import Doubt
from gossipfl.data.table import count_rows

# A file continues after gaps of up to this number of days. Rows beyond them are of another time, or
# have a wrong clock.
GAP_DAYS: Final = 400
# At most this number of rows after a gap of this length have a wrong clock. A real gap of this
# length would prevent a forecast.
STRAY_ROWS = 3
STRAY_GAP_S = 42 * HOUR_S


def sound_rows(
    seconds: Float64Array, measured: Mask, lines: IndexArray, *, for_forecast: bool = True
) -> Mask:
    """Which rows have a credible time.

    seconds: ascending.  measured: rows with a reading of the target.  lines: of the rows.
    for_forecast: whether a few last rows after a long gap are wrong even at the end of the file.
    """
    if len(seconds) < 2:
        return np.ones(len(seconds), np.bool_)
    stretch = np.concatenate([[0], np.cumsum(np.diff(seconds) > GAP_DAYS * DAY_S)])
    sound: Mask = stretch == np.bincount(stretch, measured).argmax()
    rows = np.flatnonzero(sound & measured)
    gaps = np.diff(seconds[rows])
    end = len(rows)
    for start in (np.flatnonzero(gaps > longest_step(seconds[rows]))[::-1] + 1).tolist():
        is_lone = len(rows) - start <= STRAY_ROWS < start and gaps[start - 1] > STRAY_GAP_S
        if not (
            (is_lone and for_forecast)
            or _are_between(lines[rows[start:end]], lines[: rows[start]][sound[: rows[start]]])
        ):
            break
        sound[rows[start:end]] = False
        end = start
    return sound


def _are_between(lines: IndexArray, earlier: IndexArray) -> bool:
    """Whether these lines were written between two lines with earlier times."""
    before = np.minimum(earlier[1:], earlier[:-1])
    after = np.maximum(earlier[1:], earlier[:-1])
    return bool(((before == lines.min() - 1) & (after == lines.max() + 1)).any())


def on_wrong_times(seconds: Float64Array, lines: IndexArray, *, utc: bool) -> list[str]:
    """A note on rows that are left out.  seconds: in UTC, or else as in the file."""
    if not seconds.size:
        return []
    example = f"such as {show_time(seconds[-1])}{' UTC' if utc else ''} in line {lines[-1]}"
    return [Doubt(f"{count_rows(len(lines))} with a time far from the others left out, {example}")]


def show_clock(seconds: float) -> str:
    return str(np.datetime64(int(seconds), "s"))[11:-3]


def show_time(seconds: float) -> str:
    """A date and a time of day, for messages."""
    if 0 <= seconds < UNDATED_S:
        return f"{seconds:.0f} s"
    return str(np.datetime64(int(seconds), "s"))[:-3].replace("T", " ")
