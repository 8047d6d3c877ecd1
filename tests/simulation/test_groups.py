"""Secure aggregation between whole nodes.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

import attrs
import numpy as np
import pytest
import trio

from gossipfl import Dense, ReLU
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.cluster.releases.publishing import Plan
from gossipfl.common.arrays import decode_vector
from gossipfl.learning.trainer.execution import predict
from gossipfl.protocol.groups.seat import NO_COUNT
from tests.simulation.cluster import SteadyCluster, until
from tests.simulation.grouped import SECURE, form_groups, group_of, more_sums, waits_for
from tests.simulation.readings import clouds, skewed
from tests.simulation.test_group_promise import Witness
from tests.simulation.test_growth import put
from tests.simulation.test_pauses import run_on_battery
from tests.simulation.test_private import PRIVATE

WIDE = attrs.evolve(SECURE, layers=(Dense(32), ReLU()), keep_ratio=0.05)


async def test_groups_learn_together_and_a_device_without_one_gets_the_model(
    autojump_clock, tmp_path, rng, sized
):
    test, readings = clouds(rng, 500), skewed(rng, 7)
    cluster = SteadyCluster(tmp_path, readings, manifest=SECURE)
    devices = cluster.devices
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, devices[0:6:2], devices[1:6:2])  # each has almost one class
        await trio.sleep(sized(50, 100))
        assert min(cluster.accuracy(device, test) for device in devices) > 0.9
        assert [group_of(each)["state"] for each in devices] == [*["training"] * 6, "other"]
        assert [group_of(each)["host"] for each in devices[:2]] == ["node-0", "node-1"]


async def test_a_group_waits_for_its_lost_host_under_another_one(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 8), manifest=SECURE)
    first, *rest = cluster.devices[:4]
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices[:4], cluster.devices[4:])
        await cluster.cut_power(first)
        waits = {"state": "waiting", "host": "node-1", "waits_for": {"node-0": "unreachable"}}
        await until(lambda: all(waits.items() <= group_of(x).items() for x in rest), within_s=90)
        sums = [group_of(each)["sums"] for each in rest]
        await trio.sleep(30)
        assert sums == [group_of(each)["sums"] for each in rest]
        await cluster.start(first)
        await until(lambda: group_of(rest[-1])["sums"] > sums[-1] + 5, within_s=60)
        assert {group_of(each)["host"] for each in rest} == {"node-0"}


async def test_all_members_end_after_their_rounds_which_begin_with_the_group(
    autojump_clock, tmp_path, rng
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 7), manifest=SECURE, rounds=15)
    *early, late = devices = cluster.devices
    groups = devices[1:4], devices[4:]
    async with cluster.open():
        await cluster.start(*early)
        await trio.sleep(25)
        assert {(x.status()["rounds"], x.status()["state"]) for x in early} == {(0, "following")}
        await early[0].running.take_release(cluster.grouping(1, *groups))
        await until(lambda: all(each.agent is None for each in devices[:4]), within_s=60)
        await until(lambda: all(each.status()["rounds"] > 15 for each in early[4:]), within_s=60)
        await cluster.start(late)
        services = [each.running.jobs[0].rounds.group.round for each in groups[1]]
        await until(lambda: all(each.agent is None for each in devices), within_s=90)
    assert [each.sums for each in services] == [15] * 3


async def test_a_late_group_learns_from_the_cluster_and_does_not_harm_it(
    autojump_clock, tmp_path, rng
):
    test = clouds(rng, 500)
    cluster = SteadyCluster(tmp_path, [clouds(rng, 40) for _ in range(6)], manifest=WIDE)
    first, late = cluster.devices[:3], cluster.devices[3:]
    async with cluster.open():
        await cluster.start(*first)
        await form_groups(cluster, first)
        await more_sums(first, 40)
        loss = loss_of(first[0], test)
        await first[0].running.take_release(cluster.grouping(2, first, late))
        await cluster.start(*late)
        for _ in range(20):
            await trio.sleep(1)
            assert loss_of(first[0], test) < 1.15 * loss
        assert max(loss_of(each, test) for each in late) < 1.15 * loss
        assert all(group_of(each)["sums"] > 5 for each in late)


async def test_a_release_of_a_model_is_adopted_and_undone_on_all_members(
    autojump_clock, tmp_path, rng
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 6), manifest=SECURE, validation=0.3)
    devices, far = cluster.devices, np.array([-30, -20, 30, 20, 0, 0], np.float32)

    def adopted():
        return {(each.status()["release"] or {}).get("adopted") for each in devices}

    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, devices[:3], devices[3:])
        plan = Plan(stages=(1.0,), judge_s=1, tolerance=1000)
        await devices[1].running.take_release(cluster.release(1, far, plan))
        await until(lambda: adopted() == {1}, within_s=60)
        await more_sums(devices, 2)
        assert max(np.abs(each.average() - far).max() for each in devices) < 1
        await devices[1].running.take_release(cluster.withdrawal(2, 1))
        await until(lambda: adopted() == {None}, within_s=60)
        await more_sums(devices, 2)
        assert max(np.abs(each.average()).max() for each in devices) < 4


async def test_groups_make_the_private_steps_of_a_course(autojump_clock, tmp_path, rng):
    private = attrs.evolve(PRIVATE, privacy=Privacy(epsilon=3), secure_aggregation=True)
    cluster = SteadyCluster(tmp_path, [clouds(rng, 300) for _ in range(8)], manifest=private)
    devices, test = cluster.devices, clouds(rng, 500)
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, devices[:4], devices[4:])
        await devices[0].running.take_release(cluster.course(1, steps=8))
        await more_sums(devices, 40, within_s=90)
        assert {each.status()["privacy"]["steps"] for each in devices} == {8}
        assert min(cluster.accuracy(device, test) for device in devices) > 0.85


async def test_the_group_of_a_device_without_labels_adds_only_noise_to_a_course(
    autojump_clock, tmp_path, rng, monkeypatch
):
    """Its partners in other groups need that noise."""
    private = attrs.evolve(PRIVATE, privacy=Privacy(epsilon=3), secure_aggregation=True)
    readings = [clouds(rng, 1000) for _ in range(8)]
    readings[7] = attrs.evolve(readings[7], targets=np.zeros((1000, 0), np.float32))
    cluster, witness = SteadyCluster(tmp_path, readings, manifest=private), Witness(monkeypatch)
    devices, test = cluster.devices, clouds(rng, 500)
    async with cluster.open():
        await cluster.start()
        await devices[0].running.take_release(cluster.grouping(1, devices[:4], devices[4:]))
        await waits_for(devices[4:], {"node-7": "no_rows"})
        await devices[0].running.take_release(cluster.course(1, steps=8))
        await waits_for(devices[4:5], {"node-7": "no_budget"})
        await more_sums(devices, 45, within_s=120)
        assert {each.status()["privacy"]["steps"] for each in devices} == {8}
        assert not group_of(devices[4])["waits_for"]
        assert devices[4].running.jobs[0].rounds.group.round.seat.totals.samples == 4 * NO_COUNT
        assert min(cluster.accuracy(device, test) for device in devices) > 0.85
    assert not list(witness.breaches())


@pytest.mark.parametrize("seat", [0, 2])
async def test_a_paused_member_stops_its_group_and_both_get_the_model(
    autojump_clock, tmp_path, rng, seat
):
    readings, test = [clouds(rng, 40) for _ in range(6)], clouds(rng, 500)
    cluster = SteadyCluster(tmp_path, readings, manifest=SECURE, train_when="charging")
    group, other = cluster.devices[:3], cluster.devices[3:]
    paused = group[seat]
    run_on_battery(paused)
    async with cluster.open():
        await cluster.start()
        await paused.running.take_release(cluster.grouping(1, group, other))
        await waits_for(group, {paused.name: "paused"})
        await until(lambda: paused.running.context.progress.pace > 8, within_s=60)
        assert min(cluster.accuracy(device, test) for device in group) > 0.88
        assert [each.status()["state"] for each in group].count("following") == 2
        assert paused.status()["loss"] is None
        run_on_battery(paused, on_battery=False)
        await more_sums(group, within_s=90)


async def test_rows_that_arrive_count_once_all_members_have_new_ones(autojump_clock, tmp_path, rng):
    readings = [clouds(rng, 40), clouds(rng, 40), clouds(rng, 5)]
    cluster = SteadyCluster(tmp_path, readings, manifest=SECURE, folder_interval_s=1.0)
    devices = cluster.devices
    for device in devices:
        device.folder = tmp_path / f"folder-{device.name}"
        device.folder.mkdir()

    def totals():
        agents = (each.running for each in devices)
        return {(x.mixer.replica.samples, x.training.moments.digest()) for x in agents}

    async with cluster.open():
        await cluster.start()
        await devices[0].running.take_release(cluster.grouping(1, devices))
        await waits_for(devices, {"node-2": "no_rows"})
        assert {each.status()["rounds"] for each in devices} == {0}
        put(devices[2], "a.npz", clouds(rng, 15))
        await more_sums(devices)
        ((samples, statistics),) = before = totals()
        for device in devices[:2]:
            put(device, "b.npz", clouds(rng, 20))
        await more_sums(devices, 15)
        assert (samples, totals()) == (100, before)
        put(devices[2], "b.npz", clouds(rng, 20))
        await more_sums(devices, 15)
        ((samples, renewed),) = totals()
        assert (samples, renewed != statistics) == (160, True)


def loss_of(device, test):
    answer = device.running.report_model()
    mean, inverse = map(decode_vector, (answer["mean"], answer["inverse_deviation"]))
    scores = predict(device.manifest.model(), device.average(), (test.features - mean) * inverse)
    margins = (scores[:, 1] - scores[:, 0]) * (2 * test.targets - 1)
    return np.logaddexp(0, -margins).mean()
