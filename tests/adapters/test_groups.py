"""Apps with secure aggregation, on whole nodes in virtual time.

Clusters are steady where a test counts rounds, or compares the frames of two runs.
"""

import os
import subprocess
import sys
from functools import partial
from pathlib import Path

import attrs
import numpy as np
import pytest
import trio

from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.frameworks import make_learner
from gossipfl.adapters.spec import AppSpec
from gossipfl.cluster.arrays import ArraySpec
from gossipfl.cluster.groups import terms_of
from gossipfl.cluster.manifest import decode_manifest
from gossipfl.errors import ConfigError, RemoteProtocolError, TrainingFailed
from gossipfl.fleet.groups import group_problem
from gossipfl.learning.models.sizes import APP_PARAMETERS_MAX
from gossipfl.operator.directory import Operator
from gossipfl.operator.invitations.terms import read_terms
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.protocol.groups.masks import Masks
from gossipfl.protocol.groups.seat import Seat
from gossipfl.protocol.wire.groups import GroupBegin
from gossipfl.protocol.wire.messages import encode, frame_max
from gossipfl.tasks.spec import ClusterSpec
from tests.simulation.cluster import Cluster, SteadyCluster, until
from tests.simulation.grouped import form_groups, group_of, more_sums, waits_for
from tests.simulation.test_group_promise import followed_by
from tests.simulation.test_group_secrecy import sent, without_shares  # noqa: F401
from tests.simulation.test_private import frames

APP = "normed_app:client_fn"
pytestmark = pytest.mark.usefixtures("examples")


def manifest_of(*, is_secure=True):
    return AppSpec(numpy_client=APP).manifest(
        "lab", 0, ClusterSpec(secure_aggregation=is_secure), set()
    )


def cluster_of(path, rows, *others, parts=None, manifest=None, kind=SteadyCluster, **settings):
    """rows: the number for each device.  parts: the partition of each."""
    manifest = manifest or manifest_of()
    learners = []
    for part in parts or range(len(rows)):
        context = NodeContext(part, {"partition-id": part, "num-partitions": len(rows)}, {})
        learner = make_learner(manifest, APP, context)
        learner._model._client.rows = learner.samples = rows[part]
        learners.append(learner)
    return kind(path, [*learners, *others], manifest=manifest, **settings)


def client_of(device):
    return device.readings._model._client


def arrays_of(device):
    return device.readings._join(device.agent.mixer.replica.average)


async def test_two_groups_learn_with_the_statistics_of_all_rows(autojump_clock, tmp_path):
    cluster = cluster_of(tmp_path, [60, 60, 60, 60, 60, 60, 0])
    devices = cluster.devices
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, devices[:3], devices[3:])
        await more_sums(devices, 40, within_s=300)
        readings = np.concatenate([client_of(each).readings[:60] for each in devices[:6]])
        for device in devices:
            assert device.status()["accuracy"] > 0.85  # without secure aggregation, it is 0.9
            assert np.abs(arrays_of(device)[2] - readings.mean(0)).max() < 0.3 * readings.std()


@pytest.mark.parametrize("groups", [1, 2])
async def test_each_channel_can_have_its_own_unit(autojump_clock, tmp_path, groups):
    """The statistics also survive a new session, which begins with the host's model."""
    cluster = cluster_of(tmp_path, [60] * 3 * groups)
    devices = cluster.devices
    for device in devices:
        client_of(device).convert(np.logspace(-2, 7, 16))
    readings = np.array([client_of(each).readings[:60] for each in devices])
    mean, deviation = readings.mean((0, 1)), np.sqrt(readings.var(1).mean(0))

    def check():
        for device in devices:
            _, _, means, variances, _ = arrays_of(device)
            assert device.status()["accuracy"] > 0.85
            assert (np.abs(means - mean) < 0.3 * deviation).all()
            assert np.allclose(np.sqrt(variances), deviation, rtol=0.2)

    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, *(devices[at : at + 3] for at in range(0, len(devices), 3)))
        await more_sums(devices, 30, within_s=300)
        check()
        await cluster.stop(devices[1])
        await cluster.start(devices[1])
        await more_sums(devices, 3, within_s=300)
        check()


