"""Limits and silence for the readings of addresses, without a model."""

import json
from contextlib import asynccontextmanager
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest
import trio

from gossipfl.cli.output import machine_status
from gossipfl.cli.output.live_status import live_lines
from gossipfl.cluster.draft import Draft
from gossipfl.common.addresses import parse_data
from gossipfl.common.json_records import to_json
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.fleet.status import MachineStatus
from gossipfl.jobs.job import Job
from gossipfl.monitoring.alarms.binding import bind
from gossipfl.monitoring.alarms.outlets import Outlets
from gossipfl.monitoring.alarms.rules import open_rules
from gossipfl.monitoring.alarms.service import Alarms
from gossipfl.monitoring.machines.report import live_status
from gossipfl.monitoring.own_fleet import OwnFleet
from gossipfl.monitoring.page.fleet_routes import FleetRoutes
from gossipfl.runtime.progress import Progress
from gossipfl.sources.live.driver import Sensor
from gossipfl.sources.live.tracks import Track
from tests.fleet.statuses import status_of
from tests.sources.live.recorder_rig import Hand, Rig, cells, run_inline

DRAFT = Draft.of("rooms", {})


class Node(Rig):
    def __init__(self, *args) -> None:
        super().__init__(*args)
        self.kept = {}

    @asynccontextmanager
    async def watch(self, *rules: str, **flags):
        self.flags |= {"alarm": list(rules), **flags}
        async with self.run() as recorder, trio.open_nursery() as nursery:
            self.progress = Progress()
            self.context = context = SimpleNamespace(
                config=self.config,
                name="attic",
                title="attic",
                machine="",
                watched_paths=(),
                alarm_audience="",
                agreement=DRAFT,
                job=Job(DRAFT, recorders={"": recorder}),
                observer=self.observer,
                progress=self.progress,
                column_problems=(),
                saved=SimpleNamespace(kept=dict(self.kept)),
                journal=SimpleNamespace(put=lambda each: self.kept.update({each.name: each.value})),
                environment=SimpleNamespace(wall_clock=self.clock, run_blocking=run_inline),
            )
            self._nursery, self._outlets = nursery, Outlets(context)
            nursery.start_soon(self._outlets.run)
            await self._start_alarms()
            yield
            nursery.cancel_scope.cancel()

    async def _start_alarms(self) -> None:
        async def run(alarms, scope):
            with scope:
                await alarms.run()

        self.alarms = Alarms(self.context, self._outlets, open_rules(self.config, DRAFT))
        self._scope = trio.CancelScope()
        self._nursery.start_soon(run, self.alarms, self._scope)
        await trio.sleep(0.1)

    @asynccontextmanager
    async def replacing_alarms(self):
        """None run during the block, as when the node has loaded its model."""
        self._scope.cancel()
        await trio.sleep(0.1)
        yield
        self.context.saved.kept.update(self.kept)
        await self._start_alarms()

    @property
    def on(self) -> list[str]:
        return [each.rule for each in self.alarms.present]

    @property
    def problems(self) -> str:
        return " ".join(each.problem for each in self.progress.source_problems)

    @property
    def silent(self) -> list[str]:
        return [each.column for each in self.progress.silences]


@pytest.fixture
def node(tmp_path, monkeypatch) -> Node:
    return Node(tmp_path, monkeypatch)


def tracks(*names: str) -> dict[str, Track]:
    found = {}
    for name in names:
        unit = {"temperature": "°C", "humidity": "%"}.get(name.rpartition(".")[2], "")
        found[name] = Track(name, (0, name), unit, in_rows="battery" not in name)
        found[name].put({"door": "closed", "mode": "cool"}.get(name, 0.0), 0.0)
    return found


