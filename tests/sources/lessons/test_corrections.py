"""A node holds out the newest rows of its start, and follows what its files correct or delete."""

import gzip
import os
from datetime import datetime, timedelta
from pathlib import Path

import numpy as np
import pytest

from gossipfl.config import build_config
from gossipfl.data.sampling.block import is_newest_block
from gossipfl.data.schema import Schema
from gossipfl.runtime.observer import Observer
from gossipfl.sources.source import Source
from gossipfl.sources.training_rows import TrainingRows, read_rows

VALUES = Schema(columns=("number",), target="heat")
CLASSES = Schema(columns=("number",), target="heat", classes=("a", "b", "c"))


def write(path: Path, rows: dict[int, object], *, is_dated: bool = True) -> None:
    """rows: the target for each hour, whose number is the input."""
    lines = [["time", "number", "heat"]]
    for hour, target in rows.items():
        lines.append([datetime(2025, 1, 1) + timedelta(hours=hour), hour, target])
    text = "".join(",".join(map(str, line[not is_dated :])) + "\n" for line in lines)
    path.write_text(text)
    os.utime(path, (1e9, 1e9))


def heat(first: int, end: int, level: int = 10) -> dict[int, object]:
    return {hour: level + hour * 7 % 13 for hour in range(first, end)}


def start(data: Path, schema: Schema = VALUES, **settings) -> TrainingRows:
    state = data.parent / "state"
    state.mkdir(0o700, exist_ok=True)
    config = build_config({"state": str(state), "data": str(data)} | settings, "test")
    return read_rows(Source(data, schema), config, b"key", Observer())


def rewrite(rows: TrainingRows, path: Path, content: dict[int, object], **options) -> None:
    write(path, content, **options)
    if (arrival := rows.folder.read(path.name)) is not None:
        rows.add(arrival, path.name)


def hours(dataset) -> list[int]:
    return [] if dataset is None else sorted(dataset.features[:, 0].astype(int).tolist())


def held(rows: TrainingRows) -> list[tuple[int, int]]:
    """All that the node has, as pairs of hour and target."""
    parts = filter(None, (rows.readings.train, rows.readings.held_back))
    pairs = (zip(part.features[:, 0], part.targets.ravel(), strict=True) for part in parts)
    return sorted((int(hour), int(target)) for each in pairs for hour, target in each)


def unanswered(rows: TrainingRows) -> list[int]:
    return hours(rows.readings.take_unanswered()[0])


@pytest.mark.parametrize("is_dated", [True, False])
def test_the_newest_rows_of_a_first_start_are_held_out_for_good(tmp_path, is_dated):
    path = tmp_path / "log.csv"
    write(path, heat(0, 300), is_dated=is_dated)
    rows = start(path)
    assert hours(rows.readings.held_back) == [*range(270, 300)]
    assert is_newest_block(rows.readings.train, rows.readings.held_back, later=0)
    assert unanswered(rows) == []
    write(path, heat(0, 400), is_dated=is_dated)
    again = start(path)
    assert hours(again.readings.held_back)[:30] == [*range(270, 300)]
    assert len(again.readings.held_back) < 50
    assert unanswered(again) == [*range(300, 400)]


def test_of_daily_files_the_last_days_are_held_out(tmp_path):
    (folder := tmp_path / "days").mkdir()
    for day in range(50, 70):
        write(folder / f"{day}.csv", heat(24 * day, 24 * day + 24))
    assert hours(start(folder).readings.held_back) == [*range(24 * 68, 24 * 70)]


def test_a_class_that_came_last_is_still_learnt(tmp_path):
    write(
        tmp_path / "log.csv", {hour: "c" if hour >= 280 else "ab"[hour % 2] for hour in range(300)}
    )
    readings = start(tmp_path / "log.csv", CLASSES).readings
    assert np.bincount(readings.train.targets).tolist() == [126, 126, 18]


@pytest.mark.parametrize("sign", [1, -1])
@pytest.mark.parametrize(("noise", "is_block"), [(15, False), (0, True)], ids=["ramp", "wear"])
def test_the_end_of_a_ramp_is_learnt_and_that_of_a_trend_held_out(tmp_path, sign, noise, is_block):
    numbers = np.arange(300) + np.random.default_rng(0).normal(0, noise, 300)
    start_time = datetime(2025, 1, 1)
    lines = [f"{start_time + timedelta(hours=x)},{numbers[x]},{sign * x}\n" for x in range(300)]
    (tmp_path / "log.csv").write_text("time,number,heat\n" + "".join(lines))
    readings = start(tmp_path / "log.csv").readings
    assert is_newest_block(readings.train, readings.held_back, later=0) == is_block
    assert (np.abs(readings.train.targets).max() > 290) != is_block


def test_rows_that_are_sorted_by_their_target_have_no_newest(tmp_path):
    write(tmp_path / "log.csv", {hour: hour for hour in range(300)}, is_dated=False)
    readings = start(tmp_path / "log.csv").readings
    assert not is_newest_block(readings.train, readings.held_back, later=0)
    assert hours(readings.held_back)[0] < 150


EDITS = {
    "the same length in the middle": heat(0, 300) | heat(100, 200, level=50),
    "all": heat(0, 300, level=500),
    "the middle deleted": heat(0, 100) | heat(150, 300),
    "the start deleted": heat(50, 300),
    "the end deleted": heat(0, 200),
    "corrected and appended": heat(0, 340) | heat(280, 290, level=500),
}


