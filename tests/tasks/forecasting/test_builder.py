"""Forecasts of the next hours: regular series, the usual day, and examples."""

from pathlib import Path
from unittest.mock import Mock

import numpy as np
import pytest

from gossipfl.data.format import FileFormat
from gossipfl.data.recipe import FORECAST_INPUTS
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.store import ends
from gossipfl.data.store.examples import GrowingFile
from gossipfl.errors import DataError, TooFewRows
from gossipfl.sources.source import Source
from gossipfl.tasks.forecasting import examples
from gossipfl.tasks.forecasting.builder import read_series
from gossipfl.tasks.forecasting.outlook import look_ahead, usable_origins
from gossipfl.tasks.forecasting.predictor import read_recent_series
from gossipfl.tasks.forecasting.series import Series, choose_step
from gossipfl.tasks.reading import propose_schema, read
from gossipfl.tasks.registry import task_of

HOUR, DAY = 3600.0, 86_400.0
MONDAY = 1_767_571_200.0  # 5 January 2026, 00:00


def series(values: np.ndarray, known: np.ndarray | None = None, step_s: float = HOUR) -> Series:
    beside = np.zeros((len(values), 0)) if known is None else known
    return Series(round(MONDAY / step_s), step_s, values, beside, np.arange(len(values)))


def write(path: Path, hours: int, step_h: float = 1.0, skip: tuple[int, ...] = ()) -> Path:
    lines = ["time,power"]
    for row in range(int(hours / step_h)):
        if row not in skip:
            time = np.datetime64("2026-01-05T00:00") + np.timedelta64(int(row * step_h * 60), "m")
            lines.append(f"{str(time).replace('T', ' ')},{row * step_h % 24 + row % 7 / 10:.2f}")
    path.write_text("\n".join(lines) + "\n")
    return path


def schema_of(path: Path, ahead_h: int = 48, known: tuple[str, ...] = ()) -> Schema:
    return propose_schema(path, ("power",), choices=Choices(ahead_h=ahead_h, known=known)).schema


def test_a_repeated_day_is_its_own_usual_day() -> None:
    day = np.arange(24.0)
    found = look_ahead(series(np.tile(day, 8)), np.full(48, 8 * 24 - 1), np.arange(48))
    np.testing.assert_allclose(found.seasonal, np.tile(day, 2))


def test_newer_days_count_more_in_the_usual_day() -> None:
    days = np.repeat([0.0, 0, 0, 0, 0, 0, 10], 24)
    found = look_ahead(series(days), np.array([167]), np.array([5]))
    weights = 0.8 ** np.arange(7)
    assert found.seasonal[0] == pytest.approx(10 / weights.sum())


def test_the_inputs_do_not_depend_on_the_size_of_a_home() -> None:
    values = np.random.default_rng(0).gamma(2, 1, 14 * 24)
    origins, leads = np.full(48, 200), np.arange(48)
    small, large = (look_ahead(series(size * values), origins, leads) for size in (1, 1000))
    np.testing.assert_allclose(small.inputs, large.inputs, rtol=1e-3, atol=1e-4)


def test_a_known_column_counts_in_the_hour_that_is_forecast() -> None:
    known = np.zeros((8 * 24, 1))
    known[7 * 24 + 3] = 5
    values = np.append(np.ones(7 * 24), np.full(24, np.nan))
    found = look_ahead(series(values, known), np.full(6, 7 * 24 - 1), np.arange(6))
    assert found.inputs[:, -1].tolist() == [0, 0, 0, 5, 0, 0]


@pytest.mark.parametrize(
    ("minutes", "step_s"), [(1, 1800), (15, 1800), (30, 1800), (60, 3600), (180, 10_800)]
)
def test_a_forecast_has_the_steps_of_the_file_but_not_more_than_two_an_hour(
    minutes: int, step_s: float
) -> None:
    assert choose_step(60.0 * minutes * np.arange(100)) == step_s


def test_gaps_are_no_targets_and_long_ones_end_the_forecasts(tmp_path: Path) -> None:
    whole = write(tmp_path / "whole.csv", 20 * 24)
    schema = schema_of(whole)
    gaps = write(tmp_path / "gaps.csv", 20 * 24, skip=(300, 301))
    assert len(read(whole, schema=schema)) - len(read(gaps, schema=schema)) == 2 * 4
    found = read_series(gaps, schema, FileFormat())
    assert np.flatnonzero(np.isnan(found.values)).tolist() == [300, 301]
    values = np.ones(20 * 24)
    values[200:300] = np.nan
    assert 280 not in usable_origins(series(values))


def test_a_file_needs_two_days_and_times(tmp_path: Path) -> None:
    with pytest.raises(TooFewRows, match="most readings of 2 days"):
        schema_of(write(tmp_path / "short.csv", 40))
    path = tmp_path / "untimed.csv"
    path.write_text("power,indoor\n" + "\n".join(f"{i % 24},{i % 5}" for i in range(500)))
    with pytest.raises(DataError, match="dates and times"):
        schema_of(path)


def test_words_cannot_be_forecast(tmp_path: Path) -> None:
    path = tmp_path / "pump.csv"
    path.write_text("time,state\n2026-03-02 10:00,ok\n2026-03-02 11:00,off\n")
    with pytest.raises(DataError, match="leave out --ahead"):
        propose_schema(path, ("state",), choices=Choices(ahead_h=24))


