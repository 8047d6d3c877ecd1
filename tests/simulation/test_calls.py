"""Calls to a device with several machines, tasks and targets, and who may make them by MQTT."""

import json
from pathlib import Path

import pytest
import trio
from attrs import evolve

from gossipfl.cluster.protection import Protection
from gossipfl.config import NodeConfig
from gossipfl.data.dataset import moments_of_rows
from gossipfl.data.schema import Schema
from gossipfl.jobs.training.local_training import rows_of
from gossipfl.monitoring.home_assistant.call_rights import closed_calls, takes_calls
from gossipfl.protocol.devices.mqtt import publish
from gossipfl.sources.live.rows import time_text
from tests.equipment.dryer import at
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted
from tests.simulation.test_home_assistant import Broker, connected
from tests.simulation.test_jobs import SIDE, SUM

BOTH = evolve(SUM, schema=Schema(columns=("x", "y"), target=("sum", "half"), values=2))
PASSWORD = {"page": "7480", "page_password_file": Path("password")}
ROW = {"x": 1, "y": 0.5}


@pytest.fixture
def rooms(tmp_path, monkeypatch, rng):
    files = [tmp_path / "north.csv", tmp_path / "south.csv"]
    for file in files:
        lines = [
            f"{time_text(at(row))},{x},{y},{x + y},{x / 2},{'left' if x < 0 else 'right'}"
            for row, (x, y) in enumerate(rng.normal(size=(60, 2)))
        ]
        file.write_text("\n".join(["time,x,y,sum,half,side", *lines, ""]))
    cluster = Drafted(tmp_path, monkeypatch, SIDE)
    return cluster, cluster.admit("pi", data=[*map(str, files)])


def targets_at(job, machine, row):
    parts = rows_of(job.training).machines[machine].readings.kept_once()
    chosen = (part.targets[moments_of_rows(part) == at(row)] for part in parts)
    return [values for targets in chosen for values in targets.tolist()]


async def test_each_call_reaches_its_machine_task_and_target(autojump_clock, rooms):
    cluster, pi = rooms

    async def call(name, **request):
        return await pi.agent.call(name, json.dumps(request).encode())

    async with cluster.open():
        await pi.device.take_definition(cluster.sign(1, SIDE, BOTH))
        await until(lambda: pi.job_of(BOTH) is not None, within_s=60)
        await until(lambda: all(job.model.rounds for job in pi.agent.jobs), within_s=60)
        assert (await call("predict", readings=ROW))["field"] == "machine"
        assert (await call("predict", readings=ROW, machine="north"))["target"] == "side"
        south = {"machine": "south", "task": "half"}
        answer = await call("predict", readings=ROW, id=1, **south)
        assert [value["target"] for value in answer["targets"]] == ["sum", "half"]
        truth = {"half": 0.5, "sum": 1.5}
        elsewhere = await call("learn", id=1, value=truth, machine="north", task="sum")
        assert elsewhere["status"] == 404
        assert (await call("learn", id=1, value=1.5, **south))["field"] == "value"
        switched = await call("learn", id=1, value=truth | {"half": True}, **south)
        assert "not true or false" in switched["error"]
        assert (await call("learn", id=1, value=truth, **south))["rows"] == 1
        lacking = await call("learn", readings=ROW | {"y": None}, value=truth, **south)
        assert lacking["error"] == "readings: training needs more inputs: give y"
        for address in {"id": "gossipfl-page-1"}, {"since": at(0), "until": 4e9}:
            await call("learn", id="gossipfl-page-1", readings=ROW, value=truth, **south)
            assert (await call("learn", withdraw=True, **address, **south))["withdrawn"] == 1
        job = pi.job_of(BOTH)
        north = targets_at(job, "north", 7)
        await call("learn", time=at(7), value=truth, **south)
        assert targets_at(job, "south", 7) == [[1.5, 0.5]]
        assert targets_at(job, "north", 7) == north
        await pi.agent.teaching.label("north", "left", at(10), at(30))
        await until(lambda: "labels overrule side in" in str(pi.found("data.warning")), within_s=60)


@pytest.mark.parametrize("is_open", [False, True])
async def test_no_topic_takes_results_unless_the_settings_open_it(
    autojump_clock, rooms, monkeypatch, is_open
):
    cluster, pi = rooms
    broker = Broker()
    settings = {"mqtt_user": "pi", **PASSWORD} if is_open else {}
    messages = {
        "learn": {"time": at(7), "value": "left", "machine": "north"},
        "north/label": {"word": "side=left", "since": at(8)},
    }
    async with cluster.open(), connected(pi.agent, broker, monkeypatch, **settings):
        await trio.sleep(3)
        for name, message in messages.items():
            topic = f"gossipfl/{SIDE.cluster}/pi/{name}"
            await broker.stream.send_all(publish(topic, json.dumps(message).encode()))
        await trio.sleep(6)
        stored = [*pi.config.state.rglob("results-*")]
    (reply,) = broker.sent_to("/learn/reply")
    assert reply.get("status") == (None if is_open else 403)
    assert bool(stored) == is_open


@pytest.mark.parametrize(
    ("settings", "is_protected", "wanted"),
    [
        ({"mqtt": "localhost"}, False, {"predict"}),
        ({"mqtt": "localhost"}, True, set()),
        ({"mqtt": "localhost", "hide_predictions": True}, False, set()),
        ({"mqtt": "broker", "mqtt_user": "pi"}, False, set()),
        ({"mqtt": "broker", **PASSWORD}, False, {"predict"}),
        ({"mqtt": "broker", "mqtt_user": "pi", **PASSWORD}, False, {"predict", "learn"}),
    ],
)
def test_the_settings_decide_which_calls_a_broker_gets(settings, is_protected, wanted):
    config = NodeConfig(**settings)
    taken = {"predict", "learn"} if takes_calls(config) else set()
    closed = closed_calls(config, Protection(secure_aggregation=is_protected))
    assert taken - closed.keys() == wanted
