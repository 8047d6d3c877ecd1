"""Files are read when they are complete, and read again when they have grown."""

import datetime as dt
import os
from collections import Counter
from pathlib import Path

import numpy as np
import openpyxl
import pytest

from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import doubts
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError
from gossipfl.runtime.observer import Event, Observer
from gossipfl.sources import training_rows as module
from gossipfl.sources.folder import GROWING_SCANS, Folder
from gossipfl.sources.training_rows import TrainingRows, fill

SCHEMA = Schema(columns=("warm",), target="mood", classes=("glad", "sad"))
GOOD = "warm,mood\n1,glad\n2,sad\n"


@pytest.fixture
def folder(tmp_path: Path) -> Folder:
    return Folder(tmp_path, SCHEMA)


def put(folder: Folder, name: str, text: str = GOOD, age_s: float = 0.0) -> None:
    path = folder.path / name
    path.write_text(text)
    written_s = path.stat().st_mtime - age_s
    os.utime(path, (written_s, written_s))


def test_a_recent_file_is_read_after_two_equal_scans(folder: Folder) -> None:
    put(folder, "b.csv")
    put(folder, "a.csv", age_s=60)
    assert folder.fresh() == ["a.csv"]
    assert len(folder.read("a.csv")) == 2
    put(folder, "b.csv", GOOD + "3,glad\n")
    assert folder.fresh() == []
    assert folder.fresh() == ["b.csv"]
    assert len(folder.read("b.csv")) == 3
    assert folder.fresh() == []


def test_numbered_files_are_read_in_the_order_of_their_numbers(folder: Folder) -> None:
    names = ["2026-9-30.csv", "2026-10-1.csv", "day8.csv", "day10.csv"]
    for name in names:
        put(folder, name, age_s=60)
    assert folder.fresh() == names


def put_day(folder: Folder, name: str, day: dt.date, age_s: float = 60) -> None:
    rows = (f"{day} {hour:02}:00,{hour},{SCHEMA.classes[hour % 2]}\n" for hour in range(24))
    put(folder, name, "time,warm,mood\n" + "".join(rows), age_s)


def test_dated_files_are_read_in_the_order_of_their_rows(folder: Folder) -> None:
    put_day(folder, "jan.csv", dt.date(2026, 1, 20))
    put_day(folder, "feb.csv", dt.date(2026, 2, 20))
    put(folder, "guests.csv", age_s=60)
    put(folder, "invalid.csv", "", age_s=60)
    assert folder.fresh() == ["jan.csv", "guests.csv", "invalid.csv", "feb.csv"]


def test_parquet_files_are_read_in_the_order_of_their_rows(folder: Folder) -> None:
    pa = pytest.importorskip("pyarrow")
    pq = pytest.importorskip("pyarrow.parquet")
    for month, name in enumerate(["jan.parquet", "feb.parquet"], 1):
        times = [dt.datetime(2026, month, day) for day in (1, 2)]
        table = pa.table({"time": times, "warm": [1, 2], "mood": SCHEMA.classes})
        pq.write_table(table, folder.path / name)
    folder.fresh()
    assert folder.fresh() == ["jan.parquet", "feb.parquet"]


@pytest.mark.parametrize(
    ("pattern", "newest"), [("%d-%m-%Y.csv", None), ("%F.csv", "2026-02-now.csv"), ("%F.csv", None)]
)
def test_many_files_are_read_in_the_order_of_their_rows(folder: Folder, pattern, newest) -> None:
    days = [dt.date(2026, 1, 1) + dt.timedelta(day) for day in range(100)]
    names = [day.strftime(pattern) for day in days]
    names[-1] = newest or names[-1]
    for place, (name, day) in enumerate(zip(names, days, strict=True)):
        put_day(folder, name, day, age_s=60 * (100 - place))
    assert folder.fresh() == names


