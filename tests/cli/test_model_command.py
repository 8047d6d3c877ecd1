"""`gossipfl model show`, and the option --model of other commands."""

import re
from pathlib import Path

import numpy as np
import pytest

from gossipfl.exports.model_files import write_model_file
from gossipfl.learning.models.layers import Dense, ReLU
from tests.exports.formats.models import trained

MODEL = """
[[layers]]
layer = "GRU"
units = 6

[training]
learning_rate = 0.05
batch_size = 8
"""


@pytest.fixture
def model(tmp_path: Path) -> Path:
    path = tmp_path / "model.toml"
    path.write_text(MODEL)
    return path


@pytest.fixture
def windows(tmp_path: Path) -> Path:
    path = tmp_path / "windows.npz"
    values = np.random.default_rng(0).normal(size=(60, 10, 3))
    np.savez(path, X=values, y=np.arange(60) % 2)
    return path


def test_show_prints_one_line_per_layer(ok, model, windows):
    shown = ok("model", "show", str(model), "--like", str(windows))
    assert re.search(r"input +10x3", shown)
    assert re.search(r"GRU1 +6 +198 +792 +1,620 +25,920", shown)
    assert re.search(r"Dense2 +2 +14 +56 +12 +288", shown)
    assert re.search(r"total +2 +212 +848 +1,632 +26,208", shown)
    assert "step of 8" in shown
    assert "212 of at most 1,000,000 parameters" in shown


def test_flags_override_the_file(ok, model, windows):
    assert "step of 4" in ok("model", "show", str(model), "--like", str(windows), "--batch-size=4")


def test_private_layers_are_marked(ok, refused, model, windows):
    with model.open("a") as file:
        file.write('[personal]\nprivate = ["head"]\n')
    shown = ok("model", "show", str(model), "--like", str(windows))
    assert re.search(r"Dense2 .* private\n", shown)
    assert shown.count("private") == 1
    flagged = ok("model", "show", str(model), "--like", str(windows), "--private", "GRU")
    assert re.search(r"GRU1 .* private *\n", flagged)
    assert flagged.count("private") == 1
    said = refused("model", "show", str(model), "--like", str(windows), "--private=GRU2")
    assert "model.toml: private: no layer 'GRU2' learns; did you mean 'GRU'?" in said


def test_a_trained_model_is_shown_with_what_it_predicts(ok, refused, tmp_path):
    path = tmp_path / "my.model"
    write_model_file(path, trained((Dense(4), ReLU()), (5,), ("a", "b")))
    shown = ok("model", "show", str(path))
    assert shown.startswith("trained model, predicts y (a, b) from 5 columns\n")
    assert re.search(r"Dense1 +4 +24", shown)
    said = refused("cluster", "create", "home", "--features=5", "--architecture", str(path))
    assert "my.model is a trained model" in said


def test_a_model_can_be_described_by_flags_only(ok):
    assert re.search(r"Dense1 +5", ok("model", "show", "--hidden=5", "--features=2", "--classes=3"))


def test_clusters_and_single_trainings_use_the_same_model_file(ok, run, model, windows):
    created = ok("cluster", "create", "home", "--like", str(windows), "--architecture", str(model))
    assert "GRU1 6" in created
    assert "the layers GRU 6, Dense 2" in ok("cluster", "show")
    status, _, told = run(
        "train", "--data", str(windows), "--architecture", str(model), "--epochs=1"
    )
    assert status == 0
    assert "GRU1 6" in told


def test_the_input_shape_follows_from_the_window(ok, model, tmp_path):
    path = tmp_path / "readings.csv"
    path.write_text("a,b,y\n" + "1.5,2.5,0\n2.5,1.5,1\n" * 30)
    shown = ok("model", "show", str(model), "--like", str(path), "--window=5")
    assert re.search(r"input +5x2", shown)


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (("--hidden", "4"), "both define the layers; leave --hidden out"),
        (("--linear",), "both define the layers; leave --linear out"),
        (("--features", "3", "--classes", "2"), "model.toml: layer 1: GRU takes windows"),
    ],
)
def test_contradicting_options_are_refused(refused, model, windows, arguments, said):
    like = () if "--features" in arguments else ("--like", str(windows))
    assert said in refused("model", "show", str(model), *like, *arguments)


def test_errors_about_large_models_name_the_largest_layer(refused):
    said = refused("model", "show", "--hidden=20000", "--hidden=3", "--features=60", "--classes=2")
    assert "layer 1, Dense1, is the largest with 1,220,000" in said


def test_a_model_file_can_set_the_loss_and_class_weights(ok, windows, tmp_path):
    path = tmp_path / "loss.toml"
    path.write_text('loss = "binary"\n')
    assert re.search(r"total +1 ", ok("model", "show", str(path), "--like", str(windows)))
    path.write_text("[training]\nclass_weights = [1, 2.5]\n")
    assert re.search(r"total +2 ", ok("model", "show", str(path), "--like", str(windows)))


def test_a_cluster_shows_the_number_of_columns_and_not_that_of_their_pieces(ok, tmp_path):
    rows = np.random.default_rng(0).normal(size=(300, 3))
    np.savetxt(tmp_path / "rows.csv", rows, delimiter=",", header="wind,air,power", comments="")
    ok("cluster", "create", "farm", "--like", str(tmp_path / "rows.csv"), "--target", "power")
    assert "neural network for 2 input columns, with the layer" in ok("cluster", "show")


def test_a_cluster_shows_its_exchange_basis(ok, run, tmp_path):
    rows = np.random.default_rng(0).normal(size=(300, 16))
    np.savez(tmp_path / "rows.npz", X=rows, y=np.arange(300) % 2)
    like = str(tmp_path / "rows.npz")
    status, _, errors = run(
        "cluster", "create", "farm", "--like", like, "--exchange-basis", "dct2:4x4"
    )
    assert status == 0, errors
    assert "dct2:4x4" in ok("cluster", "show")
