"""The points that a browser gets of a machine's readings."""

import gzip
import json
from http import HTTPStatus

import numpy as np
import pytest
import trio

from gossipfl.data.streaming.curves import Curves
from gossipfl.fleet.view import AlarmRecord, Limit, SensorView
from gossipfl.monitoring.page.curve_routes import MachinePast, curve_routes, describe_curves
from gossipfl.monitoring.page.messages import Request
from gossipfl.tasks.live.predictions import Episode

DAY_S = 86_400
NOW_S = 20_700 * DAY_S
TIMES = np.arange(NOW_S - 30 * DAY_S, NOW_S, 60.0)


def curves(values, times=TIMES, kind="level"):
    values = np.asarray(values, np.float32).reshape(len(times), -1)
    names = tuple(f"c{place}" for place in range(values.shape[1]))
    units, kinds = ("W",) * len(names), (kind,) * len(names)
    return Curves(names=names, units=units, kinds=kinds, times=times, values=values)


def shown(given, span_s, points=720, **more):
    past = MachinePast(recent=given, wanted=given, **more)
    return describe_curves(past, NOW_S - span_s, NOW_S, points, NOW_S)


def get(given, query, **headers):
    async def read(name, *_):
        return MachinePast(recent=given, wanted=given) if name == "room" else None

    handler = curve_routes(read, lambda: NOW_S)["GET", "/curves"]
    return trio.run(handler, Request("GET", "/curves", {"name": "room", **query}, headers))


def test_a_peak_of_one_minute_is_visible_in_a_month_and_a_pause_is_a_gap() -> None:
    values = np.full(len(TIMES), 5.0)
    values[9000] = 900
    is_logged = (TIMES < NOW_S - 3 * DAY_S) | (TIMES >= NOW_S - 2 * DAY_S)
    found = shown(curves(values[is_logged], TIMES[is_logged]), 30 * DAY_S)
    (column,) = found["columns"]
    peak_s = found["start_s"] + found["step_s"] * column["max"].index(900)
    assert abs(peak_s - TIMES[9000]) <= found["step_s"] / 2
    assert column["mean"].count(None) == 23


def test_an_hour_has_the_rows_themselves_with_enough_digits() -> None:
    values = 1013 + (np.arange(len(TIMES)) % 7) / 100
    found = shown(curves(values), 3600)
    (column,) = found["columns"]
    assert (found["start_s"], found["step_s"]) == (NOW_S - 3600, 60)
    assert column["mean"][:60] == pytest.approx(values[-60:], abs=1e-3)
    assert "min" not in column


def test_the_jitter_of_a_logger_makes_no_gaps() -> None:
    times = NOW_S - np.cumsum(np.random.default_rng(0).uniform(45, 75, 400))[::-1]
    (column,) = shown(curves(np.ones(400), times), 4 * 3600)["columns"]
    assert None not in column["mean"][1:-2]


def test_the_mean_of_directions_around_north_is_north() -> None:
    values = np.where(np.arange(len(TIMES)) % 2, 350, 20)
    (column,) = shown(curves(values, kind="angle"), DAY_S, 24)["columns"]
    assert column["mean"][5] == pytest.approx(5)
    assert "low" not in column


def test_the_expected_range_follows_the_day_and_ignores_faults() -> None:
    hours = TIMES // 3600 % 24
    values = np.where((hours >= 8) & (hours < 18), 500, 100) + TIMES % 420 / 42
    values[TIMES > NOW_S - 3 * DAY_S] += 1000  # a fault without an event
    values[:20_000] += 2000
    known = Episode(since_s=TIMES[0], until_s=TIMES[20_000], column="c0")
    found = shown(curves(values), DAY_S, 24, episodes=[known])
    (column,) = found["columns"]
    assert 95 < column["low"][3] < column["high"][3] < 115
    assert 495 < column["low"][12] < column["high"][12] < 515
    assert len(found["episodes"]) == 1  # also one that is not in this day


def test_a_new_machine_has_no_expected_range_and_one_without_rows_no_columns() -> None:
    assert "low" not in shown(curves(np.ones(600), TIMES[-600:]), DAY_S)["columns"][0]
    assert shown(Curves(), DAY_S)["columns"] == []


def test_a_month_of_ten_columns_takes_less_than_100_kb() -> None:
    given = curves(np.random.default_rng(0).normal(300, 40, (len(TIMES), 10)))
    query = {"since": str(NOW_S - 30 * DAY_S), "points": "1200"}
    body = get(given, query, **{"accept-encoding": "gzip, br"}).body
    assert len(body) < 100_000
    assert json.loads(gzip.decompress(body)) == json.loads(get(given, query).body)


@pytest.mark.parametrize(
    "query", [{"since": "nan"}, {"until": "inf"}, {"since": "0"}, {"points": "x"}, {"since": "2e9"}]
)
def test_a_wrong_stretch_is_refused(query) -> None:
    assert get(Curves(), query).status == HTTPStatus.BAD_REQUEST
    assert get(Curves(), {"name": "other"}).status == HTTPStatus.NOT_FOUND


def test_a_curve_reaches_the_extreme_of_an_alarm_that_no_row_has() -> None:
    since_s = NOW_S - 610
    record = AlarmRecord(value=8.004, value_s=since_s - 60, extreme=9.4, extreme_s=since_s)
    limit = Limit(rule="c0 > 8", column="c0", value=8, alarms=((since_s, None),), records=(record,))
    found = shown(curves(np.full(len(TIMES), 5.0)), 3600, limits=[limit])
    (column,) = found["columns"]
    assert sorted({*column["max"]} - {None}) == [5, 8.004, 9.4]
    assert found["start_s"] + found["step_s"] * column["max"].index(9.4) == NOW_S - 600


def test_the_newest_value_is_the_present_reading_in_the_unit_of_the_curve() -> None:
    given = curves(np.full(len(TIMES), 8.0004))
    assert shown(given, 3600)["columns"][0]["newest"] == 8.0004
    sensor = SensorView(name="plug", value=2.5, unit="kW", text="", reading_s=0, is_recorded=True)
    (column,) = shown(given, 3600, sensors={"c0": sensor})["columns"]
    assert column["newest"] == 2500
    assert column["sensor"] == {"name": "plug", "factor": 1000, "offset": 0}
