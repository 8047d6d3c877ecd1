"""Files in the formats of loggers, spreadsheets and home automation."""

import os

import attrs
import numpy as np
import pytest

from gossipfl.data.format import FileFormat
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.reader import begin_text
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.opening import open_file, survey_file
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError
from gossipfl.tasks.reading import infer_schema, propose_schema, read, read_inputs

ROWS = [(20.5, 40, "no"), (21.5, 45, "yes"), (19.0, 50, "no"), (22.0, 41, "yes")]
HEADER = "temp,humidity,door\n"
PLAIN = HEADER + "".join(f"{t},{h},{door}\n" for t, h, door in ROWS)


@pytest.fixture
def put(tmp_path):
    def write(text, name="readings.csv", encoding="utf-8"):
        path = tmp_path / name
        path.write_bytes(text if isinstance(text, bytes) else text.encode(encoding))
        return path

    return write


def table(path, target="door", **settings):
    """(inputs of all rows, labels or values), read with the schema inferred from the file."""
    given = FileFormat(**settings)
    schema = propose_schema(path, (target,), given=given).schema
    found = read(path, schema=schema, given=given)
    if not schema.classes:
        return found.features.tolist(), found.targets[:, 0].tolist()
    return found.features.tolist(), [schema.classes[i] for i in found.targets]


SAME = {
    "as it is": PLAIN,
    "semicolons and decimal commas": PLAIN.replace(",", ";").replace(".", ","),
    "tabs": PLAIN.replace(",", "\t"),
    "bars": PLAIN.replace(",", "|"),
    "blanks": PLAIN.replace(",", "   "),
    "a separator at each end": PLAIN.replace("\n", ",\n"),
    "a separator at the end of rows alone": HEADER + PLAIN[len(HEADER) :].replace("\n", ",\n"),
    "separator named by sep=": "sep=;\n" + PLAIN.replace(",", ";"),
    "lines of an inverter above": "sep=;\nVersion 1|Tool X\n\n;SN: 211;SN: 211;a\n;211;211;7\n"
    + ";temp;humidity;door\n;Analog;Analog;Digital\ndd.MM.yyyy HH:mm;°C;%;\n"
    + "".join(f"01.03.2025 0{n}:00;{t};{h};{door}\n" for n, (t, h, door) in enumerate(ROWS)),
    "titles above": "Weather station 7,,\nfrom 1 March\n\n" + PLAIN,
    "comments above": "# station: 7\n# place: hall\n" + PLAIN,
    "a header behind a comment sign": "# " + PLAIN,
    "units below the names": PLAIN.replace(HEADER, HEADER + "°C,%,\n"),
    "units in the cells": PLAIN.replace(".5,", ".5 °C,").replace(".0,", ".0 °C,"),
    "a header that comes again": PLAIN + HEADER,
    "blank lines and rows of empty cells": PLAIN.replace("21.5", "\n,,\n21.5"),
    "line ends of old Macs": PLAIN.replace("\n", "\r"),
    "line ends of Windows": PLAIN.replace("\n", "\r\n"),
    "a last line that was cut off": PLAIN + "23.",
    "zeros behind the end": PLAIN + "\0" * 40,
    "quotes": "".join(
        ",".join(f'"{cell}"' for cell in line.split(",")) + "\n" for line in PLAIN.splitlines()
    ),
    "a row number without a name": "".join(
        f"{'' if n == 0 else n},{line}\n" for n, line in enumerate(PLAIN.splitlines())
    ),
    "names of rows, as R writes them": "".join(
        line + "\n" if n == 0 else f'"{n}",{line}\n' for n, line in enumerate(PLAIN.splitlines())
    ),
    "a table by R, with blanks and quotes": "".join(
        f'"{n}" '.removeprefix('"0" ') + " ".join(f'"{cell}"' for cell in line.split(",")) + "\n"
        for n, line in enumerate(PLAIN.splitlines())
    ),
    "names over two lines": "indoors,indoors,hall\n" + PLAIN,
    "commas between the names, blanks between the cells": HEADER
    + PLAIN[len(HEADER) :].replace(",", "  "),
    "a name for a column that most rows leave out": PLAIN.replace("door\n", "door,serial\n"),
    "another table above": "room,area,windows,doors,floor\nhall,12,1,2,0\n\n" + PLAIN,
    "another table below": PLAIN + "\nsensor,lowest\ntemp,19.0\nhumidity,40\n",
    "JSON lines": "".join(
        f'{{"temp": {t}, "air": {{"humidity": {h}}}, "door": "{door}"}}\n' for t, h, door in ROWS
    ),
    "pairs of names and values": "ready\n"
    + "".join(f"temp:{t},humidity:{h},door:{door}\n" for t, h, door in ROWS),
}