def test_payloads_have_exact_statistics_and_the_same_weights_at_any_scale():
    manifest = manifest_of()
    codec, summed = manifest.make_codec(), manifest.layout.summed
    residual = np.random.default_rng(0).normal(size=manifest.parameters).astype(np.float32)
    usual = codec.decode(codec.encode(residual))
    residual[summed] = np.logspace(-9, 9, len(summed))
    payload = codec.encode(residual)
    delta = codec.decode(payload)
    assert np.array_equal(delta.values[-len(summed) :], residual[summed])
    assert np.array_equal(delta.indices, usual.indices)
    assert delta.norm() == usual.norm() > 0
    twice = payload[: 4 * len(summed)] + manifest.sparse_codec().encode(residual)
    for wrong in (payload[:9], np.float32("nan").tobytes() + payload[4:], twice):
        with pytest.raises(RemoteProtocolError):
            codec.decode(wrong)


async def test_a_group_rests_at_the_default_pace(autojump_clock, tmp_path):
    cluster = cluster_of(tmp_path, [60, 60, 60], kind=Cluster)
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices)
        await until(lambda: cluster.devices[0].running.context.progress.pace > 1, within_s=20_000)
        assert all(each.status()["accuracy"] > 0.9 for each in cluster.devices)


async def test_a_short_interval_limits_the_pace_of_sums(autojump_clock, tmp_path):
    cluster = cluster_of(tmp_path, [60, 60, 60], interval_s=0.5)
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices)
        await trio.sleep(20)
        assert 30 < group_of(cluster.devices[0])["sums"] < 50


async def live(path, parts, manifest, has_seed):
    """Two groups train while a viewer watches, and the first host restarts."""
    seeds = [CoordinatorSettings(deadline_s=10.0)] if has_seed else []
    rows = [20, 90, 40, 60, 60, 60]
    settings = {"stop_after": 2, "mdns": not has_seed}
    cluster = cluster_of(path, rows, *seeds, parts=parts, manifest=manifest, **settings)
    nodes = cluster.devices[:6]
    for device in nodes if has_seed else ():
        device.config = attrs.evolve(device.config, peer=(cluster.devices[-1].address,))
    async with cluster.open():
        await cluster.start()
        async with cluster.watch(cluster.devices[-1]):
            if manifest.has_groups:
                await form_groups(cluster, nodes[:3], nodes[3:], within_s=120)
            await trio.sleep(15)
            await cluster.stop(nodes[0])
            await cluster.start(nodes[0])
            await trio.sleep(15)


@pytest.mark.parametrize(
    ("parts", "has_seed", "is_secure"),
    [
        pytest.param([1, 0, 2], False, True, id="the host and a member"),
        pytest.param([0, 2, 1], True, True, id="two members, with a seed"),
        pytest.param([0, 2, 1], False, False, id="but not without secure aggregation"),
    ],
)
def test_apps_that_swap_their_rows_change_only_masked_shares(
    tmp_path,
    sent,  # noqa: F811
    monkeypatch,
    parts,
    has_seed,
    is_secure,
):
    """The random rounding belongs to a device, so here all have the same."""
    monkeypatch.setattr("gossipfl.protocol.groups.epochs.SEED_BYTES", 0)
    monkeypatch.setattr("trio._core._run._ALLOW_DETERMINISTIC_SCHEDULING", True)
    monkeypatch.setattr("trio._core._run._r.shuffle", lambda _: None)
    manifest = manifest_of(is_secure=is_secure)
    one, other = (
        frames(sent, partial(live, tmp_path / str(run), [*order, 3, 4, 5], manifest, has_seed))
        for run, order in enumerate(([0, 1, 2], parts))
    )
    assert one != other
    assert (without_shares(one) == without_shares(other)) == is_secure


async def test_each_sum_has_the_rows_and_the_same_round_of_every_app(
    autojump_clock, tmp_path, monkeypatch
):
    """A witness notes each share before its masks, while rows vanish and devices restart."""
    cluster = cluster_of(tmp_path, [60, 12, 60])
    devices = first, small, _ = cluster.devices
    shares, plain = {}, []

    def note(_, seat, *__):
        client = client_of(devices[seat.place])
        share = client.rows, client.rounds[-1], plain[-1][: len(seat.terms.initial)].any()
        shares.setdefault(seat.session.digest, []).append(share)

    monkeypatch.setattr(Masks, "cover", followed_by(Masks.cover, lambda *x: plain.append(x[-1])))
    monkeypatch.setattr(Seat, "share_update", followed_by(Seat.share_update, note))
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, devices)
        for rows in (9, 0):
            client_of(small).rows = rows
            await waits_for(devices, {small.name: "no_rows"}, within_s=200)
            client_of(small).rows = 12
            await more_sums(devices, within_s=200)
        for device in (small, first):
            await cluster.kill(device)
            await cluster.start(device)
            await more_sums(devices, within_s=200)
        await cluster.stop()
        await cluster.start()
        await more_sums(devices, within_s=200)
    sums = [[*zip(*each, strict=True)] for each in shares.values() if len(each) == 3]
    assert all(min(rows) >= 10 and all(has_numbers) for rows, _, has_numbers in sums)
    assert all(len(set(rounds)) == 1 for _, rounds, _ in sums)
    numbers = [rounds[0] for _, rounds, _ in sums]
    assert numbers == sorted(numbers)
    made = {number for each in devices for number in client_of(each).rounds}
    assert made == set(range(1, max(made) + 1))


