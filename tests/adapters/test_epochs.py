"""Apps learn as with FedAvg. Clusters have the defaults, and epochs take virtual time."""

import numpy as np
import pytest
import trio

from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.frameworks import make_learner
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.fleet.vitals import Trouble
from gossipfl.learning.divergence import USELESS, has_collapsed, has_lost_all, is_useless
from gossipfl.learning.learner import Evaluation
from gossipfl.monitoring.machines.troubles import find_troubles
from gossipfl.protocol.gossip.health import AppHealth
from gossipfl.protocol.gossip.link import Side
from gossipfl.protocol.gossip.replica import Replica
from tests.adapters.examples.epochs_app import LAW, fedavg_loss, loss_of
from tests.adapters.found_arrays import find_arrays
from tests.simulation.cluster import Cluster
from tests.simulation.device import Device

SOURCE = "epochs_app:Client"
pytestmark = pytest.mark.usefixtures("examples")


def contexts(**config) -> list[NodeContext]:
    return [NodeContext(number, {"partition-id": number}, config) for number in range(4)]


def make_cluster(
    path, epochs_s=(1.0, 1.1, 1.2, 0.9), trust="closed", settle_s=1.0, **config
) -> Cluster:
    arrays = find_arrays("numpy-client", SOURCE, None, contexts()[0])
    manifest = ForeignManifest(cluster="lab", framework="numpy-client", arrays=arrays, trust=trust)
    learners = [make_learner(manifest, SOURCE, context) for context in contexts(**config)]
    cluster = Cluster(path, learners, manifest=manifest, settle_s=settle_s)
    for device, epoch_s in zip(cluster.devices, epochs_s, strict=True):
        device.fit_s = epoch_s
    return cluster


async def run_rounds(device: Device, rounds: int) -> None:
    replica = device.agent.mixer.replica
    last = replica.rounds + rounds
    deadline_s = trio.current_time() + 60 * rounds
    while replica.rounds < last:
        assert trio.current_time() < deadline_s
        await trio.sleep(0.1)


def scores(loss, accuracy) -> Evaluation:
    return Evaluation(loss=loss, accuracy=accuracy, error=None, samples=100)


def worst_loss(devices) -> float:
    return max(loss_of(each.agent.mixer.replica.average.reshape(LAW.shape)) for each in devices)


@pytest.mark.parametrize(
    "config", [{}, {"rate": 0.005}, {"skewed": True}], ids=["long", "short", "skewed"]
)
async def test_twenty_epochs_reach_the_loss_of_fedavg_with_far_fewer_bytes(
    autojump_clock, tmp_path, config
):
    async with make_cluster(tmp_path, **config).open() as cluster:
        await cluster.start()
        await run_rounds(cluster.devices[1], 20)
        assert worst_loss(cluster.devices) < 1.1 * fedavg_loss(contexts(**config), 20)
        sent = np.mean([device.status()["sent_bytes"] for device in cluster.devices])
    assert sent < 0.25 * 20 * 2 * 4 * LAW.size


@pytest.mark.long
@pytest.mark.parametrize("epochs_s", [(10, 1, 1, 1), (10, 10, 10, 1)], ids=["one", "most"])
async def test_slow_devices_teach_their_rows_and_delay_no_other(autojump_clock, tmp_path, epochs_s):
    async with make_cluster(tmp_path, epochs_s, skewed=True).open() as cluster:
        await cluster.start()
        await run_rounds(cluster.devices[0], 8)
        assert worst_loss(cluster.devices) < 1.1 * fedavg_loss(contexts(skewed=True), 8)
        assert cluster.devices[3].status()["rounds"] > 50


@pytest.mark.long
async def test_equal_devices_fall_into_step_and_then_lose_no_time(autojump_clock, tmp_path):
    async with make_cluster(tmp_path, (20, 20, 20, 20)).open() as cluster:
        for device in cluster.devices:
            await cluster.start(device)
            await trio.sleep(5)
        await run_rounds(cluster.devices[0], 16)
        await trio.sleep(3)
        before = np.array([device.status()["rounds"] for device in cluster.devices])
        for seconds, rounds in (14, 0), (7, 1):
            await trio.sleep(seconds)
            assert [device.status()["rounds"] for device in cluster.devices] == [*before + rounds]