CHANGED = "humidity,temp,light,door\n" + "".join(f"{h},{t},7,{door}\n" for t, h, door in ROWS)


@pytest.mark.parametrize(("rows", "cut_off"), [(1, ""), (50, "21.5,4"), (300, "21.5,4")])
def test_a_later_header_names_the_columns_of_the_rows_below_it(put, rows, cut_off):
    first = "19.5,42,yes\n" * rows
    features, doors = table(put(HEADER + first + "# restart\n" + cut_off + CHANGED))
    assert features == [[19.5, 42]] * rows + [[t, h] for t, h, _ in ROWS]
    assert doors == ["yes"] * rows + [door for _, _, door in ROWS]


@pytest.mark.parametrize("form", SAME)
def test_the_same_table_is_read_from_every_format(put, form):
    features, doors = table(put(SAME[form]))
    assert features == [[t, h] for t, h, _ in ROWS]
    assert doors == [door for _, _, door in ROWS]


def test_a_header_of_two_lines_gives_unique_names(put):
    text = "\tTemp\tHi\tLow\nTime\tOut\tTemp\tTemp\n07:00\t20\t21\t19\n07:10\t22\t23\t21\n"
    names = [finding.name for finding in survey_file(put(text))]
    assert names == ["Time", "Temp Out", "Hi Temp", "Low Temp"]


def test_repeated_names_are_prefixed_with_their_group(put):
    text = (
        ";Küche;;Bad;;\nZeit;Temp;Hum;Temp;Hum;Tür\n07:00;20;40;22;38;auf\n07:10;21;41;23;39;zu\n"
    )
    names = [finding.name for finding in survey_file(put(text))]
    assert names == ["Zeit", "Küche Temp", "Küche Hum", "Bad Temp", "Bad Hum", "Tür"]


def test_names_can_contain_blanks_in_files_with_a_tab_at_each_line_end(put):
    text = "Time\tHeart rate\tActive\t\n07:00\t61 bpm\tyes\t\n07:01\t64 bpm\tno\t\n"
    assert [f.name for f in survey_file(put(text))] == ["Time", "Heart rate", "Active", ""]


def test_cells_in_quotes_can_contain_line_ends(put):
    text = 'temp,"hum\n(%)",door\n20,40,"still\nopen"\n21,41,shut\n22,42,shut\n'
    schema = infer_schema(put(text), "door")
    assert (schema.columns, schema.classes) == (("temp", "hum (%)"), ("shut", "still open"))
    assert len(read(put(text), schema=schema)) == 3


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "cp1252"])
def test_common_encodings_are_recognised(put, encoding):
    text = "wärme,raum\n20,Küche\n21,Büro\n22,Küche\n"
    assert table(put(text, encoding=encoding), "raum") == (
        [[20], [21], [22]],
        ["Küche", "Büro", "Küche"],
    )


def test_composed_and_decomposed_letters_are_equal(put):
    schema = infer_schema(put("wärme,raum\n20,Küche\n21,Büro\n"), "raum")
    decomposed = "wa\u0308rme,raum\n20,Ku\u0308che\n"
    assert read(put(decomposed), schema=schema).targets.tolist() == [1]