@pytest.mark.parametrize(
    ("rule", "names", "meant"),
    [
        ("air > 8", ["air.temperature", "air.battery", "stair"], "air.temperature"),
        ("air > 8", ["room2_air", "air_setpoint"], "room2_air"),
        ("air > 8", ["Air", "room2_air"], "Air"),
        ("air > 46 °F", ["air.temperature", "air.humidity"], "air.temperature"),
        ("room2_air > 8", ["air", "water"], "air"),
        ("battery < 10", ["air.temperature", "air.battery"], "air.battery"),
        ("sensor.room2_air > 8", ["air", "air_setpoint"], "air"),
        ("climate.hall is off", ["hall.mode", "hall.setpoint"], "hall.mode"),
        ("switch.pump", ["pump", "pump.switch"], "pump.switch"),
        ("plug/ENERGY/Power > 8", ["plug.ENERGY.Power"], "plug.ENERGY.Power"),
        ("door", ["door"], "door"),
        ("not pump", ["pump"], "pump"),
        ("mode is defrost", ["mode"], "mode"),
    ],
)
def test_a_rule_finds_its_sensor(rule, names, meant):
    assert bind(rule, tracks(*names), machine="room2").track.name == meant


@pytest.mark.parametrize(
    ("rule", "said"),
    [
        ("air > 8", "can mean air.temperature and air.humidity"),
        ("water > 8", "no sensor 'water'"),
        ("outdoor.mode is cool", "no sensor"),
        ("temperature > 8 kW", "use °C"),
        ("mode > 3", "has texts"),
    ],
)
def test_a_rule_without_one_sensor_says_why(rule, said):
    with pytest.raises(ConfigError, match=said):
        bind(rule, tracks("air.temperature", "air.humidity", "mode"))


@pytest.mark.parametrize(
    "rule", ["air > warm", "air > 8 and door", "2 < air < 8", "air > 8 for ever"]
)
def test_a_rule_that_no_sensor_can_make_right_is_refused_at_the_start(node, rule):
    node.flags["alarm"] = [rule]
    with pytest.raises(ConfigError, match="alarm"):
        open_rules(node.config, DRAFT)


async def test_the_first_reading_raises_an_alarm_at_once_however_brief(node, autojump_clock):
    async with node.watch("air > 8", "battery < 10", "unusual for 5 min"):
        for value in (9.5, 3):
            await node.put({"air.temperature": value, "air.battery": 5}, wait_s=0)
        await trio.sleep(0.1)
        assert node.on == ["air > 8", "battery < 10"]
        await trio.sleep(320)
        assert (node.on, node.problems) == (["battery < 10"], "")
        assert [each["rule"] for each in node.named("alarm.waiting")] == ["unusual for 5 min"]


@pytest.mark.long
async def test_a_battery_outside_the_recording_warns_in_time_after_a_restart(node, autojump_clock):
    rule, charges = "battery < 10 within 20 min", iter(range(45, 0, -1))

    async def discharge(minutes):
        for _ in range(minutes):
            await node.minute({"air.temperature": 4, "air.battery": next(charges)})

    async with node.watch(rule):
        await discharge(14)
        assert node.on == []
        node.alarms.keep(can_wait=False)
    async with node.watch(rule):
        await discharge(5)
        assert node.on == [rule]  # at 27 %
        for _ in range(7):
            await node.minute({"air.temperature": 4, "air.battery": 100})
        assert (node.on, len(node.named("alarm.began"))) == ([], 1)


async def test_an_alarm_brings_the_rows_to_the_card(node, autojump_clock):
    async with node.watch("air > 8"):
        for _ in range(5):
            await node.minute({"air": 3})
        await node.minute({"air": 9})
        assert cells(node.card, "air") == [*"333339"]


async def test_a_duration_passes_without_readings_but_not_while_the_node_is_off(
    node, autojump_clock
):
    async with node.watch("door for 2 min"):
        await node.put({"door": True})
        await trio.sleep(60)
    await trio.sleep(3600)
    async with node.watch("door for 2 min"):
        await node.put({"door": True})
        await trio.sleep(30)
        assert node.on == []
        await trio.sleep(40)
        assert node.on == ["door for 2 min"]
    async with node.watch("door for 2 min"):
        await node.put({"door": True})
        assert (node.on, len(node.named("alarm.began"))) == (["door for 2 min"], 1)


