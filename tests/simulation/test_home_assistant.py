"""A node at brokers that store messages, refuse topics, or hang up."""

import json
from contextlib import asynccontextmanager, suppress

import pytest
import trio
import trio.testing
from attrs import evolve

from gossipfl.common.addresses import parse_data
from gossipfl.fleet.home_assistant import STATUS_TOPIC
from gossipfl.monitoring.home_assistant.publisher import HomeAssistant
from gossipfl.monitoring.own_fleet import OwnFleet
from gossipfl.protocol.devices.mqtt import publish
from tests.simulation.cluster import Cluster, until
from tests.simulation.drafted import Drafted
from tests.simulation.readings import skewed
from tests.simulation.test_jobs import SIDE, SUM
from tests.simulation.test_predictions import write
from tests.simulation.test_viewer import USUAL


class Broker:
    """The broker's side of MQTT 3.1.1, for one client. It replies to subscriptions slowly.

    reads, writes: prefixes of the permitted topics.
    """

    def __init__(self, reads=("",), writes=("",), *, hangs_up=False):
        self._reads, self._writes, self._hangs_up = reads, writes, hangs_up
        self.messages, self.sessions, self.reused_ids = [], 0, []
        self.stream = None

    def sent_to(self, ending):
        return [json.loads(text) for topic, text in self.messages if topic.endswith(ending)]

    def stored(self):
        """What a client that connects now gets, if it is JSON."""
        return {
            at: json.loads(text) for at, text in dict(self.messages).items() if text[:1] == b"{"
        }

    async def serve(self, stream):
        self.sessions, self.stream = self.sessions + 1, stream
        unanswered = set()
        with suppress(trio.BrokenResourceError, EOFError):
            async with stream:
                while True:
                    with trio.move_on_after(0.1) as idle:
                        kind = await exactly(stream, 1)
                    if idle.cancelled_caught:
                        while unanswered:
                            await stream.send_all(unanswered.pop())
                    elif not await self._take(stream, kind[0], await body(stream), unanswered):
                        return

    async def _take(self, stream, kind, content, unanswered):
        if kind in (0x10, 0xC0):
            await stream.send_all(b"\x20\x02\0\0" if kind == 0x10 else b"\xd0\0")
            return True
        if kind == 0x82:
            packet_id, topic = content[:2], content[4:-1].decode()
            permitted = topic.startswith(self._reads)
            self.reused_ids += [each for each in unanswered if each[2:4] == packet_id]
            unanswered.add(b"\x90\x03" + packet_id + (b"\0" if permitted else b"\x80"))
            if permitted and topic in (stored := dict(self.messages)):
                await stream.send_all(publish(topic, stored[topic], retain=True))
        else:
            end = 2 + int.from_bytes(content[:2], "big")
            topic = content[2:end].decode()
            permitted = topic.startswith(self._writes)
            self.messages += [(topic, content[end:])] if permitted else []
        return permitted or not self._hangs_up


async def exactly(stream, count):
    found = b""
    while len(found) < count:
        part = await stream.receive_some(count - len(found))
        if not part:
            raise EOFError
        found += part
    return found


async def body(stream):
    length, shift = 0, 0
    while (byte := (await exactly(stream, 1))[0]) & 0x80:
        length, shift = length | (byte & 0x7F) << shift, shift + 7
    return await exactly(stream, length | byte << shift)


@asynccontextmanager
async def connected(agent, broker, monkeypatch, **settings):
    async with trio.open_nursery() as nursery:

        async def connect(*_):
            near, far = trio.testing.memory_stream_pair()
            nursery.start_soon(broker.serve, far)
            return near

        monkeypatch.setattr(trio, "open_tcp_stream", connect)
        config = evolve(agent.context.config, mqtt="localhost", **settings)
        nursery.start_soon(HomeAssistant(config).run, agent, config.state / "events.jsonl")
        yield
        nursery.cancel_scope.cancel()


