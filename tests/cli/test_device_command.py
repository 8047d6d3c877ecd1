"""`gossipfl device`: files for the firmware of microcontrollers."""

import re
import runpy
import shutil
import subprocess
from itertools import pairwise
from pathlib import Path

import numpy as np
import pytest

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.exports.model_files import write_model_file
from gossipfl.lab.swarm.microcontrollers import DeviceView, MicrocontrollersReport
from gossipfl.learning.models.sequential import perceptron
from gossipfl.microcontrollers.library import PORTS

# Names that would end a comment, a string or a line of C if they were not escaped.
SCHEMA = Schema(
    columns=("wärme */", 'druck "\\'), target="ort", classes=("küche", "bad\n#error", "9")
)
SCALE = Scale(mean=np.array([20, 1013], "f4"), inverse_deviation=np.array([0.25, 0.1], "f4"))
ROWS = '"druck ""\\",wärme */,ort\n1013,21.5,9\n1020,19,küche\n'
MAKE = shutil.which("make") and shutil.which("cc") and shutil.which("make")


@pytest.fixture
def model(tmp_path: Path) -> str:
    manifest = Manifest(cluster="home", schema=SCHEMA, layers=())
    parameters = np.arange(9, dtype=np.float32)
    write_model_file(tmp_path / "rooms", TrainedModel(manifest, parameters, SCALE))
    return str(tmp_path / "rooms")


@pytest.fixture
def rows(tmp_path: Path) -> str:
    (tmp_path / "rows.csv").write_text(ROWS)
    return str(tmp_path / "rows.csv")


@pytest.mark.long
@pytest.mark.skipif(MAKE is None, reason="not installed here: make, cc")
def test_the_generated_c_files_can_be_compiled(ok, model, rows, tmp_path):
    header, samples = tmp_path / "cluster.h", tmp_path / "samples.h"
    said = ok("device", "header", str(header), "--model", model)
    assert "2 features, 3 classes" in said
    assert "to train, the device needs 144 bytes of memory for the model" in said
    assert "2 samples" in ok("device", "samples", rows, str(samples), "--model", model)
    text = header.read_text()
    assert "GFL_PARAMETERS_MAX 9\n" in text
    assert "GFL_SLOT_BYTES 49152\n" in text  # as in firmware without the header
    assert "GFL_MEANS 20.0f, 1013.0f\n" in text
    assert "#define CLASSES 2,0\n" in samples.read_text()
    settings = [f"OUT={tmp_path}", f"SAMPLES={samples}", f"CONFIG={header}", "CC=cc -Wcomment"]
    target = tmp_path / "device"
    subprocess.run([MAKE, "-s", "-f", PORTS / "Makefile", *settings, target], check=True)


def test_micropython_files_contain_the_same_information(ok, model, rows, tmp_path):
    module, samples = tmp_path / "cluster.py", tmp_path / "samples"
    ok("device", "header", str(module), "--model", model)
    ok("device", "samples", rows, str(samples), "--model", model)
    facts = runpy.run_path(str(module))
    assert facts["FEATURES"] == SCHEMA.columns
    assert facts["CLASSES"] == SCHEMA.classes
    assert facts["SCALE"] == ((20.0, 1013.0), (0.25, pytest.approx(0.1)))
    assert facts["ROOM"]["parameters"] == 9
    layout = np.dtype([("class", "<u2"), ("features", "<f4", (2,))])
    found = np.frombuffer(samples.read_bytes(), layout)
    assert found["class"].tolist() == [2, 0]
    assert found["features"].tolist() == [[21.5, 1013], [19, 1020]]


def test_the_header_says_how_inputs_are_made_from_readings(ok, tmp_path):
    recipe = (
        ColumnRule.of_texts(("home", "away")),
        ColumnRule(fill=21.5, offset=1_700_000_000, marked=True),
    )
    schema = Schema(columns=("mode", "count"), target="on", classes="01", recipe=recipe)
    manifest = Manifest(cluster="home", schema=schema, layers=())
    scale = Scale(mean=np.zeros(4, "f4"), inverse_deviation=np.ones(4, "f4"))
    write_model_file(tmp_path / "on", TrainedModel(manifest, np.zeros(10, np.float32), scale))
    for name in ("cluster.h", "cluster.py"):
        said = ok("device", "header", str(tmp_path / name), "--model", str(tmp_path / "on"))
        written = (tmp_path / name).read_text()
        assert "mode=away" in written
        for line in (
            'an input "column=text" is 1 if the column has this text, otherwise 0',
            '"count": subtract 1700000000 from the reading',
            '"count": the input is 21.5 if the reading is missing',
        ):
            assert f"note: {line}" in said
            assert line in written


