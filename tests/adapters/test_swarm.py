"""A Flower project in `gossipfl swarm`: real processes, the defaults, and FedAvg as the rival."""

import json
import shutil
import subprocess
import sys

import numpy as np
import pytest

from gossipfl.adapters.context import NodeContext
from gossipfl.cluster.arrays import ArraySpec
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.errors import TrainingFailed
from gossipfl.lab.swarm.server_scores import ServerScores
from tests.adapters.examples.epochs_app import LAW, fedavg_loss, loss_of

PROJECT = """
[tool.flwr.app.components]
serverapp = "epochs_server:app"
clientapp = "epochs_app:Client"
"""
SERVER = """
from epochs_app import LAW, loss_of
from flwr.app import ArrayRecord, MetricRecord
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

app = ServerApp()

def evaluate(number, arrays):
    return MetricRecord({"error": loss_of(*arrays.to_numpy_ndarrays()), "got": number})

@app.main()
def main(grid, context):
    FedAvg().start(grid, ArrayRecord([0 * LAW]), evaluate_fn=evaluate)
"""


def test_a_swarm_learns_as_fedavg_does_and_has_the_curve_of_the_server(flwr, examples, tmp_path):
    shutil.copy(examples / "epochs_app.py", tmp_path)
    (tmp_path / "pyproject.toml").write_text(PROJECT)
    (tmp_path / "epochs_server.py").write_text(SERVER)
    (tmp_path / "e.csv").write_text("0,1\n1,2\n0,2\n")  # fixed links need no mDNS
    words = "swarm 3 --numpy-client epochs_app:Client --topology edges:e.csv --rounds 30"
    files = "--json r.json --report r.html"
    command = [sys.executable, "-m", "gossipfl", *words.split(), *files.split()]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    result = json.loads((tmp_path / "r.json").read_text())
    rival = fedavg_loss([NodeContext(node, {"partition-id": node}) for node in range(3)], 30)
    assert max(node["loss"] for node in result["curve"][-1]["nodes"]) < 1.1 * rival
    first, *_, last = result["server"]
    assert first == {"round": 0, "scores": {"error": pytest.approx(loss_of(0 * LAW)), "got": 0}}
    assert last["round"] == last["scores"]["got"] == min(result["rounds"])
    assert last["scores"]["error"] < 1.1 * rival
    for text in done.stdout, (tmp_path / "r.html").read_text():
        assert "evaluation of the mean of all nodes" in text


def test_the_strategy_of_a_server_fn_evaluates_if_it_has_a_function(flwr):
    from flwr.server import ServerApp, ServerAppComponents
    from flwr.server.strategy import FedAvg

    from gossipfl.adapters.flower import flower_context
    from gossipfl.adapters.flower_server import server_evaluation

    def evaluation_with(function):
        parts = ServerAppComponents(strategy=FedAvg(evaluate_fn=function))
        app = ServerApp(server_fn=lambda context: parts)
        return server_evaluation(app, flower_context(NodeContext(0, {})))

    evaluate = evaluation_with(lambda number, arrays, config: (arrays[0].sum(), {"got": number}))
    assert evaluate(3, {"0": np.ones(2)}) == {"loss": 2, "got": 3}
    assert evaluation_with(None) is None


async def test_a_failing_evaluation_is_named_and_ends_only_the_curve():
    def evaluate(number, arrays):
        raise TrainingFailed("the test rows are missing")

    arrays = [ArraySpec(name="w", shape=(3,))]
    manifest = ForeignManifest(cluster="lab", framework="flower", arrays=arrays)
    server = ServerScores(manifest, evaluate)
    await server.run([])
    await server.finish()
    assert server.history == []
    assert server.failure.endswith("from round 0 on: the test rows are missing")


@pytest.mark.long
def test_a_swarm_of_an_app_has_secure_aggregation_and_a_seed(examples):
    words = "swarm 3 --numpy-client normed_app:client_fn --secure-aggregation --with-seed"
    command = [sys.executable, "-m", "gossipfl", *words.split(), "--rounds", "4"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert "group of node-0, node-1 and node-2:" in done.stdout
