"""Parses a date, a time of day, or both, from one cell."""

import re
from collections.abc import Sequence
from typing import Final

import numpy as np
from attrs import frozen

# Longer texts are not times and are not matched against the patterns.
LENGTH_MAX: Final = 80

# First letters of the months in English, German, French, Spanish, Italian, Dutch and Portuguese.
_MONTH_STARTS: Final = (
    *(("jan", "ene", "gen"), ("feb", "fév", "fev"), ("mar", "mär", "mrz", "mrt", "maa")),
    *(("apr", "avr", "abr"), ("may", "mai", "mag", "mei"), ("jun", "jui", "giu")),
    *(("jul", "lug", "juil"), ("aug", "aoû", "aou", "ago"), ("sep", "set")),
    *(("oct", "okt", "out", "ott"), ("nov",), ("dec", "dez", "déc", "dic")),
)
_MONTHS: Final = {start: i for i, starts in enumerate(_MONTH_STARTS, 1) for start in starts}
# Offset of common time zones from UTC, in hours.
_ZONES: Final = {
    **dict.fromkeys(("", "z", "utc", "gmt", "wet"), 0),
    **dict.fromkeys(("cet", "mez", "bst", "west"), 1),
    **dict.fromkeys(("cest", "mesz", "eet"), 2),
    **dict.fromkeys(("eest", "msk"), 3),
    **{"est": -5, "edt": -4, "cst": -6, "cdt": -5, "mst": -7, "mdt": -6, "pst": -8, "pdt": -7},
    **{"ist": 5.5, "jst": 9, "aest": 10, "aedt": 11},
}
_CLOCK: Final = (
    r"(\d{1,2})[:h](\d{2})(?::(\d{2})(?:[.,:](\d{1,9}))?)?\s*"
    r"(?:([AaPp])\.?\s?(?:[Mm]\.?)?(?![A-Za-z]))?"
)
# Behind a date, 7.30 is a time of day.
_ANY_CLOCK: Final = _CLOCK.replace("[:h]", "[:h.]").replace("(?::", "(?:[:.]", 1)
# An offset from UTC. Beside it, the name of the zone has no meaning: CEST+0200, +0200 CEST
_OFFSET: Final = r"(?:[A-Za-z]{1,5}\s?)?[-+]\d{1,2}:?(?:\d{2})?(?:\s[A-Z]{2,5})?"
_ZONE: Final = rf"(?:\s*({_OFFSET}|[A-Za-z]{{1,4}}))?(?:\s*(?:\[[\w/+-]+\]|\([^)]*\)))?"
_WORD: Final = r"[^\W\d]{3,9}\.?"
_DATED: Final = re.compile(
    rf"(?:[^\W\d]{{2,10}}\.?,?\s+)?(\d{{1,4}}|{_WORD})([-/. ]|\. )(\d{{1,2}}|{_WORD})"
    rf"(?:[-/. ]|\. |, )(\d{{1,4}})(?:(?:[Tt_,\s]|\sat\s|\sum\s)+{_ANY_CLOCK}{_ZONE})?"
)
_CLOCKED: Final = re.compile(rf"{_CLOCK}(?:Z|{_OFFSET})?")
# Durations: 127:03:00, 1 day, 3:03:00, ISO 8601's P1DT3H3M, and 01:30.5 of minutes and seconds.
_SECONDS: Final = r"(?P<s>\d{1,9}(?:[.,]\d{1,9})?)"
_LENGTHS: Final = (
    re.compile(
        rf"(?:(?P<d>\d{{1,5}})\s*d(?:ays?)?,?\s*)?(?P<h>\d{{1,5}}):(?P<m>\d\d)(?::{_SECONDS})?"
    ),
    re.compile(
        rf"P(?:(?P<d>\d{{1,5}})D)?(?:T(?:(?P<h>\d{{1,6}})H)?(?:(?P<m>\d{{1,6}})M)?(?:{_SECONDS}S)?)?"
    ),
    re.compile(r"(?P<m>\d{1,5}):(?P<s>\d\d[.,]\d{1,3})"),
)
# 03.03.2025 07:00 - 03.03.2025 07:15, and 07:00-07:15
_INTERVAL: Final = re.compile(
    r"(.*?\d:\d\d.*?)(?:\s+(?:-|–|to|bis)\s+|(?<=:\d\d)[-–])(.*\d:\d\d.*)"
)
# The format of C's `ctime` and of `date`: Mon Mar  3 07:00:00 CET 2025. System logs leave out the
# year.
_CTIME: Final = re.compile(
    rf"(?:[A-Z][a-z]{{2}}\s+)?([A-Z][a-z]{{2}})\s+(\d{{1,2}})\s+{_CLOCK}{_ZONE}(?:\s+(\d{{4}}))?"
)
_COMPACT: Final = re.compile(
    r"(\d{4})(\d{2})(\d{2})[T_ ]?(?:(\d{2})(\d{2})(\d{2})?)?(?:\.(\d+))?" + _ZONE
)
STAMP: Final = re.compile(
    r"20\d\d-(?:0[1-9]|1[0-2])-[0-3]\d[T ][0-2]\d:\d\d(?::\d\d(?:\.\d{1,9})?)?(?:Z|[-+]\d\d:\d\d)?",
    re.ASCII,
)
# A week with or without its day, and a month.
_WEEK: Final = re.compile(r"([1-9]\d{3})-?W(\d{2})(?:-?([1-7]))?", re.ASCII)
_MONTH: Final = re.compile(rf"((?:19|20)\d\d)-(\d\d)|({_WORD})[ -]((?:19|20)\d\d)")

