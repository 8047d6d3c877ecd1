"""A model with running means keeps its present inputs wherever it leaves gossipfl."""

import json
import runpy
import shutil
from pathlib import Path

import numpy as np
import pytest
from attrs import evolve

import gossipfl
from gossipfl.answers.combined import first_of
from gossipfl.answers.local.columns import as_read
from gossipfl.answers.trained import TrainedModel
from gossipfl.answers.translating import without_history
from gossipfl.errors import ConfigError
from gossipfl.exports.formats.c_run import compile_and_run
from gossipfl.exports.formats.onnx_file import run_onnx
from gossipfl.exports.formats.tflite_file import run_tflite
from gossipfl.microcontrollers.gateway.suitability import fingerprint_of, obstacle_for_chips
from gossipfl.operator.directory import Operator
from gossipfl.operator.places import find_cluster
from gossipfl.operator.releases.fitting import fitted
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.tasks.reading import read
from tests.exports.compiled import WARNINGS, has_compiler
from tests.exports.formats.test_avr import errors_for_mega

ROWS = 400
CODE = -127
# In milliseconds, the low 32 bits of the time overflow soon after this one.
BEGIN_S = 410 * 2**32 // 1000 - 900
OFFSET_MACRO = "-DNET_OFFSETS_SUBTRACTED"
needs_compiler = pytest.mark.skipif(not has_compiler(), reason="not installed here: cc")