async def test_a_rule_that_watches_nothing_is_a_problem_until_it_does(node, autojump_clock):
    async with node.watch("air > 8"):
        await trio.sleep(12)
        assert "no sensor 'air'" in node.problems
        await node.put({"air.humidity": 45})
        await trio.sleep(2)
        assert (node.on, node.problems) == (["air > 8"], "")
        await node.put({"air.temperature": 4})
        await trio.sleep(2)
        assert node.on == []
        assert "can mean air.humidity and air.temperature" in node.problems
        assert len(node.named("alarm.unbound")) == 2


async def test_a_wrong_machine_is_a_problem_after_seconds(node, autojump_clock):
    async with node.watch("air > 8", machine="rom2"):
        await node.put({"room1_air": 3, "room2_air": 4}, wait_s=13)
        assert "Nothing is recorded: no sensor has rom2 in its name" in node.problems
        (warning,) = node.named("source.warning")
        assert "room2" in warning["warning"]
        await node.put({"rom2_air": 3}, wait_s=2)
        assert node.problems == ""


async def test_status_shows_the_sensors_and_no_password(node, autojump_clock):
    async with node.watch("air > 8", data=parse_data("mqtt://ann:hunter2@pi")):
        await node.minute({"air": 3.5, "door": True, "battery": 97})
        answer = to_json(live_status(node.recorder, node.progress.limits))
    lines = dict(live_lines(status_of(answer).watched))
    assert (lines["source"], lines["watches"]) == ("mqtt://pi: connected", "air > 8: air")
    air, door, battery = lines["sensors"].splitlines()
    assert (air[:9], door[:9], battery[-14:]) == ("air: 3.5,", "door: on,", "(not recorded)")
    assert "hunter2" not in json.dumps([answer, node.events])


async def test_an_address_that_is_down_is_one_problem_and_one_message(node, autojump_clock):
    async with node.watch():
        await node.put({"air": 3, "door": False})
        node.fail("the broker is off")
        await trio.sleep(2)
        assert (node.problems, node.silent) == ("mqtt://pi: the broker is off.", [])
        assert "ann" not in json.dumps([to_json(live_status(node.recorder, {})), node.events])
        await trio.sleep(200)
    async with node.watch():
        assert node.silent == ["mqtt://pi"]
        await trio.sleep(200)
        assert (node.problems, node.silent) == ("", [])
    assert [each["what"] for each in node.named("silence.began", "silence.ended")] == [
        "mqtt://pi"
    ] * 2


@pytest.mark.parametrize(("silence", "silent"), [("auto", ["air"]), ("off", [])])
async def test_a_sensor_that_stops_is_silent_until_it_returns(
    node, autojump_clock, silence, silent
):
    async with node.watch(silence=silence):
        await node.put({"door": False})
        for number in range(30):
            await node.put({"air": number}, wait_s=2)
        await trio.sleep(150)
        assert node.silent == silent
        await node.put({"air": 3}, wait_s=2)
        assert node.silent == []


@pytest.mark.parametrize("is_killed", [False, True])
async def test_a_duration_continues_across_a_restart(node, autojump_clock, is_killed):
    async with node.watch("air > -6 for 60 s"):
        for value in [-18] * 5 + [-4.5] * 15:
            await node.put({"air": value}, wait_s=3)
        before = dict(node.kept)
    node.kept = before if is_killed else node.kept
    await trio.sleep(4)
    async with node.watch("air > -6 for 60 s"):
        await node.put({"air": -4.5}, wait_s=9)
        assert node.on == []
        await node.put({"air": -4.5}, wait_s=4)
        assert node.on == ["air > -6 for 60 s"]


async def test_limits_apply_to_the_history(node, autojump_clock, monkeypatch):
    monkeypatch.setattr(Hand, "has_history", True)
    air = Sensor("air", holds=True)

    async def start(*past):
        now_s = node.clock()
        node.feed.put(air, past[-1][1])
        await trio.sleep(2)
        history = [(now_s - 60 * minutes, value) for minutes, value in past]
        await node.feed.backfill({air: history}, history[0][0], now_s)
        await trio.sleep(2)
        return [each["event"] for each in node.named("alarm.began", "alarm.ended")]

    async with node.watch("air > 8 for 10 min"):
        assert await start((90, 9.0), (70, 3.0), (20, 9.0)) == ["alarm.began"]
    await trio.sleep(3600)
    async with node.watch("air > 8 for 10 min"):
        found = await start((61, 9.0), (55, 3.0), (40, 9.0), (25, 3.0))
        assert found == ["alarm.began", "alarm.ended"] * 2