# The start and the end of a part of a text.
Span = tuple[int, int]


@frozen
class Parts:
    """A parsed cell.  date: three numbers in the order of the text, or None for a time of day."""

    date: tuple[int, int, int] | None
    named: bool  # whether the month is a word
    divider: str
    seconds: float
    zone_s: float | None


def read_parts(text: str) -> Parts | None:
    """The parts of a text, or None if it is not a time. For an interval, those of its start."""
    text = text.strip()
    if len(text) > LENGTH_MAX or text.isalpha():  # a word needs none of the patterns
        return None
    for pattern, read in _READERS:
        match = pattern.fullmatch(text)
        if match:
            return read(match)
    interval = _INTERVAL.fullmatch(text)
    return read_parts(interval[1]) if interval and is_time(interval[2]) else None


def find_fields(text: str) -> tuple[Span, ...] | None:
    """Where a usual date or time of day has its parts, or None for other texts.

    These are the three parts of the date, the hour, minute, second and fraction, and the letter of
    am or pm. Missing ones are empty. The result is the same for all texts that differ from this one
    only in the values of digits.
    """
    if match := _DATED.fullmatch(text):
        return tuple(map(match.span, (1, 3, 4, 5, 6, 7, 8, 9)))
    if match := _CLOCKED.fullmatch(text):
        return ((0, 0),) * 3 + tuple(map(match.span, range(1, 6)))
    return None


def are_stamps(cells: Sequence[str]) -> bool:
    """Whether all cells are usual ISO 8601 times, which is far quicker than parsing them."""
    return bool(cells) and all(map(STAMP.fullmatch, cells))


def is_time(text: str) -> bool:
    """Whether a cell is a date or a time of day."""
    return read_parts(text) is not None


def _dated(match: re.Match[str]) -> Parts | None:
    first, divider, second, third, *clock, zone = match.groups()
    named = not (first.isdecimal() and second.isdecimal())
    if not first.isdecimal():  # Mar 3, 2025
        first, second = second, first
    middle = _month(second) if named else int(second)
    if not (first.isdecimal() and 1 <= middle <= 31):
        return None
    if max(len(first), len(third)) < 4 and len(third) < 2:
        return None
    return _zoned((int(first), middle, int(third)), named, divider, clock, zone)


