"""Rows that have only the readings that exist are examples, and stray columns are no inputs."""

import csv

import numpy as np
import pytest

from gossipfl.data.cleaning.sparse import stray_columns
from gossipfl.data.format import PLAIN
from gossipfl.data.preprocessing.examples import readings_needed
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import NO_CHOICES
from gossipfl.data.schema_inference.proposal import Proposer
from gossipfl.data.sources import load
from gossipfl.data.windows import Windowing
from gossipfl.sources.lessons.calls.rows import as_table, further_inputs
from gossipfl.tasks.registry import task_of
from tests.data.scans import room_names, scan


@pytest.fixture
def rng():
    return np.random.default_rng(0)


def propose(path, rows):
    with path.open("w") as file:
        writer = csv.DictWriter(file, [*dict.fromkeys(name for row in rows for name in row)])
        writer.writeheader()
        writer.writerows(rows)
    proposer = Proposer(["room"], Windowing(), NO_CHOICES, PLAIN)
    return proposer.propose(path, lambda schema: task_of(schema).builder)


@pytest.mark.parametrize("count", [6, 25])
def test_every_scan_is_an_example_however_many_rooms_there_are(tmp_path, rng, count):
    rooms = room_names(count)
    rows = [{"room": room, **scan(rng, rooms, room)} for room in rooms * 20]
    found = propose(tmp_path / "scans.csv", rows)
    assert len(found.examples.dataset) == len(rows)
    assert len(found.schema.row_columns) == 4 * count


def test_a_scan_with_a_time_does_not_get_the_readings_of_earlier_scans(tmp_path, rng):
    rooms = room_names(6)
    rows = [{"room": room, **scan(rng, rooms, room)} for room in rooms * 20]
    rows = [{"time": 1_790_000_000 + 7 * place, **row} for place, row in enumerate(rows)]
    builder = task_of(schema := propose(tmp_path / "scans.csv", rows).schema).builder
    table, grid = load(tmp_path / "scans.csv", builder.input_selection(PLAIN), PLAIN, None)
    assert (grid, len(table)) == (None, len(rows))
    for name in schema.row_columns:
        assert table.column(name).missing.tolist() == [name not in row for row in rows]


def test_a_rare_column_of_one_class_is_stray_in_a_full_table(rng):
    rows = [{"state": "sound", "load": rng.normal(), "heat": rng.normal()} for _ in range(200)]
    for row in rows[:10]:
        row |= {"state": "broken", "repair": rng.normal()}
    assert stray_columns(as_table(rows), ["state"]) == {"repair"}


def test_lessons_keep_constant_and_swept_numbers_but_no_stray_ones(rng):
    rows = [{"y": 1.0, "away": 0.0, "angle": x, "index": x} for x in np.arange(20.0).tolist()]
    rows[0]["free heap"] = 41232.0
    assert further_inputs(as_table(rows), ["y"]) == ["away", "angle"]


@pytest.mark.parametrize(
    ("rule", "needed"),
    [(ColumnRule(), 3), (ColumnRule(marked=True), 0.5), (ColumnRule().filled_with(-100), 0)],
)
def test_only_unusual_gaps_count_against_a_row(rule, needed):
    schema = Schema(columns=tuple("abcdef"), target="y", recipe=[rule] * 6)
    assert readings_needed(schema) == needed
