"""A line has the same names on a port, in a file and in a fast signal. Former names are found."""

import subprocess
import sys
from itertools import count
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gossipfl.common.vocabulary.names import name_words
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.reader import begin_text, read_text
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.records import keys
from gossipfl.data.records.lines.pairs import find_pairs, split_pairs
from gossipfl.data.records.lines.samples import read_values
from gossipfl.data.records.lines.values import NotUnderstood
from gossipfl.data.records.rows import PortRows
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.windows import Windowing
from gossipfl.sources.windows.lines import LineDecoder
from gossipfl.tasks.reading import propose_schema, read
from tests.data.records.test_line_reader import heard

ROWS = 12


def log(form: str) -> str:
    """Each # is the next of the numbers 10.25, 11.25 and so on, and @ is the row's minute."""
    numbers, text = count(10), ""
    for row in range(ROWS):
        first, *parts = form.replace("@", f"{row:02}").split("#")
        text += first + "".join(f"{next(numbers)}.25{each}" for each in parts) + "\n"
    return text


def saved(folder: Path, text: str, given: FileFormat = PLAIN, **selection) -> dict[str, list]:
    path = folder / "log.txt"
    path.write_text(text)
    table = read_text(path, Selection(is_new=True, **selection), given)
    return {each.name: [*map(each.cell, range(len(table)))] for each in table.columns}


ONE_LINE = [
    "supply:#,return:#",
    "air=#&wet=#",
    "Accel: x=# y=# Gyro: x=# y=#",
    "Gyro X: #, Y: #",
    "acc: #,#,#",
    "acc: #, #, # gyro: #, #, #",
    "Sensor 1:# Sensor 2:#",
    "I (512) bme280: air=#",
    "07:@:00.250 -> air:# wet:#",
    "Temp: # °C  Heat index: # °C",
    '{"acc": [#, #, #], "air": #}',
]
OTHERS = [
    "air # wet #",
    "T#H#",
    "ST,GS,+  #kg",
    "Air = # *C\nWet = # %",
    "Accel: x=# y=#\nGyro: x=# y=#",
    "id:7,air:#\nid:8,air:#",
    "Sensor 1\nair: #\nSensor 2\nair: #",
    "room,place=north air=#,wet=# 174098@00000000000",
    "/X\n0-0:1.0.0(25031307@00W)\n1-0:1.7.0(#*kW)\n1-0:32.7.0(#*V)\n!",
    '{"data": {"air": #}}',
    "{'air': #, 'wet': #}",
    '{\n  "air": #,\n  "wet": #\n}',
]


@pytest.mark.parametrize("form", ONE_LINE + OTHERS)
def test_a_saved_log_has_each_reading_of_its_port_in_full_rows(tmp_path, form):
    text = log(form)
    port, columns = heard(text, lossy=False), saved(tmp_path, f"Board 2 is ready\n{text}")
    assert len(port.sensors) == form.count("#")
    assert {name: x for name, x in columns.items() if name not in ("time", "id")} == {
        name: [value for own, value in port.readings if own == name] for name in port.sensors
    }


@pytest.mark.parametrize("form", ONE_LINE)
def test_a_fast_signal_has_the_names_and_values_of_its_port(form):
    line = log(form).partition("\n")[0]
    names, (row,), *_ = read_values(line)
    assert [*zip(names, map(float, row), strict=True)] == heard(line).readings


# The columns that release 0.4.0 made of a file, with their first values.
FORMER = {
    "Accel: x=# y=# Gyro: x=# y=#": {"x": 12.25, "y": 13.25},
    "Gyro X: #, Y: #": {"Gyro X": 10.25, "Y": 11.25},
    "Probe 1: t=#\nProbe 2: t=#": {"topic": "Probe 1", "t": 10.25},
    "id:7,air:#\nid:8,air:#": {"id": 7, "air": 10.25},
    "I (512) bme280: air=#": {"air": 10.25},
    "Temp: # Heat index: #": {"Temp": 10.25, "index": 11.25},
    "The level is: # cm": {"The level is": 10.25},
    "Mar 13 07:@:00 pi air=# door=open": {"air": 10.25},
    "2025-03-03 07:@:00,123 - app - INFO - air=#, wet=#": {"app - INFO - air": 10.25},
    "room,place=north air=#,wet=#": {"place": "north", "air": 10.25},
    "/X\n1-0:1.7.0(#*kW)\n1-0:2.7.0(#*kW)\n1-0:32.7.0(#*V)\n!": {"1-0:32.7.0": 12.25},
    '{"data": {"air": #}}': {"data.air": 10.25},
    "air # wet #": {"column 2 of 4": 10.25},
}


