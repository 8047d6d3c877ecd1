"""Later files, rows and pipes are read like the files that have shown the format."""

import datetime as dt

import numpy as np
import pytest

from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import Converted, Doubt, KnownFormat, decode_known, doubts
from gossipfl.data.readers.selection import Selection
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.opening import open_file
from gossipfl.data.sources import load
from gossipfl.data.streaming.stream import stream_rows
from gossipfl.data.transforms.pipeline import own_scale
from gossipfl.errors import ConfigError, DataError
from gossipfl.offline_training.run import read_for_training
from gossipfl.tasks.reading import infer_schema, propose_schema, read_inputs
from gossipfl.tasks.registry import task_of
from tests.data.small_files import write

SCHEMA = Schema(columns=("watt",), target="pump", classes=("off", "on"))
FIRST = {
    "marks only in large numbers": "day;watt;pump\n1;487;off\n2;1.512;on\n3;623;off\n4;530;off\n",
    "English marks": "day;watt;pump\n1;487;off\n2;1,512;on\n3;623;off\n4;530;off\n",
    "no large numbers": "day;watt;pump\n1;487;off\n2;980;on\n3;623;off\n4;530;off\n",
    "decimal commas": "day;watt;pump\n1;487,5;off\n2;980;on\n3;623;off\n",
    "points in other columns": "t;watt;pump\n1.5;487;off\n2.5;1.512;on\n3.5;623;off\n4.5;530;on\n",
}


def table(path, given=PLAIN):
    return load(path, Selection(target="pump"), given, None)[0]


def after(path):
    """The settings for files after this one."""
    return PLAIN.after(table(path).known)


@pytest.mark.parametrize("first", FIRST)
def test_a_single_row_is_read_like_the_rows_before(tmp_path, first):
    given = after(write(tmp_path, FIRST[first]))
    cell = "1,512" if first == "English marks" else "1.512"
    row = f"watt;pump\n{cell};on\n"
    later = table(write(tmp_path, row), given)
    assert later.find("watt").values.tolist() == [1512]
    assert not doubts(later.notes)
    lines = iter(row.splitlines(keepends=True))
    (streamed,) = stream_rows(lines, "pipe", SCHEMA, given, None)
    assert streamed[1].tolist() == [1512]


@pytest.mark.parametrize(("option", "number"), [(".", 1.512), (",", 1512)])
def test_the_option_for_the_decimal_mark_overrules_earlier_files(tmp_path, option, number):
    first = after(write(tmp_path, FIRST["marks only in large numbers"]))
    given = FileFormat(decimal=option).after(first.known)
    assert table(write(tmp_path, "watt;pump\n1.512;on\n"), given).find("watt").values == number


def test_the_option_for_the_decimal_mark_is_remembered(tmp_path):
    text = "watt\tpump\n1.512\ton\n487\toff\n530\toff\n623\toff\n"
    first = table(write(tmp_path, text), FileFormat(decimal="."))
    later = table(write(tmp_path, text), PLAIN.after(first.known))
    assert later.find("watt").values[0] == first.find("watt").values[0] == pytest.approx(1.512)


def test_another_decimal_mark_than_before_is_reported_with_cell_and_option(tmp_path):
    given = after(write(tmp_path, FIRST["decimal commas"]))
    text = "watt;pump\n1.512;on\n487.5;off\n"
    later = table(write(tmp_path, text), given)
    assert later.find("watt").values.tolist() == [pytest.approx(1.512), 487.5]
    (note,) = doubts(later.notes)
    assert note.startswith("line 3, column 'watt': 487.5 has a decimal point")
    assert "--decimal" in note
    told = []
    rows = stream_rows(iter(text.splitlines(True)), "pipe", SCHEMA, given, None, report=told.append)
    assert [row[1].tolist() for row in rows] == [[1512], [487.5]]
    assert told == [note]


def test_cells_between_commas_have_decimal_points_whatever_was_before(tmp_path):
    given = after(write(tmp_path, FIRST["decimal commas"]))
    later = table(write(tmp_path, "watt,pump\n1.512,on\n"), given)
    assert later.find("watt").values.tolist() == [pytest.approx(1.512)]
    assert not doubts(later.notes)


@pytest.mark.parametrize(("first", "month"), [("13/2/2026", 4), ("2/13/2026", 3)])
def test_a_single_date_is_read_like_the_dates_before(tmp_path, first, month):
    given = after(write(tmp_path, f"when,watt,pump\n{first},5,on\n"))
    later = table(write(tmp_path, "when,watt,pump\n3/4/2026,5,on\n"), given)
    assert later.find("when").values.astype("datetime64[s]")[0].astype(str)[5:7] == f"{month:02}"


