"""The page of one node shows what the node itself knows.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

import json

import numpy as np
import pytest
import trio

from gossipfl.fleet.view import Condition
from gossipfl.monitoring.own_fleet import OwnFleet
from gossipfl.monitoring.own_page import read_profile
from tests.simulation.cluster import Cluster, SteadyCluster, until
from tests.simulation.drafted import Drafted
from tests.simulation.readings import clouds


async def test_a_node_shows_its_state_links_trend_and_journal(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, [clouds(rng, 80) for _ in range(3)], validation=0.5)
    first = cluster.devices[0]
    log = tmp_path / "events.jsonl"
    async with cluster.open(), trio.open_nursery() as nursery:
        await cluster.start()
        fleet = OwnFleet(first.running, log)
        nursery.start_soon(fleet.run)
        with trio.fail_after(10):
            await fleet.changed()
        assert fleet.notes(first.name) == []  # the log does not exist yet
        await until(lambda: first.status()["rounds"] > 50, within_s=600)
        log.write_text("".join(json.dumps(event) + "\n" for event in first.events))
        await until(lambda: len(fleet.view().devices[0].trend) > 2, within_s=10)
        (shown,) = fleet.view().devices
        assert (shown.name, shown.condition) == (first.name, Condition.LEARNING)
        assert shown.neighbours == tuple(each.name for each in cluster.devices[1:])
        assert shown.accuracy == first.status()["accuracy"]
        assert "Rounds 1 to" in " ".join(each.text for each in fleet.notes(first.name))
        assert fleet.notes("another") == []
        nursery.cancel_scope.cancel()


async def test_a_node_that_lost_its_neighbours_says_so(autojump_clock, tmp_path, rng):
    cluster = Cluster(tmp_path, [clouds(rng, 80) for _ in range(3)])
    first, *others = cluster.devices
    async with cluster.open(), trio.open_nursery() as nursery:
        await cluster.start()
        fleet = OwnFleet(first.running, tmp_path / "events.jsonl")
        nursery.start_soon(fleet.run)
        await until(lambda: first.status()["rounds"] > 5, within_s=600)
        for other in others:
            await cluster.kill(other)
        await until(lambda: fleet.view().devices[0].condition is Condition.ALONE, within_s=600)
        assert "gossipfl doctor" in fleet.view().devices[0].advice
        nursery.cancel_scope.cancel()


@pytest.mark.parametrize("has_classes", [False, True], ids=["values", "classes"])
async def test_the_profile_can_be_over_a_column_that_only_this_device_has(
    autojump_clock, tmp_path, rng, monkeypatch, has_classes
):
    def write(name: str, columns: int) -> str:
        readings = rng.uniform(0, 10, (600, columns))
        heat = readings @ (1, 5)[:columns]
        targets = np.where(heat > heat.mean(), "hot", "cold") if has_classes else heat.round(2)
        header = ",".join([*("flow", "valve")[:columns], "heat"])
        path = tmp_path / name
        np.savetxt(path, np.c_[readings.round(2), targets], "%s", ",", header=header, comments="")
        return str(path)

    monkeypatch.setenv("HOME", str(tmp_path))
    cluster = Drafted(tmp_path, monkeypatch)
    cluster.found_by("a", data=write("a.csv", 1), target="heat", privacy="epsilon=3")
    device = cluster.admit("b", data=write("b.csv", 2))
    async with cluster.open():
        await trio.sleep(90)
        answering = device.agent.jobs[0].answering
        profile = await read_profile(answering)
        assert answering.local is not None
    assert profile.column == "valve"
    for line in (profile.together, profile.alone):
        assert line[-1] - line[0] == (1 if has_classes else pytest.approx(50, abs=8))


@pytest.mark.parametrize("restarts", [False, True])
async def test_a_heating_that_rests_shows_neither_a_gain_nor_a_grown_error(
    autojump_clock, tmp_path, rng, monkeypatch, restarts
):
    """Some labels pile up at 0. With the cluster and alone, the node answers no less than that."""

    def lines(count: int, coldest: float, warmest: float) -> str:
        outdoor = rng.uniform(coldest, warmest, count)
        power = np.maximum(0.2 * (15 - outdoor) + rng.normal(0, 0.1, count), 0)
        return "".join(f"{x:.1f},{y:.2f}\n" for x, y in zip(outdoor, power, strict=True))

    monkeypatch.setenv("HOME", str(tmp_path))
    for name in "ab":
        (tmp_path / f"{name}.csv").write_text("outdoor,power\n" + lines(300, -10, 16))
    cluster = Drafted(tmp_path, monkeypatch)
    cluster.found_by("a", data=str(tmp_path / "a.csv"), target="power")
    device = cluster.admit("b", data=str(tmp_path / "b.csv"))
    async with cluster.open():
        await trio.sleep(60)
        profile = await read_profile(device.agent.jobs[0].answering)
        assert len(profile.own_readings) == 300
        if restarts:
            await cluster.stop(device)
        with (tmp_path / "b.csv").open("a") as file:
            file.write(lines(100, 18, 30))
        if restarts:
            await trio.sleep(5)
            cluster.start(device)
            await trio.sleep(20)
        await until(lambda: device.status()["gain"]["basis"] == "last", within_s=600)
        status = device.status()
    assert max(status["gain"]["together"], status["gain"]["alone"]) < 0.05
    assert status["problems"] == []
