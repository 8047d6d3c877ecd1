"""Exported headers, compiled: outputs are those of Python."""

import math
import re
import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest
from click.testing import CliRunner

from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.cli.main import gossipfl
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import ConfigError
from gossipfl.exports.c_source import c_header, name_of
from gossipfl.exports.formats import c_layers
from gossipfl.exports.formats.parts import sample_rows
from gossipfl.exports.model_files import write_model_file
from gossipfl.learning.models.layers import (
    GRU,
    AveragePool1D,
    AveragePool2D,
    Conv1D,
    Conv2D,
    Dense,
    Dropout,
    GlobalAverage,
    Layer,
    MaxPool1D,
    MaxPool2D,
    ReLU,
)
from tests.exports import compiled
from tests.exports.formats.models import ABC, INPUTS, KINDS, LAYERS, WHOLE
from tests.exports.formats.models import trained as some_model

ARCHITECTURES = [
    ((), (7,)),
    ((Dense(12), ReLU()), (6,)),
    ((Dense(8), Dropout(0.5), Dense(5, each=True), ReLU()), (3, 4)),
    ((Dense(5, each=True), ReLU(), GlobalAverage()), (6, 4)),
    (
        (
            *(Conv2D(4, 3), ReLU(), MaxPool2D(2), Conv2D(5, 2, stride=2), ReLU()),
            AveragePool2D(2),
        ),
        (9, 10, 2),
    ),
    ((Conv1D(4, 5, stride=3), MaxPool1D(2), ReLU(), Conv1D(3, 2, padding="valid")), (20, 2)),
    ((ReLU(), MaxPool2D(2), Conv2D(3, 3, padding="valid"), GlobalAverage()), (10, 8, 1)),
    ((AveragePool1D(3), Dense(6)), (10, 2)),
]


def trained(layers, shape, quantise, seed, columns=None, **options) -> TrainedModel:
    """As after some training, with statistics that are not trivial."""
    rng = np.random.default_rng(seed)
    inputs = columns or math.prod(shape)
    schema = Schema(
        columns=tuple(f"x{i}" for i in range(inputs)), target="y", classes=("a", "b", "c")
    )
    manifest = Manifest(
        cluster="home",
        schema=schema,
        layers=layers,
        quantise=quantise,
        shape=shape,
        **options,
    )
    parameters = manifest.initial_model()
    for name, start, stop in manifest.model().tensors:
        if name[0] in "bs":
            parameters[start:stop] += rng.normal(0, 0.3, stop - start).astype(np.float32)
    scale = Scale(
        mean=rng.normal(size=inputs).astype(np.float32),
        inverse_deviation=rng.uniform(0.5, 2, inputs).astype(np.float32),
    )
    return TrainedModel(manifest, parameters, scale)


def run_in_c(model: UsableModel, features: np.ndarray) -> np.ndarray:
    if not compiled.has_compiler():
        pytest.skip("no C compiler here (cc): exported headers are not compiled")
    return compiled.run_in_c(model, features)


def rows(model: UsableModel, seed: int) -> np.ndarray:
    rng = np.random.default_rng(seed)
    return rng.normal(0, 2, (40, model.manifest.model().inputs)).astype(np.float32)


@pytest.mark.parametrize("number", range(len(ARCHITECTURES)))
def test_integers_are_pythons_to_the_bit(number: int) -> None:
    model = trained(*ARCHITECTURES[number], "int8", number).integers()
    features = rows(model, number)
    features[0, 0], features[1, 0], features[2, 0] = np.nan, np.inf, -1e30
    expected = model.outputs(features)
    np.testing.assert_array_equal(run_in_c(model, features), expected)
    assert len(np.unique(expected)) > 20


@pytest.mark.parametrize("number", range(len(ARCHITECTURES)))
def test_floats_agree_to_rounding(number: int) -> None:
    model = trained(*ARCHITECTURES[number], "none", number)
    features = rows(model, number)
    expected = model.outputs(features)
    found = run_in_c(model, features)
    np.testing.assert_allclose(found, expected, rtol=1e-6, atol=1e-6 * np.abs(expected).max())


@pytest.mark.parametrize("quantise", ["none", "int8"])
def test_values_come_in_their_own_unit(quantise: str) -> None:
    schema = Schema(
        columns=("a", "b", "c"),
        target=("watts", "pascals"),
        values=2,
        target_scale=((1400.5, 759.1), (101_325.0, 612.7)),
    )
    manifest = Manifest(cluster="home", schema=schema, standardise="none", quantise=quantise)
    model: UsableModel = TrainedModel(manifest, manifest.initial_model(), None)
    model = model.integers() if quantise == "int8" else model
    features = rows(model, 1)
    expected, found = model.outputs(features), run_in_c(model, features)
    assert expected[:, 1].mean() == pytest.approx(101_325, rel=0.1)
    if quantise == "int8":
        np.testing.assert_array_equal(found, expected)
    else:
        np.testing.assert_allclose(found, expected, rtol=1e-6, atol=1e-3)


@pytest.mark.long
@pytest.mark.parametrize(("layer", "shape"), LAYERS)
def test_every_layer_can_be_exported(layer: Layer, shape: tuple[int, ...]) -> None:
    compare(some_model((layer,), shape))


