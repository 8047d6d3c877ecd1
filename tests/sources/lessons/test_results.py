"""Late results give the training rows that a log with the same labels gives."""

import os

import numpy as np
import pytest
from attrs import evolve

from gossipfl.config import NodeConfig
from gossipfl.data.dataset import moments_of_rows
from gossipfl.data.preprocessing.named_rows import MOMENT
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.results.matching import Result, find_rows
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.errors import StateError
from gossipfl.runtime.observer import Observer
from gossipfl.sources.lessons.results import tables
from gossipfl.sources.source import Source
from gossipfl.sources.training_rows import read_rows
from gossipfl.tasks.reading import infer_schema, read
from tests.equipment.dryer import START_S, at, write_log, write_results

SCHEMA = Schema(columns=("flow", "pressure"), target="moisture")


def start(data, schema=SCHEMA, events=None, **settings):
    for path in data.iterdir():
        os.utime(path, (START_S, START_S))  # it is complete
    config = NodeConfig(data=data, state=data.with_suffix(".state"), **settings)
    return read_rows(
        Source(data, schema), config, b"seed", Observer(([] if events is None else events).append)
    )


def look(rows, *names):
    """What the folder watcher does after these files have changed."""
    rows.folder.fresh()
    for name in names:
        if (arrival := rows.folder.read(name)) is not None:
            rows.add(arrival, name)
    rows.relabel(rows.open_results().update())


def learn(rows, *results):
    joined = rows.open_results().offer(results)
    rows.relabel(joined)
    return [joined.rows[result.key] for result in results]


def moment(row, value, given_s=1.0):
    return Result(at(row), at(row), (value,), given_s)


def kept(rows):
    """Row number, target and inputs of each example."""
    examples = []
    for part in rows.readings.kept_once():
        table = np.column_stack(
            [(moments_of_rows(part) - START_S) / 60, part.targets, part.features]
        )
        examples += table.round(3).tolist()
    return sorted(examples)


def targets_at(rows, number):
    return [example[1] for example in kept(rows) if example[0] == number]


@pytest.fixture
def data(tmp_path):
    write_log(tmp_path / "data/rows.csv", 100, 40)
    return tmp_path / "data"


@pytest.mark.parametrize(
    ("since", "until", "rows"),
    [
        (10, 10, [1]),
        (14, 14, [1]),
        (16, 16, [2]),
        (-6, -6, []),
        (34, 34, [3]),
        (36, 36, []),
        (116, 116, []),
        (5, 100, [1, 2, 3, 4]),
        (11, 19, []),
    ],
)
def test_a_moment_has_the_nearest_row_but_none_across_a_pause(since, until, rows):
    times = np.array([0.0, 10, 20, 30, 100, 110])
    (first,), (end,) = find_rows(times, [Result(since, until, (1.0,))])
    assert [*range(first, end)] == rows


@pytest.mark.parametrize(
    "windowing", [Windowing(), Windowing(length=4), Windowing(length=3, horizon=2)]
)
@pytest.mark.parametrize("labelled", [0, 40])
def test_they_equal_the_labels_of_a_log_also_after_a_restart(tmp_path, windowing, labelled):
    schema = evolve(SCHEMA, windowing=windowing)
    truths = write_log(tmp_path / "whole/rows.csv", 100, 100)
    write_log(tmp_path / "late/rows.csv", 100, labelled)
    rows = start(tmp_path / "late", schema, validation=0.0)
    for first in range(labelled, 100, 20):
        learn(rows, *(moment(row + 0.2, truths[row]) for row in range(first, first + 20)))
    wanted = kept(start(tmp_path / "whole", schema, validation=0.0))
    assert kept(rows) == wanted
    assert kept(start(tmp_path / "late", schema, validation=0.0)) == wanted


@pytest.mark.parametrize("number", [10, 70], ids=["the log has a label", "it has none"])
def test_a_repeated_one_counts_once_and_a_later_one_corrects_it(data, number):
    rows = start(data)
    learn(rows, moment(number, 5.0))
    counts = rows.readings.seen, rows.readings.removed
    assert learn(rows, moment(number, 5.0, 2.0)) == [1]
    assert (rows.readings.seen, rows.readings.removed) == counts
    learn(rows, moment(number + 0.1, 7.0, 3.0))
    assert targets_at(rows, number) == targets_at(start(data), number) == [7]


