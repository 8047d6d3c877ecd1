"""Releases in whole meshes: all adopt a good one; a bad one ends in its first slice.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

import sqlite3
from contextlib import closing
from typing import Final

import attrs
import numpy as np
import pytest
import trio
from numpy.typing import NDArray

from gossipfl.cluster.releases.envelope import decode_file
from gossipfl.cluster.releases.publishing import Plan
from gossipfl.common.arrays import pack_floats
from gossipfl.errors import Untrusted
from gossipfl.learning.learner import Evaluation, Fit
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.protocol.wire.messages import encode
from gossipfl.protocol.wire.releases import ReleaseUpdate
from gossipfl.runtime.state.saved import Kept
from tests.simulation.cluster import Cluster, SteadyCluster, until
from tests.simulation.device import Device
from tests.simulation.insider import Insider, read_to_end
from tests.simulation.readings import clouds

NODES: Final = 8
PLAN: Final = Plan(stages=(0.25, 0.5, 1.0), judge_s=5, tolerance=50)
# Weights of x and y for each class, then the two biases.
GOOD: Final = np.array([-3, -2, 3, 2, 0, 0], np.float32)
BAD: Final = -GOOD


def mesh(path, rng, **settings) -> Cluster:
    readings = [clouds(rng, 80) for _ in range(NODES)]
    return SteadyCluster(path, readings, **({"validation": 0.5} | settings))


def released(device: Device) -> dict:
    return device.status()["release"] or {"phase": "none"}


def phases(cluster: Cluster) -> set[str]:
    return {released(device)["phase"] for device in cluster.devices if device.agent is not None}


async def learn(cluster: Cluster) -> None:
    """Start the cluster and wait until every node has an accuracy that a bad release could
    lower.
    """
    await cluster.start()
    await until(lambda: all(accuracy(d) > 0.8 for d in cluster.devices), within_s=120)


def accuracy(device: Device) -> float:
    return device.status()["accuracy"] or 0.0


def users(cluster: Cluster) -> list[Device]:
    return [device for device in cluster.devices if released(device).get("used")]


async def test_a_good_release_reaches_all_slice_by_slice(autojump_clock, tmp_path, rng):
    cluster = mesh(tmp_path, rng)
    async with cluster.open():
        await learn(cluster)
        await cluster.devices[3].running.take_release(cluster.release(1, GOOD, PLAN))
        await until(lambda: len(users(cluster)) >= 2, within_s=30)
        for device in users(cluster):
            assert released(device)["slice"] == 1
            np.testing.assert_array_equal(device.average(), GOOD)
            assert not np.array_equal(device.parameters(), GOOD)
        await until(lambda: phases(cluster) == {"adopted"}, within_s=120)
        assert all(d.count("release.stage_passed") == 3 for d in cluster.devices)
        # With six parameters control variates may push for a while, see ARCHITECTURE.
        await until(lambda: all(accuracy(d) > 0.8 for d in cluster.devices), within_s=200)


async def test_a_bad_release_stops_at_its_first_slice(autojump_clock, tmp_path, rng):
    cluster = mesh(tmp_path, rng)
    async with cluster.open():
        await learn(cluster)
        await cluster.devices[0].running.take_release(cluster.release(1, BAD, PLAN))
        await until(lambda: phases(cluster) == {"rolled-back"}, within_s=60)
        tried = [d for d in cluster.devices if d.count("release.trying")]
        assert 1 <= len(tried) <= 2
        assert all(accuracy(device) > 0.8 for device in cluster.devices)
        assert not any(d.count("release.adopted") for d in cluster.devices)
        stage = released(cluster.devices[5])["stages"][0]
        assert set(stage["worse"]) <= {device.name for device in tried}
        assert stage["median_change"] < -0.3


async def test_a_restart_keeps_a_passed_release_that_the_next_one_has_replaced(
    autojump_clock, tmp_path
):
    cluster = idle_mesh(tmp_path)
    async with cluster.open():
        await cluster.start()
        await cluster.devices[0].running.take_release(cluster.release(1, GOOD, QUICK))
        await until(lambda: "passed" in phases(cluster), within_s=60)
        slow = next(device for device in cluster.devices if released(device)["phase"] == "passed")
        await slow.running.take_release(cluster.release(2, BAD, ENDLESS))
        await cluster.stop(slow)
        assert not slow.count("release.adopted")
        await cluster.start(slow)
        await until(lambda: in_use(cluster) == {1}, within_s=60)


@pytest.mark.parametrize("was_off", [True, False])
async def test_a_restart_keeps_a_take_back_that_the_next_release_has_replaced(
    autojump_clock, tmp_path, was_off
):
    cluster = idle_mesh(tmp_path)
    first, *_, last = cluster.devices
    async with cluster.open():
        await cluster.start()
        await first.running.take_release(cluster.release(1, GOOD, QUICK))
        await until(lambda: in_use(cluster) == {1}, within_s=60)
        if was_off:
            await cluster.stop(last)
        receiver = first if was_off else last
        await receiver.running.take_release(cluster.withdrawal(2, 1))
        await receiver.running.take_release(cluster.release(3, BAD, ENDLESS))
        if not was_off:
            await cluster.stop(last)
        await trio.sleep(30)
        await cluster.start(last)
        await until(lambda: in_use(cluster) == {None}, within_s=60)


async def test_a_release_completes_despite_restarts_and_absent_nodes(autojump_clock, tmp_path, rng):
    cluster = mesh(tmp_path, rng)
    late, *others = cluster.devices
    async with cluster.open():
        await learn(cluster)
        await cluster.stop(late)
        await others[0].running.take_release(cluster.release(1, GOOD, PLAN))
        await until(lambda: "trying" in phases(cluster), within_s=30)
        await cluster.kill(others[0])
        await cluster.kill(others[1])
        await cluster.start(others[0], others[1])
        await cluster.start(late)
        await until(lambda: phases(cluster) == {"adopted"}, within_s=200)
        await cluster.kill(others[2])
        await cluster.start(others[2])
        assert released(others[2])["phase"] == "adopted"
        await trio.sleep(30)
        assert [device.count("release.adopted") for device in cluster.devices] == [1] * NODES
        await until(lambda: all(accuracy(d) > 0.8 for d in cluster.devices), within_s=60)


@attrs.define
class IdleLearner:
    """A learner that never changes a model, so that only gossip and releases do."""

    samples: int
    size: int = len(GOOD)
    step_size: float = 0.0

    def fit(self, parameters, correction) -> Fit:
        return Fit(parameters=parameters.copy(), loss=0.0, steps=1)

    def evaluate(self, parameters) -> Evaluation:
        return Evaluation(loss=1.0, accuracy=None, error=None, samples=10)

    def complete(self, parameters) -> NDArray[np.float32]:
        return parameters

    def snapshot(self) -> bytes:
        return b""

    def restore(self, snapshot: bytes) -> None:
        pass


async def test_a_trial_changes_no_gossiped_model(autojump_clock, tmp_path):
    cluster = SteadyCluster(tmp_path, [IdleLearner(10) for _ in range(NODES)])
    initial = cluster.manifest.initial()
    async with cluster.open():
        await cluster.start()
        long = attrs.evolve(PLAN, judge_s=100)
        await cluster.devices[0].running.take_release(cluster.release(1, GOOD, long))
        await until(lambda: len(users(cluster)) == 2, within_s=20)
        await trio.sleep(20)
        for device in cluster.devices:
            used = device in users(cluster)
            np.testing.assert_array_equal(device.average(), GOOD if used else initial)
            np.testing.assert_array_equal(device.parameters(), initial)
            assert device.status()["exchanges"] > 10


async def test_the_weighted_mean_equals_the_release_despite_late_adoption(
    autojump_clock, tmp_path, rng
):
    """The nodes have different weights and gossip all the time."""
    cluster = SteadyCluster(tmp_path, [IdleLearner(10 * (i + 1)) for i in range(NODES)])
    async with cluster.open():
        await cluster.start()
        quick = attrs.evolve(PLAN, judge_s=1)
        await cluster.devices[0].running.take_release(cluster.release(1, GOOD, quick))
        await until(lambda: "adopted" in phases(cluster), within_s=60)
        assert len(phases(cluster)) > 1
        await until(lambda: phases(cluster) == {"adopted"}, within_s=30)
        await trio.sleep(10)
        weights = [device.status()["samples"] for device in cluster.devices]
        models = [device.parameters().astype("f8") for device in cluster.devices]
        np.testing.assert_allclose(np.average(models, 0, weights), GOOD, atol=1e-5)
        assert all(device.status()["exchanges"] > 20 for device in cluster.devices)


async def test_a_release_can_be_withdrawn_after_all_have_adopted_it(autojump_clock, tmp_path, rng):
    """No node trains meanwhile, so the models return to the initial one exactly."""
    cluster = SteadyCluster(tmp_path, [IdleLearner(10 * (i + 1)) for i in range(NODES)])
    weights = [device.readings.samples for device in cluster.devices]

    def mean() -> NDArray[np.float64]:
        models = [device.parameters().astype("f8") for device in cluster.devices]
        return np.average(models, 0, weights)

    async with cluster.open():
        await cluster.start()
        quick = attrs.evolve(PLAN, judge_s=1)
        await cluster.devices[0].running.take_release(cluster.release(1, GOOD, quick))
        await until(lambda: phases(cluster) == {"adopted"}, within_s=120)
        # An exchange that is open during the adoption changes one end first and the other one
        # later.
        await until(lambda: np.allclose(mean(), GOOD, rtol=0, atol=1e-5), within_s=60)
        await cluster.devices[7].running.take_release(cluster.withdrawal(2, 1))
        await until(lambda: phases(cluster) == {"withdrawn"}, within_s=60)
        await until(lambda: not any(released(d)["adopted"] for d in cluster.devices), within_s=60)
        initial = cluster.manifest.initial()
        await until(lambda: np.allclose(mean(), initial, rtol=0, atol=1e-5), within_s=60)


def idle_mesh(path) -> Cluster:
    return SteadyCluster(path, [IdleLearner(10 * (i + 1)) for i in range(4)])


def in_use(cluster: Cluster) -> set[int | None]:
    return {released(device).get("adopted") for device in cluster.devices}


def has_mean(cluster: Cluster, model: NDArray[np.float32]) -> bool:
    weights = [device.readings.samples for device in cluster.devices]
    models = [device.parameters().astype("f8") for device in cluster.devices]
    return np.allclose(np.average(models, 0, weights), model, rtol=0, atol=1e-5)


QUICK: Final = Plan(stages=(0.5, 1.0), judge_s=1, tolerance=50)
ENDLESS: Final = attrs.evolve(QUICK, judge_s=10_000)


async def test_each_take_back_returns_to_the_release_before_it(autojump_clock, tmp_path):
    cluster = idle_mesh(tmp_path)
    first = cluster.devices[0]
    async with cluster.open():
        await cluster.start()
        for number in (1, 2):
            await first.running.take_release(cluster.release(number, number * GOOD, QUICK))
            await until(lambda number=number: in_use(cluster) == {number}, within_s=60)
        await cluster.stop(first)
        await cluster.start(first)
        await first.running.take_release(cluster.withdrawal(3, 2))
        await until(lambda: in_use(cluster) == {1} and has_mean(cluster, GOOD), within_s=60)
        await first.running.take_release(cluster.withdrawal(4, 1))
        initial = cluster.manifest.initial()
        await until(lambda: in_use(cluster) == {None} and has_mean(cluster, initial), within_s=60)


@attrs.define
class DriftingLearner(IdleLearner):
    def fit(self, parameters, correction) -> Fit:
        return Fit(parameters=parameters + np.float32(self.step_size), loss=0.0, steps=1)


async def test_a_take_back_also_removes_what_was_learnt_on_the_release(autojump_clock, tmp_path):
    learner = DriftingLearner(10)
    cluster = SteadyCluster(tmp_path, [learner])
    (device,) = cluster.devices
    async with cluster.open():
        await cluster.start()
        await device.running.take_release(cluster.release(1, GOOD, QUICK))
        await until(lambda: in_use(cluster) == {1}, within_s=60)
        learner.step_size = 0.1
        await until(lambda: (device.parameters() > GOOD + 1).all(), within_s=60)
        learner.step_size = 0.0
        await device.running.take_release(cluster.withdrawal(2, 1))
        await until(lambda: in_use(cluster) == {None}, within_s=60)
        assert has_mean(cluster, cluster.manifest.initial())


async def test_the_jumps_that_release_0_13_has_stored_can_be_taken_back(autojump_clock, tmp_path):
    cluster = SteadyCluster(tmp_path, [IdleLearner(10)])
    (device,) = cluster.devices
    initial = cluster.manifest.initial()
    async with cluster.open():
        await cluster.start()
        for number in (1, 2):
            await device.running.take_release(cluster.release(number, number * GOOD, QUICK))
            await until(lambda number=number: in_use(cluster) == {number}, within_s=60)
        journal = device.agent.context.journal
        journal.put(Kept("release-leap", pack_floats(GOOD)))
        journal.put(Kept("release-earlier", ((1, pack_floats(GOOD - initial)),)))
        await cluster.stop(device)
        (path,) = tmp_path.rglob("state.db")
        with closing(sqlite3.connect(path)) as db, db:
            assert db.execute("DELETE FROM meta WHERE key = 'kept-release-before'").rowcount
        await cluster.start(device)
        await device.running.take_release(cluster.withdrawal(3, 2))
        await until(lambda: in_use(cluster) == {1} and has_mean(cluster, GOOD), within_s=60)
        await device.running.take_release(cluster.withdrawal(4, 1))
        await until(lambda: in_use(cluster) == {None} and has_mean(cluster, initial), within_s=60)


@pytest.mark.parametrize("has_passed_there", [True, False])
async def test_a_passed_release_is_adopted_although_the_next_one_follows_at_once(
    autojump_clock, tmp_path, has_passed_there
):
    """The next one can also reach a device before the last report does."""
    cluster = idle_mesh(tmp_path)
    async with cluster.open():
        await cluster.start()
        await cluster.devices[0].running.take_release(cluster.release(1, GOOD, QUICK))
        following = cluster.release(2, BAD, ENDLESS)
        if has_passed_there:
            await until(lambda: "passed" in phases(cluster), within_s=60)
            for device in cluster.devices:
                await device.running.take_release(following)
        else:
            await until(lambda: {"fetching", "none"}.isdisjoint(phases(cluster)), within_s=60)
            late = next(device for device in cluster.devices if released(device)["slice"] == 2)
            await cluster.stop(late)
            await until(lambda: phases(cluster) == {"adopted"}, within_s=60)
            await next(x for x in cluster.devices if x is not late).running.take_release(following)
            await cluster.start(late)
        await until(lambda: in_use(cluster) == {1} and has_mean(cluster, GOOD), within_s=60)


async def test_a_take_back_holds_although_the_next_release_follows_at_once(
    autojump_clock, tmp_path
):
    cluster = idle_mesh(tmp_path)
    async with cluster.open():
        await cluster.start()
        await cluster.devices[0].running.take_release(cluster.release(1, GOOD, QUICK))
        await until(lambda: in_use(cluster) == {1}, within_s=60)
        await cluster.devices[0].running.take_release(cluster.withdrawal(2, 1))
        await until(lambda: phases(cluster) == {"withdrawn"}, within_s=60)
        assert 1 in in_use(cluster)
        await cluster.devices[0].running.take_release(cluster.release(3, BAD, ENDLESS))
        initial = cluster.manifest.initial()
        await until(lambda: in_use(cluster) == {None} and has_mean(cluster, initial), within_s=60)


async def test_a_rolled_back_release_never_comes_back(autojump_clock, tmp_path, rng):
    cluster = mesh(tmp_path, rng)
    bad = cluster.release(1, BAD, PLAN)
    async with cluster.open():
        await learn(cluster)
        await cluster.devices[0].running.take_release(bad)
        await until(lambda: phases(cluster) == {"rolled-back"}, within_s=60)
        for device in cluster.devices[:3]:
            await cluster.kill(device)
        await cluster.start(*cluster.devices[:3])
        await cluster.devices[1].running.take_release(bad)
        assert phases(cluster) == {"rolled-back"}
        await cluster.devices[2].running.take_release(cluster.release(2, GOOD, PLAN))
        with pytest.raises(Untrusted, match="not newer"):
            await cluster.devices[2].running.take_release(bad)
        await until(lambda: phases(cluster) == {"adopted"}, within_s=200)


async def test_nodes_without_validation_rows_wait_for_reports_of_others(
    autojump_clock, tmp_path, rng
):
    cluster = mesh(tmp_path, rng, validation=0.0)
    async with cluster.open():
        await cluster.start()
        await cluster.devices[0].running.take_release(cluster.release(1, GOOD, PLAN))
        await until(lambda: len(users(cluster)) == 2, within_s=60)
        await until(lambda: phases(cluster) == {"waiting", "judged"}, within_s=60)
        assert released(cluster.devices[0])["stages"][0]["reports"] == 0


async def test_a_hostile_member_can_neither_forge_nor_replay(autojump_clock, tmp_path, rng):
    cluster = mesh(tmp_path, rng)
    (device, *_) = cluster.devices
    foreign = SteadyCluster(tmp_path / "foreign", [clouds(rng, 4)], near=cluster, name="other")
    async with cluster.open():
        await cluster.start()
        await device.running.take_release(cluster.release(2, GOOD, PLAN))
        old = device.running.releases.models.get()._distribution
        signed = old._rollout.signed
        for forged, reason in ((bytes(200), "signature"), (signed[:-1] + b"\xff", "signature")):
            async with Insider(cluster, f"liar-{reason}-{forged[0]}").connect(device) as link:
                await link.send(encode(ReleaseUpdate(9, forged, ())))
                await read_to_end(link)
            assert any(reason in logged for logged in device.reasons("link.down"))
        with pytest.raises(Untrusted, match="signature"):
            await device.running.take_release(foreign.release(3, GOOD, PLAN))
        async with Insider(cluster, "replayer").connect(device) as link:
            older = cluster.release(1, BAD, PLAN)
            await link.send(encode(ReleaseUpdate(1, decode_file(older)[0], ())))
            await until(lambda: device.count("release.refused") == 1, within_s=5)
        (event,) = [each for each in device.events if each["event"] == "release.refused"]
        assert event["peer"] == "replayer"
        assert released(device)["number"] == 2


async def test_a_release_reaches_centrally_coordinated_nodes_and_their_seed(
    autojump_clock, tmp_path, rng
):
    readings = [clouds(rng, 80) for _ in range(3)]
    cluster = SteadyCluster(tmp_path, [*readings, CoordinatorSettings(deadline_s=5.0)], mdns=False)
    *nodes, seed = cluster.devices
    for device in nodes:
        device.config = attrs.evolve(
            device.config, peer=(seed.address,), hints=False, validation=0.5
        )
    async with cluster.open():
        await cluster.start()
        await until(lambda: {d.status()["mode"] for d in nodes} == {"central"}, within_s=60)
        plan = attrs.evolve(PLAN, stages=(0.5, 1.0), tolerance=1000)
        cluster.devices = nodes  # a seed adopts the release, but does not compare it
        release = cluster.release(1, GOOD, plan)
        cluster.devices = [*nodes, seed]
        await seed.running.take_release(release)
        await until(lambda: phases(cluster) == {"adopted"}, within_s=120)
        before = seed.status()["exchanges"]
        await trio.sleep(60)
        assert seed.status()["exchanges"] > before + 10
        assert min(accuracy(device) for device in nodes) > 0.8
