"""Blocks are split and converted as a whole, whatever odd cells and lines they have."""

import csv
import time

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.data.cells.day_first import DayFirst
from gossipfl.data.cells.numbers import NumberParser
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text import builder, grids
from gossipfl.data.readers.text.builder import Builder, Wanted
from gossipfl.data.readers.text.layout import Layout, split_plainly
from gossipfl.data.readers.text.reader import read_text
from gossipfl.data.readers.text.records import find_reader
from gossipfl.data.readers.text.screening import Screen
from gossipfl.data.readers.text.sections import HeaderChanged
from gossipfl.data.readers.text.splitting import Rows, StrayQuote, split_block
from gossipfl.errors import DataError

CELLS = st.sampled_from(
    ["", "1", " 2 ", "ä", '"a"', ' "a,b"', '""', '"a""b"', '5"', '"', "\t", "\0"]
)
LINES = st.lists(st.lists(CELLS, max_size=4).map(lambda row: ",".join(row) + "\n"), min_size=1)

READINGS = st.sampled_from(["", "0", "1.5", " -2 ", "1e3", "7 kW", "NA", "ERR", "5000000.25"])
LOG_LINES = st.one_of(
    st.tuples(READINGS, st.sampled_from(["eco", ""]), READINGS).map(",".join),
    st.sampled_from(["", ",,", "flow,mode,power", "power,mode,flow", "restart", "1,eco,2,", "1,2"]),
)


def open_builder():
    layout = Layout(",", ("flow", "mode", "power"), 1, holds=("number", "", "number"))
    wanted = [*map(Wanted, range(3), layout.names, ("numbers", "words", "numbers"), strict=False)]
    return Builder("log", layout, wanted, 1, DayFirst(), earlier=100)


def split(lines, separator, *, quoted):
    rows = split_block([*lines], iter(()), 1, Layout(separator, ("a", "b"), 1), quoted=quoted)
    return rows.lists(np.arange(len(rows)))


def read(tmp_path, lines):
    path = tmp_path / "log.csv"
    path.write_text("\n".join([*lines, ""]))
    return read_text(path, Selection())


@given(LINES)
def test_quoted_cells_are_those_of_the_csv_module(lines):
    try:
        expected = [*csv.reader(lines, skipinitialspace=True, strict=True)]
    except csv.Error:
        with pytest.raises(StrayQuote):
            split(lines, ",", quoted=True)
    else:
        assert split(lines, ",", quoted=True) == expected


@given(LINES, st.sampled_from(", \tä"))
def test_cells_without_quotes_are_those_of_single_lines(lines, separator):
    assert split(lines, separator, quoted=False) == split_plainly(lines, separator)


@pytest.mark.parametrize(
    "row", ["{},,eco,{}.5", '"{}","","e,co","{}.5"', "{};;eco;{},5", "{}, , eco, {}.5,"]
)
def test_only_odd_cells_and_lines_are_read_one_by_one(tmp_path, monkeypatch, row):
    separator = ";" if ";" in row else ","
    lines = [row.format(n % 50, n % 70) for n in range(20_000)]
    lines[9000] = "sensor restarted"
    lines[9001] = row.format("ERR", 1)
    cells = []
    rows = []
    parse = NumberParser.parse
    lists = Rows.lists
    monkeypatch.setattr(NumberParser, "parse", lambda self, x: cells.extend(x) or parse(self, x))
    monkeypatch.setattr(Rows, "lists", lambda self, x: rows.extend(x) or lists(self, x))
    table = read(tmp_path, [separator.join(["flow", "spare", "mode", "power"]), *lines])
    assert len(cells) < 1000
    assert len(rows) < 20
    assert table.notes == ("left out: 1 message between the rows, from line 9002 on",)
    assert (table.column("flow").odd, table.column("flow").example) == (1, "ERR")
    assert table.column("power").values[-1] == 19_999 % 70 + 0.5
    assert table.column("spare").missing.all()


