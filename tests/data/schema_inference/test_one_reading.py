"""The commands, a first node and its offer find the same header and inputs in a file."""

import math
import shutil
from datetime import datetime, timedelta
from pathlib import Path

import numpy as np
import pytest

from gossipfl.config import NodeConfig
from gossipfl.data.cleaning.survey import survey
from gossipfl.data.schema_inference.outline import name_and_unit
from gossipfl.data.windows import Windowing
from gossipfl.lab.gains.devices import find_devices, manifest_of_fleet
from gossipfl.lab.gains.fleet import read_whole_devices
from gossipfl.lab.studies.devices import manifest_of_devices
from gossipfl.node.offering import Offering
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.operator.definitions.first_file import with_models
from gossipfl.operator.definitions.task_list import Task
from gossipfl.tasks.manifests import make_manifest
from gossipfl.tasks.reading import propose_schema
from gossipfl.tasks.spec import ModelSpec
from tests.data import sheets
from tests.data.readers.test_same_tables import TABLES
from tests.data.readers.text import test_forms, test_records

EXAMPLE = Path(__file__).parents[3] / "examples" / "readings.csv"
PUMP = "No,time,outdoor,wind,runtime,area,power"
HEADINGS = {
    "T&D": "Date/Time,No.1,No.2,No.3\nDate/Time,light,air,humidity\n,lx,°C,%",
    "Tinytag": "Time,1,2,3\nS/N,70a,70b,70c\nProperty,light,air,humidity",
}


def logger(heading):
    rng = np.random.default_rng(0)
    lines = [heading]
    for step in range(60):
        time = datetime(2026, 3, 2) + timedelta(minutes=15 * step)
        light, air, humidity = rng.uniform(10, 90, 3)
        lines.append(f"{time},{light:.2f},{air:.1f},{humidity:.1f}")
    return "\n".join(lines) + "\n"


def pump(number, rows=150, share=1.0):
    """Its lines, with a row number, a total and a constant.  share: of the hours that it runs."""
    rng = np.random.default_rng(number)
    hours = 1000.0 + 70 * number
    lines = []
    for step in range(rows):
        time = datetime(2026, 1, 5) + timedelta(hours=step, minutes=number)
        outdoor = 5 + 6 * math.sin(step / 24 * math.tau) + rng.normal()
        wind = rng.uniform(0, 10)
        hours += rng.uniform(0.3, 1) * (rng.random() < share)
        cells = f"{outdoor:.1f},{wind:.1f},{hours:.1f},{80 + 10 * number},{5 - outdoor / 5:.2f}"
        lines.append(f"{step + 1},{time},{cells}")
    return lines


def log_of_changes(program):
    header, form = test_records.LOGS[program]
    lines = [
        form.format(name=name, value=value, m=10 + i, i=i, id=f"a{i}{name}")
        for i in range(8)
        for name, value in (("temp", 20 + i / 4), ("power", 1000 + 37 * i))
    ]
    target = "home/power" if program == "mosquitto_sub" else "power"
    return "\n".join([*filter(None, [header]), *lines]) + "\n", target


# name -> (text or columns, target)
SAMPLES = {
    **{name: (text, "door") for name, text in (test_forms.SAME | test_records.FORMS).items()},
    **{name: log_of_changes(name) for name in test_records.LOGS},
    **{f"table: {name}": (x, targets[0]) for name, (x, targets, _) in TABLES.items()},
    **{name: (logger(heading), "humidity") for name, heading in HEADINGS.items()},
    "a heat pump": ("\n".join([PUMP, *pump(0)]) + "\n", "power"),
    "the example": (EXAMPLE.read_text(), "activity"),
}
del SAMPLES["table: one row"]  # no node makes a cluster from it


def write(path, content):
    path.parent.mkdir(exist_ok=True)
    if isinstance(content, str):
        path.write_text(content, encoding="utf-8", newline="")
    else:
        sheets.write_text(path, content)
    return path


def verdicts(findings):
    """For each column with readings, whether it is an input."""
    return {name_and_unit(x.column)[0]: x.is_input for x in findings if x.kind != "time"}


def offering_of(config, target, schemas=()):
    return Offering(config, {}, taught=lambda: [(target,)], schemas=lambda: schemas)