async def test_a_long_epoch_adds_no_rounds_to_the_others(autojump_clock, tmp_path):
    cluster = cluster_of(tmp_path, [60, 60, 60])
    host, _, slow = cluster.devices
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices)
        await cluster.stop(slow)
        await trio.sleep(200)
        await cluster.start(slow)
        await more_sums([host], within_s=200)
        assert host.status()["rounds"] == group_of(host)["sums"]


@pytest.mark.parametrize("reason", ["no_rows", "fails"])
@pytest.mark.parametrize("has_trained", [False, True])
async def test_all_members_say_at_once_why_their_group_waits(
    autojump_clock, tmp_path, reason, has_trained
):
    cluster = cluster_of(tmp_path, [60, 60, 60])
    devices = host, _, faulty = cluster.devices
    async with cluster.open():
        await cluster.start()
        if has_trained:
            await form_groups(cluster, devices)
        client_of(faulty).rows = 5 if reason == "no_rows" else "a wrong value"
        if not has_trained:
            await host.running.take_release(cluster.grouping(1, devices))
        await waits_for(devices, {faulty.name: reason}, within_s=15)
        await until(lambda: host.status()["state"] != "training", within_s=5)
        assert "25" not in group_problem(host.running.context.progress.group)
        client_of(faulty).rows = 60
        await more_sums(devices, within_s=200)
        assert {group_of(each)["state"] for each in devices} == {"training"}


async def test_a_lone_node_with_rounds_ends_with_the_reason(autojump_clock, tmp_path):
    cluster = cluster_of(tmp_path, [60], rounds=2)
    with pytest.RaisesGroup(
        pytest.RaisesExc(TrainingFailed, match="needs at least 3 devices"), flatten_subgroups=True
    ):
        async with cluster.open():
            await cluster.start()
            await trio.sleep(100)


def test_the_signed_agreement_has_the_protection_and_the_statistics():
    secure, plain = manifest_of(), manifest_of(is_secure=False)
    assert decode_manifest(secure.body).has_groups
    assert secure.parameters > plain.parameters
    assert b"summed" not in plain.body
    assert b"secure" not in plain.body


def test_an_invitation_says_that_the_groups_form_by_themselves(tmp_path):
    assert read_terms(Operator.create(tmp_path / "cluster", manifest_of())).forms_groups


def test_the_largest_model_fits_into_the_calls():
    spec = ArraySpec(name="w", shape=(APP_PARAMETERS_MAX,))
    manifest = attrs.evolve(manifest_of(), arrays=(spec,), start=None)
    terms = terms_of(manifest)
    call = GroupBegin(model=terms.encode_model(terms.initial + 1))
    assert len(encode(call)) <= frame_max(manifest.parameters)
    assert np.allclose(terms.decode_model(call.model), 1)


def test_no_vector_gives_a_negative_variance():
    layout = manifest_of().layout
    arrays = layout.join(np.full(layout.size, -3, np.float32), layout.local())
    assert (arrays[3] == 9).all()


def test_first_weights_are_not_the_result_of_a_training(tmp_path, monkeypatch):
    (tmp_path / "only_fit.py").write_text(
        "import numpy as np\n"
        "class Client:\n"
        "    def fit(self, arrays, config): return [np.full(3, 36.6)], 20, {}\n"
        "    def evaluate(self, arrays, config): return 0.0, 20, {}\n"
    )
    monkeypatch.chdir(tmp_path)
    app = AppSpec(numpy_client="only_fit:Client")
    assert app.manifest("lab", 0, ClusterSpec(), set()).initial()[0] > 36
    with pytest.raises(ConfigError, match="--arrays"):
        app.manifest("lab", 0, ClusterSpec(secure_aggregation=True), set())


