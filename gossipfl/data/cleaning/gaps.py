"""Finds numbers that stand for a missing reading, such as -9999.

A sensor's code for "no reading" can also be real. So it counts as missing only if it is apart from
all other readings of the file, or interrupts a smooth curve several times. Codes that are hardly
ever real, such as -127, need not be as far apart as the code 85. A single row is compared with the
model's mean and codes, and in a stream with the last rows. Private clusters must not compare rows,
so they only use the scale of the manifest.
"""

import shlex
from collections import deque
from collections.abc import Collection, Iterable, Iterator
from ctypes import c_float
from typing import Final

import numpy as np

from gossipfl.common.arrays import Mask
from gossipfl.data.cleaning.codes import (
    CODES,
    RARE,
    Numbers,
    failure_codes,
    interruptions,
    stands_out,
    unlisted_codes,
    written,
)
from gossipfl.data.known_format import Doubt
from gossipfl.data.table import Column, count_rows

# Distance of a code from the mean of earlier readings, in deviations.
FAR_IF_RARE: Final = 3.0
FAR_IF_COMMON: Final = 10.0
CODE_DISTANCES: Final = np.where(np.arange(len(CODES)) < len(RARE), FAR_IF_RARE, FAR_IF_COMMON)
# Number of earlier rows of a stream with which a new one is compared.
RECENT_ROWS: Final = 200
_AS_READ: Final = frozenset((*CODES, *np.array(CODES, np.float32).tolist()))


def mark_sentinels(column: Column) -> tuple[str, tuple[float, ...]]:
    """Replace codes for missing readings by NaN, in place.

    Returns a note for the user, and the codes that are outside the range of all readings.

    A number counts as a code only if it is far from all other readings, or at least from those
    before and after it. Otherwise a real 999 ppm would be lost.
    """
    if len(column) < 3:
        return "", ()
    found = []
    outside = []
    values = column.values
    codes = (np.array(CODES) - column.offset).astype(values.dtype)
    present = values[~np.isnan(values)]
    for _ in range(4):  # a file may contain several codes
        if present.size < 3:
            break
        edges = np.flatnonzero((codes == present.min()) | (codes == present.max()))
        place = next(
            (p for p in edges.tolist() if stands_out(p, codes, column.offset, present)), None
        )
        if place is None:
            far = {written(x, column.offset): x for x in failure_codes(present, column.offset)}
        else:
            far = {CODES[place]: codes[place]}
        if not far:
            break
        for code, value in far.items():
            same = values == value
            values[same] = np.nan
            found.append(f"{code:.12g} in {count_rows(int(same.sum()))}")
            outside.append(code)
        present = values[~np.isnan(values)]
    least = present.min(initial=np.inf)
    most = present.max(initial=-np.inf)
    within = np.flatnonzero((codes >= least) & (codes <= most)).tolist()
    hidden = list(interruptions(within, codes, column.offset, present))
    if hidden:
        known = np.flatnonzero(~np.isnan(values))
        for place, faults in hidden:
            values[known[faults]] = np.nan
            found.append(f"{CODES[place]:.12g} in {count_rows(int(faults.sum()))}")
    note = f"{column.name}: {' and '.join(found)} taken for missing; --missing says otherwise"
    return note if found else "", tuple(outside)


def name_suspects(column: Column) -> Iterator[str]:
    """Notes on the numbers that `mark_sentinels` has left, but which look like codes."""
    for number, count in unlisted_codes(column.values[~np.isnan(column.values)], column.offset):
        setting = shlex.quote(f"{column.name}={number:.12g}")
        yield Doubt(
            f"{column.name}: {number:.12g} in {count_rows(count)} is far from all other readings; "
            f"if it means no reading, add --missing {setting}"
        )


def remove_settled(columns: Iterable[Column], codes: dict[str, list[float]]) -> list[Column]:
    """Replace the codes that settings name by NaN, in place. Returns the other columns of numbers.

    codes: by column. NaN if all of its numbers are readings.
    """
    numbers = [column for column in columns if column.kind == "numbers"]
    for column in numbers:
        if column.name in codes:
            own = (np.array(codes[column.name]) - column.offset).astype(column.values.dtype)
            column.values[np.isin(column.values, own)] = np.nan
    return [column for column in numbers if column.name not in codes]


def remove_codes(column: Column, known: Iterable[tuple[str, float]]) -> None:
    """Replace codes that earlier files have shown by NaN, in place.

    known: pairs of a column and its code. A code within the range of other readings can be real.
    """
    values = column.values
    for name, code in known:
        if name == column.name:
            same = values == np.asarray(code - column.offset, values.dtype)
            if code % 1:  # a small file keeps more digits of a large number
                same |= column.numbers().astype(np.float32) == np.float32(code)
            rest = values[~same & ~np.isnan(values)]
            if not (rest < code - column.offset).any() or not (rest > code - column.offset).any():
                values[same] = np.nan


def lone_codes(values: Numbers, offset: float, distances: Numbers) -> Mask:
    """Which numbers are codes, by what a model knows about earlier ones.

    values: numbers minus `offset`.
    distances: of the readings from the mean of earlier ones, in deviations.
    """
    found: Mask = distances > FAR_IF_RARE
    if found.any():
        codes = (np.array(CODES) - offset).astype(values.dtype)
        is_code = values[found, None] == codes
        found[found] = (is_code & (distances[found, None] > CODE_DISTANCES)).any(1)
    return found


class RecentReadings:
    """Finds codes in the rows of a stream, by comparison with the rows before."""

    def __init__(self, known: Collection[tuple[str, float]]) -> None:
        """known: pairs of a column and its code."""
        self._known = known
        self._rounded = {c_float(code).value for _, code in known}
        self._recent: deque[dict[str, float]] = deque(maxlen=RECENT_ROWS)

    def mark(self, numbers: Iterable[Column]) -> None:
        """Replace codes in the only row of these columns by NaN, in place."""
        numbers = list(numbers)
        readings = {c.name: float(c.values[0]) + c.offset for c in numbers}
        self._recent.append(readings)
        if _AS_READ.isdisjoint(readings.values()) and not self._rounded:
            return
        for column in numbers:
            reading = readings[column.name]
            if reading in _AS_READ or c_float(reading).value in self._rounded:
                past = np.array([each.get(column.name, np.nan) for each in self._recent])
                compared = Column(name=column.name, kind="numbers", values=past.astype(np.float32))
                remove_codes(compared, self._known)
                mark_sentinels(compared)
                if np.isnan(compared.values[-1]):
                    column.values[0] = np.nan
