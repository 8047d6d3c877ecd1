"""What an app has learnt on a node is loaded by its own framework."""

import importlib
import json
from pathlib import Path

import numpy as np
import pytest

import gossipfl
from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.sklearn import EstimatorTask
from gossipfl.cluster.arrays import ArrayLayout, ArraySpec
from gossipfl.errors import ConfigError, StateError
from gossipfl.node.app_results import check_variances

CONTEXT = NodeContext(0, {}, {})
STATE = ".gossipfl/node"
TIED = """
import numpy as np

class Tied:
    def __init__(self, context):
        self.step = 1 + context.node_config["partition-id"]

    def get_parameters(self):
        return [np.zeros(3), np.zeros(3)]

    def fit(self, arrays, config):
        return [arrays[1] + self.step] * 2, 5, {}

    def evaluate(self, arrays, config):
        return None, 0, {}
"""
FEW = """
from numpy_app import Client

class Few(Client):
    def __init__(self, context):
        self.number = context.node_config["partition-id"]
        super().__init__(self.number, 3)

    def fit(self, arrays, config):
        if self.number == 2 or config.get("all"):
            raise ValueError("the data has only one class")
        return super().fit(arrays, config)

    def evaluate(self, arrays, config):
        loss, _, metrics = super().evaluate(arrays, config)
        return loss, 10 + 20 * self.number, metrics | {"recall": self.number}
"""


@pytest.fixture
def node_of(ok, examples, monkeypatch, tmp_path):
    """Creates a cluster of an example app, and returns its node, which has not started."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(examples)

    def make(framework: str, app: str, *more: str) -> gossipfl.Node:
        ok("cluster", "create", "lab", f"--{framework}", app, *more)
        ok("cluster", "admit", "pi", "--public-key", ok("key").strip())
        settings = {framework.replace("-", "_"): app, "run_config": ["lr=0.1"]}
        settings |= {"node_config": ["partition-id=0", "num-partitions=1"], "interval_s": 0.02}
        return gossipfl.Node(join="pi.join", mdns=False, listen="127.0.0.1:0", **settings)

    return make


def rows():
    """The test rows of the examples."""
    return importlib.import_module("clouds").partition(0)[2:]


@pytest.mark.long
def test_a_numpy_client_evaluates_its_exported_arrays_as_its_node_did(ok, refused, node_of):
    with node_of("numpy-client", "numpy_app:client_fn") as node:
        while node.status()["best_validation_loss"] is None:
            node.wait(node.status()["rounds"] + 1)
        assert "metric" in (shown := ok("status"))
        assert "accuracy " in shown
        assert list(gossipfl.load_arrays()) == ["0", "1"]
    ok("export", "best.npz", "--best")
    arrays = list(np.load("best.npz").values())
    assert [array.dtype for array in arrays] == ["float64"] * 2
    loss, _, _ = importlib.import_module("numpy_app").Client(0, 1).evaluate(arrays, {})
    events = map(json.loads, Path(STATE, "events.jsonl").read_text().splitlines())
    rounds = [event for event in events if event["event"] == "round"]
    assert loss == min(event["validation_loss"] for event in rounds)
    last = rounds[-1]
    assert last["metrics"] == {"loss": last["validation_loss"], "accuracy": last["accuracy"]}
    assert "FILE.npz or FILE.safetensors" in refused("export", "model.onnx")
    assert "take no --name" in refused("export", "model.npz", "--int8")
    with pytest.raises(StateError, match="not the state directory of a node that trains an app"):
        gossipfl.load_arrays(state="elsewhere")


@pytest.mark.parametrize("framework", ["torch", "flower"])
def test_pytorch_loads_the_state_dict_with_running_statistics(ok, node_of, framework, request):
    torch = pytest.importorskip("torch")
    from safetensors.torch import load_file

    app = ("torch_app:make",)
    if framework == "flower":
        request.getfixturevalue("flwr")
        app = "flower_app:app", "--arrays", "task:Net"
    with node_of(framework, *app) as node:
        node.wait(12)
    ok("export", "trained.safetensors")
    task, state = importlib.import_module("task"), load_file("trained.safetensors")
    net = task.Net()
    net.load_state_dict(state)
    assert net.normalise.num_batches_tracked > 100
    assert task.test(net, *map(torch.from_numpy, rows()))[1] > 0.9
    if framework == "flower":
        from flwr.app import Array, ArrayRecord

        record = ArrayRecord({name: Array(array) for name, array in gossipfl.load_arrays().items()})
        torch.testing.assert_close(dict(record.to_torch_state_dict()), state, rtol=0, atol=0)


def test_an_estimator_without_rows_is_fitted_with_the_arrays_of_a_node(node_of):
    linear = pytest.importorskip("sklearn.linear_model")
    with node_of("sklearn", "sklearn_app:make") as node:
        node.wait(12)
    features, wanted = rows()

    def task(classes: int) -> EstimatorTask:
        empty = features[:0], wanted[:0]
        return EstimatorTask(estimator=linear.SGDClassifier(), train=empty, classes=range(classes))

    assert gossipfl.load_estimator(task(10)).score(features, wanted) > 0.9
    with pytest.raises(ConfigError, match="pass the task that the node trains"):
        gossipfl.load_estimator(task(3))


def test_tied_weights_are_exported_alike(node_of):
    Path("tied.py").write_text(TIED)
    with node_of("numpy-client", "tied:Tied") as node:  # its constructor reads partition-id
        node.wait(3)
    first, second = gossipfl.load_arrays().values()
    assert first.tolist() == second.tolist()
    assert (first > 0.5).all()


def test_a_negative_mean_of_variances_is_not_exported():
    layout = ArrayLayout([ArraySpec(name=f"moving_{x}", shape=(1,)) for x in ("mean", "variance")])
    check_variances(layout, [np.array([-1.0]), np.array([1.0])])
    with pytest.raises(StateError, match="'moving_variance' is negative"):
        check_variances(layout, [np.array([1.0]), np.array([-1.0])])


@pytest.mark.long
def test_a_swarm_reports_metrics_and_goes_on_without_a_failed_app(
    run, examples, monkeypatch, tmp_path
):
    pytest.importorskip("matplotlib")
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(examples)
    monkeypatch.setenv("PYTHONPATH", str(examples), prepend=":")
    Path("few.py").write_text(FEW)
    swarm = "swarm", "3", "--numpy-client", "few:Few", "--topology", "complete", "--rounds", "12"
    status, shown, _ = run(
        *swarm, "--keep", "run", "--json", "run.json", "--plot", "run.svg", "--report", "r.html"
    )
    assert status == 0
    assert "recall, weighted mean" in Path("run.svg").read_text()
    assert "<th>recall</th>" in Path("r.html").read_text()
    assert "recall: weighted mean 0.75, nodes 0 to 1" in shown
    result = json.loads(Path("run.json").read_text())
    (fault,) = result["faults"]
    assert "node-2" in fault["what"]
    assert "only one class" in fault["what"]
    assert [node["metrics"]["recall"] for node in result["curve"][-1]["nodes"]] == [0, 1]
    for number, node in enumerate(result["curve"][-1]["nodes"]):
        arrays = list(gossipfl.load_arrays(state=f"run/node-{number}").values())
        client = importlib.import_module("numpy_app").Client(number, 3)
        assert client.evaluate(arrays, {})[0] == node["loss"]
    status, _, errors = run(*swarm, "--run-config", "all=1")
    assert status == 2
    assert "only one class" in errors
