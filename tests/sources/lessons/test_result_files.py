"""`train`, a node's folder and the import read a laboratory's file alike."""

import json
import time
from datetime import datetime, timedelta
from types import SimpleNamespace

import numpy as np
import pytest

from gossipfl.cli.support import result_import
from gossipfl.config import NodeConfig
from gossipfl.data.readers.selection import Selection
from gossipfl.data.results.matching import Result
from gossipfl.data.sources import load
from gossipfl.errors import DataError
from gossipfl.monitoring.teaching.targets import TargetLabels
from gossipfl.tasks.reading import infer_schema, read
from tests.sources.lessons.test_results import kept, learn, look, start

FIRST = datetime(2026, 6, 7)
SAMPLED = range(10, 200, 24)
RIGHT = {row: row + 0.5 for row in SAMPLED}
PLAIN = "time,moisture", "{at},{value}"
TWO_DRYERS = "time,machine,moisture", "{at},Dryer 1,{value}\n{at},Dryer 2,7"


@pytest.fixture(autouse=True)
def in_utc():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "UTC")
        time.tzset()
        yield
    time.tzset()


def at(row):
    return FIRST + timedelta(hours=row)


def write_log(path, offset="", rows=range(200)):
    """The flow is the number of the row."""
    lines = (f"{at(row).isoformat()}{offset},{row},{row * 7 % 5}\n" for row in rows)
    path.write_text("time,flow,pressure\n" + "".join(lines))


def write_lab(path, header, line, rows=SAMPLED):
    lines = (line.format(at=at(row), later=at(row + 5), row=row, value=row + 0.5) for row in rows)
    path.write_text("\n".join([header, *lines, ""]))


def by_train(data, **settings):
    """Like the other ways, it returns the result of each row, and all that it has said."""
    given = NodeConfig(data=data, **settings).format
    try:
        table, _ = load(data, Selection(target="moisture"), given, None)
    except DataError as error:
        return {}, str(error)
    pairs = zip(table.column("flow").numbers(), table.column("moisture").numbers(), strict=True)
    return {row: value for row, value in pairs if not np.isnan(value)}, " ".join(table.notes)


def by_node(data, **settings):
    events = []
    rows = start(data, events=events, **settings)
    texts = [str(field) for event in events for field in event.values()]
    return learnt(rows), " ".join([*texts, *rows.folder.warnings])


def learnt(rows):
    return {flow: value for _, value, flow, _ in kept(rows)} if rows.readings.train else {}


def by_import(data, **settings):
    (path,) = data.glob("lab.*")
    path = path.rename(data.parent / path.name)
    rows = start(data, **settings)
    late = SimpleNamespace(source=rows.folder, time_zone=settings.get("time_zone", "UTC"))
    models = TargetLabels([SimpleNamespace(late_results_of=lambda _: late)]).models("pi")
    notes = []

    def call(state, name, requests):
        if any("withdraw" in request for request in requests):  # this node has no results yet
            return [{"error": "no such result is stored"} for _ in requests]
        results = (Result(x["time"], x["time"], (*x["value"].values(),)) for x in requests)
        return [{"rows": count} for count in learn(rows, *results)]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(result_import, "call_node", call)
        patch.setattr(result_import, "print_note", notes.append)
        try:
            assert result_import.import_results(data, path, None, json.loads(json.dumps(models)))
        except DataError as error:
            notes.append(str(error))
    return learnt(rows), " ".join(notes)


@pytest.fixture(params=[by_train, by_node, by_import])
def way(request):
    return request.param


@pytest.fixture
def data(tmp_path):
    (tmp_path / "data").mkdir()
    write_log(tmp_path / "data/log.csv")
    return tmp_path / "data"


@pytest.mark.parametrize(
    ("header", "line"),
    [
        ("sample,time,moisture", "S-{row},{at},{value}"),
        ("date,time,moisture", "{at:%Y-%m-%d},{at:%H:%M},{value}"),
        ("time,moisture,", "{at},{value},"),
        ("time,Moisture (%)", "{at},{value}"),
        ("time,moisture,protein,ash", "{at},{value},1{value},2{value}"),
        ("reported,sampled,moisture", "{later},{at},{value}"),
        ("Report 7\n\nDatum;Zeit;moisture", "{at:%d.%m.%Y};{at:%H:%M};{row},5"),
        ("time,parameter,result", "{at},Moisture,{value}\n{at},Ash,2"),
        ("time,machine,moisture", "{at},dryer1,{value}"),
        ("time,moisture", "{at},{value}\n{at},{value}"),
    ],
)
@pytest.mark.long
def test_an_export_is_taken_as_it_comes(data, way, header, line):
    write_lab(data / "lab.csv", header, line)
    results, text = way(data)
    assert results == RIGHT, text
    assert "in UTC, from 07 Jun 2026 10:00 to 14 Jun 2026 10:00" in text


