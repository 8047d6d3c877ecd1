"""Who gets the alarms that have ended, and which of them wait for a person."""

from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.fleet.delivery.orders import Action, Order
from gossipfl.fleet.view import ENDED_MAX
from gossipfl.monitoring.page.sentence import describe_fleet
from gossipfl.operator.definitions.first_file import make_manifests
from gossipfl.runtime.clock import DeviceClock
from tests.simulation.cluster import MANIFEST, until
from tests.simulation.drafted import Drafted
from tests.simulation.test_disclosure import release
from tests.simulation.test_watched_machines import START_S, shown, write


class Room:
    """A cluster with one device, whose air a test sets."""

    def __init__(self, folder: Path, monkeypatch, terms: dict, **settings) -> None:
        start_s = START_S - trio.current_time()
        monkeypatch.setattr(DeviceClock, "__call__", lambda _: start_s + trio.current_time())
        self._file = Path(write(folder / "rows" / "room.csv", 4))
        self._row_s = START_S
        (manifest,) = make_manifests(MANIFEST.cluster, [{"anomalies": True}], self._file, print)
        self.cluster = Drafted(folder, monkeypatch, evolve(manifest, **terms))
        settings |= {"interval_s": 30.0, "alarm": ["air > 10", "air > 30"]}
        self.pi = self.cluster.admit("pi", data=str(self._file), **settings)

    async def add(self, air: float, minutes: int) -> None:
        with self._file.open("a") as file:
            for _ in range(minutes):
                self._row_s += 60
                file.write(f"{np.datetime64(self._row_s, 's')}Z,{air},300\n")
        await trio.sleep(60 * minutes)

    async def alarm(self, air: float = 20) -> None:
        await self.add(air, 2)
        await self.add(4, 7)


async def test_a_disclosure_releases_no_earlier_alarm(autojump_clock, tmp_path, monkeypatch):
    room = Room(tmp_path, monkeypatch, {"secure_aggregation": True})
    async with room.cluster.open():
        await room.add(4, 1)
        await room.alarm()
        await release(room.pi.agent, "alarms")
        await room.alarm()
        viewer, member = room.cluster.watch(), room.cluster.watch("member", role="peer")
        await trio.sleep(30)
        _, second = room.pi.found("alarm.ended")
        (ended,) = shown(viewer)["pi"].ended_alarms
        assert (ended.since_s, ended.until_s) == (second["since_s"], second["until_s"])
        assert shown(member)["pi"].ended_alarms == ()


@pytest.mark.parametrize("hides", [False, True])
async def test_only_a_viewer_gets_ended_alarms(autojump_clock, tmp_path, monkeypatch, hides):
    room = Room(tmp_path, monkeypatch, {"show_predictions": True}, hide_predictions=hides)
    async with room.cluster.open():
        viewer, member = room.cluster.watch(), room.cluster.watch("member", role="peer")
        await room.add(4, 1)
        await room.alarm()
        assert "Ended alarm" not in describe_fleet(member.view())
        assert ("Ended alarm at pi: air > 10 held" in describe_fleet(viewer.view())) != hides
        if not hides:
            await viewer.obey(Order(action=Action.ACKNOWLEDGE, machine="pi"))
            assert "Ended alarm" not in describe_fleet(viewer.view())


async def test_an_acknowledged_alarm_is_seen_and_a_rare_one_outlasts_frequent_ones(
    autojump_clock, tmp_path, monkeypatch
):
    room = Room(tmp_path, monkeypatch, {"show_predictions": True})
    async with room.cluster.open():
        await room.add(4, 1)
        await room.add(40, 2)
        await room.pi.agent.answers()["order"](payload="acknowledge")
        await room.add(4, 7)
        for _ in range(ENDED_MAX):
            await room.alarm()
        viewer = room.cluster.watch()
        await until(lambda: "pi" in shown(viewer) and shown(viewer)["pi"].ended_alarms, within_s=60)
        rare, *others = shown(viewer)["pi"].ended_alarms
        assert (rare.rule, rare.is_seen, len(others)) == ("air > 30", True, ENDED_MAX - 1)
        assert not any(each.is_seen for each in others)


async def test_an_alarm_that_a_changed_limit_ends_stays_until_it_is_seen(
    autojump_clock, tmp_path, monkeypatch
):
    room = Room(tmp_path, monkeypatch, {"show_predictions": True})
    async with room.cluster.open():
        await room.add(4, 1)
        await room.add(20, 2)
        await room.cluster.stop(room.pi)
        room.pi.config = evolve(room.pi.config, alarm=["air > 25"])
        room.cluster.start(room.pi)
        viewer = room.cluster.watch()
        await room.add(4, 2)
        assert "Ended alarm at pi: air > 10 held" in describe_fleet(viewer.view())
        await room.pi.agent.answers()["order"](payload="acknowledge")
        await room.add(4, 2)
        assert "Ended alarm" not in describe_fleet(viewer.view())