@pytest.mark.parametrize(
    ("cells", "numbers"),
    [
        (["1.234,5", "87", "-2,5"], [1234.5, 87, -2.5]),
        (["1'234.5", "87.25", "2.5"], [1234.5, 87.25, 2.5]),
        (["\u22122.5", "1 234.5", "3e2"], [-2.5, 1234.5, 300]),
        (["21.5 °C", "22°C", "71.6 °F"], [21.5, 22, 22]),
        (["5 kWh", "500 Wh", "1 kWh"], [5, 0.5, 1]),
    ],
)
def test_numbers_can_have_separators_and_units(put, cells, numbers):
    rows = "".join(f"{cell};{i % 2}\n" for i, cell in enumerate(cells))
    features, _ = table(put("x;y\n" + rows), "y")
    np.testing.assert_allclose(np.array(features)[:, 0], numbers, rtol=1e-6)


@pytest.mark.parametrize(("mark", "separator"), [(".", ";"), (",", ";"), (".", "\t")])
def test_numbers_above_999_show_that_a_mark_separates_thousands(put, mark, separator):
    watts = [284, 997, 316, 1002, 1046, 12345, 97]
    cells = [f"{watt:,}".replace(",", mark) for watt in watts]
    lines = [f"{cell}{separator}{'yes' if n % 2 else 'no'}" for n, cell in enumerate(cells)]
    path = put("\n".join([f"watt{separator}door", *lines]) + "\n")
    assert table(path)[0] == [[watt] for watt in watts]


@pytest.mark.parametrize(
    ("names", "cells"),
    [
        ("Year,Month,Day,Hour,Minute", "2025,3,{day},{hour},0"),
        ("Fecha,Hora", "{day:02}/03/2025,{hour}"),
        ("Date,Hour Ending", "2025-03-{day:02},{hour}"),
    ],
)
def test_the_parts_of_a_date_can_be_in_several_columns(put, names, cells):
    hours = [(day, hour) for day in (27, 28) for hour in range(1, 25)]
    rows = [f"{cells.format(day=d, hour=h)},{d + h / 100}\n" for d, h in reversed(hours)]
    path = put(f"{names},power\n" + "".join(rows))
    windowing = Windowing(length=24, horizon=1)
    found = propose_schema(path, ("power",), windowing).examples
    assert found.timeline.starts.tolist() == [0]
    assert found.dataset.targets[:, 0].tolist() == pytest.approx(
        [28 + h / 100 for h in range(1, 25)]
    )