@pytest.mark.parametrize(
    ("heading", "good", "bad"),
    [("Result Status", "failed", "Cancelled by QA"), ("valid", "true", "false")],
)
def test_invalid_lines_are_left_out_and_counted(data, way, heading, good, bad):
    lines = f"{{at}},{{value}},rejected,{good}\n{{at}},7,ok,{bad}\n{{later}},8,ok,{bad}"
    write_lab(data / "lab.csv", f"time,moisture,lot status,{heading}", lines)
    results, text = way(data)
    assert results == RIGHT, text
    assert f"16 rows left out where '{heading}' is '{bad}'" in text


def test_an_export_of_only_another_quantity_teaches_nothing(data, way):
    write_lab(data / "lab.csv", "time,parameter,result", "{at},Ash,{value}")
    results, text = way(data)
    assert not results
    assert "is Ash the same as moisture?" in text


def test_a_file_of_results_can_be_larger_than_each_log(data, way):
    write_log(data / "log.csv", rows=range(100))
    write_log(data / "next.csv", rows=range(100, 200))
    write_lab(data / "lab.csv", "time,moisture,fat,ash", "{at},{value},1.5,2.5", range(200))
    assert way(data)[0] == {row: row + 0.5 for row in range(200)}


def test_a_workbook_is_imported(data):
    book = pytest.importorskip("openpyxl").Workbook()
    book.active.append(["sample", "time", "moisture"])
    for row, value in RIGHT.items():
        book.active.append([f"S-{row}", at(row), value])
    book.save(data / "lab.xlsx")
    assert by_import(data)[0] == RIGHT


@pytest.mark.parametrize(
    ("header", "line", "question"),
    [
        (*TWO_DRYERS, "has Dryer 1"),
        ("time,from,moisture", "{at},kiln1,{value}\n{later},kiln2,7", "which lines are for"),
        ("time,side,moisture", "{at},north,{value}\n{at},south,7", "which lines are for"),
        ("time,moisture", "{at},{value}\n{at},7", "which value is right"),
        ("time,moisture", "{at:%Y-%m-%d},{value}", "which time of day"),
        ("time,moisture", "07/06/2026 10:{at:%d},{value}", "day or the month first"),
        ("first,second,moisture", "{at},{later},{value}", "time of the sample"),
        ("time,moisture", "{at}+02:00,{value}", "which time zone has the log"),
        ("time,test,result", "{at},H2O,{value}\n{later},Ash,2", "is moisture?"),
    ],
)
def test_an_ambiguous_file_gets_a_question_and_teaches_nothing(data, way, header, line, question):
    write_lab(data / "lab.csv", header, line)
    results, text = way(data)
    assert question in text
    assert not results


@pytest.mark.parametrize("lines", ["2026-06-15,7", "2026-06-15 02:00,<0.5"])
def test_a_doubtful_line_is_named_and_stops_only_an_import(data, way, lines):
    write_lab(data / "lab.csv", *PLAIN)
    with (data / "lab.csv").open("a") as file:
        file.write(f"{lines}\n")
    results, text = way(data)
    assert "lab.csv, line 10" in text
    assert results == ({} if way is by_import else RIGHT)


def write_repeats(path, samples, header="time,moisture"):
    """samples: the values for each row of the log."""
    lines = (f"{at(row)},{value}" for row, values in samples.items() for value in values)
    path.write_text("\n".join([header, *lines, ""]))


def measure(levels, error, repeats=2):
    """error: the deviation of a measurement, by its level."""
    rng = np.random.default_rng(0)
    return {
        3 * place: rng.normal(level, error(level), repeats).round(3).tolist()
        for place, level in enumerate(levels)
    }


REPEATS = {
    "twice": measure(np.linspace(10, 30, 40), lambda _: 0.1),
    "five times": measure(np.linspace(10, 30, 40), lambda _: 0.1, 5),
    "a coarse method": measure(np.linspace(-10, 10, 40), lambda _: 2.5),
    "a steady process": measure([14] * 40, lambda _: 0.2),
    "errors that grow": measure(np.geomspace(1, 1000, 40), lambda level: level / 20),
    "one of many samples": {row: [value] for row, value in RIGHT.items()} | {3: [7.5, 8.5]},
    "the first sample": {3: [14.2, 14.4]},
}