@pytest.mark.parametrize("name", ["convolutional", "recurrent", "transformer"])
def test_sketches_can_include_the_header(name: str, tmp_path: Path) -> None:
    compiler = shutil.which("c++")
    if compiler is None:
        pytest.skip("no C++ compiler here (c++)")
    (tmp_path / "sketch.cpp").write_text(
        f"{c_header(WHOLE[name], 'net').text}\n"
        "void loop(const float *x, float *y) { net_run(x, y); }\n"
    )
    flags = ["-std=gnu++11", "-Wall", "-Wextra", "-Werror", "-fsyntax-only"]
    subprocess.run([compiler, *flags, str(tmp_path / "sketch.cpp")], check=True)


def test_the_header_names_the_classes() -> None:
    names = ("rest", 'a "walk"', "??/ @NAME@", "sit /*/ stand */")
    header = c_header(some_model((), (3,), names), "net").text
    comments = header.split("#ifndef")[0]
    assert comments.count("/*") == comments.count("*/") == 1
    assert r'#define NET_CLASS_NAMES "rest", "a \042walk\042", "\077\077/ @NAME@", ' in header


def test_the_size_of_the_variables_is_known() -> None:
    assert c_header(some_model((GRU(3),), (4, 2)), "net").memory_bytes == 4 * (8 + 3 + 6 * 3)
    model = some_model((Dense(9), ReLU()), (5,), quantise="int8").integers()
    assert c_header(model, "net").memory_bytes == 2 * 2 * 9


@pytest.mark.skipif(not compiled.has_compiler(), reason="needs a C compiler")
@pytest.mark.parametrize("quantise", ["none", "int8"])
def test_the_size_of_the_constants_is_that_of_all_tables(tmp_path, quantise) -> None:
    model = some_model((Conv1D(3, 3), ReLU(), Dense(4)), (8, 2), quantise=quantise)
    header = c_header(model.integers() if quantise == "int8" else model, "net")
    names = re.findall(r"^static const \w+ (\w+)(?:\[\])? =", header.text, re.MULTILINE)
    total = " + ".join(f"sizeof {name}" for name in names)
    if quantise == "int8":  # with pointers of 64 bits, a stage has 80 bytes instead of 52
        total += " - (sizeof(void *) == 8) * 28 * (sizeof net_stages / sizeof *net_stages)"
    check = f"typedef char is_equal[{total} == {header.constant_bytes} ? 1 : -1];\n"
    (tmp_path / "net.c").write_text(header.text + check)
    subprocess.run([compiled.COMPILER, "-fsyntax-only", tmp_path / "net.c"], check=True)
    assert f"Its constants take {header.constant_bytes:,} bytes" in header.text


def test_every_layer_has_a_writer() -> None:
    assert set(c_layers.WRITERS) == KINDS


@pytest.mark.parametrize("name", WHOLE)
def test_whole_models_predict_the_same(name: str) -> None:
    compare(WHOLE[name])


@pytest.mark.parametrize("name", INPUTS)
def test_input_bases_are_part_of_the_header(name: str) -> None:
    compare(some_model((Dense(8), ReLU()), (8, 9), ABC, **INPUTS[name]))


def test_integers_have_input_bases_too() -> None:
    options = INPUTS["images in low frequencies"]
    model = some_model((Dense(8), ReLU()), (8, 9), ABC, quantise="int8", **options).integers()
    raw = sample_rows(model)
    found, expected = run_in_c(model, raw), model.outputs(raw)
    # The sums of the basis have another order, so a few inputs get the neighbouring code.
    assert np.abs(found - expected).max() < 0.02 * np.abs(expected).max()
    assert (found == expected).all(1).mean() > 0.9


def test_models_trained_for_int8_round_their_numbers() -> None:
    layers = Conv2D(4, 3), ReLU(), MaxPool2D(2)
    compare(some_model(layers, (8, 9, 1), ABC, quantise="int8"))


def compare(model: TrainedModel) -> None:
    """The outputs agree to 1e-5 of their usual size."""
    raw = sample_rows(model)
    found, expected = run_in_c(model, raw), model.outputs(raw)
    assert np.abs((found - expected) / expected.std(0)).max() <= 1e-5


@pytest.mark.parametrize("name", ["2net", "net;"])
def test_invalid_names_are_refused(name: str) -> None:
    with pytest.raises(ConfigError, match="--name"):
        c_header(trained((), (8,), "none", 0), name)


def test_names_from_files() -> None:
    names = ("My-model.h", "2nd.h", "steps.h")
    assert [name_of(Path(name)) for name in names] == ["my_model", "model_2nd", "steps"]


def test_the_command(tmp_path: Path) -> None:
    write_model_file(tmp_path / "m", trained((Dense(4), ReLU()), (5,), "int8", 1))
    for flags in (["--int8"], ["--int8", "--name", "other"]):
        command = ["export", "--to", "c", str(tmp_path / "steps.h"), "--model", str(tmp_path / "m")]
        done = CliRunner().invoke(gossipfl, [*command, *flags], standalone_mode=False)
        assert done.exception is None
        assert f"{flags[-1].lstrip('-').replace('int8', 'steps')}_run()" in done.output
    assert "static void other_run(" in (tmp_path / "steps.h").read_text()
