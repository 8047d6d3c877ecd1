"""A viewer shows each machine with all its tasks, and gives labels to it."""

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import attrs
import numpy as np
import pytest
import trio

from gossipfl.cli.output.fleet_list import print_fleet
from gossipfl.cluster.draft import Draft
from gossipfl.common.json_records import from_json
from gossipfl.config import build_config
from gossipfl.errors import ConfigError
from gossipfl.fleet.report import DeviceReport, MachineReport
from gossipfl.fleet.roster import Device
from gossipfl.fleet.view import Condition, DeviceView, FleetView
from gossipfl.fleet.vitals import Trouble, Vitals
from gossipfl.monitoring.alarms import hook
from gossipfl.monitoring.alarms.link import address_key
from gossipfl.monitoring.page.sentence import describe_fleet
from gossipfl.monitoring.viewed import Viewed
from gossipfl.monitoring.viewing import LOOK_S
from gossipfl.operator.definitions.first_file import make_manifests
from gossipfl.operator.viewer.steering import OperatorSteering
from gossipfl.operator.viewer.viewer import Viewer
from gossipfl.runtime.clock import DeviceClock
from tests.simulation.cluster import MANIFEST, until
from tests.simulation.drafted import NOW_S, Drafted, manifest_of

URL = "http://127.0.0.1:9/hook"  # nothing is sent: `sent` replaces the hook's queue
TASKS = {"anomalies": True}, {"target": ("power",), "pieces": 0}
START_S = NOW_S + 86_400  # a day after the certificates are issued


def write(path: Path, air: float) -> str:
    times = np.datetime64(START_S, "s") - 60 * np.arange(120)[::-1]
    values = np.random.default_rng(0).normal((air, 300), 1, (120, 2)).round(2)
    rows = (f"{at}Z,{a},{b}\n" for at, (a, b) in zip(times, values, strict=True))
    path.parent.mkdir(exist_ok=True)
    path.write_text("time,air,power\n" + "".join(rows))
    return str(path)


def shown(viewer: Viewer) -> dict[str, DeviceView]:
    return {each.name: each for each in viewer.view().devices}


@pytest.fixture
def sent(monkeypatch) -> list[bytes]:
    found: list[bytes] = []
    monkeypatch.setattr(hook.Hook, "put", lambda _, given: found.extend(x for _, x in given))
    return found


@asynccontextmanager
async def rooms(
    folder: Path, monkeypatch: Any, machines: int = 2, **second: Any
) -> AsyncIterator[Drafted]:
    """pi1 has a warm room1 and room2, and pi2 has room2 and room3. Or each has only its first."""
    start_s = START_S - trio.current_time()
    monkeypatch.setattr(DeviceClock, "__call__", lambda _: start_s + trio.current_time())
    like = Path(write(folder / "like.csv", 4))
    manifests = make_manifests(MANIFEST.cluster, TASKS, like, lambda _: None)
    manifests = [attrs.evolve(each, show_predictions=True) for each in manifests]
    cluster = Drafted(folder, monkeypatch, manifests[0])
    cluster.operator.define(manifests, {})
    for name, airs, more in (
        ("pi1", {"room1": 20, "room2": 4}, {"alarm": ["air > 10"], "alarm_url": [URL]}),
        ("pi2", {"room2": 4, "room3": 4}, second),
    ):
        data = [write(folder / f"{name}-rows" / f"{room}.csv", air) for room, air in airs.items()]
        cluster.admit(name, data=data[:machines], interval_s=5.0, **more)
    async with cluster.open():
        yield cluster