@pytest.mark.parametrize("form", FORMER)
def test_a_released_model_finds_its_columns_in_a_file(tmp_path, form):
    columns = saved(tmp_path, log(form), names=tuple(FORMER[form]))
    assert {name: columns[name][0] for name in FORMER[form]} == FORMER[form]


@pytest.mark.parametrize("names", [("Y", "X"), ("Gyro.Y", "Gyro.X")])
def test_a_model_of_windows_finds_its_released_or_its_new_channels(names):
    schema = Schema(columns=names, target="label", windowing=Windowing(length=16))
    (block,) = LineDecoder(schema, PLAIN, (), 0).feed(b"Gyro X: 1, Y: 2, Z: 3\n")
    assert block.rows.tolist() == [[2, 1]]


def test_the_end_of_a_longer_name_is_not_taken_for_a_former_one(tmp_path):
    assert "air" not in saved(tmp_path, log("outdoor air:#, wet:#"), names=("air", "wet"))


def test_written_names_lose_no_reading_either(tmp_path):
    columns = saved(tmp_path, log("Accel: x=# Gyro: x=# mag: # # mode=walk"), target="mode")
    firsts = {name: columns[name][0] for name in ("Accel.x", "x", "mag", "mag.2")}
    assert firsts == {"Accel.x": 10.25, "x": 11.25, "mag": 12.25, "mag.2": 13.25}


def test_each_option_that_names_a_column_selects_the_written_names(tmp_path):
    text = log("room,place=north air=#,name=1\nroom,place=south air=#,name=2")
    assert len(saved(tmp_path, text, FileFormat(where=(("place", "south"),)))["air"]) == ROWS
    choices = Choices(without=("place",))
    assert propose_schema(tmp_path / "log.txt", ("name",), choices=choices).schema.columns == (
        "air",
    )


def test_labels_and_times_stay_beside_the_names_of_the_port(tmp_path):
    text = log("2025-03-03T07:@:00Z,Accel: x=# Gyro: x=# label=open")
    columns = saved(tmp_path, text, target="label")
    assert columns.keys() == {"time", "label", "Accel.x", "Gyro.x"}
    assert (columns["label"][0], len({*columns["time"]})) == ("open", ROWS)


def test_a_damaged_line_of_a_saved_log_is_counted(tmp_path):
    whole = log("Accel: x=# Gyro: x=#")
    saved(tmp_path, f"{whole}Accel: x=1.2.3 Gyro: x=4\n{whole}")
    table = read_text(tmp_path / "log.txt", Selection())
    assert len(table) == 2 * ROWS
    assert any("1 line is damaged" in note and "line 13" in note for note in table.notes)


QUOTED = 'host="a.org",ts="2026-03-03T07:@:00.275Z",connect="1@ms",status=2@i'


@pytest.mark.parametrize("mark", [",", " "])
def test_quoted_amounts_and_marked_integers_are_numbers(tmp_path, mark):
    text = log(QUOTED.replace(",", mark))
    for port in (heard(text), heard(text, lossy=False)):
        assert port.readings[:2] == [("connect", 100), ("status", 200)]
        assert [each.unit for each in port.sensors.values()] == ["ms", ""]
    saved(tmp_path, text)
    _, ts, *numbers = read_text(tmp_path / "log.txt", Selection()).columns
    assert (ts.kind, ts.values[1] - ts.values[0]) == ("times", 60)
    assert [(x.cell(0), x.unit) for x in numbers] == [(100, "ms"), (200, "")]


def test_a_quoted_id_is_no_amount(tmp_path):
    assert heard('room="4V" version="5V" air=3').readings == [("4V.air", 3)]
    assert heard('rack="4V" air=3', "by=rack").readings == [("4V.air", 3)]
    assert saved(tmp_path, log('version="5V" air=#'))["version"][0] == '"5V"'


def test_a_released_model_finds_its_categories_and_classes_in_quotes(tmp_path):
    saved(tmp_path, 'connect="4ms" gear="1"\nconnect="5ms" gear="2"\n' * ROWS)
    rule = ColumnRule(kind="category", values=('"4ms"', '"5ms"'))
    schema = Schema(columns=("connect",), target="gear", classes=('"1"', '"2"'), recipe=(rule,))
    found = read(tmp_path / "log.txt", schema=schema)
    assert found.features[:2].tolist() == [[1, 0], [0, 1]]
    assert found.targets[:2].tolist() == [0, 1]