def test_models_that_microcontrollers_do_not_support_are_refused(refused, tmp_path):
    schema = Schema(columns=("a", "b"), target="warmth")
    manifest = Manifest(cluster="home", schema=schema, layers=(), loss="binary")
    write_model_file(tmp_path / "warmth", TrainedModel(manifest, np.zeros(3, np.float32), SCALE))
    output = tmp_path / "cluster.h"
    message = refused("device", "header", str(output), "--model", str(tmp_path / "warmth"))
    assert "microcontrollers" in message
    assert not output.exists()


def test_a_library_contains_the_description_of_the_cluster(run, ok, refused, model, tmp_path):
    output = tmp_path / "sketchbook" / "gossipfl"
    assert "wrote" in ok("device", "library", "arduino", str(output), "--model", model)
    assert "GFL_FEATURES 2" in (output / "src" / "gossipfl_cluster.h").read_text()
    status, _, errors = run("device", "library", "zephyr", str(tmp_path / "z"), "--state", "none")
    assert status == 0
    assert "src/gossipfl_cluster.h is missing, because there is no model in none" in errors
    assert not (tmp_path / "z" / "src" / "gossipfl_cluster.h").exists()
    message = refused("device", "library", "arduino", str(tmp_path / "rooms"), "--model", model)
    assert "cannot write" in message


def test_the_demo_reports_what_devices_have_learnt(run, monkeypatch):
    def play(directory, kind, seed, show, own):
        device = DeviceView("ring", 100, 40, 4000, 8000, 0.25, 0.75 if seed else 0.2)
        show([device])
        return MicrocontrollersReport(
            kind=kind, devices=(device,), alone=(0.6,), computer=0.8, model_bytes=900
        )

    monkeypatch.setattr("gossipfl.lab.swarm.microcontrollers.run_microcontrollers", play)
    status, shown, _ = run("device", "demo", "--seed", "1", "--device", "python")
    assert status == 0
    assert re.search(r"ring +100 +40 +25% +60% +75% +4.0 kB +8.0 kB", shown)
    assert shown.endswith("mean accuracy rose from 60% alone to 75% together.\n")
    assert '"computer": 0.8' in run("device", "demo", "--seed", "1", "--json")[1]
    status, _, errors = run("device", "demo")
    assert status
    assert "not every device has learnt" in errors


def test_a_cluster_of_forecasts_needs_only_a_name_a_unit_and_a_range(ok, tmp_path):
    place = str(tmp_path / "home")
    given = ("--sensor", "temperature", "--unit", "°C", "--range", "-20", "60")
    said = ok("device", "cluster", "home", *given, "--ahead-minutes", "30", "--directory", place)
    assert "temperature in °C, 30 minutes ahead" in said
    assert f"--cluster {place}" in said
    assert "1 value" in ok("device", "header", str(tmp_path / "cluster.h"), "--cluster", place)
    for line in ("GFL_AHEAD_S 1800u", "GFL_LOW (-20.0f)", "GFL_HIGH (60.0f)", "GFL_KNOWS_VALUES"):
        assert line in (tmp_path / "cluster.h").read_text()
    ok("device", "library", "micropython", str(tmp_path / "board"), "--cluster", place)
    assert "forecast.observe" in (tmp_path / "board" / "main.py").read_text()


@pytest.mark.parametrize(
    ("given", "words"),
    [
        ("--range 60 -20", "lowest and then the highest"),
        ("--range nan 1", "lowest and then the highest"),
        ("--range 1e6 1000001", "too narrow"),
        ("--range 0 1 --ahead-minutes 7", "such as 5, 15"),
        ("--range 0 1 --ahead-minutes 0", "1 minute to 12 hours"),
        ("--range 0 1 --unit \x1b", "printable"),
    ],
)
def test_impossible_forecasts_are_refused(refused, tmp_path, given, words):
    place = ("--directory", str(tmp_path / "home"))
    assert words in refused("device", "cluster", "home", "--sensor", "t", *place, *given.split())
    assert not (tmp_path / "home").exists()