@pytest.mark.long
@pytest.mark.parametrize("separator", [",", ";", "\t", "|"])
@pytest.mark.parametrize("target", ["door", "x1", "Set Temp"])
@pytest.mark.parametrize(
    "row",
    [
        "{flag}~{number}~{number}~{day} {hour}",
        "{number}~{number}~{unix}",
        "{day} {hour}~{word}~{number}~7",
        "{day}~{hour}~{number}~{number}",
        "~".join(["{number}"] * 40),
    ],
)
def test_a_proposed_header_works_as_the_first_line(put, row, target, separator):
    mark = "," if separator == ";" else "."
    rows = [
        row.format(
            flag=n // 7 % 2,
            number=f"{20 + n % 9}{mark}{n % 7}",
            unix=1_772_400_000 + 600 * n,
            day=f"2026-03-{1 + n // 24:02}",
            hour=f"{n % 24:02}:00",
            word=("off", "idle", "busy")[n // 5 % 3],
        ).replace("~", separator)
        for n in range(100)
    ]
    text = "\n".join(rows) + "\n"
    with pytest.raises(DataError, match="put a first line such as") as refused:
        infer_schema(put(text), target)
    header = str(refused.value).split("such as ")[1]
    assert len(propose_schema(put(f"{header}\n{text}"), (target,)).examples.dataset) == 100


@pytest.mark.parametrize(
    ("row", "header"), [("20.5,40", "temp,hum"), ("20.5,40,no", "temp,hum,door")]
)
def test_the_header_that_is_proposed_for_a_model_has_its_names(put, row, header):
    schema = infer_schema(put("temp,hum,door\n20,40,no\n21,41,yes\n"), "door")
    text = f"2026-03-04 10:00,{row}\n2026-03-04 10:10,{row.replace('20.5', '20.6')}\n"
    with pytest.raises(DataError, match=f"such as time,{header}$"):
        read_inputs(put(text), schema, FileFormat(), None)


def test_missing_readings_are_filled_with_the_rounded_mean_and_marked(put):
    rows = "1,5,a\n,6,b\n3,unavailable,a\n5,7,b\n4,8,a\n"
    features, _ = table(put("x,z,y\n" + rows), "y")
    assert features == [[1, 0, 5, 0], [3.25, 1, 6, 0], [3, 0, 6.5, 1], [5, 0, 7, 0], [4, 0, 8, 0]]


def test_a_stored_model_keeps_its_zeros_for_missing_and_unknown_texts(put):
    schema = infer_schema(put("x,room,y\n18,hall,0\n19,bath,1\n25,hall,0\n21,bath,1\n"), "y")
    number, text = schema.recipe
    stored = attrs.evolve(schema, recipe=(number, attrs.evolve(text, fill=0.0)))
    found = read(put("x,room,y\n20,,0\n30,attic,1\n31,bath,1\n"), schema=stored)
    assert found.features.tolist() == [[20, 0, 0], [30, 0, 0], [31, 1, 0]]


def test_missing_readings_of_a_device_are_filled_with_the_mean_of_the_schema(put):
    schema = infer_schema(put("x,room,y\n18,hall,0\n19,bath,1\n25,hall,0\n21,bath,1\n"), "y")
    found = read(put("x,room,y\n,hall,0\n30,attic,1\n31,bath,1\n"), schema=schema)
    assert found.features.tolist() == [[20.75, 0, 1], [30, 0.5, 0.5], [31, 1, 0]]
    assert found.notes == ("room: 1 row with a value that the model does not know: 'attic'",)


def test_a_number_far_from_all_others_is_a_missing_reading(put):
    cells = [*np.linspace(0, 3, 20).round(2), -9999, 999.5]
    rows = "".join(f"{cell},{i % 2},{i % 3}\n" for i, cell in enumerate(cells))
    proposal = propose_schema(put("x,a,y\n" + rows), ("y",))
    (x, *_) = proposal.findings
    assert x.column.missing.sum() == 1
    (note,) = proposal.examples.dataset.notes
    assert note.startswith("x: -9999 in 1 row taken for missing")


@pytest.mark.parametrize(
    ("labels", "classes"),
    [
        (["1.0", "2.0", "4.0"], ("1", "2", "4")),
        (["Yes", "yes", "no"], ("no", "yes")),
        (["on", "unavailable", "off"], ("off", "on")),
        (["3.2", "3.1", ""], ()),
        ([str(430 + 13 * i) for i in range(31)], ()),
        ([str(i % 26) for i in range(200)], tuple(map(str, range(26)))),
    ],
)
def test_the_labels_decide_between_classes_and_values(put, labels, classes):
    rows = "".join(f"{i % 7},{label}\n" for i, label in enumerate(labels * 2))
    assert infer_schema(put("x,what\n" + rows), "what").classes == classes


def test_labels_with_the_same_meaning_are_one_class(put):
    schema = infer_schema(put(PLAIN), "door")
    said = put(HEADER + "1,2,off\n1,2,TRUE\n1,2,1\n1,2,0.0\n")
    assert read(said, schema=schema).targets.tolist() == [0, 1, 1, 0]
    schema = infer_schema(put("x,door\n1,open\n2,shut\n"), "door")
    with pytest.raises(DataError, match=r"0 and 1 are no class of this model \(open, shut\)"):
        read(put("x,door\n1,0\n2,1\n"), schema=schema)
    given = FileFormat(labels=(("0", "shut"), ("1", "open")))
    assert read(put("x,door\n1,0\n2,1\n"), schema=schema, given=given).targets.tolist() == [1, 0]


def test_the_median_for_missing_readings_is_in_the_unit_of_the_cluster(put):
    path = put("air (kPa),b,y\n,1.5,0\n" + "290,1.5,0\n310,2.5,1\n" * 20)
    schema = propose_schema(path, ("y",), choices=Choices(units={"air": "bar"})).schema
    np.testing.assert_allclose(read(path, schema=schema).features[:2, 0], [3.0, 2.9])


def test_rows_of_other_classes_are_counted_unless_the_device_ignores_them(put):
    schema = infer_schema(put("x,door\n1,open\n2,shut\n"), "door")
    rows = put("x,door\n1,open\n" + "3,ajar\n" * 5 + "4,test\n")
    assert read(rows, schema=schema).unknown == {"ajar": 5, "test": 1}
    given = FileFormat(labels=(("test", ""),))
    assert read(rows, schema=schema, given=given).unknown == {"ajar": 5}


def test_a_device_can_have_other_column_names(put):
    schema = infer_schema(put(PLAIN), "door")
    own = put("Außentemperatur (°F);Humidity;Tür\n68,0;40;no\n70,7;45;yes\n")
    with pytest.raises(DataError, match=r"no column 'door', 'temp' among .*--columns"):
        read(own, schema=schema)
    given = FileFormat(columns=(("temp", "Außentemperatur (°F)"), ("door", "Tür")))
    np.testing.assert_allclose(read(own, schema=schema, given=given).features[:, 0], [68, 70.7])


def test_a_column_in_another_unit_is_converted(put):
    schema = infer_schema(put("hall (°C),y\n20,0\n25,1\n20,0\n"), "y")
    found = read(put("Hall (°F),y\n68,0\n77,1\n"), schema=schema)
    np.testing.assert_allclose(found.features, [[20], [25]], rtol=1e-6)


@pytest.mark.parametrize(
    ("cluster", "device", "columns"),
    [
        ("power (W)\n950\n1200\n", "power (kW)\n0.95\n1.2\n", ()),
        ("power\n950 W\n1.2 kW\n", "power\n0.95 kW\n1200 W\n", ()),
        ("power (W)\n950\n1200\n", "Leistung\n0,95 kW\n1,2 kW\n", [("Power", "leistung")]),
    ],
)
def test_values_to_predict_are_converted_to_the_unit_of_the_cluster(put, cluster, device, columns):
    def beside(text):
        head, *rows = text.splitlines()
        return "\n".join([f"{head};temp", *(f"{row};{n}" for n, row in enumerate(rows))]) + "\n"

    choices = Choices(predict="value")
    schema = propose_schema(put(beside(cluster)), ("power",), choices=choices).schema
    given = FileFormat(columns=tuple(columns))
    found = read(put(beside(device), "device.csv"), schema=schema, given=given)
    assert found.targets[:, 0].tolist() == pytest.approx([950, 1200])


@pytest.mark.parametrize(
    "times",
    [
        ["1740985200", "1740985800", "1740986400"],
        ["1740985200000", "1740985800000", "1740986400000"],
        ["2025-03-03T07:00:00Z", "2025-03-03T08:10:00+01:00", "2025-03-03 07:20:00 UTC"],
        ["2025-03-03 07:00", "2025-03-03 07:10", "2025-03-03 07:20"],
        ["03.03.2025 07:00", "03.03.2025 07:10", "03.03.2025 07:20"],
        ["3/13/25 7:00 AM", "3/13/25 7:10 AM", "3/13/25 7:20 AM"],
        ["Mar 3, 2025 07:00", "Mar 3, 2025 07:10", "Mar 3, 2025 07:20"],
        ["20250303T070000", "20250303T071000", "20250303T072000"],
    ],
)
def test_rows_are_sorted_by_time(put, times):
    rows = [f'"{time}",{i},{i % 2}\n' for i, time in enumerate(times)]
    proposal = propose_schema(put("when,x,y\n" + "".join(reversed(rows))), ("y",))
    assert proposal.examples.dataset.features.tolist() == [[0], [1], [2]]
    assert np.diff(proposal.examples.timeline.times).tolist() == [600, 600]


def test_an_ambiguous_date_needs_the_option_day_first(put):
    path = put("when,x,y\n03/04/2025,1,0\n04/03/2025,2,1\n03/04/2025,3,0\n")
    with pytest.raises(DataError, match="3/4/2025 can be a day in two months; say --day-first"):
        infer_schema(path, "y")
    assert table(path, "y", day_first=True)[0] == [[2], [1], [3]]


@pytest.mark.parametrize(
    ("text", "day"),
    [("10/11/2025", "2025-11-10"), ("11/10/2025", "2025-11-10"), ("11.10.2025", "2025-10-11")],
)
def test_a_single_ambiguous_day_is_the_most_recent_one_before_the_file_was_written(put, text, day):
    path = put(f"when,x,y\n{text} 8:00,1,0\n{text} 9:00,2,1\n")
    os.utime(path, (1762873200, 1762873200))  # 2025-11-11
    given = FileFormat(time_zone="UTC")
    times = propose_schema(path, ("y",), given=given).examples.timeline.times
    assert str(np.datetime64(int(times[0]), "s")) == f"{day}T08:00:00"


def test_windows_and_forecasts_do_not_cross_a_pause(put):
    times = [*range(0, 100, 10), *range(5000, 5100, 10)]
    rows = [f"{time},{i}\n" for i, time in enumerate(times)]
    path = put("time,load\n" + "".join(reversed(rows)))
    windowing = Windowing(length=3, stride=3, horizon=1)
    schema = propose_schema(path, ("load",), windowing).schema
    found = read(path, schema=schema)
    assert found.features[:, 0].tolist() == [0, 3, 6, 10, 13, 16]
    assert found.targets[:, 0].tolist() == [3, 6, 9, 13, 16, 19]


def test_rows_in_two_exports_count_once(put, tmp_path):
    rows = [f"{1740985200 + 600 * i},{20 + i % 5},{i % 2}\n" for i in range(30)]
    put("time,x,y\n" + "".join(rows[:20]), "monday.csv")
    put("time,x,y\n" + "".join(rows[10:]), "tuesday.csv")
    proposal = propose_schema(tmp_path, ("y",))
    assert (proposal.rows, proposal.examples.timeline.repeated) == (30, 10)


def test_files_of_a_folder_are_converted_to_the_same_unit(put, tmp_path):
    put("power (W);door\n950;no\n1200;yes\n", "a.csv")
    put("power (kW);door\n0.8;no\n1.1;yes\n", "b.csv")
    put("power;door\n0.7 kW;no\n1300 W;yes\n", "c.csv")
    assert table(tmp_path)[0] == [[950], [1200], [800], [pytest.approx(1100)], [700], [1300]]


def test_the_first_days_of_successive_months_are_not_the_days_of_january(put):
    lines = [f"01/{n % 12 + 1:02}/{2023 + n // 12};{n % 7};{n % 5}.5" for n in range(30)]
    times = propose_schema(put("Month;a;y\n" + "\n".join(lines) + "\n"), ("y",)).examples.timeline
    assert str(times.times[13].astype("datetime64[s]")) == "2024-02-01T00:00:00"


def test_a_log_of_changes_is_resampled_at_regular_times(put):
    changes = [
        ("sensor.hall", "20.0", 10),
        ("light.hall", "off", 20),
        ("sensor.hall", "21.0", 610),
        ("light.hall", "on", 700),
        ("sensor.hall", "unavailable", 1100),
        ("sensor.hall", "22.0", 1300),
    ]
    rows = [
        f"{name},{state},2025-03-03T07:{s // 60:02}:{s % 60:02}.000Z\n"
        for name, state, s in changes
    ]
    path = put("entity_id,state,last_changed\n" + "".join(rows))
    proposal = propose_schema(path, ("light.hall",))
    assert proposal.schema.grid is not None
    assert proposal.schema.grid.step_s == 300
    (_, light, hall) = sorted(proposal.findings, key=lambda finding: finding.kind != "time")
    assert [hall.column.cell(i) for i in range(4)] == [20, 20, 21, None]
    assert [light.column.cell(i) for i in range(4)] == ["off", "off", "on", "on"]


@pytest.mark.parametrize("precision", ["ns", "rfc3339"])
def test_results_of_influxdb_for_several_sensors_are_one_log(put, precision):
    """Each result has its own header, and times that begin again."""
    units = {"%": "humidity,,5{}", "°C": "hall,,2{}", "climate": ",heat,"}
    lines = []
    for unit, cells in units.items():
        lines.append("name,time,entity_id,state,value")
        for i in range(4):
            times = {
                "ns": f"{1_741_849_200 + 300 * i}000000000",
                "rfc3339": f"2025-03-13T07:{5 * i:02}:00Z",
            }
            lines.append(f"{unit},{times[precision]},{cells.format(i % 2)}")
    proposal = propose_schema(put("\n".join(lines)), ("hall",))
    assert {each.column.name for each in proposal.findings} == {"time", "humidity", "hall"}
    assert proposal.schema.classes == ("20", "21")
    assert proposal.examples.dataset.features.ravel().tolist() == [50, 51, 50, 51]


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("21.0,40,shut\n21.1,41,open\n21.2,42,shut\n", "put a first line such as x0,x1,door"),
        (
            "7,Jogging,49105962326000,-0.7\n7,Walking,49106012326000,-0.4\n",
            "put a first line such as x0,door,time,x3",
        ),
        (
            "t,h,door\n21,5,40,no\n20,5,41,yes\n22,5,42,no\n",
            "3 names for rows of 4 cells; .*quotes",
        ),
        ("<!DOCTYPE html>\n<p>Bad, gateway</p>\n", "a web page, perhaps the error of a download"),
        (bytes(range(1, 32)) * 40, "binary data"),
        (b"SQLite format 3\0", "a database; export the table as CSV"),
        (b"\x1f\x8b\x08", "compressed; let its name end in .gz"),
    ],
)
def test_files_without_a_usable_table_are_refused_with_a_remedy(put, text, said):
    with pytest.raises(DataError, match=said):
        infer_schema(put(text), "door")