async def test_columns_and_units_of_the_settings_count_before_a_model(node, autojump_clock):
    async with node.watch("air > 46 °F", columns=["air=sensor.x12"], unit=["air=°C"]):
        await node.put({"x12": 9}, wait_s=2)
        assert node.on == ["air > 46 °F"]
    async with node.watch():
        assert node.named("alarm.ended")[0]["reason"] == "its rule was removed"


async def test_a_dead_machine_is_one_silence_also_after_a_restart(node, autojump_clock):
    async with node.watch():
        for number in range(30):
            await node.put({"air": number, "plug.power": number}, wait_s=2)
        await trio.sleep(150)
        assert node.silent == [""]
    async with node.watch():
        await trio.sleep(20)
        assert node.silent == [""]
        await node.put({"air": 3, "plug.power": 3}, wait_s=2)
        assert (node.silent, len(node.named("silence.ended"))) == ([], 1)


async def test_a_dead_device_is_one_silence(node, autojump_clock):
    async with node.watch():
        for number in range(30):
            await node.put({"plug.power": number, "plug.voltage": number}, wait_s=2)
        await trio.sleep(150)
        assert node.silent == ["plug.*"]
        await node.put({"plug.power": 3}, wait_s=2)
        assert node.silent == ["plug.voltage"]


@pytest.mark.parametrize(("flags", "step_s"), [({}, 5), ({"row_s": 10}, 10)])
async def test_rows_have_the_step_of_the_model_or_a_warning(node, autojump_clock, flags, step_s):
    async with node.watch(**flags):
        node.recorder.follow(Schema(columns=["air"], target="power", step_s=5))
        await node.put({"air": 3}, wait_s=31)
        assert node.recorder.rows == 30 / step_s
        assert len(node.named("source.warning")) == len(flags)
    async with node.watch():
        assert node.recorder.row_s == step_s