@pytest.mark.parametrize("kind", REPEATS)
def test_repeated_measurements_teach_their_mean(data, way, kind):
    write_repeats(data / "lab.csv", REPEATS[kind])
    results, text = way(data)
    means = {row: np.mean(values) for row, values in REPEATS[kind].items()}
    assert results == pytest.approx(means, abs=1e-3), text
    assert "repeated measurements averaged" in text


def test_repeated_measurements_can_have_names(data, way):
    lines = "{at},first,{row}.25\n{at},second,{row}.75"
    write_lab(data / "lab.csv", "time,cup,moisture", lines)
    assert way(data)[0] == RIGHT


@pytest.mark.parametrize("way", [by_train, by_node])
def test_a_sample_can_be_measured_again_in_another_file(data, way):
    write_lab(data / "lab.csv", "time,moisture", "{at},{row}.25")
    write_lab(data / "other.csv", "time,moisture", "{at},{row}.75")
    assert way(data)[0] == RIGHT


@pytest.mark.parametrize("kind", ["twice", "one of many samples", "the first sample"])
def test_a_conflict_holds_back_only_its_own_lines(data, way, kind):
    write_repeats(data / "lab.csv", {1: [14.2, 142]} | REPEATS[kind])
    results, text = way(data)
    assert "lab.csv, line 2 and 1 more: which value is right?" in text
    assert results.keys() == REPEATS[kind].keys()


def test_numbered_classes_are_not_averaged(data):
    write_repeats(data / "lab.csv", {row: [row % 12] for row in range(60)} | {70: [3, 4]})
    results, text = by_train(data)
    assert "which value is right?" in text
    assert results == {row: row % 12 for row in range(60)}


@pytest.mark.parametrize("heading", ["moisture", "result"])
@pytest.mark.parametrize(
    "comment", ["# Source: laboratory", "# Analyte: moisture", "// by LIMS, version 3"]
)
def test_comments_are_skipped(data, way, heading, comment):
    lines = f"{{at}},{{value}}\n{comment}\n#{{later}},7"
    write_lab(data / "lab.csv", f"{comment}\ntime,{heading}", lines)
    results, text = way(data)
    assert results == RIGHT, text


@pytest.mark.parametrize("mark", ["#", "# ", "//"])
@pytest.mark.parametrize("sample", ["S-{row}", "{row}", "#{row}"])
def test_a_line_that_is_commented_out_before_its_id_teaches_nothing(data, way, sample, mark):
    lines = f"{sample},{{at}},{{value}}\n{mark}{sample},{{at}},700\n{mark}{sample},{{later}},7"
    write_lab(data / "lab.csv", "sample,time,moisture", lines)
    results, text = way(data)
    assert results == RIGHT, text


@pytest.mark.parametrize("is_in_name", [False, True])
def test_a_named_machine_gets_its_own_lines(data, way, is_in_name):
    write_lab(data / "lab.csv", *TWO_DRYERS)
    if is_in_name:
        (data / "log.csv").rename(data / "dryer1_2026-06.csv")
    results, text = way(data, machine=() if is_in_name else ("dryer1",))
    assert results == RIGHT
    assert "took 8 of 16 lines: 'moisture', where 'machine' is Dryer 1" in text


def test_the_file_of_another_machine_teaches_nothing(data, way):
    write_lab(data / "lab.csv", "time,machine,moisture", "{at},dryer2,{value}")
    assert not way(data, machine=("dryer1",))[0]


@pytest.mark.parametrize("zone", [{}, {"time_zone": "Europe/Berlin"}])
def test_a_log_with_another_offset_than_the_computer_needs_a_zone(data, way, zone):
    write_log(data / "log.csv", "+02:00")
    write_lab(data / "lab.csv", *PLAIN)
    results, text = way(data, **zone)
    assert results == (RIGHT if zone else {})
    assert ("in Europe/Berlin" if zone else "The log has UTC+2") in text


def test_the_hour_that_comes_twice_gets_a_question(data, way):
    write_lab(data / "lab.csv", "time,moisture", "2026-10-25 02:30,7", [0])
    assert "clocks went back" in way(data, time_zone="Europe/Berlin")[1]


@pytest.mark.parametrize("offset", ["", "+02:00"])
def test_a_date_names_the_row_of_a_daily_log(data, way, offset):
    write_log(data / "log.csv", offset, range(23, 900, 24))
    write_lab(data / "lab.csv", "day,moisture", "{at:%Y-%m-%d},{value}", [47, 95])
    assert way(data)[0] == {47: 47.5, 95: 95.5}


