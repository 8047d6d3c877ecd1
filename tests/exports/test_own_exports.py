"""Exports of own models answer as the node does, and hold no row of the device."""

import functools

import numpy as np
import pytest

import gossipfl
from gossipfl.answers.trained import TrainedModel
from gossipfl.data.transforms.pipeline import transform
from gossipfl.exports.formats.numpy_program import numpy_program
from gossipfl.exports.formats.onnx_file import onnx_file, run_onnx
from gossipfl.exports.formats.parts import difference
from gossipfl.exports.formats.tflite_file import run_tflite, tflite_file
from gossipfl.exports.model_files import decode_trained
from tests.exports.compiled import has_compiler, run_in_c

ROWS = 120
COLUMNS = 4
OUTLIER = np.array([8.137, -6.452, 7.719, -5.283], np.float32)
KINDS = "a level of its own", "a law of its own", "classes"


def readings(seed: int) -> np.ndarray:
    return np.random.default_rng(seed).normal(size=(ROWS, COLUMNS)).astype(np.float32)


def own_rows() -> np.ndarray:
    rows = readings(0)
    rows[ROWS // 2] = OUTLIER
    return rows


@functools.cache
def own_model(kind: str) -> TrainedModel:
    """That of the first of three simulated devices. Its classes lack one of the cluster's."""
    rows = np.concatenate([own_rows(), readings(1), readings(2)])
    devices = np.arange(3).repeat(ROWS)
    targets = np.tanh(rows[:, 0]) + (devices == 0)
    if kind == "a law of its own":
        targets = np.where(devices, targets, np.abs(rows[:, 1:3]).sum(1))
    elif kind == "classes":
        targets = np.where(
            (rows[:, 1] > 1) & (devices > 0), "c", np.where(rows[:, 0] > 0, "a", "b")
        )
    simulation = gossipfl.simulate(
        (rows, targets), group=devices, pieces=8, rounds=40, own_validation=0.1, held_back=0
    )
    return decode_trained(simulation.models[0].trained.encode())


def run_in_python(model: TrainedModel, rows: np.ndarray) -> np.ndarray:
    program: dict = {}
    exec(numpy_program(model), program)
    return program["predict"](rows)


def run(runtime: str, model: TrainedModel, rows: np.ndarray) -> np.ndarray | None:
    if runtime == "c":
        return run_in_c(model, rows) if has_compiler() else None
    if runtime == "python":
        return run_in_python(model, rows)
    pytest.importorskip(runtime)
    if runtime == "onnx":
        return run_onnx(onnx_file(model), rows)
    return run_tflite(tflite_file(model), rows)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("runtime", ["c", "python", "onnx", "tflite"])
def test_an_export_answers_as_the_node_does(runtime, kind):
    model = own_model(kind)
    rows = 2 * readings(3)
    found = run(runtime, model, rows)
    if found is None:
        pytest.skip(f"{runtime} cannot run here")
    if runtime == "c":  # the others give probabilities instead of logits
        np.testing.assert_allclose(found, model.outputs(rows), atol=1e-3)
    else:
        assert (
            difference(model, rows, found)
            < 1e-4
            < 0.05
            < difference(model.as_shared(), rows, found)
        )


def holds_a_row(numbers: np.ndarray, rows: np.ndarray) -> bool:
    """Whether successive numbers are nearly one of the rows, or its negative."""
    windows = np.lib.stride_tricks.sliding_window_view(numbers, COLUMNS)
    windows = windows[(np.abs(windows) < 1e6).all(1)]
    return any(
        (np.abs(windows - sign * row).max(1) < 0.002 * np.abs(row).max()).any()
        for row in rows
        for sign in (1, -1)
    )


def leaks(content: bytes, model: TrainedModel) -> bool:
    """Whether a file has a row of the device as float32, in its unit or standardised."""
    rows = own_rows()
    scaled = transform(model.manifest.input_basis(), rows, model.scale)[:, :COLUMNS]
    with np.errstate(invalid="ignore"):
        return any(
            holds_a_row(np.frombuffer(content[first:][: (len(content) - first) // 4 * 4], "<f4"), x)
            for first in range(4)
            for x in (rows, scaled)
        )


@pytest.mark.parametrize("kind", KINDS)
def test_a_model_file_is_small_and_holds_no_row(kind):
    """All exports are written from this file's numbers."""
    model = own_model(kind)
    content = model.encode()
    assert len(content) < 200_000
    assert not leaks(content, model)
    assert leaks(content + b"x" + OUTLIER.tobytes(), model), "the search finds a row"


@pytest.mark.parametrize("kind", KINDS)
def test_no_unit_points_at_the_outlier_or_bends_at_it(kind):
    """Each unit that bends at a row would give one equation for that row."""
    model = own_model(kind)
    (weights, biases), *_ = model.manifest.model().layer_tensors(model.parameters)
    (outlier,) = transform(model.manifest.input_basis(), OUTLIER[None], model.scale)
    lengths = np.linalg.norm(weights, axis=1)
    is_used = lengths > 0
    distances = np.abs(weights @ outlier + biases)[is_used] / lengths[is_used]
    cosines = np.abs(weights @ outlier)[is_used] / lengths[is_used] / np.linalg.norm(outlier)
    assert (distances < 1e-3).sum() < COLUMNS - 1
    assert cosines.max() < 0.99
