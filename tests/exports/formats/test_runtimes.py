"""Files for ONNX Runtime and LiteRT are valid, and predict what gossipfl predicts."""

import io
import json
import sys
import zipfile
from collections.abc import Callable, Mapping
from typing import Any

import numpy as np
import pytest
from attrs import frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError
from gossipfl.exports.formats import onnx_layers, tflite_layers
from gossipfl.exports.formats.onnx_file import onnx_file, run_onnx
from gossipfl.exports.formats.parts import (
    difference,
    sample_readings,
    sample_rows,
)
from gossipfl.exports.formats.tflite_file import run_tflite, tflite_file
from gossipfl.kernels import layout
from gossipfl.learning.models.layers import (
    Conv2D,
    Dense,
    Layer,
    MaxPool2D,
    ReLU,
)
from tests.exports.formats.models import ABC, INPUTS, INTEGERS, KINDS, LAYERS, WHOLE, trained

TOLERANCE = 1e-5


@frozen
class Format:
    """package: writes the files, and belongs to the extra of this name."""

    package: str
    write: Callable[[TrainedModel], bytes]
    run: Callable[[bytes, np.ndarray], np.ndarray | None]
    writers: Mapping[int, object]

    def compare(self, model: TrainedModel, rows: np.ndarray | None = None) -> None:
        """Write the file. With the runtime, compare its predictions."""
        pytest.importorskip(self.package, reason=f"the writer needs gossipfl[{self.package}]")
        content = self.write(model)
        if self.package == "onnx":
            check_structure(content)
        rows = sample_rows(model) if rows is None else rows
        found = self.run(content, rows)
        if found is not None:
            assert difference(model, rows, found) <= TOLERANCE


def check_structure(content: bytes) -> None:
    onnx: Any = pytest.importorskip("onnx")
    onnx.checker.check_model(onnx.load_from_string(content), full_check=True)


@pytest.fixture(params=["onnx", "tflite"])
def form(request: pytest.FixtureRequest) -> Format:
    return {
        "onnx": Format("onnx", onnx_file, run_onnx, onnx_layers.WRITERS),
        "tflite": Format("tflite", tflite_file, run_tflite, tflite_layers.WRITERS),
    }[request.param]


def test_every_layer_can_be_written(form: Format) -> None:
    assert set(form.writers) == KINDS


def test_every_layer_is_compared() -> None:
    compared = {trained((layer,), shape).manifest.model().bound[0].kind for layer, shape in LAYERS}
    assert compared | {layout.FAKE_QUANTISE} == KINDS


@pytest.mark.parametrize(("layer", "shape"), LAYERS)
def test_layers_predict_the_same(form: Format, layer: Layer, shape: tuple[int, ...]) -> None:
    form.compare(trained((layer,), shape))


@pytest.mark.parametrize(("layer", "shape"), LAYERS)
def test_layers_run_in_tflite_micro(layer: Layer, shape: tuple[int, ...]) -> None:
    pytest.importorskip("tflite", reason="the writer needs gossipfl[tflite]")
    micro: Any = pytest.importorskip("tflite_micro")
    model, found = trained((layer,), shape), []
    interpreter = micro.runtime.Interpreter.from_bytes(tflite_file(model))
    rows = sample_rows(model)[:10]
    for row in rows:
        interpreter.set_input(row.reshape(1, *shape), 0)
        interpreter.invoke()
        found.append(interpreter.get_output(0)[0].copy())
    assert difference(model, rows, np.array(found)) <= TOLERANCE


@pytest.mark.parametrize("name", WHOLE)
def test_whole_models_predict_the_same(form: Format, name: str) -> None:
    form.compare(WHOLE[name])


@pytest.mark.parametrize("name", INPUTS)
def test_input_bases_are_part_of_the_file(form: Format, name: str) -> None:
    form.compare(trained((Dense(8), ReLU()), (8, 9), ABC, **INPUTS[name]))