def test_a_guess_about_a_single_date_is_shown_with_its_option(tmp_path):
    (note,) = table(write(tmp_path, "when,watt,pump\n3/4/2026,5,on\n")).notes
    assert note.startswith("when: 3/4/2026 is taken for a date with the")
    assert "--day-first" in note


def test_dates_in_another_order_than_before_are_reported(tmp_path):
    given = after(write(tmp_path, "when,watt,pump\n13/2/2026,5,on\n"))
    text = "when,watt,pump\n2/27/2026,5,on\n3/4/2026,5,on\n"
    later = table(write(tmp_path, text), given)
    (note,) = doubts(later.notes)
    assert note.startswith("column 'when': 2/27/2026 has the month first")
    assert "--day-first" in note


def test_numbers_without_a_unit_have_that_of_earlier_files(tmp_path):
    schema = Schema(columns=("room (°C)",), target="pump", classes=("off", "on"))
    given = after(write(tmp_path, "room,pump\n68 °F,on\n77 °F,off\n"))
    later = write(tmp_path, "room,pump\n59,on\n68,off\n")
    found = task_of(schema).builder.read_examples(later, given=given).dataset
    assert found.features[:, 0].tolist() == pytest.approx([15, 20])
    (note,) = doubts(found.notes)
    assert "--unit room=UNIT" in note
    (streamed, _) = stream_rows(
        iter(["room,pump\n", "59,on\n", "68,on\n"]), "pipe", schema, given, None
    )
    assert streamed[1].tolist() == pytest.approx([15])


def test_a_usual_file_shows_nothing_that_has_to_be_stored(tmp_path):
    known = table(write(tmp_path, "when,load,pump\n2026-03-04 10:00,1.512,on\n")).known
    assert known == KnownFormat(headers=known.headers)


@pytest.mark.parametrize(
    "damaged",
    [b"", b"\x07", b"\x81\xa7decimal\xa1;", b"\x81\xa5whole\x07", b"\x81\xa5units\x91\x91\xa1a"],
)
def test_a_damaged_format_is_refused(damaged):
    with pytest.raises(ValueError, match="not a known format"):
        decode_known(damaged)


@pytest.mark.parametrize("place", [0, 1, 2])
@pytest.mark.parametrize("shown", ["487\n1.002\n623\n530", "487\n980\n623\n530", "487,5\n2\n3"])
def test_one_file_of_a_folder_shows_how_the_others_are_written(tmp_path, place, shown):
    days = ["1.512\n1.466"] * 2
    days.insert(place, shown)
    for name, day in enumerate(days):
        rows = [f"2026-03-0{name + 1};{watt}\n" for watt in day.split("\n")]
        write(tmp_path, "day;watt\n" + "".join(rows), f"{name}.csv")
    watts = load(tmp_path, Selection(target="watt"), PLAIN, None)[0].find("watt").values
    assert sorted(watts)[-4:] == [1466, 1466, 1512, 1512]


@pytest.mark.parametrize("form", ["%d/%m/%Y", "%m/%d/%Y"])
@pytest.mark.parametrize("days", [3, 14])
def test_the_dates_of_daily_files_are_successive_days(tmp_path, form, days):
    first = dt.date(2026, 1, 2)
    for number in range(days):
        day = first + dt.timedelta(days=number)
        write(tmp_path, f"day,watt\n{day:{form}},7\n{day:{form}},8\n", f"{number:02}.csv")
    times = load(tmp_path, Selection(target="watt"), PLAIN, None)[0].find("day").values
    assert np.diff(times[::2]).tolist() == [86_400] * (days - 1)


def test_a_log_without_header_has_the_columns_of_the_latest_one(tmp_path):
    def header(names):
        return table(write(tmp_path, f"{names},pump\n20,50,on\n21,51,off\n")).known

    known = header("volt,watt").then(header("watt,volt")).then(header("volt,watt"))
    later = table(write(tmp_path, "22,52,on\n23,53,off\n"), PLAIN.after(known))
    assert later.find("watt").values.tolist() == [52, 53]


def learnt_from(tmp_path, name, cells):
    """The model's schema and what its first file has shown."""
    rows = "".join(f"{cell},{'on' if i % 2 else 'off'}\n" for i, cell in enumerate(cells))
    path = write(tmp_path, f"{name},pump\n{rows}", "first.csv")
    schema = infer_schema(path, "pump")
    return schema, read_for_training(path, task_of(schema), PLAIN)[1]


