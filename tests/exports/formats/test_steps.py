"""Every transform states itself in steps, with which every format computes the same as gossipfl."""

import inspect
import pkgutil
from importlib import import_module
from typing import get_args

import numpy as np
import pytest

from gossipfl.data import transforms
from gossipfl.data.transforms.basis import BASES
from gossipfl.data.transforms.steps import Apply, Step
from gossipfl.errors import ConfigError
from gossipfl.exports.formats.functions import FUNCTIONS
from gossipfl.exports.formats.numpy_file import numpy_file
from gossipfl.exports.formats.parts import (
    LAYER_STEPS,
    answer_steps,
    difference,
    parts_of,
    reading_steps,
    sample_readings,
    sample_rows,
    scaling_steps,
)
from gossipfl.learning.models.layers import Dense, ReLU
from tests.exports.formats.models import ABC, INPUTS, LAYERS, trained
from tests.exports.formats.test_missing import (
    in_c,
    in_litert,
    in_onnx,
    in_python,
    in_tflite_micro,
)
from tests.exports.formats.test_numpy import run_numpy

TRANSFORMS = {
    **INPUTS,
    **{f"basis {name}": {"basis": example} for name, (_, example) in BASES.items()},
}


def input_steps(model):
    return *reading_steps(model), *scaling_steps(model)


def model_with(name, **options):
    """A regression, unless the transform's schema has classes."""
    given = TRANSFORMS[name]
    sides = given.get("basis", "").partition(":")[2].partition(":")[0]
    shape = tuple(map(int, sides.split("x"))) if sides else (8, 9)
    return trained((Dense(8), ReLU()), shape, **given, **options)


def test_every_transform_has_steps_and_an_example():
    modules = pkgutil.walk_packages(transforms.__path__, f"{transforms.__name__}.")
    classes = {
        each
        for module in modules
        for _, each in inspect.getmembers(import_module(module.name), inspect.isclass)
        if hasattr(each, "transform") and not getattr(each, "_is_protocol", False)
    }
    assert not {each for each in classes if not hasattr(each, "steps")}
    shown = {type(model_with(name).manifest.input_basis()) for name in TRANSFORMS}
    assert classes == shown, "add it to BASES in transforms/basis.py, or to INPUTS in models.py"


def test_every_step_and_every_function_has_an_example():
    models = [*map(model_with, TRANSFORMS), trained((), (3,), ABC, quantise="int8")]
    models += [trained((layer,), shape) for layer, shape in LAYERS]
    steps = [step for model in models for step in (*input_steps(model), *answer_steps(model))]
    parts = [part for model in models for part in parts_of(model) if part.bound.kind in LAYER_STEPS]
    steps += [step for part in parts for step in LAYER_STEPS[part.bound.kind](part)]
    assert {type(step) for step in steps} == set(get_args(Step))
    assert {step.function for step in steps if isinstance(step, Apply)} == set(FUNCTIONS)


@pytest.mark.long
@pytest.mark.parametrize("name", TRANSFORMS)
@pytest.mark.parametrize("run", [in_c, in_onnx, in_litert, in_tflite_micro, in_python])
def test_every_transform_is_part_of_every_format(run, name, tmp_path):
    model = model_with(name)
    raw, features = (each[:24] for each in sample_readings(model))
    assert difference(model, features, run(model, raw, tmp_path)) <= 1e-4


@pytest.mark.long
@pytest.mark.parametrize("name", TRANSFORMS)
@pytest.mark.parametrize("run", [in_c, in_onnx, in_litert, in_python])
def test_every_transform_is_part_of_models_in_integers(run, name, tmp_path):
    model = model_with(name, quantise="int8").integers()
    raw, features = (each[:24] for each in sample_readings(model))
    found = run(model, raw, tmp_path)
    apart = [
        difference(model, row[None], each[None]) for row, each in zip(features, found, strict=True)
    ]
    # Sums in another order give a few inputs the neighbouring code.
    assert np.median(apart) <= 1e-6
    assert max(apart) <= 0.05


@pytest.mark.parametrize("name", TRANSFORMS)
def test_npz_files_have_the_transform_or_are_refused(name):
    model = model_with(name)
    if model.manifest.standardise in ("row", "example") or not all(
        step.function in ("add", "subtract", "multiply")
        for step in input_steps(model)
        if isinstance(step, Apply)
    ):
        with pytest.raises(ConfigError, match="use --to python"):
            numpy_file(model)
        return
    features = sample_rows(model)
    expected = model.outputs(features)
    np.testing.assert_allclose(run_numpy(numpy_file(model), features), expected, 1e-4, 1e-4)
