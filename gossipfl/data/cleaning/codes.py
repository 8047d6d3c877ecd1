"""Numbers that sensors, loggers and weather services return if they have no reading."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import IndexArray, Mask, begins_run

Numbers = NDArray[np.floating[Any]]

# Largest and smallest integers of 16 and 32 bits. Modbus devices return them, also in tenths and
# hundredths, for sensors that are not connected.
_LIMITS: Final = (32_767, -32_768, 65_535, 2**31 - 1, -(2**31), 2**32 - 1)
# Codes that are hardly ever real. Most are of weather services and loggers. A DS18B20 without
# contact has -127 °C or -196.6 °F.
RARE: Final = (
    *(-999.0, -999.9, -9999.0, -9999.9, -99999.0, -6999.0, -7999.0, -127.0, -196.6, -273.15),
    *(limit / part for limit in _LIMITS for part in (1, 10, 100)),
)
# Codes that are sometimes real.
POSSIBLE: Final = (-99.0, -99.9, 999.0, 9999.0, 99999.0)
# Codes that are often real. A DS18B20 has 85 °C when it is switched on. Without contact, an SHT3x
# has -45 or 130 °C, and an HTU21D -46.85 °C, 998 or 999. Controllers of heatings have 888.8.
COMMON: Final = (85.0, 185.0, -45.0, 130.0, -46.85, 998.0, 99.9, 999.9, 9999.9, 888.8)
CODES: Final = (*RARE, *POSSIBLE, *COMMON)
# Each code by the cells that a program can send for it.
_CODE_OF_CELL: Final[Mapping[object, float]] = {
    cell: code for code in CODES for cell in (float(np.float32(code)), code, f"{code:.12g}")
}

# Distance of a code from the middle 90 % of all other readings, in multiples of their range.
FAR: Final = 10.0
# Distance of a code from the nearest reading, in multiples of the range of all readings. A rare
# code needs less, and one that repeats even less.
APART: Final = 1.0
APART_IF_RARE: Final = 0.25
APART_IF_REPEATED: Final = 0.1
# Number of different readings that shows that a column has measurements, and not a few settings.
MEASURED: Final = 20
# Number of equal readings that is no coincidence if no other one is near.
OFTEN: Final = 5
# A code within the range of readings is this many times as frequent as other sudden peaks.
REAL_PEAKS: Final = 10
# Successive rows in which a sudden code is no reading.
SUDDEN_ROWS: Final = 2
# Numbers of this size are codes beside readings that are this many times smaller.
HUGE: Final = 99_000.0
HUGE_TIMES: Final = 50.0
# The most different codes of one sensor.
KINDS_MAX: Final = 3


def listed_codes(rows: Iterable[Mapping[str, object]]) -> Iterator[tuple[str, float]]:
    """(name, code) for each cell that is one of `CODES`. It can be a real reading."""
    for row in rows:
        for name, cell in row.items():
            if cell in _CODE_OF_CELL:
                yield name, _CODE_OF_CELL[cell]


def stands_out(place: int, codes: Numbers, offset: float, present: Numbers) -> bool:
    """Whether a code is no reading.

    place: of the code in `codes`.  present: all readings, in the order of the file.
    """
    suspect = codes[place]
    code = CODES[place]
    same = present == suspect
    rest = present[~same]
    if rest.size < 2 or rest.size < present.size / 2:
        return False
    if code not in COMMON and _is_far(float(suspect), rest):
        return True
    sound = rest[~np.isin(rest, codes)]
    if sound.size < 2:
        return False
    distances = np.abs(sound - suspect)
    apart = distances.min() / max(np.ptp(sound), 0.01 * np.abs(sound).max(), 1e-6)
    # A real peak has high readings before and after it.
    turns = np.flatnonzero(np.diff(same))
    beside = np.abs(present[turns + same[turns]] - suspect)
    repeated = same.sum() > 1 and 2 * np.median(beside) > np.median(distances)
    if code in RARE:
        if code < 0 <= sound.min() + offset:
            return True
        return bool(apart > (APART_IF_REPEATED if repeated else APART_IF_RARE))
    if np.unique(sound).size < MEASURED:
        return False
    fine = _has_decimals(sound + offset)
    repeated &= fine or same.sum() >= OFTEN
    return bool(apart > APART_IF_RARE if repeated else fine and apart > APART)


def failure_codes(present: Numbers, offset: float) -> Numbers:
    """The unlisted numbers among these that repeat, and are too far out to be readings.

    A positive number has to be huge, because a heater can have exactly 2,000 W beside its standby.
    """
    none = present[:0]
    if present.size < MEASURED:
        return none
    lowest = present.min()
    if lowest + offset >= 0 and float(present.max()) + offset < HUGE:
        return none  # nearly all columns end here
    sizes = np.abs(present.astype(np.float64) + offset)
    is_far = sizes >= HUGE
    times = HUGE_TIMES
    repeats = 2
    variety = KINDS_MAX + 1
    if not is_far.any():
        is_far = present == lowest
        times = FAR
        repeats = OFTEN
        variety = MEASURED
    if not repeats <= is_far.sum() <= present.size / 2:
        return none
    if sizes[is_far].min() <= times * sizes[~is_far].max():
        return none
    codes, counts = np.unique(present[is_far], return_counts=True)
    is_measured = np.unique(present[~is_far]).size >= variety
    return codes if is_measured and len(codes) <= KINDS_MAX and counts.max() >= repeats else none


def written(value: np.floating[Any], offset: float) -> float:
    """The number of a cell, with the fewest digits that give this value."""
    return float(value) + offset if offset else float(str(value))


def unlisted_codes(present: Numbers, offset: float) -> Iterator[tuple[float, int]]:
    """(number, rows) of other numbers that stand out as codes do. They can be real states."""
    if present.size < MEASURED + OFTEN:
        return
    for edge, sign in (present.min(), -1), (present.max(), 1):
        number = written(edge, offset)
        if number * sign <= 0 or number in CODES:
            continue
        rest = present[present != edge]
        count = present.size - rest.size
        if not OFTEN <= count <= rest.size:
            continue
        gap = np.abs(rest - edge).min()
        if gap <= APART_IF_REPEATED * rest.std():
            continue
        steps = np.diff(np.unique(rest))
        if steps.size < MEASURED or gap < FAR * np.median(steps):
            continue
        is_only_negative = number < 0 <= rest.min() + offset and not number % 1
        if is_only_negative or gap > APART * np.ptp(rest):
            yield number, count
            yield from unlisted_codes(rest, offset)  # a far code hides nearer ones
            return


def _is_far(suspect: float, rest: Numbers) -> bool:
    # The rest can contain more codes, so the range is that of its middle 90 %.
    low, high = (float(edge) for edge in np.quantile(rest, (0.05, 0.95)))
    span = max(high - low, 0.01 * abs(high), 1e-6)
    return min(abs(suspect - low), abs(suspect - high)) > FAR * span


def interruptions(
    places: Iterable[int], codes: Numbers, offset: float, present: Numbers
) -> Iterator[tuple[int, Mask]]:
    """(place of a code, which readings it is), for codes that interrupt a smooth curve.

    places: of codes in `codes`.  present: all readings, in the order of the file.
    """
    # Nearly all columns end here, so that large files are read quickly.
    places = [place for place in places if (present == codes[place]).any()]
    if not places:
        return
    starts = np.flatnonzero(begins_run(present))
    runs = present[starts]
    if len(runs) < MEASURED:
        return
    sizes = np.abs(np.diff(runs))

    def heights(among: IndexArray) -> Numbers:
        """Of the peaks at these places. Others have 0."""
        # The newest reading can be the first one of a fault.
        to = np.where(among > 0, runs[among] - runs[among - 1], np.inf)
        back = np.where(
            among + 1 < len(runs), np.take(runs, among + 1, mode="clip") - runs[among], np.inf
        )
        turns = ((to > 0) != (back > 0)) | np.isinf(to) | np.isinf(back)
        return np.where(turns, np.minimum(np.abs(to), np.abs(back)), 0.0)

    for place in places:
        at = np.flatnonzero(runs == codes[place])
        own = heights(at)
        if 2 * np.count_nonzero(sizes <= own.max() / FAR) < sizes.size:
            continue  # far below the median, which takes longer to find
        sudden = FAR * np.median(sizes)
        found = at[own > sudden]
        if found.size < 2 or found.size < (2 if _has_decimals(present + offset) else OFTEN):
            continue
        peaks = runs[heights(np.arange(len(runs))) > sudden]
        if found.size >= REAL_PEAKS * np.count_nonzero(~np.isin(peaks, codes)):
            is_code = np.zeros(len(runs), np.bool_)
            is_code[found] = True
            yield place, np.repeat(is_code, np.diff(starts, append=len(present)))


def sudden_codes(earlier: Numbers, readings: Numbers) -> Mask:
    """Which readings are codes, judged only by those before them, as alarms have to.

    Such a code leaps out of a series of measurements. If it stays, it counts from its third row on,
    because a real reading must not be hidden for long.
    """
    both = np.concatenate([earlier, readings])
    found = np.zeros(len(both), np.bool_)
    known = np.flatnonzero(~np.isnan(both))
    present = both[known]
    is_code = _are_codes(present)
    sound = np.flatnonzero(~is_code)
    for place in np.flatnonzero(is_code & (known >= len(earlier))).tolist():
        count = int(np.searchsorted(sound, place))
        if count < 2 or place - sound[count - 1] > SUDDEN_ROWS:
            continue
        before = present[sound[max(0, count - MEASURED) : count]]
        if not (before % 1).any() and np.unique(before).size < 3:
            continue  # a setting, such as the speed of a fan
        leap = abs(present[place] - before[-1])
        found[known[place]] = leap > max(
            FAR * np.abs(np.diff(before)).max(), APART_IF_RARE * abs(present[place])
        )
    return found[len(earlier) :]


def _are_codes(readings: Numbers) -> Mask:
    """Only the few codes within the range of the readings are compared with each of them."""
    codes = np.round(CODES, 2)
    rounded = readings.round(2)
    is_near = (codes >= rounded.min(initial=np.inf)) & (codes <= rounded.max(initial=-np.inf))
    return np.isin(rounded, codes[is_near])


def _has_decimals(readings: Numbers) -> bool:
    """Whether readings are so fine that they are rarely whole, or repeat exactly."""
    return bool(np.mean(readings % 1 != 0) > 0.5)
