"""Limits apply to the readings in a device's files, from the text of a rule to its message."""

import gzip
import json
import os
from datetime import UTC, datetime
from types import SimpleNamespace

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.addresses import parse_data
from gossipfl.config import NodeConfig
from gossipfl.data.cleaning.codes import sudden_codes
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.store.readings import Tail
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.board import Board
from gossipfl.fleet.alarm_rules.message import Origin, describe
from gossipfl.jobs.job import Job
from gossipfl.monitoring.alarms.readings import Readings
from gossipfl.monitoring.alarms.rules import open_rules
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.home import Home
from gossipfl.sources.registry import open_source
from gossipfl.tasks.reading import propose_schema

NOW_S = 1_800_000_000


def at(second):
    return f"{datetime.fromtimestamp(NOW_S + second, UTC):%Y-%m-%dT%H:%M:%SZ}"


def propose(path):
    windows = Windowing(length=10, stride=1, horizon=1)
    return propose_schema(path, ("y",), windows, Choices(anomalies="auto"))


class Node:
    """The part of a node that reads rows, on a clock that the test moves."""

    def __init__(self, path, *alarms, schema=None):
        async def run_blocking(function, *arguments):
            return function(*arguments)

        self.events = []
        config = NodeConfig(data=path, state=path.parent / "state", alarm=alarms)
        manifest = Manifest(cluster="home", schema=schema or propose(path).schema)
        context = SimpleNamespace(
            name="pi",
            observer=Observer(self.events.append),
            config=config,
            job=Job(manifest, {"": open_source(config, manifest.schema)}),
            saved=SimpleNamespace(kept={}),
            shares_predictions=False,
            run_blocking=run_blocking,
        )
        board = Board(open_rules(config, manifest))
        self.path, self.readings = path, Readings(context, board, context.job.source, board.parts)

    def look(self, second, text=""):
        if text:
            with self.path.open("a") as file:
                file.write(text)
        if text or not second:
            os.utime(self.path, (NOW_S + second, NOW_S + second))
        changes = trio.run(self.readings.look, second, NOW_S + second)
        return [describe(each, Origin(cluster="home"), NOW_S + second)["text"] for each in changes]


@pytest.fixture
def rng():
    return np.random.default_rng(1)


@pytest.fixture
def fridge(tmp_path, rng):
    path = tmp_path / "log.csv"
    rows = (
        f"{at(s)},{4 + rng.integers(8) / 16},{rng.normal(50):.2f},3.6,0,closed,fridge\n"
        for s in range(-3000, 0, 10)
    )
    path.write_text("time,temperature (°C),humidity,battery,error,door,place\n" + "".join(rows))
    return path


@pytest.fixture
def changes(tmp_path, rng):
    path = tmp_path / "log.csv"
    rows = (
        f"sensor.room,{rng.normal(21):.2f},{at(s)}\nbinary_sensor.door,on,{at(s + 50)}\n"
        f"binary_sensor.door,off,{at(s + 70)}\n"
        for s in range(-90_000, 0, 300)
    )
    path.write_text("entity_id,state,last_changed\n" + "".join(rows))
    return path


def test_a_sudden_code_is_no_reading_unless_it_stays(fridge):
    node = Node(fridge, "temperature > 8")
    node.look(0)
    readings = [85.0, 4.1, 85.0, 4.2, 85.0, 85.0, 85.0]
    *quiet, (text,) = (
        node.look(10 * row, f"{at(10 * row)},{value},50,3.6,0,closed,fridge\n")
        for row, value in enumerate(readings)
    )
    assert not any(quiet)
    assert text.endswith(". temperature is 85 °C.")


@pytest.mark.parametrize(
    "earlier", [[83.5, 84.0, 83.9], [40.5, 55.1, 70.2], [0, 0, 0], [20, 20, 21], [4.1, 4.2, 61.0]]
)
def test_a_real_85_counts(earlier):
    assert not sudden_codes(np.array(earlier, float), np.array([85.0])).any()


