"""What a node finds at its start, and what it remembers of the last one."""

import gzip
import os
from pathlib import Path

import numpy as np
import pytest

from gossipfl.config import NodeConfig
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError, StateError
from gossipfl.runtime.observer import Event, Observer
from gossipfl.sources import training_rows as module
from gossipfl.sources.registry import open_source
from gossipfl.sources.training_rows import TrainingRows, read_rows

SCHEMA = Schema(columns=("x",), target="y", classes="ab")
KEY = b"a device's public key"


@pytest.fixture
def log(tmp_path: Path) -> Path:
    path = tmp_path / "log.csv"
    append(path, 0, 200)
    return path


def append(path: Path, first: int, last: int) -> None:
    with path.open("a") as file:
        file.write("x,y\n" if first == 0 else "")
        file.write("".join(f"{i},{'ab'[i % 2]}\n" for i in range(first, last)))


def start(data: Path, **settings: object) -> TrainingRows:
    config = NodeConfig(state=data.parent / "state", data=data, validation=0.2, **settings)
    return read_rows(open_source(config, SCHEMA), config, KEY, Observer())


def sides(supply: TrainingRows) -> tuple[set[float], set[float]]:
    held_back = supply.readings.held_back
    assert held_back is not None
    return set(supply.readings.train.features[:, 0]), set(held_back.features[:, 0])


def look(supply: TrainingRows) -> None:
    """As a running node does."""
    assert supply.folder is not None
    for name in supply.folder.fresh():
        arrival = supply.folder.read(name)
        if arrival is not None:
            supply.readings.add(arrival, name)
    supply.save()


def test_rows_keep_their_side_in_the_next_life(log: Path) -> None:
    trained, held_back = sides(start(log))
    for first in range(200, 500, 50):
        supply = start(log)
        append(log, first, first + 20)
        look(supply)
        append(log, first + 20, first + 50)  # and nobody looks
        for seen, now in zip((trained, held_back), sides(supply), strict=True):
            seen |= now
    assert not trained & held_back
    assert sides(start(log)) == sides(start(log))
    assert 0.1 < len(held_back) / 470 < 0.3


@pytest.mark.parametrize("is_folder", [False, True])
@pytest.mark.parametrize("header", ["x,y\n", ""])
@pytest.mark.parametrize("name", ["log.csv.1", "log.csv-20260131.gz"])
def test_rotated_rows_return_on_their_sides(tmp_path, name, header, is_folder) -> None:
    log = tmp_path / "logs" / "log.csv"
    log.parent.mkdir()
    data = log.parent if is_folder else log
    append(log, 0, 200)
    os.utime(log, (60, 60))
    trained, held_back = sides(start(data))
    pack = gzip.compress if name.endswith(".gz") else bytes
    log.with_name(name).write_bytes(pack(log.read_bytes()))
    log.write_text(header)
    append(log, 200, 203)
    supply = start(data)
    look(supply)
    assert supply.readings.seen == 203
    assert [side - {200, 201, 202} for side in sides(supply)] == [trained, held_back]


def test_a_correction_spares_rotated_rows(log: Path) -> None:
    log.rename(f"{log}.1")
    log.write_text("x,y\n")
    append(log, 200, 400)
    supply = start(log)
    log.write_text(log.read_text().replace("300,a\n", ""))
    look(supply)
    look(supply)
    assert set.union(*sides(supply)) == set(range(400)) - {300}


def test_backups_and_other_machines_are_no_rotated_logs(log: Path) -> None:
    append(log.with_name("log.csv.1"), 0, 150)
    for name in ("log-2.csv", "log.csv.bak"):
        log.with_name(name).write_text("x,y\n7,a\n8,b\n")
    assert start(log).readings.seen == 200


def test_only_the_newest_rotated_logs_fill_the_room(log: Path) -> None:
    for age in (1, 2):
        old = log.with_name(f"log.csv.{age}")
        old.write_text("x,y\n")
        append(old, -100 * age, 100 - 100 * age)
        os.utime(old, (60 - age, 60 - age))
    assert set.union(*sides(start(log, rows_max=300))) == set(range(-100, 200))


