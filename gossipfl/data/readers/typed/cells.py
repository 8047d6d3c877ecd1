"""The cells of a typed column, in a form that is the same for all libraries."""

import datetime as dt
import math
from collections.abc import Sequence
from contextlib import suppress
from decimal import Decimal
from types import NoneType
from typing import Any, Final

import numpy as np
from attrs import evolve, frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.readers.shown import clock_text, number_text
from gossipfl.data.table import code_texts

Places = NDArray[np.signedinteger[Any]]
# The seconds since 1970 at which the years 1 and 10000 begin.
FIRST_S: Final = -62_135_596_800
END_S: Final = 253_402_300_800
_EPOCH: Final = dt.datetime(1970, 1, 1)
_UTC_EPOCH: Final = _EPOCH.replace(tzinfo=dt.UTC)


@frozen(eq=False)
class Texts:
    """distinct: each text once.  codes: [n] indices into these, or -1 for an empty cell."""

    distinct: Sequence[str]
    codes: Places

    def __len__(self) -> int:
        return len(self.codes)

    @property
    def is_empty(self) -> Mask:
        blanks = [not text.strip() for text in self.distinct]
        return np.array([*blanks, True])[self.codes]

    def take(self, rows: Places) -> Texts:
        """The row -1 is empty."""
        return Texts(self.distinct, np.append(self.codes, -1)[rows])

    def as_texts(self) -> Texts:
        return self

    def to_list(self) -> list[str]:
        texts: list[str] = np.array([*self.distinct, ""], object)[self.codes].tolist()
        return texts


@frozen(eq=False)
class Numbers:
    """values: [n] of any numeric type.  gaps: the empty cells among integers, which have no NaN."""

    values: NDArray[Any]
    gaps: Mask | None = None

    def __len__(self) -> int:
        return len(self.values)

    @property
    def is_empty(self) -> Mask:
        return np.isnan(self.values) if self.gaps is None else self.gaps

    def take(self, rows: Places) -> Numbers:
        """The row -1 is empty."""
        values = np.append(self.values, np.zeros(1, self.values.dtype))
        return Numbers(values[rows], np.append(self.is_empty, True)[rows])

    def as_floats(self) -> Float64Array:
        """NaN is an empty cell. The array can be the caller's, so it must not be changed."""
        floats = self.values.astype(np.float64, copy=False)
        return floats if self.gaps is None else np.where(self.gaps, np.nan, floats)

    def as_texts(self) -> Texts:
        distinct, codes = np.unique(self.values, return_inverse=True)
        if distinct.dtype.kind == "f":  # str has the digits of the type: 0.1 for a float32
            texts = [number_text(float(str(value))) for value in distinct]
        else:
            texts = [*map(str, distinct.tolist())]
        return Texts(texts, np.where(self.is_empty, -1, codes))


@frozen(eq=False)
class Times:
    """seconds: f64[n], with NaN for an empty cell.

    has_dates: otherwise these are durations or times of day.  utc, zone_s: see `Column`.
    """

    seconds: Float64Array
    has_dates: bool = True
    utc: bool = False
    zone_s: float = 0.0

    def __len__(self) -> int:
        return len(self.seconds)

    @property
    def is_empty(self) -> Mask:
        return np.isnan(self.seconds)

    def take(self, rows: Places) -> Times:
        """The row -1 is empty."""
        return evolve(self, seconds=np.append(self.seconds, np.nan)[rows])

    def as_texts(self) -> Texts:
        distinct, codes = np.unique(np.nan_to_num(self.seconds), return_inverse=True)
        if self.has_dates:
            moments = np.round(1e6 * distinct).astype("datetime64[us]").tolist()
            ending = "Z" if self.utc else ""
            texts = [f"{moment}{ending}".removesuffix(" 00:00:00") for moment in moments]
        else:
            texts = ["-" * (length < 0) + clock_text(abs(length)) for length in distinct.tolist()]
        return Texts(texts, np.where(self.is_empty, -1, codes))


Cells = Texts | Numbers | Times


def of_array(array: NDArray[Any]) -> Cells:
    """The cells of a NumPy array with one dimension."""
    kind = array.dtype.kind
    if kind in "iuf":
        return Numbers(array)
    if kind == "m":
        return Times(array / np.timedelta64(1, "s"), has_dates=False)
    if kind == "M":
        return of_moments(array)
    return of_values(array.tolist())


def of_moments(moments: NDArray[np.datetime64], zone: dt.timedelta | None = None) -> Times:
    """zone: for moments in UTC, the offset of their time zone at the last one."""
    seconds = moments.astype("datetime64[us]", copy=False).view(np.int64) / 1e6
    seconds[(seconds < FIRST_S) | (seconds >= END_S)] = np.nan  # NaT is the smallest integer
    return Times(seconds, utc=zone is not None, zone_s=zone.total_seconds() if zone else 0.0)


def of_values(values: Sequence[Any]) -> Cells:
    """The cells of a list of Python values. None and NaN are empty. Mixed types become texts."""
    kinds = set(map(type, values)) - {NoneType}
    if kinds == {str}:
        return _of_texts(values)
    if all(map(_is_number, kinds)):
        with suppress(OverflowError, ValueError):
            return _of_numbers(values, kinds)
    elif all(issubclass(kind, dt.date | dt.time | dt.timedelta) for kind in kinds):
        times = _of_times(values)
        if times is not None:
            return times
    return _of_texts([*map(_text, values)])


def _is_number(kind: type) -> bool:
    is_numeric = issubclass(kind, int | float | Decimal | np.integer | np.floating)
    return is_numeric and not issubclass(kind, bool | np.timedelta64)


def _of_numbers(values: Sequence[Any], kinds: set[type]) -> Numbers:
    """Raises OverflowError for integers beyond 64 bits, and ValueError."""
    floats = np.array(values, np.float64)
    if kinds != {int} or not (np.abs(floats) > 2**53).any():
        return Numbers(floats)
    # Such integers can be identifiers, whose last digits a float would lose.
    return Numbers(np.array([value or 0 for value in values], np.int64), np.isnan(floats))


def _of_texts(values: Sequence[str | None]) -> Texts:
    return Texts(*code_texts(values))


def _of_times(values: Sequence[Any]) -> Times | None:
    """None if only some have a date or a time zone."""
    present = [value for value in values if value is not None]
    forms = {(isinstance(x, dt.date), getattr(x, "tzinfo", None) is not None) for x in present}
    has_dates, has_zone = forms.pop()
    if forms or (has_zone and not has_dates):
        return None
    seconds = np.fromiter(map(_seconds, values), np.float64, len(values))
    zone_s = present[-1].utcoffset().total_seconds() if has_zone else 0.0
    return Times(seconds, has_dates=has_dates, utc=has_zone, zone_s=zone_s)


def _seconds(value: dt.date | dt.time | dt.timedelta | None) -> float:
    if isinstance(value, dt.datetime):
        return (value - (_EPOCH if value.tzinfo is None else _UTC_EPOCH)).total_seconds()
    if isinstance(value, dt.date):
        return (value - _EPOCH.date()).total_seconds()
    if isinstance(value, dt.time):
        return 3600 * value.hour + 60 * value.minute + value.second + value.microsecond / 1e6
    return math.nan if value is None else value.total_seconds()


def _text(value: Any) -> str | None:
    if isinstance(value, bytes):
        return value.decode(errors="replace")
    if isinstance(value, float):
        return None if math.isnan(value) else number_text(value)
    return None if value is None else str(value)
