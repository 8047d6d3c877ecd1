"""Converts the times of a column to seconds.

Times with a time zone, and counts since 1970, give seconds in UTC. Times without a zone give
seconds of the local clock, counted as if it were UTC.
"""

import math
import re
from collections.abc import Sequence
from typing import Final, Literal

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Mask
from gossipfl.common.time_units import DAY_S, HOUR_S
from gossipfl.common.vocabulary.times import time_unit_s
from gossipfl.data.cells.day_first import DayFirst
from gossipfl.data.cells.moments import Parts, Span, are_stamps, find_fields, read_parts, zone_s
from gossipfl.data.cells.text_array import CELLS_MIN, PADDING, ZERO, Bytes, TextArray, are_digits
from gossipfl.errors import DataError

# Dates whose intervals vary this many times more than in another order are read in that one.
UNEVEN: Final = 3.0
# The year 2242. Python has no dates after 9999.
_SINGLE_MAX_S: Final = 2.0**33

Seconds = NDArray[np.float64]
Dates = NDArray[np.int16]
Order = Literal["ymd", "dmy", "mdy"]
# Formats that NumPy parses, with a group for the time zone.
_UNIFORM: Final = re.compile(
    r"\d{4}-\d\d-\d\d(?:[ T]\d\d:\d\d(?::\d\d(?:[.,]\d{1,6})?)?)?( ?Z| UTC|[-+]\d\d:?(?:\d\d)?)?"
)

_OPEN: Final = re.compile(r"\s*\d{1,5}:\d\d\s*")


UNKNOWN: Final = DayFirst()
# An array of `Parts`, which are all zero for cells that are no times.
_Moments = NDArray[np.void]
_MOMENT: Final = np.dtype(
    [
        ("seconds", np.float64),
        ("zone_s", np.float32),
        ("date", np.int16, 3),
        ("is_time", np.bool_),
        ("has_date", np.bool_),
        ("has_zone", np.bool_),
        ("is_named", np.bool_),
        ("is_dotted", np.bool_),
    ]
)
STEP: Final = 2**14
# 3/4/2025 7:00 AM has 16 forms, and the names of days and months make more.
FORMS_MAX: Final = 256


def parse_times(
    cells: Sequence[str], where: str, day_first: DayFirst = UNKNOWN
) -> tuple[Seconds, bool]:
    """Seconds f64[n], with NaN for missing times, and whether they are in UTC.

    day_first: if unknown, it is derived from the dates. Raises DataError if
    the dates are ambiguous and the order matters.
    """
    if not cells:
        return np.empty(0), False
    fast = parse_uniform(cells)
    if fast is not None:
        return fast
    moments = read_moments(cells)
    order = _order(moments, day_first, where)
    return _to_seconds(moments, order), bool(moments["has_zone"].any())


def parse_single(text: str) -> tuple[float, bool]:
    """Like `parse_times`, for one date with a time of day, such as 01.02.2024 10:30.

    Raises DataError if it can be a day in two months, and ValueError for other texts.
    """
    moments = read_moments([text])
    (moment,) = moments
    if not (moment["is_time"] and moment["has_date"] and ":" in text):
        raise ValueError(text)
    seconds = _to_seconds(moments, _order(moments, UNKNOWN, text))
    if not 0 <= seconds[0] < _SINGLE_MAX_S:
        raise ValueError(text)
    if shown_order([text], seconds)[2]:
        raise DataError(f"{text!r} can be a day in two months")
    day = np.datetime64(int(seconds[0] + moment["zone_s"]), "s").item()
    # This excludes 31 February, and years of two digits, which can also be days.
    if sorted(moment["date"].tolist()) != sorted((day.year, day.month, day.day)):
        raise ValueError(text)
    return float(seconds[0]), bool(moment["has_zone"])


