"""The pretrained network computes what the published one does, and sends nothing."""

import os
import subprocess
import sys

import numpy as np
import pytest

from gossipfl.data.pictures.graph import CHANNELS, FEATURES, STRIDES, network_file
from gossipfl.data.pictures.network import Network
from gossipfl.data.pictures.weights import FILE, load_weights, weights_file
from gossipfl.errors import ConfigError
from tests.pretrained import network_or_skip, pattern

# Every 100th feature of `pattern(128, 128)` in PyTorch, as computed by
# scripts/bench/subjects/pictures/reference.py.
EXPECTED = (
    1.2222, 0.2601, 0.6885, 0.1796, 1.4834, 1.6468, 2.5004, 0.0,
    1.0758, -0.013, -0.0626, 1.272, -2.7071, -0.6589, -2.6157, 1.1143,
)  # fmt: skip
WATCHED = """
import os, sys
import numpy as np

def watch(event, details):
    is_runtime = event == "import" and details[0].startswith("onnxruntime")
    assert not is_runtime or os.environ["ORT_DISABLE_TELEMETRY"] == "1"
    assert not event.startswith("socket."), event

sys.addaudithook(watch)
from gossipfl.data.pictures.network import open_network
open_network().features(np.zeros((32, 32, 3), np.uint8))
print(len(os.listdir("/proc/self/task")), "onnx" in sys.modules, "torch" in sys.modules)
"""


def test_features_are_those_of_pytorch():
    found = network_or_skip().features(pattern(128, 128))
    assert (found.shape, found.dtype) == ((FEATURES,), np.float32)
    np.testing.assert_allclose(found[::100], EXPECTED, atol=2e-4)


@pytest.mark.parametrize(("height", "width"), [(32, 32), (96, 160), (128, 128)])
def test_features_are_statistics_of_the_maps(height, width):
    network, picture = network_or_skip(), pattern(height, width)
    maps = [each[0] for each in network.batch_maps(picture[None])]
    shapes = [(height // s, width // s, c) for s, c in zip(STRIDES, CHANNELS, strict=True)]
    assert [each.shape for each in maps] == shapes
    parts = [f(x, (0, 1)) for x in maps[:5] for f in (np.mean, np.std)] + [maps[5].mean((0, 1))]
    for x in maps[3:5]:
        rows, columns = ((slice(n - n // 2), slice(n // 2, n)) for n in x.shape[:2])
        parts += [x[row, column].mean((0, 1)) for row in rows for column in columns]
    np.testing.assert_allclose(network.features(picture), np.concatenate(parts), atol=1e-4)


def test_other_sizes_and_types_are_refused():
    picture = pattern(64, 64)
    for wrong in (picture[:50], picture[:0], picture[..., 0], picture / 255):
        with pytest.raises(ValueError, match="multiples of 32"):
            network_or_skip().features(wrong)


def test_the_package_onnx_accepts_the_graph():
    onnx = pytest.importorskip("onnx")
    network_or_skip()
    onnx.checker.check_model(network_file(load_weights()), full_check=True)


@pytest.mark.skipif(sys.platform != "linux", reason="counts threads in /proc")
def test_the_runtime_has_one_thread_and_no_telemetry(tmp_path):
    """With telemetry, ONNX Runtime starts an uploader and stores an id in the user's home."""
    network_or_skip()
    (tmp_path / FILE).write_bytes(weights_file())
    places = dict.fromkeys(("HOME", "XDG_CACHE_HOME", "TMPDIR", "GOSSIPFL_WEIGHTS"), str(tmp_path))
    given = os.environ | places | {"ORT_DISABLE_TELEMETRY": "0", "OPENBLAS_NUM_THREADS": "1"}
    done = subprocess.run([sys.executable, "-c", WATCHED], env=given, capture_output=True)
    assert (done.stdout, done.stderr) == (b"1 False False\n", b"")
    assert [each.name for each in tmp_path.iterdir()] == [FILE]


def test_without_the_runtime_the_error_has_the_command(monkeypatch):
    monkeypatch.setitem(sys.modules, "onnxruntime", None)
    with pytest.raises(ConfigError, match=r"pip install 'gossipfl\[pictures\]'"):
        Network()