def test_faulty_readings_are_mirrored_as_in_training(form: Format) -> None:
    model = trained((Dense(8), ReLU()), (6,), ABC)
    rows = sample_rows(model)
    rows[0, 0], rows[1, 1], rows[2, 2] = 999, -1e30, np.inf
    form.compare(model, rows)


@pytest.mark.parametrize(("layers", "shape"), INTEGERS)
def test_integers_give_the_results_of_python(
    form: Format, layers: tuple[Layer, ...], shape: tuple[int, ...]
) -> None:
    pytest.importorskip(form.package, reason=f"the writer needs gossipfl[{form.package}]")
    model = trained(layers, shape, quantise="int8").integers()
    rows = np.tile(sample_rows(model), (4, 1))
    rows += np.random.default_rng(1).normal(0, 0.3, rows.shape).astype(np.float32)
    rows[0, 0], rows[1, 0] = 999, -1e30
    found = form.run(form.write(model), rows)
    if found is not None:
        np.testing.assert_array_equal(found, model.outputs(rows))


def test_models_trained_for_int8_round_their_numbers(form: Format) -> None:
    layers = Conv2D(4, 3), ReLU(), MaxPool2D(2)
    form.compare(trained(layers, (8, 9, 1), ABC, quantise="int8"))


def test_one_logit_becomes_two_probabilities_and_labels_have_one_each(form: Format) -> None:
    labels = Schema(columns=6, target=("p", "q"), values=2)
    form.compare(trained((Dense(8), ReLU()), (6,), ("no", "yes"), loss="binary"))
    form.compare(trained((Dense(8), ReLU()), (6,), schema=labels, loss="binary"))


@pytest.fixture
def rooms() -> TrainedModel:
    """A model for windows of readings, with a unit, an offset and a category."""
    schema = Schema(
        columns=("room", "meter", "door"),
        target="activity",
        classes=("rest", "run"),
        windowing=Windowing(length=4),
        recipe=(
            ColumnRule(unit="°C", marked=True),
            ColumnRule(offset=70_000.0),
            ColumnRule.of_texts(("open", "shut")),
        ),
    )
    return trained((), (4, 5), schema=schema)


LEGEND = {
    "features": ["room", "room missing", "meter", "door=open", "door=shut"],
    "units": ["°C", "", "", "", ""],
    "classes": ["rest", "run"],
}


def test_the_metadata_of_onnx_names_features_units_and_outputs(rooms: TrainedModel) -> None:
    onnx: Any = pytest.importorskip("onnx", reason="the writer needs gossipfl[onnx]")
    file = onnx.load_from_string(onnx_file(rooms))
    found = {entry.key: entry.value for entry in file.metadata_props}
    assert {name: json.loads(found[name]) for name in LEGEND} == LEGEND
    shape = file.graph.input[0].type.tensor_type.shape.dim
    assert [size.dim_value for size in shape[1:]] == [4, 5]
    assert file.graph.output[0].name == "probabilities"


def test_tflite_files_end_with_an_archive_that_has_the_same_names(rooms: TrainedModel) -> None:
    pytest.importorskip("tflite", reason="the writer needs gossipfl[tflite]")
    with zipfile.ZipFile(io.BytesIO(tflite_file(rooms))) as archive:
        assert json.loads(archive.read("names.json")) == LEGEND


def test_large_readings_are_taken_as_they_are(form: Format, rooms: TrainedModel) -> None:
    pytest.importorskip(form.package, reason=f"the writer needs gossipfl[{form.package}]")
    raw, rows = sample_readings(rooms)
    assert raw[:, 2].mean() > 69_000
    found = form.run(form.write(rooms), raw)
    if found is not None:
        assert difference(rooms, rows, found) <= TOLERANCE


def test_without_the_writer_the_error_says_how_to_install_it(
    form: Format, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, form.package, None)
    with pytest.raises(ConfigError, match=rf"pip install 'gossipfl\[{form.package}\]'"):
        form.write(trained((), (3,)))
