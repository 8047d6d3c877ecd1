"""Readers that share the columns of a file get what each would have parsed."""

import datetime as dt
import gzip
import os
from unittest.mock import Mock

import attrs
import numpy as np
import pytest

from gossipfl.data.cursors import cursor
from gossipfl.data.cursors.cursor import Cursor, Query
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.readers import packed, shared_parses, workbook
from gossipfl.data.readers.one_file import load_one
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.shared_parses import parsing_once, release_parses
from gossipfl.data.readers.text.reader import read_text
from gossipfl.errors import DataError
from tests.data import sheets
from tests.data.parses import count_parsed

ROWS = 4000
ALL = Selection(is_new=True)
SELECTIONS = (
    ALL,
    Selection(names=("flow", "mode"), words=("mode",), apart=("flow",)),
    Selection(names=("total", "stage"), words=("stage",), exact=("total",)),
    Selection(names=("valve",), switches=("valve",)),
    Selection(names=("flow",), every_row=True),
)


def write(path, rows=ROWS, **last):
    """last: the cells of the last row that differ."""
    start = dt.datetime(2025, 3, 1)
    columns = {
        "time": [start + dt.timedelta(minutes=row) for row in range(rows)],
        "flow": [None if row % 9 == 4 else row % 70 / 4 for row in range(rows)],
        "total": [5_000_000 + row / 8 for row in range(rows)],
        "stage": [row % 3 for row in range(rows)],
        "valve": ["on" if row == 900 else row % 2 for row in range(rows)],
        "mode": [("eco", "boost")[row % 2] for row in range(rows)],
    }
    for name, cell in last.items():
        columns.setdefault(name, [None] * rows)[-1] = cell
    (sheets.write_text if path.suffix == ".csv" else sheets.write_json_lines)(path, columns)
    return path


@pytest.fixture(params=["log.csv", "log.jsonl"])
def log(request, tmp_path):
    return write(tmp_path / request.param)


def content(table):
    cells = [[column.cell(row) for row in range(len(table))] for column in table.columns]
    facts = [(x.name, x.kind, x.unit, x.odd, x.values.dtype) for x in table.columns]
    return facts, cells, table.lines.tolist(), table.notes, table.known


@pytest.mark.parametrize("wants_all", [False, True])
@pytest.mark.parametrize("step", [1, -1])
def test_each_reader_gets_its_own_selection_and_settings(log, wants_all, step):
    formats = (PLAIN, FileFormat(unit=(("flow", "kW"),)), FileFormat(where=(("mode", "eco"),)))
    requests = [(selection, given) for given in formats for selection in SELECTIONS[::step]]
    expected = [content(read_text(log, *request)) for request in requests]
    with parsing_once(wants_all=wants_all):
        assert [content(read_text(log, *request)) for request in requests] == expected


def test_readers_of_a_compressed_file_share_its_columns(tmp_path, monkeypatch):
    path = tmp_path / "log.csv.gz"
    path.write_bytes(gzip.compress(write(tmp_path / "log.csv").read_bytes()))
    expected = [content(load_one(path, selection, PLAIN)) for selection in SELECTIONS]
    with parsing_once():
        assert [content(load_one(path, selection, PLAIN)) for selection in SELECTIONS] == expected
        parsed = count_parsed(monkeypatch)
        load_one(path, SELECTIONS[-1], PLAIN)
    assert not parsed


def test_a_compressed_file_is_unpacked_once_until_it_changes(tmp_path, monkeypatch):
    path = tmp_path / "log.csv.gz"
    gzip_open = Mock(side_effect=gzip.open)
    monkeypatch.setitem(packed._OPENERS, ".gz", gzip_open)
    with parsing_once():
        for last in (3, 4):
            path.write_bytes(gzip.compress(write(tmp_path / "log.csv", flow=last).read_bytes()))
            for selection in SELECTIONS[:2]:
                assert load_one(path, selection, PLAIN).column("flow").cell(ROWS - 1) == last
    assert gzip_open.call_count == 2