@pytest.mark.long
@pytest.mark.parametrize("breaks", [["stop"], ["kill"], ["outage"], ["kill", "outage", "stop"]])
async def test_restarts_and_outages_only_pause_the_time_of_a_dead_sensor(
    node, autojump_clock, breaks
):
    """No stretch between them lasts the two minutes."""

    async def send(seconds, *names):
        for number in range(seconds // 2):
            await node.put(dict.fromkeys(names, number), wait_s=2)

    async with node.watch():
        await send(60, "air", "wind")
    for kind in breaks:
        async with node.watch():
            await send(100 if kind == breaks[0] else 20, "air")
            before = dict(node.kept)
            if kind == "outage":
                node.fail("the broker is off")
                await trio.sleep(80)
                node.feed.driver.fault = ""
                await trio.sleep(11)
                await send(4, "air")
        node.kept = before if kind == "kill" else node.kept
    async with node.watch():
        await send(70, "air")
        assert node.silent == ["wind"]
    said = [each["what"] for each in node.named("silence.began")]
    assert [each for each in said if each != "mqtt://pi"] == ["wind"]


async def test_status_says_at_once_which_sensors_are_missing(node, autojump_clock, monkeypatch):
    async with node.watch():
        for number in range(30):
            await node.put({"air": number, "wind": number, "rain": number}, wait_s=2)
        await trio.sleep(20)
        await node.put({"air": 3, "rain": None})
        node.fail("the broker is off")
        await trio.sleep(2)
        answer = to_json(live_status(node.recorder, {}))
        answer["problems"] = [{"problem": node.problems, "advice": ""}]
    lines = dict(live_lines(status_of(answer).watched))
    assert lines["missing"].startswith("2 of 3 sensors: wind")
    assert lines["source"] == "mqtt://pi: not connected"
    assert "wind: no reading for " in lines["sensors"]
    task = SimpleNamespace(heading=lambda *_, **__: "", describe=lambda *_: "normal")
    found = [(task, SimpleNamespace(unusual="", missing=(), note="", changes=()))]
    monkeypatch.setattr(machine_status, "shown_predictions", lambda _: found)
    assert machine_status.prediction_lines("attic", status_of(answer).watched) == [
        ("attic", "2 of 3 sensors missing; based on the rest: normal")
    ]


async def test_the_page_has_the_sensors_and_no_password(node, autojump_clock, tmp_path):
    async with node.watch(data=parse_data("mqtt://ann:hunter2@pi")):
        await node.put({"air": 3.5}, "°C")
        node.fail("the broker is off")
        await trio.sleep(2)
        certificate = SimpleNamespace(
            name="attic", serial=1, roles=(), not_after_s=2**32, is_seed=False
        )
        vars(node.context).update(
            credentials=SimpleNamespace(certificate=certificate, is_revoked=False),
            unknown_classes={},
            class_command="",
            definitions=None,
            joining=None,
            job=SimpleNamespace(recorder=node.recorder, task=SimpleNamespace(targets=None)),
        )
        machine = SimpleNamespace(
            name="attic", title="attic", context=node.context, alarms=node.alarms, predictions=()
        )
        machines = MagicMock(first=machine, words=(), values=lambda: [machine])
        machines.__iter__.return_value = ["attic"]
        agent = MagicMock(context=node.context, machines=machines)
        fleet = OwnFleet(agent, tmp_path / "events.jsonl", shows_readings=True)
        body = (await FleetRoutes(fleet, "token")._show_fleet(None)).body.decode()
    (device,) = json.loads(body)["devices"]
    assert [(each["name"], each["text"]) for each in device["sensors"]] == [("air", "3.5 °C")]
    assert [each["address"] for each in device["sources"]] == ["mqtt://pi"]
    assert "hunter2" not in body


@pytest.mark.parametrize(
    ("addresses", "dead"),
    [
        (["rtsp://nvr/KEY?prefix=gate", "rtsp://nvr/KEY?prefix=yard"], "rtsp://nvr (yard)"),
        (["http://nvr/KEY1", "http://nvr/KEY2"], "http://nvr (address 2)"),
        (["command://read?only=a*", "command://read?only=b*"], "command://read (address 2)"),
    ],
)
async def test_addresses_that_look_alike_are_watched_apart_and_show_no_key(
    node, autojump_clock, addresses, dead
):
    async with node.watch(data=addresses):
        working, node.feed = node.recorder.listener.feeds
        node.fail("it is off")
        for number in range(90):
            working.put(Sensor("air"), float(number))
            await trio.sleep(2)
        assert node.silent == [dead]
        assert node.problems == f"{dead}: it is off."
        shown = json.dumps([node.events, to_json(live_status(node.recorder, {}))])
    assert len(node.named("silence.began")) == 1
    assert "KEY" not in shown


async def test_equally_named_devices_of_two_addresses_are_silent_apart(node, autojump_clock):
    async def send(feeds, seconds):
        for number in range(seconds // 2):
            for feed in feeds:
                feed.put(Sensor("plug.power"), float(number))
                feed.put(Sensor("plug.voltage"), float(number))
            for feed in node.recorder.listener.feeds:
                feed.put(Sensor("air"), float(number))
            await trio.sleep(2)

    async with node.watch(data=["mqtt://a?prefix=barn", "mqtt://b?prefix=shed"]):
        feeds = node.recorder.listener.feeds
        await send(feeds, 60)
        await send(feeds[1:], 300)
        assert node.silent == ["barn.plug.*"]
        await send([], 300)
        assert node.silent == ["barn.plug.*", "shed.plug.*"]


async def test_a_rule_says_that_it_watches_a_reading_only_once_it_has_a_sensor(
    node, autojump_clock
):
    async with node.watch("air > 8"):
        assert node.alarms.watched == {"air > 8": []}
        await node.put({"air": 4}, wait_s=2)
        watched = node.alarms.watched
    machine = MachineStatus(
        name="attic",
        fault=None,
        untaught_alarms=[],
        early_alarms=[],
        readings=None,
        live=None,
        rules=watched,
    )
    status = SimpleNamespace(alarms=[], machines=[machine])
    assert machine_status.alarm_lines(status) == [("rule", "“air > 8” watches the reading")]