def _clocked(match: re.Match[str]) -> Parts | None:
    return Parts(None, False, "", _seconds(match.groups()), None)


def _length(match: re.Match[str]) -> Parts | None:
    """The parts of a duration, or None for a single letter P."""
    found = {
        unit: float(text.replace(",", ".")) for unit, text in match.groupdict().items() if text
    }
    units = {"d": 86_400, "h": 3600, "m": 60, "s": 1}
    seconds = sum(number * units[unit] for unit, number in found.items())
    return Parts(None, False, "", seconds, None) if found else None


def _ctime(match: re.Match[str]) -> Parts | None:
    month, day, *clock, zone, year = match.groups()
    numbers = int(day), _month(month), int(year or 2000)  # a system log does not state the year
    return _zoned(numbers, True, " ", clock, zone) if numbers[1] else None


def _compact(match: re.Match[str]) -> Parts | None:
    year, month, day = (int(match[i]) for i in (1, 2, 3))
    if not (1900 <= year < 2100 and 1 <= month <= 12 and 1 <= day <= 31):
        return None
    return _zoned((year, month, day), False, "-", [*match.groups()[3:7], None], match[8])


def _week(match: re.Match[str]) -> Parts | None:
    if not 1 <= int(match[2]) <= 53:
        return None
    fourth = np.datetime64(f"{match[1]}-01-04", "D")  # 4 January is always in the first week
    since_monday = int(fourth.astype(np.int64) + 3) % 7
    days = 7 * (int(match[2]) - 1) + int(match[3] or 1) - 1 - since_monday
    year, month, number = map(int, str(fourth + np.timedelta64(days, "D")).split("-"))
    return Parts((year, month, number), False, "-", 0.0, None)


def _monthly(match: re.Match[str]) -> Parts | None:
    month = int(match[2]) if match[2] else _month(match[3])
    return Parts((int(match[1] or match[4]), month, 1), False, "-", 0.0, None) if month else None


_READERS: Final = (
    (_DATED, _dated),
    (_CLOCKED, _clocked),
    (_CTIME, _ctime),
    (_COMPACT, _compact),
    (_WEEK, _week),
    (_MONTH, _monthly),
    *((pattern, _length) for pattern in _LENGTHS),
)


def _month(name: str) -> int:
    """The number of a month, 1 to 12, or 0 for other words."""
    name = name.lower()
    return _MONTHS.get(name[:4]) or _MONTHS.get(name[:3]) or 0


def _zoned(
    numbers: tuple[int, int, int],
    named: bool,
    divider: str,
    clock: Sequence[str | None],
    zone: str | None,
) -> Parts | None:
    """The parts with their time zone, or None if the word behind the time is not a zone."""
    try:
        ahead_s = zone_s(zone) if zone and zone.lower() not in ("uhr", "h") else None
    except KeyError:
        return None
    return Parts(numbers, named, divider, _seconds(clock), ahead_s)


def zone_s(text: str) -> float:
    """Offset of a zone such as +01:00, CET or CET+0100 from UTC, in seconds. Raises KeyError."""
    ahead = re.search(r"([-+])(\d{1,2}?):?(\d{2})?(?!\d)", text)
    if ahead is None:
        return 3600.0 * _ZONES[text.strip().lower()]
    return float(ahead[1] + "1") * (3600 * int(ahead[2]) + 60 * int(ahead[3] or 0))


def _seconds(clock: Sequence[str | None]) -> float:
    """Seconds since midnight.

    clock: hour, minute, second, fraction and the first letter of am or pm.
    """
    hour, minute, second, fraction, half = clock
    hours = int(hour or 0)
    if half:
        hours = hours % 12 + 12 * (half in "pP")
    return 3600 * hours + 60 * int(minute or 0) + int(second or 0) + float(f"0.{fraction or 0}")
