"""Commands for clusters that train an app: their output, and refused options."""

import numpy as np
import pytest

from gossipfl.operator.directory import Operator

NUMPY = ("--numpy-client", "numpy_app:client_fn")


@pytest.fixture
def cluster(ok, examples, monkeypatch, tmp_path):
    """A cluster of NumPy clients; the examples are importable from the home directory."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(examples)
    return ok("cluster", "create", "lab", *NUMPY)


def test_create_prints_the_arrays_of_the_model(ok, cluster):
    assert "16x10  float64         160" in cluster
    assert "numpy-client model, 2 arrays, 170 parameters, 680 bytes" in cluster
    assert "numpy-client model, 2 arrays" in ok("cluster", "show")


def test_admit_prints_the_command_to_start_the_node(ok, cluster):
    shown = ok("cluster", "admit", "pi", "--public-key", ok("key").strip())
    assert "--join pi.join --numpy-client PKG.MODULE:NAME" in shown


def test_nodes_can_start_with_the_weights_of_the_app(ok, cluster, tmp_path):
    lines = "import numpy", "def trained():", "    return [numpy.eye(16, 10), numpy.arange(10.0)]"
    (tmp_path / "mine.py").write_text("\n".join(lines))
    made = ok("cluster", "create", "more", *NUMPY, "--arrays", "mine:trained", "--start", "app")
    assert "starts with a trained model" in made
    manifest = Operator(tmp_path / ".gossipfl/clusters/more").manifest
    expected = np.concatenate([np.eye(16, 10).ravel(), np.arange(10)])
    np.testing.assert_array_equal(manifest.initial(), expected)


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        ([*NUMPY, "--like", "x.csv"], "--like: it has a model and data of its own"),
        ([*NUMPY, "--hidden", "3"], "--hidden: "),
        # The updates and metrics of apps are never noised.
        ([*NUMPY, "--privacy", "3"], "--privacy: "),
        ([*NUMPY, "--secure-aggregation", "--trust", "open"], "a poisoned update cannot be found"),
        ([*NUMPY, "--train", "head"], "--train: "),
        ([*NUMPY, "--start", "some.model"], "write --start app"),
        ([*NUMPY, "--optimizer", "adam"], "--optimizer: "),
        ([*NUMPY, "--torch", "a:b"], "--torch: a cluster trains one model; name one app"),
        (["--features", "3", "--run-config", "a=1"], "--run-config: that is for an app"),
        (["--features", "3", "--no-correction"], "--no-correction: that is for an app"),
        (["--numpy-client", "nothing"], "'nothing' is not package.module:name"),
        ([*NUMPY, "--node-config", "x"], "--node-config: 'x' is not KEY=VALUE"),
    ],
)
def test_contradicting_options_are_refused(refused, cluster, arguments, said):
    assert said in refused("cluster", "create", "other", *arguments)


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        ([], "say where yours is, --numpy-client package.module:name"),
        (["--torch", "a:b"], "say where yours is, --numpy-client"),
        (["--data", "x.csv"], "say where yours is, --numpy-client"),
        ([*NUMPY, "--data", "x.csv"], "data and numpy_client cannot be combined"),
        (["--numpy-client", "numpy_app:none"], "numpy_app has no 'none'"),
        ([*NUMPY, "--node-config", "partition-id=many"], "client_fn failed: "),
    ],
)
def test_nodes_refuse_missing_and_wrong_apps(ok, refused, cluster, arguments, said):
    ok("cluster", "admit", "pi", "--public-key", ok("key").strip())
    assert said in refused("node", "--join", "pi.join", "--events", "none", *arguments)


def test_clusters_with_built_in_layers_refuse_apps(ok, refused, cluster):
    ok("cluster", "create", "home", "--features", "3", "--classes", "2")
    key = ok("key").strip()
    ok("cluster", "admit", "pi", "--public-key", key, "--cluster", "home")
    shown = refused("node", "--join", "pi.join", "--events", "none", *NUMPY)
    assert "--numpy-client: this cluster trains a model of layers" in shown


def test_models_of_apps_cannot_be_used_by_predict(ok, refused, cluster, tmp_path):
    ok("cluster", "admit", "pi", "--public-key", ok("key").strip())
    (tmp_path / ".gossipfl/node/admission.join").write_bytes((tmp_path / "pi.join").read_bytes())
    assert "predicts in its own framework only" in refused("predict", "new.csv")


def test_a_simulation_refers_an_app_to_a_swarm(refused):
    assert "use `gossipfl swarm`" in refused("simulate", "2", *NUMPY)


def test_a_swarm_needs_data_or_an_app(refused):
    assert "--data FILE, or an app" in refused("swarm", "2")


def test_a_swarm_of_apps_accepts_the_other_options_of_swarms(refused, cluster):
    more = ("--rounds", "9", "--json", "-", "--report", "page.html", "--keep", "nodes")
    shown = refused("swarm", "2", *NUMPY, *more, "--hidden", "3")
    assert "--hidden: it has a model" in shown
