"""Each reading that a logger writes is read, whatever the logger does with its files."""

import shutil
from datetime import UTC, datetime

import msgpack
import numpy as np
import pytest

from gossipfl.data.cursors import cursor as module
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.windows import Windowing
from gossipfl.sources.source import Source
from gossipfl.tasks.reading import infer_schema, propose_schema

START_S = 1_800_000_000
HEADER = "time,temperature (°C),flow,state\n"


def at(second):
    return f"{datetime.fromtimestamp(START_S + second, UTC):%Y-%m-%dT%H:%M:%SZ}"


def lines(start, end):
    return "".join(
        f"{at(s)},{60 + s % 7},{s % 13}.5,{('ok', 'off')[s % 2]}\n" for s in range(start, end)
    )


def append(path, text):
    with path.open("a") as file:
        file.write(text)


class Reader:
    def __init__(self, data, like):
        self.schema, self.data = infer_schema(like, "state"), data
        self.tail = self._open(None)

    def _open(self, stored):
        return Source(self.data, self.schema).tail(self.schema.columns, stored)

    def restart(self):
        self.tail = self._open(msgpack.unpackb(msgpack.packb(self.tail.encode()), use_list=False))

    def read(self):
        """(second, temperature) of the new rows."""
        found = [each.columns.get("temperature (°C)") for each in self.tail.read(START_S)]
        pairs = (zip(each.times - START_S, each.values, strict=True) for each in found if each)
        return [(round(time), value) for each in pairs for time, value in each]

    def seconds(self):
        return [second for second, _ in self.read()]


@pytest.fixture
def log(tmp_path):
    path = tmp_path / "data" / "log.csv"
    path.parent.mkdir()
    path.write_text(HEADER + lines(0, 300))
    return path


@pytest.mark.parametrize("rows", [3, 300, 6000])
@pytest.mark.parametrize("restarts", [False, True])
def test_appended_rows_are_read_once_and_only_when_complete(log, rows, restarts, monkeypatch):
    monkeypatch.setattr(module, "PART_BYTES", 30_000)
    reader = Reader(log, log)
    log.write_text(HEADER + lines(0, rows))
    seen = reader.seconds()
    text = lines(rows, rows + 3000)
    for part in (text[:20], text[20:100], "", text[100:]):
        if restarts:
            reader.restart()
        append(log, part)
        seen += reader.seconds()
    assert seen == list(range(rows + 3000))


@pytest.mark.long
@pytest.mark.parametrize("is_folder", [False, True])
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("name", ["log.csv.1", "log-1.csv"])
@pytest.mark.parametrize("rotate", [shutil.move, shutil.copy])
def test_the_last_rows_of_a_rotated_file_are_read(log, is_folder, restarts, name, rotate):
    reader = Reader(log.parent if is_folder else log, log)
    reader.read()
    append(log, lines(300, 310))
    rotate(log, log.with_name(name))
    log.write_text(HEADER + lines(310, 312))
    if restarts:
        reader.restart()
    assert reader.seconds() == list(range(300, 312))


def test_new_files_of_a_folder_are_read_in_the_order_of_their_rows(log):
    reader = Reader(log.parent, log)
    reader.read()
    reader.restart()
    for name, start in (("a.csv", 400), ("b.csv", 300)):
        log.with_name(name).write_text(HEADER + lines(start, start + 100))
    assert reader.seconds() == list(range(300, 500))


def test_bad_lines_and_codes_hide_no_reading(log):
    reader = Reader(log, log)
    reader.read()
    append(log, f"{at(300)},-127,1,ok\n")
    assert np.isnan(reader.read()[0][1])
    append(
        log, f"Booting...\n{at(301)},95,1,ok\n\0\0\0,1,2,3,4,5\nsoon,1,2,ok\n{at(302)},96,x,ok\n"
    )
    assert {(301, 95), (302, 96)} <= {*reader.read()}


def test_a_new_header_can_change_order_and_unit(log):
    reader = Reader(log, log)
    reader.read()
    append(log, f"time,flow,temperature (°C),state\n{at(300)},1,95,ok\n")
    assert reader.read() == [(300, 95)]
    append(log, f"{at(301)},1,96,ok\n")
    assert reader.read() == [(301, 96)]
    log.write_text(f"time,temperature (°F),flow,state\n{at(302)},212,1,ok\n")
    assert reader.read() == [(302, pytest.approx(100))]


def test_a_large_file_goes_on_below_a_header_with_another_first_column(log):
    reader = Reader(log, log)
    log.write_text(HEADER + lines(0, 6000))
    reader.read()
    append(log, f"flow,time,temperature (°C),state\n1,{at(6000)},95,ok\n")
    assert reader.read() == [(6000, 95)]


def test_a_log_of_changes_has_every_reading_and_failure(log):
    reader = Reader(log, log)
    log.write_text(f"entity_id,state,last_changed\nflow,3,{at(0)}\ntemperature,60,{at(1)}\n")
    assert reader.read() == [(1, 60)]
    states = ((7, "95"), (9, "61"), (20, "unavailable"))
    append(log, "".join(f"temperature,{state},{at(second)}\n" for second, state in states))
    np.testing.assert_equal(reader.read(), [(7, 95), (9, 61), (20, np.nan)])


def test_only_the_end_of_a_long_history_is_read(log, monkeypatch):
    monkeypatch.setattr(module, "HISTORY_BYTES", 20_000)
    reader = Reader(log, log)
    log.write_text(HEADER + lines(0, 6000))
    seen = reader.seconds()
    assert 5000 < seen[0] < 5600
    assert seen == list(range(seen[0], 6000))


@pytest.mark.parametrize("header", ["battery", "other"])
def test_a_diagnostic_that_no_model_reads_can_have_a_limit(tmp_path, header):
    path = tmp_path / "log.csv"
    rows = "".join(
        f"{at(second)},{second % 17 + 0.5},{90 - second // 100}\n" for second in range(300)
    )
    path.write_text(f"time,flow,battery\n{rows}")
    windows, choices = Windowing(length=10, stride=1, horizon=1), Choices(anomalies="auto")
    schema = propose_schema(path, ("y",), windows, choices).schema
    path.write_text(f"time,flow,{header}\n{rows}")
    (found,) = Source(path, schema).tail(("flow", "battery")).read(START_S + 300)
    newest = {name: signal.values[-1] for name, signal in found.columns.items()}
    assert newest == ({"flow": 10.5, "battery": 88} if header == "battery" else {"flow": 10.5})


@pytest.mark.parametrize(("first", "later"), [(987_654_000, 987_654_321), (5, 987_654_321)])
@pytest.mark.parametrize("is_input", [False, True])
def test_a_total_of_nine_digits_keeps_its_last_ones(log, is_input, first, later):
    def rows(start, totals):
        pairs = zip(lines(start, start + len(totals)).splitlines(), totals, strict=True)
        return "".join(f"{line},{total}\n" for line, total in pairs)

    like = log.with_name("like.csv")
    shutil.copy(log, like)
    log.write_text(HEADER.replace("\n", ",energy\n") + rows(0, range(first, first + 300)))
    schema = infer_schema(log if is_input else like, "state")
    tail = Source(log, schema).tail(["energy"], None, limited=["energy"])
    (history,) = tail.read(START_S)
    assert history.columns["energy"].values.tolist() == [*range(first, first + 300)]
    append(log, rows(300, range(later, later + 400)))
    (new,) = tail.read(START_S)
    assert new.columns["energy"].values.tolist() == [*range(later, later + 400)]
