"""Viewers see what a device's model says, if operator and owner agree.

Clusters are steady where tests count frames, links or bytes, which the pace would move.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import pytest
import trio
from attrs import evolve

from gossipfl.common.json_records import to_json
from gossipfl.jobs.answering.stored import TEMPERATURE
from gossipfl.operator.viewer.viewer import Viewer
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.runtime.state.reading import read_kept
from gossipfl.tasks.live.predictions import Prediction
from tests.simulation.cluster import MANIFEST, Cluster, SteadyCluster, until
from tests.simulation.device import START_S, Device
from tests.simulation.readings import skewed
from tests.simulation.test_viewer import BYTES_PER_MINUTE_MAX, USUAL, shown, viewer_bytes

SHOWN: Final = evolve(MANIFEST, show_predictions=True)
SIDES: Final = {"left": (-2.0, -1.2), "right": (2.0, 1.2)}


def write(device: Device, side: str) -> None:
    """Append a row to the log of a device."""
    assert device.config.data is not None
    is_new = not device.config.data.exists()
    x, y = SIDES[side]
    now = datetime.fromtimestamp(START_S + trio.current_time(), UTC)
    with device.config.data.open("a") as file:
        file.write("time,x,y\n" * is_new + f"{now:%Y-%m-%dT%H:%M:%SZ},{x},{y}\n")


def says(viewer: Viewer, device: Device) -> str | None:
    """The class that the viewer shows for a device."""
    found = shown(viewer).get(device.name)
    return found.predictions[0].label if found and found.predictions else None


@asynccontextmanager
async def watched(cluster: Cluster, folder: Path) -> AsyncIterator[Viewer]:
    """Nodes with a log each, and a viewer."""
    for device in cluster.devices:
        log = folder / f"{device.name}.csv"
        device.config = evolve(device.config, data=log, time_zone="UTC")
    async with cluster.open():
        await cluster.start()
        for device in cluster.devices:
            write(device, "left")
        await trio.sleep(300)  # until the models are right
        async with cluster.watch(cluster.devices[0]) as viewer:
            await until(lambda: len(viewer.links.mesh) == len(cluster.devices), within_s=60)
            yield viewer


async def test_a_change_is_shown_soon_unless_the_owner_refuses(
    autojump_clock, tmp_path, rng, sized
):
    cluster = Cluster(tmp_path, skewed(rng, 3), manifest=SHOWN, round_s=sized(0.2, 0.0))
    first, second, refuses = cluster.devices
    refuses.config = evolve(refuses.config, hide_predictions=True)
    async with watched(cluster, tmp_path) as viewer:
        await until(lambda: says(viewer, first) == says(viewer, second) == "left", within_s=60)
        await trio.sleep(120)
        write(first, "right")
        changed_s = trio.current_time()  # the clock of the nodes, which is behind the log's
        await until(lambda: says(viewer, first) == "right", within_s=10)
        (found,) = shown(viewer)[first.name].predictions
        assert (found.target, found.since_s) == ("side", changed_s // 60 * 60)
        assert found.day[-1] == "right"
        assert says(viewer, second) == "left"
        assert says(viewer, refuses) is None
        assert refuses.running.predictions.latest is None
        assert viewer.view().classes == ("left", "right")
        assert "or run with --hide-predictions" in viewer.view().unshown
    assert [device.count("prediction.shared") for device in cluster.devices] == [1, 1, 0]


async def test_by_default_nothing_is_read_or_sent(autojump_clock, tmp_path, rng, sized):
    cluster = Cluster(tmp_path, skewed(rng, 2), round_s=sized(0.3, 0.0))
    async with watched(cluster, tmp_path) as viewer:
        await trio.sleep(120)
        for device in cluster.devices:
            assert says(viewer, device) is None
            assert device.running.predictions.latest is None
            assert device.count("prediction.shared") == 0
        assert "--show-predictions" in viewer.view().unshown


async def test_predictions_cost_few_bytes(autojump_clock, tmp_path, rng, sized):
    cluster = SteadyCluster(tmp_path, skewed(rng, sized(2, 4)), manifest=SHOWN, **USUAL)
    async with watched(cluster, tmp_path) as viewer:
        before, minutes = viewer_bytes(cluster), sized(10, 20)
        for _ in range(3 * minutes):
            await trio.sleep(20)
            for device in cluster.devices:
                write(device, str(rng.choice(["left", "left", "left", "right"])))
        spent = (viewer_bytes(cluster) - before) / minutes / len(cluster.devices)
        assert says(viewer, cluster.devices[0])
        assert 0 < spent <= BYTES_PER_MINUTE_MAX


async def test_a_device_knows_its_last_day_after_a_restart(autojump_clock, tmp_path, rng):
    cluster = Cluster(tmp_path, skewed(rng, 2))
    device = cluster.devices[0]
    log = tmp_path / "log.csv"
    log.write_text("x,y\n-2,-1.2\n")  # without times
    device.config = evolve(device.config, data=log)

    async def ask() -> Prediction:
        newest = await device.running.predictions.newest()
        assert newest is not None
        return newest.predictions[0]

    async with cluster.open():
        await cluster.start()
        await trio.sleep(300)
        before = await ask()
        await cluster.stop(device)
        await trio.sleep(1800)
        await cluster.start(device)
        await until(lambda: device.status()["rounds"] > 0, within_s=60)
        after = await ask()
    assert (after.label, after.since_s) == (before.label, before.since_s)
    assert after.day.count(before.label) > before.day.count(before.label) == 1


async def test_a_stopped_node_keeps_the_correction_of_its_probabilities(
    autojump_clock, tmp_path, rng
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), **USUAL)
    device = cluster.devices[0]
    device.config = evolve(device.config, validation=0.3)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(120)
        answer = device.running.report_model()
        await cluster.stop(device)
    assert answer["temperature"] != 1
    stored = read_kept(device.directory / "state.db", device.manifest.id, TEMPERATURE)
    assert stored == pytest.approx(answer["temperature"], rel=0.1)


async def test_the_status_does_not_wait_for_a_slow_disk(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), **USUAL)
    device = cluster.devices[0]
    device.config = evolve(device.config, data=tmp_path / "log.csv", time_zone="UTC")
    async with cluster.open():
        await cluster.start()
        write(device, "left")
        await trio.sleep(60)
        device.gate.close()
        with trio.fail_after(5):
            assert to_json(await device.running.status())["predictions"] == []
        device.gate.open()
        await trio.sleep(1)
        (found,) = to_json(await device.running.status())["predictions"]
        assert found["target"] == "side"


async def test_seeds_and_nodes_without_files_predict_nothing(autojump_clock, tmp_path, rng):
    cluster = Cluster(tmp_path, [*skewed(rng, 2), CoordinatorSettings()], manifest=SHOWN)
    async with cluster.open():
        await cluster.start()
        await until(lambda: cluster.devices[0].status()["rounds"] > 5, within_s=60)
        for device in cluster.devices:
            assert await device.running.predictions.newest() is None
