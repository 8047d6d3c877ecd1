"""Exported models with a feature extractor take raw windows, and answer as gossipfl does."""

from functools import cache

import numpy as np
import pytest

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.preprocessing.arrays import flat_features
from gossipfl.data.schema import Schema
from gossipfl.data.signals.extractor import FeatureExtractor
from gossipfl.data.transforms.statistics import Scale
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError
from gossipfl.exports.export import export_model
from gossipfl.exports.formats.parts import answers_from
from gossipfl.exports.imports.importing import import_model
from tests.data.signals.test_extractor import waves
from tests.exports.formats.test_missing import in_litert, in_onnx, in_python, in_tflite_micro

SHAPES = [("full", 100, 6), ("full", 150, 1), ("full", 1001, 2), ("small", 8000, 1)]


@cache
def model_and_windows(form, rows, channels):
    """Random weights, so that each feature counts. The windows include awkward ones."""
    windows = 500 + 10 * waves(24, rows, channels)[0]
    extractor = FeatureExtractor.measure(form, windows)
    schema = Schema(
        columns=channels,
        target="y",
        classes=("a", "b", "c"),
        windowing=Windowing(length=rows),
        front_end=extractor,
        rate_hz=8000,
    )
    manifest = Manifest(cluster="test", schema=schema, layers=())
    features = extractor.features(windows)
    scale = Scale(mean=features.mean(0), inverse_deviation=1 / (5 * features.std(0) + 0.1))
    windows = windows[:6].copy()
    windows[0], windows[1, 5:40], windows[2, :, 0] = 0, np.nan, 500
    windows[3] = 10 * np.sin(0.4 * np.arange(rows))[:, None]
    return TrainedModel(manifest, manifest.initial_model(), scale), windows.reshape(6, -1)


@pytest.mark.parametrize("shape", SHAPES, ids=str)
@pytest.mark.parametrize("run", [in_python, in_onnx, in_litert])
def test_each_format_gives_the_answers_of_the_model(shape, run, tmp_path):
    model, raw = model_and_windows(*shape)
    features = flat_features("test", raw, model.manifest.schema, model.row_scale)
    expected = answers_from(model, model.outputs(features))
    assert expected.std(0).min() > 0.01
    np.testing.assert_allclose(run(model, raw, tmp_path), expected, atol=1e-3)


def test_tflite_micro_runs_the_small_form():
    model, raw = model_and_windows("small", 100, 3)
    expected = in_litert(model, raw, None)
    np.testing.assert_allclose(in_tflite_micro(model, raw, None), expected, atol=1e-3)


@pytest.mark.parametrize("ending", ["onnx", "tflite"])
def test_an_exported_file_is_imported_with_its_feature_extractor(ending, tmp_path):
    pytest.importorskip(ending)
    model, path = model_and_windows(*SHAPES[0])[0], tmp_path / f"motion.{ending}"
    assert "windows of 100 rows x 6 channels at 8000 Hz" in "\n".join(export_model(model, path))
    found = import_model(path).model
    assert found.manifest.schema == model.manifest.schema
    np.testing.assert_array_equal(found.parameters, model.parameters)
    np.testing.assert_array_equal(found.scale.mean, model.scale.mean)


def test_matrices_cannot_hold_a_feature_extractor(tmp_path):
    with pytest.raises(ConfigError, match=r"export to a \.py file"):
        export_model(model_and_windows(*SHAPES[0])[0], tmp_path / "motion.npz")
