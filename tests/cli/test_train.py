"""`gossipfl train`, whose models can be used by predict and evaluate."""

import json
from pathlib import Path

import numpy as np
import pytest

from gossipfl.exports.model_files import read_model_file


def written(path: Path, rows: int, seed: int, *, values: bool = False) -> str:
    """Writes readings whose class, or numeric target, depends on a and b."""
    rng = np.random.default_rng(seed)
    lines = ["a,b,y"]
    for a, b in rng.normal((50, -3), (10, 2), (rows, 2)):
        slope = a / 10 + b / 2
        lines.append(
            f"{a:.4f},{b:.4f},{f'{slope:.4f}' if values else 'hi' if slope > 3.5 else 'lo'}"
        )
    path.write_text("\n".join(lines) + "\n")
    return str(path)


@pytest.fixture
def data(tmp_path: Path) -> str:
    return written(tmp_path / "train.csv", 400, 0)


@pytest.fixture
def held_back(tmp_path: Path) -> str:
    return written(tmp_path / "test.csv", 200, 1)


def test_a_trained_model_can_be_evaluated_and_used(run, ok, data, held_back, tmp_path):
    status, out, errors = run(
        *("train", "--data", data, "--epochs", "15", "--hidden", "8"),
        *("--test", held_back, "--output", "all.model", "--json"),
    )
    assert status == 0
    assert "; 298 parameters" in errors
    assert "wrote all.model" in errors
    found = json.loads(out)
    assert found["test"]["accuracy"] > 0.95
    assert found["validation"]["samples"] == pytest.approx(40, abs=2)
    assert 1 <= found["best"] <= found["epochs"] <= 15
    assert (tmp_path / "all.model").stat().st_mode & 0o777 == 0o600
    again = json.loads(ok("evaluate", held_back, "--model", "all.model", "--json"))
    assert again == found["test"]
    assert len(ok("predict", held_back, "--model", "all.model").splitlines()) == 201
    assert read_model_file(tmp_path / "all.model").scale is not None


@pytest.mark.parametrize(
    ("shape", "options", "has_hint"),
    [
        ((64, 2), ["--linear"], True),
        ((2, 64), ["--hidden", "4"], True),
        ((63, 2), ["--linear"], False),
        ((64, 2), ["--linear", "--front-end", "none"], False),
    ],
)
def test_dense_layers_on_long_windows_get_a_hint(run, tmp_path, shape, options, has_hint):
    file = str(tmp_path / "windows.npz")
    np.savez(file, X=np.random.default_rng(0).normal(size=(40, *shape)), y=np.arange(40) % 2)
    for command in (("train", file, "--epochs", "1"), ("cluster", "create", "a", "--like", file)):
        status, _, errors = run(*command, *options)
        assert (status, "--front-end full" in errors) == (0, has_hint)


def test_the_own_data_set_gets_that_hint_too(run):
    status, _, errors = run("cluster", "create", "a", "--like", "watch", "--linear")
    assert (status, "--front-end full" in errors) == (0, True)


def test_a_linear_model_is_the_rival_on_the_same_rows(run, data, tmp_path):
    def train(*arguments: str) -> str:
        return run("train", *arguments)[1]

    found, linear = json.loads(train(data, "--json")), json.loads(train(data, "--json", "--linear"))
    assert found["linear"]["accuracy"] == linear["validation"]["accuracy"]
    assert linear["linear"] is None
    assert "--linear is as good here" in train(written(tmp_path / "v.csv", 400, 0, values=True))
    rows = np.random.default_rng(0).uniform(-1, 1, (400, 2))
    lines = (f"{a:.3f},{b:.3f},{'hi' if a * b > 0 else 'lo'}\n" for a, b in rows)
    (tmp_path / "crossed.csv").write_text("a,b,y\n" + "".join(lines))
    out = train(str(tmp_path / "crossed.csv"))
    assert "\na linear model gives " in out
    assert "--linear" not in out