@pytest.mark.parametrize("is_dated", [True, False])
@pytest.mark.parametrize("edit", EDITS)
def test_a_node_has_exactly_the_rows_of_its_edited_file(tmp_path, edit, is_dated):
    path = tmp_path / "log.csv"
    write(path, heat(0, 300), is_dated=is_dated)
    rows = start(path)
    for content in (EDITS[edit], heat(0, 300)):  # and the edit is undone
        rewrite(rows, path, content, is_dated=is_dated)
        assert held(rows) == sorted(content.items())
        assert rows.readings.seen == len(content)


def test_corrected_rows_keep_their_side_and_only_later_ones_are_answered(tmp_path):
    path = tmp_path / "log.csv"
    write(path, heat(0, 300))
    rows = start(path)
    rewrite(rows, path, heat(0, 320, level=500))
    assert hours(rows.readings.held_back)[:30] == [*range(270, 300)]
    assert unanswered(rows) == [*range(300, 320)]


@pytest.mark.parametrize("content", [heat(100, 400), heat(300, 400)], ids=["rolling", "rotated"])
def test_a_log_that_drops_its_old_rows_deletes_none(tmp_path, content):
    path = tmp_path / "log.csv"
    write(path, heat(0, 300))
    rows = start(path)
    rewrite(rows, path, content)
    assert held(rows) == sorted(heat(0, 400).items())
    assert (rows.readings.removed, unanswered(rows)) == (0, [*range(300, 400)])
    rewrite(rows, path, content | heat(350, 460, level=50))
    assert held(rows) == sorted((heat(0, 350) | heat(350, 460, level=50)).items())


def test_a_correction_concerns_only_its_file_also_in_a_full_sample(tmp_path):
    (folder := tmp_path / "days").mkdir()
    write(folder / "1.csv", heat(0, 500))
    write(folder / "2.csv", heat(500, 1000))
    rows = start(folder, rows_max=200)
    before = held(rows)
    rewrite(rows, folder / "1.csv", heat(0, 500, level=50))
    targets = dict(held(rows))
    assert all((target >= 50) == (hour < 500) for hour, target in targets.items())
    assert len(targets) == pytest.approx(len(before), abs=10)


def test_rows_that_a_rolling_log_has_dropped_outlast_its_next_correction(tmp_path):
    path = tmp_path / "log.csv"
    write(path, heat(0, 300))
    rows = start(path)
    rewrite(rows, path, heat(100, 400))
    rewrite(rows, path, heat(100, 400) | {200: 99})
    assert held(rows) == sorted((heat(0, 400) | {200: 99}).items())
    assert rows.readings.removed == 1


def test_rows_of_two_files_count_once_after_one_is_corrected(tmp_path):
    (folder := tmp_path / "exports").mkdir()
    write(folder / "1.csv", heat(0, 300))
    write(folder / "2.csv", heat(200, 500))
    rows = start(folder)
    rewrite(rows, folder / "2.csv", heat(200, 500) | {400: 99})
    assert held(rows) == sorted((heat(0, 500) | {400: 99}).items())


@pytest.mark.parametrize(
    ("content", "removed"),
    [
        (heat(0, 300) | {150: 99}, 1),
        ({hour: target for hour, target in heat(0, 300).items() if hour % 3}, 100),
        (heat(200, 300), 200),
    ],
    ids=["one corrected", "every third deleted", "most deleted"],
)
def test_a_file_without_dates_is_recognised_by_its_rows(tmp_path, content, removed):
    path = tmp_path / "log.csv"
    write(path, heat(0, 300), is_dated=False)
    rows = start(path)
    rewrite(rows, path, content, is_dated=False)
    assert (held(rows), rows.readings.removed) == (sorted(content.items()), removed)


def test_the_next_log_without_dates_can_have_the_same_readings(tmp_path):
    path = tmp_path / "log.csv"
    write(path, heat(0, 300), is_dated=False)
    rows = start(path)
    order = np.random.default_rng(0).permutation(300).tolist()
    rewrite(rows, path, {hour: heat(0, 300)[hour] for hour in order}, is_dated=False)
    assert (rows.readings.seen, rows.readings.removed) == (600, 0)


def test_a_packed_file_without_dates_that_grows_has_lost_nothing(tmp_path):
    def pack(end: int) -> None:
        write(tmp_path / "plain.csv", heat(0, end), is_dated=False)
        path.write_bytes(gzip.compress((tmp_path / "plain.csv").read_bytes()))
        os.utime(path, (1e9 + end,) * 2)

    path = tmp_path / "log.csv.gz"
    pack(300)
    rows = start(path)
    pack(340)
    rows.add(rows.folder.read(path.name), path.name)
    assert held(rows) == sorted(heat(0, 340).items())
    assert (rows.readings.removed, unanswered(rows)) == (0, [*range(300, 340)])


def test_a_node_trains_on_held_out_rows_if_all_others_are_deleted(tmp_path):
    path = tmp_path / "log.csv"
    write(path, heat(0, 300))
    rows = start(path)
    rewrite(rows, path, heat(275, 300))
    assert hours(rows.readings.train) == [*range(275, 300)]
    assert rows.readings.held_back is None
