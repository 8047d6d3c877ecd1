"""A Flower project trains for its own number of rounds, and then only exchanges."""

import json
import sqlite3
import subprocess
import sys

import numpy as np
import pytest
import trio
from attrs import evolve

import gossipfl
from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.frameworks import find_named
from gossipfl.adapters.project import Server, plan_trainings, refuse_mods
from gossipfl.cli.status import _state
from gossipfl.errors import ConfigError
from gossipfl.fleet.groups import group_problem
from gossipfl.fleet.status import NodeStatus
from gossipfl.runtime.status_socket import read_answer
from tests.adapters.test_groups import client_of, cluster_of, manifest_of
from tests.simulation.cluster import until
from tests.simulation.grouped import form_groups, group_of, waits_for

PROJECT = """
[tool.flwr.app.components]
serverapp = "{name}_server:app"
clientapp = "{name}:app"

[tool.flwr.app.config]
num-server-rounds = 3
"""
SERVER = "ServerConfig(num_rounds=context.run_config['num-server-rounds'])"
CLIENT = """
import numpy as np

class Client:
    def get_parameters(self, config):
        return [np.zeros(8, "float32")]
    def fit(self, parameters, config):
        with open("trainings", "a") as file:
            file.write(f"{config['server_round']} ")
        return [parameters[0] + 1], 100, {}
    def evaluate(self, parameters, config):
        return 1.0, 100, {}
"""
OPACUS = "def private(): opacus.PrivacyEngine()"


@pytest.fixture
def project(tmp_path, monkeypatch):
    """Writes a project, and returns the name of its client."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delitem(sys.modules, "ward", raising=False)
    monkeypatch.syspath_prepend(tmp_path)

    def write(server=SERVER, more=""):
        (tmp_path / "pyproject.toml").write_text(PROJECT.format(name="ward"))
        (tmp_path / "ward_server.py").write_text(f"def main(context): {server}")
        (tmp_path / "ward.py").write_text(CLIENT + more)
        return "ward:Client"

    return write


@pytest.mark.parametrize(
    ("source", "rounds"),
    [
        (SERVER, 7),
        ("fl.server.ServerConfig(5)", 5),
        ("ServerConfig(round_timeout=9)", 1),
        ("n = cast(int, context.run_config['num-server-rounds'])\ns.start(grid, a, 2 * n)", 14),
        ("thread.start()\ns.start(grid=grid, initial_arrays=a, num_rounds=4)", 4),
        ("Schedule(num_rounds=9)\ns.start(grid, a)", 3),
        ("if 1 > 2:\n s.start(g, a, 5)\nelse:\n s.start(g, a, 6)", 6),
        ("s.start(grid, a, num_rounds=int(os.environ['N']))", None),
        ("s.start(grid, a, **options)", None),
        ("s.start(*arguments)", None),
        ("for _ in range(5):\n s.start(grid, a, num_rounds=1)", None),
        ("s.start(g, a, 5)\nt.start(g, a, 6)", None),
        ("config = ServerConfig(num_rounds=10)\nconfig.num_rounds = 2", None),
        ("", None),
    ],
)
def test_the_number_of_rounds_is_computed_from_the_server(source, rounds):
    assert Server(source, {"num-server-rounds": 7}, {}).rounds() == rounds


@pytest.mark.parametrize("noise", [OPACUS, "mod = LocalDpMod(1, 1, 1, 0.1)"])
def test_an_app_with_noise_needs_a_number_of_rounds(project, noise):
    app = project("ServerConfig(num_rounds=find())", noise)
    with pytest.raises(ConfigError, match=r"privacy budget.*--rounds"):
        plan_trainings(app, {}, None)
    assert plan_trainings(app, {}, 5) == 5
    assert plan_trainings(app, {}, 0) is None
    assert plan_trainings(project("ServerConfig(num_rounds=find())"), {}, None) is None


def test_only_an_app_without_noise_trains_for_its_first_weights(project):
    only_trains = """
