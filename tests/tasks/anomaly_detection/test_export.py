"""Exported headers judge rows like Python."""

import shutil
import subprocess
from pathlib import Path

import attrs
import numpy as np
import pytest

import gossipfl
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.format import PLAIN
from gossipfl.data.known_format import KnownFormat
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError
from gossipfl.exports.c_source import c_header
from gossipfl.exports.export import export_model
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.scorer import accept, count_width, observe
from gossipfl.tasks.anomaly_detection.fitting import errors_of
from gossipfl.tasks.anomaly_detection.readings import example_lanes, scored_names
from gossipfl.tasks.anomaly_detection.scoring import score_inputs
from gossipfl.tasks.reading import read, read_inputs
from tests.exports import compiled
from tests.tasks.anomaly_detection.detectors.motor import (
    FAULT,
    UTC,
    fridge,
    home,
    learn,
    motor,
    score_rows,
    sump,
    write,
)
from tests.tasks.anomaly_detection.plant import DAY, plant

NAMES = ("pressure", "flow")
COLUMNS = (*NAMES, "pump")
PROGRAM = """
#include <stdio.h>
#include "model.h"

int main(void)
{
    float row[PUMP_ROW];
    const char *names[] = {PUMP_COLUMN_NAMES};
    while (fread(row, sizeof row, 1, stdin) == 1) {
        uint32_t column;
        float level = pump_judge(row, &column);
        printf("%.9g %s\\n", (double)level, names[column]);
    }
    return 0;
}
"""


@pytest.fixture
def model():
    """With random weights, because only equal results matter here."""
    schema = Schema(
        columns=COLUMNS,
        target=NAMES,
        values=2,
        windowing=Windowing(length=4, horizon=1),
        anomalies="levels",
        target_scale=((3, 0.5), (40, 4)),
    )
    manifest = Manifest(cluster="pumps", schema=schema, standardise="channel:3")
    scale = Scale(mean=np.array([3, 40, 0.5], "f4"), inverse_deviation=np.array([2, 0.25, 2], "f4"))
    profile = NormalProfile(centre=[0.01, -0.2], size=[0.5, 5], threshold=1.3, rows=900)
    return TrainedModel(manifest, manifest.initial_model(), scale, state=profile)


@pytest.fixture
def rows():
    rng = np.random.default_rng(2)
    found = np.column_stack([rng.normal([3, 40], [0.5, 4], (300, 2)), rng.integers(0, 2, 300)])
    found = found.astype("f4").round(3)
    found[100:110, 1] += 30
    found[150, 0] = found[200:203, 1] = np.nan
    return found


def judged_in_c(model, rows, folder: Path, *flags: str) -> list[tuple[float, str]]:
    if not compiled.has_compiler():
        pytest.skip("no C compiler here (cc): exported headers are not compiled")
    (folder / "model.h").write_text(c_header(model, "pump").text)
    (folder / "main.c").write_text(PROGRAM)
    command = ["cc", "-std=c99", "-O2", *flags, *compiled.WARNINGS, "main.c", "-o", "model", "-lm"]
    subprocess.run(command, cwd=folder, check=True)
    done = subprocess.run([folder / "model"], input=rows.tobytes(), capture_output=True, check=True)
    lines = [line.split(maxsplit=1) for line in done.stdout.decode().splitlines()]
    return [(float(level), name) for level, name in lines]


@pytest.mark.parametrize(("kind", "length"), [("levels", 4), ("changes", 4), ("levels", 2)])
def test_levels_in_c_are_those_of_python(model, rows, kind, length, tmp_path):
    windowing = Windowing(length=length, horizon=1)
    schema = attrs.evolve(model.manifest.schema, anomalies=kind, windowing=windowing)
    manifest = attrs.evolve(model.manifest, schema=schema)
    model = attrs.evolve(model, manifest=manifest, parameters=manifest.initial_model())
    lines = [",".join(COLUMNS), *(",".join("" if v != v else str(v) for v in row) for row in rows)]
    (tmp_path / "rows.csv").write_text("\n".join(lines))
    inputs = read_inputs(tmp_path / "rows.csv", schema, PLAIN, model.row_scale)
    expected = score_inputs(model, inputs)
    found = judged_in_c(model, rows, tmp_path)
    assert expected.rows.tolist() == [*range(length, 300)]
    levels = [found[row][0] for row in expected.rows]
    np.testing.assert_allclose(levels, expected.scores.score, rtol=1e-4, atol=1e-5)
    assert [found[row][1] for row in expected.rows] == [NAMES[c] for c in expected.scores.column]
    assert expected.scores.is_anomaly.any()


