"""A growing file gives the same examples as the complete file."""

import datetime as dt
import itertools
import os
from pathlib import Path

import numpy as np
import pytest

from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.recipe import Grid
from gossipfl.data.sampling.origin import Arrival
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.schema import Schema
from gossipfl.data.store.examples import GrowingFile
from gossipfl.data.windows import Windowing
from gossipfl.tasks.reading import infer_schema, propose_schema, read
from gossipfl.tasks.registry import task_of

START_S = 1_740_985_200


def table(rows: int, start: int = 0) -> list[str]:
    """Lines with a time, two numbers and a word."""
    return [
        f"{START_S + 600 * i},{20 + i % 7 / 2},{40 + i % 5},{'yes' if i % 3 else 'no'}\n"
        for i in range(start, start + rows)
    ]


HEADER = "time,temp,humidity,door\n"
FORMS = {
    "commas": lambda line: line,
    "semicolons and decimal commas": lambda line: line.replace(",", ";").replace(".", ","),
    "line ends of Windows": lambda line: line.replace("\n", "\r\n"),
    "line ends of old Macs": lambda line: line.replace("\n", "\r"),
    "blanks": lambda line: line.replace(",", "  "),
    "quotes": lambda line: ",".join(f'"{cell}"' for cell in line.strip().split(",")) + "\n",
    "units": lambda line: line.replace(",4", " °C,4"),
}


def pairs(line: str) -> str:
    cells = zip(HEADER.strip().split(","), line.strip().split(","), strict=True)
    return ",".join(f"{name}:{cell}" for name, cell in cells) + "\n"


def json_line(line: str) -> str:
    time, temp, humidity, door = line.strip().split(",")
    return f'{{"time": {time}, "temp": {temp}, "humidity": {humidity}, "door": "{door}"}}\n'


def append(path: Path, text: str, encoding: str = "utf-8") -> None:
    with path.open("ab") as file:
        file.write(text.encode(encoding))


def rows_of(arrival: Arrival | None) -> list[tuple[float, ...]]:
    if arrival is None:
        return []
    dataset = arrival.dataset
    targets = dataset.targets.reshape(len(dataset), -1)
    return [tuple(row) for row in np.concatenate([dataset.features, targets], 1).tolist()]


def follow(
    path: Path, schema: Schema, parts: list[str], encoding: str = "utf-8", given: FileFormat = PLAIN
) -> list[tuple[float, ...]]:
    """All examples of a file to which these parts are appended one by one."""
    path.write_bytes(parts[0].encode(encoding))
    file = GrowingFile(path, task_of(schema).builder, given)
    found = rows_of(file.read(path.stat().st_size))
    for part in parts[1:]:
        append(path, part, encoding)
        found += rows_of(file.read_on())
        assert file.read_on() is None
    return found


def check(path: Path, schema: Schema, parts: list[str], encoding: str = "utf-8") -> None:
    found = follow(path, schema, parts, encoding)
    whole = read(path, schema=schema)
    expected = np.concatenate([whole.features, whole.targets.reshape(len(whole), -1)], 1)
    np.testing.assert_allclose(found, expected, rtol=1e-6)


@pytest.mark.long
@pytest.mark.parametrize("form", [*FORMS, "pairs", "JSON lines"])
@pytest.mark.parametrize("first", [3, 230])
def test_appended_rows_are_read_in_every_format(tmp_path, form, first):
    change = FORMS.get(form) or {"pairs": pairs, "JSON lines": json_line}[form]
    header = "" if form in ("pairs", "JSON lines") else change(HEADER)
    if form == "units":
        header = HEADER
    lines = [change(line) for line in table(300)]
    cuts = [0, first, first + 1, first + 2, first + 40, 300]
    parts = ["".join(lines[a:b]) for a, b in itertools.pairwise(cuts)]
    path = tmp_path / "log.csv"
    path.write_text(header + "".join(lines), newline="")
    schema = infer_schema(path, "door")
    check(path, schema, [header + parts[0], *parts[1:]])