def read_later(tmp_path, learnt, text, **options):
    """(inputs, notes) of a later file, which a pipe gives as well."""
    schema, known = learnt
    given = FileFormat(**options).after(known)
    found = read_inputs(write(tmp_path, text, "later.csv"), schema, given, None)
    told = []
    rows = stream_rows(iter(text.splitlines(True)), "pipe", schema, given, None, report=told.append)
    assert [row[1].tolist() for row in rows] == found.values.tolist()
    assert told == [note for note in found.notes if isinstance(note, Doubt | Converted)]
    return found.values[:, 0].tolist(), told


@pytest.mark.parametrize(
    ("name", "later", "found"),
    [("power (kW)", "power [W]", 0.006), ("power [W]", "power (kW)", 6000), ("power", "power", 6)],
)
def test_numbers_are_converted_if_both_files_name_a_unit(tmp_path, name, later, found):
    learnt = learnt_from(tmp_path, name, [3, 5, 4, 8.5, 2, 7])
    text = f"{later},pump\n6,on\n"
    values, notes = read_later(tmp_path, learnt, text)
    assert values == [pytest.approx(found)]
    assert [type(note) for note in notes] == [Converted] * (found != 6)


@pytest.mark.parametrize(("name", "later"), [("power", "power (kW)"), ("power [W]", "power")])
def test_a_unit_that_only_one_file_names_is_reported_with_its_option(tmp_path, name, later):
    learnt = learnt_from(tmp_path, name, [3, 5, 4, 8.5, 2, 7])
    found, (note,) = read_later(tmp_path, learnt, f"{later},pump\n6,on\n")
    assert found == [6]
    assert "--unit" in note


def test_the_option_says_which_unit_the_model_or_the_file_has(tmp_path):
    plain = learnt_from(tmp_path, "power", [300, 500, 400, 850, 200, 700])
    text = "power (kW),pump\n0.6,on\n"
    assert read_later(tmp_path, plain, text, unit=(("power", "W"),)) == ([600], [])
    in_kw = learnt_from(tmp_path, "power (kW)", [0.3, 0.5, 0.4, 0.85, 0.2, 0.7])
    text = "power,pump\n600,on\n"
    found = read_later(tmp_path, in_kw, text, unit=(("power", "W"),))
    assert found == ([pytest.approx(0.6)], [])


def test_the_option_for_the_unit_overrules_earlier_files(tmp_path):
    schema = Schema(columns=("room (°C)",), target="pump", classes=("off", "on"))
    known = after(write(tmp_path, "room,pump\n68 °F,on\n77 °F,off\n")).known
    text = "room,pump\n20,on\n"
    assert read_later(tmp_path, (schema, known), text)[0] == [pytest.approx(-20 / 3)]
    assert read_later(tmp_path, (schema, known), text, unit=(("room", "°C"),)) == ([20], [])


def test_a_duration_is_converted_to_the_unit_of_numbers_that_a_model_has_learnt(tmp_path):
    learnt = learnt_from(tmp_path, "run (min)", [30, 45.2, 12, 80, 20, 61])
    found, notes = read_later(tmp_path, learnt, "run (min),pump\n0:45:12,on\n")
    assert found == [pytest.approx(45.2)]
    assert not notes


def test_models_of_earlier_releases_have_learnt_durations_in_seconds(tmp_path):
    """They name no unit, whatever the column's name says."""
    schema = Schema(columns=("run (min)",), target="pump", classes=("off", "on"))
    text = "run (min),pump\n0:45:12,on\n"
    assert read_later(tmp_path, (schema, PLAIN.known), text) == ([2712], [])


def test_a_duration_in_a_column_without_a_unit_is_reported(tmp_path):
    learnt = learnt_from(tmp_path, "run", [30, 45.2, 12, 80, 20, 61])
    text = "run,pump\n0:45:12,on\n"
    (note,) = read_later(tmp_path, learnt, text)[1]
    assert "--unit run=UNIT" in note
    found = read_later(tmp_path, learnt, text, unit=(("run", "min"),))
    assert found == ([pytest.approx(45.2)], [])


def test_a_guess_about_the_first_mark_is_reported_with_its_option(tmp_path):
    rows = "".join(f"{i % 7 + 1};{i % 5};{'on' if i % 2 else 'off'}\n" for i in range(20))
    path = write(tmp_path, "flow;step;pump\n" + rows, "first.csv")
    schema = infer_schema(path, "pump")
    learnt = schema, read_for_training(path, task_of(schema), PLAIN)[1]
    text = "flow;step;pump\n7.881;3;on\n"
    (note,) = read_later(tmp_path, learnt, text)[1]
    assert "--decimal" in note
    for decimal, value in [(".", pytest.approx(7.881)), (",", 7881)]:
        assert read_later(tmp_path, learnt, text, decimal=decimal) == ([value], [])


