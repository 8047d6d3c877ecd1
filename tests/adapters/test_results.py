"""The metrics of apps, and nodes with no rows or one class."""

import math
import sys
import weakref
from types import SimpleNamespace

import numpy as np
import pytest

from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.frameworks import NumPyModel, make_learner
from gossipfl.adapters.learner import ForeignLearner, Trained
from gossipfl.adapters.metrics import METRICS_MAX, evaluation, named_metrics
from gossipfl.adapters.sklearn import EstimatorModel, EstimatorTask
from gossipfl.adapters.torch import ModuleModel, ModuleTask
from gossipfl.cluster.arrays import ArrayLayout, ArraySpec
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.lab.swarm.record import NodePoint, weighted_metrics
from gossipfl.learning.learner import NOT_JUDGED, Metric


class Empty:
    def train(self, arrays):
        return Trained(arrays=[np.full(3, np.nan)], samples=0, loss=math.nan)

    def evaluate(self, arrays):
        return evaluation({"recall": math.nan}, math.nan, 0)


def test_an_app_without_rows_keeps_the_model():
    learner = ForeignLearner(
        ArrayLayout([ArraySpec(name="w", shape=(3,))]), Empty(), corrected=True
    )
    start = np.array([1, 2, 3], "f4")
    learner.try_out(start)
    assert learner.fit(start, np.zeros(3, "f4")).parameters.tolist() == [1, 2, 3]
    assert (learner.samples, learner.evaluate(start)) == (0, NOT_JUDGED)


@pytest.mark.parametrize("rows", [0, 5])
def test_an_estimator_trains_with_no_rows_or_one_class(rows):
    estimator = pytest.importorskip("sklearn.linear_model").SGDClassifier()
    own = np.ones((rows, 2)), np.array(["b"] * rows)
    model = EstimatorModel(
        EstimatorTask(estimator=estimator, train=own, test=own, classes=["a", "b", "c"])
    )
    arrays = list(model.initial_arrays().values())
    assert (model.train(arrays).samples, model.evaluate(arrays).samples) == (rows, rows)


def test_metrics_are_a_bounded_number_of_finite_values_with_printable_names():
    odd = {
        "\x1b[2J": 1,
        "x" * 65: 1,
        3: 1,
        "nan": math.nan,
        "huge": 10**400,
        "text": "1",
        "long": [1] * METRICS_MAX,
        "matrix": np.eye(2),
        "each": np.array([1, math.nan, 3]),
    }
    found = evaluation({**odd, "num-examples": 9, "recall": np.float32(0.25)}, 1.0, 9)
    kept = {"recall": 0.25, "each[0]": 1, "each[2]": 3}
    assert found.metrics == {name: Metric(value, 9) for name, value in kept.items()}
    assert found.metrics_left_out == ("nan", "huge", "text", "long", "matrix")
    assert len(named_metrics({f"m{n}": n for n in range(99)}, 1)) == METRICS_MAX


class Client:
    def fit(self, arrays, config):
        return arrays, 30, {"loss": 2.0, "train_time": 0.5}

    def evaluate(self, arrays, config):
        return 1.0, 10, {"loss": 1.0, "code": 7}


@pytest.mark.parametrize("framework", ["numpy-client", "flower"])
def test_metrics_of_training_and_evaluation_have_their_own_names_and_rows(framework, request):
    context, layout = NodeContext(0, {}, {}), ArrayLayout([ArraySpec(name="0", shape=(3,))])
    model = NumPyModel(Client, context)
    if framework == "flower":
        request.getfixturevalue("flwr")
        from flwr.client import NumPyClient
        from flwr.clientapp import ClientApp

        from gossipfl.adapters.flower import FlowerModel

        client = type("Both", (Client, NumPyClient), {})()
        model = FlowerModel(ClientApp(lambda context: client.to_client()), layout, context)
    learner, zeros = ForeignLearner(layout, model, corrected=True), np.zeros(3, "f4")
    learner.fit(zeros, zeros)
    assert learner.evaluate(zeros).metrics == {
        "train_loss": Metric(2.0, 30),
        "train_time": Metric(0.5, 30),
        "loss": Metric(1.0, 10),
        "code": Metric(7, 10),
    }


class Spending(Client):
    def __init__(self, context):
        self._state = context.state

    def fit(self, arrays, config):
        self._state["spent"] = self._state.get("spent", 0) + 0.5
        return arrays, 30, dict(self._state)


def test_the_trial_training_leaves_no_trace_in_the_state_of_a_client(monkeypatch):
    monkeypatch.setitem(sys.modules, "spending", SimpleNamespace(Client=Spending, __spec__=None))
    arrays = (ArraySpec(name="0", shape=(3,)),)
    manifest = ForeignManifest(cluster="lab", framework="numpy-client", arrays=arrays)
    learner, zeros = make_learner(manifest, "spending:Client", NodeContext(0)), np.zeros(3, "f4")
    learner.fit(zeros, zeros)
    assert learner.evaluate(zeros).metrics["train_spent"].value == 0.5


def test_a_client_that_holds_a_device_is_released_before_the_next_one_opens_it(monkeypatch):
    holders = weakref.WeakSet()

    class Exclusive(Client):
        def __init__(self):
            assert not holders
            holders.add(self)

    monkeypatch.setitem(sys.modules, "exclusive", SimpleNamespace(Client=Exclusive, __spec__=None))
    arrays = (ArraySpec(name="0", shape=(3,)),)
    manifest = ForeignManifest(cluster="lab", framework="numpy-client", arrays=arrays)
    assert make_learner(manifest, "exclusive:Client", NodeContext(0)).samples == 30


def test_the_plain_names_of_loss_and_accuracy_have_priority():
    found = evaluation({"top5_acc": 0.9, "aux_loss": 7, "accuracy": 0.5, "loss": 2}, None, 9)
    assert (found.accuracy, found.loss) == (0.5, 2)
    assert evaluation({"accumulated_s": 3.0}, 1.0, 9).accuracy is None


def test_an_evaluation_without_a_loss_keeps_its_metrics():
    assert evaluation({"f1": 0.5}, None, 9).metrics == {"f1": Metric(0.5, 9)}


def test_a_module_task_returns_metrics_as_a_fourth_item():
    torch = pytest.importorskip("torch")
    metrics = {"recall": torch.tensor(0.5), "each": torch.ones(2)}
    task = ModuleTask(
        module=torch.nn.Linear(1, 1), samples=0, train=None, evaluate=lambda _: (1, 1, 4, metrics)
    )
    model = ModuleModel(task)
    arrays = list(model.initial_arrays().values())
    assert model.train(arrays).samples == 0
    each = dict.fromkeys(("each[0]", "each[1]"), Metric(1, 4))
    assert model.evaluate(arrays).metrics == {"recall": Metric(0.5, 4), **each}


def test_metrics_are_weighted_by_the_rows_of_the_nodes_that_have_them():
    same = dict.fromkeys(("score", "distance", "rounds", "exchanges", "sent_bytes"), 0)
    reported = ({"a": 1.0, "b": 2.0}, {"a": 10, "b": 5}), ({"a": 0.0}, {"a": 30}), ({}, {})
    nodes = [NodePoint(name="n", metrics=m, metric_rows=rows, **same) for m, rows in reported]
    assert weighted_metrics(nodes) == {"a": 0.25, "b": 2.0}
