"""ONNX files of models for pictures take pixels, and other formats refuse the network."""

import numpy as np
import pytest

import gossipfl
from gossipfl.common.onnx_runtime import import_runtime
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.microcontrollers.gateway.suitability import plan_for
from tests.pretrained import network_or_skip, pattern

onnx, Image = pytest.importorskip("onnx"), pytest.importorskip("PIL.Image")


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """Two classes that hardly differ, so that probabilities are far from 0 and 1."""
    network_or_skip()
    path, rng = tmp_path_factory.mktemp("pictures"), np.random.default_rng(0)
    for number in range(16):
        (place := path / "ab"[number % 2]).mkdir(exist_ok=True)
        blocks = rng.integers(0, 128, (5, 7, 3), np.uint8).repeat(10, 0).repeat(10, 1)
        Image.fromarray(pattern(50, 70) // 2 + blocks).save(place / f"{number:02}.png")
    return path


@pytest.fixture(scope="module")
def pretrained(folder):
    return gossipfl.train(folder, epochs=1)


@pytest.mark.parametrize("kind", ["pretrained", "pixels"])
def test_onnx_runtime_predicts_from_pixels_as_gossipfl_does(kind, pretrained, folder, tmp_path):
    model = pretrained
    if kind == "pixels":
        model = gossipfl.train(folder, front_end="none", linear=True, epochs=1)
    model.export(path := tmp_path / "model.onnx")
    onnx.checker.check_model(path, full_check=True)
    session = import_runtime().InferenceSession(path, providers=["CPUExecutionProvider"])
    side, files = session.get_inputs()[0].shape[1], sorted(folder.glob("*/*.png"))
    pixels = [Image.open(each).resize((side, side), Image.Resampling.BICUBIC) for each in files]
    (found,) = session.run(["probabilities"], {"pixels": np.stack(pixels)})
    expected = model.probabilities(folder)
    assert len(np.unique(expected.round(3))) > 8
    np.testing.assert_allclose(found, expected, atol=1e-4)
    assert np.array(model.classes)[found.argmax(1)].tolist() == model.predict(folder).tolist()
    np.testing.assert_allclose(gossipfl.load(path).probabilities(folder), expected, atol=1e-6)


@pytest.mark.parametrize("ending", ["h", "tflite", "npz", "py"])
def test_other_formats_refuse_the_pretrained_network(ending, pretrained, tmp_path):
    with pytest.raises(ConfigError, match=r"name a file that ends with \.onnx"):
        pretrained.export(tmp_path / f"model.{ending}")
    assert not list(tmp_path.iterdir())


def test_microcontrollers_refuse_the_pretrained_network(pretrained):
    with pytest.raises(ConfigError, match="the pretrained network for pictures"):
        plan_for(pretrained.trained.manifest, NodeConfig())
