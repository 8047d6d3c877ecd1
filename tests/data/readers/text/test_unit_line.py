"""A line of units below or above the names counts like units in the names."""

import pytest

from gossipfl.data.cursors.cursor import Cursor, Query
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.reader import read_text
from gossipfl.data.streaming.stream import stream_rows
from gossipfl.tasks.reading import infer_schema, read

TOA5 = '"TOA5","hall","CR1000"\n"x","temp","power"\n"","{}","kW"\n"Smp","Min","Avg"\n'
HEADERS = TOA5, "x,temp,power\n,{},kW\n", "x,temp,power\n,[{}],[kW]\n", ",{},kW\nx,temp,power\n"
CELSIUS = [row % 7 * 5 for row in range(300)]


def section(header, unit, rows=300):
    temps = [each * 1.8 + 32 if "F" in unit else each for each in CELSIUS[:rows]]
    lines = (f"{row % 5},{temp:.1f},{row % 11}.5\n" for row, temp in enumerate(temps))
    return header.format(unit) + "".join(lines)


def write(path, *parts):
    path.write_text("".join(parts), encoding="utf-8")
    return path


@pytest.mark.long
@pytest.mark.parametrize("header", HEADERS)
@pytest.mark.parametrize("unit", ["°F", "Deg F"])
def test_a_file_and_a_stream_are_converted_to_the_unit_of_the_model(tmp_path, header, unit):
    schema = infer_schema(write(tmp_path / "a.csv", section(header, "°C")), "power")
    assert (schema.columns, schema.units) == (("x", "temp"), ("kW",))
    later = section(header, unit)
    features = read(write(tmp_path / "b.csv", later), schema=schema).features
    assert features[:, 1] == pytest.approx(CELSIUS, abs=1e-3)
    for ready in 0, 50:
        again = section(header.replace('"hall"', '"hall","east"'), "°C")
        lines = iter((later + again).splitlines(keepends=True))
        rows = stream_rows(lines, "pipe", schema, PLAIN, None, ready)
        assert [row[1] for _, row, *_ in rows] == pytest.approx(CELSIUS * 2, abs=1e-3)


@pytest.mark.parametrize("header", HEADERS)
@pytest.mark.parametrize("rows", [10, 300])
def test_a_repeated_header_can_change_a_unit(tmp_path, header, rows):
    path = write(tmp_path / "a.csv", section(header, "°C", rows), section(header, "°F"))
    table = read_text(path, Selection(target="power"))
    assert [each.measured_in for each in table.columns] == ["", "°C", "kW"]
    assert table.column("temp").numbers() == pytest.approx(CELSIUS[:rows] + CELSIUS, abs=1e-3)


def test_appended_rows_have_the_unit_of_the_last_header(tmp_path):
    parts = [section(HEADERS[1], "°C")]
    cursor = Cursor(write(tmp_path / "a.csv", *parts))
    query = Query(Selection(target="power"), PLAIN)
    cursor.read(query)
    for part in "x,temp,power\n", ",°F,kW\n", "1,68,2\n":
        parts.append(part)
        write(cursor.path, *parts)
        temp = cursor.read(query).table.column("temp")
    assert (temp.measured_in, temp.numbers()[-1]) == ("°F", 68)


def test_a_line_of_statistics_has_no_minutes(tmp_path):
    path = write(tmp_path / "a.csv", section("x,temp,power\nAvg,{},Max\n", "Min"))
    assert not any(each.measured_in for each in read_text(path, Selection()).columns)


def test_options_keep_their_meaning_and_a_contradiction_is_reported(tmp_path):
    path = write(tmp_path / "a.csv", section(TOA5, "°F"))
    given = FileFormat(unit=(("temp", "°C"), ("power", "0.001")))
    table = read_text(path, Selection(target="power"), given)
    assert [each.measured_in for each in table.columns] == ["", "°C", ""]
    assert table.notes == (
        "temp: is taken for °C, as --unit says, but the file states °F; "
        "--unit 'temp=°F:°C' converts it",
    )


@pytest.mark.parametrize("second", ["colour,size,fit", "fit,size,colour"])
def test_a_row_of_words_below_a_repeated_header_is_no_line_of_units(tmp_path, second):
    rows = "red,L,fits\nblue,XL,loose\ngreen,S,tight\n" * 100
    path = write(tmp_path / "a.csv", "colour,size,fit\n", rows, f"{second}\n", rows)
    table = read_text(path, Selection())
    assert len(table.lines) == 600
    assert table.column("size").words == ("L", "S", "XL")


@pytest.mark.parametrize(
    ("heading", "units"),
    [
        ("Roof\n,V,kW\nx,left,right\n", ["", "V", "kW"]),
        ("x,left,right\n,mains,inverter\n,V,kW\n", ["", "V", "kW"]),
        ("Unit,V,kW\nx,left,right\n", ["", "V", "kW"]),
        ("Horizontal Units,s,s\nx,left,right\n", ["", "", ""]),
        (",A,C\nx,left,right\n", ["", "", ""]),
        ("Station,Bath,W\nx,left,right\n", ["", "", ""]),
    ],
)
def test_other_lines_of_the_heading_count_if_they_clearly_have_units(tmp_path, heading, units):
    table = read_text(write(tmp_path / "a.csv", section(heading, "")), Selection(target="x"))
    assert [each.measured_in for each in table.columns] == units
