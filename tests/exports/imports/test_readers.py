"""Files are read operator by operator, as other programs write them."""

import io
import zipfile
from pathlib import Path
from typing import Any
from unittest.mock import patch

import numpy as np
import pytest

from gossipfl.answers.trained import TrainedModel
from gossipfl.errors import ConfigError, StateError
from gossipfl.exports.formats.numpy_file import numpy_file
from gossipfl.exports.formats.onnx_file import onnx_file
from gossipfl.exports.formats.parts import sample_rows
from gossipfl.exports.formats.tflite_file import tflite_file
from gossipfl.exports.imports import importing
from gossipfl.exports.imports.importing import import_model
from gossipfl.learning.models.layers import (
    GRU,
    AveragePool2D,
    Conv1D,
    Conv2D,
    Dense,
    Dropout,
    GlobalAverage,
    Layer,
    LayerNorm,
    MaxPool1D,
    MaxPool2D,
    ReLU,
    Sigmoid,
    Tanh,
)
from tests.exports.formats.models import trained

ABC = ("a", "b", "c")
MODELS: dict[str, tuple[tuple[Layer, ...], tuple[int, ...]]] = {
    "dense": ((Dense(8), ReLU(), Dropout(0.5), Dense(5), Tanh(), Dense(4), Sigmoid()), (6,)),
    "steps": ((Dense(5, each=True), ReLU()), (7, 3)),
    "images": ((Conv2D(4, 3), MaxPool2D(2), ReLU(), Conv2D(3, 2, stride=2)), (9, 8, 2)),
    "averages": ((Conv2D(4, 3, padding="valid"), AveragePool2D(2), GlobalAverage()), (9, 8, 2)),
    "windows": ((Conv1D(4, 5), ReLU(), MaxPool1D(2), Conv1D(3, 3, stride=2)), (20, 2)),
}
ONLY_ONNX: dict[str, tuple[tuple[Layer, ...], tuple[int, ...]]] = {
    "recurrent": ((GRU(6), LayerNorm()), (9, 4)),
}


def without_input_steps(form):
    steps = dict.fromkeys(("reading_steps", "scaling_steps"), lambda *_: ())
    return patch.multiple(f"gossipfl.exports.formats.{form}_file", **steps)


def save_plain(model: TrainedModel, path: Path) -> None:
    """Write the file without the description and the operators that only gossipfl writes."""
    if path.suffix == ".tflite":
        pytest.importorskip("tflite", reason="the writer needs gossipfl[tflite]")
        with without_input_steps("tflite"):
            content = tflite_file(model)
        path.write_bytes(content[: content.index(b"PK\x03\x04")])
        return
    onnx: Any = pytest.importorskip("onnx", reason="the writer needs gossipfl[onnx]")
    with without_input_steps("onnx"):
        file = onnx.load_from_string(onnx_file(model))
    del file.metadata_props[:]
    file.producer_name = "another"
    path.write_bytes(file.SerializeToString())


@pytest.mark.parametrize(
    ("name", "ending"),
    [(name, ending) for name in MODELS for ending in ("onnx", "tflite")]
    + [(name, "onnx") for name in ONLY_ONNX],
)
def test_operators_become_layers(name: str, ending: str, tmp_path: Path) -> None:
    layers, shape = (MODELS | ONLY_ONNX)[name]
    model, path = trained(layers, shape, ABC, standardise="none"), tmp_path / f"model.{ending}"
    save_plain(model, path)
    found, rows = import_model(path).model, sample_rows(model)
    assert found.manifest.schema.classes == ("0", "1", "2")
    kept = [type(layer) for layer in layers if layer != Dropout(0.5)]
    assert [type(layer) for layer in found.manifest.layers] == kept
    np.testing.assert_allclose(found.outputs(rows), model.outputs(rows), atol=2e-5)


@pytest.mark.parametrize("layers", [("0", "1", "2"), ("fc9", "fc10", "fc")])
def test_lists_of_weights_are_read_in_both_orders(tmp_path: Path, layers) -> None:
    rng = np.random.default_rng(0)
    arrays = [rng.normal(size=size) for size in ((4, 6), (6,), (6, 6), (6,), (6, 2), (2,))]
    np.savez(tmp_path / "keras.npz", *arrays)
    turned = {
        f"{layers[place]}.{kind}": array.T
        for place, pair in enumerate(zip(arrays[::2], arrays[1::2], strict=True))
        for kind, array in zip(("weight", "bias"), pair, strict=True)
    }
    np.savez(tmp_path / "torch.npz", **turned)
    rows = rng.normal(size=(5, 4)).astype(np.float32)
    expected = rows
    for place in (0, 2, 4):
        expected = np.maximum(expected, 0) if place else expected
        expected = expected @ arrays[place] + arrays[place + 1]
    for name in ("keras", "torch"):
        found = import_model(tmp_path / f"{name}.npz").model
        np.testing.assert_allclose(found.outputs(rows), expected, atol=1e-4)


def _bomb() -> bytes:
    """An archive whose only array claims 4 TB."""
    header, content = io.BytesIO(), io.BytesIO()
    shape = {"descr": "<f4", "fortran_order": False, "shape": (10**12,)}
    np.lib.format.write_array_header_1_0(header, shape)
    with zipfile.ZipFile(content, "w") as archive:
        archive.writestr("w.npy", header.getvalue())
    return content.getvalue()


def _objects() -> bytes:
    content = io.BytesIO()
    np.savez(content, w=np.array([{}], object))
    return content.getvalue()


@pytest.mark.parametrize(
    ("name", "content", "complaint"),
    [
        ("a.npz", b"nothing", "damaged"),
        ("a.npz", _bomb(), "claims more than"),
        ("a.npz", _objects(), "Python objects"),
        ("a.onnx", b"nothing", "not an ONNX file|without operators|need the package"),
        ("a.tflite", b"nothing", "not a TFLite file|need the package"),
        ("a.tflite", b"\xff\xff\xff\x7fTFL3", "damaged|need the package"),
        ("a.pt", b"", "import a file that ends with"),
        ("a.onnx", bytes(10**8), "at most"),
    ],
)
def test_files_from_outside_are_refused(
    name: str, content: bytes, complaint: str, tmp_path: Path
) -> None:
    (tmp_path / name).write_bytes(content)
    with pytest.raises(ConfigError, match=complaint):
        import_model(tmp_path / name)


@pytest.mark.parametrize("ending", ["onnx", "tflite", "npz"])
def test_damaged_files_are_read_or_refused(
    ending: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(importing, "compare", lambda *given, **more: ())  # runtimes are not ours
    path, rng = tmp_path / f"model.{ending}", np.random.default_rng(0)
    model = trained((Dense(3), ReLU()), (4,), ABC, standardise="none")
    if ending == "npz":
        path.write_bytes(numpy_file(model))
    else:
        save_plain(model, path)
    content, refused = path.read_bytes(), 0
    for number in range(150):
        damaged = bytearray(content)
        place = int(rng.integers(len(damaged) - 4))
        damaged[place : place + 4] = rng.bytes(4) if number % 3 else b"\xff\xff\xff\x7f"
        path.write_bytes(damaged[: None if number % 5 else place])
        try:
            import_model(path)
        except ConfigError:
            refused += 1
    assert refused > 30


def test_a_missing_file_is_named(tmp_path: Path) -> None:
    with pytest.raises(StateError, match=r"nowhere\.onnx"):
        import_model(tmp_path / "nowhere.onnx")
