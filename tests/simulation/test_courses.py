"""Private clusters whose nodes share their noise.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

import shutil
from functools import partial

import attrs
import numpy as np
import pytest
import trio

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.privacy.accountant import epsilon_of, mu_of
from gossipfl.cluster.privacy.earlier_rows import spend_earlier
from gossipfl.cluster.privacy.ledger import OF_BACKUP, decode_account
from gossipfl.cluster.privacy.terms import MIXING_ROUNDS, ROUNDS_A_STEP, STEPS, Privacy
from gossipfl.data.transforms.statistics import Scale
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from tests.simulation.cluster import SteadyCluster, open_records
from tests.simulation.readings import clouds
from tests.simulation.test_private import PRIVATE, frames, others

NODES = 8
SHARED = attrs.evolve(PRIVATE, privacy=Privacy(epsilon=3))
SHORT = 15  # steps of a course in tests that need no good model


def duration_s(steps: int) -> float:
    """Seconds until all nodes have made these steps and mixed their models."""
    return 1.3 * steps * ROUNDS_A_STEP + MIXING_ROUNDS


def courses(cluster):
    return {device.status()["course"]["state"] for device in cluster.devices[:NODES]}


def steps(cluster):
    return [device.status()["privacy"]["steps"] for device in cluster.devices[:NODES]]


@pytest.mark.parametrize("is_central", [False, True])
async def test_nodes_train_once_the_operator_starts_a_course(
    autojump_clock, tmp_path, rng, is_central
):
    test, readings = clouds(rng, 500), [clouds(rng, 200) for _ in range(NODES)]
    settings = {"mdns": not is_central, "hints": not is_central}
    seeds = [CoordinatorSettings(deadline_s=10.0)] if is_central else []
    cluster = SteadyCluster(tmp_path, [*readings, *seeds], manifest=SHARED, **settings)
    nodes = cluster.devices[:NODES]
    for device in nodes if is_central else ():
        device.config = attrs.evolve(device.config, peer=(cluster.devices[-1].address,))
    async with cluster.open():
        await cluster.start()
        await trio.sleep(20)
        assert courses(cluster) == {"none"}
        assert steps(cluster) == [0] * NODES
        await nodes[0].running.take_release(cluster.course(1, steps=SHORT))
        await trio.sleep(duration_s(SHORT))
        assert courses(cluster) == {"ended"}
        assert steps(cluster) == [SHORT] * NODES
        assert min(cluster.accuracy(device, test) for device in nodes) > 0.8
        spent = {device.status()["privacy"]["epsilon"] for device in nodes}
    assert spent == {round(epsilon_of(mu_of(3) * (SHORT / STEPS) ** 0.5), 4)}


async def test_private_steps_use_the_scale_of_a_trained_start(autojump_clock, tmp_path, rng):
    def patients(rows):
        plain = clouds(rng, rows)
        features = (12 * plain.features + [70, 120]).astype(np.float32)
        return attrs.evolve(plain, features=features)

    scale = Scale(mean=np.array([70, 120], "f4"), inverse_deviation=np.full(2, 1 / 12, "f4"))
    plain = attrs.evolve(SHARED, privacy=Privacy(), standardise="feature")
    start = TrainedModel(plain, plain.model().initial(1), scale).start()
    manifest = attrs.evolve(SHARED, standardise="feature", start=start)
    test = patients(500)
    cluster = SteadyCluster(tmp_path, [patients(200) for _ in range(NODES)], manifest=manifest)
    async with cluster.open():
        await cluster.start()
        await cluster.devices[0].running.take_release(cluster.course(1, steps=SHORT))
        await trio.sleep(duration_s(SHORT))
        assert courses(cluster) == {"ended"}
        assert min(cluster.accuracy(device, test) for device in cluster.devices) > 0.8


async def test_a_restarted_node_continues_its_course(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, [clouds(rng, 60) for _ in range(NODES)], manifest=SHARED)
    first = cluster.devices[0]
    async with cluster.open():
        await cluster.start()
        await first.running.take_release(cluster.course(1, steps=SHORT))
        await trio.sleep(30)
        before = first.status()["privacy"]["steps"]
        await cluster.kill(first)
        await trio.sleep(10)
        first.powered = True
        await cluster.start(first)
        await trio.sleep(15)
        assert first.status()["privacy"]["steps"] > before > 2
        await trio.sleep(duration_s(SHORT))
        assert steps(cluster) == [SHORT] * NODES
    account = decode_account((first.directory / "privacy.ledger").read_bytes(), "ledger")
    assert [entry.number for entry in account.entries] == list(range(1, SHORT + 1))


async def test_rows_pay_only_for_the_courses_in_which_they_took_part(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, [clouds(rng, 60) for _ in range(NODES + 1)], manifest=SHARED)
    first, last = cluster.devices[0], cluster.devices[-1]
    async with cluster.open():
        await cluster.start()
        await first.running.take_release(cluster.course(1, last, steps=5))
        await trio.sleep(40)
        assert steps(cluster) == [5] * NODES
        assert last.status()["course"]["state"] == "other"
        await first.running.take_release(cluster.course(2))
        await trio.sleep(20)
        learners = [device.running.training.learner for device in cluster.devices]
        assert [learner.budget.last_step_of(1) for learner in learners] == [45] * NODES + [50]


def test_messages_in_a_course_follow_from_private_steps_alone(tmp_path, rng, sent, monkeypatch):
    """As in `test_private.py`, for nodes that share their noise."""

    def unseen(spec, parameters, data, limit):
        return np.full(spec.parameters, float(len(data[0]))), 1.0

    async def live(path, readings):
        cluster = SteadyCluster(path, readings, manifest=SHARED)
        async with cluster.open():
            await cluster.start()
            await cluster.devices[0].running.take_release(cluster.course(1))
            await trio.sleep(25)
            assert min(steps(cluster)) > 2

    monkeypatch.setattr("gossipfl.cluster.privacy.learner.add_clipped", unseen)
    readings = [clouds(rng, 60) for _ in range(NODES)]
    first, second = [
        frames(sent, partial(live, tmp_path / str(i), each))
        for i, each in enumerate((readings, others(readings, rng)))
    ]
    assert len(first) > 100
    assert first == second


async def test_nodes_pause_when_many_partners_are_revoked(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, [clouds(rng, 60) for _ in range(NODES + 3)], manifest=SHARED)
    gone, left = cluster.devices[NODES - 1 :], cluster.devices[: NODES - 1]
    async with cluster.open():
        await cluster.start()
        await left[0].running.take_release(cluster.course(1))
        await trio.sleep(15)
        for device in gone[:2]:
            revoked = cluster.revoke(device)
        await left[0].running.take_revocations(revoked)
        await trio.sleep(5)
        assert {device.status()["course"]["state"] for device in left} == {"running"}
        for device in gone[2:]:
            revoked = cluster.revoke(device)
        await left[0].running.take_revocations(revoked)
        await trio.sleep(5)
        assert {device.status()["course"]["state"] for device in left} == {"paused"}
        before = [device.status()["privacy"]["steps"] for device in left]
        await trio.sleep(10)
        assert [device.status()["privacy"]["steps"] for device in left] == before


async def test_a_restored_node_does_not_repeat_the_noise_of_a_course(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, [clouds(rng, 60) for _ in range(NODES)], manifest=SHARED)
    restored = cluster.devices[1]
    async with cluster.open():
        await cluster.start()
        backup = shutil.copytree(restored.directory, tmp_path / "backup" / "0")
        await cluster.devices[0].running.take_release(cluster.course(1, steps=SHORT))
        await trio.sleep(15)
        assert min(steps(cluster)) > 0
        await cluster.stop(restored)
        restored.directory = backup  # these devices skip `settle_doubt`, which writes this line:
        spend_earlier(open_records(restored).book, SHARED.privacy.budget, 0, OF_BACKUP)
        await cluster.start(restored)
        await trio.sleep(15)
        assert restored.status()["course"]["state"] == "refused"
        assert steps(cluster)[1] == 0