def test_a_correction_counts_although_the_clock_went_back(data):
    rows = start(data)
    learn(rows, moment(70, 5.0, 900.0))
    learn(rows, moment(70, 7.0, 100.0))
    assert targets_at(rows, 70) == targets_at(start(data), 70) == [7]


def test_requests_keep_their_results_whatever_the_times_of_their_readings(data):
    rows = start(data)
    for_ids = []
    for number, row in enumerate([300, 200, 200, 250]):
        readings = {"flow": float(number), "pressure": 1.0, MOMENT: at(row)}
        result = moment(500 + number, float(number))
        for_ids.append(result._replace(id=str(number), readings=(readings,)))
    learn(rows, *for_ids)
    assert kept(rows)[40:] == [[500 + number, number, number, 1] for number in range(4)]


def test_single_ones_are_held_out_too_and_stay_so_when_they_are_corrected(data):
    rows = start(data, validation=0.3)
    for number in range(40, 100):
        learn(rows, moment(number, 5.0))
    held = sorted(moments_of_rows(rows.readings.held_back))
    assert 8 < sum(time_s >= at(40) for time_s in held) < 30
    assert learn(rows, Result(at(0), at(99), (7.0,), 2.0)) == [100]
    assert sorted(moments_of_rows(rows.readings.held_back)) == held


def test_one_without_readings_is_not_stored_and_never_labels_later_rows(data):
    rows = start(data)
    assert learn(rows, moment(110, 5.0), moment(50, 6.0), moment(-9, 7.0)) == [0, 1, 0]
    write_log(data / "rows.csv", 120, 40)
    assert len(kept(start(data))) == 41


def test_a_withdrawn_label_gives_the_rows_their_own_targets_back(data):
    rows = start(data)
    before = kept(rows)
    rows.open_results().labels = [Result(at(30), at(59), (5.0,), 1.0)]
    look(rows)
    assert [example[1] for example in kept(rows)[30:]] == [5] * 30
    rows.open_results().labels = []
    look(rows)
    assert kept(rows) == before


def test_withdrawn_results_leave_the_rows_as_they_were_also_after_a_restart(data):
    rows = start(data)
    before = kept(rows)
    lesson = moment(500, 14.0)._replace(id="a", readings=({"flow": 4.0, "pressure": 2.0},))
    results = moment(10, 5.0), moment(70, 5.0), lesson
    assert learn(rows, *results) == [1, 1, 1]
    rows.relabel(rows.open_results().withdraw(results))
    assert kept(rows) == kept(start(data)) == before


def test_a_row_that_is_read_after_its_result_counts_once(data):
    rows = start(data)
    with (data / "rows.csv").open("a") as file:
        file.write("2023-11-14T23:54:00Z,4,2,14\n2023-11-14T23:55:00Z,5,2,17\n")
    assert learn(rows, moment(100, 5.0)) == [1]
    look(rows, "rows.csv")
    assert kept(rows)[40:] == [[100, 5, 4, 2], [101, 17, 5, 2]]


def test_rows_are_found_in_a_long_log_and_in_a_rotated_one(data):
    write_log(data / "rows.csv", 12_000, 40)
    rows = start(data)
    assert learn(rows, moment(11_990, 5.0)) == learn(rows, moment(50, 6.0)) == [1]
    (data / "rows.csv").rename(data / "rows.csv.1")
    assert learn(rows, moment(60, 7.0)) == [1]


@pytest.mark.parametrize("name", ["moisture", "result"])
def test_a_file_is_followed_and_its_lines_wait_for_their_rows(data, name):
    write_results(data / "lab.csv", {60: 5, 50: 6, 110: 7}, name)
    rows = start(data)
    assert [example[:2] for example in kept(rows)[40:]] == [[50, 6], [60, 5]]
    assert "match no readings teach nothing: 1," in rows.folder.warnings.pop()
    assert (rows.folder.refused, [*rows.folder.stamps()]) == ([], ["rows.csv"])
    learn(rows, moment(60, 9.0))
    write_results(data / "lab.csv", {60: 8, 110: 7}, name)
    look(rows, "lab.csv")
    write_log(data / "rows.csv", 120, 40)
    look(rows, "rows.csv")
    assert [example[:2] for example in kept(rows)[40:]] == [[60, 8], [110, 7]]
    (data / "lab.csv").unlink()
    look(rows)
    assert len(kept(rows)) == 40


