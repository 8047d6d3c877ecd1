"""Flower's quickstarts run in a mesh without any change.

They get too few rows to show how well apps learn: see test_epochs.py and test_swarm.py for that.

`scripts/test-adapters` creates them with `flwr new`. They load their images with `flwr_datasets`,
which takes a local folder with the name of the data set instead of a download.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

import shutil
import sys
from pathlib import Path
from typing import Final

import numpy as np
import pytest
import trio

from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.frameworks import make_learner
from gossipfl.cluster.foreign import ForeignManifest
from tests.adapters.found_arrays import find_arrays
from tests.simulation.cluster import SteadyCluster

QUICKSTARTS: Final = Path(sys.prefix) / "quickstarts"
STAND_INS: Final = Path(__file__).parent / "stand_ins"
EPOCH_S: Final = 0.4
NODES: Final = 2
pytestmark = [
    pytest.mark.skipif(not QUICKSTARTS.exists(), reason="scripts/test-adapters creates them"),
    # Apps may use what their libraries have deprecated.
    pytest.mark.filterwarnings("default"),
]


@pytest.fixture
def quickstart(tmp_path, monkeypatch, flwr):
    """Changes to a new copy of a quickstart, and returns the name of its ClientApp."""
    known = set(sys.modules)

    def enter(name: str) -> str:
        folder = tmp_path / name
        shutil.copytree(QUICKSTARTS / name, folder)
        monkeypatch.chdir(folder)
        monkeypatch.setattr(sys, "path", ["", str(STAND_INS), *sys.path])
        monkeypatch.setenv("HF_HOME", str(tmp_path / "cache"))
        return f"{name.replace('-', '_')}.client_app:app"

    yield enter
    for name in set(sys.modules) - known:
        if name.startswith(("quickstart", "torchvision")):
            del sys.modules[name]


def write_images(folder: str, column: str, size: int, rows: int, *, coloured: bool) -> None:
    """Digits of scikit-learn as a Parquet file, as Flower's data sets have it."""
    datasets, digits = pytest.importorskip("datasets"), pytest.importorskip("sklearn.datasets")
    given = digits.load_digits()
    scale = -(-size // 8)
    pixels = np.kron(given.images[:rows] * 15, np.ones((scale, scale)))[:, :size, :size]
    images = list(pixels.astype(np.uint8))
    if coloured:
        images = [np.stack([image] * 3, axis=-1) for image in images]
    labels = datasets.ClassLabel(names=[str(digit) for digit in range(10)])
    features = datasets.Features({column: datasets.Image(), "label": labels})
    table = {column: images, "label": given.target[:rows]}
    Path(folder).mkdir(parents=True)
    datasets.disable_progress_bars()
    datasets.Dataset.from_dict(table, features=features).to_parquet(f"{folder}/train.parquet")


async def learn(source: str, path: Path, seconds: float) -> list[dict]:
    """The status of two nodes after this virtual time, beside the first model and FedAvg's."""
    contexts = [
        NodeContext(number, {"partition-id": number, "num-partitions": NODES})
        for number in range(NODES)
    ]
    arrays = find_arrays("flower", source, None, contexts[0])
    manifest = ForeignManifest(cluster="lab", framework="flower", arrays=arrays)
    learners = [make_learner(manifest, source, context) for context in contexts]
    cluster = SteadyCluster(path, learners, manifest=manifest)
    for device in cluster.devices:
        device.fit_s = EPOCH_S
    async with cluster.open():
        await cluster.start()
        await trio.sleep(seconds)
        found = [device.status() for device in cluster.devices]
    assert all(status["exchanges"] > 0 for status in found)
    averaged = manifest.initial()
    for _ in range(min(status["rounds"] for status in found)):
        averaged = np.mean([x.fit(averaged, 0 * averaged).parameters for x in learners], axis=0)
    begun = {
        "fedavg": [learner.evaluate(averaged).accuracy for learner in learners],
        "shapes": [spec.shape for spec in arrays],
        "first_loss": learners[0].evaluate(manifest.initial()).loss,
    }
    return [status | begun for status in found]


def gain_over_fedavg(found: list[dict]) -> float:
    assert np.mean(found[0]["fedavg"]) > 0.7
    return np.mean([status["accuracy"] for status in found]) - np.mean(found[0]["fedavg"])


async def test_pytorch(autojump_clock, quickstart, tmp_path):
    pytest.importorskip("torch").manual_seed(0)
    source = quickstart("quickstart-pytorch")
    write_images("uoft-cs/cifar10", "img", 32, 1000, coloured=True)
    found = await learn(source, tmp_path / "mesh", 8)
    assert sum(map(np.prod, found[0]["shapes"])) == 62_006
    assert [status["samples"] for status in found] == [400, 400]  # four fifths of its half
    assert gain_over_fedavg(found) > -0.04


async def test_pytorch_with_a_client_fn(autojump_clock, quickstart, tmp_path):
    pytest.importorskip("torch").manual_seed(0)
    source = quickstart("quickstart-pytorch-legacy")
    write_images("uoft-cs/cifar10", "img", 32, 1000, coloured=True)
    found = await learn(source, tmp_path / "mesh", 8)
    assert sum(map(np.prod, found[0]["shapes"])) == 62_006
    assert gain_over_fedavg(found) > -0.04


def _as_array(found, key):
    return found[:] if isinstance(key, str) else found


async def test_scikit_learn(autojump_clock, quickstart, tmp_path, monkeypatch):
    # This app was written for version 3 of `datasets`, whose columns were arrays.
    rows = pytest.importorskip("datasets").Dataset
    get = rows.__getitem__
    monkeypatch.setattr(rows, "__getitem__", lambda self, key: _as_array(get(self, key), key))
    source = quickstart("quickstart-sklearn")
    write_images("ylecun/mnist", "image", 28, 1500, coloured=False)
    found = await learn(source, tmp_path / "mesh", 8)
    assert found[0]["shapes"] == [(10, 784), (10,)]
    assert gain_over_fedavg(found) > -0.04


async def test_numpy(autojump_clock, quickstart, tmp_path):
    found = await learn(quickstart("quickstart-numpy"), tmp_path / "mesh", 12)
    assert found[0]["shapes"] == [(1, 1)]


async def test_jax(autojump_clock, quickstart, tmp_path):
    pytest.importorskip("jax")
    found = await learn(quickstart("quickstart-jax"), tmp_path / "mesh", 6)
    assert found[0]["shapes"] == [(), (3,)]
    assert all(status["validation_loss"] < status["first_loss"] / 10 for status in found)
