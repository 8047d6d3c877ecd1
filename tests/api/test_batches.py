"""What programs have becomes the requests of calls."""

import datetime as dt
import json
from collections import namedtuple
from dataclasses import dataclass

import numpy as np
import pytest

from gossipfl.api.batches import make_lessons, make_requests, split_lessons, split_requests
from gossipfl.common.limits import CALL_BYTES_MAX
from gossipfl.errors import DataError
from gossipfl.jobs.calls.client import encode

ROWS = [{"air": 3.5, "setpoint": 21.0}, {"air": 4.5, "setpoint": 20.0}]


@dataclass
class Room:
    air: float
    setpoint: float


def as_json(document):
    return json.loads(encode(document))


MAKERS = {
    "pandas": lambda: pytest.importorskip("pandas").DataFrame(ROWS),
    "polars": lambda: pytest.importorskip("polars").DataFrame(ROWS),
    "arrow": lambda: pytest.importorskip("pyarrow").Table.from_pylist(ROWS),
    "numpy": lambda: np.array([(3.5, 21), (4.5, 20)], [("air", "f4"), ("setpoint", "f8")]),
    "generator": lambda: (row for row in ROWS),
    "dataclasses": lambda: [Room(**row) for row in ROWS],
    "named tuples": lambda: [namedtuple("Room", row)(**row) for row in ROWS],
}


@pytest.mark.parametrize("kind", MAKERS)
def test_each_kind_of_table_gives_the_requests_of_its_rows(kind):
    wanted = [{"readings": row} for row in ROWS]
    assert as_json(make_requests("readings", MAKERS[kind]())) == wanted
    assert as_json(make_lessons(MAKERS[kind](), None)) == wanted


@pytest.mark.parametrize("kind", ["pandas", "polars", "arrow", "numpy"])
def test_columns_give_each_row_its_value_and_its_id(kind):
    module = {"arrow": "pyarrow"}.get(kind, kind)
    column = getattr(pytest.importorskip(module), "Series" if kind[0] == "p" else "array")
    lessons = make_lessons(column([1.5, 2.5]), MAKERS[kind](), id=column([7, 8]))
    assert as_json(lessons) == [
        {"readings": ROWS[0], "value": 1.5, "id": 7},
        {"readings": ROWS[1], "value": 2.5, "id": 8},
    ]


def test_durations_are_seconds_and_dates_and_times_of_day_are_texts():
    row = [
        dt.timedelta(minutes=2),
        np.timedelta64(10**9, "ns"),
        dt.time(1, 0, 5),
        dt.date(2027, 1, 2),
    ]
    texts = ["01:00:05.000000", "2027-01-02"]
    assert as_json([*row, np.datetime64("NaT", "s")]) == [120, 1, *texts, None]


def test_an_index_of_times_is_the_time_of_each_row():
    pandas = pytest.importorskip("pandas")
    frame = pandas.DataFrame(ROWS, pandas.to_datetime(["2027-01-02T07:00", None]))
    times = [lesson["readings"]["time"] for lesson in as_json(make_lessons(frame, None))]
    assert times == ["2027-01-02T07:00:00", None]


@pytest.mark.parametrize(
    ("request_", "count", "sizes"),
    [
        ({"readings": {"a": 1}}, 2001, [1000, 1000, 1]),
        ({"readings": {"a": 1}, "explain": True}, 17, [16, 1]),
        ({"readings": {"a": "x" * (CALL_BYTES_MAX // 3)}}, 3, [2, 1]),
    ],
)
def test_any_number_of_requests_is_split_at_the_limits_of_a_call(request_, count, sizes):
    batches = [*map(json.loads, split_requests([request_] * count))]
    assert batches == [[request_] * size for size in sizes]
    assert split_lessons([request_] * count) == batches


@pytest.mark.parametrize(
    ("lot_rows", "sizes"), [(30, [990, 990, 60]), (100, [1000, 1000, 40]), (2040, [1000, 1000, 40])]
)
def test_the_rows_of_a_lot_stay_in_one_batch_if_they_fit(lot_rows, sizes):
    lessons = [{"id": row // lot_rows, "readings": {"a": row}} for row in range(2040)]
    batches = split_lessons(lessons)
    assert [*map(len, batches)] == sizes
    assert [lesson for batch in batches for lesson in batch] == lessons
    assert [*map(json.loads, split_requests(lessons))] == batches


@pytest.mark.parametrize(
    ("reading", "count"), [("x", 270_000), ("😀", 23_000), ([-1.2345678901234567e-100], 11_000)]
)
def test_a_lesson_without_json_has_the_limit_of_its_json(reading, count):
    assert split_lessons([{"readings": {"a": reading * (count * 9 // 10)}}])
    with pytest.raises(DataError, match="send less"):
        split_lessons([{"readings": {"a": reading * count}}])


def test_the_times_of_a_frame_of_values_are_no_target():
    pandas = pytest.importorskip("pandas")
    frame = pandas.DataFrame({"a": [1.0], "y": [2.0]}, pandas.date_range("2026-12-01", periods=1))
    assert make_lessons(frame[["y"]], frame[["a"]])[0]["value"] == {"y": 2.0}