def test_new_rows_of_a_growing_file_are_learnt_from_once(tmp_path: Path) -> None:
    path = write(tmp_path / "home.csv", 20 * 24)
    schema = schema_of(path)
    growing = GrowingFile(path, task_of(schema).builder)
    first = growing.read(path.stat().st_size)
    write(path, 20 * 24 + 5)
    found = growing.read_on()
    assert found is not None
    assert len(found) == 5 * 4
    whole = read(path, schema=schema)
    np.testing.assert_allclose(found.dataset.targets, whole.targets[-20:], atol=1e-5)
    np.testing.assert_allclose(found.dataset.features, whole.features[-20:], atol=1e-5)
    assert len(first) + len(found) == len(whole)


def test_rows_for_the_future_are_no_examples_until_their_readings_arrive(tmp_path: Path) -> None:
    path = tmp_path / "home.csv"
    lines = write(path, 20 * 24).read_text().splitlines()
    rows = [f"{line},{row % 9}" for row, line in enumerate(lines[1:])]
    path.write_text("\n".join(["time,power,outdoor", *rows]) + "\n")
    schema = schema_of(path, known=("outdoor",))
    count = len(read(path, schema=schema))
    future = [f"2026-01-25 0{hour}:00,,3" for hour in range(5)]
    path.write_text("\n".join(["time,power,outdoor", *rows, *future]) + "\n")
    assert len(read(path, schema=schema)) == count
    later = [f"2026-01-25 0{hour}:00,1.5,3" for hour in range(2)]
    path.write_text("\n".join(["time,power,outdoor", *rows, *future, *later]) + "\n")
    assert len(read(path, schema=schema)) == count + 2 * 4
    assert read_series(path, schema, FileFormat()).newest == 20 * 24 + 1


def test_the_same_weekday_of_four_weeks_is_an_input_as_far_as_it_is_known() -> None:
    sundays = [np.repeat([0.0, 1, 0, 1, 0, 1, level], 24) for level in (2, 4, 6, 8, 10)]
    for weeks, mean in ((1, 10), (2, 9), (5, 7)):
        values = np.concatenate(sundays[-weeks:])
        found = look_ahead(series(values), np.array([len(values) - 1]), np.array([6 * 24]))
        same = found.inputs[0, FORECAST_INPUTS.index("same weekday")] * found.unit[0]
        assert same + found.seasonal[0] == pytest.approx(mean)


def test_readings_that_never_vary_are_forecast_exactly() -> None:
    sun = np.random.default_rng(3).uniform(0.2, 1, (8, 1)) * np.maximum(
        0, np.sin((np.arange(24) - 6) / 12 * np.pi)
    )
    found = look_ahead(series(sun.ravel()), np.full(24, 8 * 24 - 1), np.arange(24))
    night = np.r_[0:6, 20:24]
    assert (found.spread[night] == 0).all()
    assert (found.unit[night] == 0).all()
    assert (found.spread[7:18] > 0).all()


def test_steps_without_what_is_known_in_advance_are_counted() -> None:
    values = np.append(np.ones(8 * 24), np.full(24, np.nan))
    known = np.arange(9 * 24.0)[:, None]
    known[8 * 24 + 20 :] = np.nan
    assert series(values, known).unknown_ahead(24) == 4
    assert series(values, known).unknown_ahead(48) == 28
    assert series(values).unknown_ahead(24) == 0


@pytest.mark.long
@pytest.mark.parametrize("most", [25_000, 100_000])
def test_the_end_of_a_large_file_has_its_newest_reading(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, most: int
) -> None:
    path = write(tmp_path / "home.csv", 180 * 24)
    schema = schema_of(path)
    monkeypatch.setattr(ends, "HEAD_BYTES", 200)
    monkeypatch.setattr(ends, "PART_BYTES", most)
    monkeypatch.setattr("gossipfl.data.readers.text.appended.PART_BYTES", most)
    whole = read_series(path, schema, FileFormat())
    found = read_recent_series(Source(path, schema), schema)
    assert found.first + found.newest == whole.first + whole.newest


@pytest.mark.parametrize("minute", ["00:00", "00:59", "01:17"])
def test_the_first_row_of_a_recording_is_too_few(tmp_path: Path, minute: str) -> None:
    schema, day = schema_of(write(tmp_path / "long.csv", 24 * 21)), tmp_path / "day.csv"
    day.write_text(f"time,power\n2026-02-01 {minute},40.5\n")
    with pytest.raises(TooFewRows):
        read(day, schema=schema)


def test_training_gets_a_copy_of_the_examples_of_the_proposal(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = write(tmp_path / "a.csv", 12 * 24)
    counted = Mock(wraps=examples.make_pairs)
    monkeypatch.setattr(examples, "make_pairs", counted)
    monkeypatch.setattr(examples, "_last", {})
    schema = schema_of(path)
    found = read(path, schema=schema)
    assert counted.call_count == 1
    read(write(tmp_path / "b.csv", 13 * 24), schema=schema)
    expected = read(path, schema=schema)
    assert counted.call_count == 3
    np.testing.assert_array_equal(found.features, expected.features)
    np.testing.assert_array_equal(found.targets, expected.targets)