@pytest.mark.parametrize("rows", [3, 230])
def test_rows_below_a_new_header_are_read_by_its_names(tmp_path, rows):
    schema = Schema(columns=("temp", "hum"), target="door", classes=("open", "shut"))
    parts = ["temp,hum,door\n" + "20,40,open\n" * rows, "hum,temp,co2,door\n41,21,400,shut\n"]
    found = follow(tmp_path / "log.csv", schema, [*parts, "42,22,400,open\n"])
    assert found == [(20, 40, 0)] * rows + [(21, 41, 1), (22, 42, 0)]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "cp1252"])
def test_appended_rows_are_read_in_the_encoding_of_the_file(tmp_path, encoding):
    path = tmp_path / "log.csv"
    schema = Schema(columns=("wärme",), target="raum", classes=("Büro", "Küche"))
    parts = ["wärme,raum\n20,Küche\n" + "21,Büro\n" * 250, "22,Küche\n", "23,Büro\n"]
    path.write_bytes(parts[0].encode(encoding))
    file = GrowingFile(path, task_of(schema).builder)
    assert len(rows_of(file.read(path.stat().st_size))) == 251
    plain = {"utf-8-sig": "utf-8", "utf-16": "utf-16-le"}.get(encoding, encoding)
    for part, row in zip(parts[1:], [(22, 1), (23, 0)], strict=True):
        append(path, part, plain)
        assert rows_of(file.read_on()) == [row]


@pytest.mark.long
@pytest.mark.parametrize(
    "windowing",
    [
        Windowing(length=7, horizon=3),
        Windowing(length=5, stride=5),
        Windowing(length=6, stride=4, label="majority"),
        Windowing(length=1, stride=3),
        Windowing(length=250, stride=7),
    ],
    ids=str,
)
def test_windows_combine_old_and_new_rows_but_do_not_cross_pauses(tmp_path, windowing, rng):
    lines = table(420) + table(400, start=1000)
    path = tmp_path / "log.csv"
    path.write_text(HEADER + "".join(lines))
    schema = propose_schema(path, ("door",), windowing).schema
    cuts = [0, *np.sort(rng.choice(np.arange(1, 820), 30, replace=False)).tolist(), 820]
    parts = ["".join(lines[a:b]) for a, b in itertools.pairwise(cuts)]
    first = next(i for i, cut in enumerate(cuts) if cut >= windowing.rows)
    check(path, schema, [HEADER + "".join(parts[:first]), *parts[first:]])


@pytest.fixture
def rng() -> np.random.Generator:
    return np.random.default_rng(5)


def changes(count: int, start: int = 0) -> list[str]:
    """A log of Home Assistant with a thermometer and a light that rarely changes."""
    lines = []
    for i in range(start, start + count):
        stamp = np.datetime64("2025-03-03T07:00:00") + np.timedelta64(170 * i, "s")
        lines.append(f"sensor.hall,{20 + i % 9 / 2},{stamp}.000Z\n")
        if i % 400 == 0:
            lines.append(f"light.hall,{'on' if i % 800 else 'off'},{stamp}.100Z\n")
    return lines


@pytest.mark.parametrize("window", [1, 4])
def test_appended_changes_continue_from_the_last_known_values(tmp_path, window):
    lines = changes(1_000)
    path = tmp_path / "history.csv"
    header = "entity_id,state,last_changed\n"
    path.write_text(header + "".join(lines))
    schema = propose_schema(path, ("light.hall",), Windowing(length=window)).schema
    assert schema.grid == Grid(step_s=300, hold_s=7 * 86_400)
    cuts = [0, 410, 411, 415, 700, len(lines)]
    parts = ["".join(lines[a:b]) for a, b in itertools.pairwise(cuts)]
    check(path, schema, [header + parts[0], *parts[1:]])


def test_a_repeated_export_adds_only_later_rows(tmp_path):
    path, header = tmp_path / "history.csv", "entity_id,state,last_changed\n"
    path.write_text(header + "".join(changes(900)))
    schema = propose_schema(path, ("sensor.hall",)).schema
    file = GrowingFile(path, task_of(schema).builder)
    first = len(file.read(path.stat().st_size))
    path.write_text(header + "".join(changes(900, start=300)))
    later = file.read_on()
    path.write_text(header + "".join(changes(1200)))
    assert later is not None
    assert first + len(later) == len(read(path, schema=schema))