async def test_starved_nodes_still_average_each_epoch_with_all_neighbours(autojump_clock, tmp_path):
    cluster = make_cluster(tmp_path)
    for device in cluster.devices:
        device.disk_s = 3  # each answer waits for it
    async with cluster.open():
        await cluster.start()
        await run_rounds(cluster.devices[0], 8)
        for mixer in (device.agent.mixer for device in cluster.devices):
            assert mixer.latencies.statistics()["samples"] > 2.5 * mixer.replica.rounds
        assert worst_loss(cluster.devices) < 1.2 * fedavg_loss(contexts(), 8)


async def test_a_new_node_does_not_train_alone_while_it_settles(autojump_clock, tmp_path):
    async with make_cluster(tmp_path, settle_s=30).open() as cluster:
        early, late, *_ = cluster.devices
        await cluster.start(early)
        await trio.sleep(15)
        assert not early.status()["rounds"]
        await cluster.start(late)
        await trio.sleep(10)
        assert early.status()["rounds"]


async def test_a_model_that_stays_or_ends_untrained_is_reported(autojump_clock, tmp_path):
    async with make_cluster(tmp_path, rate=0).open() as cluster:
        first, ending, *_ = cluster.devices
        await cluster.start(first, ending)
        await run_rounds(ending, 2)
        assert not ending.status()["trouble"]
        ending.agent.answers()["finish"]()
        await run_rounds(first, 11)
        assert first.status()["trouble"] == ending.status()["trouble"] == USELESS
        assert find_troubles(first.running.context, 0) == Trouble.USELESS
        assert not first.agent.answers()["rounds"]()["fails"]
        first.readings._model._client.rate = 0.15
        await run_rounds(first, 3)
        assert not first.status()["trouble"]
        assert first.count("training.useless") == 1


@pytest.mark.parametrize(
    ("initial", "present", "is_chance"),
    [
        pytest.param((2.3, 0.1), (2.31, 0.088), True, id="dead"),
        pytest.param((5.0, 0.07), (2.3, 0.15), True, id="always the most frequent class"),
        pytest.param((0.7, 0.48), (0.69, 0.55), True, id="two classes"),
        pytest.param((2.3, 0.1), (2.5, 0.35), False, id="a hard task"),
        pytest.param((0.2, 0.93), (0.2, 0.93), False, id="pretrained"),
        pytest.param((-1.0, None), (-1.1, None), False, id="negative"),
    ],
)
def test_only_a_model_that_guesses_is_useless(initial, present, is_chance):
    assert is_useless(scores(*present), scores(*initial)) == is_chance


async def test_weights_that_exchanges_cannot_carry_are_reported(autojump_clock, tmp_path):
    async with make_cluster(tmp_path, unit=1e7).open() as cluster:
        await cluster.start()
        await run_rounds(cluster.devices[0], 7)
        assert "--scheme plain" in cluster.devices[0].status()["trouble"]


@pytest.mark.long
async def test_a_lost_part_of_the_control_variate_leaves_no_drift(autojump_clock, tmp_path):
    async with make_cluster(tmp_path).open() as cluster:
        await cluster.start()
        await run_rounds(cluster.devices[0], 5)
        cluster.devices[0].agent.mixer.replica.control += 0.1
        await run_rounds(cluster.devices[0], 140)
        assert worst_loss(cluster.devices) < 1.2 * fedavg_loss(contexts(), 20)


def test_only_the_first_request_of_a_link_leaves_the_control_variate_alone():
    health = AppHealth(lambda: True)
    replica = Replica(np.zeros(3, "f4"), samples=9, step_size=1, activity=1)
    sides = [health.claim(replica, link, Side(9, 100, b"x")) for link in (b"a", b"a", b"b")]
    assert [side.activity for side in sides] == [0, 100, 0]


