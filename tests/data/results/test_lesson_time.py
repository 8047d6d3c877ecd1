"""Which of the dates among its readings is the time of a lesson."""

import math
from zoneinfo import ZoneInfo

import pytest

from gossipfl.data.results.lesson_time import find_own_time, lesson_time
from gossipfl.data.results.matching import Result

UTC = ZoneInfo("UTC")
JUNE_S = 1_717_200_000  # 2024-06-01
CALLED_S = JUNE_S + 30 * 86_400 + 36_000  # 2024-07-01 10:00


def lesson(readings):
    return Result(CALLED_S, CALLED_S, (1.0,), readings=({"flow": 2.0, **readings},))


@pytest.mark.parametrize(
    ("readings", "expected_s"),
    [
        ({"state": "on", "count": 1.7e9, "shift": "08:00"}, None),
        ({"bestBefore": "2024-06-20"}, None),
        ({"expires_at": float(JUNE_S)}, None),
        ({"last_service": "2024-05-20", "Zeitpunkt": "01.06.2024 08:00"}, JUNE_S + 8 * 3600),
        ({"packed": "2024-05-20", "measured_at": 1000.0 * JUNE_S}, JUNE_S),
        ({"ships": "2024-09-20", "day": "2024-06-01"}, JUNE_S),
        ({"measured_at": "2025-06-01T00:00:00Z"}, JUNE_S + 365 * 86_400),  # the clock is behind
        ({"date": "2024-07-01"}, CALLED_S),
        ({"date": "2024-07-01", "clock": "08:00"}, CALLED_S - 7200),
    ],
)
def test_it_is_that_of_the_measurement(readings, expected_s):
    assert find_own_time(lesson(readings), UTC) == expected_s
    assert lesson_time(lesson(readings), UTC) == (expected_s or CALLED_S)


def test_a_future_date_under_an_unknown_name_is_doubtful():
    doubtful = lesson({"ships": "2024-09-20"})
    assert math.isnan(find_own_time(doubtful, UTC))
    assert lesson_time(doubtful, UTC) == CALLED_S


@pytest.mark.parametrize(
    "text",
    ["03/04/2024", "31.12.9999 24:00", "0001-01-01", "2024-13-45", "99:99", "٣024-W53", "0000-W01"],
)
def test_no_text_makes_it_fail(text):
    assert math.isfinite(lesson_time(lesson({"date": text}), None))


def test_the_stored_date_counts_whatever_the_zone_becomes():
    dated = lesson({"measured_at": "2024-06-01T00:00:00"})._replace(date_s=JUNE_S)
    assert lesson_time(dated, ZoneInfo("Asia/Tokyo")) == JUNE_S