@pytest.mark.parametrize("rows", [4, 300])
def test_an_incomplete_line_is_read_after_its_end_is_written(tmp_path, rows):
    path = tmp_path / "log.csv"
    schema = Schema(columns=("x",), target="y", classes="ab")
    path.write_text("x,y\n" + "1,a\n" * rows + "12,b")
    file = GrowingFile(path, task_of(schema).builder)
    assert len(rows_of(file.read(path.stat().st_size))) == rows + 1
    assert file.read_on() is None
    for text, found in (
        (",", []),
        ("\n2,", []),
        ("a", []),
        ("\n", [(2, 0)]),
        ("3,b\n4,", [(3, 1)]),
    ):
        append(path, text)
        assert rows_of(file.read_on()) == found


def test_equal_rows_of_two_days_count_twice_if_times_have_no_date(tmp_path):
    day = "".join(f"{i // 60:02}:{i % 60:02},{20 + i % 3},{i % 2}\n" for i in range(0, 1440, 5))
    path = tmp_path / "log.csv"
    path.write_text("time,temp,door\n" + day)
    file = GrowingFile(path, task_of(infer_schema(path, "door")).builder)
    readings = Readings(0.0, 10_000, b"seed")
    readings.add(file.read(path.stat().st_size), path.name)
    append(path, day)
    arrival = file.read_on()
    assert arrival is not None
    new = readings.add(arrival, path.name)
    assert new is not None
    assert (len(new), readings.seen) == (288, 576)
    assert not file.timed


def test_a_log_with_one_sensor_per_row_can_grow(tmp_path):
    def rows(first, last):
        for i in range(first, last):
            cells = ["", "", ""]
            cells[i % 3] = [str(20 + i % 7 / 2), str(40 + i % 5), "open" if i % 2 else "shut"][
                i % 3
            ]
            yield f"{START_S + 100 * i},{','.join(cells)}\n"

    path = tmp_path / "gateway.csv"
    path.write_text("time,temp,hum,door\n" + "".join(rows(0, 300)))
    schema = propose_schema(path, ("door",)).schema
    assert schema.grid == Grid(step_s=300, hold_s=7 * 86_400)
    assert schema.columns == ("temp", "hum")
    file = GrowingFile(path, task_of(schema).builder)
    found = rows_of(file.read(path.stat().st_size))
    append(path, "".join(rows(300, 600)))
    found += rows_of(file.read_on())
    whole = read(path, schema=schema)
    assert [row[:2] for row in found] == [tuple(row) for row in whole.features.tolist()]
    assert len(found) == 199


@pytest.mark.parametrize("form", ["%m/%d/%Y", "%d/%m/%Y"])
def test_the_first_day_of_a_log_has_the_month_that_the_next_days_have(tmp_path, form):
    path, begin = tmp_path / "log.csv", dt.datetime(2026, 11, 12)
    days = [
        "".join(
            f"{begin + dt.timedelta(day, 240 * i):{form} %H:%M},{i % 7},on\n" for i in range(300)
        )
        for day in range(3)
    ]
    path.write_text("when,x,y\n" + days[0].replace("on", "off", 1))
    next_day_s = (begin + dt.timedelta(days=1)).timestamp()
    os.utime(path, (next_day_s, next_day_s))
    schema = infer_schema(path, "y")
    log, keys = GrowingFile(path, task_of(schema).builder), []
    for arrival in (log.read(path.stat().st_size), *(grown(log, path, day) for day in days[1:])):
        keys += arrival.origin.keys[arrival.origin.fresh].tolist()
    whole = GrowingFile(path, task_of(schema).builder).read(path.stat().st_size)
    assert keys == whole.origin.keys.tolist()


def grown(log, path, text):
    append(path, text)
    return log.read_on()