@pytest.mark.long
async def test_machines_are_shown_labelled_and_reported_once(
    autojump_clock, tmp_path, monkeypatch, sent, capsys
):
    async with rooms(tmp_path, monkeypatch, page_url="https://pi2.example/cold") as cluster:
        viewer = cluster.watch(alarm_url=[URL], silence="1 min")
        names = {"room1", "pi1/room2", "pi2/room2", "room3"}

        def has_both_tasks() -> bool:
            found = shown(viewer)
            return found.keys() == names and all(len(e.predictions) == 2 for e in found.values())

        await until(has_both_tasks, within_s=30)
        found = shown(viewer)
        assert [each.target for each in found["room3"].predictions] == ["condition", "power"]
        assert {name for name in names if found[name].alarms} == {"room1"}
        record = found["room1"].alarms[0].record
        assert (record.crossings, record.value, record.extreme) == (1, None, None)
        assert (found["room3"].device, found["room3"].page) == ("pi2", "https://pi2.example/cold/")

        labels, now_s = (
            viewer.links.labelling,
            cluster.machines[0].agent.context.environment.wall_clock(),
        )
        assert "iced" in await labels.label("room1", "iced", now_s - 1800)
        await until(lambda: shown(viewer)["room1"].answer == "iced", within_s=5)
        (label,) = await labels.labels("room1")
        assert viewer.view().words == ("iced",)
        assert not await labels.labels("pi1/room2")
        print_fleet(from_json(FleetView, attrs.asdict(viewer.view())))
        assert "answered: this was iced" in capsys.readouterr().out
        await labels.correct("room1", label.number, "open door")
        await until(lambda: shown(viewer)["room1"].answer == "open door", within_s=5)
        await labels.withdraw("room1", label.number)
        await until(lambda: not shown(viewer)["room1"].answer, within_s=5)
        with pytest.raises(ConfigError, match="label"):
            await labels.withdraw("room1", label.number)

        for each in cluster.machines:  # an idle cluster saves time
            await cluster.stop(each)
        await until(lambda: shown(viewer)["room1"].condition is Condition.SILENT, within_s=200)
        assert shown(viewer)["room1"].alarms[0].quiet_since_s
        with pytest.raises(ConfigError, match="pi1 is away"):
            await labels.label("pi1/room2", "iced")
        await until(lambda: any(b'"source": "device"' in each for each in sent), within_s=600)
        await trio.sleep(60)
        found = [each for each in map(json.loads, sent) if each.get("source") == "device"]
        assert sorted(each["machine"] for each in found) == ["pi1", "pi2"]

        steering = OperatorSteering(cluster.operator, viewer, cluster.viewing_device)
        assert "pi1 is excluded" in await steering.revoke("room1")
        await until(lambda: shown(viewer).keys() == {"room2", "room3"}, within_s=10)


async def test_a_label_is_answered_while_a_report_waits_for_predictions(
    autojump_clock, tmp_path, monkeypatch, sent
):
    async def wait(*_):
        await trio.sleep_forever()

    async with rooms(tmp_path, monkeypatch) as cluster:
        viewer = cluster.watch()
        await until(lambda: "room1" in shown(viewer), within_s=60)
        monkeypatch.setattr(Viewed, "report", wait)
        await trio.sleep(2 * LOOK_S)
        now_s = cluster.machines[0].agent.context.environment.wall_clock()
        assert "iced" in await viewer.links.labelling.label("room1", "iced", now_s - 1800)


async def test_labels_need_a_viewer_and_an_owner_who_shows_predictions(
    autojump_clock, tmp_path, monkeypatch, sent
):
    async with rooms(tmp_path, monkeypatch, hide_predictions=True, alarm=["air > 1"]) as cluster:
        viewer, peer = cluster.watch(), cluster.watch("other", role="peer")
        await until(lambda: all(len(shown(each)) == 4 for each in (viewer, peer)), within_s=60)
        await until(
            lambda: bool(cluster.machines[1].agent.machines.first.alarms.present), within_s=60
        )
        await trio.sleep(10)
        hidden = shown(viewer)["room3"]
        assert (hidden.predictions, hidden.alarms, hidden.alarm_rules) == ((), (), ())
        assert "Alarms of pi2 would not appear here" in describe_fleet(viewer.view())
        assert viewer.roster.report_of("room1").addresses
        assert not peer.roster.report_of("room1").addresses
        with pytest.raises(ConfigError, match="keeps its predictions"):
            await viewer.links.labelling.labels("room3")
        with pytest.raises(ConfigError, match="only a viewer"):
            await peer.links.labelling.label("room1", "iced", 1.0)
        with pytest.raises(ConfigError, match="out of range"):
            await viewer.links.labelling.label("room1", "iced", float("nan"))


async def test_a_viewer_repeats_no_message_that_the_device_sends_to_the_same_address(
    autojump_clock, tmp_path, monkeypatch
):
    sent: list[tuple[int, str]] = []

    def put(own: hook.Hook, given: Any) -> None:
        found = [json.loads(document) for _, document in given]
        sent.extend((own.key, each["machine"]) for each in found if each.get("source") == "rows")

    monkeypatch.setattr(hook.Hook, "put", put)
    async with rooms(tmp_path, monkeypatch) as cluster:
        for each in cluster.machines:
            await cluster.stop(each)
        viewer = cluster.watch(alarm_url=[URL, f"{URL}2"])
        vitals = Vitals(troubles=Trouble.NO_ROWS, silent_s=START_S - 3600)
        machines = MachineReport(name="a", vitals=vitals), MachineReport(name="b")
        viewer.roster.note_admitted(b"pi3", Device("pi3", 9, heard_s=START_S + 60))
        viewer.roster.note_report(
            b"pi3", DeviceReport(machines=machines, addresses=(address_key(URL),)), START_S
        )
        await until(lambda: bool(sent), within_s=20)
    assert sent == [(address_key(f"{URL}2"), "a")]


