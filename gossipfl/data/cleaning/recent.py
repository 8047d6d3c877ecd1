"""Reads the dates of files with a single day."""

import datetime as dt
from collections.abc import Sequence

import attrs
import numpy as np

from gossipfl.common.time_units import DAY_S
from gossipfl.data.table import Column


def most_recent(column: Column, written_s: float) -> Column:
    """The column with the most recent date that it can mean, if all its times are on one day.

    With several days, their distances show whether the month or the day is first. A logger's first
    file has only one, such as 10/11/2026. It must be read like the days that follow.

    written_s: when the file was last changed.
    """
    if not column.open_date:
        return column
    days, other = _both_days(column)
    if _distance(other, written_s) >= _distance(days, written_s):
        return column
    values = column.values + (other - days) * DAY_S
    return attrs.evolve(column, values=values, day_first=not column.day_first)


def closer_order(columns: Sequence[Column]) -> bool | None:
    """Whether the dates of several such files are closer together with the day first.

    None if both orders fit equally well.
    """
    pairs = [_both_days(column)[:: 1 if column.day_first else -1] for column in columns]
    spans = [max(days) - min(days) for days in zip(*pairs, strict=True)]
    return spans[0] < spans[1] if spans and spans[0] != spans[1] else None


def is_symmetric(column: Column) -> bool:
    """Whether all times are on a day such as 1/1/2026, which shows no order of day and month."""
    if column.kind != "times" or column.day_first is not None or column.missing.all():
        return False
    days = np.unique(column.values[~column.missing] // DAY_S).astype("datetime64[D]")
    day = days[0].item()
    return len(days) == 1 and isinstance(day, dt.date) and day.day == day.month and day.year > 1970


def _both_days(column: Column) -> tuple[int, int]:
    """Days since 1970 as read, and with day and month exchanged."""
    days = int(np.nanmin(column.values) // DAY_S)
    day = dt.date(1970, 1, 1) + dt.timedelta(days=days)
    return days, days + (day.replace(month=day.day, day=day.month) - day).days


def _distance(days: int, written_s: float) -> tuple[bool, float]:
    """Smaller for a more probable date. Files have no readings of the future.

    Time zones differ by less than a day.
    """
    past_s = written_s - days * DAY_S
    return past_s < -DAY_S, abs(past_s)