def test_the_newest_rows_validate_whatever_the_names(tmp_path: Path) -> None:
    held = []
    for names in ("1.csv", "2.csv"), ("jan.csv", "feb.csv"):
        (path := tmp_path / names[0][0]).mkdir()
        folder = Folder(path, SCHEMA)
        for month, name in enumerate(names, 1):
            start = dt.datetime(2026, month, 1)
            rows = (
                f"{start + dt.timedelta(hours=x)},{1000 * month + x},glad\n" for x in range(600)
            )
            put(folder, name, "time,warm,mood\n" + "".join(rows), age_s=60)
        readings = Readings(0.2, 10_000, b"seed", is_supervised=True)
        fill(TrainingRows(readings, folder), Observer())
        held.append(sorted(readings.held_back.features[:, 0].tolist()))
    assert held[0] == held[1]
    assert held[0][0] > 2000


def test_an_invalid_file_is_read_again_when_it_has_changed(folder: Folder) -> None:
    put(folder, "a.csv", "warm,mood\n1,gl", age_s=60)
    assert folder.fresh() == ["a.csv"]
    with pytest.raises(DataError, match=r"a\.csv"):
        folder.read("a.csv")
    assert folder.fresh() == []
    put(folder, "a.csv", age_s=50)
    assert folder.fresh() == ["a.csv"]
    assert len(folder.read("a.csv")) == 2


def new_rows(folder: Folder, scans: int = 1) -> int:
    """Number of new rows in this number of scans."""
    found = 0
    for _ in range(scans):
        for name in folder.fresh():
            arrival = folder.read(name)
            found += 0 if arrival is None else len(arrival)
    return found


def test_only_appended_rows_are_read(folder: Folder) -> None:
    put(folder, "a.csv", age_s=60)
    assert new_rows(folder, 2) == 2
    put(folder, "a.csv", GOOD + "3,glad\n4,sa")
    assert [new_rows(folder) for _ in range(3)] == [1, 0, 0]
    put(folder, "a.csv", GOOD + "3,glad\n4,sad\n")
    assert [new_rows(folder) for _ in range(3)] == [1, 0, 0]


def test_a_few_new_rows_are_read_later(folder: Folder) -> None:
    rows = GOOD + "1,glad\n" * 1_000
    put(folder, "a.csv", rows, age_s=60)
    assert new_rows(folder) == 1_002
    put(folder, "a.csv", rows + "1,glad\n")
    assert new_rows(folder, GROWING_SCANS - 1) == 0
    assert new_rows(folder) == 1
    put(folder, "a.csv", rows + "1,glad\n" * 101)
    assert new_rows(folder) == 100


def test_a_text_file_that_changes_constantly_is_read_as_a_log(folder: Folder) -> None:
    found = []
    for rows in range(10):
        put(folder, "a.csv", GOOD + "1,glad\n" * rows)
        found.append(new_rows(folder))
    assert found == [0, 0, 0, 0, 0, 7, 1, 1, 1, 1]


def test_a_changed_archive_is_not_read_again(folder: Folder) -> None:
    for rows in (2, 3):
        np.savez(folder.path / "a.npz", X=np.zeros((rows, 1)), y=np.zeros(rows, int))
        assert folder.fresh() == []
        assert folder.fresh() == ["a.npz"]
        if rows == 2:
            assert folder.read("a.npz") is not None
        else:
            with pytest.raises(DataError, match=r"has changed since it was read; .* a new file"):
                folder.read("a.npz")
        assert folder.fresh() == []
    (folder.path / "a.npz").unlink()
    assert folder.fresh() == []


def test_new_rows_of_a_workbook_are_recognised_by_their_times(tmp_path: Path) -> None:
    folder = Folder(tmp_path, SCHEMA, only="log.xlsx")
    readings = Readings(0.1, 100, b"node")
    book = openpyxl.Workbook()
    book.active.append(["time", "warm", "mood"])
    seen = []
    for hours in (range(4), range(4, 7)):
        for hour in hours:
            book.active.append([dt.datetime(2026, 3, 1, hour), hour, "sad" if hour % 2 else "glad"])
        book.save(tmp_path / "log.xlsx")
        while not folder.fresh():
            pass
        readings.add(folder.read("log.xlsx"), "log.xlsx")
        seen.append(readings.seen)
    assert seen == [4, 7]


