"""`gossipfl import`: names, the check on a data file, and errors."""

from pathlib import Path

import numpy as np
import pytest

from gossipfl.exports.model_files import read_model_file


@pytest.fixture
def weights(tmp_path: Path) -> None:
    """A linear model whose second class has the larger output where a is above 0."""
    np.savez(tmp_path / "model.npz", np.array([[0, 5.0], [0, 0]]), np.zeros(2))


@pytest.fixture
def readings(tmp_path: Path) -> None:
    rows = np.random.default_rng(0).normal(size=(60, 2))
    lines = [f"{a:.3f},{b:.3f},{'run' if a > 0 else 'rest'}" for a, b in rows]
    (tmp_path / "readings.csv").write_text("\n".join(["a,b,activity", *lines]) + "\n")


LIKE = ("--like", "readings.csv", "--target", "activity")


def test_a_data_file_gives_the_names_and_a_check(ok, weights, readings, tmp_path):
    assert "accuracy on readings.csv: 1.000" in ok("import", "model.npz", "a.model", *LIKE)
    schema = read_model_file(tmp_path / "a.model").manifest.schema
    assert (schema.columns, schema.classes) == (("a", "b"), ("rest", "run"))
    assert ok("predict", "readings.csv", "--model", "a.model").startswith("line,class")
    created = ok("cluster", "create", "home", "--start", "a.model", "--train", "head")
    assert "starts with a trained model" in created


def test_classes_have_the_order_of_the_outputs(ok, weights, readings):
    made = ok("import", "model.npz", "a.model", *LIKE, "--classes", "run,rest")
    assert "accuracy on readings.csv: 0.000" in made


def test_outputs_are_values_if_the_user_says_so(ok, run, weights, tmp_path):
    ok("import", "model.npz", "a.model", "--predict", "value")
    assert read_model_file(tmp_path / "a.model").manifest.schema.values == 2
    status, _, errors = run("import", "model.npz", "a.model")
    assert (status, errors[:42]) == (0, "note: takes the 2 outputs for classes; if ")


def test_a_data_file_with_other_columns_is_refused(refused, weights, readings):
    shown = refused("import", "model.npz", "a.model", *LIKE, "--without", "b")
    assert "model.npz: the model takes 2 numbers, and an example of the data has 1" in shown
    assert "use a file with all columns" in shown
    assert "3 names for 2 classes" in refused(
        "import", "model.npz", "a.model", *LIKE, "--classes", "a,b,c"
    )
    assert "ends with .onnx, .tflite, .npz" in refused("import", "model.pt", "a.model")


def test_files_of_other_programs_have_to_be_imported_first(refused, weights):
    said = "first run `gossipfl import model.npz model.model`"
    assert said in refused("cluster", "create", "home", "--start", "model.npz")
    assert said in refused("predict", "readings.csv", "--model", "model.npz")