def test_a_workbook_is_converted_once_until_it_changes(tmp_path, monkeypatch):
    path = tmp_path / "log.xlsx"
    write_sheet = Mock(side_effect=workbook.write_sheet)
    monkeypatch.setattr(workbook, "write_sheet", write_sheet)
    with parsing_once():
        for last in (3, 4):
            sheets.write_excel(path, {"flow": [1, 2, last], "mode": ["a", "b", "a"]})
            for selection in SELECTIONS[:2]:
                assert load_one(path, selection, PLAIN).column("flow").cell(2) == last
    assert write_sheet.call_count == 2


def test_a_reader_can_change_its_columns(log, monkeypatch):
    expected = content(read_text(log, ALL))
    parsed = count_parsed(monkeypatch)
    with parsing_once():
        for column in read_text(log, ALL).columns:
            column.values[:] = 0
        assert content(read_text(log, ALL)) == expected
    assert parsed == [ROWS]


def test_a_file_that_is_rewritten_with_the_same_size_and_time_is_parsed_again(log):
    before = write(log, stage=1).stat()
    with parsing_once():
        read_text(log, ALL)
        os.utime(write(log, stage=2), ns=(before.st_atime_ns, before.st_mtime_ns))
        assert log.stat().st_size == before.st_size
        assert read_text(log, ALL).column("stage").cell(ROWS - 1) == 2


def test_of_a_growing_log_only_the_new_rows_are_parsed(log, monkeypatch):
    parsed = count_parsed(monkeypatch)
    with parsing_once():
        read_text(log, ALL)
        found = content(read_text(write(log, ROWS + 3, mode="service"), ALL))
    assert parsed == [ROWS, 3]
    assert found == content(read_text(log, ALL))


@pytest.mark.parametrize("last", [{"flow": "2 kW"}, {"flow": "broken"}, {"time": None}])
def test_appended_rows_of_another_form_count_as_in_a_new_file(log, last):
    with parsing_once():
        read_text(log, ALL)
        found = content(read_text(write(log, ROWS + 1, **last), ALL))
    assert found == content(read_text(log, ALL))


def test_an_appended_line_can_name_a_new_value(tmp_path):
    log = write(tmp_path / "log.jsonl")
    with parsing_once():
        read_text(log, ALL)
        with log.open("a") as file:
            file.write('{"time": "2025-04-01 00:00:00", "flow": 1.5, "air": 21.5}\n')
        assert read_text(log, ALL).column("air").cell(ROWS) == 21.5


def test_nothing_is_kept_after_the_release_or_beyond_the_limit(log, monkeypatch):
    parsed = count_parsed(monkeypatch)
    with parsing_once():
        read_text(log, ALL)
        release_parses()
        read_text(log, ALL)
    monkeypatch.setattr(shared_parses, "BYTES_MAX", 1000)
    with parsing_once():
        read_text(log, ALL)
        read_text(log, ALL)
    assert parsed == [ROWS] * 4


def test_a_cursor_takes_its_history_from_the_parsed_rows_without_invalid_ones(log, monkeypatch):
    monkeypatch.setattr(cursor, "PART_ROWS", 1500)
    query = Query(attrs.evolve(ALL, names=("flow",)), PLAIN)
    lines = read_text(log, ALL).lines

    def new_lines(rows):
        if lines[2000] in rows.table.lines:
            raise DataError("invalid")
        return rows.table.lines[rows.table.lines >= rows.first_line]

    parsed = count_parsed(monkeypatch)
    follower = Cursor(log)
    with parsing_once():
        read_text(log, ALL)
        found = np.concatenate([*follower.read_parts(query, new_lines, 0.0)])
    assert parsed == [ROWS]
    assert found.tolist() == np.delete(lines, 2000).tolist()
    write(log, ROWS + 1)
    assert [len(each) for each in follower.read_parts(query, new_lines, 0.0)] == [1]