def test_stays_spreads_and_single_peaks_in_c_are_those_of_python(tmp_path):
    normal, later = fridge(2000, 1), fridge(900, 2)
    for rows in normal, later:  # the share of each minute in which it is open
        rng, count = np.random.default_rng(4), len(rows["time"])
        rows["door"] = (np.arange(count) % 50 == 0) * rng.uniform(0.1, 1, count)
    model = learn(write(tmp_path / "normal.csv", normal), kinds={"door": "state"})
    later["door"][20:70] = 0.4
    later["power"][100:300] = np.random.default_rng(3).normal(2, 0.3, 200)
    later["hum"][400:600] *= 2.2
    later["left"][700] += 10
    later["right"][800:803] = 0
    path = write(tmp_path / "later.csv", later)
    expected, names = score_rows(model, path), scored_names(model.manifest.schema)
    table = np.genfromtxt(path, "f4", delimiter=",", skip_header=1)[:, 1:]
    found = judged_in_c(model, np.ascontiguousarray(table), tmp_path)
    levels = [found[row][0] for row in expected.rows]
    np.testing.assert_allclose(levels, expected.scores.score, rtol=2e-3, atol=1e-3)
    unusual = expected.scores.is_anomaly
    blamed = [names[column] for column in expected.scores.column[unusual]]
    assert [found[row][1] for row in expected.rows[unusual]] == blamed
    assert {"power", "hum", "left", "door"} <= {*blamed}
    assert found[69] == (pytest.approx(49 / 20), "door")  # its repeats, and their limit


def test_the_schedule_in_c_is_that_of_python(tmp_path):
    model = learn(write(tmp_path / "normal.csv", home(10, 1)), clock=("day", "week"))
    later = home(2, 2)
    later["power"][300:340:3] += 1000
    path, schema = write(tmp_path / "later.csv", later), model.manifest.schema
    expected = score_rows(model, path)
    rows = read_inputs(path, schema, UTC, None).observed.lanes
    levels = np.array(
        [level for level, _ in judged_in_c(model, np.ascontiguousarray(rows), tmp_path)]
    )
    np.testing.assert_allclose(levels[expected.rows], expected.scores.score, rtol=2e-3, atol=1e-3)
    assert (levels[300:340:3] >= 1).all()


def test_formats_that_cannot_judge_are_refused(model, tmp_path):
    for name in ("pump.onnx", "pump.npz", "pump.py", "pump.tflite"):
        with pytest.raises(ConfigError, match=r"only C headers .* ends with \.h"):
            export_model(model, tmp_path / name)


def test_a_model_that_still_learns_cannot_judge_in_c(model):
    with pytest.raises(ConfigError, match="what is normal"):
        c_header(attrs.evolve(model, state=None), "pump")


@pytest.mark.long
@pytest.mark.parametrize("is_accepted", [False, True])
def test_all_detectors_in_c_are_those_of_python(is_accepted, tmp_path):
    def machine(rows, seed):
        turns = np.random.default_rng(seed).normal(0, 3, rows)
        room = np.arange(rows) / 99 + np.roll(turns, 9) / 50
        found = motor(rows, seed)
        found["pressure"] = np.convolve(found["pressure"], np.full(4, 0.25))[:rows]
        return found | {"wind direction": turns % 360, "room": room}

    normal = write(tmp_path / "normal.csv", machine(3000, 1))
    model = learn(normal, {"wind direction": "symptom"})
    later = machine(900, 2)
    later["room"] += 20
    later["current"][FAULT] *= 1.5
    later["pressure"][340:380] *= 0.5
    later["flow"][380:420] = later["wind direction"][440:443] = np.nan
    later["flow"][500:540] = 39.5
    later["leak"][600:610] = 1
    later["wind direction"][650] = 180
    path, schema = write(tmp_path / "later.csv", later), model.manifest.schema
    if is_accepted:
        rows = read(path, schema=schema).take(np.arange(320, 325))
        errors, lanes = errors_of(model, rows), example_lanes(rows.features, rows.targets, schema)
        repeats = np.zeros((len(errors), count_width(model.state)), np.int64)
        observed = observe(model.state, errors, lanes, repeats)
        model = attrs.evolve(model, state=accept(model.state, observed, 0, 4))
    expected, names = score_rows(model, path), scored_names(schema)
    table = np.genfromtxt(path, "f4", delimiter=",", skip_header=1)[:, 1:]
    found = judged_in_c(model, np.ascontiguousarray(table), tmp_path)
    levels = [found[row][0] for row in expected.rows]
    np.testing.assert_allclose(levels, expected.scores.score, rtol=2e-3, atol=1e-3)
    unusual = expected.scores.is_anomaly
    blamed = [names[column] for column in expected.scores.column[unusual]]
    assert [found[row][1] for row in expected.rows[unusual]] == blamed
    assert {"pressure" if is_accepted else "current", "flow", "leak", "wind direction"} <= {*blamed}
    assert (found[330][0] < 1) == is_accepted