@pytest.fixture
def visit(tmp_path, rng, monkeypatch):
    cluster = Cluster(tmp_path, skewed(rng, 2), **USUAL)
    device = cluster.devices[0]
    device.config = evolve(device.config, data=tmp_path / "log.csv", time_zone="UTC")

    @asynccontextmanager
    async def opened():
        write(device, "right")
        async with cluster.open():
            yield run

    async def run(broker, seconds, *alarms):
        """Runs the node with these alarms. Returns its events."""
        device.config = evolve(device.config, alarm=alarms)
        await cluster.start(device)
        async with connected(device.running, broker, monkeypatch):
            await trio.sleep(seconds)
        await cluster.kill(device)
        return device.events

    return opened


async def test_the_entity_of_a_changed_alarm_is_removed(autojump_clock, visit):
    broker = Broker()
    async with visit() as run:
        await run(broker, 5, "x > 80", "x < -80")
        await run(broker, 5, "x > 85", "x < -80")
        await run(broker, 5, "x > 85", "x < -80")
    first, removal, *later = (each["components"] for each in broker.sent_to("/config"))
    (old,) = (key for key, entity in first.items() if entity["name"] == "Alarm: x > 80")
    assert removal.pop(old) == {"platform": "binary_sensor"}
    assert later == [removal, removal]
    assert {"Alarm: x > 85", "Alarm: x < -80"} <= {each["name"] for each in removal.values()}
    assert broker.reused_ids == []


@pytest.mark.parametrize(
    ("reads", "hangs_up", "sessions"),
    [(("gossipfl/",), False, 1), ((), False, 1), (("gossipfl/",), True, 4), ((), True, 7)],
)
async def test_an_account_for_the_own_topics_gets_the_state(
    autojump_clock, visit, reads, hangs_up, sessions
):
    broker = Broker(reads, ("gossipfl/",), hangs_up=hangs_up)
    async with visit() as run:
        events = await run(broker, 40)
    assert broker.sent_to("/state")[-1]["predictions"]
    assert broker.sessions == sessions
    (limited,) = (event for event in events if event["event"] == "mqtt.limited")
    assert STATUS_TOPIC in limited["topics"]


@pytest.fixture
def rooms(tmp_path, monkeypatch, rng):
    """A device with three machines, of a cluster that has the task SIDE."""
    files = [tmp_path / f"{name}.csv" for name in ("room1", "Kühlraum 2", "room3")]
    for file in files:
        rows = [
            f"{x},{y},{x + y},{'left' if x < 0 else 'right'}" for x, y in rng.normal(size=(60, 2))
        ]
        file.write_text("\n".join(["x,y,sum,side", *rows, ""]))
    cluster = Drafted(tmp_path, monkeypatch, SIDE)
    return cluster, cluster.admit("pi", data=[*map(str, files)])


def devices(broker):
    found = (each for at, each in broker.stored().items() if at.endswith("/config"))
    return {each["device"]["name"]: each for each in found}


async def test_each_machine_is_a_device_with_all_tasks_until_it_is_removed(
    autojump_clock, rooms, monkeypatch
):
    (cluster, pi), broker = rooms, Broker()
    async with cluster.open():
        await pi.device.take_definition(cluster.sign(1, SIDE, SUM))
        await until(lambda: pi.job_of(SUM) is not None, within_s=60)
        async with connected(pi.agent, broker, monkeypatch):
            await trio.sleep(10)
        found, stored = devices(broker), broker.stored()
        node, ids = found.pop("pi"), []
        assert found.keys() == {"room1", "Kühlraum 2", "room3"}
        for each in found.values():
            assert [each["device"]["via_device"]] == node["device"]["identifiers"]
            entities = {entity["name"]: entity for entity in each["components"].values()}
            ids += [entity["unique_id"] for entity in entities.values()]
            assert stored[each["state_topic"]]["predictions"][0]["target"] == "side"
            further = stored[entities["Predicted sum"]["state_topic"]]
            assert further["predictions"][0]["target"] == "sum"
        assert len(ids) == len({*ids})
        await cluster.stop(pi)
        pi.config = evolve(pi.config, data=parse_data([*map(str, pi.config.data[:2])]))
        cluster.start(pi)
        async with connected(pi.agent, broker, monkeypatch):
            await trio.sleep(10)
    assert devices(broker).keys() == {"pi", "room1", "Kühlraum 2"}
    assert "room3" not in str(broker.stored())


