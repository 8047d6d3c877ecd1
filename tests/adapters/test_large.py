"""First weights, frozen arrays, running statistics and long vectors.

Clusters are steady where tests wait for a fixed time, in which 400 quick rounds cost too much.
"""

import shutil

import numpy as np
import pytest
import trio
from attrs import evolve

import gossipfl
from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.frameworks import make_learner
from gossipfl.adapters.learner import read_snapshot
from gossipfl.adapters.spec import AppSpec
from gossipfl.cluster.draft import Draft
from gossipfl.cluster.manifest import decode_manifest
from gossipfl.cluster.pieces import PIECE_BYTES
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, TrainingFailed
from gossipfl.jobs.apps import needs
from gossipfl.jobs.apps.preparing import prepare_large
from gossipfl.jobs.job import Job
from gossipfl.jobs.undefined import NoLearner
from gossipfl.operator.first_node.founding import open_alone
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.weights_file import WeightsFile, write_weights
from gossipfl.tasks.spec import ClusterSpec
from tests.compatibility.fifth_release import first_event, status_when
from tests.compatibility.nodes import LOCAL, running
from tests.compatibility.test_seventh_release import output_of
from tests.simulation.cluster import SteadyCluster

APP = "large_app:Client"
pytestmark = pytest.mark.usefixtures("examples")


def agree(*settings: str):
    return AppSpec(numpy_client=APP, run_config=settings).manifest("lab", 0, ClusterSpec(), set())


def learner(manifest, **settings):
    return make_learner(manifest, APP, NodeContext(0, {}, settings))


def test_a_body_that_training_leaves_alone_is_outside_the_vector_and_the_checkpoints():
    manifest = agree()
    assert manifest.parameters == 5
    assert decode_manifest(manifest.body) == manifest
    assert len(learner(manifest).snapshot()) < 200_000
    body, *_ = manifest.layout.join(manifest.initial(), manifest.layout.local())
    assert np.array_equal(body, np.random.default_rng(0).random(1_100_000, np.float32))
    with pytest.raises(TrainingFailed, match="array 0, which is frozen"):
        learner(manifest, tunes=True)


@pytest.mark.parametrize(("pretrained", "missing"), [("true", 1), ("false", 10)])
def test_a_device_lacks_only_the_pieces_that_its_app_does_not_make(tmp_path, pretrained, missing):
    manifest = agree()
    (device,) = SteadyCluster(tmp_path, [None], manifest=manifest).devices
    state = Home(tmp_path / "state").path
    config = NodeConfig(state=state, numpy_client=APP, run_config=[f"pretrained={pretrained}"])

    async def prepare():
        return prepare_large(config, manifest, device.credentials(), Observer())

    assert len(trio.run(prepare).missing) == missing


class WithWeights(SteadyCluster):
    def _context(self, device, *others):
        weights = WeightsFile(device.directory, self.manifest)
        return evolve(super()._context(device, *others), weights=weights)


async def test_a_download_refuses_a_wrong_piece_and_resumes(autojump_clock, tmp_path):
    manifest = agree()
    waiting = Job(Draft.of("lab", {}), learner=NoLearner())
    cluster = WithWeights(tmp_path, [learner(manifest), waiting], manifest=manifest)
    member, new = cluster.devices
    write_weights(member.directory, manifest)
    file = member.directory / manifest.weights_file
    whole = file.read_bytes()
    async with cluster.open():
        await cluster.start(member)
        file.write_bytes(whole[: 4 * PIECE_BYTES].ljust(len(whole), b"\0"))
        await cluster.start(new)
        await trio.sleep(5)
        assert any("has not signed" in event.get("reason", "") for event in new.events)
        await cluster.kill(new)
        file.write_bytes(whole)
        await cluster.start(new)
        await trio.sleep(10)
    (fetched,) = (event for event in new.events if event["event"] == "weights.fetched")
    assert fetched["bytes"] == len(whole) - 4 * PIECE_BYTES
    assert (new.directory / file.name).read_bytes() == whole


async def test_a_node_without_rows_gets_the_weighted_statistics(autojump_clock, tmp_path):
    manifest = agree("size=3")
    learners = [learner(manifest, rows=rows, goal=goal) for rows, goal in ((1, 1), (3, 5), (0, 9))]
    async with SteadyCluster(tmp_path, learners, manifest=manifest).open() as cluster:
        await cluster.start()
        await trio.sleep(20)
    assert [set(each.statistics()) for each in learners] == [{1, 2}, {5, 2}, {4, 2}]
    for each in learners:  # those with rows train with their own, but export the mean
        (mean, *_), _ = read_snapshot(manifest.layout, each.snapshot())
        assert set(mean) == {4}
    good = learners[0].statistics()
    for values in (-good, good[1:], np.r_[good, 1], good * np.nan):
        assert not learners[2].are_statistics(values)


