"""The kinds of columns that are recognised in a file, and which of them are inputs."""

import pytest

from gossipfl.data.format import FileFormat
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.opening import survey_file
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError
from gossipfl.tasks.reading import infer_schema, propose_schema, read


def kinds(path, name, cells):
    """The result for a column with this name and these cells."""
    path.write_text(f"{name};temp\n" + "".join(f"{c};{i % 7}.5\n" for i, c in enumerate(cells)))
    return next(finding for finding in survey_file(path) if finding.name == name)


@pytest.mark.parametrize(
    ("name", "cells"),
    [
        ("PLZ", ["10115", "01067", "80331"]),
        ("Zip Code", ["94103", "10001", "60601"]),
        ("Serial No.", ["40012345", "40012388", "40012301"]),
        ("deviceId", ["7", "3", "12"]),
        ("sensor_id", ["A17", "A18", "B3"]),
        ("Kundennummer", ["4711", "4712", "4700"]),
        ("badge", ["48151623", "48151777", "48150042"]),
        ("Employee No.", ["4815", "1623", "4200"]),
        ("Phone", ["+49 151 2345678", "+49 151 2345679", "+49 171 2345678"]),
    ],
)
def test_identifiers_are_not_inputs(tmp_path, name, cells):
    found = kinds(tmp_path / "readings.csv", name, cells * 10)
    assert (found.kind, found.is_input) == ("identifier", False)


@pytest.mark.parametrize(
    ("name", "cells", "kind"),
    [
        ("Vin", ["12", "13", "14"], "number"),
        ("Number of people", ["3", "4", "2"], "number"),
        ("sensor_id", ["kitchen", "hall", "bath"], "category"),
        ("price", ["EUR 12.5", "EUR 13", "EUR 11"], "number"),
        ("meter", ["MAC000131", "MAC000132", "MAC000133"], "category"),
        ("meter", ["1012345678901"] * 3, "constant"),
    ],
)
def test_quantities_and_categories_are_recognised(tmp_path, name, cells, kind):
    assert kinds(tmp_path / "readings.csv", name, cells * 10).kind == kind


def test_a_single_sensor_is_predicted_from_its_past(tmp_path):
    path = tmp_path / "readings.csv"
    path.write_text("time,temp\n" + "".join(f"{600 * i},{i % 9}.5\n" for i in range(300)))
    with pytest.raises(DataError, match="--window 24 --horizon 1 forecasts it"):
        infer_schema(path, "temp")
    proposal = propose_schema(path, ("temp",), Windowing(length=24, stride=1, horizon=1))
    assert len(proposal.examples.dataset) == 276


def test_durations_are_inputs_and_a_second_column_of_times_is_not(tmp_path):
    path = tmp_path / "runs.csv"
    rows = [
        f"2025-03-{day} {day}:12:44,{day - 1:02}:12:44,00:{17 * day % 60:02}:{day},{day % 2}\n"
        for day in range(10, 24)
    ]
    path.write_text("Date,UTC,Moving Time,Race\n" + "".join(rows))
    assert [finding.kind for finding in survey_file(path)] == ["time", "time", "number", "number"]
    schema = propose_schema(path, ("Race",)).schema
    assert schema.columns == ("Moving Time",)
    minutes = [17 * day % 60 for day in range(10, 24)]
    seconds = [60 * m + day for m, day in zip(minutes, range(10, 24), strict=True)]
    assert read(path, schema=schema).features[:, 0].tolist() == seconds


def test_errors_name_the_option_with_an_unknown_column(tmp_path):
    path = tmp_path / "readings.csv"
    path.write_text("Außentemp (°C),Feuchte,Tür\n" + "20,40,auf\n9,50,zu\n,45,auf\n" * 5)
    for target, choices, remedy in (
        ("y", Choices(), "with --target"),
        ("Tür", Choices(columns=("x",)), "in --use-column"),
        ("Tür", Choices(without=("x",)), "in --without"),
        ("Tür", Choices(fills={"x": 1.0}), "in --fill"),
        ("Tür", Choices(units={"x": "°C"}), "in --unit"),
    ):
        with pytest.raises(DataError, match=remedy):
            propose_schema(path, (target,), choices=choices)
    given = FileFormat(columns=(("door", "Tür"), ("outside", "Außentemp (°C)")))
    choices = Choices(fills={"outside": 3.0})
    schema = propose_schema(path, ("door",), choices=choices, given=given).schema
    assert (schema.target, schema.columns) == (("door",), ("outside", "Feuchte"))
    found = read(path, schema=schema, given=given)
    assert found.features[:3, 0].tolist() == [20, 9, 3]