def test_the_output_shows_the_kept_round_and_the_accuracy(run, data, held_back):
    _, out, _ = run("train", "--data", data, "--rounds", "30", "--linear", "--test", held_back)
    assert " rows kept out of training (the model of round " in out
    assert "of 30" in out or "stopped early" in out
    assert "validation accuracy" in out
    assert "\nrecognised: " in out
    assert "\nwithout a model, always " in out
    assert "rows by predicted class" in out


def test_numeric_targets_are_learnt(run, tmp_path):
    data = written(tmp_path / "v.csv", 300, 0, values=True)
    arguments = ("--linear", "--learning-rate", "0.05", "--epochs", "20")
    _, out, _ = run("train", "--data", data, *arguments, "--test", data)
    share = float(out.rpartition("R squared ")[2].split()[0])
    assert share > 0.99
    assert "validation error" in out


def test_a_smooth_log_gets_a_warning_about_its_validation(run, data, tmp_path):
    walks = np.random.default_rng(0).normal(size=(400, 3)).cumsum(axis=0)
    log = str(tmp_path / "log.csv")
    np.savetxt(log, walks, "%.3f", ",", header="a,b,y", comments="")
    assert "warning: successive rows are alike" in run("train", log, "--epochs", "1")[2]
    assert "successive" not in run("train", data, "--epochs", "1")[2]


def test_the_file_can_be_an_argument_or_an_option(run, refused, data):
    common = "--epochs", "2", "--json"
    assert run("train", data, *common)[:2] == run("train", "--data", data, *common)[:2]
    assert "name one file or folder" in refused("train")
    assert "name one file or folder" in refused("train", data, "--data", data)


def test_equal_seeds_give_equal_models(run, data, tmp_path):
    for name in ("one", "two"):
        run("train", "--data", data, "--epochs", "2", "--seed", "5", "--output", name)
    assert (tmp_path / "one").read_bytes() == (tmp_path / "two").read_bytes()


def test_training_works_without_validation_rows(run, data):
    _, out, _ = run("train", "--data", data, "--epochs", "2", "--validation", "0", "--json")
    found = json.loads(out)
    nothing = {"samples": 0, "loss": None, "accuracy": None, "error": None, "recognised": {}}
    assert found["validation"] == nothing
    assert (found["epochs"], found["best"], found["stopped_early"]) == (2, 2, False)


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (["--epochs", "2", "--rounds", "2"], "--epochs cannot be combined with --rounds"),
        (["--target", "z"], "no column 'z'"),
        (["--hidden", "900000"], "at most"),
    ],
)
def test_errors_name_a_remedy(run, data, arguments, said):
    status, out, errors = run("train", "--data", data, *arguments)
    assert (status, out) == (2, "")
    assert said in errors


def test_training_continues_at_a_lower_rate_after_it_diverged(run, tmp_path):
    data = written(tmp_path / "v.csv", 300, 0, values=True)
    arguments = ("--learning-rate", "5", "--clip-norm", "0", "--json")
    status, out, errors = run("train", "--data", data, *arguments, "--test", data)
    assert status == 0
    assert "warning: training diverged at learning rate 5 and went on at 0." in errors
    found = json.loads(out)
    assert found["learning_rate"] < 1
    assert found["test"]["targets"]["y"]["r_squared"] > 0.9


@pytest.mark.parametrize(("unit", "offset"), [(300, 1400), (650, 101_325), (0.002, 0)])
def test_default_settings_learn_targets_in_any_unit(run, tmp_path, unit, offset):
    lines = Path(written(tmp_path / "v.csv", 500, 0, values=True)).read_text().splitlines()
    rows = (line.rsplit(",", 1) for line in lines[1:])
    in_unit = [f"{inputs},{offset + unit * float(value):.8g}" for inputs, value in rows]
    (tmp_path / "u.csv").write_text("\n".join([lines[0], *in_unit]) + "\n")
    status, out, errors = run("train", "--data", "u.csv", "--test", "u.csv", "--json")
    assert status == 0
    assert "warning" not in errors
    found = json.loads(out)
    assert found["test"]["targets"]["y"]["r_squared"] > 0.97
    assert found["validation"]["error"] < 0.3 * unit