def test_a_workbook_without_times_is_read_again_as_an_edit(tmp_path: Path) -> None:
    folder = Folder(tmp_path, SCHEMA, only="log.xlsx")
    book = openpyxl.Workbook()
    for row in (["warm", "mood"], [1, "sad"], [2, "glad"]):
        book.active.append(row)
    book.save(tmp_path / "log.xlsx")
    assert len(folder.read("log.xlsx")) == 2
    book.active.append([3, "glad"])
    book.save(tmp_path / "log.xlsx")
    again = folder.read("log.xlsx")
    assert (len(again), again.rewrite) == (3, "edited")


def test_invalid_rows_in_a_log_are_reported_once(folder: Folder) -> None:
    text = GOOD + "1,glad\n" * 100
    put(folder, "a.csv", text, age_s=60)
    assert new_rows(folder) == 102
    others = "".join(f"1,mood {number}\n" for number in range(500))
    text += others
    put(folder, "a.csv", text)
    with pytest.raises(DataError, match="are no class of this model"):
        new_rows(folder)
    text += others
    put(folder, "a.csv", text)
    assert new_rows(folder) == 0
    put(folder, "a.csv", text + "1,glad\n" * 800)
    assert new_rows(folder) == 800


def test_rows_of_a_class_that_appears_later_are_left_out_and_counted(folder: Folder) -> None:
    text = GOOD + "1,glad\n" * 300 + "7,tired\n" * 2
    put(folder, "a.csv", text, age_s=60)
    put(folder, "b.csv", GOOD + "5,ill\n", age_s=60)
    assert new_rows(folder) == 304
    assert folder.unknown == {"tired": 2, "ill": 1}
    for _ in range(3):  # also if a whole read brings nothing else
        text += "1,tired\n" * 400
        put(folder, "a.csv", text)
        assert new_rows(folder) == 0
    assert folder.unknown == {"tired": 1202, "ill": 1}
    put(folder, "a.csv", text + "1,sad\n" * 200)
    assert new_rows(folder) == 200
    assert folder.unknown == {"tired": 1202, "ill": 1}
    (folder.path / "b.csv").unlink()
    folder.fresh()
    assert folder.unknown == {"tired": 1202}


def test_the_newest_row_counts_by_its_own_time(folder: Folder) -> None:
    """Also if it has no label, and if the file was only copied here now."""
    assert folder.newest_s is None
    put(folder, "old.csv", age_s=60)
    assert new_rows(folder) == 2
    assert folder.newest_s is None
    rows = "time,warm,mood\n2026-03-01T10:00Z,1,glad\n2026-03-01T11:00Z,2,sad\n"
    put(folder, "a.csv", rows + "2026-03-01T12:00Z,3,\n", age_s=60)
    new_rows(folder)
    noon_s = dt.datetime(2026, 3, 1, 12, tzinfo=dt.UTC).timestamp()
    assert folder.newest_s == noon_s
    put(folder, "a.csv", rows + "2026-03-01T12:00Z,3,\n2026-03-01T12:10Z,3,\n", age_s=5)
    folder.fresh()  # not read at once, so the change of the file counts
    assert folder.newest_s == pytest.approx((folder.path / "a.csv").stat().st_mtime)


def test_the_time_of_the_newest_row_can_be_local(tmp_path: Path) -> None:
    folder = Folder(tmp_path, SCHEMA, FileFormat(time_zone="Europe/Berlin"))
    put(folder, "a.csv", "time,warm,mood\n2026-03-01 12:00,1,glad\n2026-03-01 13:00,2,sad\n", 60)
    new_rows(folder)
    assert folder.newest_s == dt.datetime(2026, 3, 1, 12, tzinfo=dt.UTC).timestamp()


def test_an_unknown_class_is_reported_when_its_rows_have_doubled() -> None:
    events: list[Event] = []
    source = TrainingRows(Readings(0.1, 100, b"key"))
    for rows in (3, 3, 4, 7, 8):
        source.note_unknown(Counter(tired=rows), Observer(events.append))
    assert [(event["label"], event["rows"]) for event in events] == [
        ("tired", 3),
        ("tired", 4),
        ("tired", 8),
    ]
    assert source.unknown == {"tired": 8}