@pytest.mark.parametrize(
    "rule",
    [
        *("battery < 3.5", "battery<=3.4", "battery below 3.5", "error != 0", "error = 7"),
        *("error >= 7", "door", "door = on", "door is open", "door is not closed", "door > 0"),
    ],
)
def test_a_limit_can_refer_to_columns_that_were_constant(fridge, rule):
    node = Node(fridge, rule)
    assert node.look(0) == []
    assert len(node.look(10, f"{at(10)},4.1,50,3.4,7,open,fridge\n")) == 1


@pytest.mark.parametrize(
    ("rule", "remedy"),
    [
        ("batery < 3", "'battery'"),
        ("place > 3", "'place' has texts: write 'place is WORD'"),
        ("battery", "has no limit"),
        ("2 < temperature < 8", "repeat --alarm"),
        ("temperature > 8 and door is open", "repeat --alarm"),
    ],
)
def test_wrong_conditions_are_explained(fridge, rule, remedy):
    with pytest.raises(ConfigError, match=remedy):
        Node(fridge, rule)


def test_a_node_starts_while_its_file_is_empty_after_a_rotation(fridge):
    schema = propose(fridge).schema
    fridge.rename(fridge.with_name("log.csv.1"))
    fridge.touch()
    assert Node(fridge, "battery < 3.5", schema=schema).look(0) == []


def test_a_state_lasts_with_the_clock_in_a_quiet_log(changes):
    node = Node(changes, "door is open for 1m")
    assert node.look(0) == node.look(5, f"binary_sensor.door,on,{at(5)}\n") == []
    assert node.look(20, f"binary_sensor.door,off,{at(20)}\n") == node.look(100) == []
    assert node.look(105, f"binary_sensor.door,on,{at(105)}\n") == node.look(160) == []
    assert len(node.look(170)) == 1
    assert node.look(200, f"binary_sensor.door,off,{at(200)}\n") == node.look(400) == []
    (text,) = node.look(510)
    assert text.startswith("pi: alarm “door is open for 1m” has ended")


@pytest.mark.parametrize("shift_s", [3600, -3600, 30 * 86_400])
def test_no_state_lasts_with_a_clock_that_differs_from_that_of_the_log(changes, shift_s):
    node = Node(changes, "door for 60 s")
    node.look(shift_s)
    node.look(shift_s + 5, f"binary_sensor.door,on,{at(5)}\n")
    assert node.look(shift_s + 100) == []


def test_no_state_lasts_while_the_logger_is_silent(changes):
    node = Node(changes, "door for 2 h")
    node.look(0)
    node.look(5, f"binary_sensor.door,on,{at(5)}\n")
    assert not any(node.look(second) for second in range(600, 9000, 600))
    assert node.readings.silences


def test_topics_with_the_same_members_have_columns_of_their_own(tmp_path, rng):
    path, rooms = tmp_path / "log.jsonl", ("attic", "cellar", "kitchen")
    records = (
        {"tst": at(s + i), "topic": f"z/{room}", "qos": 0, "payload": {"t": rng.normal(20)}}
        for s in range(-30_000, 0, 60)
        for i, room in enumerate(rooms)
    )
    path.write_text("".join(f"{json.dumps(each)}\n" for each in records))
    assert sorted(propose(path).schema.target) == [f"z/{room}.t" for room in rooms]
    plain = propose_schema(path, ("payload.t",)).schema
    assert "topic" in plain.columns


@pytest.mark.parametrize("devices", [("a", "b", "c"), (11, 12, 13)])
@pytest.mark.parametrize("apart_s", [0, 7])
def test_devices_in_one_table_are_not_mixed_silently(tmp_path, rng, devices, apart_s):
    path = tmp_path / "log.csv"
    rows = (
        f"{at(s + i * apart_s)},{device},{rng.normal(10 * i):.2f},{rng.normal(50):.2f}\n"
        for s in range(-9000, 0, 60)
        for i, device in enumerate(devices)
    )
    path.write_text("time,device,temperature,humidity\n" + "".join(rows))
    assert any("keep one with --where device=NAME" in hint for hint in propose(path).hints)


