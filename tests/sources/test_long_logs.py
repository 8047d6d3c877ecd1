"""A node's memory does not grow with its log, nor its work with the number of files."""

import os
import tracemalloc
from pathlib import Path

import numpy as np
import pytest

from gossipfl.config import NodeConfig
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cleaning import sparse
from gossipfl.data.format import FileFormat
from gossipfl.data.readers import sample
from gossipfl.data.readers.layout import Layout
from gossipfl.data.readers.text import encoding
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.opening import open_file, survey_file
from gossipfl.data.store import examples
from gossipfl.runtime.observer import Observer
from gossipfl.sources.registry import open_source
from gossipfl.sources.training_rows import TrainingRows, read_rows
from tests.data.parses import count_parsed

SCHEMA = Schema(columns=("x",), target="y", classes=("a", "b", "rare"))
START_S = 1_700_000_000
LONG = 2000


@pytest.fixture
def short_parts(monkeypatch):
    monkeypatch.setattr(sample, "ROWS_MAX", LONG)
    monkeypatch.setattr(sample, "RARE_ROWS", 20)
    monkeypatch.setattr(examples, "PART_BYTES", 40_000)
    monkeypatch.setattr(encoding, "CHUNK", 2**14)


def write(path: Path, rows: range, label=lambda row: "ab"[row % 2]) -> Path:
    path.parent.mkdir(exist_ok=True)
    lines = (f"{START_S + 60 * row},{row + 0.5},{label(row)}\n" for row in rows)
    path.write_text("time,x,y\n" + "".join(lines))
    os.utime(path, (START_S + 60 * rows.stop,) * 2)
    return path


def write_days(folder: Path, days: int) -> Path:
    for day in range(days):
        write(folder / f"{day:03}.csv", range(10 * day, 10 * day + 10))
    return folder


def start(data: Path, observer: Observer | None = None, **settings) -> TrainingRows:
    config = NodeConfig(state=data.with_suffix(".state"), data=data, validation=0.2, **settings)
    return read_rows(open_source(config, SCHEMA), config, b"key", observer or Observer())


def sides(rows: TrainingRows) -> list[list[int]]:
    return [sorted(side.features[:, 0].astype(int)) for side in rows.readings.kept_once()]


def peak_bytes(call) -> int:
    tracemalloc.start()
    try:
        call()
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize("is_folder", [False, True])
def test_a_long_log_gives_each_row_once_and_its_newest_for_validation(
    tmp_path, short_parts, monkeypatch, is_folder
):
    log = write(tmp_path / "data" / "log.csv", range(10_000))
    data = log.parent if is_folder else log
    parsed = count_parsed(monkeypatch)
    trained, held = sides(start(data))
    assert sum(parsed) == 10_000
    assert max(parsed) <= LONG + 100
    assert sorted(trained + held) == [*range(10_000)]
    assert 1800 < len(held) < 2200
    assert held[0] > 7500
    assert sides(start(data)) == [trained, held]


def test_a_log_with_its_newest_row_first_is_read_whole(tmp_path, short_parts):
    trained, held = sides(start(write(tmp_path / "log.csv", range(9999, -1, -1))))
    assert (trained, held) == ([*range(8000)], [*range(8000, 10_000)])


@pytest.mark.long
@pytest.mark.parametrize(
    ("read", "row_bytes"),
    [
        (lambda log: start(log, rows_max=500), 60),  # for the keys of the known rows
        (lambda log: open_file(log, FileFormat(sample="rare")), 10),
        (lambda log: open_file(log, FileFormat(sample="blind"), independent=True), 10),
    ],
    ids=["training", "outline", "private survey"],
)
def test_memory_does_not_grow_with_a_log(tmp_path, short_parts, read, row_bytes):
    read(write(tmp_path / "imports.csv", range(5000)))
    short = write(tmp_path / "short.csv", range(10_000))
    long = write(tmp_path / "long.csv", range(40_000))
    assert peak_bytes(lambda: read(long)) - peak_bytes(lambda: read(short)) < 30_000 * row_bytes