async def test_a_command_labels_its_machine_once_and_gets_an_answer(
    autojump_clock, rooms, monkeypatch
):
    (cluster, pi), broker = rooms, Broker()
    prefix = f"gossipfl/{SIDE.cluster}/pi/room3"
    broker.messages.append((f"{prefix}/label", b'{"word": "stale", "since": 5, "until": 9}'))

    async def answer(command):
        await broker.stream.send_all(publish(f"{prefix}/label", command))
        await trio.sleep(10)
        return broker.stored()[f"{prefix}/state"]["answer"]

    async with cluster.open(), connected(pi.agent, broker, monkeypatch, mqtt_user="pi"):
        await trio.sleep(10.05)  # while the broker sends nothing
        iced = b'{"word": "iced", "since": "2020-01-01T10:00Z", "until": 1577876400}'
        assert (await answer(iced)).startswith("Label 1: room3, “iced” from")
        assert "says so already" in await answer(iced)
        assert (await answer(b"iced")).startswith("Refused: room3 has had no unusual event")
        (label,) = await pi.agent.teaching.labels()
    assert (label.machine, label.until_s - label.since_s) == ("room3", 3600)
    assert devices(broker)["room1"]["components"]["label"]["options"] == ["normal", "iced"]


async def test_orders_from_the_broker_outlast_a_crash(autojump_clock, tmp_path, rng, monkeypatch):
    cluster, broker = Cluster(tmp_path, skewed(rng, 2), **USUAL), Broker()
    device, log = cluster.devices[0], tmp_path / "log.csv"
    device.config = evolve(device.config, data=log, time_zone="UTC", alarm=("x > -80",))
    write(device, "right")

    async def delivery(*commands):
        async with connected(device.running, broker, monkeypatch, mqtt_user="pi"):
            await trio.sleep(10.05)
            topic = next(at for at in broker.stored() if at.endswith("/state"))
            for command in commands:
                await broker.stream.send_all(publish(topic.replace("/state", "/alarm"), command))
            await trio.sleep(10)
        return broker.stored()[topic]["delivery"]

    async with cluster.open():
        await cluster.start(device)
        before = await delivery(b"acknowledge", b"snooze", b"maintenance")
        await cluster.kill(device)
        await cluster.start(device)
        after = await delivery()
        await cluster.kill(device)
    for found in (before, after):
        assert [x["is_acknowledged"] for x in found["alarms"] if x["subject"] != "silent"] == [True]
        assert (len(found["snoozes"]), found["is_maintained"]) == (1, True)


async def test_the_status_names_a_broker_for_as_long_as_it_is_gone(
    autojump_clock, tmp_path, rng, monkeypatch
):
    cluster = Cluster(tmp_path, skewed(rng, 2), **USUAL)
    device = cluster.devices[0]
    broker = Broker()

    def problems():
        found = device.running.report_status().watched.problems
        return [each.value.problem for each in found if "MQTT" in each.value.problem]

    async def refuse(*_):
        raise ConnectionRefusedError

    async with cluster.open():
        await cluster.start(device)
        async with connected(device.running, broker, monkeypatch):
            await trio.sleep(5)
            assert problems() == []
            with monkeypatch.context() as gone:
                gone.setattr(trio, "open_tcp_stream", refuse)
                await broker.stream.send_eof()
                await trio.sleep(5)
                (problem,) = problems()
                assert problem.startswith("The MQTT broker brings no calls")
                (shown,) = OwnFleet(device.running, tmp_path / "events.jsonl").view().devices
                assert shown.problem == problem
            await until(lambda: not problems(), within_s=60)