def shown_order(cells: Sequence[str], seconds: Seconds) -> tuple[bool | None, str, bool]:
    """How `parse_times` read dates such as 3/4/2025.

    Returns whether the day is first, the first of these dates, and whether it is the only day and
    can be in two months. Without such dates, the order is None.
    """
    step = 1 + len(cells) // 200
    if not cells or are_stamps(cells[::step]):
        return None, "", False
    days = np.unique(seconds[~np.isnan(seconds)] // DAY_S)
    sample = read_moments(cells[::step])
    day_first = _to_seconds(sample, "dmy")
    month_first = _to_seconds(sample, "mdy")
    is_day_first = seconds[::step] == day_first
    is_either = is_day_first | (seconds[::step] == month_first)
    can_differ = sample["has_date"] & ~sample["is_named"] & ~sample["is_dotted"]
    for place in np.flatnonzero(can_differ & is_either & (day_first != month_first))[:1]:
        is_open = days.size == 1 and not math.isnan(day_first[place] + month_first[place])
        return bool(is_day_first[place]), cells[step * place].strip(), is_open
    return None, "", False


def is_open_clock(text: str) -> bool:
    """Whether a duration such as 35:52 can have hours and minutes, or minutes and seconds."""
    return _OPEN.fullmatch(text) is not None or not text.strip()


def read_clock(text: str, unit: str = "") -> float | None:
    """The number for a reading such as "7:30" or "7:30 pm", or None for other texts.

    unit: of the number, by default seconds. As in a file, "7:30" below minutes is 7.5 of them.
    """
    parts = read_parts(text) if ":" in text else None
    if parts is None or parts.date is not None or parts.zone_s is not None:
        return None
    unit_s = time_unit_s(unit or "s")
    if unit == "min" and is_open_clock(text):
        unit_s = HOUR_S
    return parts.seconds / unit_s if unit_s else None


def parse_uniform(cells: Sequence[str]) -> tuple[Seconds, bool] | None:
    """The same for formats that NumPy parses, which is much faster; None for other formats."""
    match = _UNIFORM.fullmatch(next(iter(cells), "").strip())
    if match is None:
        return None
    ending = match[1] or ""
    cells = [*map(str.strip, cells)]
    if ending:
        if not all(cell.endswith(ending) for cell in cells):
            return None
        cells = [cell[: -len(ending)] for cell in cells]
    text = "".join(cells)
    if any(mark in text for mark in '+Zz"') or text.count("-") > 2 * len(cells):
        return None  # some cells have another zone, or a stray quote
    if "," in text:
        cells = [cell.replace(",", ".") for cell in cells]
    try:
        times = np.array(cells, dtype="datetime64[us]")
    except ValueError:
        return None
    seconds: Seconds = times.astype(np.int64) / 1e6 - zone_s(ending)
    seconds[np.isnat(times)] = math.nan
    return seconds, bool(ending)


def _order(moments: _Moments, day_first: DayFirst, where: str) -> Order:
    """The order of day, month and year."""
    dates = moments["date"][moments["has_date"] & ~moments["is_named"]]
    known: tuple[Order, ...] = ("dmy", "mdy", "ymd")
    orders = [order for order in known if _are_dates(dates, order)]
    if not len(dates) or len(orders) < 2:
        return orders[0] if orders and len(dates) else "ymd"
    is_dotted = moments["is_dotted"].any() and "dmy" in orders
    first = True if is_dotted else day_first.earlier
    first = first if day_first.option is None else day_first.option
    if first is not None and {"dmy", "mdy"} <= set(orders):
        return "dmy" if first else "mdy"
    if is_dotted:
        return "dmy"
    return _most_regular(moments[moments["is_time"]], orders, where)


def _are_dates(dates: Dates, order: Order) -> bool:
    year, month, day = _arranged(dates, order)
    return bool((_are_days(month, day) & ((year < 100) | (year > 1900))).all())


def _are_days(month: Dates, day: Dates) -> Mask:
    return (month >= 1) & (month <= 12) & (day >= 1) & (day <= 31)


def _arranged(dates: Dates, order: Order) -> tuple[Dates, Dates, Dates]:
    """(years, months, days) of dates [..., 3]."""
    first, second, third = dates.T
    if order == "ymd":
        return first, second, third
    return (third, second, first) if order == "dmy" else (third, first, second)


def _most_regular(moments: _Moments, orders: Sequence[Order], where: str) -> Order:
    """Of several possible orders, the one with the most regular times."""
    roughness = {}
    unevenness = {}
    for order in orders:
        steps = np.abs(np.diff(_to_seconds(moments, order)))
        roughness[order] = float(steps.sum())
        moving = steps[steps > 0]
        unevenness[order] = float(moving.mean() / np.median(moving)) if moving.size else 1.0
    # The first days of successive months are also the first days of January, year by year.
    even = UNEVEN * min(unevenness.values())
    orders = [order for order in orders if unevenness[order] <= even]
    first = moments["date"][0]
    # All rows are of one day: the newest date is the most likely one.
    best = min(orders, key=lambda order: (roughness[order], -int(_arranged(first, order)[0])))
    tied = [order for order in orders if roughness[order] == roughness[best]]
    if len(tied) > 1 and (moments["date"] != first).any():
        text = "/".join(map(str, first)) if moments["has_date"][0] else ""
        raise DataError(
            f"{where}: {text} can be a day in two months; say --day-first or --no-day-first"
        )
    return best


def _to_seconds(moments: _Moments, order: Order) -> Seconds:
    dates = moments["date"]
    # Beside the name of a month, the numbers themselves show which one is the year.
    begins_with_year = (dates[:, 2] <= 31) & (dates[:, 0] > 31)
    named = np.where(begins_with_year, _arranged(dates, "ymd"), _arranged(dates, "dmy"))
    arranged = np.where(moments["is_named"], named, _arranged(dates, order))
    year, month, day = arranged.astype(np.int32)
    year = np.where(year < 70, year + 2000, np.where(year < 100, year + 1900, year))
    months = (12 * (year - 1970) + month - 1).astype("datetime64[M]")
    days = months.astype("datetime64[D]").astype(np.float64) + (day - 1)
    days[~_are_days(month, day)] = math.nan
    days[~moments["has_date"]] = 0
    seconds: Seconds = days * DAY_S + moments["seconds"] - moments["zone_s"]
    seconds[~moments["is_time"]] = math.nan
    return seconds


def read_moments(cells: Sequence[str]) -> _Moments:
    """`read_parts` of each cell.

    One cell is parsed with the patterns. All cells that are written like it have their numbers in
    the same places, where NumPy reads them at once.
    """
    moments = np.zeros(len(cells), _MOMENT)
    for start in range(0, len(cells), STEP):
        part = cells[start : start + STEP]
        found = moments[start : start + STEP]
        if len(part) >= CELLS_MIN:
            _read_forms(part, found)
        others = np.flatnonzero(~found["is_time"])
        texts = [part[place] for place in others.tolist()]
        known = {text: _fields(read_parts(text)) for text in set(texts)}
        found[others] = np.array([known[text] for text in texts], _MOMENT)
    return moments


def _fields(parts: Parts | None) -> tuple[object, ...]:
    """The fields of a moment."""
    if parts is None:
        return 0.0, 0.0, (0, 0, 0), False, False, False, False, False
    has_date = parts.date is not None
    has_zone = parts.zone_s is not None
    flags = True, has_date, has_zone, parts.named, parts.divider.startswith(".")
    return parts.seconds, parts.zone_s or 0.0, parts.date or (0, 0, 0), *flags


def _read_forms(cells: Sequence[str], out: _Moments) -> None:
    """Fills in the cells with frequent forms."""
    texts = TextArray.of(cells).stripped()
    lengths = texts.lengths
    width = min(int(lengths.max(initial=1)), PADDING)
    codes = texts.padded(width)
    # The form of a cell is its text with zeros for all digits.
    forms = (codes - (codes - ZERO) * are_digits(codes)).view(f"S{width}")[:, 0]
    left = np.flatnonzero((lengths > 0) & (lengths <= width) & (texts.last_byte() > 0))
    for _ in range(FORMS_MAX):
        if len(left) < CELLS_MIN:
            return
        example = cells[left[0]].strip(" ")
        is_alike = forms[left] == forms[left[0]]
        spans = find_fields(example) if example.isascii() else None
        parts = read_parts(example)
        if spans is not None and parts is not None:
            is_alike &= _have_same_zone(codes[left], max(end for _, end in spans))
            places = left[is_alike]
            out[places] = _read_like(codes[places], example, spans, parts)
        left = left[~is_alike]


def _have_same_zone(codes: Bytes, start: int) -> Mask:
    """Which cells end like the first one, from this place on."""
    return np.asarray((codes[:, start:] == codes[0, start:]).all(axis=1))


def _read_like(codes: Bytes, example: str, spans: Sequence[Span], parts: Parts) -> _Moments:
    """The moments of cells u8[n, width] with the form of an example."""
    moments = np.full(len(codes), np.array(_fields(parts), _MOMENT))
    *date, hour, minute, second, fraction, half = spans
    hours = _number(codes, hour)
    if letter := example[slice(*half)]:
        hours = hours % 12 + 12 * (letter in "pP")
    whole = 3600 * hours + 60 * _number(codes, minute) + _number(codes, second)
    moments["seconds"] = whole + _number(codes, fraction) / 10 ** (fraction[1] - fraction[0])
    if parts.date is not None:
        first, middle, last = date
        is_month_first = not example[first[0]].isdecimal()  # Mar 3, 2025
        moments["date"][:, 0] = _number(codes, middle if is_month_first else first)
        moments["date"][:, 2] = _number(codes, last)
        if not parts.named:
            numbers = _number(codes, middle)
            moments["date"][:, 1] = numbers
            moments["is_time"] = (numbers >= 1) & (numbers <= 31)
    return moments


def _number(codes: Bytes, span: Span) -> NDArray[np.int32]:
    """The whole number at this place of each cell. It has up to 9 digits."""
    number = np.zeros(len(codes), np.int32)
    for place in range(*span):
        number *= 10
        number += codes[:, place] - ZERO
    return number
