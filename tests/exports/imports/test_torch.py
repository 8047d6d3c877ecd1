"""Modules of PyTorch become models with the same predictions, from memory and from their export."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossipfl
from gossipfl.errors import ConfigError
from gossipfl.exports.imports.importing import import_model

torch: Any = pytest.importorskip("torch")
nn: Any = torch.nn


def networks() -> dict[str, tuple[Any, tuple[int, ...]]]:
    torch.manual_seed(1)
    return {
        "dense": (
            nn.Sequential(nn.Linear(6, 8), nn.BatchNorm1d(8), nn.ReLU(), nn.Linear(8, 3)),
            (6,),
        ),
        "batch norm behind an activation": (
            nn.Sequential(
                nn.BatchNorm1d(6), nn.Linear(6, 8), nn.ReLU(), nn.BatchNorm1d(8), nn.Linear(8, 3)
            ),
            (6,),
        ),
        "images": (
            nn.Sequential(
                nn.Conv2d(1, 4, 3, padding=1),
                nn.BatchNorm2d(4),
                nn.ReLU(),
                nn.MaxPool2d(2),
                nn.Conv2d(4, 6, 3, stride=2, padding=1),
                nn.ReLU(),
                nn.Flatten(),
                nn.Dropout(),
                nn.Linear(6 * 4 * 4, 3),
            ),
            (1, 16, 16),
        ),
        "colours": (
            nn.Sequential(
                nn.Conv2d(3, 4, 3),
                nn.Tanh(),
                nn.AdaptiveAvgPool2d(1),
                nn.Flatten(),
                nn.Linear(4, 3),
                nn.Softmax(1),
            ),
            (3, 9, 8),
        ),
        "windows": (
            nn.Sequential(
                nn.Conv1d(2, 4, 5, padding="same"),
                nn.ReLU(),
                nn.MaxPool1d(3),
                nn.Flatten(),
                nn.LayerNorm(4 * 6),
                nn.Linear(4 * 6, 3),
            ),
            (2, 18),
        ),
    }


def settled(module: Any, shape: tuple[int, ...]) -> Any:
    """The module with statistics in its norms, ready for predictions."""
    with torch.no_grad():
        for _ in range(5):
            module(torch.randn(32, *shape) * 2 + 1)
    return module.eval()


@pytest.mark.parametrize("name", networks())
def test_modules_keep_their_predictions(name: str) -> None:
    module, shape = networks()[name]
    module = settled(module, shape)
    model = gossipfl.Model.from_torch(module, shape=shape, classes=("a", "b", "c"))
    rows = torch.randn(20, *shape)
    with torch.no_grad():
        expected = module(rows).numpy()
    if name != "colours":
        expected = torch.softmax(torch.from_numpy(expected), 1).numpy()
    last = np.moveaxis(rows.numpy(), 1, -1)  # our channels are the last axis
    given = last.reshape(20, *model.trained.manifest.schema.shape)
    np.testing.assert_allclose(model.probabilities(given), expected, atol=1e-5)


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
@pytest.mark.parametrize("name", networks())
def test_exports_of_modules_are_read(name: str, tmp_path: Path) -> None:
    pytest.importorskip("onnx")
    pytest.importorskip("onnxruntime")
    module, shape = networks()[name]
    path = tmp_path / "module.onnx"
    example = torch.randn(2, *shape)
    names = {"input_names": ["x"], "dynamic_axes": {"x": {0: "n"}}}
    torch.onnx.export(settled(module, shape), (example,), path, dynamo=False, **names)
    imported = import_model(path)
    difference = float(imported.notes[0].partition("at most ")[2].partition(" ")[0])
    assert difference <= 1e-5


class Last(nn.Module):  # type: ignore[misc]
    """Reads windows with a GRU, as most programs do."""

    def __init__(self) -> None:
        super().__init__()
        self.gru = nn.GRU(3, 5, batch_first=True)
        self.head = nn.Linear(5, 2)

    def forward(self, x: Any) -> Any:
        states, _ = self.gru(x)
        return self.head(states[:, -1])


def test_modules_with_a_forward_of_their_own_keep_their_predictions() -> None:
    pytest.importorskip("onnxscript")
    module = Last().train()
    model = gossipfl.Model.from_torch(module, shape=(7, 3), features=("x", "y", "z"))
    assert module.training
    rows = torch.randn(20, 7, 3)
    with torch.no_grad():
        expected = torch.softmax(module(rows), 1).numpy()
    np.testing.assert_allclose(model.probabilities(rows.numpy()), expected, atol=1e-5)
    with pytest.raises(ConfigError, match=r"Last does not take an example of shape \(7, 4\)"):
        gossipfl.Model.from_torch(module, shape=(7, 4))


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("examples", [1, 2, 7])
def test_recurrent_modules_are_read_from_exports_with_any_number_of_examples(
    examples: int, tmp_path: Path
) -> None:
    pytest.importorskip("onnxscript")
    pytest.importorskip("onnxruntime")
    path = tmp_path / "module.onnx"
    example = torch.randn(examples, 7, 3)
    torch.onnx.export(Last().eval(), (example,), path, external_data=False)
    difference = float(import_model(path).notes[0].partition("at most ")[2].partition(" ")[0])
    assert difference <= 1e-5


def test_a_module_without_counterpart_is_named() -> None:
    with pytest.raises(ConfigError, match="module 1, GELU: no layer here does this"):
        gossipfl.Model.from_torch(nn.Sequential(nn.Linear(4, 4), nn.GELU(), nn.Linear(4, 2)))
    module = nn.Sequential(nn.Linear(4, 4), nn.ReLU(), nn.Sequential(nn.Conv2d(1, 2, 3)))
    with pytest.raises(ConfigError, match="module 0, Conv2d: only windows and images"):
        gossipfl.Model.from_torch(module)