def test_the_option_for_missing_readings_replaces_the_search_for_codes(tmp_path):
    learnt = learnt_from(tmp_path, "room", [20, 21.5, 22, -127, 19, 23] * 5)
    text = "room,pump\n-127,on\n-50,on\n20,on\n"
    found = read_later(tmp_path, learnt, text, missing=(("room", "-50"),))[0]
    assert [found[0], found[2]] == [-127, 20]
    assert 19 <= found[1] <= 23
    assert read_later(tmp_path, learnt, text, missing=(("room", ""),))[0] == [-127, -50, 20]
    both = (("room", "-50"), ("Room", "-127"))
    assert all(19 <= each <= 23 for each in read_later(tmp_path, learnt, text, missing=both)[0])


def test_a_new_file_is_described_with_the_option_for_missing_readings(tmp_path):
    path = write(tmp_path, "room,cold\n" + "20,1\n21,2\n22,3\n" * 5 + "2e8,-127\n-2e8,2\n")
    given = FileFormat(missing=(("room", "2e8"), ("room", "-2e8"), ("cold", "")))
    assert [each.missing.sum() for each in open_file(path, given).columns] == [2, 0]


def test_the_option_for_the_header_selects_its_line(tmp_path):
    path = write(tmp_path, "a,b\nleft,right\n1,2\n3,4\n")
    for line, names in [(1, ("a", "b")), (2, ("left", "right"))]:
        assert table(path, FileFormat(header=line)).names == names


def test_numbers_beyond_all_that_a_model_has_learnt_are_reported(tmp_path):
    cells = [101.325, 99.5, 100.25, 102.125, 98.75, 101.5] * 5
    path = write(tmp_path, "press;pump\n" + "".join(f"{c};{c > 100}\n" for c in cells))
    schema = infer_schema(path, "pump")
    rows, known, _ = read_for_training(path, task_of(schema), PLAIN)
    scale = own_scale("feature", rows)
    for cell, notes in [("101,325", 1), ("101.325", 0)]:
        later = write(tmp_path, f"press;pump\n{cell};True\n", "later.csv")
        found = read_inputs(later, schema, PLAIN.after(known), scale).notes
        assert len(found) == notes
        assert all("--decimal" in note for note in found)


@pytest.mark.parametrize(("usual", "far"), [(20, "91.3"), (10_132_500, "10139999.5")])
def test_a_reading_that_is_far_from_all_others_is_named_as_in_its_file(tmp_path, usual, far):
    rows = "\n".join(f"{usual + n % 7};{n % 2}" for n in range(60))
    path = write(tmp_path, f"press;pump\n{rows}\n")
    schema = infer_schema(path, "pump")
    scale = own_scale("feature", read_for_training(path, task_of(schema), PLAIN)[0])
    later = write(tmp_path, f"press\n{far}\n", "later.csv")
    (note,) = read_inputs(later, schema, PLAIN, scale).notes
    assert note.startswith(f"press: {far} is far from all")


def test_a_blank_before_three_digits_shows_that_the_comma_is_the_decimal_mark(tmp_path):
    found = table(write(tmp_path, "press;pump\n1 019,741;on\n"))
    assert found.find("press").numbers().tolist() == [pytest.approx(1019.741)]
    assert not found.notes


def test_a_column_can_have_the_name_of_a_unit(tmp_path):
    text = "Time,Watt,Temp,Pump\ns,W,°C,\n1,487,20,on\n2,980,21,off\n"
    assert table(write(tmp_path, text)).names == ("Time", "Watt", "Temp", "Pump")


def test_a_duration_with_one_colon_is_reported_unless_its_unit_is_known(tmp_path):
    learnt = learnt_from(tmp_path, "run", ["0:45:10", "0:12:00", "1:20:00", "0:30:00"] * 5)
    text = "run,pump\n35:52,on\n"
    found, (note,) = read_later(tmp_path, learnt, text)
    assert found == [35 * 3600 + 52 * 60]
    assert "--unit run=min" in note
    assert read_later(tmp_path, learnt, text, unit=(("run", "min"),)) == ([35 * 60 + 52], [])
    named = text.replace("run", "run (min)")
    assert read_later(tmp_path, learnt, named) == ([35 * 60 + 52], [])