def test_forecasts_are_learnt_from_windows(run, ok, tmp_path):
    warmth = 20 + 5 * np.sin(np.arange(600) / 7)
    rows = [f"{value:.4f},{value * 1.8 + 32:.4f}" for value in warmth]
    (tmp_path / "series.csv").write_text("\n".join(["c,f", *rows]) + "\n")
    status, out, errors = run(
        *("train", "--data", "series.csv", "--target", "c", "--target", "f", "--linear"),
        *("--window", "6", "--stride", "1", "--horizon", "4", "--learning-rate", "0.02"),
        *("--test", "series.csv", "--output", "ahead", "--json"),
    )
    assert status == 0, errors
    assert "; 26 parameters" in errors
    for found in json.loads(out)["test"]["targets"].values():
        assert found["r_squared"] > 0.98
    # Predictions include the last windows, whose targets are not in the file yet.
    predicted = ok("predict", "series.csv", "--model", "ahead").splitlines()
    assert predicted[0] == "line,c,f"
    assert predicted[1].startswith("7,")
    line, celsius, fahrenheit = map(float, predicted[-1].split(","))
    assert line == 601
    assert celsius == pytest.approx(20 + 5 * np.sin(603 / 7), abs=0.7)
    assert fahrenheit == pytest.approx(celsius * 1.8 + 32, abs=1)


def test_classes_are_learnt_from_windows(run, tmp_path):
    rng = np.random.default_rng(0)
    moving = np.repeat(rng.integers(0, 2, 80), 10)
    rows = [f"{rng.normal(0, 3 if m else 1):.3f},{'move' if m else 'rest'}" for m in moving]
    (tmp_path / "imu.csv").write_text("\n".join(["x,y", *rows]) + "\n")
    _, out, errors = run("train", "--data", "imu.csv", "--window", "10", "--epochs", "3", "--json")
    assert "; 418 parameters" in errors
    assert json.loads(out)["epochs"] == 3


def test_two_classes_can_be_learnt_with_one_output(run, ok, data, held_back):
    status, _, errors = run(
        *("train", "--data", data, "--epochs", "10", "--loss-function", "binary"),
        *("--hidden", "8", "--output", "one", "--optimizer", "adamw", "--learning-rate", "0.02"),
        *("--schedule", "cosine:200", "--weight-decay", "0.01", "--clip-norm", "5"),
    )
    assert status == 0, errors
    assert "; 289 parameters, 1,156 bytes; loss binary" in errors
    found = json.loads(ok("evaluate", held_back, "--model", "one", "--json"))
    assert found["accuracy"] > 0.95
    assert found["classes"] == ["hi", "lo"]
    first = json.loads(ok("predict", held_back, "--model", "one", "--json").splitlines()[0])
    assert first["class"] in ("hi", "lo")
    assert 0.5 <= first["probability"] <= 1


def test_several_independent_labels_can_be_learnt(run, ok, tmp_path):
    rng = np.random.default_rng(0)
    rows = rng.normal(size=(300, 2))
    lines = [f"{a:.4f},{b:.4f},{int(a > 0)},{int(a + b > 1)}" for a, b in rows]
    (tmp_path / "labels.csv").write_text("\n".join(["a,b,warm,wet", *lines]) + "\n")
    arguments = ("--target", "warm", "--target", "wet", "--loss-function", "binary", "--linear")
    status, out, errors = run(
        "train", "--data", "labels.csv", *arguments, "--output", "both", "--test", "labels.csv"
    )
    assert status == 0, errors
    assert "recall" in out
    found = json.loads(ok("evaluate", "labels.csv", "--model", "both", "--json"))
    assert found["labels"]["warm"]["accuracy"] > 0.95
    predicted = ok("predict", "labels.csv", "--model", "both").splitlines()
    assert predicted[0] == "line,warm,wet"
    assert all(0 <= float(share) <= 1 for share in predicted[1].split(",")[1:])