@pytest.mark.parametrize(
    ("form", "torn"),
    [
        ("x:#\ny:#\nlight:#", ("ght:1", "ylight:2", "x:74y:-43")),
        ("x:#,y:#,light:#", ("x:1,ght:1", "ylight:2,x:1")),
    ],
)
def test_a_piece_of_a_name_is_no_column_of_a_saved_log(tmp_path, form, torn):
    text = "".join(f"{log(form)}{each}\n" for each in torn) + log(form)
    assert saved(tmp_path, text).keys() == heard(text).sensors.keys() == {"x", "y", "light"}
    notes = read_text(tmp_path / "log.txt", Selection()).notes
    assert any(f"{len(torn)} lines are damaged" in note for note in notes)


def test_a_line_of_a_saved_log_can_omit_names(tmp_path):
    columns = saved(tmp_path, log("Gyro: x=# y=#") + "Gyro: x=1\n")
    assert columns["Gyro.x"][-1] == 1


def test_a_time_in_a_saved_line_is_a_column_only_behind_a_sign(tmp_path):
    assert saved(tmp_path, log("Time\t#\tSine\t#\tCosine\t#")).keys() == {"Sine", "Cosine"}
    assert saved(tmp_path, log("Time:# Sine:#")).keys() == {"Time", "Sine"}


def test_a_name_of_a_fast_signal_can_head_many_channels():
    names, (row,), *_ = read_values("pixels: " + ", ".join(["21.25"] * 768) + " air: 3")
    assert (names[-2:], len(row)) == (("pixels.768", "air"), 769)


def test_appended_lines_make_the_same_rows_from_any_line_on(tmp_path):
    saved(tmp_path, log("Accel: x=#\nGyro: x=#"))
    reader = begin_text(tmp_path / "log.txt", Selection())[1]
    table = reader.read_appended(["Gyro: x=1\n", "Accel: x=2\n", "Gyro: x=3\n"])[0]
    assert [each.cell(len(table) - 1) for each in table.columns] == [2, 3]


@pytest.mark.parametrize(
    "text",
    [
        "walk,1.5\n" * 9,
        "walk,1.5\nwalk,2.5\nrun,3.5\nsit,1\n" * 3,
        "walk,1.5,open,3\nrun,2.5,closed,4\n" * 5,
        "name,url,x\n" + "bob,http://a/b?c=1,3\n" * 9,
        "name,note,x\n" + "bob,Note: fine,3\n" * 9,
        "x\tinfo\n" + "1.5\t{'a': 1}\n" * 9,
        "Name      Value\n" + "air       1.5\nwet       2.5\n" * 5,
    ],
)
def test_a_table_with_words_stays_a_table(tmp_path, text):
    columns = saved(tmp_path, text)
    assert {*columns} <= {*text.partition("\n")[0].replace(",", " ").split()} or all(
        name.startswith("column ") for name in columns
    )
    assert len(columns) > 1


def test_the_number_of_a_message_is_no_sensor_in_a_file(tmp_path):
    assert saved(tmp_path, log("id:1@,air:#")).keys() == {"id", "air"}


@settings(max_examples=300, deadline=None)
@given(st.lists(st.sampled_from([*"a1 ,;:=.-{}/𝟑", "x2", "12", "07:30", " °C", "\t"]), max_size=14))
def test_the_remembered_form_of_a_line_gives_the_same_pairs(parts):
    line = "a:" + "".join(parts)
    try:
        expected = split_pairs(line, is_lenient=True)[0]
    except NotUnderstood:
        return
    assert find_pairs(line) == ("", expected)


def test_a_table_is_read_without_importing_the_forms_of_lines(tmp_path):
    path = tmp_path / "table.csv"
    path.write_text("time,air,mode\n" + log("2025-03-03T07:@:00+01:00,#,idle"))
    program = (
        "import sys, pathlib; from gossipfl.data.readers.text.reader import *\n"
        "read_text(pathlib.Path(sys.argv[1]), Selection())\n"
        "assert 'gossipfl.data.records.lines' not in sys.modules"
    )
    subprocess.run([sys.executable, "-c", program, path], check=True)


def test_the_names_in_json_lines_are_judged_once(monkeypatch):
    judged = []
    monkeypatch.setattr(keys, "name_words", lambda name: judged.append(name) or name_words(name))
    lines = [f'{{"mode":"eco","door":true,"phases":[{n},3]}}' for n in range(200)]
    rows = [row for _, row in PortRows()(lines, 1)]
    assert rows[7] == {"mode": "eco", "door": "true", "phases.1": "7.0", "phases.2": "3.0"}
    assert len(judged) < 20
