"""Reading CSV files, and the error messages for invalid ones."""

import re

import numpy as np
import pytest

from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.reader import read_text
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError
from gossipfl.tasks.reading import read
from tests.data.small_files import GOOD, SCHEMA, write

VALUES = Schema(columns=("warm", "wet"), target="mood")


def test_csv_columns_are_read_in_schema_order(tmp_path):
    found = read(write(tmp_path, "\ufeff" + GOOD), schema=SCHEMA)
    np.testing.assert_array_equal(found.features, [[2, 1], [4.5, 3]])
    np.testing.assert_array_equal(found.targets, [1, 0])
    assert found.features.dtype == np.float32
    assert found.features.flags.c_contiguous
    assert found.targets.dtype == np.int64
    assert (found.columns, found.source) == (("warm", "wet"), str(tmp_path / "data.csv"))


def test_csv_files_can_have_numeric_targets(tmp_path):
    found = read(write(tmp_path, "wet,mood,warm\n1,0.5,2\n"), schema=VALUES)
    np.testing.assert_array_equal(found.targets, np.array([[0.5]], np.float32))
    assert found.targets.dtype == np.float32


def test_a_schema_can_give_only_the_number_of_columns(tmp_path):
    path = write(tmp_path, GOOD)
    schema = Schema(columns=2, target="mood", classes=("glad", "sad"))
    assert read(path, schema=schema).columns == ("wet", "warm")
    with pytest.raises(DataError, match="2 feature columns, but the cluster has 3"):
        read(path, schema=Schema(columns=3, target="mood", classes=("glad", "sad")))


CSV_FAULTS = [
    ("", "empty; its first line must name the columns"),
    ("1,2,3\n4,5,6\n", "line 1: no line names the columns"),
    ("warm,mood\n1,sad\n", "no column 'wet' among 'warm', 'mood'; add it, or say which one"),
    ("warm,wet\n1,2\n", "no column 'mood'"),
    ("warm,wet,mood\n", "no rows"),
    ("warm,wet,mood\nx7,2,sad\nx8,2,sad\n", "column 'warm': 'x7' is not a number, like most"),
    ("warm,wet,mood\n1,2,angry\n", "line 2, column 'mood': angry is no class of this model"),
    ("warm,wet,mood\n1,2,\n", "column 'mood': empty in all rows"),
    ("warm,wet,mood\n1,2,sad,3\n", "line 2: 4 cells, but 3 columns; quote text"),
    (
        b"PK\x03\x04\x00\x00\xff",
        "a workbook or an archive; let its name end in .xlsx, .ods or .zip",
    ),
]


@pytest.mark.parametrize(("text", "message"), CSV_FAULTS)
def test_csv_errors_name_position_and_remedy(tmp_path, text, message):
    path = write(tmp_path, text)
    with pytest.raises(DataError, match=re.escape(message)) as caught:
        read(path, schema=SCHEMA)
    assert str(path) in str(caught.value)
    assert "\n" not in str(caught.value)


def test_text_files_can_have_any_file_extension(tmp_path):
    found = read(write(tmp_path, GOOD, "logger.001"), schema=SCHEMA)
    np.testing.assert_array_equal(found.features, [[2, 1], [4.5, 3]])


@pytest.mark.long
@pytest.mark.parametrize("cell", ["7", "", "-9", "1_0", "70000.5", "x"])
def test_long_and_short_rows_are_read_in_the_same_way(tmp_path, cell):
    """Rows with more than 1,000 cells are converted in one call if all cells are plain."""
    rows = [[*range(row, row + 3), row % 2] for row in range(6)]
    rows[4][1] = cell

    def features(width):
        path = tmp_path / f"{width}.csv"
        filler = ["0.5"] * (width - 4)
        lines = [["a", "b", "c", *(f"n{i}" for i in range(width - 4)), "y"]]
        lines += [[*row[:3], *filler, ["no", "yes"][row[3]]] for row in rows]
        path.write_text("\n".join(",".join(map(str, line)) for line in lines) + "\n")
        columns = ("a", "b", "c", *(f"n{i}" for i in range(width - 4)))
        schema = Schema(columns=columns, target="y", classes=("no", "yes"))
        return read(path, schema=schema).features[:, :3].tolist()

    assert features(1200) == features(4)


@pytest.mark.parametrize("rows", [3, 40])
@pytest.mark.parametrize(
    ("titles", "separator", "decimal"),
    [
        (["# Exported: 2026-01-07", "# Source: plant"], ",", "."),
        (["Logger of hall", "Serial number 17", "Made by us"], ",", "."),
        (["# Exported: 2026-01-07", "# Source: plant"], "\t", "."),
        (["# Werk 2, Halle 1, Pumpe", "# Tag, Nacht, Pause"], ";", ","),
    ],
)
def test_titles_do_not_choose_the_separator(tmp_path, titles, separator, decimal, rows):
    cells = [["time", "flow", "pressure", "mode"]]
    for i in range(rows):
        numbers = [f"{50 + i % 7}{decimal}5", f"{i % 3}{decimal}25"]
        cells.append([f"2026-01-05 10:{i:02}:00", *numbers, "day shift"])
    path = tmp_path / "pump.csv"
    path.write_text("\n".join([*titles, *map(separator.join, cells), ""]))
    table = read_text(path, Selection())
    assert table.names == ("time", "flow", "pressure", "mode")
    assert table.find("flow").values[:2].tolist() == [50.5, 51.5]


@pytest.mark.parametrize(
    ("top", "first", "names"),
    [
        ("# Source: plant\ntime,flow", "{at}", ("time", "flow")),
        ("# the flow of pump 2\ntime,rate", "{at}", ("time", "rate")),
        ("# time,flow\nUTC,lpm", "{at}", ("time", "flow")),
        ("# plant 2\nlot,flow", "#{row}", ("lot", "flow")),
    ],
)
def test_a_comment_is_the_header_only_without_another_one(tmp_path, top, first, names):
    firsts = (first.format(at=f"2026-01-05 10:{row:02}:00", row=row) for row in range(20))
    path = tmp_path / "pump.csv"
    path.write_text("\n".join([top, *(f"{cell},2.5" for cell in firsts), ""]))
    table = read_text(path, Selection(target="flow"))
    assert table.names == names
    assert len(table) == 20