def test_a_renamed_log_is_recognised(folder: Folder) -> None:
    text = GOOD + "1,glad\n" * 30
    put(folder, "a.csv", text, age_s=60)
    assert new_rows(folder) == 32
    (folder.path / "a.csv").rename(folder.path / "old.csv")
    put(folder, "a.csv", GOOD, age_s=30)
    assert new_rows(folder) == 2
    assert folder.renamed == [("a.csv", "old.csv")]
    put(folder, "old.csv", text + "1,glad\n" * 5)
    assert new_rows(folder) == 5
    assert folder.renamed == []


def test_many_files_share_limited_memory(folder: Folder, monkeypatch) -> None:
    monkeypatch.setattr("gossipfl.sources.folder.LOADED_MAX", 2)
    for name in "abcd":
        put(folder, f"{name}.csv", GOOD + f"{ord(name)},sad\n" * 300, age_s=60)
    assert new_rows(folder) == 4 * 302
    for name in "abcd":
        put(folder, f"{name}.csv", GOOD + f"{ord(name)},sad\n" * 400, age_s=60)
    assert new_rows(folder) == 400
    (folder.path / "a.csv").unlink()
    assert new_rows(folder, 2) == 0


def test_other_files_are_ignored(folder: Folder) -> None:
    for name in (".a.csv", "a.csv.part", "notes.txt"):
        put(folder, name, age_s=60)
    (folder.path / "more.csv").mkdir()
    (folder.path / "dangling.csv").symlink_to(folder.path / "nowhere")
    assert folder.fresh() == []


def test_the_first_reading_waits_once_for_unfinished_files(folder, monkeypatch) -> None:
    events: list[dict] = []
    put(folder, "bad.csv", "warm\n", age_s=60)
    monkeypatch.setattr(module.time, "sleep", lambda _: put(folder, "late.csv", age_s=60))
    readings = Readings(0.0, 100, b"key")
    fill(TrainingRows(readings, folder), Observer(events.append))
    assert readings.seen == 2
    assert [(event["event"], event["file"]) for event in events] == [("data.refused", "bad.csv")]


def test_an_empty_folder_is_reported_with_a_remedy(folder, monkeypatch) -> None:
    monkeypatch.setattr(module, "STILL_S", 0.0)
    with pytest.raises(DataError, match=r"no file to start with; put one in \(\.csv"):
        fill(TrainingRows(Readings(0.1, 100, b"key"), folder), Observer())
    folder.path.rmdir()
    with pytest.raises(DataError, match="cannot read the folder"):
        folder.fresh()


@pytest.mark.parametrize(("columns", "count"), [(("back", "flow"), 1), (2, 0)])
def test_arrays_for_named_columns_are_told_their_order(tmp_path, columns, count) -> None:
    folder = Folder(tmp_path, Schema(columns=columns, target="mood", classes=SCHEMA.classes))
    np.savez(tmp_path / "a.npz", X=np.eye(2), y=[0, 1])
    folder.fresh()
    warnings = doubts(folder.read("a.npz").dataset.notes)
    assert len(warnings) == count
    assert all("the cluster's order: back, flow;" in warning for warning in warnings)


@pytest.mark.parametrize("rows", [100, 101])
def test_a_file_that_is_rewritten_in_place_is_read_when_it_is_complete(folder, rows):
    put(folder, "a.csv", "warm,mood\n" + "1,glad\n" * 100, age_s=60)
    assert new_rows(folder) == 100
    put(folder, "a.csv", "warm,mood\n" + "2,glad\n" * rows)
    assert [new_rows(folder) for _ in range(3)] == [0, rows, 0]


def test_a_growing_file_shows_its_codes_to_the_exports_of_its_node(tmp_path: Path) -> None:
    rows = [f"{-127 if row % 20 == 5 else row % 9},glad\n" for row in range(100)]
    (tmp_path / "log.csv").write_text(GOOD + "".join(rows))
    folder = Folder(tmp_path, SCHEMA, only="log.csv")
    folder.fresh()
    folder.read("log.csv")
    assert folder.known.input_codes == (("warm", -127),)
