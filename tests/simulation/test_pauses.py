"""Nodes train only while the conditions of their device apply, and exchange models meanwhile.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

import attrs
import trio

from gossipfl.cluster.releases.publishing import Plan
from gossipfl.common.conditions.values import DeviceValues
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from tests.simulation.cluster import MANIFEST, SteadyCluster, until
from tests.simulation.readings import clouds, skewed
from tests.simulation.test_private import PRIVATE
from tests.simulation.test_seed import star_cluster
from tests.simulation.test_settings_releases import SLOWER, released


def run_on_battery(device, *, on_battery=True):
    device.values = lambda _: DeviceValues(minute=0, charging=not on_battery)


def steps(device):
    return device.running.training.learner._step


async def test_a_node_on_battery_keeps_the_model_recent_without_training(
    autojump_clock, tmp_path, rng
):
    test = clouds(rng, 500)
    cluster = SteadyCluster(tmp_path, skewed(rng, 4), train_when="charging")
    first, *others = cluster.devices
    run_on_battery(first)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(120)
        assert steps(first) == 0
        assert first.status()["state"] == "resting"
        assert first.status()["pause"] == {
            "reason": "the device runs on battery",
            "until": "the device has external power",
        }
        assert cluster.accuracy(first, test) > 0.88
        # It opens few exchanges itself.
        assert first.status()["exchanges"] < min(d.status()["exchanges"] for d in others)

        run_on_battery(first, on_battery=False)
        await until(lambda: first.status()["state"] == "training", within_s=30)
        await trio.sleep(10)
        assert steps(first) > 0
        assert first.status()["pause"] is None
    assert [first.count(f"training.{name}") for name in ("paused", "resumed")] == [1, 1]
    assert not any(device.count("training.paused") for device in others)


async def test_a_missing_sensor_is_reported_once_and_prevents_nothing(
    autojump_clock, tmp_path, rng
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), train_when="temperature < 70, charging")
    async with cluster.open():
        await cluster.start()
        await trio.sleep(60)
        assert {device.status()["state"] for device in cluster.devices} == {"training"}
    for device in cluster.devices:
        found = [each["condition"] for each in device.events if each["event"].endswith("measured")]
        assert found == ["temperature < 70", "charging"]


async def test_private_steps_wait_for_the_conditions(autojump_clock, tmp_path, rng):
    rows = [clouds(rng, 100) for _ in range(2)]
    cluster = SteadyCluster(tmp_path, rows, manifest=PRIVATE, train_when="charging")
    first, second = cluster.devices
    run_on_battery(first)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(60)
        assert first.status()["privacy"]["steps"] == 0
        assert second.status()["privacy"]["steps"] > 5
        run_on_battery(first, on_battery=False)
        await trio.sleep(90)
        assert first.status()["privacy"]["steps"] > 5


async def test_a_client_on_battery_follows_its_seed(autojump_clock, tmp_path, rng):
    test = clouds(rng, 500)
    cluster, (first, *others), (seed,) = star_cluster(tmp_path, rng, train_when="charging")
    run_on_battery(first)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(120)
        assert steps(first) == 0
        assert min(map(steps, others)) > 0
        assert seed.status()["rounds"] > 20
        assert cluster.accuracy(first, test) > 0.88


async def test_clients_on_battery_do_not_slow_the_others(autojump_clock, tmp_path, rng):
    """An average with their empty updates would need five times as long."""
    test = clouds(rng, 500)
    slow = attrs.evolve(MANIFEST.training, learning_rate=0.02, local_steps=1)
    rows = [*(clouds(rng, 60) for _ in range(5)), CoordinatorSettings(deadline_s=10.0)]
    manifest = attrs.evolve(MANIFEST, training=slow)
    plain = {"mdns": False, "hints": False, "train_when": "charging"}
    cluster = SteadyCluster(tmp_path, rows, manifest=manifest, **plain)
    *clients, seed = cluster.devices
    for device in clients:
        device.config = attrs.evolve(device.config, peer=(seed.address,))
    for device in clients[1:]:
        run_on_battery(device)
    async with cluster.open():
        await cluster.start()
        await until(lambda: cluster.accuracy(clients[-1], test) > 0.9, within_s=130)


async def test_new_settings_are_tried_when_training_is_allowed(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), validation=0.3, train_when="charging")
    for device in cluster.devices:
        run_on_battery(device)
    async with cluster.open():
        await cluster.start()
        plan = Plan(stages=(1.0,), judge_s=10, tolerance=50)
        file = cluster.settings_release(1, plan, **SLOWER)
        await cluster.devices[0].running.take_release(file)
        await trio.sleep(100)
        assert {released(device)["phase"] for device in cluster.devices} == {"trying"}
        for device in cluster.devices:
            run_on_battery(device, on_battery=False)
        await until(
            lambda: {released(device)["phase"] for device in cluster.devices} == {"adopted"},
            within_s=120,
        )


async def test_the_hours_are_those_of_the_device(autojump_clock, tmp_path, rng):
    """The nodes start five minutes before the time at which they may train."""
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), train_when="22:00-22:05", interval_s=10.0)
    start_s = trio.current_time()
    for device in cluster.devices:
        device.values = lambda unix_s: DeviceValues(
            minute=21 * 60 + 55 + int(unix_s - start_s) // 60
        )
    async with cluster.open():
        await cluster.start()
        await trio.sleep(295)
        assert all(steps(device) == 0 for device in cluster.devices)
        await trio.sleep(300)
        trained = [steps(device) for device in cluster.devices]
        assert min(trained) > 0
        await trio.sleep(60)
        before = [steps(device) for device in cluster.devices]
        await trio.sleep(120)
        assert [steps(device) for device in cluster.devices] == before