def test_the_weekdays_of_a_daily_log_are_no_devices(tmp_path, rng):
    path = tmp_path / "log.csv"
    days = np.datetime64("2025-01-01") + np.arange(140)
    rows = (f"{day},{day.item():%A},{rng.normal():.2f},{rng.normal(50):.2f}\n" for day in days)
    path.write_text("date,weekday,temperature,humidity\n" + "".join(rows))
    assert "--where" not in str(propose(path).hints)


def test_a_row_of_1970_comes_with_a_hint(fridge):
    node = Node(fridge, "temperature > 8")
    node.look(0)
    (text,) = node.look(10, "1970-01-02T12:00:00Z,9.5,50,3.6,0,closed,fridge\n")
    assert "January 1970 (check the clock of the logger)" in text


def test_a_limit_can_refer_to_a_column_beside_a_forecast(tmp_path, rng):
    path = tmp_path / "log.csv"
    rows = (f"{at(3600 * h)},{rng.uniform(100, 900):.0f},{20 + h % 3}\n" for h in range(-900, 0))
    path.write_text("time,power (W),temperature (°C)\n" + "".join(rows))
    schema = propose_schema(path, ("power",), choices=Choices(ahead_h=24)).schema
    node = Node(path, "temperature > 86 °F", schema=schema)
    assert node.look(0) == []
    (text,) = node.look(10, f"{at(10)},500,30.5\n")
    assert text.endswith(". temperature is 86.9 °F.")


@pytest.mark.long
@pytest.mark.parametrize("word", ["true", "ON", "1"])
@pytest.mark.parametrize("first", [None, "off"])
@pytest.mark.parametrize("is_json", [False, True])
def test_a_switch_counts_in_a_column_that_was_empty(tmp_path, rng, word, first, is_json):
    def row(second, leak=None):
        value = round(rng.normal(21), 2)
        if is_json:
            leak = True if leak == "true" else leak
            return json.dumps({"time": at(second), "room": value, "leak": leak}) + "\n"
        return f"{at(second)},{value},{leak or ''}\n"

    path = tmp_path / ("log.jsonl" if is_json else "log.csv")
    rows = [row(-15_010, first), *map(row, range(-15_000, 0, 10))]
    path.write_text("time,room,leak\n" * (not is_json) + "".join(rows))
    node = Node(path, "leak")
    assert node.look(0) == node.look(10, row(10, "false")) == []
    assert len(node.look(20, row(20, word))) == 1
    assert [(each["watched"], each["present"]) for each in node.events] == [("1", "0")]


@pytest.mark.parametrize("rule", ["front is unlocked", "front = Unlocked", "front != locked"])
def test_a_state_of_a_log_can_be_a_text(changes, rule):
    with changes.open("a") as file:
        file.write(f"lock.front,unlocked,{at(-30)}\nlock.front,locked,{at(-20)}\n")
    node = Node(changes, f"{rule} for 1 min")
    assert node.look(0) == node.look(10, f"lock.front,unlocked,{at(10)}\n") == node.look(40) == []
    assert len(node.look(80)) == 1


def test_a_state_of_a_table_can_be_a_text(fridge):
    node = Node(fridge, "place is Cellar")
    assert node.look(0) == node.look(10, f"{at(10)},4.1,50,3.6,0,closed,attic\n") == []
    assert len(node.look(20, f"{at(20)},4.1,50,3.6,0,closed,cellar\n")) == 1


def test_the_columns_of_alarms_are_known_when_the_file_was_emptied(fridge, tmp_path):
    config = NodeConfig(data=fridge, state=tmp_path, alarm=("battery < 3", "door", "place is car"))
    manifest = Manifest(cluster="home", schema=propose(fridge).schema)
    Home(tmp_path).database.touch()
    rules = open_rules(config, manifest)
    fridge.write_text("")
    assert open_rules(config, manifest) == rules


