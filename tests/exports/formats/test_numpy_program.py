"""Exported Python programs predict what gossipfl predicts."""

import importlib.util
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossipfl.answers.trained import UsableModel
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.exports.formats import numpy_layers
from gossipfl.exports.formats.numpy_program import numpy_program
from gossipfl.exports.formats.parts import difference, sample_readings, sample_rows
from gossipfl.learning.models.layers import Conv2D, Dense, Layer, MaxPool2D, ReLU
from tests.exports.formats.models import ABC, INPUTS, INTEGERS, KINDS, LAYERS, WHOLE, trained


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return tmp_path


def load(model: UsableModel, folder: Path) -> Any:
    """The exported module."""
    path = folder / "exported.py"
    path.write_bytes(numpy_program(model))
    specification: Any = importlib.util.spec_from_file_location("exported", path)
    module = importlib.util.module_from_spec(specification)
    specification.loader.exec_module(module)
    return module


def compare(model: UsableModel, folder: Path) -> None:
    raw, rows = sample_readings(model)
    found = load(model, folder).predict(raw)
    assert difference(model, rows, found) <= 1e-5


def test_every_layer_has_a_writer() -> None:
    assert set(numpy_layers.WRITERS) == KINDS


@pytest.mark.parametrize(("layer", "shape"), LAYERS)
def test_layers_predict_the_same(layer: Layer, shape: tuple[int, ...], folder: Path) -> None:
    compare(trained((layer,), shape), folder)


@pytest.mark.parametrize("name", WHOLE)
def test_whole_models_predict_the_same(name: str, folder: Path) -> None:
    compare(WHOLE[name], folder)


def test_examples_with_other_columns_are_refused(folder: Path) -> None:
    program = load(trained((Dense(3),), (4,)), folder)
    assert len(program.predict([1, 2, 3, 4])) == 1
    with pytest.raises(ValueError, match="an example has 4 numbers"):
        program.predict(np.ones((4, 3)))


@pytest.mark.parametrize("name", INPUTS)
def test_input_bases_are_part_of_the_program(name: str, folder: Path) -> None:
    compare(trained((Dense(8), ReLU()), (8, 9), ABC, **INPUTS[name]), folder)


@pytest.mark.parametrize(("layers", "shape"), INTEGERS)
def test_integers_are_equal_to_the_bit(
    layers: tuple[Layer, ...], shape: tuple[int, ...], folder: Path
) -> None:
    model = trained(layers, shape, quantise="int8").integers()
    rows = sample_rows(model)
    np.testing.assert_array_equal(load(model, folder).predict(rows), model.outputs(rows))


def test_models_trained_for_int8_round_their_numbers(folder: Path) -> None:
    compare(trained((Conv2D(4, 3), ReLU(), MaxPool2D(2)), (8, 9, 1), ABC, quantise="int8"), folder)


def test_binary_answers_and_large_readings(folder: Path) -> None:
    recipe = (ColumnRule(offset=1e6), ColumnRule())
    schema = Schema(columns=("air", "x"), target="y", classes=("no", "yes"), recipe=recipe)
    compare(trained((Dense(8), ReLU()), (2,), schema=schema, loss="binary"), folder)
    labels = Schema(columns=6, target=("p", "q"), values=2)
    compare(trained((), (6,), schema=labels, loss="binary"), folder)


def test_the_program_names_features_and_classes(folder: Path) -> None:
    schema = Schema(columns=("a", "b"), target="y", classes=('"""', "\\"))
    module = load(trained((), (2,), schema=schema), folder)
    assert (module.FEATURES, module.CLASSES) == (["a", "b"], ['"""', "\\"])