@given(st.lists(st.lists(LOG_LINES, min_size=1, max_size=4), min_size=1, max_size=3))
def test_small_blocks_give_the_same_table_without_a_search(blocks):
    def build(searched_min):
        table = open_builder()
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(builder, "SEARCHED_MIN", searched_min)
            try:
                for place, lines in enumerate(blocks):
                    ended = [f"{line}\n" for line in lines]
                    table.add_lines(ended, iter(()), 10 * place + 1, quoted=False)
                columns, numbers, notes = table.finish(ended=True)
            except (HeaderChanged, DataError) as error:
                return repr(error)
        cells = [(x.values.tobytes(), x.offset, x.unit, x.odd, x.words) for x in columns]
        return cells, numbers.tolist(), notes

    assert build(0) == build(8) == build(1000)


def test_a_streamed_row_is_not_searched(monkeypatch):
    monkeypatch.delattr(Screen, "suspects")
    monkeypatch.delattr(grids, "plain_numbers")
    table = open_builder()
    table.add_rows([1], [["1.5", "eco", ""]])
    table.add_lines(["2.5,eco,7\n"], iter(()), 2, quoted=False)
    flow, _, power = table.finish(ended=True)[0]
    np.testing.assert_array_equal([flow.values, power.values], [[1.5, 2.5], [np.nan, 7]])


def test_a_stray_quote_does_not_repeat_the_parsing_of_its_block(tmp_path, monkeypatch):
    lines = [f"{n % 9},ok,{n % 7}" for n in range(3000)]
    lines[500] = '5,"new seal,50'
    readers = []
    reader = csv.reader

    def counted(lines, **options):
        if options.get("strict"):
            readers.append(options)
        return reader(lines, **options)

    monkeypatch.setattr(csv, "reader", counted)
    table = read(tmp_path, ["flow,remark,power", *lines])
    assert len(readers) < 5  # the search for the header needs some
    assert len(table) == 3000
    assert table.column("remark").cell(500) == "new seal"


@pytest.mark.parametrize("remark", ["ok, checked", 'a 5" pipe, new'])
def test_a_stray_quote_leaves_the_quoted_cells_of_other_lines_whole(tmp_path, remark):
    quoted = remark.replace('"', '""')
    lines = [f'{n % 9},"{quoted}",{n % 7}' for n in range(3000)]
    lines[500] = '5,"new seal,50'
    table = read(tmp_path, ["flow,remark,power", *lines])
    assert len(table) == 3000
    assert {*table.column("remark").words} == {remark, "new seal"}


def test_a_quoted_cell_can_span_the_end_of_a_block(tmp_path):
    lines = [f"{n % 9},ok,{n % 7}" for n in range(17_000)]
    lines[2**14 - 1] = '5,"new\nseal",50'
    table = read(tmp_path, ["flow,remark,power", *lines])
    assert table.column("remark").cell(2**14 - 1) == "new seal"
    assert (len(table), table.lines[-1]) == (17_000, 17_002)


def test_the_example_of_odd_cells_is_the_first_one(tmp_path):
    lines = [f"{n % 9},{n % 7}" for n in range(300)]
    lines[250:270] = [f"1,no_{letter}" for letter in "abcdefghijklmnopqrst"]
    assert read(tmp_path, ["flow,power", *lines]).column("power").example == "no_a"


def test_one_column_keeps_its_rows_if_a_separator_ends_each_line(tmp_path):
    table = read(tmp_path, ["power,", "1.5,", "", "NA,", "power,", "2.5,"])
    np.testing.assert_array_equal(table.column("power").values, [1.5, np.nan, 2.5])


def test_a_header_with_very_many_names_is_searched_in_linear_time():
    lines = [",".join(f"c{n}" for n in range(200_000)), ",".join("1" * 200_000)]
    started_s = time.process_time()
    assert find_reader(lines) is None
    assert time.process_time() - started_s < 60  # it needs 0.3 s, and a quadratic search 500 s


def test_a_table_without_inputs_can_be_longer_than_its_first_rows_suggest(tmp_path):
    path = tmp_path / "log.csv"
    path.write_text("remark,power\n" + "a rather long remark,1.5\n" * 300 + "ok,2\n" * 3000)
    table = read_text(path, Selection(names=("power",), apart=("power",)))
    assert len(table) == 3300
