"""Days of a recording that share a layout are read like each one alone."""

from unittest.mock import Mock

import numpy as np
import pytest

from gossipfl.data.format import PLAIN
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text import reader
from gossipfl.data.readers.text.reader import read_text
from gossipfl.data.streaming.curves import Wanted, curves_of

ALL = Selection(every_row=True)


def write_day(folder, day, cell, header="time,air,power"):
    lines = (f"2026-03-{day:02}T00:{at:02}:00Z,{at / 4},{cell(at)}\n" for at in range(50))
    folder.mkdir(exist_ok=True)
    path = folder / f"day-2026-03-{day:02}.csv"
    path.write_text(f"\ufeff{header}\n{''.join(lines)}", "utf-8")
    return path


@pytest.mark.parametrize(
    ("first", "second", "header", "searches"),
    [
        (str, lambda at: at % 3 or "", "time,air,power", 1),
        (str, str, "time,power,air", 2),
        (str, lambda at: ("low", "high")[at % 2], "time,air,power", 2),
        (lambda _: "", lambda at: ("low", "high")[at % 2], "time,air,power", 2),
        (str, lambda _: "", "time,air,power", 1),
    ],
)
def test_the_layout_is_searched_again_only_if_a_day_differs(
    tmp_path, monkeypatch, first, second, header, searches
):
    alone = read_text(write_day(tmp_path / "alone", 2, second, header), ALL)
    search = Mock(wraps=reader.find_layout)
    monkeypatch.setattr(reader, "find_layout", search)
    read_text(write_day(tmp_path, 1, first), ALL)
    path = write_day(tmp_path, 2, second, header)
    found = read_text(path, ALL)
    assert search.call_count == searches
    assert (found.source, found.lines.tolist()) == (str(path), alone.lines.tolist())
    for one, other in zip(found.columns, alone.columns, strict=True):
        assert (one.name, one.kind) == (other.name, other.kind)
        np.testing.assert_array_equal(one.values, other.values)


def test_days_of_many_sensors_with_gaps_share_their_layout(tmp_path, monkeypatch):
    search = Mock(wraps=reader.find_layout)
    monkeypatch.setattr(reader, "find_layout", search)
    rng = np.random.default_rng(0)
    header = ",".join(["time", "air", *(f"sensor{number}" for number in range(20))])

    def cells(_):
        return ",".join(rng.choice(["20.5", "21", ""], 20))

    for day in range(1, 6):
        read_text(write_day(tmp_path, day, cells, header), ALL)
    assert search.call_count == 1


def test_a_sensor_with_texts_does_not_hide_the_curves_of_others(tmp_path):
    table = read_text(write_day(tmp_path, 1, lambda at: ("low", "high")[at % 2]), ALL)
    found = curves_of(table, {name: Wanted(name, "level") for name in ("air", "power")}, PLAIN)
    assert found.values[:2, 0].tolist() == [0, 0.25]