def test_samples_can_be_taken_at_midnight(data, way):
    write_lab(data / "lab.csv", *PLAIN, [24, 48])
    assert way(data)[0] == {24: 24.5, 48: 48.5}


@pytest.mark.parametrize("way", [by_train, by_node])
def test_two_files_that_differ_get_a_question(data, way):
    write_lab(data / "lab.csv", *PLAIN)
    write_lab(data / "other.csv", "time,moisture", "{at},700", [10])
    results, text = way(data)
    assert "lab.csv and other.csv: which is right?" in text
    assert [*results] == [*SAMPLED[1:]]


def test_a_log_with_renamed_inputs_is_no_file_of_results(data):
    write_lab(data / "log.csv", "time,flow,pressure,moisture", "{at},{row},1,{value}", range(90))
    write_lab(data / "new.csv", "time,rate,bar,moisture", "{at},{row},1,7", range(60, 120))
    assert start(data).folder.refused == ["new.csv"]


@pytest.mark.parametrize("late", [range(50, 400), [399], [60]])
def test_lines_that_are_appended_to_the_log_label_their_rows(data, late):
    path = data / "log.csv"
    lines = (f"{at(row)},{row},{row % 7},{row + 0.5 if row < 50 else ''}\n" for row in range(400))
    path.write_text("time,flow,pressure,moisture\n" + "".join(lines))
    rows = start(data)
    with path.open("a") as file:
        file.writelines(f"{at(row)},,,{row + 0.5}\n" for row in late)
    look(rows, "log.csv")
    right = {row: row + 0.5 for row in (*range(50), *late)}
    assert learnt(rows) == learnt(start(data)) == right
    assert len(kept(rows)) == len(read(path, schema=infer_schema(path, "moisture"))) == len(right)


def test_a_row_whose_sensors_failed_is_no_result_for_its_neighbour(data):
    lines = (f"{at(row)},{',' if row == 20 else f'{row},1'},{row + 0.5}\n" for row in range(40))
    (data / "log.csv").write_text("time,flow,pressure,moisture\n" + "".join(lines))
    table, _ = load(data, Selection(target="moisture"), NodeConfig().format, None)
    assert table.column("moisture").numbers().tolist() == [row + 0.5 for row in range(40)]


def test_an_import_counts_the_lines_of_a_conflict(data, capsys):
    write_repeats(data / "lab.csv", {1: [14.2, 142]} | {row: [row + 5] for row in range(10, 28)})
    results, _ = by_import(data)
    assert len(results) == 18
    count = "The model learns 18 of 20 results. 2 lines conflict, and teach nothing.\n"
    assert capsys.readouterr().out == count


def test_an_import_counts_averaged_lines_as_its_summary_does(data, capsys):
    repeats = {1: [14.2, 142, 142], 2: [7, 7]}
    write_repeats(data / "lab.csv", repeats | {row: [row + 5] for row in range(10, 27)})
    _, notes = by_import(data)
    assert "took 19 of 22 lines" in notes
    count = "The model learns 19 of 22 results. 3 lines conflict, and teach nothing.\n"
    assert capsys.readouterr().out == count


def test_a_later_line_cancels_an_earlier_one(data, way):
    lines = "{later},7,ok\n{at},{value},void\n{at},{value},ok\n{later},7,cancelled"
    write_lab(data / "lab.csv", "time,moisture,status", lines)
    results, text = way(data)
    assert results == RIGHT, text


@pytest.mark.parametrize("way", [by_train, by_node])
def test_another_file_cancels_a_line(data, way):
    write_lab(data / "monday.csv", "time,moisture,status", "{at},{value},ok\n{later},7,ok")
    write_lab(data / "tuesday.csv", "time,moisture,status", "{later},7,cancelled\n{at},1,void")
    results, text = way(data)
    assert results == RIGHT, text


def test_a_line_in_the_folder_cancels_an_imported_result(data):
    rows = start(data)
    times = [at(row).timestamp() for row in (10, 34)]
    learn(rows, Result(times[0], times[0], (10.5,), 1.0), Result(times[1], times[1], (9.0,), 1.0))
    write_lab(data / "lab.csv", "time,moisture,status", "{at},{value},cancelled")
    for _ in range(2):
        look(rows, "lab.csv")
    assert learnt(rows) == learnt(start(data)) == {34: 9}