async def test_a_viewer_sends_reminders_until_they_are_acknowledged(
    autojump_clock, tmp_path, monkeypatch, sent
):
    def reminders() -> int:
        documents = map(json.loads, sent)
        return sum(x["event"] == "silence.reminder" and x["machine"] == "a" for x in documents)

    async with rooms(tmp_path, monkeypatch) as cluster:
        for each in cluster.machines:
            await cluster.stop(each)
        viewer = cluster.watch(alarm_url=[URL], alarm_repeat_interval="1 min", silence="1 day")
        vitals = Vitals(troubles=Trouble.NO_ROWS, silent_s=START_S - 2 * 86_400)
        machines = MachineReport(name="a", vitals=vitals), MachineReport(name="b")
        viewer.roster.note_admitted(b"pi3", Device("pi3", 9, heard_s=START_S + 60))
        viewer.roster.note_report(
            b"pi3", DeviceReport(machines=machines, addresses=(address_key(URL),)), START_S
        )
        await until(lambda: reminders() == 2, within_s=200)
        order = viewer.answers()["order"]
        assert "only acknowledge" in (await order("snooze"))["error"]
        assert "no such alarm" in (await order("acknowledge", "b"))["error"]
        assert await order("acknowledge", "a") == {"done": ["a: acknowledged “silent”"]}
        await trio.sleep(130)
        assert reminders() == 2


@pytest.mark.long
async def test_the_alarm_of_a_removed_machine_ends_once(
    autojump_clock, tmp_path, monkeypatch, sent
):
    async with rooms(tmp_path, monkeypatch) as cluster:
        pi1 = cluster.machines[0]
        await until(lambda: bool(sent), within_s=30)
        given = {"state": str(pi1.config.state), "listen": "pi1:7411", "mdns": False}
        given |= {"data": str(tmp_path / "pi1-rows" / "room2.csv"), "alarm_url": [URL]}
        for _ in range(2):
            await cluster.stop(pi1)
            pi1.config = build_config(given, "test")
            cluster.start(pi1)
            await trio.sleep(10)
    ends = [each for each in map(json.loads, sent) if each["event"] == "alarm.ended"]
    assert [(each["machine"], "machine was removed" in each["text"]) for each in ends] == [
        ("room1", True)
    ]


@pytest.mark.long
async def test_an_acknowledgement_on_the_device_stops_the_reminders_of_a_viewer(
    autojump_clock, tmp_path, monkeypatch, sent
):
    def reminders(machine: str) -> int:
        documents = map(json.loads, sent)
        return sum(x["event"] == "alarm.reminder" and x["machine"] == machine for x in documents)

    monkeypatch.setattr("gossipfl.operator.viewer.alarms.USEFUL_ROUNDS", 1)
    rules = ["power > 10 for 0 s"]
    async with rooms(tmp_path, monkeypatch, alarm=rules) as cluster:
        cluster.watch(alarm=rules, alarm_url=[URL], alarm_repeat_interval="1 min")
        await until(lambda: reminders("room3") == 1, within_s=300)
        order = cluster.machines[1].agent.answers()["order"]
        assert "done" in await order("acknowledge", "room3")
        await until(lambda: reminders("pi2/room2") == 3, within_s=200)
        assert reminders("room3") == 1


@pytest.mark.long
async def test_a_node_watches_256_machines_and_a_viewer_sees_the_alarm_of_the_last(
    autojump_clock, tmp_path, monkeypatch, sent
):
    start_s = START_S - trio.current_time()
    monkeypatch.setattr(DeviceClock, "__call__", lambda _: start_s + trio.current_time())
    airs = {f"room{number:03}": 4 for number in range(255)} | {"warm": 20}
    data = [write(tmp_path / "rows" / f"{room}.csv", air) for room, air in airs.items()]
    (manifest,) = make_manifests(MANIFEST.cluster, TASKS[1:], Path(data[0]), lambda _: None)
    manifest = attrs.evolve(manifest, show_predictions=True)
    cluster = Drafted(tmp_path, monkeypatch, manifest)
    cluster.operator.define([manifest], {})
    cluster.admit("pi", data=data, interval_s=5.0, alarm=["air > 10"], alarm_url=[URL])
    async with cluster.open():
        viewer = cluster.watch()
        with trio.fail_after(60):
            while not any(machine.alarms for machine in shown(viewer).values()):  # noqa: ASYNC110
                await trio.sleep(LOOK_S)
        machines = shown(viewer)
    assert machines.keys() == airs.keys()
    assert all(machine.reading_s == START_S for machine in machines.values())
    assert [name for name, machine in machines.items() if machine.alarms] == ["warm"]
    assert [json.loads(message)["machine"] for message in sent] == ["warm"]