def test_windows_of_several_rooms_and_rare_classes_are_remarked_on(tmp_path):
    path = tmp_path / "rooms.csv"
    rows = [(n // 2, "hall" if n % 2 else "attic", n * 7 % 11, int(n % 30 == 0)) for n in range(90)]
    lines = [
        f"2025-03-01 {n // 60:02}:{n % 60:02},{room},{temp}.5,{frost}"
        for n, room, temp, frost in rows
    ]
    path.write_text("\n".join(["time,room,temp,frost", *lines]) + "\n")
    mixed, rare = propose_schema(path, ("frost",), Windowing(length=3)).hints
    assert "have different room, and the windows of a node mix them" in mixed
    assert "96.7% of the rows have the same frost" in rare


def test_a_category_has_one_input_for_all_spellings_of_a_value(tmp_path):
    path = tmp_path / "rooms.csv"
    path.write_text("room,y\n" + "hall,1.5\nattic,2.5\nHall,3.5\ncellar,0.5\n" * 3)
    schema = infer_schema(path, "y")
    assert schema.names == ("room=attic", "room=cellar", "room=hall")
    assert read(path, schema=schema).features[:3, 2].tolist() == [1, 0, 1]


def test_an_input_that_reveals_the_target_is_named(tmp_path):
    path = tmp_path / "meter.csv"
    rows = [(n * 7 % 40, "door" if n % 3 else "wall", n * 11 % 13) for n in range(60)]
    lines = [f"{use},{use * 0.31:.2f},{place},{place[0]},{wind}" for use, place, wind in rows]
    path.write_text("\n".join(["use,cost,place,code,wind", *lines]) + "\n")
    assert [hint.split()[0] for hint in propose_schema(path, ("use",)).hints] == ["cost"]
    assert [hint.split()[0] for hint in propose_schema(path, ("place",)).hints] == ["code"]


def write_plug(path, name="plug", time="2026-03-02 {:02}:{:02}", separator=","):
    """The total of a plug in mWh, which is as large as the seconds since 1970."""
    total, lines = 1_840_000_000, [separator.join(("time", name, "temp"))]
    for n in range(120):
        total += 400_000 + 7919 * n % 50_000
        cells = (time.format(n // 10, n % 10 * 6), str(total), str(n % 9))
        lines.append(separator.join(cells[time == "" :]))
    lines[0] = lines[0].removeprefix(f"time{separator}") if time == "" else lines[0]
    path.write_text("\n".join(lines) + "\n")


@pytest.mark.parametrize("time", ["2026-03-02 {:02}:{:02}", "3/4/2026 {:02}:{:02}", "{:02}:{:02}"])
def test_large_totals_beside_a_time_are_numbers(tmp_path, time):
    path = tmp_path / "plug.csv"
    write_plug(path, time=time)
    kinds = {found.name: found.kind for found in survey_file(path, FileFormat(day_first=True))}
    assert kinds == {"time": "time", "plug": "number", "temp": "number"}
    schema = propose_schema(path, ("temp",), given=FileFormat(day_first=True)).schema
    assert schema.columns == ("plug",)


@pytest.mark.parametrize(
    "choices", [Choices(increases=("x",)), Choices(columns=("x",)), Choices(units={"x": "Wh"})]
)
def test_an_option_decides_that_a_column_has_no_times(tmp_path, choices):
    path = tmp_path / "plug.csv"
    write_plug(path, name="x", time="")
    assert [found.kind for found in survey_file(path)] == ["time", "number"]
    found = propose_schema(path, ("temp",), choices=choices)
    assert (found.schema.columns, found.findings[0].kind) == (("x",), "number")
    assert len(read(path, schema=found.schema)) >= 119
    assert propose_schema(path, ("x",)).schema.target == ("x",)


@pytest.mark.parametrize(
    "form",
    [
        "{h}:03:00",
        "{d} days {r:02}:03:00.000000",
        "{d} days, {r}:03:00",
        "P{d}DT{r}H3M",
        "PT{h}H180S",
    ],
)
def test_durations_beside_a_date_are_numbers_of_seconds(tmp_path, form):
    hours = [27, 5, 130, 0, 51, 12] * 5
    cells = [form.format(h=h, d=h // 24, r=h % 24) for h in hours]
    path = tmp_path / "runs.csv"
    rows = [f"2025-03-{n + 1:02} 07:30;{cell};{n % 2}\n" for n, cell in enumerate(cells)]
    path.write_text("time;run;ok\n" + "".join(rows))
    schema = infer_schema(path, "ok")
    assert schema.columns == ("run",)
    assert read(path, schema=schema).features[:, 0].tolist() == [3600 * h + 180 for h in hours]


def test_durations_of_more_than_a_day_are_inputs_without_a_date(tmp_path):
    hours = [27, 5, 130, 0, 51, 12] * 5
    path = tmp_path / "runs.csv"
    path.write_text("run;ok\n" + "".join(f"{h}:03:00;{n % 2}\n" for n, h in enumerate(hours)))
    schema = infer_schema(path, "ok")
    assert schema.columns == ("run",)
    assert read(path, schema=schema).features[:, 0].tolist() == [3600 * h + 180 for h in hours]


def test_hours_since_a_start_are_times_although_a_device_restarts(tmp_path):
    path = tmp_path / "runs.csv"
    rows = [f"{n % 40}:00:00;{n * 7 % 5};{n % 2}\n" for n in range(120)]
    path.write_text("since start;x;ok\n" + "".join(rows))
    assert infer_schema(path, "ok").columns == ("x",)


@pytest.mark.parametrize("name", ["run", "run (h)", "run (hh:mm:ss)"])
@pytest.mark.parametrize(
    ("later", "cell"),
    [("run", "27:03:00"), ("run (h)", "27.05"), ("run (min)", "1623"), ("run", "1623 min")],
)
def test_durations_are_converted_from_the_unit_of_a_later_file(tmp_path, name, later, cell):
    path, other = tmp_path / "runs.csv", tmp_path / "later.csv"
    rows = [f"{h}:03:00,{n % 2}\n" for n, h in enumerate([27, 5, 130, 0, 51, 12] * 5)]
    path.write_text(f"{name},ok\n" + "".join(rows))
    other.write_text(f"{later},ok\n{cell},1\n")
    found = read(other, schema=infer_schema(path, "ok")).features
    assert found.tolist() == [[pytest.approx(97_380)]]


def test_durations_below_a_day_are_inputs_in_a_table_without_dates(tmp_path):
    path = tmp_path / "runs.csv"
    rows = [f"0:{m}:10,{n % 3},{n % 2}\n" for n, m in enumerate([45, 12, 30, 51, 17, 39] * 4)]
    path.write_text("run,load,ok\n" + "".join(rows))
    assert infer_schema(path, "ok").columns == ("run", "load")


def test_the_time_of_day_of_a_log_is_no_input_unless_an_option_says_so(tmp_path):
    path = tmp_path / "log.csv"
    clocks = [(22 * 60 + 7 * n) % 1440 for n in range(200)]
    rows = [f"{m // 60:02}:{m % 60:02},{n * 7 % 5},{n % 2}\n" for n, m in enumerate(clocks)]
    path.write_text("at,load,ok\n" + "".join(rows))
    assert infer_schema(path, "ok").columns == ("load",)
    assert "--use-column" in survey_file(path)[0].reason
    chosen = propose_schema(path, ("ok",), choices=Choices(columns=("at",))).schema
    assert chosen.columns == ("at", "load")