def make_log(seed: int) -> tuple[np.ndarray, np.ndarray]:
    """Uneven times with a long gap, and rows of power, counter, air and a lagging temperature."""
    rng = np.random.default_rng(seed)
    steps = rng.integers(6, 15, ROWS)
    steps[[150, 300]] = 200, 40_000
    power = rng.uniform(0, 10, ROWS // 10).repeat(10) + rng.normal(0, 0.3, ROWS)
    air = rng.normal(20, 2, ROWS) + power / 2
    heat = np.convolve(power, 0.1 * 0.9 ** np.arange(60))[:ROWS]
    rows = np.column_stack([power, 5e7 + rng.normal(0, 3, ROWS), air, heat + air])
    return BEGIN_S + steps.cumsum(), rows.round(2)


def write_log(path: Path, seconds: np.ndarray, rows: np.ndarray) -> Path:
    lines = ["time,power,level,air,temperature"]
    for time, row in zip(seconds.astype("datetime64[s]"), rows, strict=True):
        lines.append(",".join([f"{time}Z", *("" if x != x else f"{x:.2f}" for x in row)]))
    path.write_text("\n".join(lines) + "\n")
    return path


@pytest.fixture(scope="module")
def log(tmp_path_factory) -> Path:
    return write_log(tmp_path_factory.mktemp("history") / "oven.csv", *make_log(0))


def train(log: Path, **options) -> gossipfl.Model:
    chosen = {"history": True, "epochs": 3, "missing": {"air": str(CODE)}} | options
    return gossipfl.train(log, target="temperature", **chosen)


@pytest.fixture(scope="module")
def model(log) -> gossipfl.Model:
    return train(log)


@pytest.fixture(scope="module")
def later(model, tmp_path_factory) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """The times and readings of another log, with missing ones, and what gossipfl predicts."""
    seconds, rows = make_log(1)
    rows[[0, 1, 50, 51, 52, 300], 0] = np.nan
    rows[[51, 150, 200], 2] = np.nan
    rows[80, 2] = CODE
    path = write_log(tmp_path_factory.mktemp("later") / "oven.csv", seconds, rows)
    expected = model.predict(path)
    assert np.abs(expected - model.predict(rows[:, :3])).max() > 0.5  # history matters
    return seconds, rows[:, :3], expected


def run_header(model: gossipfl.Model, folder: Path, rows, seconds=None, flags=()) -> np.ndarray:
    model.export(folder / "net.h")
    features = rows - model.trained.manifest.schema.offsets[:3]
    header = (folder / "net.h").read_bytes()
    return compile_and_run(header, "net", features, (*WARNINGS, OFFSET_MACRO, *flags), seconds)[
        :, 0
    ]


def run_program(model: gossipfl.Model, folder: Path, rows, seconds) -> np.ndarray:
    model.export(folder / "net.py")
    predict_at = runpy.run_path(str(folder / "net.py"))["predict_at"]
    state: dict = {}
    answers = []
    for time_s, row in zip(seconds, rows, strict=True):
        answers.append(predict_at(time_s, row, state)[0])
        state = json.loads(json.dumps(state))
    return np.array(answers)


WITH_TIME = pytest.mark.parametrize(
    "run", [pytest.param(run_header, marks=needs_compiler), run_program]
)


@WITH_TIME
def test_one_time_from_a_wrong_clock_does_not_stop_the_means(run, model, tmp_path):
    seconds, rows = make_log(1)
    wrong = seconds + 10 * 86_400 * (np.arange(ROWS) == 5)
    answers = run(model, tmp_path, rows[:, :3], wrong)
    np.testing.assert_allclose(answers[6:], run(model, tmp_path, rows[6:, :3], seconds[6:]), 1e-4)


@WITH_TIME
def test_the_function_with_a_time_answers_as_predict_does_on_the_log(run, model, later, tmp_path):
    seconds, rows, expected = later
    assert run(model, tmp_path, rows, seconds) == pytest.approx(expected, abs=2e-3)


@WITH_TIME
def test_an_older_or_repeated_time_moves_nothing(run, model, later, tmp_path):
    seconds, rows, expected = later
    places = [20, 20]
    times = np.insert(seconds, places, [seconds[19], seconds[19] - 3600])
    found = run(model, tmp_path, np.insert(rows, places, rows[19] + 5, axis=0), times)
    assert np.delete(found, [20, 21]) == pytest.approx(expected, abs=2e-3)


@WITH_TIME
def test_an_infinite_reading_does_not_stay_in_the_means(run, model, later, tmp_path):
    seconds, rows, expected = later
    rows = rows.copy()
    rows[50, 0] = np.inf
    with np.errstate(all="ignore"):
        assert run(model, tmp_path, rows, seconds)[51:] == pytest.approx(expected[51:], abs=2e-3)


@needs_compiler
def test_the_header_keeps_its_means_with_fast_mathematics(model, later, tmp_path):
    seconds, rows, expected = later
    found = run_header(model, tmp_path, rows, seconds, ["-Ofast"])
    assert found == pytest.approx(expected, abs=2e-3)
    assert "#include <math.h>" not in (tmp_path / "net.h").read_text()


@pytest.mark.skipif(not shutil.which("avr-g++"), reason="needs gcc-avr and avr-libc")
def test_the_header_compiles_for_avr(log, tmp_path):
    call = "static net_history history; net_run_at(&history, column, features, outputs)"
    assert errors_for_mega(train(log, linear=True).trained, tmp_path, call) == ""


@pytest.mark.parametrize("ending", ["h", "py", "npz", "onnx", "tflite"])
def test_each_export_takes_present_readings_as_single_rows(ending, model, later, tmp_path):
    rows = later[1].astype(np.float32).astype(np.float64)
    path = tmp_path / f"net.{ending}"
    if ending in ("onnx", "tflite"):
        pytest.importorskip(ending)
    model.export(path)
    if ending == "h":
        found = run_header(model, tmp_path, rows) if has_compiler() else None
    elif ending == "py":
        found = runpy.run_path(str(path))["predict"](rows)
    elif ending == "npz":
        found = gossipfl.load(path).predict(rows)
    else:
        assert gossipfl.load(path).predict(rows) == pytest.approx(model.predict(rows), abs=2e-3)
        run = run_onnx if ending == "onnx" else run_tflite
        found = run(path.read_bytes(), rows.astype(np.float32))
    if found is None:
        pytest.skip("its runtime is not installed here")
    assert found.ravel() == pytest.approx(model.predict(rows), abs=2e-3)


@pytest.mark.parametrize("ending", [pytest.param("h", marks=needs_compiler), "py"])
def test_export_compares_the_function_with_a_time(ending, ok, model):
    model.save("oven.model")
    said = ok("export", f"net.{ending}", "--model", "oven.model")
    (line,) = (line for line in said.splitlines() if line.endswith("on a random log"))
    assert float(line.partition("at most ")[2].split()[0]) < 1e-3
    assert "its features, in this order: power, level, air\n" in said


@pytest.mark.parametrize(
    "options",
    [
        {"standardise": "none"},
        {"standardise": "example", "pieces": 4},
        {"linear": True},
        {"hidden": (6, 4)},
    ],
)
def test_the_model_for_single_rows_is_exact(options, log):
    trained = train(log, epochs=1, **options).trained
    rows = read(log, schema=trained.manifest.schema).features.copy()
    rows[:, 3:] = 0
    found = without_history(trained).outputs(rows[:, :3])
    assert found == pytest.approx(trained.outputs(rows), rel=1e-4, abs=1e-3)


@pytest.mark.parametrize("options", [{"quantise": "int8"}, {"standardise": "row"}])
def test_a_model_that_could_not_be_exported_gets_no_history(options, log):
    with pytest.raises(ConfigError, match="history cannot be combined with quantise"):
        train(log, **options)


@pytest.mark.parametrize("cluster_has_history", [False, True])
def test_a_local_model_has_history_of_the_inputs_of_its_cluster(
    cluster_has_history, model, later, tmp_path
):
    own = model.trained
    schema = as_read(own.manifest.schema)
    fewer = evolve(schema, columns=schema.columns[:2], recipe=schema.recipe[:2])
    fewer = fewer if cluster_has_history else fewer.with_history(0.0)
    local = evolve(own, is_local=True, extends=evolve(own.manifest, schema=fewer))
    seconds, rows, _ = later
    without_air = np.column_stack([rows[:, :2], np.full((ROWS, 2), np.nan)])
    with pytest.warns(UserWarning, match="no row has a reading"):
        expected = model.predict(write_log(tmp_path / "log.csv", seconds, without_air))
    with pytest.warns(UserWarning, match="lacks air"):
        found = run_program(gossipfl.Model(local), tmp_path, rows[:, :2], seconds)
    assert np.abs(found - expected).mean() < 0.05 * expected.std()


@pytest.mark.parametrize(("own", "wanted"), [(0, 1), (1, 1), (1, 1.1)])
def test_a_release_keeps_the_history_that_its_cluster_has_too(own, wanted, model, log):
    """own, wanted: half-lives, in multiples of that of the log."""
    trained = first_of(model.trained)
    schema = trained.manifest.schema
    cluster = evolve(trained.manifest, schema=schema.with_history(wanted * schema.history_s))
    rows = read(log, schema=schema).features
    released = fitted(trained if own else without_history(trained), cluster, trained.scale)
    found = TrainedModel(cluster, released, trained.scale).outputs(rows)
    expected = trained.outputs(rows if own else np.pad(rows[:, :3], ((0, 0), (0, 10))))
    assert found == pytest.approx(expected, abs=1e-3)


@pytest.mark.parametrize("wanted", [0, 6])
def test_a_model_that_needs_other_running_means_is_not_released(wanted, model):
    trained = first_of(model.trained)
    schema = trained.manifest.schema
    cluster = evolve(trained.manifest, schema=schema.with_history(wanted * schema.history_s))
    with pytest.raises(ConfigError, match="lacks running means"):
        fitted(trained, cluster)


def test_publish_says_that_the_cluster_lacks_the_running_means(ok, refused, model, log):
    model.save("oven.model")
    ok("cluster", "create", "hall", "--like", str(log), "--target", "temperature", "--no-history")
    for name in "abc":
        Operator(find_cluster("hall")).admit(name, DeviceKey.generate().public, ("peer",))
    assert "lacks running means" in refused("release", "publish", "oven.model")


@pytest.mark.parametrize("options", [(), ("--no-history",), ("--privacy", "epsilon=3")])
def test_a_cluster_starts_with_the_model_for_single_rows(options, ok, model, later):
    model.save("oven.model")
    ok("cluster", "create", "hall", "--start", "oven.model", *options)
    manifest = Operator(find_cluster("hall")).manifest
    started = TrainedModel(manifest, manifest.initial_model(), manifest.given_scale)
    rows = (later[1][100:140] - manifest.schema.offsets).astype(np.float32)
    expected = first_of(model.trained).outputs(np.pad(rows, ((0, 0), (0, 10))))
    assert started.outputs(rows) == pytest.approx(expected, abs=1e-3)


def test_the_header_of_a_model_file_suits_the_cluster_that_starts_with_it(ok, model, log):
    model.save("oven.model")
    ok("cluster", "create", "hall", "--start", "oven.model")
    manifest = Operator(find_cluster("hall")).manifest
    assert not obstacle_for_chips(manifest)
    assert "3 features" in ok("device", "header", "hall.h", "--model", "oven.model")
    assert str(fingerprint_of(manifest)) in Path("hall.h").read_text()
    ok("device", "samples", str(log), "samples.h", "--model", "oven.model")


def test_a_cluster_with_history_refuses_microcontrollers(ok, run, model):
    model.save("oven.model")
    ok("cluster", "create", "hall", "--start", "oven.model", "--history")
    assert Operator(find_cluster("hall")).manifest.schema.history_s
    assert "cluster define --no-history" in run("gateway", "enrol", "chip")[2]


def test_privacy_refuses_a_start_that_keeps_its_history(refused, model):
    model.save("oven.model")
    options = "--start", "oven.model", "--history", "--privacy", "epsilon=3"
    assert "a reading would enter the rows" in refused("cluster", "create", "hall", *options)


@pytest.mark.parametrize("history", [None, False])
def test_training_goes_on_with_history_unless_it_is_left_out(history, model, log, tmp_path):
    model.save(tmp_path / "oven.model")
    further = gossipfl.train(log, start=tmp_path / "oven.model", history=history, epochs=1)
    assert bool(further.trained.manifest.schema.history_s) == (history is None)