def untold(self, config): return []
def train(self, parameters, config): return [np.ones(8, "float32")], 100, {}
Client.get_parameters, Client.fit = untold, train
"""
    context = NodeContext(node_id=0, node_config={}, run_config={})
    (weights,) = find_named("numpy-client", project(more=only_trains), None, context).values()
    assert weights.tolist() == [1] * 8
    with pytest.raises(ConfigError, match="--arrays"):
        find_named("numpy-client", project(more=only_trains + OPACUS), None, context)


@pytest.mark.parametrize(
    ("mods", "is_refused"),
    [
        ("ClientApp(fn, mods=[LocalDpMod(1, 1, 1, 0.1)])", True),
        ("app.train(mods=[secaggplus_mod, blur])", True),
        ("ClientApp(fn, mods=chosen)", True),
        ("ClientApp(fn, [blur])", True),
        ("ClientApp(fn, mods=[secaggplus_mod, mod.message_size_mod])", False),
        ("ClientApp(fn, mods=None)", False),
    ],
)
def test_a_bare_client_may_lack_no_mod_that_can_add_noise(project, mods, is_refused):
    app = project(more=f"def build(): {mods}")
    if not is_refused:
        refuse_mods(app)
        return
    with pytest.raises(ConfigError, match=r"noise.*--flower"):
        run(app)


def run(app, until_round=50, **options):
    """Starts a node, and returns its last status."""
    settings = {"mdns": False, "listen": "127.0.0.1:0", "interval_s": 0.01, "settle_s": 0}
    with gossipfl.Node(numpy_client=app, **settings, **options) as node:
        node.wait(until_round, timeout_s=120)
        return node.status() if until_round else None


@pytest.mark.long
def test_only_an_explicit_number_lets_a_finished_node_train_again(project):
    app = project()
    for _ in range(2):
        status = run(app)
        assert (gossipfl.load_arrays()["0"] == 3).all()
        assert _state(read_answer(NodeStatus, status)).startswith("finished training")
    run(app, None, rounds=5)
    assert (gossipfl.load_arrays()["0"] == 5).all()
    assert run(app, 20, rounds=0)["rounds"] >= 20


@pytest.mark.long
@pytest.mark.parametrize(("more", "words", "rounds"), [("", "", 3), (OPACUS, "--rounds 5", 5)])
def test_a_swarm_makes_the_planned_rounds(project, tmp_path, more, words, rounds):
    (tmp_path / "e.csv").write_text("0,1\n")  # fixed links need no mDNS
    words = f"swarm 2 --numpy-client {project(more=more)} --topology edges:e.csv --json - {words}"
    command = [sys.executable, "-m", "gossipfl", *words.split()]
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    assert json.loads(done.stdout)["rounds"] == [rounds, rounds]


def planned_cluster(path, plans, *, is_secure=False, **settings):
    manifest = manifest_of(is_secure=is_secure)
    cluster = cluster_of(path, [60] * len(plans), manifest=manifest, **settings)
    for device, planned in zip(cluster.devices, plans, strict=True):
        device.readings.trainings.planned = planned
    return cluster


async def test_finished_nodes_still_exchange(autojump_clock, examples, tmp_path):
    cluster = planned_cluster(tmp_path, [3, 3, 8])
    async with cluster.open():
        await cluster.start()
        await trio.sleep(300)
        assert [len(client_of(each).rounds) for each in cluster.devices] == [3, 3, 8]
        assert [each.count("training.ended") for each in cluster.devices] == [1, 1, 1]
        first, *others = (each.agent.mixer.replica.average for each in cluster.devices)
        assert all(np.linalg.norm(x - first) < 0.1 * np.linalg.norm(first) for x in others)


async def test_a_power_cut_repeats_no_training_whose_result_has_left(
    autojump_clock, examples, tmp_path
):
    cluster = planned_cluster(tmp_path, [4, None], interval_s=1.0)
    device = cluster.devices[0]
    async with cluster.open():
        await cluster.start()
        for rounds in 1, 2, 3:
            await until(lambda: device.status()["rounds"] >= rounds, within_s=60)  # noqa: B023
            await cluster.cut_power(device)
            await cluster.start(device)
        await trio.sleep(60)
    assert client_of(device).rounds == [1, 2, 3, 4]


async def test_no_result_leaves_while_the_disk_refuses_its_count(
    autojump_clock, examples, tmp_path, monkeypatch
):
    async def refuse():
        await trio.lowlevel.checkpoint()
        return False

    cluster = planned_cluster(tmp_path, [3, 0])
    device, other = cluster.devices
    async with cluster.open():
        await cluster.start()
        with monkeypatch.context() as patch:
            patch.setattr(device.agent.journal, "save", refuse)
            await trio.sleep(60)
            assert client_of(device).rounds == [1]
            assert np.array_equal(other.agent.mixer.replica.parameters, device.manifest.initial())
            assert not other.readings.pool.parts
        await until(lambda: device.count("training.ended"), within_s=60)


async def test_the_rounds_of_release_0_13_count_as_trainings(autojump_clock, examples, tmp_path):
    cluster = planned_cluster(tmp_path, [None])
    (device,) = cluster.devices
    async with cluster.open():
        await cluster.start()
        await until(lambda: device.status()["rounds"] >= 5, within_s=100)
        await cluster.stop()
        database = sqlite3.connect(device.directory / "state.db")
        assert database.execute("DELETE FROM meta WHERE key LIKE '%epochs'").rowcount == 1
        database.commit()
        database.close()
        client_of(device).rounds.clear()
        device.readings.trainings.planned = 5
        await cluster.start()
        await trio.sleep(60)
    assert not client_of(device).rounds


async def test_a_group_makes_no_sum_after_a_member_has_finished(autojump_clock, examples, tmp_path):
    cluster = planned_cluster(tmp_path, [None, 3, 3, 9], is_secure=True)
    endless, *finished, late = cluster.devices
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices)
        await waits_for([endless, late], {x.name: "finished" for x in finished}, within_s=200)
        await trio.sleep(30)
        assert [group_of(each)["sums"] for each in cluster.devices] == [3] * 4
        await cluster.kill(finished[0])
        await cluster.start(finished[0])
        await trio.sleep(200)
        assert group_of(endless)["sums"] == 3
        for device in finished:
            assert client_of(device).rounds == [1, 2, 3]
            assert not group_problem(device.running.context.progress.group)
        await cluster.stop(late)
        late.config = evolve(late.config, rounds=9)
        await cluster.start(late)
        with trio.fail_after(300):
            await late.stopped.wait()
