"""A graphics card is idle between two trainings, so a node does as little as possible there."""

import subprocess
import sys
from types import SimpleNamespace

import numpy as np
import pytest
import trio
from attrs import evolve

import gossipfl
from gossipfl.common.arrays import decode_vector
from gossipfl.jobs.report import SAMPLE_MAX, report_sample
from gossipfl.lab.swarm.swarm import Swarm
from gossipfl.runtime.status_socket import answer_with
from tests.adapters.test_epochs import SOURCE, make_cluster, run_rounds

pytestmark = pytest.mark.usefixtures("examples")

FRAMEWORK = """
with open("imports", "a") as log:
    log.write("x")

def step(weights):
    return 0.9 * weights
"""
APP = """
import multiprocessing
import numpy as np
import framework
{more}

class Client:
    def get_parameters(self, config):
        return [np.ones(4, "float32")]

    def fit(self, arrays, config):
        with multiprocessing.get_context("forkserver").Pool(1) as pool:
            return [pool.apply(framework.step, arrays)], 10, {{}}

    def evaluate(self, arrays, config):
        return float(arrays[0].sum()), 10, {{}}
"""


@pytest.mark.long
@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no fork server")
@pytest.mark.parametrize("more", ["", "open('lock', 'x').close()"], ids=["usual", "exclusive"])
def test_workers_do_not_import_the_framework_in_each_round(tmp_path, more):
    """An app that only one process can import, as one that opens a port, works too."""
    (tmp_path / "framework.py").write_text(FRAMEWORK)
    (tmp_path / "app.py").write_text(APP.format(more=more))
    words = "node --numpy-client app:Client --state state --no-mdns --listen 127.0.0.1:0 --rounds 3"
    command = [sys.executable, "-m", "gossipfl", *words.split(), "--interval-s", "0.01"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "imports").read_text() == "xx"  # in the node and in the fork server


async def test_an_epoch_that_outlasts_a_short_interval_gets_no_pause(autojump_clock, tmp_path):
    cluster = make_cluster(tmp_path)
    device = cluster.devices[0]
    device.config = evolve(device.config, interval_s=0.2)
    async with cluster.open():
        await cluster.start(device)
        await run_rounds(device, 2)
        start_s = trio.current_time()
        await run_rounds(device, 20)
        assert trio.current_time() - start_s == pytest.approx(20 * device.fit_s, abs=0.2)


async def test_a_node_goes_on_as_soon_as_the_epoch_of_its_neighbour_arrives(
    autojump_clock, tmp_path
):
    cluster = make_cluster(tmp_path, (20, 20.6, 0, 0))
    pair = cluster.devices[:2]
    for device in pair:
        device.config = evolve(device.config, interval_s=0.2)
    async with cluster.open():
        await cluster.start(*pair)
        await run_rounds(pair[1], 6)
    quick, slow = ([x["time_s"] for x in each.events if x["event"] == "round"] for each in pair)
    assert quick[2:5] == pytest.approx(slow[2:5], abs=0.05)


async def test_a_swarm_does_not_fetch_the_whole_models_of_an_app(autojump_clock, tmp_path):
    cluster = make_cluster(tmp_path)
    device = cluster.devices[0]
    asked = []

    async def ask(query):
        asked.append(query)
        return await answer_with(device.agent.answers()[query])

    swarm = Swarm(tmp_path / "swarm", cluster.manifest, [])
    async with cluster.open():
        await cluster.start(device)
        await run_rounds(device, 2)
        parameters = device.parameters()
        view = await swarm.view(SimpleNamespace(ask=ask))
    assert asked == ["status", "sample"]
    assert view.parameters.tolist() == parameters.tolist()  # a small model is its own sample


@pytest.mark.parametrize("size", [SAMPLE_MAX + 1, 1_000_000, 3_000_000])
def test_a_short_sample_has_the_length_of_its_model(size):
    parameters = np.random.default_rng(0).standard_normal(size, np.float32)
    model = SimpleNamespace(mixer=SimpleNamespace(replica=SimpleNamespace(parameters=parameters)))
    sample = decode_vector(report_sample(model)["sample"])
    assert len(sample) <= SAMPLE_MAX
    assert np.linalg.norm(sample) == pytest.approx(np.linalg.norm(parameters), rel=0.05)


@pytest.mark.long
def test_the_memory_of_an_app_is_not_mapped_anew_in_each_step(tmp_path, monkeypatch):
    calls = []
    monkeypatch.setattr("gossipfl.node.opened_device.return_large_blocks", lambda: calls.append(1))
    monkeypatch.setattr("gossipfl.node.opened_device.PARAMETERS_ADVISED", 1)
    settings = {"listen": "127.0.0.1:0", "mdns": False, "node_config": ["partition-id=0"]}
    with gossipfl.Node(tmp_path / "state", numpy_client=SOURCE, **settings) as node:
        node.wait(1, timeout_s=300)
    assert not calls
