"""NPZ files give the same outputs with the program in docs/guides/exports.md."""

import io

import numpy as np
import pytest

from gossipfl.answers.trained import TrainedModel
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.exports.formats.numpy_file import numpy_file
from gossipfl.exports.formats.parts import sample_rows
from gossipfl.learning.models.layers import GRU, Dense, Dropout, ReLU, Tanh
from tests.exports.formats.models import trained

pytestmark = pytest.mark.smoke
MODELS = {
    "values": trained((Dense(8), ReLU()), (6,)),
    "classes": trained((Dense(8), ReLU(), Dropout(0.1), Dense(5)), (6,), ("a", "b", "c")),
    "linear": trained((), (6,), ("a", "b", "c"), standardise="none"),
    "windows in low frequencies": trained(
        (Dense(8), ReLU()), (20, 3), ("a", "b"), basis="dct1:20x3:5", standardise="channel:3"
    ),
    "images in low frequencies": trained((), (18, 18), basis="dct2:18x18:30", standardise="none"),
}


def run_numpy(content: bytes, rows: np.ndarray) -> np.ndarray:
    model = np.load(io.BytesIO(content))
    is_code = (np.float32(rows)[:, None] == model["codes"]).any(1)
    x = np.where(np.isnan(rows) | is_code, model["replacements"], rows)
    x = (x - model["mean"]) * model["inverse_deviation"]
    far = abs(x) > model["reach"]
    x[far] = model["reach"] ** 2 / x[far]
    for place in range(model["layers"]):
        x = np.maximum(x, 0) if place else x
        x = x @ model[f"weights{place}"] + model[f"biases{place}"]
    return x


@pytest.mark.parametrize("name", MODELS)
def test_outputs_are_the_same(name: str) -> None:
    model = MODELS[name]
    rows = sample_rows(model)
    rows[0, 0] = 999
    np.testing.assert_allclose(run_numpy(numpy_file(model), rows), model.outputs(rows), atol=1e-4)


def test_large_readings_are_taken_as_they_are() -> None:
    schema = Schema(columns=("x",), target="y", recipe=(ColumnRule(offset=1e9),))
    model = trained((Dense(8), ReLU()), (1,), schema=schema)
    rows = sample_rows(model).astype(np.float64)
    found = run_numpy(numpy_file(model), rows + 1e9)
    np.testing.assert_allclose(found, model.outputs(rows.astype(np.float32)), atol=1e-4)


def test_the_larger_of_two_outputs_is_the_class_of_a_binary_loss() -> None:
    model = trained((Dense(8), ReLU()), (6,), ("no", "yes"), loss="binary")
    rows = sample_rows(model)
    found = run_numpy(numpy_file(model), rows).argmax(1)
    np.testing.assert_array_equal(found, model.outputs(rows)[:, 0] > 0)
    assert 0 < found.mean() < 1


@pytest.mark.parametrize(
    ("model", "complaint"),
    [
        (trained((GRU(3),), (4, 2)), "NPZ cannot be combined with the layer GRU1"),
        (trained((Dense(4), Tanh()), (4,)), "the layer Tanh: .* use --to python"),
        (trained((), (4,), standardise="row"), "standardise 'row'"),
    ],
)
def test_the_error_names_what_cannot_be_exported(model: TrainedModel, complaint: str) -> None:
    with pytest.raises(ConfigError, match=complaint):
        numpy_file(model)