@pytest.mark.parametrize(("scheme", "goal"), [("anchored", 3000), ("plain", 1e6)])
async def test_large_weights_spread_and_survive_a_restart(autojump_clock, tmp_path, scheme, goal):
    manifest = evolve(agree("size=3"), scheme=scheme)
    learners = [learner(manifest, rows=rows, goal=goal) for rows in (10, 0)]
    async with SteadyCluster(tmp_path, learners, manifest=manifest).open() as cluster:
        for device in cluster.devices:
            await cluster.start(device)
            await trio.sleep(60)
        await cluster.stop()
        await cluster.start()
        for device in cluster.devices:
            assert device.readings.evaluate(device.agent.mixer.replica.average).loss < 0.1
            assert not device.count("exchange.refused")


def test_a_device_without_room_is_refused_with_the_numbers(tmp_path, monkeypatch):
    manifest = agree("tunes=true")
    config = NodeConfig(state=tmp_path / "state")
    needed = needs.needs_of(manifest)
    monkeypatch.setattr(needs, "memory_bytes", lambda: needed.memory + 2 * needed.link)
    with pytest.raises(ConfigError, match="add --view 2 --view-max 2"):
        needs.check_room(config, manifest)
    config = evolve(config, view=2, view_max=2)
    needs.check_room(config, manifest)
    monkeypatch.setattr(Home, "free_bytes", lambda _: 5_000_000)
    with pytest.raises(ConfigError, match=r"31 MB on the disk\. .* has 5 MB free"):
        needs.check_room(config, manifest)


@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        ({"numpy_client": "large_app:Trees"}, "trees such as XGBoost's have no mean"),
        ({"run_config": ["size=3", "goal=text"]}, "training failed"),
        ({"require": ["secure-aggregation"]}, "add --secure-aggregation"),
    ],
)
def test_a_first_node_that_cannot_work_leaves_no_cluster(tmp_path, monkeypatch, settings, reason):
    monkeypatch.setenv("HOME", str(tmp_path))
    with pytest.raises((ConfigError, TrainingFailed), match=reason):
        open_alone(NodeConfig(state=tmp_path / "state", **{"numpy_client": APP, **settings}))
    assert not list(tmp_path.rglob("authority.key"))


@pytest.mark.long
def test_a_large_app_founds_invites_restarts_and_is_restored(examples, tmp_path_factory):
    first, second, spare = homes = [tmp_path_factory.mktemp("h") for _ in range(3)]
    for home in homes:
        shutil.copy(examples / "large_app.py", home)
        (home / "phrase").write_text("a passphrase for this test")
        (home / "phrase").chmod(0o600)
    node = "node", "--state", "s", "--listen", "127.0.0.1:0", *LOCAL, "--numpy-client", APP
    node += "--run-config", "tunes=true pretrained=false"
    follower = *node, "--run-config", "rows=0"
    backup = str(first / "backup"), "--passphrase-file", "phrase"
    with running(first, *node) as founder:
        assert "MB of memory" in first_event(founder, "app.large")["needs"]
        first_event(founder, "node.ready")
        invitation = max(output_of(first, "cluster", "invite").split(), key=len)
        with running(second, *follower, "--join", invitation) as member:
            assert first_event(member, "weights.fetched")["bytes"] > 4_400_000
            status_when(member, second / "s", lambda x: (x.get("validation_loss") or 1) < 0.1)
            theirs, ours = (gossipfl.load_arrays(state=x / "s")["0"] for x in (first, second))
        output_of(first, "cluster", "backup", *backup)
    assert np.array_equal(ours[100:], theirs[100:])
    assert ours[:100].min() > 2
    assert (second / "s/admission.join").stat().st_size < 5000
    with running(second, *follower) as member:
        assert first_event(member, "round")["validation_loss"] < 0.3
        peer = "--peer", first_event(member, "node.ready")["address"]
        output_of(spare, "cluster", "restore", *backup, "--no-mdns", *peer)
        with running(spare, *node, *peer) as successor:
            first_event(successor, "exchange.first")
    assert "weights.fetched" not in [event["event"] for event in successor.events()]