async def test_a_loss_that_unlike_rows_of_others_raise_is_no_divergence(autojump_clock, tmp_path):
    async with make_cluster(tmp_path).open() as cluster:
        first, *others = cluster.devices
        for device in others:
            device.readings._model._client.unit = -1
        await cluster.start(first)
        await run_rounds(first, 5)
        await cluster.start(*others)
        await run_rounds(first, 20)
        assert worst_loss([first]) > loss_of(0 * LAW)
        assert not first.count("training.diverged")


async def test_an_open_cluster_learns_too(autojump_clock, tmp_path):
    async with make_cluster(tmp_path, trust="open").open() as cluster:
        await cluster.start()
        await run_rounds(cluster.devices[1], 20)
        assert worst_loss(cluster.devices) < 1.25 * fedavg_loss(contexts(), 20)


async def test_a_new_node_takes_over_the_model_and_does_not_set_it_back(autojump_clock, tmp_path):
    async with make_cluster(tmp_path, rate=0.01).open() as cluster:
        new, *old = cluster.devices
        await cluster.start(*old)
        await run_rounds(old[0], 25)
        before = worst_loss(old)
        await cluster.start(new)
        for _ in range(5):
            await run_rounds(new, 1)
            assert worst_loss(old) < 1.1 * before
        assert worst_loss([new]) < 1.1 * before


@pytest.mark.long
async def test_a_cluster_that_diverges_says_so_and_keeps_its_best_model(autojump_clock, tmp_path):
    async with make_cluster(tmp_path).open() as cluster:
        first = cluster.devices[0]
        clients = [device.readings._model._client for device in cluster.devices]
        await cluster.start()
        await run_rounds(first, 8)
        before = worst_loss(cluster.devices)
        for client in clients:
            client.rate = 0.65
        await run_rounds(first, 11)
        assert worst_loss(cluster.devices) <= before * 1.05
        assert "with a lower learning rate" in first.status()["trouble"]
        for client in clients:
            client.rate = 0.15
        while first.status()["trouble"]:
            assert first.status()["rounds"] < 150
            await run_rounds(first, 10)
        assert worst_loss([first]) < 2 * before
        assert [device.count("training.diverged") for device in cluster.devices] == [1] * 4


@pytest.mark.parametrize(
    ("initial", "best", "present", "has_diverged"),
    [
        pytest.param((2.3, 0.1), 0.3, (2.29, 0.11), True, id="collapsed"),
        pytest.param((2.3, 0.1), 0.9, (2.8, 0.6), False, id="overfitted"),
        pytest.param((1.0, None), 0.01, (0.1, None), False, id="set back"),
        pytest.param((0.2, None), 0.19, (0.25, None), False, id="pretrained"),
        pytest.param((-1.0, None), -5.0, (3.0, None), True, id="negative"),
    ],
)
def test_only_a_model_that_has_lost_all_has_diverged(initial, best, present, has_diverged):
    assert has_lost_all(scores(*present), scores(*initial), best) == has_diverged


@pytest.mark.parametrize(
    ("initial", "best", "accuracy", "is_confirmed"),
    [
        pytest.param((2.3, 0.1), (1.3, 0.89), 0.1, True, id="before the loss has halved"),
        pytest.param((0.7, 0.5), (0.1, 0.97), 0.5, True, id="two classes"),
        pytest.param((0.2, 0.93), (0.19, 0.94), 0.85, False, id="pretrained, set back"),
        pytest.param((0.2, 0.93), (0.19, 0.94), 0.1, True, id="pretrained, ruined"),
        pytest.param((1.0, None), (0.1, None), None, False, id="no accuracy"),
    ],
)
def test_the_accuracy_confirms_a_divergence(initial, best, accuracy, is_confirmed):
    assert has_collapsed(scores(99, accuracy), scores(*initial), scores(*best)) == is_confirmed