def test_a_folder_with_results_defines_and_trains_a_model(data):
    truths = write_log(data / "rows.csv", 100, 0)
    log = (data / "rows.csv").read_text().replace(",moisture", "").replace(",\n", "\n")
    (data / "rows.csv").write_text(log)
    write_results(data / "lab.csv", {row: truths[row] for row in range(0, 100, 2)})
    schema = infer_schema(data, "moisture")
    assert schema.row_columns == ("flow", "pressure")
    assert read(data, schema=schema).targets.ravel() == pytest.approx(truths[::2])
    assert len(kept(start(data, schema))) == 50


def test_the_readings_of_an_id_are_stored_with_its_result(data):
    result = moment(500, 14.0)._replace(id="a", readings=({"Flow": 4.0, "pressure": 2.0},))
    rows = start(data)
    learn(rows, result)
    learn(rows, result._replace(values=(15.0,)))
    assert kept(rows)[40:] == kept(start(data))[40:] == [[500, 15, 4, 2]]


def test_an_id_with_a_new_text_is_stored_and_waits(data):
    (data / "rows.csv").write_text("flow,grain,moisture\n" + "1,rye,2\n3,oat,4\n" * 10)
    recipe = ColumnRule(), ColumnRule.of_texts(["rye", "oat"])
    rows = start(data, Schema(columns=("flow", "grain"), recipe=recipe, target="moisture"))
    before = rows.readings.seen
    known, new, missing = (
        moment(row, 9.0)._replace(id=str(row), readings=({"flow": 4.0, "grain": grain},))
        for row, grain in enumerate(["rye", "rice", None])
    )
    assert learn(rows, known, new, missing) == [1, 1, 1]
    assert rows.readings.seen == before + 2
    assert "grain has a new text" in rows.open_results().offer([new]).waiting[new.key].reason


def test_the_lines_of_a_new_class_wait_for_it(data):
    write_log(data / "rows.csv", 100, 0)
    write_results(data / "lab.csv", {1: "dry", 2: "wet", 3: "burnt", 4: "burnt"})
    (warning,) = start(data, evolve(SCHEMA, classes=("dry", "wet"))).folder.warnings
    assert "2 results wait for their class" in warning
    assert "can add a class that 5 rows have" in warning
    assert len(kept(start(data, evolve(SCHEMA, classes=("dry", "wet", "burnt"))))) == 4


def test_a_full_disk_refuses_a_result(data, monkeypatch):
    def refuse(_):
        raise OSError(28, "No space left on device")

    rows = start(data)
    monkeypatch.setattr(os, "fsync", refuse)
    with pytest.raises(StateError, match="No space left"):
        learn(rows, moment(50, 5.0))
    look(rows)
    assert len(kept(rows)) == 40


def test_a_full_store_of_results_for_times_drops_the_oldest_and_says_so(data, monkeypatch):
    monkeypatch.setattr(tables, "RESULTS_KEPT", 10)
    rows = start(data)
    for number in range(50, 65):
        learn(rows, moment(number, 5.0))
    assert "has dropped 1 results" in rows.folder.warnings[-1]
    assert [example[0] for example in kept(start(data))[40:]] == [*range(55, 65)]


def test_lessons_that_leave_out_other_readings_form_one_table(data):
    lessons = [
        moment(500 + number, 9.0)._replace(id=str(number), readings=(row,))
        for number, row in enumerate(
            [
                {"flow": 1.0, "pressure": 2.0},
                {"pressure": 4.0, "flow": 3.0, "wind": 1.0},
                {"flow": 5.0},
                {"Flow": 7.0, "pressure": 8.0},
            ]
        )
    ]
    rows = start(data)
    joined = rows.open_results().offer(lessons)
    assert (len(joined.additions), [*joined.waiting]) == (2, [lessons[2].key])
    assert [example[2:] for example in kept(start(data))[40:]] == [[1, 2], [3, 4], [7, 8]]
