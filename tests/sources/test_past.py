"""The earlier readings of a machine, from files as loggers write them."""

import math
from datetime import UTC, datetime
from types import SimpleNamespace

import numpy as np
import pytest
import trio

from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.windows import Windowing
from gossipfl.sources import past as module
from gossipfl.sources.live.columns import RecordedColumn
from gossipfl.sources.past import KEPT_S, Past
from gossipfl.sources.source import Source
from gossipfl.tasks.reading import propose_schema

NOW_S, DAY_S = 1_790_000_400, 86_400
HEADER = "time,air (°C),door,energy (kWh)\n"


def stamp(time_s):
    return datetime.fromtimestamp(time_s, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def air(time_s):
    return round(4 + math.sin(time_s / 1700) + time_s % 7 / 10, 2)


def rows(since_s, until_s, step_s=600):
    return "".join(
        f"{stamp(t)},{air(t)},{'on' if t % 4200 == 0 else 'off'},{(t - 1.78e9) / 1200:.1f}\n"
        for t in range(since_s, until_s, step_s)
    )


async def inline(function, *arguments):
    return function(*arguments)


ENVIRONMENT = SimpleNamespace(run_blocking=inline, wall_clock=lambda: NOW_S)


@pytest.fixture(scope="module")
def schema(tmp_path_factory):
    like = tmp_path_factory.mktemp("like") / "like.csv"
    like.write_text(HEADER + rows(NOW_S - 3 * DAY_S, NOW_S))
    return propose_schema(
        like, (), Windowing(length=4, horizon=1), Choices(anomalies="levels")
    ).schema


def past_of(path, schema):
    return Past([Source(path, schema)], None, ENVIRONMENT)


def test_columns_have_units_and_a_total_has_its_increase(tmp_path, schema) -> None:
    (tmp_path / "a.csv").write_text(HEADER + rows(NOW_S - DAY_S, NOW_S))
    curves = trio.run(past_of(tmp_path / "a.csv", schema).read)
    about = dict(zip(curves.names, zip(curves.units, curves.kinds, strict=True), strict=True))
    assert about == {"air": ("°C", "level"), "door": ("", "state"), "energy": ("kWh", "total")}
    assert curves.times.tolist() == [*range(NOW_S - DAY_S, NOW_S, 600)]
    assert curves.values[1:, curves.names.index("energy")] == pytest.approx(0.5)
    assert curves.values[:, curves.names.index("door")].tolist() == [*(curves.times % 4200 == 0)]


def test_readings_are_in_the_unit_of_the_cluster(tmp_path, schema) -> None:
    lines = f"{stamp(NOW_S - 600)},41,off,1\n{stamp(NOW_S)},50,off,2\n"
    (tmp_path / "a.csv").write_text(HEADER.replace("°C", "°F") + lines)
    curves = trio.run(past_of(tmp_path / "a.csv", schema).read)
    assert curves.values[:, curves.names.index("air")] == pytest.approx([5, 10])


def test_a_growing_file_is_read_at_its_end_and_older_rows_on_request(
    tmp_path, schema, monkeypatch
) -> None:
    path, first_s = tmp_path / "a.csv", NOW_S - 200 * DAY_S
    path.write_text(HEADER + rows(first_s, NOW_S - 3000))
    past = past_of(path, schema)
    with monkeypatch.context() as patch:
        patch.delattr(module.Past, "_load")
        trio.run(past.read)
        with path.open("a") as file:
            file.write(rows(NOW_S - 3000, NOW_S + 1))
        curves = trio.run(past.read)
    assert curves.times.tolist() == [*range(int(NOW_S - KEPT_S), NOW_S + 1, 600)]
    assert not np.isnan(curves.values).any()
    old = trio.run(past.read, first_s, first_s + DAY_S)
    assert old.values[:, old.names.index("air")] == pytest.approx([*map(air, old.times)])
    assert len(old.times) == 145


def test_a_rotated_file_and_a_row_of_a_wrong_clock_lose_nothing(tmp_path, schema) -> None:
    path = tmp_path / "a.csv"
    path.write_text(HEADER + rows(NOW_S - DAY_S, NOW_S - 3000))
    past = past_of(path, schema)
    trio.run(past.read)
    path.write_text(HEADER + rows(NOW_S - 3000, NOW_S) + "2099-01-01T00:00:00Z,4,off,9000\n")
    assert trio.run(past.read).times.tolist() == [*range(NOW_S - DAY_S, NOW_S, 600)]


def test_a_file_of_a_wrong_clock_does_not_hide_the_others(tmp_path, schema) -> None:
    (tmp_path / "a.csv").write_text(HEADER + rows(NOW_S - DAY_S, NOW_S))
    (tmp_path / "b.csv").write_text(HEADER + rows(NOW_S + 90 * DAY_S, NOW_S + 91 * DAY_S))
    times = trio.run(past_of(tmp_path, schema).read).times
    assert times.tolist() == [*range(NOW_S - DAY_S, NOW_S, 600)]


def test_memory_is_bounded_for_fast_rows(tmp_path, schema, monkeypatch) -> None:
    monkeypatch.setattr(module, "CELLS_MAX", 300)
    (tmp_path / "a.csv").write_text(HEADER + rows(NOW_S - 1000, NOW_S, 1))
    curves = trio.run(past_of(tmp_path / "a.csv", schema).read)
    assert curves.times.tolist() == [*range(NOW_S - 100, NOW_S)]


def test_a_recording_without_a_model_has_all_sensors_also_a_later_one(tmp_path) -> None:
    (tmp_path / "day-2026-09-20.csv").write_text("time,air [°C]\n2026-09-20T23:59:00Z,4.5\n")
    today = "time,air [°C],power [W]\n2026-09-21T00:00:00Z,4.6,300\n2026-09-21T00:01:00Z,,310\n"
    (tmp_path / "day-2026-09-21.csv").write_text(today)
    columns = [
        RecordedColumn(name=name, unit=unit, has_readings=True)
        for name, unit in (("air", "°C"), ("power", "W"))
    ]
    curves = trio.run(Past([], SimpleNamespace(columns=columns, folder=tmp_path), ENVIRONMENT).read)
    assert (curves.names, curves.units) == (("air", "power"), ("°C", "W"))
    expected = [[4.5, math.nan], [4.6, 300], [math.nan, 310]]
    np.testing.assert_allclose(curves.values, expected, rtol=1e-6)


@pytest.mark.parametrize("content", ["air (°C),door,energy (kWh)\n4,off,1\n", "", "other\n1\n"])
def test_a_file_without_dated_rows_has_no_curves(tmp_path, schema, content) -> None:
    (tmp_path / "a.csv").write_text(content)
    assert not len(trio.run(past_of(tmp_path / "a.csv", schema).read).times)


def test_an_earlier_log_counts_before_the_first_recorded_row(tmp_path) -> None:
    (tmp_path / "earlier.csv").write_text(HEADER + rows(NOW_S - DAY_S, NOW_S))
    curves = trio.run(Past([], SimpleNamespace(columns=(), folder=tmp_path), ENVIRONMENT).read)
    assert curves.values[:, curves.names.index("air")] == pytest.approx([*map(air, curves.times)])
    assert len(curves.times) == 144


@pytest.mark.parametrize("age_s", [DAY_S, 90 * DAY_S])
def test_a_file_that_could_not_be_read_is_tried_again(tmp_path, schema, monkeypatch, age_s) -> None:
    (tmp_path / "a.csv").write_text(HEADER + rows(NOW_S - age_s, NOW_S - age_s + 6000))
    (tmp_path / "b.csv").write_text(HEADER + rows(NOW_S - 90 * DAY_S, NOW_S, 7 * DAY_S + 1))
    now_s, curves = NOW_S, module._Plan.curves
    environment = SimpleNamespace(run_blocking=inline, wall_clock=lambda: now_s)
    past = Past([Source(tmp_path, schema)], None, environment)

    def count() -> int:
        return len(trio.run(past.read, NOW_S - age_s + 1, NOW_S - age_s + 6000).times)

    def failing(plan, table):
        if str(table.source).endswith("a.csv"):
            raise OSError(5, "Input/output error")
        return curves(plan, table)

    with monkeypatch.context() as patch:
        patch.setattr(module._Plan, "curves", failing)
        assert count() == 0
    assert count() == 0  # a damaged file must not be read for each request
    now_s += module.RETRY_S
    assert count() == 9


@pytest.mark.parametrize("name", ["late.csv", "day-2026-07-01.csv", "day-2026-07-03.csv"])
def test_late_rows_from_before_the_last_month_are_found(tmp_path, schema, name) -> None:
    def write(file: str, start_s: int) -> None:
        (tmp_path / file).write_text(HEADER + rows(start_s, start_s + 6000))

    def old_rows() -> int:
        return len(trio.run(past.read, july_s, july_s + 9 * DAY_S).times)

    july_s, past = int(datetime(2026, 7, 1, tzinfo=UTC).timestamp()), past_of(tmp_path, schema)
    write("day-2026-07-02.csv", july_s + DAY_S)
    write("day-2026-09-21.csv", NOW_S - 6000)
    assert old_rows() == 10
    write(name, july_s + 2 * DAY_S * ("03" in name))
    assert old_rows() == 20


def test_older_rows_of_a_long_log_are_read_again_after_a_failure(
    tmp_path, schema, monkeypatch
) -> None:
    first_s, now_s = NOW_S - 400 * DAY_S, NOW_S
    (tmp_path / "a.csv").write_text(HEADER + rows(first_s, NOW_S))
    environment = SimpleNamespace(run_blocking=inline, wall_clock=lambda: now_s)
    past = Past([Source(tmp_path, schema)], None, environment)

    def failing(*_):
        raise OSError(5, "Input/output error")

    with monkeypatch.context() as patch:
        patch.setattr(module.Past, "_load", failing)
        assert not len(trio.run(past.read, first_s, first_s + DAY_S).times)
    now_s += module.RETRY_S
    assert len(trio.run(past.read, first_s, first_s + DAY_S).times) == 145
