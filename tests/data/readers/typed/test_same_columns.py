"""Random rows give the same columns by each way into a table."""

import datetime as dt
from zoneinfo import ZoneInfo

import numpy as np
import pytest

from gossipfl.api.data import find_data
from gossipfl.data.format import PLAIN
from gossipfl.data.readers.one_file import load_one
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.typed.lists import ListRows
from gossipfl.data.readers.typed.reader import read_typed
from gossipfl.sources.lessons.calls.rows import as_table
from tests.data import sheets

SEEDS = range(12)
ALL = Selection(is_new=True)
START = dt.datetime(2025, 3, 13, 7)
BERLIN = ZoneInfo("Europe/Berlin")
# What a program can teach. Each makes the cell of a row.
READINGS = {
    "temp [°C]": lambda rng, row: round(rng.normal(20, 5), 2),
    "count": lambda rng, row: int(rng.integers(-50, 50)),
    "pressure": lambda rng, row: round(rng.normal(101_325, 300), 1),
    "mode": lambda rng, row: str(rng.choice(["eco", "boost", "Küche"])),
}
OTHERS = {
    "door": lambda rng, row: bool(rng.integers(2)),
    "state": lambda rng, row: str(rng.choice(["on", " off ", "n/a", "unknown", "-"])),
    "flow": lambda rng, row: f"{rng.uniform(1, 9):.2f}",
    "power": lambda rng, row: f"{rng.uniform(1, 9):.1f} kW".replace(".", ","),
    "meter": lambda rng, row: f"MAC00{rng.integers(3)}",
    "later": lambda rng, row: "1" if row < 210 else str(rng.choice(["idle", "busy"])),
    "runtime": lambda rng, row: dt.timedelta(seconds=int(rng.integers(200_000))),
    "at": lambda rng, row: dt.time(int(rng.integers(24)), row % 60),
    "day": lambda rng, row: START.date() + dt.timedelta(days=row),
}
CLOCKS = (
    lambda rng, row: START + dt.timedelta(minutes=row),
    lambda rng, row: START.replace(tzinfo=BERLIN) + dt.timedelta(minutes=row),
    lambda rng, row: f"{START + dt.timedelta(hours=row):%d.%m.%Y %H:%M}",
    lambda rng, row: 1_741_849_200 + 600 * row,
)


def random_columns(seed, makers):
    """Some of these columns, with gaps after their first row."""
    rng = np.random.default_rng(seed)
    rows = int(rng.choice([5, 60, 300]))
    columns = {"level": [round(rng.normal(), 3) for _ in range(rows)]}
    for name, make in makers.items():
        if rng.random() < 0.7:
            gaps = rng.choice([0, 0.2])
            is_there = [row == 0 or rng.random() >= gaps for row in range(rows)]
            columns[name] = [make(rng, row) if is_there[row] else None for row in range(rows)]
    return columns


def by_file(name, write):
    def read(columns, folder):
        if name.endswith(".parquet"):
            pytest.importorskip("pyarrow")
        write(folder / name, columns)
        return load_one(folder / name, ALL, PLAIN)

    return read


def by_frame(library, change=lambda frame: frame, **options):
    def read(columns, folder):
        frame = pytest.importorskip(library).DataFrame(columns, **options)
        return load_one(find_data(change(frame)), ALL, PLAIN)

    return read


def with_arrow_types(frame):
    pytest.importorskip("pyarrow")
    return frame.convert_dtypes(dtype_backend="pyarrow")


by_csv = by_file("d.csv", sheets.write_text)
WAYS = {
    "JSON lines": by_file("d.jsonl", sheets.write_json_lines),
    "Parquet": by_file("d.parquet", sheets.write_parquet),
    "pandas": by_frame("pandas"),
    "pandas with objects": by_frame("pandas", dtype=object),
    "pandas with nullable types": by_frame("pandas", lambda frame: frame.convert_dtypes()),
    "pandas with Arrow": by_frame("pandas", with_arrow_types),
    "pandas with categories": by_frame("pandas", lambda frame: frame.astype("category")),
    "Polars": by_frame("polars"),
    "lists": lambda columns, folder: read_typed(ListRows("the lists", columns), ALL, PLAIN),
}


def assert_same(table, expected):
    assert table.names == expected.names
    for column, same in zip(table.columns, expected.columns, strict=True):
        for field in ("kind", "unit", "utc", "daily", "odd"):
            assert getattr(column, field) == getattr(same, field), (column.name, field)
        if column.kind == "words":
            texts = [[str(x.cell(row)) for row in range(len(x))] for x in (column, same)]
            if column.name == "door":  # pandas and Python write True, and the others true
                texts = [[text.lower() for text in each] for each in texts]
            assert texts[0] == texts[1], column.name
        else:
            np.testing.assert_array_equal(column.numbers(), same.numbers(), column.name)


@pytest.mark.long
@pytest.mark.parametrize("way", WAYS)
def test_the_same_rows_give_the_table_of_their_csv_file(way, tmp_path):
    for seed in SEEDS:
        makers = {"time": CLOCKS[seed % len(CLOCKS)], **READINGS, **OTHERS}
        columns = random_columns(seed, makers)
        assert_same(WAYS[way](columns, tmp_path), by_csv(columns, tmp_path))


def test_lessons_give_the_table_of_their_csv_file(tmp_path):
    for seed in SEEDS:
        columns = random_columns(seed, READINGS)
        lessons = [dict(zip(columns, row, strict=True)) for row in sheets.rows_of(columns)]
        assert_same(as_table(lessons), by_csv(columns, tmp_path))