@pytest.mark.parametrize(("left", "warnings"), [(3, 1), (50, 0)])
def test_a_start_warns_if_hardly_any_rows_are_left(log: Path, left, warnings) -> None:
    start(log)
    log.unlink()
    append(log, 0, left)
    config = NodeConfig(state=log.parent / "state", data=log, validation=0.2)
    events = list[Event]()
    read_rows(open_source(config, SCHEMA), config, KEY, Observer(events.append))
    assert sum(f"only {left} can teach" in str(event) for event in events) == warnings


def test_another_share_is_drawn_anew(log: Path) -> None:
    first = sides(start(log))
    config = NodeConfig(state=log.parent / "state", data=log, validation=0.0)
    assert (
        read_rows(open_source(config, SCHEMA), config, KEY, Observer()).readings.held_back is None
    )
    assert sides(start(log)) == first


def test_a_split_that_a_power_cut_has_torn_is_mended(log: Path) -> None:
    before = sides(start(log))
    split = log.parent / "state" / "split"
    os.truncate(split, 8 + 8 * 150 + 3)
    append(log, 200, 300)
    trained, held_back = sides(start(log))
    assert split.stat().st_size == 8 + 8 * 300
    first = np.arange(150)
    assert held_back & set(first) == before[1] & set(first)
    assert trained & set(first) == before[0] & set(first)


def test_a_split_that_cannot_be_written_is_told(log: Path) -> None:
    (log.parent / "state").mkdir(mode=0o700)
    (log.parent / "state" / "split").mkdir()
    with pytest.raises(StateError, match=r"cannot read .*split: Is a directory"):
        start(log)


def test_a_single_file_is_sampled_like_a_folder(log: Path) -> None:
    supply = start(log, rows_max=20)
    assert (supply.readings.seen, len(supply.readings.train)) == (200, 20)
    for first in range(200, 600, 100):
        append(log, first, first + 100)
        look(supply)
    assert supply.readings.seen == 600
    assert len(supply.readings.train) == 20


def test_wide_rows_of_a_growing_file_are_limited_by_their_bytes(log: Path, monkeypatch) -> None:
    append(log, 200, 600)
    monkeypatch.setattr(module, "FILE_BYTES_MAX", 4 * 700)
    supply = start(log)
    append(log, 600, 1_000)
    look(supply)
    assert len(supply.readings.train) == 700


def test_a_file_without_rows_is_no_start(log: Path) -> None:
    log.write_text("x,y\n")
    with pytest.raises(DataError, match=r"log\.csv: no rows below the header; add at least one"):
        start(log)
    log.unlink()
    with pytest.raises(DataError, match=r"cannot read .*log\.csv: No such file"):
        start(log)


def test_a_folder_is_filled_with_what_is_there(log: Path) -> None:
    folder, events = log.parent / "folder", list[Event]()
    folder.mkdir()
    for name, mark in (("a.csv", 60.0), ("b.csv", 70.0)):
        log.rename(folder / name) if name == "a.csv" else append(folder / name, 0, 100)
        os.utime(folder / name, (mark, mark))
    config = NodeConfig(state=log.parent / "state", data=folder, validation=0.2)
    supply = read_rows(open_source(config, SCHEMA), config, KEY, Observer(events.append))
    assert supply.readings.seen == 300
    assert events[0]["event"] == "data.opened"


@pytest.mark.parametrize("text", ["", "x,y\n"])
def test_a_node_that_has_run_before_waits_for_rows(log: Path, text: str) -> None:
    config, events = NodeConfig(state=log.parent / "state", data=log), list[Event]()
    start(log)
    log.write_text(text)
    supply = read_rows(
        open_source(config, SCHEMA), config, KEY, Observer(events.append), may_wait=True
    )
    assert events[0]["warning"].startswith("training waits for more rows")
    log.unlink()
    append(log, 0, 100)
    os.utime(log, (60.0, 60.0))
    look(supply)
    assert supply.readings.seen == 100