def test_numbers_in_a_column_of_texts_are_reported(tmp_path):
    schema, known = learnt_from(tmp_path, "mode", ["eco", "fast", "off", "eco"] * 5)
    later = write(tmp_path, "mode,pump\n2,on\n", "later.csv")
    (note,) = read_inputs(later, schema, PLAIN.after(known), None).notes
    assert "does not know" in note


@pytest.mark.parametrize("later", ["02.03.2026 20:51", "02.03.2026;20:51", "2026-03-02T19:51:00Z"])
def test_the_time_of_a_single_row_is_read_whatever_the_first_file_had(tmp_path, later):
    days = [dt.datetime(2026, 3, 20) + dt.timedelta(hours=7 * n) for n in range(20)]
    rows = [f"{day:%m/%d/%Y %H:%M};{n % 5}.5;{n % 2}\n" for n, day in enumerate(days)]
    path = write(tmp_path, "time;x;ok\n" + "".join(rows), "first.csv")
    schema = propose_schema(path, ("ok",), choices=Choices(clock=("day", "year"))).schema
    known = read_for_training(path, task_of(schema), FileFormat(time_zone="Europe/Berlin"))[1]
    text = f"{'date;clock' if ';' in later else 'time'};x;ok\n{later};1.5;1\n"
    found = read_inputs(write(tmp_path, text, "later.csv"), schema, PLAIN.after(known), None)
    (streamed,) = stream_rows(iter(text.splitlines(True)), "pipe", schema, PLAIN.after(known), None)
    assert streamed[1].tolist() == found.values[0].tolist()
    day, year = 2 * np.pi * (20 + 51 / 60) / 24, 2 * np.pi * 60.87 / 365.24
    circles = [np.sin(day), np.cos(day), np.sin(year), np.cos(year)]
    assert found.values[0, 1:] == pytest.approx(circles, abs=0.02)


def test_a_time_without_a_date_does_not_tell_the_time_of_the_year(tmp_path):
    path = write(tmp_path, "time;x;ok\n2026-03-01 10:00;1;a\n2026-03-02 11:00;2;b\n")
    schema = propose_schema(path, ("ok",), choices=Choices(clock=("year",))).schema
    with pytest.raises(DataError, match="without a date"):
        read_inputs(write(tmp_path, "time;x\n10:00;1\n"), schema, PLAIN, None)


@pytest.mark.parametrize(
    ("later", "notes"),
    [("temp (cellar)", 1), ("temp [Hall]", 0), ("temp", 0), ("other (cellar)", 0)],
)
def test_a_column_of_another_sensor_is_reported(tmp_path, later, notes):
    learnt = learnt_from(tmp_path, "temp (hall)", [20, 21.5, 22, 18.5, 19, 23])
    mapped = (("temp (hall)", later),) if later.startswith("other") else ()
    found = read_later(tmp_path, learnt, f"{later},pump\n20.5,on\n", columns=mapped)[1]
    assert len(found) == notes
    assert all("--columns" in note for note in found)


@pytest.mark.parametrize("names", [("power", "power (kW)"), ("power (kW)", "power")])
def test_files_of_a_folder_without_the_unit_of_others_are_reported(tmp_path, names):
    for number, name in enumerate(names):
        write(tmp_path, f"{name},pump\n1.5,on\n0.5,off\n", f"{number}.csv")
    assert any("kW" in note for note in doubts(table(tmp_path).notes))


def test_an_option_names_the_units_of_file_and_model_if_neither_does(tmp_path):
    schema = Schema(columns=("pressure",), target="y", classes=("off", "on"))
    path = tmp_path / "b.csv"
    path.write_text("pressure,y\n43.5114,on\n")
    given = FileFormat(unit=(("pressure", "psi:bar"),))
    examples = task_of(schema).builder.read_examples(path, given=given)
    assert examples.dataset.features == pytest.approx(np.array([[3.0]]), rel=1e-4)
    assert not doubts(examples.dataset.notes)


@pytest.mark.parametrize("unit", ["psi:metres", "psi:°C", "psi:bar:Pa"])
def test_units_of_different_quantities_are_refused(unit):
    with pytest.raises(ConfigError, match="unit pressure="):
        FileFormat(unit=(("pressure", unit),))


def test_the_option_for_the_unit_also_takes_the_name_that_the_model_has(tmp_path):
    schema = Schema(columns=("room (°C)",), target="pump", classes=("off", "on"))
    known = after(write(tmp_path, "here,pump\n68 °F,on\n77 °F,off\n")).known
    options = {"columns": (("room (°C)", "here"),), "unit": (("room (°C)", "°F"),)}
    found = read_later(tmp_path, (schema, known), "here,pump\n59,on\n", **options)
    assert found == ([pytest.approx(15)], [])