@pytest.mark.parametrize(
    ("given", "words"),
    [
        ("wind --unit ° --range 0 360", "Angles wrap round"),
        ("vane --range -180 180", "Angles wrap round"),
        ("heading --unit rad --range 0 6.3", "the sine and the cosine"),
        ("gas --unit m3 --range 0 99999", "a meter's total"),
        ("import --unit kWh --range 0 99999", "a meter's total"),
        ("pulse_counter --range 0 99999", "a meter's total"),
        ("pump --range 0 1", "a switch"),
        ("fan_mode --range 0 3", "a switch"),
        ("wind_direction_sine --range -1 1", ""),
        ("tilt --unit ° --range -90 90", ""),
        ("oven_temperature --unit ° --range 0 360", ""),
        ("bearing --unit °C --range 0 360", ""),
        ("tank --unit L --range 0 1000", ""),
        ("total_power --unit W --range 0 9000", ""),
        ("level --unit m --range 0 1", ""),
    ],
)
def test_a_sensor_that_the_forecast_does_not_suit_gets_a_warning(run, tmp_path, given, words):
    place = ("--directory", str(tmp_path / "home"))
    status, _, errors = run("device", "cluster", "home", *place, "--sensor", *given.split())
    assert not status
    assert words in errors if words else not errors


def test_values_follow_the_features_in_the_samples_of_a_device(ok, tmp_path):
    schema = Schema(columns=("a", "b"), target="warmth", target_scale=((21, 2),))
    manifest = Manifest(cluster="home", schema=schema, layers=())
    write_model_file(tmp_path / "warmth", TrainedModel(manifest, np.zeros(3, np.float32), SCALE))
    (tmp_path / "own.csv").write_text("warmth,b,a\n20.5,2,1\n22,4,3\n")
    for name in ("rows", "rows.h"):
        files = str(tmp_path / "own.csv"), str(tmp_path / name)
        ok("device", "samples", *files, "--model", str(tmp_path / "warmth"))
    assert np.fromfile(tmp_path / "rows", "<u2, (3,)<f4")["f1"].tolist() == [
        [1, 2, 20.5],
        [3, 4, 22],
    ]
    assert "SAMPLE_INPUTS 2" in (tmp_path / "rows.h").read_text()


def write_model(path: Path, hidden: int) -> str:
    schema = Schema(columns=30, target="on", classes="01")
    manifest = Manifest(cluster="home", schema=schema, layers=perceptron((hidden,)))
    scale = Scale(mean=np.zeros(30, "f4"), inverse_deviation=np.ones(30, "f4"))
    write_model_file(path, TrainedModel(manifest, manifest.initial(), scale))
    return str(path)


@pytest.mark.parametrize("command", [("header",), ("library", "arduino")])
def test_a_model_that_no_esp32_can_train_is_refused_at_once(command, ok, refused, tmp_path):
    output = tmp_path / "output"
    arguments = "device", *command, str(output), "--model", write_model(tmp_path / "m", 1000)
    assert "gossipfl cluster define --hidden 32" in refused(*arguments)
    assert not output.exists()
    ok(*arguments, "--any-size")


@pytest.mark.parametrize(("hidden", "is_moved"), [(32, False), (150, False), (400, True)])
def test_the_partition_of_the_examples_has_room_for_the_state(hidden, is_moved, run, tmp_path):
    model = write_model(tmp_path / "m", hidden)
    assert not run("device", "library", "arduino", str(tmp_path), "--model", model)[0]
    slot = re.findall(r"SLOT_BYTES (\d+)", (tmp_path / "src/gossipfl_cluster.h").read_text())[0]
    table = (tmp_path / "examples/Learn/partitions.csv").read_text()
    rows = re.findall(r"(?m)^(\w+),.*,\s*(0x\w+),\s*(0x\w+)$", table)
    places = {name: (int(start, 16), int(size, 16)) for name, start, size in rows}
    assert places["gossipfl"][1] >= 2 * int(slot)
    assert (places["gossipfl"][0] != 0x3D0000) == is_moved
    for (start, size), (later, _) in pairwise([*places.values(), (0x400000, 0)]):
        assert start + size <= later