def test_states_of_earlier_files_are_known_but_not_those_of_other_sensors(changes):
    with changes.open("a") as file:
        file.write(f"lock.front,jammed,{at(-30)}\nlock.back,stuck,{at(-20)}\n")
    manifest, header = Manifest(cluster="home", schema=propose(changes).schema), "entity_id,state"
    changes.rename(changes.with_name("log.csv.csv"))
    changes.write_text(
        f"{header},last_changed\nlock.front,latched,{at(0)}\nsensor.room,2,{at(1)}\n"
    )
    config = NodeConfig(
        data=changes, state=changes.parent, alarm=("front is jammed", "front is stuck")
    )
    assert [bool(rule.doubt) for rule in open_rules(config, manifest)] == [False, True]


def room(tmp_path, air_name="air (°C)"):
    """A log in which `air` follows `fan`, and the schema that predicts it in °C."""
    rows = "".join(
        f"{at(60 * (row - 99))},{row * 7 % 100},{5 - row * 7 % 100 / 50:.2f}\n"
        for row in range(100)
    )
    example = tmp_path / "example.csv"
    example.write_text(f"time,fan,air (°C)\n{rows}")
    path = tmp_path / "room.csv"
    path.write_text(f"time,fan,{air_name}\n{rows}")
    return path, propose_schema(example, ("air (°C)",), Windowing(), Choices()).schema


@pytest.mark.parametrize(("name", "mild", "warm"), [("air (°C)", 7, 25), ("air (°F)", 44.6, 77)])
def test_a_limit_on_a_predicted_column_watches_its_readings(tmp_path, name, mild, warm):
    path, schema = room(tmp_path, name)
    node = Node(path, "air > 8", schema=schema)
    assert not node.look(0)
    assert not node.look(60, f"{at(60)},50,{mild}\n")
    (message,) = node.look(120, f"{at(120)},50,{warm}\n")
    assert "air > 8" in message
    assert "25" in message


@pytest.mark.parametrize(
    ("text", "increases", "watched"),
    [
        ("air > 8", (), ("reading", "prediction")),
        ("air > 8 for 10 min", (), ("reading", "prediction")),
        ("air > 8", ("air (°C)",), ("prediction",)),
        ("fan > 8", (), ("reading",)),
    ],
)
def test_a_rule_watches_the_same_in_a_file_and_at_a_sensor(tmp_path, text, increases, watched):
    path, schema = room(tmp_path)
    manifest = Manifest(cluster="home", schema=evolve(schema, increases=increases))
    for data in (path, parse_data("stdin://")):
        (rule,) = open_rules(NodeConfig(data=data, alarm=(text,)), manifest)
        assert rule.watched == watched


@pytest.mark.parametrize(("direction", "sizes"), [(1, [200, 100]), (-1, [300])])
def test_a_compressed_file_is_judged_in_parts_unless_its_newest_row_comes_first(
    tmp_path, monkeypatch, rng, direction, sizes
):
    parts = []
    read = Tail.read

    def noting(tail, now_s):
        for signals in read(tail, now_s):
            parts.append(signals.times)
            yield signals

    monkeypatch.setattr(Tail, "read", noting)
    monkeypatch.setattr("gossipfl.data.store.readings.PART_ROWS", 200)
    rows = [f"{at(second)},{rng.normal():.2f},{rng.normal():.2f}\n" for second in range(-300, 0)]
    path = tmp_path / "log.csv.gz"
    path.write_bytes(gzip.compress("".join(["time,x,y\n", *rows[::direction]]).encode()))
    Node(path, "x>50").look(0)
    assert [len(each) for each in parts] == sizes
    assert np.concatenate(parts).tolist() == list(range(NOW_S - 300, NOW_S))
