"""Finds the time of a request's readings. A lesson stores the result."""

from contextlib import suppress
from typing import NamedTuple
from zoneinfo import ZoneInfo

from gossipfl.data.records.documents.layouts import time_key
from gossipfl.data.results.lesson_time import NO_DATE, find_date
from gossipfl.jobs.calls.limits import Document, Refusal
from gossipfl.jobs.calls.requests import Question, read_time


class FoundTime(NamedTuple):
    """time_s, date_s: see `Result`.  key: of the reading that states the time.

    taken_s: when the readings were certainly taken, for inputs such as the time of day.
    """

    time_s: float | None
    taken_s: float | None
    key: str | None = None
    date_s: float = NO_DATE


def find_time(question: Question, now_s: float, zone: ZoneInfo | None) -> FoundTime:
    """The time of the question's newest row."""
    time_s = question.time_s
    if (key := find_clock(question.rows[-1], zone)) is not None:
        time_s = time_s or read_time(question.rows[-1], key, zone)
    if time_s is not None:
        return FoundTime(time_s, time_s, key)
    date_s, is_of_sample = find_date(question.unusual, now_s, zone)
    return FoundTime(None, date_s if is_of_sample else None, date_s=date_s)


def find_clock(readings: Document, zone: ZoneInfo | None) -> str | None:
    """The key of a reading that states their time."""
    if (key := time_key(readings)) is not None:
        with suppress(Refusal):  # it is a reading, such as the seconds in an oven
            read_time(readings, key, zone)
            return key
    return None
