"""Trains the example of each framework as a node does, without changes."""

import numpy as np
import pytest

from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.frameworks import make_learner
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.errors import ConfigError, TrainingFailed
from tests.adapters.found_arrays import find_arrays

CONTEXT = NodeContext(7, {"partition-id": 0, "num-partitions": 2}, {"lr": 0.1})


def learn(framework: str, source: str, *, arrays: str | None = None, fits: int = 12):
    """Returns manifest, learner and parameters after `fits` rounds without neighbours."""
    found = find_arrays(framework, source, arrays, CONTEXT)
    manifest = ForeignManifest(cluster="lab", framework=framework, arrays=found)
    learner, parameters = make_learner(manifest, source, CONTEXT), manifest.initial()
    zeros = np.zeros_like(parameters)
    for _ in range(fits):
        parameters = learner.fit(parameters, zeros).parameters
    return manifest, learner, parameters


def assert_learns(learner, before, after) -> None:
    """The learner has seen half of all classes, so its accuracy is at most 50 %."""
    start, end = learner.evaluate(before), learner.evaluate(after)
    assert learner.samples == 300
    assert end.samples == 300
    assert end.accuracy > 0.35
    assert end.accuracy > start.accuracy + 0.15


def test_numpy_clients_learn(examples):
    manifest, learner, parameters = learn("numpy-client", "numpy_app:client_fn")
    assert manifest.parameters == 170
    assert_learns(learner, manifest.initial(), parameters)


@pytest.mark.parametrize(
    ("source", "said"),
    [
        ("numpy_app:CLASSES", "names a int"),
        ("numpy_app:softmax", "softmax failed"),
        ("numpy_app:Client", r"Client failed: it needs .* and .* client_fn\(context\)"),
        ("clouds:partition", "partition failed"),
    ],
)
def test_other_objects_than_clients_are_refused(examples, source, said):
    with pytest.raises(ConfigError, match=said):
        find_arrays("numpy-client", source, None, CONTEXT)


def test_apps_with_another_model_are_refused_at_the_start(examples):
    arrays = find_arrays("numpy-client", "numpy_app:client_fn", None, CONTEXT)[:1]
    manifest = ForeignManifest(cluster="lab", framework="numpy-client", arrays=arrays)
    with pytest.raises(TrainingFailed, match="training failed: ValueError"):
        make_learner(manifest, "numpy_app:client_fn", CONTEXT)


def test_scikit_learn_estimators_learn(examples):
    pytest.importorskip("sklearn")
    manifest, learner, parameters = learn("sklearn", "sklearn_app:make")
    assert [spec.name for spec in manifest.arrays] == ["coef_", "intercept_"]
    assert not manifest.initial().any()
    assert_learns(learner, manifest.initial(), parameters)


def test_torch_modules_learn(examples):
    pytest.importorskip("torch")
    manifest, learner, parameters = learn("torch", "torch_app:make")
    assert manifest.parameters == 938
    assert_learns(learner, manifest.initial(), parameters)


def test_flower_apps_learn(examples, flwr):
    pytest.importorskip("torch")
    manifest, learner, parameters = learn("flower", "flower_app:app", arrays="task:Net")
    local = [spec.name for spec in manifest.arrays if not spec.shared]
    assert [name.split(".")[1] for name in local] == [
        "running_mean",
        "running_var",
        "num_batches_tracked",
    ]
    assert_learns(learner, manifest.initial(), parameters)
    assert learner._local[2] == 12 * 10  # number of batches on this node


@pytest.fixture
def project(examples, monkeypatch, flwr):
    """Changes to the directory of a complete Flower project."""
    pytest.importorskip("torch")
    monkeypatch.chdir(examples / "project")


@pytest.mark.parametrize("app", ["rings.client_app:app", "rings.list_client:app"])
def test_flower_projects_learn_without_settings(project, app):
    context = NodeContext(7, {"partition-id": 0, "num-partitions": 2})
    arrays = find_arrays("flower", app, None, context)
    assert [spec.name for spec in arrays if not spec.shared] == [
        "normalise.running_mean",
        "normalise.running_var",
        "normalise.num_batches_tracked",
    ]
    manifest = ForeignManifest(cluster="lab", framework="flower", arrays=arrays)
    learner, parameters = make_learner(manifest, app, context), manifest.initial()
    before = learner.evaluate(parameters).loss
    for _ in range(8):
        parameters = learner.fit(parameters, np.zeros_like(parameters)).parameters
    found = learner.evaluate(parameters)
    assert found.loss < before / 2
    assert (found.accuracy is None) == (app == "rings.list_client:app")


def test_running_statistics_in_plain_lists_stay_on_their_node(project):
    context = NodeContext(7, {"partition-id": 0, "num-partitions": 2})
    arrays = find_arrays("flower", "rings.list_client:app", "rings.list_client:first", context)
    assert [spec.name for spec in arrays if not spec.shared] == [
        "4.running_mean",
        "5.running_var",
        "6",
    ]
    manifest = ForeignManifest(cluster="lab", framework="flower", arrays=arrays)
    learner = make_learner(manifest, "rings.list_client:app", context)
    assert learner.samples == 240