MASKED = """
import numpy as np
from flwr.client import NumPyClient, mod
from flwr.clientapp import ClientApp

class Client(NumPyClient):
    def get_parameters(self, config):
        return [np.ones(8, "float32")]
    def fit(self, parameters, config):
        return [parameters[0] / 2], 100, {}

seen = []
def noting(message, context, call_next):
    seen.append(message.metadata.message_type)
    return call_next(message, context)

app = ClientApp(client_fn=lambda context: Client().to_client(), mods=[noting, %s, noting])
"""
WORKFLOW = """
import numpy as np
from flwr.common import ndarrays_to_parameters
from flwr.server import LegacyContext, ServerApp
from flwr.server.strategy import FedAvg
from flwr.server.workflow import DefaultWorkflow, SecAggPlusWorkflow

app = ServerApp()

@app.main()
def main(grid, context):
    strategy = FedAvg(initial_parameters=ndarrays_to_parameters([np.full(8, 4, "float32")]))
    DefaultWorkflow(SecAggPlusWorkflow(3, 2))(grid, LegacyContext(context, strategy=strategy))
"""


@pytest.mark.parametrize("name", ["plus", "older", "hidden"])
def test_groups_replace_flowers_secure_aggregation(flwr, tmp_path, monkeypatch, name):
    mods = {
        "plus": "mod.secaggplus_mod",
        "older": "mod.secagg_mod",
        "hidden": "getattr(mod, 'secaggplus' + '_mod')",
    }
    (tmp_path / f"masked_{name}.py").write_text(MASKED % mods[name])
    monkeypatch.chdir(tmp_path)
    source = f"masked_{name}:app"
    app = AppSpec(flower=source)
    manifest = app.manifest("lab", 0, ClusterSpec(secure_aggregation=name == "hidden"), set())
    assert manifest.has_groups
    assert name == "hidden" or "a sum may cover only 3 devices" in app.notes()[0]
    learner = make_learner(manifest, source, NodeContext(0, {}, {}))
    assert (learner.fit(manifest.initial(), np.zeros(8, "f4")).parameters == 0.5).all()
    assert __import__(f"masked_{name}").seen.count("train") == 4  # two mods in two trainings
    unprotected = attrs.evolve(manifest, secure_aggregation=False)
    with pytest.raises(ConfigError, match=r"uses secagg\w*_mod, but cluster lab is without"):
        make_learner(unprotected, source, NodeContext(0, {}, {}))


@pytest.mark.parametrize("command", ["swarm 3", "cluster create lab"])
def test_a_conflict_follows_the_note_on_the_mod_that_causes_it(tmp_path, command):
    (tmp_path / "guarded.py").write_text(
        "from numpy_app import client_fn\nMODS = ['secaggplus_mod']\n"
    )
    words = f"{command} --numpy-client guarded:client_fn --trust open"
    done = run_gossipfl(words, tmp_path)
    note, conflict = done.stderr.split("\n", 1)
    assert "secure aggregation replaces secaggplus_mod" in note
    assert "--secure-aggregation cannot be combined with --trust open" in conflict


@pytest.mark.long
@pytest.mark.parametrize(
    ("rows", "reason"), [("5", "waits for node-2 (no rows)"), ("1 / 0", "ZeroDivisionError")]
)
def test_a_swarm_without_a_round_fails_with_the_reason(tmp_path, rows, reason):
    (tmp_path / "lacking.py").write_text(
        "import numpy_app\n"
        "class Client(numpy_app.Client):\n"
        "    def __init__(self, context):\n"
        "        self.number = context.node_config['partition-id']\n"
        "        super().__init__(self.number, 3)\n"
        "    def fit(self, arrays, config):\n"
        f"        return arrays, {rows} if self.number == 2 else 100, {{}}\n"
    )
    done = run_gossipfl("swarm 3 --numpy-client lacking:Client --secure-aggregation", tmp_path)
    assert done.returncode == 1
    assert "no node has made a round" in done.stderr.splitlines()[-1]
    assert reason in done.stderr.splitlines()[-1]
    assert "learning rate" not in done.stdout + done.stderr


def run_gossipfl(words, folder):
    paths = {"PYTHONPATH": str(Path(__file__).with_name("examples")), "HOME": str(folder)}
    command = [sys.executable, "-m", "gossipfl", *words.split()]
    return subprocess.run(
        command, capture_output=True, text=True, check=False, cwd=folder, env=os.environ | paths
    )


def test_a_workflow_gives_the_first_weights(flwr, tmp_path, monkeypatch):
    (tmp_path / "ward_client.py").write_text(MASKED % "noting")
    (tmp_path / "ward_server.py").write_text(WORKFLOW)
    (tmp_path / "pyproject.toml").write_text(
        '[tool.flwr.app.components]\nserverapp = "ward_server:app"\nclientapp = "ward_client:app"\n'
    )
    monkeypatch.chdir(tmp_path)
    manifest = AppSpec(flower="ward_client:app").manifest("lab", 0, ClusterSpec(), set())
    assert manifest.has_groups
    assert (manifest.initial() == 4).all()