@pytest.mark.long
@pytest.mark.parametrize("machines", [1, 2])
async def test_a_member_that_is_no_viewer_gets_no_prediction_alarm_or_time_of_a_row(
    autojump_clock, tmp_path, monkeypatch, sent, machines
):
    """The predictions of one machine travel in the vitals, and those of several in the report."""
    async with rooms(tmp_path, monkeypatch, machines=machines) as cluster:
        viewer = cluster.watch()
        member = cluster.watch("neighbour", role="peer")

        def secrets(watcher: Viewer) -> set[str]:
            names = "predictions", "alarms", "silences", "reading_s"
            devices = watcher.view().devices
            return {name for name in names for device in devices if getattr(device, name)}

        await until(lambda: secrets(viewer) >= {"predictions", "alarms", "reading_s"}, within_s=60)
        assert secrets(member) == set()
        await until(lambda: "silences" in secrets(viewer), within_s=7200)
        await trio.sleep(600)
        assert secrets(member) == set()
        view = member.view()
        assert shown(member).keys() == shown(viewer).keys()
        assert all(device.rounds and device.hides_alarms for device in view.devices)
        assert "cluster invite --role viewer" in view.unshown
        assert "air > 10" not in str(view)


async def test_a_member_that_is_no_viewer_is_told_that_its_rule_watches_nothing(
    autojump_clock, tmp_path, monkeypatch, sent
):
    async with rooms(tmp_path, monkeypatch) as cluster:
        member = cluster.watch(role="peer", alarm=["power > 400"])
        await until(lambda: shown(member), within_s=60)
        assert "watches nothing" in member._alarms.problem
        assert "admit it again as a viewer" in member._alarms.problem


@pytest.mark.long
async def test_the_last_device_is_alone_soon_after_its_neighbours_have_failed(
    autojump_clock, tmp_path, monkeypatch, sent
):
    async with rooms(tmp_path, monkeypatch, machines=1) as cluster:
        viewer = cluster.watch()
        await until(lambda: all(x.neighbours for x in shown(viewer).values()), within_s=60)
        await trio.sleep(30)
        await cluster.stop(cluster.machines[0])
        await until(lambda: shown(viewer)["pi2"].condition is Condition.ALONE, within_s=45)


@asynccontextmanager
async def warm_before_a_model(
    folder: Path, monkeypatch: Any, options: dict[str, Any], defined: Any = None, **own: Any
) -> AsyncIterator[Viewer]:
    """options: of the draft.  defined: a manifest that does not suit the device's columns."""
    start_s = START_S - trio.current_time()
    monkeypatch.setattr(DeviceClock, "__call__", lambda _: start_s + trio.current_time())
    cluster = Drafted(folder, monkeypatch, Draft.of(MANIFEST.cluster, options))
    if defined is not None:
        cluster.operator.define([defined], {})
    pi = cluster.admit("pi", data=write(folder / "room.csv", 20), alarm=["air > 10"], **own)
    async with cluster.open():
        viewer = cluster.watch()
        await trio.sleep(60)
        assert pi.agent.machines.first.alarms.present
        assert not pi.agent.context.job.has_model
        assert (pi.agent.context.definitions.newest is None) == (defined is None)
        yield viewer


@pytest.mark.parametrize("defined", [None, manifest_of("flow", show_predictions=True)])
async def test_a_viewer_sees_the_alarms_of_a_device_without_a_model(
    autojump_clock, tmp_path, monkeypatch, defined
):
    options = {"show_predictions": defined is None}
    async with warm_before_a_model(tmp_path, monkeypatch, options, defined) as viewer:
        assert "Alarm at pi: air > 10 since " in describe_fleet(viewer.view())
        (alarm,) = shown(viewer)["pi"].alarms
        assert (alarm.record.crossings, alarm.record.value) == (1, None)
        assert not await viewer.links.labelling.labels("pi")


@pytest.mark.parametrize(
    ("options", "defined", "is_hidden_by_owner", "said"),
    [
        ({}, None, False, "Alarms of pi would not appear here"),
        ({"show_predictions": True}, None, True, "Alarms of pi would not appear here"),
        ({"show_predictions": True}, manifest_of("flow"), False, "Alarms of pi would not appear"),
        ({"show_predictions": True, "secure_aggregation": True}, None, False, "cannot see the"),
    ],
)
async def test_a_device_whose_alarms_are_hidden_is_not_called_well(
    autojump_clock, tmp_path, monkeypatch, options, defined, is_hidden_by_owner, said
):
    async with warm_before_a_model(
        tmp_path, monkeypatch, options, defined, hide_predictions=is_hidden_by_owner
    ) as viewer:
        assert (shown(viewer)["pi"].alarms, shown(viewer)["pi"].alarm_rules) == ((), ())
        assert said in describe_fleet(viewer.view())
        assert " well" not in describe_fleet(viewer.view())