@pytest.mark.parametrize("name", ["power (kW)", "Außen Temp", "Temp, °C", "T"])
@pytest.mark.parametrize("cells", ["1.5\n0.2\n3", "1,5\n0,2\n3", "1.5"])
def test_the_name_of_a_single_column_is_not_divided(put, name, cells):
    (found,) = survey_file(put(f"{name}\n{cells}\n"))
    assert found.name == name
    assert found.column.numbers()[0] == 1.5


def test_a_single_row_below_several_lines_of_titles_is_found(put):
    titles = '"TOA5","CR1000"\n"TIME","Temp","Heater"\n"TS","Deg C",""\n"","Avg","Smp"\n'
    found = survey_file(put(titles + '"2026-03-03 07:00:00",21.5,"on"\n'))
    assert [each.name for each in found] == ["TIME", "Temp", "Heater"]
    assert found[1].column.cell(0) == 21.5


@pytest.mark.parametrize("more", ["", ",hum (%)"])
def test_numbers_below_a_header_with_another_unit_are_converted(put, more):
    cells = ",40" if more else ""
    text = f"temp (°C),x{more}\n20,1{cells}\n25,2{cells}\ntemp (°F),x{more}\n68,3{cells}\n"
    found = {each.name: each.column for each in survey_file(put(text))}
    assert list(found) == ["temp (°C)", "x", *filter(None, [more[1:]])]
    assert found["temp (°C)"].numbers().tolist() == pytest.approx([20, 25, 20])


def test_cells_without_the_unit_of_other_cells_are_reported(put):
    path = put("power,ok\n980,a\n1.2 kW,b\n")
    (note,) = open_file(path).notes
    assert note == "power: 980 is taken for kW, like other cells; write the unit into all cells"
    assert not open_file(put("power,ok\n980 W,a\n1.2 kW,b\n,a\n")).notes


def test_thousands_and_millions_of_displays_are_numbers(put):
    (found, _) = survey_file(put("views,ok\n980,a\n1.5k,b\n2.5M,a\n"))
    assert found.column.numbers().tolist() == [980, 1500, 2_500_000]


def test_a_second_header_among_few_rows_still_moves_the_columns(tmp_path):
    rows = "time,level,flow,state", "2026-09-21T15:20:00Z,400,0.5,a", "time,flow,level,state"
    (path := tmp_path / "log.csv").write_text(
        "\n".join([*rows, "2026-09-21T15:20:30Z,4.5,403,b\n"])
    )
    table, _ = begin_text(path, Selection(names=("level", "flow"), target="state"))
    assert [table.find(name).values.tolist() for name in ("level", "flow")] == [
        [400, 403],
        [0.5, 4.5],
    ]
