"""Days of a recording that share a layout are read like each one alone."""

import numpy as np
import pytest

from gossipfl.data import sources
from gossipfl.data.format import PLAIN
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.reader import read_text
from gossipfl.data.sources import load_written
from gossipfl.data.streaming.curves import Wanted, curves_of

ALL = Selection(every_row=True)


def write_day(folder, day, cell, header="time,air,power"):
    lines = (f"2026-03-{day:02}T00:{at:02}:00Z,{at / 4},{cell(at)}\n" for at in range(50))
    folder.mkdir(exist_ok=True)
    path = folder / f"day-2026-03-{day:02}.csv"
    path.write_text(f"\ufeff{header}\n{''.join(lines)}", "utf-8")
    return path


@pytest.mark.parametrize(
    ("usual", "other", "header"),
    [
        (str, lambda at: at % 3 or "", "time,air,power"),
        (str, str, "time,power,air"),
        (str, lambda at: ("low", "high")[at % 2], "time,air,power"),
        (str, lambda at: "ERR" if at == 7 else at, "time,air,power"),
        (str, lambda at: "1,2,3" if at == 7 else at, "time,air,power"),
        (str, lambda _: "", "time,air,power"),
        (lambda at: ("low", "high")[at % 2], lambda _: "off", "time,air,power"),
    ],
)
def test_many_days_are_read_like_each_one_alone(tmp_path, monkeypatch, usual, other, header):
    for day in range(1, 21):
        write_day(tmp_path, day, usual)
    write_day(tmp_path, 12, other, header)
    found = load_written(tmp_path, ALL, PLAIN)
    monkeypatch.setattr(sources, "FEW_FILES", 20)
    alone = load_written(tmp_path, ALL, PLAIN)
    assert (found.notes, found.known) == (alone.notes, alone.known)
    np.testing.assert_array_equal(found.lines, alone.lines)
    for one, expected in zip(found.columns, alone.columns, strict=True):
        assert (one.name, one.odd, one.words) == (expected.name, expected.odd, expected.words)
        np.testing.assert_array_equal(one.values, expected.values)


def test_a_sensor_with_texts_does_not_hide_the_curves_of_others(tmp_path):
    table = read_text(write_day(tmp_path, 1, lambda at: ("low", "high")[at % 2]), ALL)
    found = curves_of(table, {name: Wanted(name, "level") for name in ("air", "power")}, PLAIN)
    assert found.values[:2, 0].tolist() == [0, 0.25]