@pytest.mark.long
def test_classes_can_be_balanced(run, data):
    shown = {}
    for weights in ("balanced", "1,4"):
        arguments = ("--data", data, "--epochs", "3", "--class-weights", weights, "--json")
        status, out, errors = run("train", *arguments)
        assert status == 0, errors
        shown[weights] = json.loads(out)["validation"]["loss"]
    assert shown["balanced"] != shown["1,4"]
    for wrong, said in (("heavy", "neither"), ("1,2,3", "each of the 2 classes")):
        status, _, errors = run("train", "--data", data, "--class-weights", wrong)
        assert status == 2
        assert said in errors


def test_the_cost_of_int8_is_reported_as_json(run, ok, data, held_back, tmp_path):
    layers = "--hidden", "8", "--pieces", "0"
    rounded = ("--data", data, "--epochs", "15", *layers, "--quantise", "int8")
    _, out, _ = run("train", *rounded, "--test", held_back, "--output", "all", "--json")
    found = json.loads(out)["rounding"]
    assert found["samples"] == 200
    assert min(found["score"].values()) > 0.95
    assert abs(found["cost_points"]) <= 1
    assert found["bytes"] == {"float32": 42 * 4, "int8": 4 + 2 * 8 + 8 * 9 + 8 * 2 + 2 * 8}
    plain = json.loads(ok("evaluate", held_back, "--model", "all", "--json"))
    integers = json.loads(ok("evaluate", held_back, "--model", "all", "--int8", "--json"))
    assert plain["accuracy"] == found["score"]["rounded"]
    assert integers["accuracy"] == found["score"]["int8"]
    said = ok("model", "quantise", "small", "--model", "all")
    assert "wrote small: 176 bytes of parameters became 124" in said
    assert json.loads(ok("evaluate", held_back, "--model", "small", "--json")) == integers
    predicted = ok("predict", held_back, "--model", "all", "--int8")
    assert predicted == ok("predict", held_back, "--model", "small")


def test_the_cost_of_int8_is_printed(run, data):
    _, out, _ = run("train", "--data", data, "--epochs", "3", "--quantise", "int8")
    assert "trained in float32" in out
    assert "int8 costs" in out
    _, out, _ = run("train", "--data", data, "--epochs", "2", "--quantise", "int8", *NO_ROWS)
    assert "int8 costs" not in out


NO_ROWS = ("--validation", "0")


def test_models_trained_without_int8_rounding_cannot_run_in_int8(run, data, held_back):
    run("train", "--data", data, "--epochs", "2", "--output", "plain")
    status, _, errors = run("evaluate", held_back, "--model", "plain", "--int8")
    assert status == 2
    assert 'trained with quantise = "int8"' in errors


def test_files_that_cannot_be_read_together_are_not_ignored(run, data):
    status, _, errors = run("train", data, "folder")
    assert status == 2
    assert "one file or folder, not 2: put the files into a folder" in errors
    status, _, errors = run("train", "--data", "none.csv", "--data", data, "--epochs", "1")
    assert status == 0
    assert f"warning: only --data {data} is used" in errors


def test_files_of_a_node_are_machines_but_months_are_not(run):
    _, _, errors = run("node", "--data", "room1.csv", "--data", "room2.csv")
    assert "each --data is a machine: room1, room2" in errors
    months = "node", "--data", "jan.csv", "--data", "feb.csv"
    assert "all files are of one machine" in run(*months)[2]
    assert "note" not in run(*months, "--machine", "a,b")[2]
