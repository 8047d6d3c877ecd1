"""Alarms of a node and of a viewer are reported once, also across restarts.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

from datetime import UTC, datetime

import trio
from attrs import evolve

from gossipfl.fleet.alarm_rules import message
from gossipfl.fleet.alarm_rules.state import ENDS_S, QUIET_S
from gossipfl.fleet.delivery import messages
from gossipfl.fleet.metrics import write_metrics
from gossipfl.fleet.vitals import Trouble
from gossipfl.monitoring.page.sentence import describe_fleet
from tests.simulation import test_anomalies
from tests.simulation.cluster import Cluster, SteadyCluster, until
from tests.simulation.device import START_S, Device
from tests.simulation.readings import skewed
from tests.simulation.test_predictions import SHOWN, SIDES, watched, write
from tests.simulation.test_viewer import USUAL, shown

MINUTE_S = 60.0


async def log(device: Device, side: str, minutes: float) -> None:
    """Append a row each minute."""
    for _ in range(round(minutes)):
        write(device, side)
        await trio.sleep(MINUTE_S)


def steps(events) -> list[str]:
    """What has happened to alarms."""
    names = [str(event["event"]) for event in events]
    return [name.removeprefix("alarm.") for name in names if name.startswith("alarm.")]


async def test_an_alarm_of_a_node_survives_a_power_cut(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), **USUAL)
    device = cluster.devices[0]
    settings = {"data": tmp_path / "log.csv", "time_zone": "UTC", "alarm": ("right for 3 min",)}
    device.config = evolve(device.config, **settings)
    write(device, "left")
    async with cluster.open():
        await cluster.start()
        await log(device, "left", 10)
        assert device.status()["alarms"] == []
        began_s = trio.current_time()
        await log(device, "right", 2)
        assert steps(device.events) == []
        await log(device, "right", 3)
        assert steps(device.events) == ["began"]
        (alarm,) = device.status()["alarms"]
        assert alarm["rule"] == "right for 3 min"
        assert began_s <= alarm["since_s"] <= began_s + device.config.folder_interval_s
        await cluster.kill(device)
        await trio.sleep(3600)
        await cluster.start(device)
        await log(device, "right", 10)
        assert device.status()["alarms"] == [alarm]
        await trio.sleep(2 * QUIET_S)
        assert steps(device.events) == ["began", "quiet"]
        await log(device, "left", ENDS_S / MINUTE_S - 1)
        assert steps(device.events) == ["began", "quiet"]
        await log(device, "left", 3)
        assert steps(device.events) == ["began", "quiet", "ended"]
        assert device.status()["alarms"] == []


async def test_an_alarm_ends_when_its_owner_removes_it(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), **USUAL)
    device = cluster.devices[0]
    without = evolve(device.config, data=tmp_path / "log.csv", time_zone="UTC")
    device.config = evolve(without, alarm=("x > 0",))
    write(device, "right")
    async with cluster.open():
        await cluster.start()
        await until(lambda: steps(device.events) == ["began"], within_s=60)
        for _ in range(2):
            await cluster.stop(device)
            device.config = without
            await cluster.start(device)
            await trio.sleep(MINUTE_S)
            assert steps(device.events) == ["began", "ended"]
        assert device.running.alarms.rules == ()


async def test_a_viewer_applies_an_alarm_to_all_devices(autojump_clock, tmp_path, rng, sized):
    cluster = Cluster(tmp_path, skewed(rng, sized(2, 3)), manifest=SHOWN, round_s=sized(0.3, 0.0))
    first, second, *_ = cluster.devices
    async with watched(cluster, tmp_path):
        await trio.sleep(2 * MINUTE_S)
        async with cluster.watch(first, alarm=("right",)) as viewer:

            def alarmed() -> set[str]:
                return {name for name, device in shown(viewer).items() if device.alarms}

            await until(lambda: len(viewer.links.mesh) == len(cluster.devices), within_s=60)
            for device in (first, second):
                await log(device, "left", 2)
            assert alarmed() == set()
            await log(second, "right", 4)  # a prediction must last for 2 minutes
            await until(lambda: alarmed() == {second.name}, within_s=30)
            assert viewer.view().devices[0].name == second.name
            assert shown(viewer)[first.name].alarm_rules == ("right",)
            (note,) = (each for each in viewer.notes(second.name) if each.event == "alarm.began")
            assert note.text.startswith(f"{second.name}: alarm “right”, since ")
            assert note.is_problem


async def test_rows_between_two_looks_and_during_a_restart_count(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 2), **USUAL)
    device, path = cluster.devices[0], tmp_path / "log.csv"
    device.config = evolve(device.config, data=path, alarm=("x > 0", "right"), silence="off")
    minute = 0

    def add(*stretches: tuple[str, int]) -> None:
        nonlocal minute
        with path.open("a") as file:
            for x, y in (SIDES[side] for side, rows in stretches for _ in range(rows)):
                minute += 1
                then = datetime.fromtimestamp(START_S + MINUTE_S * minute, UTC)
                file.write(f"{then:%Y-%m-%dT%H:%M:%SZ},{x},{y}\n")

    def told(rule: str) -> list[str]:
        return steps(each for each in device.events if each.get("rule") == rule)

    path.write_text("time,x,y\n")
    add(("left", 20), ("right", 5), ("left", 20))
    async with cluster.open():
        await cluster.start()
        await trio.sleep(5 * MINUTE_S)
        assert steps(device.events) == [], "what was before the first start is history"
        add(("right", 5), ("left", 20))
        await trio.sleep(20)
        assert told("x > 0") == told("right") == ["began", "ended"]
        assert device.status()["alarms"] == []
        assert len(device.running.alarms.shown) == 2
        await cluster.kill(device)
        add(("right", 5), ("left", 20))
        await cluster.start(device)
        await trio.sleep(5 * MINUTE_S)
        assert told("x > 0") == told("right") == ["began", "ended"] * 2


async def test_silent_rows_and_devices_come_first_and_are_reported(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), manifest=SHOWN, **USUAL)
    healthy, off, dead = cluster.devices

    async def follow(minutes: int, *devices: Device) -> None:
        for _ in range(2 * minutes):
            for device in devices:
                write(device, "left")
            await trio.sleep(MINUTE_S / 2)

    def notes(device: Device) -> list[str]:
        return [each.text for each in viewer.notes(device.name) if "silence" in each.event]

    async with watched(cluster, tmp_path) as viewer:
        await follow(3, *cluster.devices)
        assert not any(each.silences for each in viewer.view().devices)
        await follow(3, healthy, off)
        view = viewer.view()
        assert (view.devices[0].name, view.devices[0].condition) == (dead.name, "troubled")
        assert describe_fleet(view).startswith(f"Silence at {dead.name}: no new rows since ")
        assert "2 of 3 nodes have side left" in describe_fleet(view)
        assert "left" in view.devices[0].predictions[0].day, "its strip stays"
        assert f'node="{dead.name}",cluster="{view.cluster}",source="rows"}} 1' in write_metrics(
            view
        )
        assert [each["source"] for each in dead.status()["silences"]] == ["rows"]
        sent = await dead.running.vitals_report.read_for(viewer.context.credentials.certificate)
        assert sent.troubles == Trouble.NO_ROWS
        await cluster.kill(off)
        await follow(4, healthy, dead)
        assert describe_fleet(viewer.view()).startswith(f"{off.name} is silent: not seen from here")
        assert notes(off) == [f"{off.name}: the device has been silent for much longer than usual."]
        assert notes(dead)[-1] == f"{dead.name}: the logger is no longer silent."
        assert notes(healthy) == []


async def test_the_message_about_unusual_readings_names_the_column(
    autojump_clock, tmp_path, monkeypatch
):
    texts = []

    def describe(*arguments):
        texts.append((found := message.describe(*arguments))["body"])
        return found

    monkeypatch.setattr(messages, "describe", describe)
    autojump_clock.jump(START_S)
    cluster, (pump,) = test_anomalies.make_pumps(tmp_path, [3000])
    pump.device.config = evolve(pump.device.config, alarm=("unusual",), alarm_command="true")
    async with cluster.open():
        await cluster.start()
        await test_anomalies.run([pump], 11)
        await test_anomalies.run([pump], 10, leak=0.05)
    assert len(texts) == 1
    assert "pressure" in texts[0]


async def test_a_state_that_a_column_has_never_had_is_reported(autojump_clock, tmp_path, rng):
    cluster = Cluster(tmp_path, skewed(rng, 1))
    (device,), path = cluster.devices, tmp_path / "log.csv"
    path.write_text("x,y,lock\n" + "1,2,locked\n2,1,unlocked\n" * 9)
    alarms = "lock is unlokced", "lock is Unlocked", "lock != locked"
    device.directory.chmod(0o700)
    device.config = evolve(device.config, data=path, alarm=alarms)
    async with cluster.open():
        await cluster.start()
    assert [each["warning"] for each in device.events if each["event"] == "data.warning"] == [
        "alarm 'lock is unlokced': 'lock' has never been 'unlokced': did you mean 'unlocked'?"
    ]
