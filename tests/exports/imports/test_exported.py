"""`gossipfl import` is the way back of `gossipfl export`, for every layer."""

from pathlib import Path

import numpy as np
import pytest

import gossipfl
from gossipfl.answers.trained import TrainedModel
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.exports.export import export_model
from gossipfl.exports.formats.parts import sample_rows
from gossipfl.exports.imports.importing import import_model
from gossipfl.learning.models.layers import Conv2D, Dense, Dropout, Layer, MaxPool2D, ReLU
from tests.exports.formats.models import LAYERS, WITH_GAPS, trained
from tests.exports.formats.test_runtimes import ABC, INPUTS, WHOLE


def again(model: TrainedModel, form: str, folder: Path) -> TrainedModel:
    """The model after an export and an import."""
    pytest.importorskip(form, reason=f"the writer needs gossipfl[{form}]")
    path = folder / f"model.{form}"
    export_model(model, path)
    return import_model(path).model


def assert_same(found: TrainedModel, model: TrainedModel) -> None:
    assert found.manifest.schema == model.manifest.schema
    assert found.manifest.layers == model.manifest.layers
    np.testing.assert_array_equal(found.parameters, model.parameters)
    assert (found.scale is None) == (model.scale is None)
    if found.scale is not None and model.scale is not None:
        np.testing.assert_array_equal(found.scale.mean, model.scale.mean)
        np.testing.assert_array_equal(found.scale.inverse_deviation, model.scale.inverse_deviation)


@pytest.mark.parametrize("form", ["onnx", "tflite"])
@pytest.mark.parametrize(("layer", "shape"), LAYERS)
def test_every_layer_comes_back(
    layer: Layer, shape: tuple[int, ...], form: str, tmp_path: Path
) -> None:
    model = trained((layer,), shape)
    assert_same(again(model, form, tmp_path), model)


@pytest.mark.parametrize("form", ["onnx", "tflite"])
@pytest.mark.parametrize("name", [*WHOLE, *INPUTS, "int8", "names"])
def test_whole_models_come_back(name: str, form: str, tmp_path: Path) -> None:
    if name in INPUTS:
        model = trained((Dense(8), ReLU()), (8, 9), ABC, **INPUTS[name])
    elif name == "names":
        rules = ColumnRule(unit="°C"), ColumnRule(offset=70_000.0)
        schema = Schema(columns=("room", "meter"), target="rest", classes=ABC, recipe=rules)
        model = trained((Dense(4), ReLU()), (2,), schema=schema)
    elif name == "int8":
        model = trained((Conv2D(4, 3), ReLU(), MaxPool2D(2)), (8, 9, 1), ABC, quantise="int8")
        found = again(model, form, tmp_path)
        rows = sample_rows(model)
        np.testing.assert_allclose(found.outputs(rows), model.outputs(rows), atol=1e-5)
        return
    else:
        model = WHOLE[name]
    assert_same(again(model, form, tmp_path), model)


@pytest.mark.parametrize("form", ["onnx", "tflite"])
def test_integers_are_refused(form: str, tmp_path: Path) -> None:
    pytest.importorskip(form, reason=f"the writer needs gossipfl[{form}]")
    model = trained((Dense(4), ReLU()), (3,), ABC, quantise="int8").integers()
    export_model(model, tmp_path / f"model.{form}")
    with pytest.raises(ConfigError, match="export it without --int8"):
        import_model(tmp_path / f"model.{form}")


@pytest.mark.parametrize("classes", [(), ABC])
def test_npz_files_give_the_same_predictions(classes: tuple[str, ...], tmp_path: Path) -> None:
    model = trained((Dense(8), ReLU(), Dropout(0.1), Dense(5)), (6,), classes)
    export_model(model, tmp_path / "model.npz")
    found, rows = import_model(tmp_path / "model.npz").model, sample_rows(model)
    assert found.manifest.schema.classes == classes
    np.testing.assert_allclose(found.outputs(rows), model.outputs(rows), rtol=1e-4, atol=1e-4)


@pytest.mark.parametrize("form", ["onnx", "tflite"])
def test_files_that_replace_missing_readings_come_back(form: str, tmp_path: Path) -> None:
    model = WITH_GAPS["windows with a recipe"]
    assert_same(again(model, form, tmp_path), model)


@pytest.mark.parametrize("form", ["onnx", "tflite"])
@pytest.mark.parametrize("name", ["pieces", "windows"])
def test_files_of_release_0_3_0_come_back(name: str, form: str) -> None:
    """They have other operators before the first layer, and do not replace missing readings."""
    pytest.importorskip(form, reason=f"the reader needs gossipfl[{form}]")
    path = Path(__file__).parent / "released" / name
    model = gossipfl.load(path.with_suffix(".model")).trained
    assert isinstance(model, TrainedModel)
    assert_same(import_model(path.with_suffix(f".{form}")).model, model)