@pytest.mark.long
@pytest.mark.parametrize("name", SAMPLES)
def test_each_sample_file_is_read_in_one_way(tmp_path, name):
    content, target = SAMPLES[name]
    path = write(tmp_path / "fleet" / "a.csv", content)
    shutil.copy(path, path.with_name("b.csv"))
    spec = ModelSpec(target=(target,))
    config = NodeConfig(data=path, target=target, state=tmp_path / "state")

    shown = propose_schema(path, spec.target, Windowing(), spec.choices())
    (first,) = with_models("cluster", [Task(config.task_options)], config)
    manifests = {
        "train": make_manifest("model", spec, like=path),
        "compare": manifest_of_fleet(find_devices([path.parent], spec), spec, lambda _: None),
        "simulate": manifest_of_devices("simulation", path.parent, None, spec),
        "first node": first.manifest,
    }
    inputs = {key: manifest.schema.row_columns for key, manifest in manifests.items()}
    assert inputs == dict.fromkeys(manifests, shown.schema.row_columns)

    for schemas in (), [first.manifest.schema]:
        table = offering_of(config, target, schemas).read_table("")
        assert verdicts(survey(table, first.manifest.schema.target)) == verdicts(shown.findings)


@pytest.mark.parametrize("heading", HEADINGS.values(), ids=HEADINGS)
def test_a_private_node_finds_the_header_with_its_target(tmp_path, heading):
    config = NodeConfig(data=write(tmp_path / "a.csv", logger(heading)), state=tmp_path / "state")
    table = offering_of(config, "humidity").read_private("").table
    assert [name_and_unit(x)[0] for x in table.columns[1:]] == ["light", "air", "humidity"]


def test_a_device_without_the_target_finds_the_header_with_the_inputs(tmp_path):
    path = write(tmp_path / "a.csv", logger(HEADINGS["T&D"]))
    schema = propose_schema(path, ("humidity",)).schema
    write(path, logger(HEADINGS["T&D"].replace("humidity", "soil")))
    config = NodeConfig(data=path, state=tmp_path / "state")
    table = offering_of(config, "humidity", [schema]).read_table("")
    assert [name_and_unit(x)[0] for x in table.columns[1:]] == ["light", "air", "soil"]


def inputs_of_fleet(folder, form, devices, **options):
    spec = ModelSpec(target=("power",), **options)
    if form == "--group":
        lines = [f"{line},{'abc'[place]}" for place, own in enumerate(devices) for line in own]
        path = write(folder / "all.csv", "\n".join([f"{PUMP},site", *lines]) + "\n")
        return manifest_of_devices("fleet", path, "site", spec).schema.row_columns
    for place, lines in enumerate(devices):
        write(folder / f"{place}.csv", "\n".join([PUMP, *lines]) + "\n")
    if form == "simulate":
        return manifest_of_devices("fleet", folder, None, spec).schema.row_columns
    return manifest_of_fleet(find_devices([folder], spec), spec, lambda _: None).schema.row_columns


@pytest.mark.parametrize("form", ["compare", "simulate", "--group"])
class TestFleets:
    def test_totals_row_numbers_and_constants_of_each_device_are_left_out(self, tmp_path, form):
        devices = [pump(0, 200, share=0.03), pump(1), pump(2, 30)]
        assert inputs_of_fleet(tmp_path, form, devices) == ("outdoor", "wind")

    def test_the_columns_that_options_name_stay(self, tmp_path, form):
        devices = [pump(0), pump(1)]
        found = inputs_of_fleet(tmp_path, form, devices, column=("area",), increase=("runtime",))
        assert found == ("outdoor", "wind", "runtime", "area")
        found = inputs_of_fleet(tmp_path, form, devices, column=("runtime", "No"))
        assert found == ("No", "outdoor", "wind", "runtime")

    def test_a_column_that_varies_on_one_device_stays(self, tmp_path, form):
        changing = [x.replace(",90,", f",{90 + row % 7},") for row, x in enumerate(pump(1))]
        assert inputs_of_fleet(tmp_path, form, [pump(0), changing]) == ("outdoor", "wind", "area")


@pytest.mark.parametrize("options", [{}, {"column": ("area",)}, {"without": ("area",)}])
def test_a_comparison_names_a_column_that_differs_only_between_devices(tmp_path, options):
    for place in range(2):
        write(tmp_path / f"{place}.csv", "\n".join([PUMP, *pump(place)]) + "\n")
    *_, notes = read_whole_devices(tmp_path, None, TrainSpec(target=("power",), **options))
    named = [note.partition(",")[0] for note in notes if "between devices" in note]
    assert named == ([] if options else ["area differs only between devices"])