def test_rare_states_and_amplitudes_are_scored_alike(tmp_path):
    def machine(rows, seed):
        shake = np.sin(np.arange(rows) / 8) + np.random.default_rng(seed).normal(0, 0.1, rows)
        return sump(rows, seed) | {"shake": shake}

    model, later = learn(write(tmp_path / "normal.csv", machine(6000, 1))), machine(1200, 2)
    later["shake"][400:500] *= 0.1
    later["shake"][700:800] *= 1.9
    path = write(tmp_path / "later.csv", later)
    expected, table = score_rows(model, path), np.genfromtxt(path, "f4", delimiter=",")[1:, 1:]
    found = np.array([level for level, _ in judged_in_c(model, table.copy(), tmp_path)])
    np.testing.assert_allclose(found[expected.rows], expected.scores.score, rtol=2e-3, atol=1e-3)
    assert found[np.r_[20:30, 320:330]].max() < 1 <= found[450:500].min()


@pytest.mark.long
def test_fast_math_gives_the_same_levels_or_does_not_compile(tmp_path):
    model, later = learn(write(tmp_path / "normal.csv", fridge(2000, 1))), fridge(300, 2)
    rows = np.column_stack([later[name] for name in model.manifest.schema.row_names]).astype("f4")
    rows[100:103, 0] = rows[200] = np.nan
    exact = [level for level, _ in judged_in_c(model, rows, tmp_path)]
    if b"Free Software" in subprocess.check_output(["cc", "--version"]):
        fast = [level for level, _ in judged_in_c(model, rows, tmp_path, "-Ofast")]
        assert fast == pytest.approx(exact, rel=1e-3, abs=1e-4)
    if shutil.which("clang"):
        command = ["clang", "-ffast-math", "-fsyntax-only", "main.c"]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, check=False)
        assert done.returncode
        assert b"add -fno-fast-math" in done.stderr


def test_a_simulated_model_has_a_profile_and_its_header_names_what_to_subtract(tmp_path):
    noise = np.random.default_rng(0).normal(size=(1500, 2))
    file = tmp_path / "air.csv"
    np.savetxt(
        file, noise + np.array([101500, 20]), "%.2f", ",", header="pressure,flow", comments=""
    )
    model = gossipfl.simulate(file, 2, anomalies=True, rounds=5).models[0]
    assert model.predict(file).mean() < 0.05
    text = c_header(model.trained, "pump").text
    assert "subtract 101500 from pressure" in text.partition("*/")[0]
    assert "#define PUMP_OFFSETS 101500.0, 0.0" in text
    assert "raw readings" not in text
    judged_in_c(model.trained, noise[:1].astype("f4"), tmp_path)
    for flags, is_told in (([], True), (["-DPUMP_OFFSETS_SUBTRACTED"], False)):
        command = ["cc", "-fsyntax-only", *flags, "main.c"]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, check=True)
        assert (b"subtract 101500" in done.stderr) == is_told


@pytest.mark.long
def test_calibrated_relations_and_causes_in_c_are_those_of_python(tmp_path):
    normal = write(tmp_path / "normal.csv", plant(0, 10 * DAY))
    model = gossipfl.train(normal, anomalies=True, epochs=2, time_zone="UTC").trained
    rows = np.arange(4 * DAY)
    later = plant(10 * DAY, len(rows), outdoor=7 * (rows // 30 == 6), setpoint=rows // 10 == 30)
    later["power"][20:50] += 2.5
    later["flow"][80:83] += 5
    later["water"][190:200] += 9
    later["outdoor"][100:105] = later["pressure"][30:35] = np.nan
    path, schema = write(tmp_path / "later.csv", later), model.manifest.schema
    expected, names = score_rows(model, path), scored_names(schema)
    table = np.column_stack([later[name].round(3) for name in schema.row_columns])
    found = judged_in_c(model, (table - np.array(schema.offsets or 0)).astype("f4"), tmp_path)
    levels = [found[row][0] for row in expected.rows]
    np.testing.assert_allclose(levels, expected.scores.score, rtol=5e-3, atol=2e-3)
    unusual = expected.scores.is_anomaly
    blamed = [names[column] for column in expected.scores.column[unusual]]
    assert [found[row][1] for row in expected.rows[unusual]] == blamed
    assert model.state.readings.relations is not None
    assert {"power", "water"} <= {*blamed} <= {"power", "water", "flow", "pressure"}


def test_a_known_code_is_judged_like_a_missing_reading(model, rows, tmp_path):
    model = attrs.evolve(model, known=KnownFormat(input_codes=(("pressure", -127), ("flow", 999))))
    coded = np.where(np.isnan(rows), np.float32([-127, 999, 0]), rows)
    assert judged_in_c(model, coded, tmp_path) == judged_in_c(model, rows, tmp_path)