@pytest.mark.parametrize("usual", ["a", "0", ""])
@pytest.mark.parametrize("files", [1, 40])
def test_a_sample_has_the_whole_span_the_newest_rows_and_a_rare_label(
    tmp_path, short_parts, usual, files
):
    rare = "1" if usual == "0" else "rare"
    size = 20_000 // files
    for file in range(files):
        rows = range(file * size, (file + 1) * size)
        write(tmp_path / f"{file}.csv", rows, lambda row: rare if row == 7777 else usual)
    table = open_file(tmp_path, FileFormat(sample="rare"))
    rows = table.column("x").values.astype(int).tolist()
    assert len(rows) <= LONG
    assert {0, 7777, *range(20_000 - LONG // 2, 20_000)} <= {*rows}
    assert np.diff(rows).max() < 2500
    assert table.column("y").cell(rows.index(7777)) == (1 if usual == "0" else rare)


def write_spell(folder: Path, files: int, start: int, usual, unusual) -> Path:
    """20,000 rows, whose column `heater` is unusual in the 200 from `start` on."""
    folder.mkdir(exist_ok=True)
    rng = np.random.default_rng(0)
    cells = [unusual(rng) if 0 <= row - start < 200 else usual(rng) for row in range(20_000)]
    for file, rows in enumerate(np.split(np.arange(20_000), files)):
        lines = (f"{START_S + 60 * row},{row % 97},{cells[row]}\n" for row in rows)
        (folder / f"{file}.csv").write_text("time,x,heater\n" + "".join(lines))
    return folder


def heating(rng) -> str:
    return f"{rng.uniform(30, 80):.2f}"


@pytest.mark.parametrize(("files", "start"), [(1, 700), (1, 7700), (20, 7700)])
@pytest.mark.parametrize(
    "usual",
    [lambda _: "0", lambda _: "21.5", lambda _: "", lambda rng: f"{rng.normal(0, 0.1):.3f}"],
    ids=["zero", "constant", "empty", "noise"],
)
def test_a_sample_has_the_days_on_which_a_number_varies(tmp_path, short_parts, files, start, usual):
    table = open_file(
        write_spell(tmp_path, files, start, usual, heating), FileFormat(sample="rare")
    )
    assert len(table) <= LONG
    assert np.count_nonzero(table.column("heater").numbers() >= 30) >= sample.RARE_ROWS


@pytest.mark.parametrize("files", [1, 20])
@pytest.mark.parametrize("texts", [3, 150])
@pytest.mark.parametrize("usual", ["off", ""])
def test_a_sample_has_the_days_on_which_a_text_varies(tmp_path, short_parts, files, texts, usual):
    write_spell(tmp_path, files, 7700, lambda _: usual, lambda rng: f"mode {rng.integers(texts)}x")
    layout = Layout(inputs=("x", "heater"), targets=())
    for given in None, layout:
        heater = open_file(tmp_path, FileFormat(sample="rare"), layout=given).column("heater")
        assert sum(heater.words[code].startswith("mode") for code in heater.used_codes()) >= 3


@pytest.mark.parametrize("sampling", ["", "rare"])
def test_a_column_is_an_input_if_it_is_filled_for_some_days_but_not_if_now_and_then(
    tmp_path, short_parts, monkeypatch, sampling
):
    monkeypatch.setattr(sparse, "SPELL_ROWS", sample.RARE_ROWS)
    spell = write_spell(tmp_path / "spell", 1, 7700, lambda _: "", heating)
    stray = write_spell(tmp_path / "stray", 1, -200, lambda x: heating(x) * (x.random() < 0.01), id)
    assert survey_file(spell, FileFormat(sample=sampling))[2].is_input
    assert "missing in" in survey_file(stray, FileFormat(sample=sampling))[2].reason


@pytest.mark.parametrize("apart_s", [0, 1])
def test_a_log_of_several_machines_keeps_a_column_that_is_filled_for_some_days(tmp_path, apart_s):
    rng = np.random.default_rng(0)
    lines = ["time,machine,heater,stray"]
    for row in range(15_000):
        step, machine = divmod(row, 3)
        heater = heating(rng) if 7000 <= row < 8200 else ""
        stray = heating(rng) if row % 13 == 0 else ""
        lines.append(f"{START_S + 600 * step + apart_s * machine},{machine},{heater},{stray}")
    (tmp_path / "log.csv").write_text("\n".join(lines))
    *_, heater, stray = survey_file(tmp_path / "log.csv", FileFormat())
    assert heater.is_input
    assert "missing in" in stray.reason


def test_the_magnitudes_of_many_columns_do_not_fill_a_sample(tmp_path, monkeypatch):
    monkeypatch.setattr(sample, "CELLS_MAX", 100 * LONG)
    monkeypatch.setattr(sample, "RARE_ROWS", 200)
    readings = np.random.default_rng(0).lognormal(size=(5 * LONG, 100))
    header = ",".join(f"sensor{place}" for place in range(100))
    np.savetxt(tmp_path / "wide.csv", readings, "%.2f", ",", header=header, comments="")
    assert len(open_file(tmp_path / "wide.csv", FileFormat(sample="rare"))) < 1.5 * LONG


def test_no_cell_decides_the_rows_of_a_blind_sample(tmp_path, short_parts):
    plain = write(tmp_path / "plain.csv", range(20_000))
    other = write(tmp_path / "other.csv", range(20_000), lambda row: "a" * (1 + row // 7777))
    tables = [
        open_file(log, FileFormat(sample="blind"), independent=True) for log in (plain, other)
    ]
    assert len(tables[0]) <= LONG
    np.testing.assert_array_equal(tables[0].lines, tables[1].lines)


@pytest.mark.long
def test_730_files_need_few_passes_and_give_the_rows_of_one_file(tmp_path, monkeypatch):
    folder = write_days(tmp_path / "days", 730)
    parsed = count_parsed(monkeypatch)
    arranged = []
    arrange = ExampleBuilder.arranged
    monkeypatch.setattr(
        ExampleBuilder, "arranged", lambda *x, **y: arranged.append(1) or arrange(*x, **y)
    )
    assert len(open_file(folder)) == 7300
    rows = start(folder)
    times = [each.times for each in rows.folder.tail(["x"]).read(START_S + 10**6)]
    assert len(parsed) < 200
    assert len(arranged) < 30
    np.testing.assert_array_equal(np.concatenate(times), START_S + 60 * np.arange(3300, 7300))
    trained, held = sides(rows)
    assert sorted(trained + held) == [*range(7300)]
    assert 1400 < len(held) < 1520
    assert held[0] > 5700
    assert (rows.folder.oldest_s, rows.folder.newest_s) == (START_S, START_S + 60 * 7299)


@pytest.mark.parametrize("deleted", [(), ("000.csv",)])
def test_an_edit_of_an_old_file_among_many_replaces_its_rows(tmp_path, deleted):
    folder = write_days(tmp_path / "days", 70)
    rows = start(folder)
    for name in deleted:
        (folder / name).unlink()
    write(folder / "005.csv", range(50, 59), lambda _: "rare")
    (name,) = rows.folder.fresh()
    assert name == "005.csv"
    rows.add(rows.folder.read(name), rows.folder.group_of(name)[0])
    labels = np.concatenate([side.targets for side in rows.readings.kept_once()])
    assert np.count_nonzero(labels == 2) == 9
    assert {*range(10, 700)} - {row for side in sides(rows) for row in side} == {59}
    assert rows.folder.fresh() == []


def test_an_invalid_file_among_many_is_refused_alone(tmp_path):
    folder = write_days(tmp_path / "days", 70)
    invalid = folder / "005.csv"
    invalid.write_text(invalid.read_text().replace("53.5", "1,2").replace("55.5", "1,2"))
    os.utime(invalid, (START_S, START_S))
    rows = start(folder)
    assert rows.folder.refused == ["005.csv"]
    assert rows.readings.seen == 690


@pytest.mark.parametrize("content", ["", "time,other\n1,2\n", "\0\1\2" * 100])
def test_a_file_that_becomes_invalid_among_many_is_named_and_stops_no_other(tmp_path, content):
    folder = write_days(tmp_path / "days", 70)
    rows = start(folder)

    def read_changes() -> None:
        for name in rows.folder.fresh():
            if arrival := rows.folder.read(name):
                rows.add(arrival, rows.folder.group_of(name)[0])

    (folder / "005.csv").write_text(content)
    os.utime(folder / "005.csv", (START_S, START_S))
    read_changes()
    assert rows.folder.refused == ["005.csv"]
    assert [name for name, _, _ in rows.folder.verdicts] == ["005.csv"]

    write(folder / "007.csv", range(70, 79))
    write(folder / "008.csv", range(80, 89))
    read_changes()
    missing = {*range(700)} - {row for side in sides(rows) for row in side}
    assert missing == {*range(50, 60), 79, 89}

    (folder / "005.csv").unlink()
    read_changes()
    assert rows.folder.refused == []


def test_damaged_lines_in_a_later_part_of_a_long_log_are_reported(tmp_path, short_parts):
    log = write(tmp_path / "log.csv", range(10_000))
    log.write_text(log.read_text().replace(",7000.5,", ",7000,5,1,"))
    os.utime(log, (START_S, START_S))
    observer = Observer()
    assert start(log, observer).readings.seen == 9999
    (warning,) = (event["warning"] for event in observer.recent if "warning" in event)
    assert "damaged" in warning
    assert "7002" in warning.replace(",", "")


@pytest.mark.parametrize("days", [3, 30])
@pytest.mark.parametrize("content", ["", "time,x,y\n"])
def test_a_day_without_rows_does_not_hinder_the_first_model(tmp_path, days, content):
    folder = write_days(tmp_path / "days", days)
    (folder / f"{days:03}.csv").write_text(content)
    table = open_file(folder)
    assert (len(table), table.names) == (10 * days, ("time", "x", "y"))
