"""An app whose arrays differ from the cluster's is told which, at its start."""

import numpy as np
import pytest

from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.frameworks import make_learner
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.errors import TrainingFailed
from tests.adapters.found_arrays import find_arrays

APP = f"{__name__}:Client"


class Client:
    def __init__(self, context):
        self.is_broken = context.node_config.get("broken", False)
        classes = context.node_config.get("classes", 4)
        self.arrays = [np.zeros((6, 6)), np.zeros((6, classes))]

    def get_parameters(self, config):
        return self.arrays

    def fit(self, arrays, config):
        if self.is_broken:
            raise OSError("no file")
        for own, given in zip(self.arrays, arrays, strict=True):
            own[...] = given
        return self.arrays, 100, {}

    def evaluate(self, arrays, config):
        return 0.5, 100, {}


def failure(**settings):
    usual = NodeContext(node_id=0, node_config={}, run_config={})
    arrays = find_arrays("numpy-client", APP, None, usual)
    manifest = ForeignManifest(cluster="clinics", framework="numpy-client", arrays=arrays)
    with pytest.raises(TrainingFailed) as caught:
        make_learner(manifest, APP, NodeContext(node_id=1, node_config=settings, run_config={}))
    return str(caught.value)


def test_the_array_that_differs_is_named_with_both_shapes():
    message = failure(classes=3)
    assert "cluster's: array 1 has the shape (6, 3) instead of (6, 4). " in message
    assert "broadcast" in message


def test_another_failure_does_not_blame_the_arrays():
    assert failure(broken=True).startswith("the app's training failed")
