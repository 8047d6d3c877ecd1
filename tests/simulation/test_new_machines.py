"""A cold room that joins a cluster is watched from its first hours, with its sibling's help."""

from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.common.options import read_options
from gossipfl.data.datasets.cold_rooms import STEP_S, UNITS, ColdRoom
from gossipfl.jobs.opening import open_job
from gossipfl.runtime.observer import Observer
from gossipfl.tasks.manifests import make_manifest
from gossipfl.tasks.spec import ModelSpec
from tests.simulation.cluster import Cluster
from tests.simulation.device import START_S

HOUR = 3600 // STEP_S  # rows


def write(log: Path, rows: list, until_s: float) -> None:
    with log.open("a") as file:
        if not file.tell():
            print("time", *UNITS, sep=",", file=file)
        for number, row in enumerate(rows, 1 - len(rows)):
            time = np.datetime64(int(until_s + number * STEP_S), "s")
            print(f"{time}Z", *np.round(row, 2), sep=",", file=file)


@pytest.mark.long
async def test_a_new_room_reports_a_gross_fault_after_four_hours(autojump_clock, tmp_path):
    autojump_clock.jump(START_S)
    logs = tmp_path / "old.csv", tmp_path / "new.csv"
    old_room, room = ColdRoom(1), ColdRoom(2)
    write(logs[0], [old_room.step() for _ in range(66 * HOUR)], START_S)
    write(logs[1], [room.step() for _ in range(4 * HOUR)], START_S - 3600)
    manifest = make_manifest("rooms", read_options(ModelSpec, {"anomalies": True}), like=logs[0])
    cluster = Cluster(tmp_path, [None, None], manifest=manifest)
    old, new = cluster.devices
    for device, log in zip(cluster.devices, logs, strict=True):
        device.clock_off_s = -START_S
        device.directory.chmod(0o700)
        device.config = evolve(device.config, data=log, time_zone="UTC")
        device.readings = open_job(device.config, manifest, device.key.public, Observer())

    async def wait_for(device, label: str | None):
        with trio.fail_after(1800):
            while True:
                await trio.sleep(20)
                newest = await device.running.predictions.newest()
                if newest and newest.predictions[0].label == label:
                    return newest.predictions[0]

    async with cluster.open():
        await cluster.start(new)
        assert not (await wait_for(new, None)).note
        await cluster.start(old)
        healthy = await wait_for(new, "normal")
        assert "uses the relations of 1 other machine" in healthy.note
        assert healthy.learnt < 0.2
        await cluster.stop(old)
        warmer = 20.0 * (np.array([*UNITS]) == "air")
        write(logs[1], [room.step() + warmer for _ in range(HOUR)], START_S)
        assert (await wait_for(new, "unusual")).column == "air"
        assert sum(event["event"] == "anomaly.seen" for event in new.events) == 1
